//! Gets the blocks that certificates name, even if this node has another version of their slot.
//!
//! The node replays one version of each slot. It walks down from the block that it needs until it meets one that it has
//! replayed, fetches by id what is missing on the way, and swaps versions from the bottom up. A version that gives way
//! stays in the ledger, because this node may have voted for it and be the only one to have it.

use crate::{Node, slots::Block};
use bytes::Bytes;
use std::time::Duration;
use sundog_runtime::{Bank, MarkerError};
use sundog_turbine::Input as Turbine;
use sundog_types::{
    Now, Slot,
    alpenglow::{BlockRef, Marker, Outline},
    bounded::{BoundedMap, Evict},
    shred::Shred,
};
use sundog_votor::{Input, window_of};

/// The most slots, other versions and final blocks above the root that are remembered. When full, the one farthest from
/// the root goes, and is fetched or proven again when the node gets there.
const REMEMBERED_MAX: usize = 8_192;
/// The most blocks that fallback votes wait for. When full, the oldest goes.
const WANTED_MAX: usize = 4;
/// How often a node looks again while a block is missing.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// A missing block is left to Turbine and ordinary repair for this long, because those take fewer round trips.
const PATIENCE: Duration = Duration::from_millis(300);

/// The version of a slot that is gathered here.
struct Gathered {
    /// As its header names it.
    parent: BlockRef,
    /// Known once all its shreds are here.
    block: Option<BlockRef>,
}

pub(super) struct Versions {
    gathered: BoundedMap<Slot, Gathered>,
    /// Other versions in the ledger, with their parents.
    alternates: BoundedMap<BlockRef, BlockRef>,
    finals: BoundedMap<BlockRef, ()>,
    wanted: BoundedMap<BlockRef, ()>,
    /// The block that the walk ended at last time, and since when.
    missing: Option<(BlockRef, Now)>,
    /// A certified block that is dead here.
    pub(super) invalid: Option<Slot>,
    /// The lowest block above the root whose footer has another bank hash than replay gave.
    pub(super) mismatch: Option<Slot>,
    /// What ordinary repair was last asked for.
    repairing: Vec<Slot>,
    pub(super) due: Option<Now>,
}

impl Versions {
    pub(super) const fn new() -> Self {
        Self {
            gathered: BoundedMap::new(REMEMBERED_MAX, Evict::Highest),
            alternates: BoundedMap::new(REMEMBERED_MAX, Evict::Highest),
            finals: BoundedMap::new(REMEMBERED_MAX, Evict::Highest),
            wanted: BoundedMap::new(WANTED_MAX, Evict::Lowest),
            missing: None,
            invalid: None,
            mismatch: None,
            repairing: Vec::new(),
            due: None,
        }
    }

    /// Looks for missing blocks at the end of this input.
    pub(super) fn look_at(&mut self, now: Now) {
        self.due = Some(now);
    }

    pub(super) fn note_final(&mut self, block: BlockRef) {
        self.finals.insert(block, ());
    }

    pub(super) fn want(&mut self, now: Now, block: BlockRef) {
        self.wanted.insert(block, ());
        self.look_at(now);
    }

    pub(super) fn set_root(&mut self, root: Slot) {
        let above = BlockRef { slot: root.next(), ..BlockRef::default() };
        self.gathered.keep_from(&above.slot);
        self.alternates.keep_from(&above);
        self.finals.keep_from(&above);
        self.wanted.keep_from(&above);
        self.mismatch.take_if(|slot| *slot <= root);
    }

    fn is_gathered(&self, block: BlockRef) -> bool {
        self.gathered.get(&block.slot).is_some_and(|gathered| gathered.block == Some(block))
    }

    /// The parent of a block whose data is all here.
    fn parent_of(&self, block: BlockRef) -> Option<BlockRef> {
        let gathered = self.gathered.get(&block.slot).filter(|_| self.is_gathered(block));
        gathered.map(|gathered| gathered.parent).or_else(|| self.alternates.get(&block).copied())
    }
}

impl Node {
    /// The replayed block of a slot. The genesis block has no id, nor has a root that came without one.
    pub(super) fn held_block(&self, slot: Slot) -> Option<BlockRef> {
        let id = self.slots.get(slot)?.bank.block_id().filter(|_| slot != self.config.first_slot);
        Some(BlockRef { slot, id: id.unwrap_or_default() })
    }

