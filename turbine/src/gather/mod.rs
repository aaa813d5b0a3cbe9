//! Assembles the shreds of many slots into blocks, within fixed memory bounds.

pub mod arrivals;
pub mod block;
pub mod choice;
mod conflict;
pub mod decoding;
mod held;
pub mod proof;
pub(crate) mod set;
pub mod timeline;

pub use crate::config::{MARKS_MAX, SETS_MAX, SLOTS_MAX};
use crate::{
    config::TurbineConfig,
    gather::block::{BLOCK_BYTES, Block, SHRED_BYTES, Status},
    gather::choice::{CHOICE_BYTES, CHOICES_MAX, Choice},
    gather::conflict::Conflict,
    gather::held::Held,
    gather::set::{MARK_BYTES, Set, TABLE_BYTES},
    gather::timeline::How,
    metrics::{DropReason, Metrics},
    ports::{DeadReason, DuplicateReason, Effect},
    set_id::SetId,
};
use bytes::Bytes;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_types::{
    FecSetIndex, Hash, Now, Slot,
    bounded::{BoundedMap, Evict},
    shred::{MAX_SHREDS_PER_SLOT, Shred, Signed, variant::CODE_SHRED_SIZE},
};

/// The end of every slot's sets.
const END: FecSetIndex = FecSetIndex::new(MAX_SHREDS_PER_SLOT);

/// The slots above the root of which something is here.
#[derive(Debug)]
pub(crate) struct Assembler {
    pub(crate) root: Slot,
    config: TurbineConfig,
    pub(crate) blocks: BoundedMap<Slot, Block>,
    /// Slots that are being assembled.
    open: BTreeSet<Slot>,
    /// Parents of which nothing is here, and since when that is known. At most as many as slots may be held.
    pub(crate) orphans: BoundedMap<Slot, Now>,
    /// Sets whose bytes are held.
    held: Held,
    /// Sets whose bytes are not held.
    marks: BoundedMap<SetId, ()>,
    /// The version to gather, for slots of which one was chosen.
    pub(crate) choices: BoundedMap<Slot, Choice>,
    /// Shreds found to belong to the chosen version of their slot only after they were taken.
    pub(crate) ready_to_store: Vec<Shred<Signed>>,
    /// The kinds of contradictions that were reported of a slot, and whether with a proof. Kept longer than the blocks,
    /// so that each is reported only once. At most as many as slots may be held.
    reported: BoundedMap<Slot, BTreeMap<DuplicateReason, bool>>,
    metrics: Metrics,
}

impl Assembler {
    pub(crate) fn new(config: TurbineConfig) -> Self {
        Self {
            root: Slot::ZERO,
            config,
            blocks: BoundedMap::new(config.slots_max, Evict::Highest),
            open: BTreeSet::new(),
            orphans: BoundedMap::new(config.slots_max, Evict::Highest),
            held: Held::default(),
            marks: BoundedMap::new(config.marks_max, Evict::Highest),
            choices: BoundedMap::new(CHOICES_MAX, Evict::Highest),
            ready_to_store: Vec::new(),
            reported: BoundedMap::new(config.slots_max, Evict::Highest),
            metrics: Metrics::default(),
        }
    }

    /// What was counted, and what is held now.
    pub(crate) fn metrics(&self) -> Metrics {
        Metrics {
            slots_held: self.blocks.len() as u64,
            sets_held: self.held.len() as u64,
            marks_held: self.marks.len() as u64,
            ..self.metrics.clone()
        }
    }

    /// Whether there is a place for a shred of this set, as far as can be said before it is verified. If not, it is not
    /// worth verifying. Nothing is evicted yet.
    ///
    /// # Errors
    /// Which limit is used up by slots or sets that are nearer.
    pub(crate) fn has_place(&self, set: SetId) -> Result<(), DropReason> {
        let is_farthest = || self.blocks.last_key_value().is_none_or(|(farthest, _)| *farthest < set.slot);
        if !self.blocks.contains_key(&set.slot) && self.blocks.len() >= self.config.slots_max && is_farthest() {
            return Err(DropReason::SlotsFull);
        }
        if self.lacks_room(set) && !self.held.has_farther(set) { Err(DropReason::SetsFull) } else { Ok(()) }
    }

    /// Whether another set must go before this one's bytes can be held.
    fn lacks_room(&self, set: SetId) -> bool {
        let gathering = self.blocks.get(&set.slot).is_none_or(|block| block.status == Status::Gathering);
        gathering && self.held.len() >= self.config.sets_max && !self.held.contains(set)
    }

