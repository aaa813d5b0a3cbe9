//! Keeps faults away from a test's set-up: cheats, airdrops, and the calls that confirm an airdrop.

use crate::{Commitment, call::Call, clock::Clock, lock, pool::Pool};
use std::sync::{
    Mutex,
    atomic::{AtomicU64, Ordering},
};
use sundog_types::bounded::{BoundedMap, Evict};

/// Airdrops that are remembered. The confirmation of a forgotten one can meet faults.
const AIRDROPS_MAX: usize = 16_384;
/// The longest wait for a node to see the set-up, in blocks: the longest lag, and a blockhash's life.
const WAIT_BLOCKS: u32 = 350;

pub(crate) struct Setup {
    airdrops: Mutex<BoundedMap<String, ()>>,
    /// A confirmed slot that holds all set-up so far.
    slot: AtomicU64,
}

impl Default for Setup {
    fn default() -> Self {
        Self { airdrops: Mutex::new(BoundedMap::new(AIRDROPS_MAX, Evict::Lowest)), slot: AtomicU64::new(0) }
    }
}

/// Whether a call is a cheat or an airdrop.
pub(crate) fn is_setup(call: &Call) -> bool {
    call.method == "requestAirdrop" || call.method.starts_with("surfnet_")
}

impl Setup {
    /// Whether a call asks only about airdrops.
    pub fn confirms_airdrop(&self, call: &Call) -> bool {
        let (airdrops, subjects) = (lock(&self.airdrops), call.subjects());
        !subjects.is_empty() && subjects.iter().all(|subject| airdrops.contains_key(*subject))
    }

    /// Blocks until the lagging nodes have the effect of a cheat or of these airdrops. If the app's next requests waited
    /// instead, the wait would hide the lag from them.
    pub fn spread(&self, pool: &Pool, clock: &Clock, airdrops: Vec<String>) {
        for signature in &airdrops {
            lock(&self.airdrops).insert(signature.clone(), ());
        }
        let lagging: Vec<usize> = (0..pool.nodes.len()).filter(|node| pool.nodes[*node].lag > 0).collect();
        if lagging.is_empty() {
            return;
        }
        for signature in &airdrops {
            clock
                .wait_until(WAIT_BLOCKS, || pool.commitment_of(pool.primary, signature) >= Some(Commitment::Confirmed));
        }
        let slot = pool.ledger_slot(pool.primary, Commitment::Confirmed);
        self.slot.fetch_max(slot, Ordering::Relaxed);
        for node in lagging {
            clock.wait_until(WAIT_BLOCKS, || pool.ledger_slot(node, Commitment::Confirmed) >= slot);
        }
    }

    /// Blocks until a lagging node has finalized as much of the set-up as the primary node has.
    pub fn await_finalized(&self, pool: &Pool, clock: &Clock, node: usize) {
        let slot = self.slot.load(Ordering::Relaxed).min(pool.ledger_slot(pool.primary, Commitment::Finalized));
        clock.wait_until(WAIT_BLOCKS, || pool.ledger_slot(node, Commitment::Finalized) >= slot);
    }
}
