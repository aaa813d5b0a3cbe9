//! The `fork` fault: a leader processes a transaction in a block that the cluster abandons.
//!
//! That leader is the *minority leader*, a validator with less than a third of the stake, so the others go on without
//! it.

use super::{leaders::ORDER_SLOTS, preflight, submit};
use crate::{call::Call, shared::Shared};
use serde_json::Value;
use std::sync::{Arc, atomic::Ordering};

/// The consecutive slots of one leader.
const WINDOW_SLOTS: u64 = 4;

/// The longest wait for a leader's window, in blocks. The transaction's blockhash must outlive it.
const WINDOW_WAIT_BLOCKS: u32 = 100;

/// How long a forked leader forwards no transactions, in slots: until the diverted one has expired.
const MUTE_SLOTS: u32 = 250;

/// Has the minority leader process a transaction in a block that nobody else receives, and keeps it on that fork for
/// this many blocks. Returns where it was processed, in words, or `None` if the transaction fails preflight or the
/// leader had no window in time.
pub(crate) fn fork(shared: &Arc<Shared>, call: &Call, signature: &str, blocks: u32) -> Option<String> {
    let node = shared.leaders.minority()?;
    let params = preflight(&shared.pool, call)?;
    if shared.leaders.is_busy.swap(true, Ordering::Relaxed) {
        return None;
    }

    let fork = Fork {
        shared: Arc::clone(shared),
        node,
    };
    let slot = fork.begin(params, signature)?;
    tokio::task::spawn_blocking(move || {
        fork.shared.clock.sleep_blocks(blocks);
        drop(fork);
    });
    Some(format!("slot {slot} of node-{node}"))
}

/// A fork of one leader. Dropping it brings the leader back.
struct Fork {
    shared: Arc<Shared>,
    node: usize,
}

impl Fork {
    /// The fault commands that hide the leader's blocks, and then cut it off. Both are undone when the fork ends.
    fn orders(&self) -> [String; 2] {
        [
            format!("withhold {} shreds", self.node),
            format!("partition {}", self.node),
        ]
    }

    /// Waits for the leader's window, has it process the transaction unseen, and cuts it off. Returns the slot.
    fn begin(&self, mut params: Value, signature: &str) -> Option<u64> {
        let Shared {
            pool,
            clock,
            control,
            leaders,
            ..
        } = &*self.shared;
        let node = self.node;
        let [withhold, partition] = self.orders();
        let leads_in = |slots| leaders.leader_in(slots).as_ref() == Some(&pool.nodes[node].identity);
        if !clock.wait_until(WINDOW_WAIT_BLOCKS, || leads_in(ORDER_SLOTS + WINDOW_SLOTS)) {
            return None;
        }

        // Under Alpenglow, a leader that is cut off cannot start its window, so at first it only stops sending.
        control.order(&withhold).ok()?;
        let mute = format!("link {node} all --one-way --block --protocol transactions --for {MUTE_SLOTS}slots");
        control.order(&mute).ok()?;

        params[1]["maxRetries"] = 0.into();
        let mut slot = None;
        clock.wait_until(WINDOW_WAIT_BLOCKS, || {
            slot = pool
                .statuses(node, &[signature.to_owned()])
                .and_then(|found| Some(found.first()?.as_ref()?.slot));
            // A node keeps a transaction only if it is one of the next leaders. On a busy machine one attempt can come
            // too late, so they go on until the transaction is processed, if necessary in a later window.
            if slot.is_none() && leads_in(WINDOW_SLOTS) {
                submit(pool, node, &params);
            }
            slot.is_some()
        });
        let slot = slot?;

        control.order(&partition).ok()?;
        leaders.is_forked.store(true, Ordering::Relaxed);
        Some(slot)
    }
}

impl Drop for Fork {
    fn drop(&mut self) {
        let leaders = &self.shared.leaders;
        leaders.is_forked.store(false, Ordering::Relaxed);
        for order in self.orders().iter().rev() {
            // This fails only if the cluster has ended.
            let _ = self.shared.control.undo(order);
        }
        leaders.is_busy.store(false, Ordering::Relaxed);
    }
}
