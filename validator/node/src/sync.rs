//! Catching up: bulk sync brings finalised blocks, Turbine gathers them like any others, replay executes them.
//!
//! ```text
//!   heard votes, roots --Chain--> sync --Block--> turbine --Data--> replay --frozen--> applied --Chain--> sync
//! ```

use super::{Effect, Event, Job, Node};
use std::sync::Arc;
use sundog_ledger::Ledger;
use sundog_turbine::sync::{self, ChainState, Load, LoadWhat, Loaded, Progress, StoredBlock};
use sundog_types::{
    Hash, Now, Pubkey, Slot,
    rate::{Bucket, Rate},
    shred::{Parsed, Shred, Signed},
};

/// A node keeps up if its tip is no further than this behind what more than a third of the stake voted for: the 64
/// slots at which a fetch begins, and another 64 by which a root lags behind.
const KEEPS_UP_SLOTS: u64 = 128;

/// How many refusals are logged: a peer can cause many, since a refused link costs it little. The metrics count them all.
const REFUSAL_LINES: Rate = Rate::new(1, 1);

/// Refusals on their way into the log.
#[derive(Default)]
struct RefusalLines {
    bucket: Bucket,
    left_out: u64,
}

impl RefusalLines {
    /// If this refusal is to be logged: how many were not since the last one that was.
    fn line(&mut self, now: Now) -> Option<u64> {
        let logged = self.bucket.take(now, REFUSAL_LINES);
        self.left_out += u64::from(!logged);
        logged.then(|| std::mem::take(&mut self.left_out))
    }
}

/// Bulk sync in this node.
pub(super) struct BulkSync {
    pub(super) machine: sync::Sync,
    /// The last block from bulk sync that is executed, or the root if that is newer.
    applied: Slot,
    /// The lowest slot from which on the ledger has every finalised block.
    pub(super) lowest: Slot,
    /// What the machine knows of the chain.
    last_chain: ChainState,
    /// The last report, while the node catches up.
    pub(super) progress: Option<Progress>,
    /// The lowest slot that any peer has, while this node needs an older one.
    pub(super) stranded: Option<Slot>,
    refused: RefusalLines,
    refused_by: RefusalLines,
}

impl BulkSync {
    pub(super) fn new(machine: sync::Sync, root: Slot, ledger: &Ledger) -> Self {
        Self {
            machine,
            applied: root,
            lowest: lowest(ledger),
            last_chain: ChainState::default(),
            progress: None,
            stranded: None,
            refused: RefusalLines::default(),
            refused_by: RefusalLines::default(),
        }
    }
}

/// The lowest slot whose block the ledger has. One that began with a snapshot has none at first.
fn lowest(ledger: &Ledger) -> Slot {
    let after_root = || ledger.root().ok().flatten().map_or(Slot::ZERO, Slot::next);
    ledger.lowest_slot().ok().flatten().unwrap_or_else(after_root)
}

/// Reads what a peer asked for. Whatever cannot be read counts as missing. `unwritten`: rooted slots that are not
/// marked so in the ledger yet; the root that peers are told of is one of them.
#[must_use]
pub fn load(ledger: &Ledger, unwritten: &[Slot], load: Load) -> Loaded {
    let lowest = lowest(ledger);
    let stored = |slot, shreds| StoredBlock { slot, shreds };
    let (blocks, next) = match load.what {
        LoadWhat::Range { from, count, bytes_max } => match ledger.rooted_blocks(from, count, bytes_max, unwritten) {
            Ok(stretch) => (stretch.blocks.into_iter().map(|b| stored(b.slot, b.shreds)).collect(), stretch.next),
            Err(error) => {
                tracing::error!(%error, %from, "cannot read the blocks that a peer requested");
                (Vec::new(), from)
            }
        },
        LoadWhat::Block { slot, block_id } => {
            let shreds = if may_be_final(ledger, unwritten, slot) { whole(ledger, slot, block_id) } else { None };
            (shreds.map(|shreds| stored(slot, shreds)).into_iter().collect(), slot.saturating_add(1))
        }
    };
    Loaded { id: load.id, blocks, next, lowest }
}

/// Whether the block of a slot is on the rooted chain, or beyond it. A block that was abandoned below the root is on
/// nobody's chain: a node that served it would vouch for a peer that serves blocks built on it.
fn may_be_final(ledger: &Ledger, unwritten: &[Slot], slot: Slot) -> bool {
    let root = unwritten.last().copied().or_else(|| ledger.root().ok().flatten()).unwrap_or_default();
    slot > root || unwritten.contains(&slot) || ledger.is_rooted(slot).unwrap_or(false)
}

