//! Learns what became of the app's transactions while it runs, before a reset or a purge can erase that.

use super::{Event, Fact, Landing};
use crate::{
    Commitment,
    clock::{Clock, POLL_INTERVAL},
    fault::Kind,
    pool::Pool,
};
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_client::SignatureStatus;

/// How many blocks a transaction in flight gets to land before the chain ends or is reset.
const SETTLE_BLOCKS: u64 = 20;
/// The longest wait for those blocks, in case the cluster has halted.
const SETTLE_WAIT: Duration = Duration::from_secs(20);
/// A transaction that was sent this many blocks ago is not waited for.
const IN_FLIGHT_BLOCKS: u32 = 400;
/// How many slots one `getBlocks` call covers on each side of an unconfirmed slot.
const SLOTS_PER_CALL: u64 = 1_000;

/// Polls the chain for the app's transactions and for the slots that it saw. Each collection has at most one entry for
/// each kept event, so the record's budget bounds them.
pub(super) struct Follower {
    pool: Arc<Pool>,
    clock: Arc<Clock>,
    /// Transactions that have not landed, and the block height until which each may be on its way.
    pending: BTreeMap<String, u64>,
    /// Slots that the app saw at `processed`, and that are neither confirmed nor abandoned yet.
    unconfirmed: BTreeSet<u64>,
    pub landed: BTreeMap<String, Landing>,
    pub abandoned: BTreeSet<u64>,
    /// Whether the chain could not be read just before it ended or lost its history.
    pub has_gap: bool,
}

impl Follower {
    pub(crate) fn new(pool: Arc<Pool>, clock: Arc<Clock>) -> Self {
        Self {
            pool,
            clock,
            pending: BTreeMap::new(),
            unconfirmed: BTreeSet::new(),
            landed: BTreeMap::new(),
            abandoned: BTreeSet::new(),
            has_gap: false,
        }
    }

    /// Starts to follow the transaction that an event sends, and the slots that it shows at `processed`.
    pub(crate) fn watch(&mut self, event: &Event) {
        for fact in &event.facts {
            match fact {
                Fact::Sent {
                    transaction,
                    is_acknowledged,
                } if !self.landed.contains_key(&transaction.signature) => {
                    let is_dropped = event.fault.as_ref().is_some_and(|fault| fault.kind == Kind::Drop);
                    let was_submitted = *is_acknowledged || (event.is_unanswered && event.node.is_some());
                    // Every transaction is looked up, but `settle` waits only for one that can be on its way.
                    let until = self.pending.entry(transaction.signature.clone()).or_default();
                    if was_submitted && !is_dropped {
                        *until = self.clock.deadline(IN_FLIGHT_BLOCKS);
                    }
                }
                Fact::SawLanded {
                    slot,
                    commitment: Commitment::Processed,
                    ..
                }
                | Fact::Read {
                    slot,
                    commitment: Commitment::Processed,
                    ..
                }
                | Fact::Notified {
                    slot,
                    commitment: Commitment::Processed,
                    ..
                } => {
                    self.unconfirmed.insert(*slot);
                }
                _ => {}
            }
        }
    }

    /// Asks the chain about all pending transactions and unconfirmed slots. `None` if the node does not respond.
    pub(crate) fn poll(&mut self) -> Option<()> {
        let landings = self.look_up_landings();
        let forks = self.look_up_forks();
        landings.and(forks)
    }

    /// Lets transactions in flight land, because the chain is about to end or lose its history.
    pub(crate) fn settle(&mut self) {
        let height = self.clock.height() + SETTLE_BLOCKS;
        let deadline = Instant::now() + SETTLE_WAIT;
        let mut has_responded = self.poll().is_some();
        while has_responded && self.has_in_flight() && self.clock.height() < height && Instant::now() < deadline {
            std::thread::sleep(2 * POLL_INTERVAL);
            has_responded = self.poll().is_some();
        }
        self.has_gap |= !has_responded;

        // Afterwards, these slots would be missing although no fork abandoned them.
        self.unconfirmed.clear();
    }

    fn has_in_flight(&self) -> bool {
        let height = self.clock.height();
        self.pending.values().any(|until| *until > height)
    }

    fn look_up_landings(&mut self) -> Option<()> {
        let signatures: Vec<String> = self.pending.keys().cloned().collect();
        let statuses = self.pool.statuses(self.pool.primary, &signatures)?;
        for (status, signature) in statuses.into_iter().zip(signatures) {
            if let Some(status) = status.filter(SignatureStatus::is_confirmed) {
                let landing = Landing {
                    slot: status.slot,
                    succeeded: status.err.is_none(),
                };
                self.pending.remove(&signature);
                self.landed.insert(signature, landing);
            }
        }
        Some(())
    }

    /// Decides the fate of unconfirmed slots. A slot was abandoned if it is missing between two confirmed blocks. A
    /// slot before the first listed block may only have been purged.
    fn look_up_forks(&mut self) -> Option<()> {
        let client = self.pool.client(self.pool.primary);
        let mut from = 0;
        while let Some(oldest) = self.unconfirmed.range(from..).next().copied() {
            from = oldest.saturating_add(SLOTS_PER_CALL);
            let params = json!([oldest.saturating_sub(SLOTS_PER_CALL), from, {"commitment": "confirmed"}]);
            let blocks: BTreeSet<u64> = client.request("getBlocks", &params).ok()?;
            let Some((first, last)) = blocks.first().zip(blocks.last()) else {
                continue;
            };

            for slot in self.unconfirmed.extract_if(oldest.., |slot| slot <= last) {
                if slot > *first && !blocks.contains(&slot) {
                    self.abandoned.insert(slot);
                }
            }
        }
        Some(())
    }
}
