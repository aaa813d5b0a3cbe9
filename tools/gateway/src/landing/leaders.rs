//! Makes a leader miss its window, or build a block that the cluster abandons.

use super::{preflight, submit};
use crate::{Commitment, call::Call, fault::SEND, pool::Pool, server::Shared};
use serde_json::{Value, json};
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use sundog_net::client::Client;

/// How many slots an order may take to reach the nodes.
const ORDER_SLOTS: u64 = 6;
const WINDOW_SLOTS: u64 = 4;
/// The longest wait for a leader's window, in blocks. The transaction's blockhash must outlive it.
const WINDOW_WAIT_BLOCKS: u32 = 100;
/// The longest wait for skipped slots to be finalized, in blocks.
const FINALITY_WAIT_BLOCKS: u32 = 40;
/// How long a forked leader forwards no transactions, in slots: until the diverted one has expired.
const MUTE_SLOTS: u32 = 250;

pub(crate) struct Leaders {
    /// A client that sees ledger slots, which time travel does not change.
    ledger: Client,
    /// A validator without which the others still confirm blocks.
    minority: Option<usize>,
    /// Whether a fork is being prepared or lasts. There is one at a time.
    is_busy: AtomicBool,
    /// Whether the minority node is on its own fork now.
    is_forked: AtomicBool,
    /// Locked while a reader waits for skipped slots.
    gap: tokio::sync::Mutex<()>,
}

impl Leaders {
    pub fn new(pool: &Pool) -> Self {
        let total: u128 = pool.nodes.iter().map(|node| u128::from(node.stake)).sum();
        let is_dispensable = |index: &usize| {
            let node = &pool.nodes[*index];
            *index != pool.primary && node.takes_faults && node.stake > 0 && 3 * u128::from(node.stake) < total
        };
        // With a fifth of the stake, it leads often, and the others have votes to spare.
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
    pub const fn minority(&self) -> Option<usize> {
        self.minority
    }

    /// The node that is on a minority fork now.
    pub fn forked_node(&self) -> Option<usize> {
        self.minority.filter(|_| self.is_forked.load(Ordering::Relaxed))
    }

    /// The identity of the leader this many slots from now.
    fn leader_in(&self, slots: u64) -> Option<String> {
        let slot = self.ledger.slot("processed").ok()? + slots;
        self.ledger.call_as::<Vec<String>>("getSlotLeaders", &json!([slot, 1])).ok()?.pop()
    }

    /// Makes the next leader skip its slots for a while. Returns its node.
    fn skip(&self, Shared { pool, control, .. }: &Shared, slots: u32) -> Option<usize> {
        if self.is_busy.load(Ordering::Relaxed) {
            return None;
        }
        let leader = self.leader_in(ORDER_SLOTS)?;
        let node = pool.nodes.iter().position(|node| node.identity == leader && node.takes_faults)?;
        control.order(&format!("skip {node} --for {slots}slots")).ok()?;
        Some(node)
    }

    /// Makes leaders skip slots just before and soon after the slot that a call is about to learn. Returns one of them.
    pub fn skip_around(&self, shared: &Shared, call: &Call, slots: u32) -> Option<usize> {
        // These learn no slot, so nothing can be put behind it.
        if matches!(call.method.as_str(), SEND | "getBlock") {
            return self.skip(shared, slots);
        }
        let _gap = self.gap.blocking_lock();
        let before = self.skipped(Commitment::Confirmed);
        let node = self.skip(shared, slots)?;
        shared.clock.wait_until(slots + ORDER_SLOTS as u32, || self.skipped(Commitment::Confirmed) > before);

        self.skip(shared, slots);
        if call.commitment() == Commitment::Finalized && !call.method.starts_with("slot") {
            shared.clock.wait_until(FINALITY_WAIT_BLOCKS, || self.skipped(Commitment::Finalized) > before);
        }
        Some(node)
    }

    /// Waits for [`Self::skip_around`], so that a reader which times out and asks again still meets the gap.
    pub async fn await_gap(&self) {
        drop(self.gap.lock().await);
    }

    /// How many slots have no block.
    fn skipped(&self, commitment: Commitment) -> Option<u64> {
        let info = self.ledger.call("getEpochInfo", &json!([{"commitment": commitment.name()}])).ok()?;
        info["absoluteSlot"].as_u64()?.checked_sub(info["blockHeight"].as_u64()?)
    }
}

/// Has the minority leader process a transaction in a block that nobody else receives, and keeps it on that fork for
/// this many blocks. Returns where it was processed, in words, or `None` if the transaction fails preflight or the
/// leader had no window in time.
pub(crate) fn fork(shared: &Arc<Shared>, call: &Call, signature: &str, blocks: u32) -> Option<String> {
    let node = shared.leaders.minority?;
    let params = preflight(&shared.pool, call)?;
    if shared.leaders.is_busy.swap(true, Ordering::Relaxed) {
        return None;
    }
    let fork = Fork { shared: Arc::clone(shared), node };
    let slot = fork.begin(params, signature)?;
    tokio::task::spawn_blocking(move || fork.shared.clock.wait_until(blocks, || false).then_some(fork));
    Some(format!("slot {slot} of node-{node}"))
}

/// A fork of one leader. Dropping it brings the leader back.
struct Fork {
    shared: Arc<Shared>,
    node: usize,
}

impl Fork {
    fn orders(&self) -> [String; 2] {
        [format!("withhold {} shreds", self.node), format!("partition {}", self.node)]
    }

    fn begin(&self, mut params: Value, signature: &str) -> Option<u64> {
        let (Shared { pool, clock, control, leaders, .. }, node) = (&*self.shared, self.node);
        let [withhold, partition] = self.orders();
        let leads_in = |slots| leaders.leader_in(slots).as_ref() == Some(&pool.nodes[node].identity);
        clock.wait_until(WINDOW_WAIT_BLOCKS, || leads_in(ORDER_SLOTS + WINDOW_SLOTS)).then_some(())?;
        // Under Alpenglow, a leader that is cut off cannot start its window, so at first it only stops sending.
        control.order(&withhold).ok()?;
        let mute = format!("link {node} all --one-way --block --protocol transactions --for {MUTE_SLOTS}slots");
        control.order(&mute).ok()?;
        params[1]["maxRetries"] = 0.into();
        let mut slot = None;
        clock.wait_until(WINDOW_WAIT_BLOCKS, || {
            slot = pool.statuses(node, &[signature.to_owned()]).and_then(|found| found.first()?["slot"].as_u64());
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