    /// Whether this very block is replayed. One without an id answers to any, since its bank hash is final.
    pub(super) fn holds_block(&self, block: BlockRef) -> bool {
        self.held_block(block.slot).is_some_and(|held| held == block || held.id == Default::default())
    }

    pub(super) fn newest_held_final(&self) -> Option<BlockRef> {
        let replayed = self
            .alpenglow
            .versions
            .finals
            .range(..BlockRef { slot: self.slots.highest().next(), ..BlockRef::default() });
        replayed.rev().map(|(block, ())| *block).find(|block| self.holds_block(*block))
    }

    pub(super) fn note_header(&mut self, slot: Slot, batch: &[u8]) {
        let versions = &mut self.alpenglow.versions;
        versions.gathered.remove(&slot);
        if let Ok(Some(Marker::Header(parent))) = Marker::decode(batch) {
            versions.gathered.insert(slot, Gathered { parent, block: None });
            versions.look_at(self.now);
        }
    }

    pub(super) fn note_complete(&mut self, slot: Slot) {
        let Some(gathered) = self.alpenglow.versions.gathered.get_mut(&slot) else { return };
        let Some(roots) = self.turbine.set_roots(slot) else { return };
        let outline = Outline { parent: gathered.parent, roots };
        let block = BlockRef { slot, id: outline.id() };
        gathered.block = Some(block);
        self.write(|batch| sundog_ledger::put_outline(batch, slot, &outline));
        self.tell_parent(block, outline.parent);
    }

    fn tell_parent(&mut self, block: BlockRef, named: BlockRef) {
        let parent = self.held_block(named.slot).filter(|_| self.holds_block(named)).unwrap_or(named);
        self.votor(Input::Parent { block, parent });
    }

    /// Checks a replayed block against its header and its footer, and gives its bank the block id.
    pub(super) fn identify(&mut self, bank: &Bank) -> Result<(), String> {
        let slot = bank.slot();
        if !bank.header_parent().is_some_and(|parent| self.holds_block(parent)) {
            return Err("it builds on a different version of its parent".to_owned());
        }
        let versions = &mut self.alpenglow.versions;
        if bank.check_footer().is_err() {
            versions.mismatch = Some(versions.mismatch.map_or(slot, |earlier| earlier.min(slot)));
            return Err(format!("{}: replay gave {}", MarkerError::BankHash, bank.hash()));
        }
        let block = versions.gathered.get(&slot).and_then(|gathered| gathered.block);
        bank.set_block_id(block.ok_or("there was no room to compute its block id")?.id);
        Ok(())
    }

    pub(super) fn keep_alternate(&mut self, block: BlockRef, outline: &Outline, shreds: &[Bytes]) {
        self.write(|batch| sundog_ledger::put_alternate(batch, block, outline, shreds));
        self.alpenglow.versions.alternates.insert(block, outline.parent);
        self.alpenglow.versions.look_at(self.now);
        self.tell_parent(block, outline.parent);
    }

    /// The block that the node needs most: the latest final one, then the parent of the current window.
    fn needed_block(&self) -> Option<BlockRef> {
        let votor = &self.alpenglow.votor;
        if !self.holds_block(votor.finalized()) && votor.finalized().slot > self.roots.tower {
            return Some(votor.finalized());
        }
        let first = window_of(votor.current()).start;
        let ready = || votor.ready_parents(first).filter(|parent| parent.slot > self.roots.tower);
        match self.alpenglow.versions.gathered.get(&first) {
            Some(block) => ready().find(|parent| *parent == block.parent),
            None if votor.ready_parents(first).any(|parent| self.holds_block(parent)) => None,
            None => ready().next(),
        }
    }

    pub(super) fn pursue_if_due(&mut self) {
        if self.alpenglow.versions.due.take_if(|due| self.now.reached(*due)).is_none() {
            return;
        }
        self.alpenglow.versions.invalid = None;
        let needed = self.needed_block().filter(|block| !self.holds_block(*block));
        let missing = needed.and_then(|block| self.walk_down(block));
        let versions = &mut self.alpenglow.versions;
        let since =
            |block| versions.missing.filter(|(before, _)| *before == block).map_or(self.now, |(_, since)| since);
        versions.missing = missing.map(|block| (block, since(block)));
        let is_late = |(block, since): &(BlockRef, Now)| {
            let has_other = self.turbine.block_id(block.slot).is_some() || self.slots.is_dead(block.slot);
            (has_other || self.now.since(*since) >= PATIENCE) && !self.sync.machine.is_syncing()
        };
        let late = versions.missing.filter(is_late).map(|(block, _)| block);
        let arrived: Vec<_> =
            versions.wanted.keys().filter(|block| versions.parent_of(**block).is_some()).copied().collect();
        arrived.iter().for_each(|block| versions.wanted.retain(|wanted, ()| wanted != block));
        let fetches: Vec<BlockRef> = versions.wanted.keys().copied().chain(late).collect();
        if needed.is_some() || !fetches.is_empty() {
            versions.due = Some(self.now.after(LOOK_EVERY));
        }
        fetches.into_iter().for_each(|block| self.turbine(Turbine::Fetch(block)));
        self.repair_voted(missing);
        self.settle();
    }