/// The data shreds of the block with this id, if all of them are here. Its last shred is read before the others: a peer
/// that asks for blocks that are not here costs little.
fn whole(ledger: &Ledger, slot: Slot, block_id: Hash) -> Option<Vec<bytes::Bytes>> {
    let last = last_shred(ledger, slot).ok()??;
    if last.merkle_root().ok()? != block_id {
        return None;
    }
    let shreds = ledger.data_shreds(slot).ok()?;
    (shreds.len() as u64 == u64::from(last.index().get()) + 1).then_some(shreds)
}

impl Node {
    pub(super) fn sync_effect(&mut self, effect: sync::Effect) {
        use sync::Effect as E;
        match effect {
            E::Dial { .. } | E::Send { .. } | E::Close { .. } => self.out.push(Effect::Sync(effect)),
            E::Load(load) => {
                let (ledger, unwritten) = (self.disk.ledger.clone(), Arc::clone(&self.roots.unwritten));
                self.out.push(Effect::Run(Job::Load { load, ledger, unwritten }));
            }
            E::Check(check) => self.out.push(Effect::Run(Job::CheckRange(check))),
            E::Block { from, slot, shreds } => self.sync_block(from, slot, shreds),
            E::RepairFrom(slot) => self.turbine(sundog_turbine::Input::RepairFrom(slot)),
            E::Progress(progress) => {
                self.sync.progress = Some(progress);
                self.sync.stranded = None;
                self.out.push(Effect::Event(Event::CatchingUp { progress }));
            }
            E::CaughtUp { at } => {
                self.slots.forget_servers();
                self.sync.stranded = None;
                if self.sync.progress.take().is_some() {
                    self.out.push(Effect::Event(Event::CaughtUp { slot: at }));
                }
            }
            E::Stranded { lowest, applied } => {
                self.sync.stranded = Some(lowest);
                self.out.push(Effect::Event(Event::Stranded { lowest, applied }));
            }
            E::Refused { peer, address, why } => {
                if let Some(left_out) = self.sync.refused.line(self.now) {
                    tracing::warn!(%peer, %address, %why, left_out, "refused a bulk sync peer");
                }
            }
            E::RefusedBy { peer, address, why, detail } => {
                if let Some(left_out) = self.sync.refused_by.line(self.now) {
                    tracing::warn!(%peer, %address, %why, ?detail, left_out, "a peer refused bulk sync with this node");
                }
            }
        }
    }

    /// Takes a block that its leader signed. What is here of the slot gives way, unless it is this very block.
    fn sync_block(&mut self, from: Pubkey, slot: Slot, shreds: Vec<Shred<Signed>>) {
        if slot <= self.slots.root() {
            return;
        }
        self.slots.record_mut(slot).synced_from = Some(from);
        let block_id = shreds.last().map(Shred::<Signed>::merkle_root);
        // What was executed counts: what was gathered since may be another version.
        let executed = self.slots.get(slot).and_then(|frozen| frozen.block_id);
        let held = executed.or_else(|| self.turbine.block_id(slot).filter(|_| !self.slots.is_dead(slot)));
        if held.is_some() && held == block_id {
            self.sync_applied(slot);
        } else if self.protocol.make_room_for(self, slot, block_id) {
            self.turbine(sundog_turbine::Input::Synced { from, shreds });
        }
    }

    /// Notes that a block is executed. If bulk sync brought it, the node has caught up to there.
    pub(super) fn sync_applied(&mut self, slot: Slot) {
        if self.slots.get(slot).is_some() && self.slots.record_mut(slot).synced_from.take().is_some() {
            self.sync.applied = self.sync.applied.max(slot);
            self.tell_chain();
        }
    }

    /// Notes that a block can never become valid. If bulk sync brought it, the peer that served it is to blame.
    pub(super) fn sync_dead(&mut self, slot: Slot) {
        if self.slots.record_mut(slot).synced_from.take().is_some() {
            self.sync(sync::Input::Dead { slot });
        }
    }

    /// Bulk sync reports `CaughtUp` only if it closed the gap itself. Repair may close the rest: after the peers hung up,
    /// or when their roots are far below their votes.
    fn clear_finished_sync(&mut self) {
        self.sync.stranded.take_if(|lowest| self.slots.root() >= *lowest);
        let has_ended = self.sync.progress.is_some() && !self.sync.machine.is_syncing();
        if has_ended && self.sync.stranded.is_none() && self.slots_behind().is_none() {
            self.sync.progress = None;
            if !self.gave_up_catching_up() {
                self.out.push(Effect::Event(Event::CaughtUp { slot: self.slots.highest() }));
            }
        }
    }

