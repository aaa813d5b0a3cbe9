//! Catching up: bulk sync fetches finalized blocks, Turbine assembles them like any others, and replay executes them.
//!
//! ```text
//!   votes, roots --Chain--> sync --Block--> turbine --Data--> replay --frozen--> applied --Chain--> sync
//! ```

use crate::{
    consensus::cluster_votes::Lag,
    job::{Job, load::lowest},
    outbox::Outbox,
    ports::{self, Event},
    replay::bank_forks::{BankForks, SLOTS_MAX},
};
use std::{sync::Arc, time::Duration};
use sundog_ledger::Ledger;
use sundog_turbine::{
    Turbine,
    sync::{self, ChainState, Progress},
};
use sundog_types::{
    Now, Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    rate::{Bucket, Rate},
    shred::{Shred, Signed},
};

/// A node keeps up if its tip is at most this far behind the slot that more than a third of the stake voted for. That
/// is the gap of 64 slots at which bulk sync begins, plus another 64 by which a root lags behind the votes.
const KEEPS_UP_SLOTS: u64 = 128;
/// How long a stranded node waits for its root to move, if no staked validator bears out its peers.
const STALLED_SLOTS: u32 = 32;

/// How many refusals are logged: a peer can cause many, since a refused link costs it little. The metrics count them all.
const REFUSAL_LOG_RATE: Rate = Rate::new(1, 1);

/// Rate-limits the log lines about refusals.
#[derive(Default)]
struct RefusalLog {
    bucket: Bucket,
    left_out: u64,
}

impl RefusalLog {
    /// Returns `None` if this refusal must not be logged, or else how many were suppressed since the last line.
    fn admit(&mut self, now: Now) -> Option<u64> {
        if !self.bucket.take(now, REFUSAL_LOG_RATE) {
            self.left_out += 1;
            return None;
        }
        Some(std::mem::take(&mut self.left_out))
    }
}

/// What bulk sync reads.
pub(crate) struct SyncView<'a> {
    pub(crate) now: Now,
    pub(crate) forks: &'a BankForks,
    pub(crate) turbine: &'a Turbine,
    pub(crate) ledger: &'a Ledger,
    pub(crate) unwritten_roots: &'a Arc<Vec<Slot>>,
}

/// Where this node stands in the cluster.
pub(crate) struct SyncPosition {
    pub(crate) tip: Slot,
    /// The highest slot that more than a third of the stake has voted for.
    pub(crate) voted: Slot,
    pub(crate) lag: Lag,
    /// The lowest slot that the ledger retains.
    pub(crate) retained: Slot,
}

pub(crate) enum Effect {
    /// Let consensus decide whether this block replaces what the node has of its slot.
    Offer {
        from: Pubkey,
        slot: Slot,
        shreds: Vec<Shred<Signed>>,
    },
    /// The node has caught up further, so report its position.
    Applied,
}

type Out = Outbox<Effect>;

/// The bulk-sync machine, and how far replay has got with the blocks that it fetched.
pub(crate) struct CatchUp {
    pub(crate) machine: sync::BulkSync,
    /// The slots of fetched blocks that are not replayed yet. If one turns out invalid, its server is to blame.
    pub(crate) fetched: BoundedMap<Slot, ()>,
    /// The last fetched block that is replayed, or the root if that is newer.
    pub(crate) applied: Slot,
    /// The ledger had every finalized block from this slot on when the node started.
    pub(crate) lowest: Slot,
    /// What the machine last heard about the chain.
    last_chain: ChainState,
    /// The last report, while the node catches up.
    pub(crate) progress: Option<Progress>,
    /// The lowest slot that any peer has, while this node needs an older one.
    pub(crate) stranded: Option<Slot>,
    /// When the peers last said so, and our root then.
    stranded_at: (Now, Slot),
    /// Limits the log lines about peers that we refuse.
    refused: RefusalLog,
    /// Limits the log lines about peers that refuse us.
    refused_by: RefusalLog,
}

impl CatchUp {
    pub(crate) fn new(machine: sync::BulkSync, root: Slot, ledger: &Ledger) -> Self {
        Self {
            machine,
            fetched: BoundedMap::new(SLOTS_MAX, Evict::Highest),
            applied: root,
            lowest: lowest(ledger),
            last_chain: ChainState::default(),
            progress: None,
            stranded: None,
            stranded_at: (Now::default(), root),
            refused: RefusalLog::default(),
            refused_by: RefusalLog::default(),
        }
    }

