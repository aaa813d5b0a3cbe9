//! Turns verified shreds into entry batches, and recovers lost shreds from the erasure code.
//!
//! Agave's `WindowService` does this inside the blockstore. We keep the slots above the root in memory instead, so
//! replay never has to read a batch back. An FEC set is *buffered* until its batch goes to replay. It is then
//! *released*: we free its shreds, and keep only what it takes to recognize repeats and conflicts. The config and the
//! metrics call a released set a *mark*.
//!
//! | file | holds |
//! |---|---|
//! | `block.rs`, `fec_set.rs` | the shreds of one slot, and of one FEC set |
//! | `eviction.rs` | the order in which a full window evicts buffered sets |
//! | `recovery.rs` | the sets that the thread pool is recovering |
//! | `conflict.rs`, `duplicate_proof.rs` | how shreds conflict, and which conflicts we can prove to others |
//! | `choice.rs` | which block of a duplicate slot we want |
//! | `arrivals.rs`, `timeline.rs` | when and how each shred arrived |

pub(crate) mod arrivals;
pub(crate) mod block;
pub(crate) mod choice;
mod conflict;
pub mod duplicate_proof;
mod eviction;
mod fec_set;
pub(crate) mod recovery;
pub mod timeline;

use crate::config::{MARKS_MAX, SETS_MAX, SLOTS_MAX, TurbineConfig};
use crate::{ArrivalPath, DeadReason, DropReason, DuplicateReason, Effect, Metrics, RecoverError};
use crate::{context::Context, set_id::SetId};
use arrivals::{ARRIVALS_BYTES_MAX, Arrivals};
use block::{BLOCK_BYTES, Block, SHRED_BYTES, Status};
use bytes::Bytes;
use choice::{CHOICE_BYTES, CHOICES_MAX, ChosenBlock};
use conflict::Conflict;
use eviction::EvictionOrder;
use fec_set::{FecSetState, RELEASED_BYTES, TABLE_BYTES};
use recovery::RecoveryQueue;
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{
    FecSetIndex, Hash, Now, Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    shred::{MAX_SHREDS_PER_SLOT, Shred, Signed, seal::SHREDS_PER_SET, variant::CODE_SHRED_SIZE},
};

const END_OF_SLOT: FecSetIndex = FecSetIndex::new(MAX_SHREDS_PER_SLOT);

// Memory estimates. A slot keeps up to three shreds as evidence, and takes up to six entries in the indexes.
const INDEX_BYTES: usize = 48;
pub(crate) const BYTES_MAX: usize = SLOTS_MAX * (BLOCK_BYTES + 3 * SHRED_BYTES + 6 * INDEX_BYTES)
    + SETS_MAX * (RELEASED_BYTES + TABLE_BYTES + SHREDS_PER_SET * CODE_SHRED_SIZE + INDEX_BYTES)
    + MARKS_MAX * (RELEASED_BYTES + INDEX_BYTES)
    + CHOICES_MAX * CHOICE_BYTES
    + recovery::BYTES_MAX
    + ARRIVALS_BYTES_MAX;

/// The slots above the root. Every map evicts its highest slot when full, because replay needs that one last.
pub(crate) struct WindowService {
    config: TurbineConfig,
    root: Slot,
    blocks: BoundedMap<Slot, Block>,
    /// The blocks that are neither complete nor dead.
    incomplete: BTreeSet<Slot>,
    /// Slots that we need but have no shred of, and since when. Agave calls them orphans too.
    orphans: BoundedMap<Slot, Now>,
    buffered_sets: EvictionOrder,
    released_sets: BoundedMap<SetId, ()>,
    /// The block that the node wants from each duplicate slot. See [`Self::choose_block`].
    choices: BoundedMap<Slot, ChosenBlock>,
    /// Each kind of conflict that we have reported, and whether it came with a proof. This outlives a purged block.
    reported: BoundedMap<Slot, BTreeMap<DuplicateReason, bool>>,
    recovery: RecoveryQueue,
    arrivals: Arrivals,
    /// The shreds that the current input has yet to write to the ledger.
    unstored: Vec<Shred<Signed>>,
    /// Whether leaders omit the empty shreds that pad an FEC set, so that we must rebuild them.
    restores_padding: bool,
}