    /// Takes a shred. Effects of what it starts, finishes or breaks go to `out`. Returns whether its bytes are worth
    /// storing.
    ///
    /// # Errors
    /// Why it is not taken.
    pub(crate) fn insert(
        &mut self,
        now: Now,
        shred: &Shred<Signed>,
        how: How,
        out: &mut Vec<Effect>,
    ) -> Result<bool, DropReason> {
        let slot = shred.slot();
        self.has_place(SetId::of(shred.view()))?;
        self.begin(now, slot);
        let block = self.blocks.get_mut(&slot).ok_or(DropReason::SlotsFull)?;
        let mut found = Vec::new();
        let outcome = block.check_conflicts(shred, &mut found);
        let ruin = outcome.err().and_then(|why| block.ruined_by(shred, why));
        for conflict in found {
            self.report(slot, conflict, out);
        }
        if let Some(why) = ruin {
            self.kill(slot, why, out);
        }
        if outcome.is_err() && self.blocks.get(&slot).is_some_and(Block::is_empty) {
            self.forget(slot);
        }
        outcome.map(|()| self.take(now, shred, how, out))
    }

    /// Creates the slot's block if there is none. [`Assembler::has_place`] has already said that there may be one.
    fn begin(&mut self, now: Now, slot: Slot) {
        if self.blocks.contains_key(&slot) {
            return;
        }
        self.open.insert(slot);
        let block = Block::new(now, now.after(self.config.patience), self.choices.get(&slot).cloned());
        if let Some((farthest, _)) = self.blocks.insert(slot, block) {
            self.forget(farthest);
            self.metrics.slots_evicted += 1;
        }
    }

    fn take(&mut self, now: Now, shred: &Shred<Signed>, how: How, out: &mut Vec<Effect>) -> bool {
        let (slot, set) = (shred.slot(), SetId::of(shred.view()));
        // Only verified shreds get this far, and `has_place` has said that this one is nearer than another.
        if self.lacks_room(set)
            && let Some(farthest) = self.held.pop_farthest()
        {
            if let Some(block) = self.blocks.get_mut(&farthest.slot) {
                block.evict(farthest.index);
            }
            self.metrics.sets_evicted += 1;
        }
        self.orphans.remove(&slot);
        let Some(block) = self.blocks.get_mut(&slot) else { return false };
        let started = block.parent.is_none();
        let keep = block.take(shred, how);
        let parent = block.parent.filter(|_| started);
        let strays = block.follow(&mut self.ready_to_store);
        self.metrics.stray_sets += std::mem::take(&mut block.strays);
        block.idle = 0;
        let soon = now.after(Duration::from_millis(50)).max(block.started.after(self.config.patience));
        block.retry_at = block.retry_at.min(soon);
        if block.set(set.index).is_some_and(Set::holds_bytes) {
            self.held.insert(set);
        } else {
            self.mark(set);
        }
        for stray in strays.into_iter().map(|index| SetId { slot, index }) {
            self.held.remove(stray);
            self.marks.remove(&stray);
        }
        if let Some(parent) = parent {
            out.push(Effect::SlotStarted { slot, parent });
            if !self.blocks.contains_key(&parent) {
                self.search(now, parent);
            }
        }
        self.advance(slot, out);
        keep
    }

    fn advance(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        let Some(block) = self.blocks.get_mut(&slot) else { return };
        block.advance(slot, out);
        if block.status == Status::Gathering {
            let unfinished = block.first_unfinished();
            self.let_go(slot, unfinished);
        } else {
            self.close(slot);
        }
    }

    /// Notes that a slot is not assembled any more.
    fn close(&mut self, slot: Slot) {
        self.open.remove(&slot);
        self.let_go(slot, END);
    }

    /// Marks the slot's sets below `end` as no longer holding bytes.
    fn let_go(&mut self, slot: Slot, end: FecSetIndex) {
        while let Some(held) = self.held.pop_below(slot, end) {
            self.mark(held);
        }
    }

    /// Notes that a set holds no bytes.
    fn mark(&mut self, set: SetId) {
        if let Some((SetId { slot, index }, ())) = self.marks.insert(set, ()) {
            if let Some(block) = self.blocks.get_mut(&slot) {
                block.forget_mark(index);
            }
            self.metrics.marks_forgotten += 1;
        }
    }

    /// Reports a conflict, if it is the first of its kind in the slot.
    fn report(&mut self, slot: Slot, conflict: Conflict, out: &mut Vec<Effect>) {
        let Conflict { first, second, why, proves } = conflict;
        let mut reported = self.reported.remove(&slot).unwrap_or_default();
        self.metrics.duplicate_slots += u64::from(reported.is_empty());
        if !reported.contains_key(&why) {
            // Copies, which do not keep larger buffers alive.
            let [first, second] = [first, second].map(|shred| Bytes::copy_from_slice(&shred));
            let proves = proves && !reported.values().any(|proved| *proved);
            let proof = proves.then(|| proof::encode(&first, &second));
            reported.insert(why, proves);
            out.push(Effect::Duplicate { slot, first, second, why, proof });
        }
        self.reported.insert(slot, reported);
    }

