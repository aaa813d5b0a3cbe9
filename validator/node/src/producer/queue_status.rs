//! Why transactions wait for our blocks, for `explain` and the cluster's diagnosis. Nothing is decided by it.

use super::block::WorkingBlock;
use std::time::Duration;
use sundog_gulfstream::Gulfstream;
use sundog_reports::{
    queries::queue::{LeaderQueue, QueueReason},
    telemetry::{Cause, Hold, trace::counted},
};
use sundog_types::Now;

/// A transaction is stuck if a block of ours ends without it after it has waited this many slots, and [`STUCK_MIN`].
const STUCK_SLOTS: u32 = 32;
const STUCK_MIN: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct QueueStatus {
    /// What became of the last attempt to take transactions.
    pub(super) reason: QueueReason,
    last_block_ended: Now,
    /// Whether our last block reached a cost limit.
    was_last_block_full: bool,
}

impl QueueStatus {
    pub(super) const fn block_ended(&mut self, now: Now, block: &WorkingBlock) {
        self.last_block_ended = now;
        self.was_last_block_full = !block.left.is_empty();
    }

    pub(crate) fn report(&self, block: Option<&WorkingBlock>, pool: &Gulfstream) -> LeaderQueue {
        let mut queue = LeaderQueue {
            waiting: pool.held_transactions(),
            ..LeaderQueue::default()
        };
        let Some(block) = block else { return queue };

        // Views are published early in a slot, when only the previous block can show that blocks are full.
        let is_full = !block.left.is_empty() || (self.was_last_block_full && self.reason == QueueReason::Executing);
        queue.reason = if is_full { QueueReason::BlockFull } else { self.reason };
        queue.waiting += block.left.len();
        queue.leads_in_slots = Some(0);
        queue
    }

    /// A diagnosis for the user, if transactions are stuck.
    pub(crate) fn diagnosis(&self, slot_time: Duration, pool: &Gulfstream) -> Option<Hold> {
        let waited = self.last_block_ended.since(pool.oldest_held()?);
        if waited < STUCK_MIN.max(slot_time * STUCK_SLOTS) {
            return None;
        }

        let count = counted(pool.held_transactions() as u64, "transaction");
        let text = format!(
            "has {count} that it cannot land yet, the oldest for {} s",
            waited.as_secs()
        );
        Some(Hold::new(Cause::TransactionsWaiting, text))
    }
}