impl WindowService {
    pub(crate) fn new(config: TurbineConfig) -> Self {
        Self {
            config,
            root: Slot::ZERO,
            blocks: BoundedMap::new(config.slots_max, Evict::Highest),
            incomplete: BTreeSet::new(),
            orphans: BoundedMap::new(config.slots_max, Evict::Highest),
            buffered_sets: EvictionOrder::default(),
            released_sets: BoundedMap::new(config.marks_max, Evict::Highest),
            choices: BoundedMap::new(CHOICES_MAX, Evict::Highest),
            reported: BoundedMap::new(config.slots_max, Evict::Highest),
            recovery: RecoveryQueue::new(),
            arrivals: Arrivals::new(ARRIVALS_BYTES_MAX),
            unstored: Vec::new(),
            restores_padding: false,
        }
    }

    pub(crate) const fn set_restores_padding(&mut self, restores_padding: bool) {
        self.restores_padding = restores_padding;
    }

    pub(crate) const fn root(&self) -> Slot {
        self.root
    }

    pub(crate) fn block(&self, slot: Slot) -> Option<&Block> {
        self.blocks.get(&slot)
    }

    pub(crate) const fn orphans(&self) -> &BoundedMap<Slot, Now> {
        &self.orphans
    }

    pub(crate) fn incomplete_from(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        self.incomplete.range(slot..).copied()
    }

    /// Whether [`Self::choose_block`] has restricted a slot.
    pub(crate) fn is_chosen(&self, slot: Slot) -> bool {
        self.choices.contains_key(&slot)
    }

    /// Whether an incomplete slot has conflicting shreds, and we do not know which block to keep.
    pub(crate) fn is_mixed(&self, slot: Slot) -> bool {
        self.incomplete.contains(&slot) && self.reported.contains_key(&slot) && !self.is_chosen(slot)
    }

    /// Checks that a set fits, if necessary by evicting something that is farther from replay. It evicts nothing yet,
    /// so it is safe to ask about an unverified shred.
    pub(crate) fn check_room(&self, set: SetId) -> Result<(), DropReason> {
        let is_full = self.blocks.len() >= self.config.slots_max;
        let is_above_all_blocks = || {
            self.blocks
                .last_key_value()
                .is_none_or(|(highest, _)| *highest < set.slot)
        };
        if is_full && is_above_all_blocks() {
            return Err(DropReason::SlotsFull);
        }
        if self.needs_eviction(set) && !self.buffered_sets.has_farther(set) {
            return Err(DropReason::SetsFull);
        }
        Ok(())
    }

    /// Whether a shred of this set would take us over the limit of buffered sets.
    fn needs_eviction(&self, set: SetId) -> bool {
        let is_full = self.buffered_sets.len() >= self.config.sets_max;
        is_full && self.block(set.slot).is_none_or(Block::is_incomplete) && !self.buffered_sets.contains(set)
    }

    /// Inserts a verified shred, queues it for the ledger, and emits the entry batches that it completes.
    pub(crate) fn insert(
        &mut self,
        cx: &mut Context,
        shred: &Shred<Signed>,
        source: ArrivalPath,
    ) -> Result<(), DropReason> {
        let set = SetId::of(shred.view());
        self.check_room(set)?;
        self.create_block(cx, set.slot);
        self.handle_conflicts(cx, shred)?;

        if self.needs_eviction(set) {
            self.evict_farthest_set(cx);
        }

        let knew_parent = self.block_mut(set.slot).bounds().parent().is_some();
        self.add_to_block(cx, shred, source);
        self.orphans.remove(&set.slot);
        if !knew_parent {
            self.link_to_parent(cx, set.slot);
        }

        self.block_mut(set.slot).emit_batches(set.slot, &mut cx.effects);
        self.release_sets(cx, set.slot);
        Ok(())
    }