    /// Handles an effect of the machine.
    pub(crate) fn handle(&mut self, effect: sync::Effect, view: &SyncView<'_>, out: &mut Out) {
        use sync::Effect as E;
        match effect {
            E::Dial { .. } | E::Send { .. } | E::Close { .. } => out.external(ports::Effect::Sync(effect)),
            E::Load(load) => {
                out.run(Job::Load {
                    load,
                    ledger: view.ledger.clone(),
                    unwritten: Arc::clone(view.unwritten_roots),
                });
            }
            E::Check(check) => out.run(Job::CheckRange(check)),
            E::Block { slot, .. } if slot <= view.forks.root() => {}
            E::Block { from, slot, shreds } => {
                self.fetched.insert(slot, ());
                // The replayed block comes first: Turbine may have assembled another version since.
                let assembled = if view.forks.is_dead(slot) {
                    None
                } else {
                    view.turbine.block_id(slot)
                };
                let ours = view.forks.block_id(slot).or(assembled);
                if ours.is_some() && ours == shreds.last().map(Shred::<Signed>::merkle_root) {
                    self.block_frozen(slot, view.forks, out);
                } else {
                    out.push(Effect::Offer { from, slot, shreds });
                }
            }
            E::RepairFrom(slot) => out.turbine(sundog_turbine::Input::RepairFrom(slot)),
            E::Progress(progress) => {
                self.progress = Some(progress);
                self.stranded = None;
                out.event(Event::CatchingUp { progress });
            }
            E::CaughtUp { at } => {
                self.fetched.clear();
                self.stranded = None;
                if self.progress.take().is_some() {
                    out.event(Event::CaughtUp { slot: at });
                }
            }
            E::Stranded { lowest, applied } => {
                self.stranded = Some(lowest);
                self.stranded_at = (view.now, view.forks.root());
                out.event(Event::Stranded { lowest, applied });
            }
            E::Refused { peer, address, why } => {
                if let Some(left_out) = self.refused.admit(view.now) {
                    tracing::warn!(%peer, %address, %why, left_out, "refused a bulk sync peer");
                }
            }
            E::RefusedBy {
                peer,
                address,
                why,
                detail,
            } => {
                if let Some(left_out) = self.refused_by.admit(view.now) {
                    tracing::warn!(%peer, %address, %why, ?detail, left_out, "a peer refused bulk sync with this node");
                }
            }
        }
    }

    /// Whether only a fetched state can bring this node back.
    ///
    /// Any peer can claim to have purged blocks, so we believe it at once only if a staked validator has voted or led
    /// beyond them. We may be unable to tell, because the validators can have changed their identities in the blocks that
    /// we lack. So we also believe it if our root then stands still. The fetched state is verified either way.
    pub(crate) fn needs_state(&self, now: Now, root: Slot, highest_seen: Slot, slot_time: Duration) -> bool {
        let Some(lowest) = self.stranded else { return false };
        let (since, root_then) = self.stranded_at;
        let is_stalled = root == root_then && now.since(since) >= STALLED_SLOTS * slot_time;
        highest_seen >= lowest || is_stalled
    }

    /// If bulk sync fetched this block and it is frozen, the node has caught up to there.
    pub(crate) fn block_frozen(&mut self, slot: Slot, forks: &BankForks, out: &mut Out) {
        if forks.get(slot).is_some() && self.fetched.remove(&slot).is_some() {
            self.applied = self.applied.max(slot);
            out.push(Effect::Applied);
        }
    }

    /// The state of the chain for the machine, if it has changed.
    ///
    /// A node that keeps up reports its tip. Any other reports its root, or how far bulk sync has brought it since:
    /// what it has beyond that may be on a fork that the cluster has abandoned.
    pub(crate) fn update(
        &mut self,
        position: &SyncPosition,
        forks: &BankForks,
        out: &mut Vec<ports::Effect>,
    ) -> Option<ChainState> {
        let SyncPosition {
            tip,
            voted,
            lag,
            retained,
        } = *position;
        let root = forks.root();
        let is_syncing = self.machine.is_syncing();
        self.applied = self.applied.max(root);
        self.stranded.take_if(|lowest| root >= *lowest);

        // The machine reports `CaughtUp` only if it closed the gap itself. Repair may close the rest: after the peers
        // hung up, or when their roots are far below their votes.
        let is_finished = !is_syncing && self.stranded.is_none() && !matches!(lag, Lag::Behind(_));
        if is_finished {
            let was_catching_up = self.progress.take().is_some();
            if was_catching_up && lag != Lag::GaveUp {
                out.push(ports::Effect::Event(Event::CaughtUp { slot: forks.highest() }));
            }
        }

        let keeps_up = !is_syncing && voted > Slot::ZERO && voted <= tip.saturating_add(KEEPS_UP_SLOTS);
        let applied = if keeps_up { tip } else { self.applied };
        let state = ChainState {
            root,
            root_id: forks.block_id(root),
            lowest: self.lowest.max(retained),
            highest: forks.highest(),
            applied,
            applied_id: forks.block_id(applied),
            tip: voted,
        };
        if state == self.last_chain {
            return None;
        }
        self.last_chain = state;
        Some(state)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{START, boot};
    use std::time::Duration;
    use sundog_runtime::{Rules, genesis::GenesisRules};

    #[test]
    fn a_stranded_node_that_knows_none_of_the_voters_needs_a_state_once_its_root_stands_still() {
        let (boot, _) = boot(GenesisRules::new(Rules::default()), &[1_000], |_| ());
        let signer = boot.signer();
        let (mut node, _) = boot.start(signer, START).unwrap();
        node.sync.stranded = Some(Slot::new(500));
        node.sync.stranded_at = (START, Slot::ZERO);

        let slot = Duration::from_millis(400);
        let needs_state = |slots, root, seen| {
            node.sync
                .needs_state(START.after(slot * slots), Slot::new(root), Slot::new(seen), slot)
        };
        assert!(needs_state(0, 0, 500) && !needs_state(STALLED_SLOTS - 1, 0, 499));
        assert!(needs_state(STALLED_SLOTS, 0, 0) && !needs_state(STALLED_SLOTS, 1, 0));
    }

    #[test]
    fn refusals_are_logged_once_a_second_with_the_number_suppressed() {
        let mut log = RefusalLog::default();
        let start = Now {
            mono_us: 5_000_000,
            unix_ms: 0,
        };
        let suppressed: Vec<_> = (0..2_500)
            .filter_map(|ms| log.admit(start.after(Duration::from_millis(ms))))
            .collect();
        assert_eq!(suppressed, [0, 999, 999]);
    }
}
