//! The earlier form of [`crate::promises`].

pub use crate::promises::Start;
use crate::{Abstain, Lockouts, promises::Promises};
use sundog_types::Slot;

/// Decides whether a node knows enough of its vote history to vote.
#[derive(Clone, Debug, Default)]
pub struct Standing(Promises);

impl Standing {
    /// Starts from a tower whose last vote is `last`.
    pub fn new(start: Start, last: Option<Slot>) -> Self {
        Self(Promises::new(start, last))
    }

    /// Records a vote of ours.
    pub fn voted(&mut self, stack: &Lockouts) {
        self.0.voted(stack);
    }

    /// Records that the ledger has been replayed.
    pub const fn recalled(&mut self) {
        self.0.earlier.reexecute = false;
    }

    /// Records that the node has caught up.
    pub const fn caught_up(&mut self) {
        self.0.earlier.listen = false;
    }

    /// Extends the wait after a lost vote to the end of this tower's shallow lockouts.
    pub fn wait_for(&mut self, stack: &Lockouts) {
        self.0.wait_for(stack);
    }

    /// Whether our history explains a tower.
    pub fn knows(&self, stack: &Lockouts) -> bool {
        self.0.knows(stack)
    }

    /// Records a tower of ours that the cluster has, and returns whether to adopt it.
    pub fn seen(&mut self, stack: &Lockouts) -> bool {
        self.0.seen(stack)
    }

    /// Whether the node may vote for a slot.
    pub fn allows(&self, slot: Slot) -> Result<(), Abstain> {
        self.0.allows(slot)
    }
}
