//! Alpenglow's formats: votes, certificates, block markers and block ids (protocol/alpenglow.md#messages).

mod block_id;
mod marker;
mod message;
mod ranks;
mod signers;

pub use crate::bls::{BlsCache, Key, Keypair, Scheme, Signature};
#[cfg(test)]
pub(crate) use block_id::PROOF_ENTRY_BYTES;
pub use block_id::{Outline, RootPrefix, prefix, proves_parent, proves_set};
pub use marker::{Aggregate, Finality, Footer, Marker};
pub use message::{Certificate, Claim, Message, Vote};
pub use ranks::{CertificateError, Member, Ranks};
pub use signers::Signers;

use crate::{
    Hash, Pubkey, Slot,
    read::{ReadError, Reader},
};

/// The feature gate of Alpenglow.
pub const GATE: Pubkey = Pubkey::from_str_const("A1pengvuM6JEcyNuTnMqepBKhwHE3N6PmUrdATGawhJS");
/// The seed of the account that says where Alpenglow began: a block, a signature and a bitmap.
pub const GENESIS_CERTIFICATE_SEED: &[u8] = b"carlgration";
/// A footer proves who voted this many slots earlier, and pays them.
pub const REWARD_DELAY_SLOTS: u64 = 8;
/// Alpenglow is safe while less than this percentage of the stake is Byzantine.
pub const BYZANTINE_PERCENT: u8 = 20;
/// The percentage of the stake that signs a certificate, except one for fast finalization.
pub const CERTIFICATE_PERCENT: u8 = 60;
/// The percentage of the stake whose notarize votes finalize a block in one round.
pub const FAST_FINALIZE_PERCENT: u8 = 80;

/// A validator's place among an epoch's stakes, from 0 for the largest.
pub type Rank = u16;

/// One version of a slot's block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct BlockRef {
    pub slot: Slot,
    /// The root of the tree over its FEC sets and its parent.
    pub id: Hash,
}

/// Why bytes are not a message or a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// They end early, or go on after the end.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A version or a tag that Agave 4.4 does not have.
    #[error("unknown {0}")]
    Unknown(&'static str),
    /// A part of Alpenglow that Sundog does not have.
    #[error("{0} is not supported")]
    Unsupported(&'static str),
    /// The bitmap of signers contradicts its own length.
    #[error("malformed signer bitmap")]
    Bitmap,
    /// The message belongs to another cluster.
    #[error("wrong shred version")]
    ShredVersion,
}

/// The address of one of the accounts that the bank keeps for Alpenglow.
#[must_use]
pub fn address_of(seed: &[u8]) -> Pubkey {
    Pubkey::find_program_address(&[seed], &GATE).0
}

impl BlockRef {
    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            slot: Slot::new(reader.u64()?),
            id: reader.hash()?,
        })
    }

    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.slot.get().to_le_bytes());
        bytes.extend(self.id.to_bytes());
    }
}

#[cfg(test)]
mod tests;
