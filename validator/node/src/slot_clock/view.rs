//! What the slot clock reads of the node.

use crate::{config::Config, replay::bank_forks::BankForks, scheduler::Scheduler};
use std::time::Duration;
use sundog_gossip::table::Table;
use sundog_types::{Now, Slot, schedule::Leaders};

pub(crate) struct ClockView<'a> {
    pub(crate) now: Now,
    pub(crate) config: &'a Config,
    pub(crate) forks: &'a BankForks,
    /// The last slot that consensus has rooted.
    pub(crate) root: Slot,
    pub(crate) leaders: &'a Leaders,
    pub(crate) gossip: &'a Table,
    /// The slot of our last block, while it is in production or holds up the next one.
    pub(crate) producing: Option<Slot>,
    /// The latest confirmed block.
    pub(crate) confirmed: Slot,
    /// Knows how much work the unconfirmed blocks took here.
    pub(crate) scheduler: &'a Scheduler,
}

impl ClockView<'_> {
    /// Whether the leader of the `open` slot may still be replaying a block that it needs in order to build on `tip`.
    pub(super) fn is_leader_busy(&self, open: Slot, tip: Slot, slot_time: Duration) -> bool {
        // That leader has used its slot on another fork. Its lockouts may keep our fork unconfirmed until we go on.
        if self.forks.get(open).is_some() {
            return false;
        }

        // A block on another fork will never be confirmed.
        let is_on_other_fork =
            |slot| self.forks.get(slot).is_some() && self.forks.ancestor_not_above(tip, slot) != Some(slot);
        let mut busy = self.scheduler.busy_blocks(self.now, self.confirmed, slot_time);
        busy.any(|slot| !is_on_other_fork(slot))
    }
}

/// The block that consensus expects next.
pub(crate) struct Expected<'a> {
    /// The block that it should build on.
    pub(crate) tip: Slot,
    /// The first slot after the tip that can still get a block.
    pub(crate) open: Slot,
    /// The protocol's own timeouts. Without them, a block is due when its slot ends.
    pub(crate) timeouts: Option<&'a dyn Timeouts>,
    /// Whether the block is overdue because leaders are holding back, to keep the leader schedule from running out.
    pub(crate) is_saving_slots: bool,
    /// When our slot was due, if it waits only for the PoH recorder.
    pub(crate) awaits_hashes_since: Option<Now>,
}

pub(crate) trait Timeouts {
    /// When a slot's block is due, unless that no longer matters.
    fn slot_end(&self, slot: Slot) -> Option<Now>;
}