    /// Asks ordinary repair for a missing block, and for those that others have notarized.
    fn repair_voted(&mut self, missing: Option<BlockRef>) {
        let voted = self.cluster.newest_votes.values().copied();
        let is_unseen = |slot: &Slot| self.lacks(*slot) && self.cluster.leaders.leader(*slot).is_some();
        let mut slots: Vec<Slot> = missing.map(|block| block.slot).into_iter().chain(voted).filter(is_unseen).collect();
        slots.sort_unstable();
        slots.dedup();
        if slots != self.alpenglow.versions.repairing {
            self.alpenglow.versions.repairing.clone_from(&slots);
            self.turbine(Turbine::Wanted(slots));
        }
    }

    /// Starts replay of the lowest ancestor of a block that is not replayed, or returns the first whose data is missing.
    fn walk_down(&mut self, mut block: BlockRef) -> Option<BlockRef> {
        while block.slot > self.roots.tower {
            let Some(parent) = self.alpenglow.versions.parent_of(block) else { return Some(block) };
            if self.holds_block(parent) {
                self.install(block, parent);
                break;
            }
            // Only with over 20 % Byzantine stake can a certified block name a later slot as its parent.
            block = Some(parent).filter(|parent| parent.slot < block.slot)?;
        }
        None
    }

    /// Makes a block whose data is here the one that its slot replays.
    fn install(&mut self, block: BlockRef, parent: BlockRef) {
        let slot = block.slot;
        if self.leading.is_busy() && self.leading.begun == Some(slot) {
            return;
        }
        if self.alpenglow.versions.is_gathered(block) {
            match self.slots.record(slot).map(|record| &record.block) {
                Some(Block::Dead) => self.alpenglow.versions.invalid = Some(slot),
                Some(Block::Unknown) | None => {
                    self.slots.set(slot, Block::PutOff(parent.slot));
                    self.replay_put_off();
                }
                Some(_) => {}
            }
            return;
        }
        // A block that has just been fetched may still be on its way into the ledger.
        let stored = self.disk.ledger.alternate_shreds(block).unwrap_or_default();
        let shreds: Vec<_> =
            stored.into_iter().filter_map(|bytes| Shred::raw(bytes).parse().ok()?.trust_own_ledger().ok()).collect();
        if !shreds.is_empty() && self.vacate(slot) {
            self.turbine(Turbine::Synced { from: self.config.identity, shreds });
        }
    }

    /// Clears a slot, and all that was built on its block, for another version. Returns false if the slot is final.
    pub(super) fn vacate(&mut self, slot: Slot) -> bool {
        if slot <= self.roots.tower {
            self.counters.lost_too_late += 1;
            return false;
        }
        if self.turbine.slot_status(slot).is_none() && self.slots.get(slot).is_none() {
            self.slots.renew(slot);
            return true;
        }
        let mut gone = self.slots.subtree(slot);
        self.put_off_children(slot, &gone);
        gone.insert(slot);
        for at in gone {
            self.set_aside(at);
            self.throw_away(at);
            self.slots.record_mut(at).own_was_replaced = true;
            self.turbine(Turbine::Choose { slot: at, block_id: None, lost: None, fetch: false });
        }
        self.lead_rooted();
        true
    }

    /// Keeps a complete block as another version of its slot.
    fn set_aside(&mut self, slot: Slot) {
        let Some(Gathered { block: Some(block), parent }) = self.alpenglow.versions.gathered.remove(&slot) else {
            return;
        };
        let outline = self.turbine.set_roots(slot).map(|roots| Outline { parent, roots });
        let shreds = self.disk.ledger.data_shreds(slot).unwrap_or_default();
        if let Some(outline) = outline.filter(|_| self.turbine.length(slot) == Some(shreds.len() as u32)) {
            self.keep_alternate(block, &outline, &shreds);
        }
    }
}
