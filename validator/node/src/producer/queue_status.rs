//! Why transactions wait for our blocks, for `explain` and the cluster's diagnosis. Nothing is decided by it.

use super::block::WorkingBlock;
use std::time::Duration;
use sundog_gulfstream::Gulfstream;
use sundog_queries::queue::{LeaderQueue, QueueReason};
use sundog_telemetry::{Cause, Hold, trace::counted};
use sundog_types::Now;

/// A transaction is not landing once a block of ours has passed it over after this many slots, and at least this long.
const STUCK_SLOTS: u32 = 32;
const STUCK_MIN: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct QueueStatus {
    /// What became of the last attempt to take transactions.
    pub(super) reason: QueueReason,
    /// When our last block ended, and whether it had reached a cost limit.
    last_block: (Now, bool),
}

impl QueueStatus {
    pub(super) const fn block_ended(&mut self, now: Now, block: &WorkingBlock) {
        self.last_block = (now, !block.left.is_empty());
    }

    pub(crate) fn report(&self, block: Option<&WorkingBlock>, pool: &Gulfstream) -> LeaderQueue {
        let mut queue = LeaderQueue {
            waiting: pool.held_transactions(),
            ..LeaderQueue::default()
        };
        let Some(block) = block else { return queue };

        // Views are published early in a slot, when only the previous block can show that blocks are full.
        let is_full = !block.left.is_empty() || self.last_block.1 && self.reason == QueueReason::Executing;
        queue.reason = if is_full { QueueReason::BlockFull } else { self.reason };
        queue.waiting += block.left.len();
        queue.leads_in_slots = Some(0);
        queue
    }

    pub(crate) fn hold(&self, slot_time: Duration, pool: &Gulfstream) -> Option<Hold> {
        let waited = self.last_block.0.since(pool.oldest_held()?);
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
