//! The shreds of one slot: Agave's `SlotMeta`, together with its FEC sets.
//!
//! A shred goes through three steps. `check_conflicts` judges it without changing anything, `apply_verdict` records the
//! evidence, and `insert` adds it if it was accepted. `emit_batches` then sends completed entry batches to replay.
//!
//! An FEC set goes through these states:
//!
//! 1. *Buffered*: we hold its shreds, because some of its data has not gone to replay.
//! 2. *Released*: its data has gone to replay, or the block is complete or dead. We free its shreds, and keep only a
//!    bitmap of those that we saw and one *witness*: a shred that is our evidence if a later one conflicts with it.
//! 3. *Evicted*: a full window has removed the set, from either state. A buffered set then has to be received again.
//!    A released one does not, so its later shreds count as seen.
//!
//! If the leader made several blocks for the slot, the node may tell us which one it wants. That is the slot's
//! *choice*. Most slots have none, and then the first version of each set wins.

use super::choice::{ChosenBlock, Membership};
use super::conflict::{SlotBounds, Verdict};
use super::fec_set::{FecSetState, chain_conflict};
use crate::{ArrivalPath, DeadReason, DropReason, Effect, shredder::SET_LEN};
use bytes::{Bytes, BytesMut};
use std::{collections::BTreeMap, ops::Range};
use sundog_types::{
    FecSetIndex, Hash, Now, ShredIndex, Slot,
    shred::{Kind, SHREDS_PER_KIND, Shred, Signed, Variant, View, variant::CODE_SHRED_SIZE},
};

/// The state of a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Status {
    /// Shreds are missing, or the end is not known.
    #[default]
    Gathering,
    /// All data shreds are here. Holds the Merkle root of the last FEC set, if the last 32 data shreds share one.
    Complete(Option<Hash>),
    /// It cannot become a valid block.
    Dead(DeadReason),
}

// Memory estimates, for a block without its shreds and for one shred.
pub(super) const BLOCK_BYTES: usize = size_of::<Block>() + 64;
pub(super) const SHRED_BYTES: usize = CODE_SHRED_SIZE + size_of::<Shred<Signed>>();

#[derive(Default)]
pub(crate) struct Block {
    status: Status,
    first_shred_at: Now,
    sets: BTreeMap<FecSetIndex, FecSetState>,
    bounds: SlotBounds,
    /// Which block we want, if this is a duplicate slot and the node has told us.
    choice: Option<ChosenBlock>,
    has_evicted_released_sets: bool,
    /// The index of the first data shred that has not gone to replay.
    batch_start: u32,
    /// The index of the first missing data shred, as in `SlotMeta::consumed`.
    consumed: u32,
    /// The end of the highest FEC set that we have seen. Every data shred below it must exist.
    known_end: u32,
    num_recovered: u32,
    num_repaired: u32,
}

impl Block {
    pub(super) fn new(now: Now, choice: Option<ChosenBlock>) -> Self {
        Self {
            first_shred_at: now,
            choice,
            ..Self::default()
        }
    }

    pub(crate) const fn status(&self) -> Status {
        self.status
    }

