//! The upcoming leaders, and whether a fault is making a leader fork or skip its slots.

use crate::{Commitment, pool::Pool};
use std::sync::atomic::{AtomicBool, Ordering};
use sundog_client::Client;

/// How many slots a fault command may take to reach the nodes.
pub(super) const ORDER_SLOTS: u64 = 6;

pub(crate) struct Leaders {
    /// A client that sees ledger slots, which time travel does not change.
    ledger: Client,
    /// A validator without which the others still confirm blocks.
    minority: Option<usize>,
    /// Whether a fork is being prepared or lasts. There is one at a time.
    pub(super) is_busy: AtomicBool,
    /// Whether the minority node is on its own fork now.
    pub(super) is_forked: AtomicBool,
    /// Locked while a request waits for skipped slots.
    pub(super) gap: tokio::sync::Mutex<()>,
}

impl Leaders {
    pub(crate) fn new(pool: &Pool) -> Self {
        let total: u128 = pool.nodes.iter().map(|node| u128::from(node.stake)).sum();
        let is_dispensable = |index: &usize| {
            let node = &pool.nodes[*index];
            *index != pool.primary && node.takes_faults && node.stake > 0 && 3 * u128::from(node.stake) < total
        };
        // Prefer the node nearest to a fifth of the stake: it leads often, and the others have votes to spare.
        let distance = |node: &usize| (5 * u128::from(pool.nodes[*node].stake)).abs_diff(total);
        let minority = (0..pool.nodes.len()).filter(is_dispensable).min_by_key(distance);
        let ledger = pool.ledger().clone();
        Self {
            ledger,
            minority,
            is_busy: AtomicBool::new(false),
            is_forked: AtomicBool::new(false),
            gap: tokio::sync::Mutex::default(),
        }
    }

    /// The node whose blocks a fork abandons, if the stakes allow one.
    pub(crate) const fn minority(&self) -> Option<usize> {
        self.minority
    }

    /// The node that is on a minority fork now.
    pub(crate) fn forked_node(&self) -> Option<usize> {
        if self.is_forked.load(Ordering::Relaxed) {
            self.minority
        } else {
            None
        }
    }

    /// The identity of the leader this many slots from now.
    pub(super) fn leader_in(&self, slots: u64) -> Option<String> {
        let current = self.ledger.ledger_slot(Commitment::Processed.into()).ok()?;
        let leader = self.ledger.slot_leaders(current.saturating_add(slots), 1).ok()?.pop()?;
        Some(leader.to_string())
    }

    /// Waits until a `skip` fault has made its gap, so that a client which times out and asks again still sees the gap.
    pub(crate) async fn await_gap(&self) {
        let _gap = self.gap.lock().await;
    }

    /// How many slots have no block.
    pub(super) fn skipped(&self, commitment: Commitment) -> Option<u64> {
        let info = self.ledger.epoch_info(commitment.into()).ok()?;
        info.absolute_slot.checked_sub(info.block_height)
    }
}