    /// Gives up a slot that is being assembled.
    pub(crate) fn kill(&mut self, slot: Slot, why: DeadReason, out: &mut Vec<Effect>) {
        let gathering = self.blocks.get_mut(&slot).filter(|block| block.status == Status::Gathering);
        if let Some(block) = gathering {
            block.end(Status::Dead(why));
            self.close(slot);
            out.push(Effect::Dead { slot, why });
        }
    }

    /// Drops everything held of a slot, and searches for it again.
    pub(crate) fn renew(&mut self, now: Now, slot: Slot) {
        self.forget(slot);
        self.search(now, slot);
    }

    /// Drops everything held of a slot. From then on only the version with this block id is assembled, or, if that is
    /// not known, any version except those that lost. If none is named as chosen or lost, any version is assembled.
    pub(crate) fn choose(&mut self, slot: Slot, block_id: Option<Hash>, lost: Option<Hash>) {
        self.forget(slot);
        self.orphans.remove(&slot);
        if block_id.or(lost).is_none() {
            self.choices.remove(&slot);
        } else if slot > self.root
            && let Some(choice) = self.choices.get_or_insert_with(slot, Choice::default)
        {
            choice.choose(block_id, lost);
        }
    }

    /// Whether a slot is incomplete, its shreds contradict each other, and none of its versions was chosen.
    pub(crate) fn is_mixed(&self, slot: Slot) -> bool {
        self.open.contains(&slot) && self.reported.contains_key(&slot) && !self.choices.contains_key(&slot)
    }

    /// Notes that a slot above the root should be searched for. Full: the one farthest from the root is dropped.
    fn search(&mut self, now: Now, slot: Slot) {
        if slot > self.root {
            self.orphans.get_or_insert_with(slot, || now);
        }
    }

    /// Drops everything held of a slot.
    fn forget(&mut self, slot: Slot) {
        self.blocks.remove(&slot);
        self.open.remove(&slot);
        while self.held.pop_below(slot, END).is_some() {}
        while let Some(set) = self.marks.range(SetId::all_of(slot)).next().map(|(set, ())| *set) {
            self.marks.remove(&set);
        }
    }

    /// Drops the root slot and those below it.
    pub(crate) fn set_root(&mut self, root: Slot) {
        if root <= self.root {
            return;
        }
        self.root = root;
        let above = root.next();
        self.blocks.keep_from(&above);
        self.open = self.open.split_off(&above);
        self.orphans.keep_from(&above);
        self.held.keep_from(above);
        self.marks.keep_from(&SetId::first_of(above));
        self.reported.keep_from(&above);
        self.choices.keep_from(&above);
    }

    /// The slots being assembled, from this one on, the nearest to the root first.
    pub(crate) fn open_from(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        self.open.range(slot..).copied()
    }

    /// Whether anything is missing from this slot on.
    pub(crate) fn lacks_something_from(&self, slot: Slot) -> bool {
        self.open_from(slot).next().is_some() || self.orphans.range(slot..).next().is_some()
    }

    /// A set of a slot that is being assembled.
    pub(crate) fn fec_set(&self, set: SetId) -> Option<&Set> {
        self.blocks.get(&set.slot).filter(|block| block.status == Status::Gathering)?.set(set.index)
    }

    /// Checks the limits, and the newest slot against the indexes.
    pub(crate) fn check_invariants(&self) {
        assert!(self.ready_to_store.is_empty(), "turbine: shreds of a chosen version must be stored at once");
        assert!(self.held.len() <= self.config.sets_max, "turbine: too many FEC sets are buffered");
        assert!(self.held.len() == 0 || !self.open.is_empty(), "turbine: only incomplete slots may buffer FEC sets");
        assert!(self.open.len() <= self.blocks.len(), "turbine: each incomplete slot must have a block");
        if let Some((orphan, _)) = self.orphans.first_key_value() {
            assert!(*orphan > self.root, "turbine: a missing parent must be above the root");
        }
        if let Some((slot, block)) = self.blocks.last_key_value() {
            let is_incomplete = block.status == Status::Gathering;
            let is_repaired = self.open.last() == Some(slot);
            assert_eq!(is_incomplete, is_repaired, "turbine: slot {slot} must be repaired exactly while incomplete");
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        let indexed = self.held.len() + self.marks.len() + self.orphans.len() + 4 * self.reported.len();
        let blocks: usize = self.blocks.values().map(Block::held_bytes).sum();
        blocks + CHOICE_BYTES * self.choices.len() + INDEX_BYTES * indexed
    }
}

/// Bytes of an entry in an index.
const INDEX_BYTES: usize = 48;
pub(crate) const GATHER_BYTES_MAX: usize = SLOTS_MAX * (BLOCK_BYTES + 3 * SHRED_BYTES + 6 * INDEX_BYTES)
    + SETS_MAX * (MARK_BYTES + TABLE_BYTES + 64 * CODE_SHRED_SIZE + INDEX_BYTES)
    + MARKS_MAX * (MARK_BYTES + INDEX_BYTES)
    + CHOICES_MAX * CHOICE_BYTES;
