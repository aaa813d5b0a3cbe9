//! What exists only for earlier releases: their Rust items, and the behavior that their recordings need.

pub(crate) mod counted;
pub mod forks;
pub mod propagation;
mod recordings;
pub mod standing;
pub mod versions;

use crate::{Abstain, DropReason, Lockouts, Reset, RootFork, commitment::Commitment};
use counted::Counted;
use sundog_types::{Hash, Pubkey, Slot};

pub mod block {
    pub use crate::{Block, Effect, Input, VoterState, compat::RootBlock};
}

pub mod promises {
    pub use crate::Start;
}

/// The block that consensus starts from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RootBlock {
    pub slot: Slot,
    pub hash: Hash,
}

impl From<RootBlock> for RootFork {
    fn from(root: RootBlock) -> Self {
        (root.slot, root.hash).into()
    }
}

#[doc(hidden)]
impl Commitment {
    /// Counts a vote that has no block id.
    pub fn count(&mut self, voter: Pubkey, slot: Slot, hash: Hash) -> Counted {
        self.count_version(voter, (slot, hash), Hash::default())
    }

    /// Counts a vote.
    pub fn count_version(&mut self, voter: Pubkey, key: (Slot, Hash), block_id: Hash) -> Counted {
        match self.add_vote(voter, key, block_id) {
            Ok(()) => Counted::New,
            Err(DropReason::Known) => Counted::Known,
            Err(DropReason::Unstaked) => Counted::Unstaked,
            Err(_) => Counted::Stale,
        }
    }

    /// The duplicate-confirmed bank hash of a slot.
    pub fn settled(&self, slot: Slot) -> Option<Hash> {
        self.duplicate_confirmed_hash(slot)
    }

    /// Whether no vote is counted.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

#[doc(hidden)]
impl Lockouts {
    /// Whether `other` has each of these lockouts, at least as deep.
    #[must_use]
    pub fn promises_within(&self, other: &Self) -> bool {
        self.is_covered_by(other)
    }
}

#[doc(hidden)]
impl Abstain {
    /// The number of variants.
    pub const KINDS: usize = Self::NAMES.len();

    /// The variant's position in [`Self::NAMES`].
    pub fn index(&self) -> usize {
        Self::NAMES.iter().position(|name| *name == self.name()).expect("every name is listed")
    }
}

#[doc(hidden)]
impl Reset {
    /// The earlier name of `COUNT`.
    pub const KINDS: usize = Self::COUNT;

    /// The name of each variant.
    pub const NAMES: [&str; Self::KINDS] =
        ["heaviest", "switched", "own_fork", "deepest", "rollback", "other_version", "purged", "stray"];

    /// The variant's position in [`Self::NAMES`].
    pub fn index(&self) -> usize {
        *self as usize
    }
}

impl crate::DuplicateRepair {
    /// Decides like the releases that wrote recordings up to version 5. A live node must never call this.
    #[doc(hidden)]
    pub const fn replay_v5_recording(&mut self) {
        self.ignores_ancestors_of_dumped = true;
    }
}