    fn block_mut(&mut self, slot: Slot) -> &mut Block {
        self.blocks
            .get_mut(&slot)
            .expect("the caller has found or created the block")
    }

    fn create_block(&mut self, cx: &mut Context, slot: Slot) {
        if self.blocks.contains_key(&slot) {
            return;
        }

        self.incomplete.insert(slot);
        let block = Block::new(cx.now, self.choices.get(&slot).cloned());
        if let Some((evicted, _)) = self.blocks.insert(slot, block) {
            self.remove_block(evicted);
            cx.metrics.slots_evicted += 1;
        }
    }

    /// Gets the block's verdict on a shred, and acts on it. Fails if the shred must not be inserted.
    fn handle_conflicts(&mut self, cx: &mut Context, shred: &Shred<Signed>) -> Result<(), DropReason> {
        let slot = shred.slot();
        let block = self.blocks.get_mut(&slot).ok_or(DropReason::SlotsFull)?;
        let verdict = block.check_conflicts(shred);
        block.apply_verdict(shred, &verdict);

        if verdict.replaces_set {
            cx.metrics.stray_sets += 1;
        }
        for conflict in verdict.conflicts {
            self.report_conflict(cx, slot, conflict);
        }

        let Some(rejection) = verdict.rejection else {
            return Ok(());
        };
        if let Some(why) = self.block_mut(slot).dead_reason(shred, rejection) {
            self.mark_dead(cx, slot, why);
        }

        // A rejected shred must not leave an empty block behind for repair to work on.
        if self.block_mut(slot).is_empty() {
            self.remove_block(slot);
        }
        Err(rejection)
    }

    /// Reports each kind of conflict once per slot. Gossip needs only one proof, so only the first is attached.
    fn report_conflict(&mut self, cx: &mut Context, slot: Slot, conflict: Conflict) {
        let mut reported = self.reported.remove(&slot).unwrap_or_default();
        if reported.is_empty() {
            cx.metrics.duplicate_slots += 1;
        }

        if !reported.contains_key(&conflict.why) {
            let sends_proof = conflict.is_provable && !reported.values().any(|had_proof| *had_proof);
            reported.insert(conflict.why, sends_proof);

            // Copy the shreds, or the report would keep their whole receive buffers alive.
            let first = Bytes::copy_from_slice(&conflict.first);
            let second = Bytes::copy_from_slice(&conflict.second);
            let proof = if sends_proof {
                Some(duplicate_proof::encode(&first, &second))
            } else {
                None
            };
            cx.effects.push(Effect::Duplicate {
                slot,
                first,
                second,
                why: conflict.why,
                proof,
            });
        }
        self.reported.insert(slot, reported);
    }

    fn evict_farthest_set(&mut self, cx: &mut Context) {
        let Some(set) = self.buffered_sets.pop_farthest() else {
            return;
        };
        if let Some(block) = self.blocks.get_mut(&set.slot) {
            block.evict_buffered(set.index);
        }
        cx.metrics.sets_evicted += 1;
    }

    /// Adds a shred to its block, and brings the indexes of sets up to date.
    fn add_to_block(&mut self, cx: &mut Context, shred: &Shred<Signed>, source: ArrivalPath) {
        let set = SetId::of(shred.view());
        let Some(block) = self.blocks.get_mut(&set.slot) else {
            return;
        };
        let is_worth_storing = block.insert(shred, source);
        if is_worth_storing && source != ArrivalPath::Stored {
            self.unstored.push(shred.clone());
        }

        // In a duplicate slot, this shred may reveal which of the other sets belong to the chosen block.
        let strays = block.follow_chosen_chain(&mut self.unstored);
        if block.fec_set(set.index).is_some_and(FecSetState::is_buffered) {
            self.buffered_sets.insert(set);
        } else {
            self.track_released(cx, set);
        }

        for index in strays {
            self.buffered_sets.remove(SetId { index, ..set });
            self.released_sets.remove(&SetId { index, ..set });
            cx.metrics.stray_sets += 1;
        }
    }

