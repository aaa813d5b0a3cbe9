//! When this node is overdue with its own work, so that the nodes on its machine must wait (protocol/poh.md#slow-blocks).
//!
//! Only work that needs no timeout counts, so a stopped clock cannot keep it from finishing.

use super::Node;
use crate::{replay::bank_forks::Block, slot_clock::view::OwnWork};
use sundog_marks::Mark;
use sundog_types::Now;

/// How many blocks after the tip are searched for one that is being replayed.
const BLOCKS_SEARCHED: usize = 64;

impl Node {
    /// The time at which the [machine's clock](crate::machine_clock) must stop, unless the node gets another input first.
    /// `None` if nobody should wait for this node.
    #[must_use]
    pub fn overdue_from(&self) -> Option<Now> {
        let has_duties = self.config.voter.is_some() || self.config.leads_without_vote;
        if !has_duties || self.config.restrictions.is_slowed {
            return None;
        }

        // Half a margin allows for the jitter of the operating system's timers.
        let stalled_from = self.next_check_in()?.after(self.clock.margin() / 2);
        let Some(work) = self.work_due_before(stalled_from) else {
            return Some(stalled_from);
        };
        Some(work.overdue_from)
    }

    /// When a node on a shared machine wakes up at the latest, to show that it still gets CPU time.
    pub(super) fn next_check_in(&self) -> Option<Now> {
        let is_needed = self.config.timing.shares_machine;
        is_needed.then(|| self.now.after(self.clock.margin()))
    }

    /// Notes how far a quorum has voted, now that we have frozen a block and may begin the next. A node that a quorum
    /// passes in the middle of a block is only a little slower than the others, and is still waited for.
    pub(super) fn note_quorum(&mut self) {
        let forks = self.replayer.forks();
        if self.config.timing.shares_machine {
            let quorum = forks.root_bank().consensus().quorum();
            self.quorum_at_last_block = self.consensus.votes().reached_by(quorum, forks).unwrap_or_default();
        }
    }

    /// The block that this node is producing or replaying, if that is overdue by `time`.
    pub(super) fn work_due_before(&self, time: Now) -> Option<OwnWork> {
        if let Some(block) = self.own_block().filter(|block| time.reached(block.overdue_from)) {
            if self.now.reached(block.overdue_from) {
                Mark::BlockOverdue.hit();
            }
            return Some(block);
        }

        let replay = self.replayed_block().filter(|block| time.reached(block.overdue_from))?;
        if self.sync.machine.is_syncing() || self.ledger_replay.is_running() {
            return None;
        }

        // The leaders do not slow down for a node that a quorum does without, so its backlog has no limit.
        if self.quorum_at_last_block > replay.slot {
            Mark::OverdueReplayLeftBehind.hit();
            return None;
        }

        if self.now.reached(replay.overdue_from) {
            Mark::ReplayOverdue.hit();
        }
        Some(replay)
    }

    /// Our block, from the hashes of the skipped slots before it until its last shred has left.
    fn own_block(&self) -> Option<OwnWork> {
        let (slot, due) = match self.producer.unfinished() {
            Some(block) => block,
            None => self.consensus.slot_awaiting_hashes(chain_view!(self))?,
        };
        Some(OwnWork {
            slot,
            overdue_from: due.after(self.clock.margin()),
        })
    }

    /// The first block after the tip on which a job is running. It is due when it has arrived, or else when its slot ends.
    fn replayed_block(&self) -> Option<OwnWork> {
        for (slot, block) in self.bank_forks().above(self.tip()).take(BLOCKS_SEARCHED) {
            if let Block::Replaying(block) = block
                && block.is_running()
            {
                let slot_end = block.first_seen.after(self.clock.slot_time());
                let due = block.arrived().map_or(slot_end, |arrived| arrived.min(slot_end));
                return Some(OwnWork {
                    slot,
                    overdue_from: due.after(self.clock.margin()),
                });
            }
        }
        None
    }
}