    /// Tells bulk sync where the chain stands, if that changed.
    ///
    /// A node that keeps up reports its tip. One that does not reports its root, or how far bulk sync has brought it
    /// since: what it has beyond may be on a fork that the others have abandoned.
    pub(super) fn tell_chain(&mut self) {
        if self.startup.wait.is_some() {
            return;
        }
        let root = self.slots.root();
        let tip = self.protocol.tip(self).max(root);
        let voted = self.voted_beyond(1).unwrap_or_default();
        let keeps_up =
            voted > Slot::ZERO && voted <= tip.saturating_add(KEEPS_UP_SLOTS) && !self.sync.machine.is_syncing();
        self.sync.applied = self.sync.applied.max(root);
        self.clear_finished_sync();
        let id = |slot: Slot| self.slots.get(slot).and_then(|frozen| frozen.block_id);
        let applied = if keeps_up { tip } else { self.sync.applied };
        let state = ChainState {
            root,
            root_id: id(root),
            lowest: self.sync.lowest.max(self.disk.kept.from()),
            highest: self.slots.highest(),
            applied,
            applied_id: id(applied),
            tip: voted,
        };
        if state != self.sync.last_chain {
            self.sync.last_chain = state;
            self.sync(sync::Input::Chain(state));
        }
    }
}

