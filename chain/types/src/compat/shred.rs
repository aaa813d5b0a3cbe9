//! Released items of the `shred` module.

#![allow(deprecated)]

use crate::{
    HardForks, Hash, Pubkey, ShredIndex, Slot,
    shred::{DropReason, Gate, Kind, View},
};

/// Why a shred is invalid. Parsing now returns a [`DropReason`] instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[deprecated(note = "nothing returns it; use `DropReason`")]
pub enum ShredError {
    #[error("{0} bytes are no shred ({1}); drop them")]
    Unreadable(usize, DropReason),
    #[error("{0} shred index {1} is not below 32,768; drop the shred")]
    Index(Kind, ShredIndex),
    #[error("the data ends at byte {0}, outside of the shred's body; drop the shred")]
    DataEnd(usize),
    #[error("flags {0:#04x} end the slot but not the batch; drop the shred")]
    Flags(u8),
    #[error("slot {0} cannot have the parent it names; drop the shred")]
    Parent(Slot),
    #[error("{0} code shreds in one set are more than 256; drop the shred")]
    NumCode(u16),
    #[error("the {0} shred lies outside of its erasure set; drop it")]
    Place(Kind),
    #[error("the Merkle proof is too short for the shred's place; drop the shred")]
    Proof,
    #[error("{leader} did not sign this shred of slot {slot}; drop it and trust its sender less")]
    Signature { leader: Pubkey, slot: Slot },
    #[error("only shreds of a block's last set carry a retransmitter's signature; pass it on as it is")]
    NotResigned,
}

impl From<ShredError> for DropReason {
    fn from(error: ShredError) -> Self {
        match error {
            ShredError::Unreadable(_, reason) => reason,
            ShredError::Index(..) => Self::IndexTooHigh,
            ShredError::DataEnd(_) => Self::BadSize,
            ShredError::Flags(_) => Self::BadFlags,
            ShredError::Parent(_) => Self::BadParent,
            ShredError::NumCode(_) => Self::BadErasureConfig,
            ShredError::Place(_) => Self::BadFecSet,
            ShredError::Proof => Self::BadProof,
            ShredError::Signature { .. } => Self::BadSignature,
            ShredError::NotResigned => Self::BadVariant,
        }
    }
}

/// The shred version of a chain, given the slot and count of each hard fork.
pub fn shred_version(genesis_hash: &Hash, hard_forks: &[(u64, u64)]) -> u16 {
    let forks: HardForks = hard_forks.iter().map(|(slot, count)| (Slot::new(*slot), *count)).collect();
    forks.shred_version(genesis_hash)
}

#[doc(hidden)]
impl View<'_> {
    /// The earlier name of `chained_merkle_root`.
    pub fn chained_root(self) -> Hash {
        self.chained_merkle_root()
    }
}

#[doc(hidden)]
impl DropReason {
    /// The reason's position in [`Self::ALL`].
    pub const fn index(self) -> usize {
        self as usize
    }
}

#[doc(hidden)]
impl Gate {
    /// The feature gate's address in Agave 3.1.
    pub const fn account(self) -> Pubkey {
        Pubkey::from_str_const(match self {
            Self::ChaCha8 => "CHaChatUnR3s6cPyPMMGNJa3VdQQ8PNH2JqdD4LpCKnB",
            Self::FixedFecSet => "fixfecLZYMfkGzwq6NJA11Yw6KYztzXiK9QcL3K78in",
            Self::DataCompleteAtEnd => "shredXP8xLjJWp1AWh3gAFsFn4GSH1vohhCMDHw5koU",
            Self::RetransmitterSignature => "51VCKU5eV6mcTc9q9ArfWELU2CqDoi13hdAjr6fHMdtv",
            Self::ChainedConflicts => "chaie9S2zVfuxJKNRGkyTDokLwWxx6kD2ZLsqQHaDD8",
            Self::NoFanoutExperiments => "turbnbNRp22nwZCmgVVXFSshz7H7V23zMzQgA46YpmQ",
            Self::ExtendedFanoutExperiments => "turbRpTzBzDU6PJmWvRTbcJXXGxUs19CvQamUrRD9bN",
        })
    }
}
