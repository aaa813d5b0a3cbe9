//! Keeps faults away from a test's set-up: cheats, airdrops, their confirmations, and test code's transactions.
//!
//! A *lagging node* stays some slots behind the primary node, and serves the requests that get the `stale` fault. It
//! must have the set-up before the code under test reads from it.

use crate::{Commitment, call::Call, clock::Clock, pool::Pool};
use std::{
    collections::VecDeque,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
};
use sundog_types::{
    bounded::{BoundedMap, Evict},
    lock,
};

/// Airdrops that are remembered. The confirmation of a forgotten one can get faults.
const AIRDROPS_MAX: usize = 16_384;
/// The longest wait for a node to see the set-up, in blocks: the longest lag, and a blockhash's life.
const WAIT_BLOCKS: u32 = 350;
/// How many of test code's latest transactions are waited for. Older ones have had the time to land.
const PENDING_MAX: usize = 64;
/// The longest wait for those transactions, in blocks. A test may deliberately send one that never lands.
const LANDING_WAIT_BLOCKS: u32 = 20;

pub(crate) struct Setup {
    airdrops: Mutex<BoundedMap<String, ()>>,
    /// A confirmed slot that holds all set-up so far.
    slot: AtomicU64,
    /// What test code has sent since the product's last request. `None` if it has changed nothing.
    pending: Mutex<Option<VecDeque<String>>>,
    /// Locked until `pending` has reached the lagging nodes, so that the product's concurrent requests wait too.
    propagating: Mutex<()>,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            airdrops: Mutex::new(BoundedMap::new(AIRDROPS_MAX, Evict::Lowest)),
            slot: AtomicU64::new(0),
            pending: Mutex::default(),
            propagating: Mutex::default(),
        }
    }
}

pub(crate) fn is_cheat_or_airdrop(call: &Call) -> bool {
    ["requestAirdrop", "sundog_activateFeature"].contains(&call.method.as_str()) || call.method.starts_with("surfnet_")
}

/// Whether a request may make the chain forget or renumber its blocks.
pub(crate) fn rewrites_history(request: &[u8]) -> bool {
    let methods = ["surfnet_resetNetwork", "surfnet_timeTravel", "sundog_activateFeature"];
    str::from_utf8(request).is_ok_and(|text| methods.iter().any(|method| text.contains(method)))
}

impl Setup {
    /// Notes that test code changed the chain, with these transactions if they are known.
    pub(crate) fn add_pending(&self, signatures: Vec<String>) {
        let mut pending = lock(&self.pending);
        let pending = pending.get_or_insert_default();
        for signature in signatures {
            pending.push_front(signature);
        }
        pending.truncate(PENDING_MAX);
    }

    /// Blocks until the lagging nodes have the pending changes. A long set-up thus waits only once, before the product
    /// starts.
    pub(crate) fn await_pending(&self, pool: &Pool, clock: &Clock) {
        let _propagating = lock(&self.propagating);
        let Some(mut signatures) = lock(&self.pending).take() else {
            return;
        };
        clock.wait_until(LANDING_WAIT_BLOCKS, || {
            signatures.retain(|signature| pool.commitment_of(pool.primary, signature) < Some(Commitment::Confirmed));
            signatures.is_empty()
        });
        self.await_propagation(pool, clock, Vec::new());
    }

    /// Keeps faults away from the calls that confirm these airdrops.
    pub(crate) fn exempt_airdrops(&self, airdrops: &[String]) {
        for signature in airdrops {
            lock(&self.airdrops).insert(signature.clone(), ());
        }
    }

    /// Whether a call asks only about airdrops.
    pub(crate) fn confirms_airdrop(&self, call: &Call) -> bool {
        let airdrops = lock(&self.airdrops);
        let subjects = call.subjects();
        !subjects.is_empty() && subjects.iter().all(|subject| airdrops.contains_key(*subject))
    }

    /// Blocks until the lagging nodes have the effect of a cheat or of these airdrops. If the app's next requests
    /// waited instead, the wait would hide the lag from them.
    pub(crate) fn await_propagation(&self, pool: &Pool, clock: &Clock, airdrops: Vec<String>) {
        self.exempt_airdrops(&airdrops);
        let lagging: Vec<usize> = (0..pool.nodes.len()).filter(|node| pool.nodes[*node].lag > 0).collect();
        if lagging.is_empty() {
            return;
        }

        for signature in &airdrops {
            clock.wait_until(WAIT_BLOCKS, || {
                pool.commitment_of(pool.primary, signature) >= Some(Commitment::Confirmed)
            });
        }

        let slot = pool.ledger_slot(pool.primary, Commitment::Confirmed);
        self.slot.fetch_max(slot, Ordering::Relaxed);
        for node in lagging {
            clock.wait_until(WAIT_BLOCKS, || pool.ledger_slot(node, Commitment::Confirmed) >= slot);
        }
    }

    /// Blocks until a lagging node has finalized as much of the set-up as the primary node has.
    pub(crate) fn await_finalized(&self, pool: &Pool, clock: &Clock, node: usize) {
        let setup_slot = self.slot.load(Ordering::Relaxed);
        let slot = setup_slot.min(pool.ledger_slot(pool.primary, Commitment::Finalized));
        clock.wait_until(WAIT_BLOCKS, || pool.ledger_slot(node, Commitment::Finalized) >= slot);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_transactions_of_a_long_set_up_are_waited_for() {
        let setup = Setup::default();
        setup.add_pending((0..=PENDING_MAX).map(|number| number.to_string()).collect());
        let waiting = lock(&setup.pending).take().expect("deferred");
        assert!(waiting.len() == PENDING_MAX && !waiting.contains(&"0".to_owned()));
    }
}