    /// Whether the block is neither complete nor dead.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.status == Status::Gathering
    }

    /// Whether no shred has left a trace in the block.
    pub(super) fn is_empty(&self) -> bool {
        self.sets.is_empty() && !self.has_evicted_released_sets && self.bounds.num_witnesses() == 0
    }

    pub(crate) const fn first_shred_at(&self) -> Now {
        self.first_shred_at
    }

    pub(crate) const fn bounds(&self) -> &SlotBounds {
        &self.bounds
    }

    pub(crate) fn fec_set(&self, index: FecSetIndex) -> Option<&FecSetState> {
        self.sets.get(&index)
    }

    /// Whether one of its FEC sets does not chain to the set before it.
    pub(crate) fn has_broken_chain(&self) -> bool {
        self.sets.values().any(|set| set.breaks_chain(&self.sets))
    }

    /// Whether a shred would tell us nothing new. This reads only its headers.
    pub(crate) fn has_seen(&self, shred: View<'_>) -> bool {
        let index = shred.fec_set_index();
        match self.sets.get(&index) {
            Some(set) => set.has_seen(shred),
            None => self.was_released(index),
        }
    }

    /// Whether a set that we have no record of was released and then evicted, as opposed to never seen.
    fn was_released(&self, set: FecSetIndex) -> bool {
        match self.status {
            Status::Gathering => set < self.first_unfinished_set(),
            Status::Complete(_) => self.bounds.num_data_shreds().is_some_and(|end| set.get() < end),
            Status::Dead(_) => self.has_evicted_released_sets,
        }
    }

    /// The first set with data that has not gone to replay.
    pub(super) fn first_unfinished_set(&self) -> FecSetIndex {
        set_of(self.batch_start)
    }

    /// Decides whether a shred fits the block, and finds the shreds that it conflicts with.
    pub(super) fn check_conflicts(&self, shred: &Shred<Signed>) -> Verdict {
        let set = self.sets.get(&shred.fec_set_index());
        if !has_standard_layout(shred) {
            let conflict = set.and_then(|set| set.layout_conflict(shred));
            return Verdict::reject(
                DropReason::OddSet,
                conflict.or_else(|| self.bounds.layout_conflict(shred)),
            );
        }

        let membership = self.choice.as_ref().map(|choice| choice.classify(shred));
        if membership == Some(Membership::Other) {
            return Verdict::reject(DropReason::NotChosen, None);
        }

        // Normally the first version of a set wins. The chosen block displaces one that got here before we knew better.
        let is_from_chosen_block = membership == Some(Membership::Chosen);
        let replaces_set = is_from_chosen_block && set.is_some_and(|set| set.merkle_root() != shred.merkle_root());
        let starts_set = set.is_none() || replaces_set;

        let mut verdict = match set {
            Some(set) if !replaces_set => set.check_conflicts(shred),
            _ if self.was_released(shred.fec_set_index()) => Verdict::reject(DropReason::Seen, None),
            _ => Verdict::default(),
        };

        // A shred that may be from another block says nothing about this one's parent or length.
        if verdict.rejection.is_none() && membership != Some(Membership::Unknown) {
            let against_bounds = self.bounds.check_conflicts(shred);
            verdict.rejection = against_bounds.rejection;
            verdict.conflicts.extend(against_bounds.conflicts);
        }

        // All shreds of a set would have these conflicts, so only its first is checked.
        if verdict.rejection.is_none() && starts_set {
            verdict.conflicts.extend(chain_conflict(&self.sets, shred));
            verdict.conflicts.extend(self.bounds.layout_conflict(shred));
        }
        Verdict {
            replaces_set,
            ..verdict
        }
    }

    /// Whether a shred counts as part of this block. If the slot has a choice, the shred must be proven to be from the
    /// chosen block. Otherwise, every shred counts.
    fn belongs_to_block(&self, shred: &Shred<Signed>) -> bool {
        self.choice
            .as_ref()
            .is_none_or(|choice| choice.classify(shred) == Membership::Chosen)
    }

    /// Records what a shred has shown us, even if it was rejected.
    pub(super) fn apply_verdict(&mut self, shred: &Shred<Signed>, verdict: &Verdict) {
        match verdict.rejection {
            Some(DropReason::OddSet) => return self.bounds.record_nonstandard(shred),
            Some(DropReason::NotChosen) => return,
            _ => {}
        }

        if let Some(choice) = &mut self.choice {
            choice.try_anchor(shred);
        }
        if verdict.replaces_set {
            self.sets.remove(&shred.fec_set_index());
        } else if let Some(set) = self.sets.get_mut(&shred.fec_set_index()) {
            set.record_equivocation(shred);
        }
    }

    /// Why rejecting this shred means that the block can never be completed, if it does.
    pub(super) fn dead_reason(&self, shred: &Shred<Signed>, rejection: DropReason) -> Option<DeadReason> {
        let is_data = shred.kind() == Kind::Data;
        match rejection {
            DropReason::OtherVersion if is_data && self.choice.is_none() => Some(DeadReason::ForkedSet),
            DropReason::LastTooEarly => Some(DeadReason::LastTooEarly),
            // We have accepted this set's Merkle root, so no other shred can fill the gap.
            DropReason::ParentConflict if self.sets.contains_key(&shred.fec_set_index()) => Some(DeadReason::Parent),
            _ => None,
        }
    }

    /// Adds a shred that [`Self::check_conflicts`] accepted. Returns whether it belongs in the ledger.
    pub(super) fn insert(&mut self, shred: &Shred<Signed>, source: ArrivalPath) -> bool {
        let index = shred.fec_set_index();
        self.known_end = self.known_end.max(index.get() + SET_LEN);

        // A complete or dead block only needs to recognize the shred if it comes again.
        if !self.is_incomplete() {
            self.sets
                .entry(index)
                .or_insert_with(|| FecSetState::new(shred.compact()))
                .mark_seen(shred);
            return false;
        }

        let belongs_to_block = self.belongs_to_block(shred);
        let set = self
            .sets
            .entry(index)
            .or_insert_with(|| FecSetState::new(shred.clone()));
        set.insert(shred);

        // Coding shreds are stored only in case we restart before their set is recovered.
        if shred.kind() == Kind::Code {
            return belongs_to_block && !set.has_all_data() && source != ArrivalPath::Recovered;
        }

        if belongs_to_block {
            self.bounds.record(shred);
        }
        match source {
            ArrivalPath::Recovered => self.num_recovered += 1,
            ArrivalPath::Repair { .. } => self.num_repaired += 1,
            _ => {}
        }
        belongs_to_block
    }

    /// Runs [`ChosenBlock::follow_chain`] for a duplicate slot. Removes the sets of other blocks, and returns their
    /// indexes.
    pub(super) fn follow_chosen_chain(&mut self, to_store: &mut Vec<Shred<Signed>>) -> Vec<FecSetIndex> {
        if !self.is_incomplete() {
            return Vec::new();
        }
        let Some(choice) = &mut self.choice else {
            return Vec::new();
        };
        let mut strays: Vec<_> = choice.follow_chain(&self.sets, to_store).into_iter().collect();

        // The other block may be longer than the chosen one.
        if let Some(last_set) = choice.last_set() {
            self.known_end = last_set.get() + SET_LEN;
            let beyond_end = self.sets.range(FecSetIndex::new(self.known_end)..);
            strays.extend(beyond_end.map(|(index, _)| *index));
        }

        for stray in &strays {
            self.sets.remove(stray);
        }
        strays
    }

    /// Consumes data shreds up to the next gap, and emits each entry batch that ends on the way.
    pub(super) fn emit_batches(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        let Some(parent) = self.bounds.parent() else { return };

        // Replay must not start on a duplicate slot until we know that its first set is the right one.
        if !self.is_incomplete() || self.choice.as_ref().is_some_and(|choice| !choice.reaches_first_set()) {
            return;
        }

        while let Some(shred) = self.data_shred(self.consumed) {
            let ends_batch = shred.data_complete();
            let last_in_slot = shred.last_in_slot();
            let merkle_root = shred.merkle_root();
            self.consumed += 1;

            if ends_batch {
                let first_index = ShredIndex::new(self.batch_start);
                out.push(Effect::Data {
                    slot,
                    parent,
                    batch: self.take_batch(),
                    first_index,
                    end_index: ShredIndex::new(self.consumed),
                    last_in_slot,
                });
            }
            if last_in_slot {
                // Only a block that ends with a full set has an id (protocol/turbine.md#chaining).
                let block_id = if self.consumed.is_multiple_of(SET_LEN) {
                    Some(merkle_root)
                } else {
                    None
                };
                out.push(Effect::Complete {
                    slot,
                    parent,
                    shreds: self.consumed,
                    recovered: self.num_recovered,
                    repaired: self.num_repaired,
                    block_id,
                });
                return self.finish(Status::Complete(block_id));
            }
        }
    }

    /// Joins the consumed shreds into a batch, and releases the sets that it used up.
    fn take_batch(&mut self) -> Bytes {
        let shreds = (self.batch_start..self.consumed).filter_map(|index| self.data_shred(index));
        let mut batch = BytesMut::with_capacity(shreds.clone().map(|shred| shred.data().len()).sum());
        for shred in shreds {
            batch.extend_from_slice(shred.data());
        }
        self.batch_start = self.consumed;

        // Go backward, and stop at the sets that earlier batches have released.
        let finished = self.sets.range_mut(..set_of(self.batch_start)).rev();
        for (_, set) in finished.take_while(|(_, set)| set.is_buffered()) {
            set.release();
        }
        self.bounds.compact();
        batch.freeze()
    }

    fn data_shred(&self, index: u32) -> Option<&Shred<Signed>> {
        self.sets.get(&set_of(index))?.data_shred(index % SET_LEN)
    }

    /// Marks the block as complete or dead, and releases all its sets.
    pub(super) fn finish(&mut self, status: Status) {
        self.status = status;
        self.sets.values_mut().for_each(FecSetState::release);
        self.bounds.compact();
    }

    /// The data shreds that exist but that we may lack, starting at the set with the first gap.
    pub(crate) fn unconsumed(&self) -> Range<u32> {
        set_of(self.consumed).get()..self.bounds.num_data_shreds().unwrap_or(self.known_end)
    }

    /// The tick by which the leader had sent a set. If we have none of its data, a later set gives an upper bound.
    pub(crate) fn sent_by_tick(&self, set: FecSetIndex) -> Option<u8> {
        self.sets.range(set..).find_map(|(_, set)| set.reference_tick())
    }

    /// Records that a set failed to recover, so that only its data shreds count from now on.
    pub(super) fn distrust_coding_shreds(&mut self, index: FecSetIndex) {
        self.sets.entry(index).and_modify(FecSetState::distrust_coding_shreds);
    }

    /// Removes a buffered set. It may be part of the current batch, so that batch has to be consumed again.
    pub(super) fn evict_buffered(&mut self, index: FecSetIndex) {
        self.sets.remove(&index);
        self.consumed = self.batch_start;
    }

    /// Removes the witness and the bitmap of a released set.
    pub(super) fn evict_released(&mut self, index: FecSetIndex) {
        self.sets.remove(&index);
        self.has_evicted_released_sets = true;
    }

    pub(super) fn held_bytes(&self) -> usize {
        let sets: usize = self.sets.values().map(FecSetState::held_bytes).sum();
        BLOCK_BYTES + sets + self.bounds.num_witnesses() * SHRED_BYTES
    }
}

/// The FEC set that holds the data shred with this index.
const fn set_of(index: u32) -> FecSetIndex {
    FecSetIndex::new(index - index % SET_LEN)
}

/// Whether a shred is part of an aligned set of 32 data and 32 coding shreds with matching indexes. The filter enforces
/// this only from epoch 1, but no current leader produces anything else.
fn has_standard_layout(shred: &Shred<Signed>) -> bool {
    let first = shred.fec_set_index().get();
    let offset = shred.index().get().wrapping_sub(first) as usize;
    let is_aligned = first.is_multiple_of(SET_LEN) && offset < SHREDS_PER_KIND;

    let is_at_its_leaf = match shred.kind() {
        Kind::Data => shred.leaf_index() == offset,
        Kind::Code => shred.leaf_index() == offset + SHREDS_PER_KIND && u32::from(shred.num_code()) == SET_LEN,
    };
    is_aligned && is_at_its_leaf && shred.variant() == Variant::standard(shred.kind(), shred.resigned())
}
