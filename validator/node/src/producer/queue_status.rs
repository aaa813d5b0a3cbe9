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
        self.was_last_block_full = overflow_count(block) > 0;
    }

    pub(crate) fn report(&self, block: Option<&WorkingBlock>, pool: &Gulfstream) -> LeaderQueue {
        let mut queue = LeaderQueue {
            waiting: pool.held_transactions(),
            ..LeaderQueue::default()
        };
        let Some(block) = block else { return queue };

        // The node publishes this report early in a slot, before the block has had time to fill up. So while the block
        // is executing transactions, it counts as full if the previous one was.
        let overflow = overflow_count(block);
        let is_expected_to_fill = self.was_last_block_full && self.reason == QueueReason::Executing;
        let is_full = overflow > 0 || is_expected_to_fill;
        queue.reason = if is_full { QueueReason::BlockFull } else { self.reason };
        queue.waiting += overflow;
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

/// How many transactions exceeded the block's cost limits, and wait for the next block.
const fn overflow_count(block: &WorkingBlock) -> usize {
    block.left.len()
}