    /// Announces a slot once a data shred has named its parent, and has repair look for that parent if we lack it.
    fn link_to_parent(&mut self, cx: &mut Context, slot: Slot) {
        let Some(parent) = self.block(slot).and_then(|block| block.bounds().parent()) else {
            return;
        };
        cx.effects.push(Effect::SlotStarted { slot, parent });
        self.add_orphan(cx.now, parent);
    }

    /// Has repair search for a slot, unless it is rooted or we have some of it.
    pub(crate) fn add_orphan(&mut self, now: Now, slot: Slot) {
        if slot > self.root && !self.blocks.contains_key(&slot) {
            self.orphans.get_or_insert_with(slot, || now);
        }
    }

    /// Updates the indexes for the sets that a block has released. A complete or dead block has released them all.
    fn release_sets(&mut self, cx: &mut Context, slot: Slot) {
        let block = self.block_mut(slot);
        let end = if block.is_incomplete() {
            block.first_unfinished_set()
        } else {
            END_OF_SLOT
        };
        if !block.is_incomplete() {
            self.incomplete.remove(&slot);
        }

        while let Some(set) = self.buffered_sets.pop_below(slot, end) {
            self.track_released(cx, set);
        }
    }

    /// Adds a set to the index of released sets. If that is full, the highest one is evicted from its block.
    fn track_released(&mut self, cx: &mut Context, set: SetId) {
        let Some((evicted, ())) = self.released_sets.insert(set, ()) else {
            return;
        };
        if let Some(block) = self.blocks.get_mut(&evicted.slot) {
            block.evict_released(evicted.index);
        }
        cx.metrics.marks_forgotten += 1;
    }

    /// Abandons an incomplete slot. A complete one has already gone to replay, so it stays.
    fn mark_dead(&mut self, cx: &mut Context, slot: Slot, why: DeadReason) {
        let Some(block) = self.blocks.get_mut(&slot) else {
            return;
        };
        if !block.is_incomplete() {
            return;
        }

        block.finish(Status::Dead(why));
        self.release_sets(cx, slot);
        cx.effects.push(Effect::Dead { slot, why });
    }

    /// Adds an inserted shred to its slot's timeline, and reports the timeline once the slot is complete.
    pub(crate) fn record_arrival(
        &mut self,
        cx: &mut Context,
        shred: &Shred<Signed>,
        source: ArrivalPath,
        leader: Pubkey,
    ) {
        match source {
            ArrivalPath::Repair { .. } => cx.metrics.repaired += 1,
            ArrivalPath::Recovered => cx.metrics.recovered += 1,
            ArrivalPath::Synced { .. } => cx.metrics.synced += 1,
            ArrivalPath::Turbine { .. } | ArrivalPath::Own | ArrivalPath::Stored => {}
        }
        self.arrivals.record(cx.now, leader, shred, source);

        let slot = shred.slot();
        let is_complete = self
            .block(slot)
            .is_some_and(|block| matches!(block.status(), Status::Complete(_)));
        if is_complete && let Some(timeline) = self.arrivals.complete(cx.now, slot) {
            cx.effects.push(Effect::ShredTimeline {
                slot,
                timeline: Box::new(timeline),
            });
        }
    }

    /// Stores the queued shreds ahead of the input's other effects, so that we never vote for a block that is not in
    /// the ledger. `first_effect` is the position in `cx.effects` at which the input's effects begin.
    pub(crate) fn flush(&mut self, cx: &mut Context, first_effect: usize) {
        if !self.unstored.is_empty() {
            let shreds = std::mem::take(&mut self.unstored);
            cx.effects.insert(first_effect, Effect::Store { shreds });
        }
    }

    /// Queues a set for recovery if it has enough shreds, and starts as many jobs as there is room for.
    pub(crate) fn try_recover(&mut self, cx: &mut Context, id: SetId) {
        if self.recoverable_set(id).is_some() {
            self.recovery.push(id);
        }

        while let Some(id) = self.recovery.pop() {
            // The set may have been completed or evicted while it was queued.
            let Some(set) = self.recoverable_set(id) else { continue };
            let shreds = set.shreds().cloned().collect();
            cx.effects.push(Effect::Recover(self.recovery.start(id, shreds)));
        }
    }

