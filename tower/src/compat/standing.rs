//! The earlier form of [`crate::vote_history`].

pub use crate::vote_history::Start;
use crate::{Abstain, Lockouts, vote_history::VoteHistory};
use std::fmt;
use sundog_types::Slot;

/// Decides whether a node knows enough of its vote history to vote.
#[derive(Clone, Default)]
pub struct Standing(VoteHistory);

/// Prints the history under its released name.
impl fmt::Debug for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let history = if f.alternate() { format!("{:#?}", self.0) } else { format!("{:?}", self.0) };
        f.debug_tuple("Standing").field(&format_args!("{}", history.replacen("VoteHistory", "Promises", 1))).finish()
    }
}

impl Standing {
    /// Starts from a tower whose last vote is `last`.
    pub fn new(start: Start, last: Option<Slot>) -> Self {
        Self(VoteHistory::new(start, last))
    }

    /// Records a vote of ours.
    pub fn voted(&mut self, stack: &Lockouts) {
        self.0.record_vote(stack);
    }

    /// Records that the ledger has been replayed.
    pub const fn recalled(&mut self) {
        self.0.on_ledger_replayed();
    }

    /// Records that the node has caught up.
    pub const fn caught_up(&mut self) {
        self.0.on_caught_up();
    }

    /// Extends the wait after a lost vote to the end of this tower's shallow lockouts.
    pub fn wait_for(&mut self, stack: &Lockouts) {
        self.0.wait_out(stack);
    }

    /// Whether our history explains a tower.
    pub fn knows(&self, stack: &Lockouts) -> bool {
        self.0.knows(stack)
    }

    /// Records a tower of ours that the cluster has, and returns whether to adopt it.
    pub fn seen(&mut self, stack: &Lockouts) -> bool {
        self.0.observe(stack)
    }

    /// Whether the node may vote for a slot.
    pub fn allows(&self, slot: Slot) -> Result<(), Abstain> {
        self.0.allows(slot)
    }
}
