//! Propagation tracking without resend timers.

use crate::propagated;
use sundog_types::{Now, Pubkey, Slot, stakes::EpochStakes};

/// The most blocks that are tracked. The oldest is evicted.
pub const MAX_OWN_BLOCKS: usize = propagated::MAX_OWN_BLOCKS;

/// The stake that has seen a block, and whether it exceeds a third of the total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spread {
    pub stake: u64,
    pub total: u64,
    pub enough: bool,
}

/// Tracks how much stake has seen our blocks.
#[derive(Clone, Debug, Default)]
pub struct Propagation(propagated::Propagation);

impl Propagation {
    /// Tracks a block. `below` is our previous block on its fork.
    pub fn watch(&mut self, slot: Slot, below: Option<Slot>) {
        self.0.watch(Now::default(), slot, below);
    }

    /// Credits a voter's stake to a block and to our blocks below it.
    pub fn support(&mut self, slot: Slot, voter: &Pubkey, stakes: &EpochStakes) {
        self.0.support(slot, voter, stakes);
    }

    /// Whether a tracked block has yet to propagate.
    pub fn is_waiting(&self, slot: Slot) -> bool {
        self.0.lacking(slot).is_some()
    }

    /// How far a tracked block has propagated.
    pub fn spread(&self, slot: Slot) -> Option<Spread> {
        self.0.own.get(&slot).map(|own| Spread { stake: own.stake, total: own.total, enough: own.enough })
    }

    /// Keeps only the given blocks.
    pub fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        self.0.retain(keep);
    }

    /// How many blocks are tracked.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether no block is tracked.
    pub fn is_empty(&self) -> bool {
        self.0.own.is_empty()
    }
}