    fn recoverable_set(&self, id: SetId) -> Option<&FecSetState> {
        let block = self.block(id.slot)?;
        if !block.is_incomplete() {
            return None;
        }
        block
            .fec_set(id.index)
            .filter(|set| set.is_recoverable(self.restores_padding))
    }

    /// Ends a recovery job. Returns its set and the shreds to insert, or `None` if the job is unknown. `are_valid`
    /// checks the headers of the recovered shreds.
    pub(crate) fn finish_recovery(
        &mut self,
        cx: &mut Context,
        job: u64,
        outcome: Result<Vec<Shred<Signed>>, RecoverError>,
        are_valid: impl FnOnce(&mut Context, &[Shred<Signed>]) -> bool,
    ) -> Option<(SetId, Vec<Shred<Signed>>)> {
        let (id, merkle_root) = self.recovery.finish(job)?;
        let is_still_needed = self
            .recoverable_set(id)
            .is_some_and(|set| set.merkle_root() == merkle_root);
        if !is_still_needed {
            cx.metrics.decoded_too_late += 1;
            return Some((id, Vec::new()));
        }

        match outcome {
            Ok(shreds) if are_valid(cx, &shreds) => {
                cx.metrics.sets_recovered += 1;
                return Some((id, shreds));
            }

            // The leader signed a shred that no node accepts.
            Ok(_) => {
                cx.metrics.sets_corrupt += 1;
                self.mark_dead(cx, id.slot, DeadReason::CorruptSet);
            }

            // Bad coding shreds must not kill the slot: a node with every data shred would never notice them, and all
            // nodes have to reach the same verdict. Repair fetches the data instead.
            Err(_) => {
                cx.metrics.sets_corrupt += 1;
                self.block_mut(id.slot).distrust_coding_shreds(id.index);
            }
        }
        Some((id, Vec::new()))
    }

    /// Discards a slot's shreds and timeline.
    pub(crate) fn purge_slot(&mut self, slot: Slot) {
        self.arrivals.remove(slot);
        self.remove_block(slot);
    }

    /// Purges a duplicate slot, and from now on accepts only the block with `block_id`. Without an id, it accepts any
    /// block that has not `lost`. With neither, the restriction is lifted.
    pub(crate) fn choose_block(&mut self, slot: Slot, block_id: Option<Hash>, lost: Option<Hash>) {
        self.purge_slot(slot);
        self.orphans.remove(&slot);

        if block_id.is_none() && lost.is_none() {
            self.choices.remove(&slot);
        } else if slot > self.root
            && let Some(choice) = self.choices.get_or_insert_with(slot, ChosenBlock::default)
        {
            choice.choose(block_id, lost);
        }
    }

    /// Removes a block and its entries in the indexes. Unlike [`Self::purge_slot`], this keeps the slot's timeline.
    fn remove_block(&mut self, slot: Slot) {
        self.blocks.remove(&slot);
        self.incomplete.remove(&slot);
        while self.buffered_sets.pop_below(slot, END_OF_SLOT).is_some() {}
        while let Some(set) = self
            .released_sets
            .range(SetId::all_of(slot))
            .next()
            .map(|(set, ())| *set)
        {
            self.released_sets.remove(&set);
        }
    }

    /// Drops every slot up to and including the root.
    pub(crate) fn set_root(&mut self, cx: &mut Context, root: Slot) {
        for timeline in self.arrivals.set_root(root) {
            cx.effects.push(Effect::ShredTimeline {
                slot: timeline.slot,
                timeline: Box::new(timeline),
            });
        }
        self.recovery.set_root(root);
        if root <= self.root {
            return;
        }

        self.root = root;
        let first = root.next();
        self.blocks.keep_from(&first);
        self.incomplete = self.incomplete.split_off(&first);
        self.orphans.keep_from(&first);
        self.buffered_sets.keep_from(first);
        self.released_sets.keep_from(&SetId::first_of(first));
        self.reported.keep_from(&first);
        self.choices.keep_from(&first);
    }