/// The last shred of a block, if it is here.
pub(super) fn last_shred(ledger: &Ledger, slot: Slot) -> Result<Option<Shred<Parsed>>, sundog_ledger::LedgerError> {
    let highest = ledger.highest_data_shred(slot)?.and_then(|bytes| Shred::raw(bytes).parse().ok());
    Ok(highest.filter(|shred| shred.last_in_slot()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rig::{Rig, id_of};
    use solana_keypair::Keypair;
    use std::{collections::BTreeMap, time::Duration};
    use sundog_ledger::MemoryStore;
    use sundog_turbine::Shredder;
    use sundog_types::{
        sign::Identity,
        store::{Batch, Store as _},
    };

    /// Blocks in slots 5 to 8, of which 6 and 7 are rooted; the id of each.
    fn ledger() -> (Ledger, BTreeMap<u64, Hash>) {
        let store = Arc::new(MemoryStore::default());
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        let (mut batch, mut ids) = (Batch::default(), BTreeMap::new());
        for slot in 5..9 {
            let mut shredder = Shredder::new(Slot::new(slot), Slot::new(slot - 1), 7, Hash::default()).expect("near");
            let sets = shredder.shred(&[1], 0, true, &leader).expect("short");
            sets.iter().for_each(|set| sundog_ledger::put_shreds(&mut batch, &set.data));
            ids.insert(slot, shredder.chained_root());
        }
        sundog_ledger::set_root(&mut batch, Slot::new(7), &[Slot::new(6)]);
        store.commit(&batch, true).expect("memory");
        (Ledger::new(store), ids)
    }

    fn loaded(ledger: &Ledger, slot: u64, block_id: Hash) -> usize {
        let what = LoadWhat::Block { slot: Slot::new(slot), block_id };
        let Loaded { blocks, .. } = load(ledger, &[], Load { id: 1, what });
        blocks.len()
    }

    #[test]
    fn what_is_rooted_and_not_written_yet_is_shown_like_any_finalised_block() {
        let (ledger, ids) = ledger();
        let unwritten = [Slot::new(8)];
        let shown = |what| {
            let Loaded { blocks, .. } = load(&ledger, &unwritten, Load { id: 1, what });
            blocks.iter().map(|block| block.slot.get()).collect::<Vec<_>>()
        };
        assert_eq!(shown(LoadWhat::Range { from: Slot::new(5), count: 9, bytes_max: usize::MAX }), [6, 7, 8]);
        assert_eq!(shown(LoadWhat::Range { from: Slot::new(5), count: 3, bytes_max: usize::MAX }), [6, 7]);
        assert_eq!(shown(LoadWhat::Block { slot: Slot::new(8), block_id: ids[&8] }), [8]);
        assert_eq!(shown(LoadWhat::Block { slot: Slot::new(5), block_id: ids[&5] }), [0; 0]);
        // Abandoned by a root that is not written: it is no more final than one abandoned by a written root.
        assert!(!may_be_final(&ledger, &[Slot::new(12)], Slot::new(8)));
    }

    #[test]
    fn a_block_is_shown_by_its_id_unless_the_rooted_chain_left_it() {
        let (ledger, ids) = ledger();
        let held: Vec<usize> = ids.iter().map(|(slot, id)| loaded(&ledger, *slot, *id)).collect();
        assert_eq!(held, [0, 1, 1, 1], "5 was left, 8 is beyond the root");
        assert_eq!(loaded(&ledger, 6, ids[&7]), 0);
    }

    #[test]
    fn a_block_of_which_a_shred_is_missing_is_not_shown() {
        let store = Arc::new(MemoryStore::default());
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 7, Hash::default()).expect("near");
        let sets = shredder.shred(&[1; 60_000], 0, true, &leader).expect("short");
        let shreds: Vec<_> = sets.iter().flat_map(|set| set.data.clone()).collect();
        let ledger = Ledger::new(Arc::clone(&store) as _);
        let held = [&shreds[1..], &shreds[..1]].map(|part| {
            let mut batch = Batch::default();
            sundog_ledger::put_shreds(&mut batch, part);
            store.commit(&batch, true).expect("memory");
            loaded(&ledger, 5, shredder.chained_root())
        });
        assert_eq!(held, [0, 1]);
    }

    #[test]
    fn slots_at_the_end_of_time_may_be_asked_for() {
        let (ledger, ids) = ledger();
        assert_eq!(loaded(&ledger, u64::MAX, ids[&6]), 0);
        let what = LoadWhat::Range { from: Slot::new(u64::MAX), count: u64::MAX, bytes_max: usize::MAX };
        assert!(load(&ledger, &[], Load { id: 1, what }).blocks.is_empty());
    }

    #[test]
    fn a_flood_of_refusals_is_one_line_a_second_that_says_how_many_there_were() {
        let mut lines = RefusalLines::default();
        let start = Now { mono_us: 5_000_000, unix_ms: 0 };
        let told: Vec<_> = (0..2_500).filter_map(|ms| lines.line(start.after(Duration::from_millis(ms)))).collect();
        assert_eq!(told, [0, 999, 999]);
    }

    #[test]
    fn of_the_block_that_is_executed_nothing_is_done_and_another_version_takes_its_place() {
        let mut rig = Rig::new(&[1_000, 600, 400]);
        let (same, from, slot) = (rig.block(1, 0), Pubkey::default(), Slot::new(1));
        rig.execute(0, [1]);
        rig.node.sync_block(from, slot, same);
        assert_eq!((rig.node.sync.applied, rig.events().0), (slot, Vec::new()));
        let other = rig.version(1, 0, &[7; 900]);
        rig.node.sync_block(from, slot, other.clone());
        assert_eq!(rig.node.slots.record_mut(slot).synced_from, Some(from), "it waits for its execution");
        assert_eq!(rig.node.turbine.block_id(slot), Some(id_of(&other)));
        rig.settle();
        assert_eq!(rig.events().0, [1]);
    }

    #[test]
    fn who_serves_another_version_than_was_voted_for_is_to_blame_and_rooted_slots_are_not_looked_at() {
        let mut rig = Rig::new(&[1_000, 600, 400]);
        rig.execute(0, [1, 2]);
        let (hash, id) = (rig.hash(1).expect("executed"), rig.node.slots.get(Slot::new(1)).and_then(|b| b.block_id));
        rig.vote(1, hash, id.expect("whole"));
        for (slot, parent) in [(1, 0), (0, 0)] {
            let other = rig.version(slot.max(1), parent, &[7; 900]);
            rig.node.sync_block(Pubkey::default(), Slot::new(slot), other);
            rig.settle();
            assert!(
                rig.node.slots.record_mut(Slot::new(slot)).synced_from.is_none(),
                "nothing of {slot} is waited for"
            );
        }
        assert_eq!(rig.hash(1), Some(hash));
    }

    #[test]
    fn catching_up_ends_when_repair_closes_the_gap_that_bulk_sync_left() {
        use solana_signer::Signer as _;
        let mut rig = Rig::new(&[1_000, 600, 400]);
        rig.node.cluster.newest_votes.insert(rig.keys[0].1.pubkey(), Slot::new(34));
        let progress = Progress { at: Slot::ZERO, target: Slot::new(1), milli_slots_per_second: 0, left: None };
        rig.node.sync_effect(sync::Effect::Progress(progress));
        rig.node.tell_chain();
        assert_eq!(rig.node.sync.progress, Some(progress), "it is still 34 slots behind");
        rig.execute(0, [1, 2]);
        rig.node.tell_chain();
        rig.settle();
        assert_eq!(rig.node.sync.progress, None);
        assert!(rig.out.iter().any(|effect| matches!(effect, Effect::Event(Event::CaughtUp { .. }))));
    }
}