    pub(crate) fn add_metrics(&self, metrics: Metrics) -> Metrics {
        Metrics {
            slots_held: self.blocks.len() as u64,
            sets_held: self.buffered_sets.len() as u64,
            marks_held: self.released_sets.len() as u64,
            sets_decoding: self.recovery.in_flight() as u64,
            ..metrics
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        let blocks: usize = self.blocks.values().map(Block::held_bytes).sum();
        let sets = self.buffered_sets.len() + self.released_sets.len();
        let indexes = INDEX_BYTES * (sets + self.orphans.len() + 4 * self.reported.len());
        blocks + indexes + CHOICE_BYTES * self.choices.len() + self.recovery.held_bytes() + self.arrivals.held_bytes()
    }

    /// Checks the limits, and the newest slot against the indexes.
    pub(crate) fn check_invariants(&self) {
        let buffered = self.buffered_sets.len();
        assert!(
            buffered <= self.config.sets_max,
            "turbine: too many FEC sets are buffered"
        );
        assert!(
            buffered == 0 || !self.incomplete.is_empty(),
            "turbine: only incomplete slots may buffer FEC sets"
        );
        assert!(
            self.incomplete.len() <= self.blocks.len(),
            "turbine: each incomplete slot must have a block"
        );

        if let Some((orphan, _)) = self.orphans.first_key_value() {
            assert!(*orphan > self.root, "turbine: a missing parent must be above the root");
        }
        if let Some((slot, block)) = self.blocks.last_key_value() {
            let is_incomplete = block.is_incomplete();
            let is_repaired = self.incomplete.last() == Some(slot);
            assert_eq!(
                is_incomplete, is_repaired,
                "turbine: slot {slot} must be repaired exactly while incomplete"
            );
        }

        self.recovery.check_invariants();
        assert!(
            self.unstored.is_empty(),
            "turbine: accepted shreds must be stored by the input that brought them"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tests::cluster;
    use crate::machine::tests::assert_caught;

    /// Recovers a set from its coding shreds. Returns the number of shreds to insert, and whether the slot died.
    fn recover(decodes: bool, are_valid: bool) -> (usize, bool) {
        let (mut cx, _, set) = cluster(2);
        let mut window = WindowService::new(TurbineConfig::new(7));
        for shred in &set.code {
            window.insert(&mut cx, shred, ArrivalPath::Stored).unwrap();
            window.try_recover(&mut cx, SetId::of(shred.view()));
        }

        let Some(Effect::Recover(job)) = cx.effects.pop() else {
            panic!("no recovery started")
        };
        let outcome = if decodes {
            Ok(set.data)
        } else {
            Err(RecoverError::Config)
        };
        let (_, shreds) = window
            .finish_recovery(&mut cx, job.id, outcome, |_, _| are_valid)
            .unwrap();
        window.check_invariants();
        (shreds.len(), matches!(cx.effects[..], [Effect::Dead { .. }]))
    }

    #[test]
    fn invalid_recovered_shreds_kill_a_slot_but_a_bad_erasure_code_does_not() {
        assert_eq!(recover(true, true), (32, false));
        assert_eq!(recover(true, false), (0, true));
        assert_eq!(recover(false, true), (0, false));
    }

    #[test]
    fn corrupt_state_violates_an_invariant() {
        assert_caught("the tip must not trail the root", |window| window.root = Slot::new(1));
        assert_caught("must have a block", |window| window.blocks.clear());
        assert_caught("a missing parent must be above the root", |window| {
            window.root = Slot::new(4)
        });
        assert_caught("repaired exactly while incomplete", |window| {
            window
                .blocks
                .get_mut(&Slot::new(5))
                .unwrap()
                .finish(Status::Complete(None));
        });
    }
}
