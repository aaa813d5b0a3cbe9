//! Decides which block to dump and repair when ours is not the cluster's: Agave's `dump_then_repair_correct_slots`.
//!
//! `DuplicateSlotsTracker` notices that the cluster duplicate-confirmed a block that we do not have. But the real
//! difference may be in an ancestor, whose votes are long gone, so there are four kinds of evidence:
//!
//! | evidence | proven by votes | method |
//! |---|---|---|
//! | More than 52% of the stake voted for another block. | yes | [`DuplicateRepair::on_duplicate_confirmed`] |
//! | A duplicate-confirmed block chains back to another block id. | yes | [`DuplicateRepair::trace_ancestors`] |
//! | Repair peers agree on another bank hash. | no | [`DuplicateRepair::on_ancestor_hashes`] |
//! | Bulk sync delivers another block. | no | [`DuplicateRepair::on_synced_block`] |
//!
//! The second kind is a *trace*: it follows the parent block ids down from a duplicate-confirmed block, until it
//! reaches a slot in which our block has another id.
//!
//! Votes outrank peers, and newer votes outrank older ones. Nothing at or below the root is ever dumped. The caller
//! owns the blocks, so it describes them through [`SlotStates`], and carries out each [`RepairAction`].

mod ports;

pub use ports::{OurBlock, RepairAction, SlotStates, SyncVerdict};

use std::time::Duration;
use sundog_marks::Mark;
use sundog_types::bounded::{BoundedMap, Evict};
use sundog_types::{Hash, Now, Slot};

/// The most slots with repair state. When full, the highest is evicted, because the lowest is closest to the cause.
pub const SLOTS_MAX: usize = 512;
/// The most ancestors that a trace visits. Votes farther than this from the root are not counted anyway.
const TRACE_DEPTH_MAX: usize = 512;
/// How long we wait for a replacement. One that exists arrives within a second or two.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);
/// The least time after a timeout before we try the same block id again.
const RETRY_DELAY: Duration = Duration::from_secs(30);
/// The most unavailable block ids of one slot. When full, the oldest may be tried again.
const UNAVAILABLE_MAX: usize = 4;
/// The pause between requests for a slot's ancestor hashes grows by this much each time.
const ANCESTOR_REQUEST_BACKOFF: Duration = Duration::from_secs(5);

/// The policy for dumping and repairing duplicate blocks, and what it has tried so far.
#[derive(Clone, Debug)]
pub struct DuplicateRepair {
    slots: BoundedMap<Slot, SlotRepair>,
}

#[derive(Clone, Debug, Default)]
struct SlotRepair {
    in_progress: Option<PendingRepair>,
    /// The latest trace that found our block in this slot to be wrong.
    traced: Option<Trace>,
    /// Block ids that no peer served in time.
    unavailable: Vec<Hash>,
    /// When we last gave up waiting for a replacement.
    timed_out_at: Option<Now>,
    last_ancestor_request: Now,
    ancestor_requests: u32,
    /// Whether to request ancestor hashes although the dead block is already dumped.
    needs_ancestor_hashes: bool,
}

/// A replacement block that we are waiting for.
#[derive(Clone, Copy, Debug)]
struct PendingRepair {
    /// Without an id, any block but the dumped one will do.
    block_id: Option<Hash>,
    started_at: Now,
}

/// The block that a trace demanded for a slot.
#[derive(Clone, Copy, Debug)]
struct Trace {
    block_id: Hash,
    /// The duplicate-confirmed slot where the trace began.
    voted: Slot,
}

impl SlotRepair {
    /// Whether the `unavailable` block ids may be tried again.
    fn may_retry(&self, now: Now) -> bool {
        self.in_progress.is_none() && self.timed_out_at.is_some_and(|at| now.since(at) >= RETRY_DELAY)
    }

    fn may_request_ancestors(&self, now: Now) -> bool {
        now.since(self.last_ancestor_request) >= ANCESTOR_REQUEST_BACKOFF * self.ancestor_requests
    }
}

impl Default for DuplicateRepair {
    fn default() -> Self {
        Self {
            slots: BoundedMap::new(SLOTS_MAX, Evict::Highest),
        }
    }
}

impl DuplicateRepair {
    /// Handles [`crate::Effect::OtherVersion`]: the cluster confirmed `bank_hash`, but our block is dead or has
    /// another.
    pub fn on_duplicate_confirmed(
        &mut self,
        now: Now,
        slot: Slot,
        bank_hash: Hash,
        chain: &impl SlotStates,
    ) -> Option<RepairAction> {
        if self.has_newer_support(slot, slot, chain) {
            return None;
        }

        let ours = chain.our_block(slot);
        let block_id = match chain.duplicate_confirmed(slot) {
            Some((confirmed, Some(id))) if confirmed == bank_hash && !self.is_unavailable(slot, id) => Some(id),
            _ => None,
        };

        if let Some(block_id) = block_id
            && ours.block_id == Some(block_id)
        {
            // We replayed the right block with the wrong result. That is a bank hash mismatch, which repair cannot fix.
            if ours.bank_hash.is_some() {
                return None;
            }

            // The right block is dead, probably because we replayed it on the wrong parent.
            return match self.find_mismatch(slot, block_id, chain) {
                Some(_) => self.trace_ancestors(now, slot, chain),
                None => Some(RepairAction::Refetch(slot)),
            };
        }

        if ours.is_dead {
            if let Some(action) = self.resume_trace(now, slot, chain) {
                return Some(action);
            }

            // If no peer had another block last time, the fault probably lies in an ancestor. The slot stops being dead
            // once it is dumped, so we queue the request now, like Agave's `DeadDuplicateConfirmed`.
            if let Some(repair) = self.slots.get_mut(&slot) {
                repair.needs_ancestor_hashes = repair.timed_out_at.is_some();
            }
        }

        if slot <= chain.root() {
            return None;
        }
        Some(self.replace(now, slot, block_id, true))
    }

    /// If the slot `voted` is duplicate-confirmed, replaces the nearest block of ours that does not match its chain.
    /// Every block names its parent's block id under its leader's signature, so votes for it vouch for its ancestors
    /// too.
    pub fn trace_ancestors(&mut self, now: Now, voted: Slot, chain: &impl SlotStates) -> Option<RepairAction> {
        let (_, block_id) = chain.duplicate_confirmed(voted)?;

        // Votes that we have not followed yet give unavailable blocks another chance.
        self.slots.retain(|slot, repair| {
            let followed = repair.traced.map_or(*slot, |trace| trace.voted);
            if followed < voted && repair.may_retry(now) {
                repair.unavailable.clear();
            }
            true
        });

        let mismatch = self.find_mismatch(voted, block_id?, chain)?;
        self.replace_traced(now, voted, mismatch, chain)
    }

    /// Continues the trace that fetched a dead block. The right block is dead too while its parent is the wrong one,
    /// and if we dumped it, the trace would fetch it again and never reach that parent.
    fn resume_trace(&mut self, now: Now, dead: Slot, chain: &impl SlotStates) -> Option<RepairAction> {
        let Trace { block_id, voted } = self.slots.get(&dead)?.traced?;
        if voted <= dead || chain.our_block(dead).block_id != Some(block_id) {
            return None;
        }

        let mismatch = self.find_mismatch(dead, block_id, chain)?;
        self.replace_traced(now, voted, mismatch, chain)
    }

    /// Walks from a block toward the root. Returns the first slot in which our block is wrong, with the right block id.
    fn find_mismatch(&self, mut slot: Slot, mut block_id: Hash, chain: &impl SlotStates) -> Option<(Slot, Hash)> {
        for _ in 0..TRACE_DEPTH_MAX {
            if slot <= chain.root() || self.is_unavailable(slot, block_id) {
                return None;
            }

            let ours = chain.our_block(slot);
            let is_wrong = match ours.block_id {
                Some(our_id) => our_id != block_id,
                // A repair without an id excludes the block that we dumped, which may have been the right one.
                None => ours.is_mixed || self.is_repairing_without_id(slot),
            };
            if is_wrong {
                return Some((slot, block_id));
            }

            // A block replays only on the right ancestors.
            if ours.bank_hash.is_some() {
                return None;
            }
            let (parent_slot, parent_id) = ours.parent?;
            slot = parent_slot;
            block_id = parent_id;
        }
        None
    }

    /// Replaces the block that a trace from `voted` found to be wrong, unless newer votes back it.
    fn replace_traced(
        &mut self,
        now: Now,
        voted: Slot,
        mismatch: (Slot, Hash),
        chain: &impl SlotStates,
    ) -> Option<RepairAction> {
        let (slot, block_id) = mismatch;
        if self.has_newer_support(slot, voted, chain) {
            return None;
        }

        if slot < voted {
            Mark::WrongAncestorTraced.hit();
        }
        if let Some(repair) = self.slots.get_or_insert_with(slot, SlotRepair::default) {
            repair.traced = Some(Trace { block_id, voted });
        }
        Some(self.replace(now, slot, Some(block_id), true))
    }

    /// Whether our frozen block in `slot` is backed by newer votes than those in `voted`, which back its rival.
    /// Byzantine validators can take two forks past 52%, and we may hear of the abandoned one last.
    fn has_newer_support(&self, slot: Slot, voted: Slot, chain: &impl SlotStates) -> bool {
        let ours = chain.our_block(slot);
        let traced = self.slots.get(&slot).and_then(|repair| repair.traced);
        let is_from_newer_trace =
            traced.is_some_and(|trace| ours.block_id == Some(trace.block_id) && trace.voted > voted);

        // Our descendants do not count against a rival that is itself duplicate-confirmed. Other nodes may never see
        // the votes for them, so we would stay behind on our own.
        let has_newer_descendant = slot < voted && chain.latest_confirmed_descendant(slot) > Some(voted);

        ours.bank_hash.is_some() && (is_from_newer_trace || has_newer_descendant)
    }

    /// Decides what to do with a block from bulk sync that differs from ours, and that its servers call finalized.
    pub fn on_synced_block(&mut self, now: Now, slot: Slot, id: Option<Hash>, chain: &impl SlotStates) -> SyncVerdict {
        match chain.our_block(slot).bank_hash {
            None => SyncVerdict::Accept,
            Some(bank_hash) if is_backed_by_votes(slot, bank_hash, chain) => SyncVerdict::PeerIsWrong,
            Some(_) if slot <= chain.root() => SyncVerdict::AlreadyRooted,
            Some(_) => SyncVerdict::Replace(self.replace(now, slot, id, false)),
        }
    }

    /// The slot to request ancestor hashes for now. `stuck` lists our dead and mixed slots, lowest first.
    ///
    /// We need the peers when there is no block id to trace from: votes may carry none, or may be too old to be around.
    pub fn next_ancestor_request(&mut self, now: Now, stuck: impl IntoIterator<Item = Slot>) -> Option<Slot> {
        let dumped = self
            .slots
            .iter()
            .filter(|(_, repair)| repair.needs_ancestor_hashes)
            .map(|(slot, _)| *slot);
        let is_due = |slot: &Slot| {
            self.slots
                .get(slot)
                .is_none_or(|repair| repair.may_request_ancestors(now))
        };
        let slot = stuck.into_iter().take(SLOTS_MAX).chain(dumped).find(is_due)?;

        let repair = self.slots.get_or_insert_with(slot, SlotRepair::default)?;
        repair.needs_ancestor_hashes = false;
        repair.last_ancestor_request = now;
        repair.ancestor_requests = repair.ancestor_requests.saturating_add(1);
        Some(slot)
    }

    /// Dumps our oldest block that differs from the bank hashes that most sampled peers agree on. `hashes` is newest
    /// first.
    pub fn on_ancestor_hashes(
        &mut self,
        now: Now,
        hashes: &[(Slot, Hash)],
        chain: &impl SlotStates,
    ) -> Option<RepairAction> {
        for &(slot, agreed) in hashes.iter().rev().filter(|(slot, _)| *slot > chain.root()) {
            let ours = chain.our_block(slot);
            match ours.bank_hash {
                Some(bank_hash) if bank_hash == agreed => {}
                Some(bank_hash) if is_backed_by_votes(slot, bank_hash, chain) => return None,
                Some(_) => return Some(self.replace(now, slot, None, false)),
                None if ours.is_dead || ours.is_mixed => return Some(RepairAction::Refetch(slot)),
                None => {}
            }
        }
        None
    }

    /// Returns the slots whose replacement did not arrive in time. The caller should now accept any block for them,
    /// even the one that it dumped, because Byzantine voters or a Byzantine leader may have invented the block id. That
    /// is how Agave always works: it replays whichever block it gets, and dumps it again if the bank hash is wrong.
    pub fn expire_repairs(&mut self, now: Now, chain: &impl SlotStates) -> Vec<Slot> {
        let mut expired = Vec::new();
        self.slots.retain(|slot, repair| {
            let ours = chain.our_block(*slot);

            // A partition causes timeouts too. The block that we took instead may then be on an abandoned fork, where
            // it is never replayed and so never found to be wrong.
            let awaits_parent = ours.block_id.is_some() && ours.bank_hash.is_none() && !ours.is_dead;
            if awaits_parent && repair.may_retry(now) {
                repair.unavailable.clear();
            }

            let Some(pending) = repair.in_progress else {
                return true;
            };
            let has_arrived = match pending.block_id {
                Some(wanted) => ours.block_id == Some(wanted),
                None => ours.block_id.is_some(),
            };
            if has_arrived || ours.bank_hash.is_some() {
                repair.in_progress = None;
            } else if now.since(pending.started_at) >= REPAIR_TIMEOUT {
                Mark::ReplacementTimedOut.hit();
                repair.in_progress = None;
                repair.timed_out_at = Some(now);
                repair.unavailable.extend(pending.block_id);
                if repair.unavailable.len() > UNAVAILABLE_MAX {
                    repair.unavailable.remove(0);
                }
                expired.push(*slot);
            }
            true
        });
        expired
    }

    /// Forgets the slots up to and including the root.
    pub fn set_root(&mut self, root: Slot) {
        self.slots.keep_from(&root.next());
    }

    fn is_repairing_without_id(&self, slot: Slot) -> bool {
        let pending = self.slots.get(&slot).and_then(|repair| repair.in_progress);
        pending.is_some_and(|pending| pending.block_id.is_none())
    }

    fn is_unavailable(&self, slot: Slot, block_id: Hash) -> bool {
        self.slots
            .get(&slot)
            .is_some_and(|repair| repair.unavailable.contains(&block_id))
    }

    /// Orders the replacement of a block above the root, and starts its [`REPAIR_TIMEOUT`].
    fn replace(&mut self, now: Now, slot: Slot, block_id: Option<Hash>, is_proven: bool) -> RepairAction {
        if let Some(repair) = self.slots.get_or_insert_with(slot, SlotRepair::default) {
            repair.in_progress = Some(PendingRepair {
                block_id,
                started_at: now,
            });
        }
        RepairAction::Replace {
            slot,
            block_id,
            is_proven,
        }
    }
}

/// Whether our frozen block is duplicate-confirmed. Votes are signed, so they outweigh whatever peers claim.
fn is_backed_by_votes(slot: Slot, bank_hash: Hash, chain: &impl SlotStates) -> bool {
    let has_direct_votes = chain
        .duplicate_confirmed(slot)
        .is_some_and(|(confirmed, _)| confirmed == bank_hash);
    has_direct_votes || (slot > chain.root() && chain.is_duplicate_confirmed(slot, bank_hash))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    const START: Now = Now { mono_us: 1, unix_ms: 1 };

    fn at(seconds: u64) -> Now {
        START.after(Duration::from_secs(seconds))
    }

    fn slot(slot: u64) -> Slot {
        Slot::new(slot)
    }

    /// The block id of a version of a slot. Its bank hash is [`bank`].
    fn id(slot: u64, version: u8) -> Hash {
        let mut bytes = [version; 32];
        bytes[..8].copy_from_slice(&slot.to_le_bytes());
        Hash::new_from_array(bytes)
    }

    fn bank(slot: u64, version: u8) -> Hash {
        id(slot, version + 100)
    }

    /// A chain with a block in every slot, in version 0 unless a test changes it. The root is 2.
    #[derive(Clone, Default)]
    struct World {
        blocks: BTreeMap<Slot, OurBlock>,
        confirmed: BTreeMap<Slot, (Hash, Option<Hash>)>,
    }

    impl World {
        /// The blocks up to `complete` have all their shreds, and those up to `replayed` are frozen.
        fn new(replayed: u64, complete: u64) -> Self {
            let mut world = Self::default();
            for number in 1..=complete {
                let bank_hash = if number <= replayed {
                    Some(bank(number, 0))
                } else {
                    None
                };
                let parent = Some((slot(number - 1), id(number - 1, 0)));
                let block = OurBlock {
                    bank_hash,
                    block_id: Some(id(number, 0)),
                    parent,
                    ..OurBlock::default()
                };
                world.blocks.insert(slot(number), block);
            }
            world
        }

        /// Duplicate-confirms a version, with votes that carry its block id.
        fn confirm(&mut self, number: u64, version: u8) {
            self.confirmed
                .insert(slot(number), (bank(number, version), Some(id(number, version))));
        }
    }

    impl SlotStates for World {
        fn root(&self) -> Slot {
            slot(2)
        }

        fn duplicate_confirmed(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
            self.confirmed.get(&slot).copied()
        }

        fn is_duplicate_confirmed(&self, slot: Slot, hash: Hash) -> bool {
            let is_here = |slot, hash| self.our_block(slot).bank_hash == Some(hash);
            is_here(slot, hash)
                && self
                    .confirmed
                    .range(slot..)
                    .any(|(above, (hash, _))| is_here(*above, *hash))
        }

        fn latest_confirmed_descendant(&self, slot: Slot) -> Option<Slot> {
            let mut above = self.confirmed.range(slot.next()..);
            above
                .rfind(|(above, (hash, _))| self.our_block(**above).bank_hash == Some(*hash))
                .map(|(above, _)| *above)
        }

        fn our_block(&self, slot: Slot) -> OurBlock {
            self.blocks.get(&slot).copied().unwrap_or_default()
        }
    }

    fn replace(number: u64, block_id: Option<Hash>, is_proven: bool) -> Option<RepairAction> {
        Some(RepairAction::Replace {
            slot: slot(number),
            block_id,
            is_proven,
        })
    }

    #[test]
    fn another_version_is_repaired_but_a_bank_hash_mismatch_is_not() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(5, 5);
        world.confirm(4, 1);
        let action = repair.on_duplicate_confirmed(START, slot(4), bank(4, 1), &world);
        assert_eq!(action, replace(4, Some(id(4, 1)), true));
        world.confirmed.insert(slot(4), (bank(4, 1), None));
        assert_eq!(
            repair.on_duplicate_confirmed(START, slot(4), bank(4, 1), &world),
            replace(4, None, true),
            "any other"
        );
        world.confirmed.insert(slot(4), (bank(4, 1), Some(id(4, 0))));
        assert_eq!(
            repair.on_duplicate_confirmed(START, slot(4), bank(4, 1), &world),
            None,
            "repair cannot fix a bank hash mismatch"
        );
    }

    #[test]
    fn a_dead_confirmed_block_is_traced_to_another_parent_or_refetched() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(4, 5);
        world.confirm(5, 0);
        world.blocks.get_mut(&slot(5)).expect("it is complete").is_dead = true;
        let action = repair.on_duplicate_confirmed(START, slot(5), bank(5, 0), &world);
        assert_eq!(
            action,
            Some(RepairAction::Refetch(slot(5))),
            "its parent is the one that it names"
        );
        world.blocks.get_mut(&slot(5)).expect("it is complete").parent = Some((slot(4), id(4, 1)));
        let action = repair.on_duplicate_confirmed(START, slot(5), bank(5, 0), &world);
        assert_eq!(action, replace(4, Some(id(4, 1)), true));
    }

    /// A trace from slot 8 has fetched slot 5, which is dead because we replayed another version of slot 4.
    fn with_a_traced_block_that_is_dead() -> (DuplicateRepair, World) {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(4, 8);
        let fetched = OurBlock {
            parent: Some((slot(4), id(4, 1))),
            is_dead: true,
            ..world.our_block(slot(5))
        };
        world.confirm(8, 0);
        world.blocks.insert(
            slot(5),
            OurBlock {
                is_mixed: true,
                ..OurBlock::default()
            },
        );
        assert_eq!(
            repair.trace_ancestors(START, slot(8), &world),
            replace(5, Some(id(5, 0)), true)
        );
        world.blocks.insert(slot(5), fetched);
        (repair, world)
    }

    #[test]
    fn a_trace_continues_below_a_dead_block_whose_slot_has_votes_for_no_block_id_or_for_a_rival() {
        for (hash, block_id) in [(bank(5, 0), None), (bank(5, 1), Some(id(5, 1)))] {
            let (mut repair, mut world) = with_a_traced_block_that_is_dead();
            world.confirmed.insert(slot(5), (hash, block_id));
            assert_eq!(
                repair.on_duplicate_confirmed(START, slot(5), hash, &world),
                replace(4, Some(id(4, 1)), true)
            );
        }
    }

    #[test]
    fn a_traced_block_that_is_dead_on_the_right_parent_is_dumped() {
        let (mut repair, mut world) = with_a_traced_block_that_is_dead();
        world.blocks.get_mut(&slot(4)).expect("it is complete").block_id = Some(id(4, 1));
        world.confirm(5, 1);
        assert_eq!(
            repair.on_duplicate_confirmed(START, slot(5), bank(5, 1), &world),
            replace(5, Some(id(5, 1)), true)
        );
    }

    #[test]
    fn ancestor_hashes_are_requested_after_the_repair_of_a_dead_block_times_out() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(4, 5);
        world.confirmed.insert(slot(5), (bank(5, 0), None));
        world.blocks.get_mut(&slot(5)).expect("it is complete").is_dead = true;
        assert_eq!(
            repair.on_duplicate_confirmed(START, slot(5), bank(5, 0), &world),
            replace(5, None, true)
        );
        assert_eq!(repair.next_ancestor_request(START, []), None);
        assert_eq!(repair.expire_repairs(at(10), &World::new(4, 4)), [slot(5)]);

        assert_eq!(
            repair.on_duplicate_confirmed(at(11), slot(5), bank(5, 0), &world),
            replace(5, None, true)
        );
        assert_eq!(
            [11, 99].map(|seconds| repair.next_ancestor_request(at(seconds), [])),
            [Some(slot(5)), None]
        );
    }

    #[test]
    fn a_trace_stops_at_the_first_wrong_or_mixed_block_above_the_root() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(3, 8);
        world.confirm(8, 0);
        assert_eq!(
            repair.trace_ancestors(START, slot(8), &world),
            None,
            "our slot 3 is replayed and has the right id"
        );
        let mut mixed = world.clone();
        mixed.blocks.insert(
            slot(6),
            OurBlock {
                is_mixed: true,
                ..OurBlock::default()
            },
        );
        assert_eq!(
            repair.trace_ancestors(START, slot(8), &mixed),
            replace(6, Some(id(6, 0)), true)
        );
        mixed.blocks.insert(slot(6), OurBlock::default());
        let mut repair = DuplicateRepair::default();
        assert_eq!(
            repair.trace_ancestors(START, slot(8), &mixed),
            None,
            "it is still to come"
        );
        assert_eq!(
            repair.on_duplicate_confirmed(START, slot(6), bank(6, 0), &mixed),
            replace(6, None, true)
        );
        assert_eq!(
            repair.trace_ancestors(START, slot(8), &mixed),
            replace(6, Some(id(6, 0)), true),
            "now its id is known"
        );
        assert_eq!(repair.trace_ancestors(START, slot(8), &mixed), None, "it is fetched");
        world.blocks.get_mut(&slot(3)).expect("it is complete").block_id = Some(id(3, 1));
        assert_eq!(
            repair.trace_ancestors(START, slot(8), &world),
            replace(3, Some(id(3, 0)), true)
        );
        let mut rooted = World::new(0, 8);
        rooted.confirm(8, 0);
        rooted.blocks.get_mut(&slot(2)).expect("it is complete").block_id = Some(id(2, 1));
        assert_eq!(repair.trace_ancestors(START, slot(8), &rooted), None);
        assert_eq!(
            repair.trace_ancestors(START, slot(7), &rooted),
            None,
            "it is not duplicate-confirmed"
        );
    }

    #[test]
    fn an_ancestor_of_a_later_confirmed_block_is_kept_although_its_rival_is_confirmed() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(4, 6);
        let own = world.clone();
        world.confirm(4, 1);
        assert_eq!(
            repair.on_duplicate_confirmed(START, slot(4), bank(4, 1), &world),
            replace(4, Some(id(4, 1)), true)
        );
        let rival = OurBlock {
            bank_hash: Some(bank(4, 1)),
            block_id: Some(id(4, 1)),
            ..own.our_block(slot(4))
        };
        world.blocks.insert(slot(4), rival);
        world.confirm(6, 0);
        assert_eq!(
            repair.trace_ancestors(START, slot(6), &world),
            replace(4, Some(id(4, 0)), true)
        );
        world.blocks = own.blocks;
        assert_eq!(repair.on_duplicate_confirmed(START, slot(4), bank(4, 1), &world), None);
    }

    /// Slots 3 to 9 are replayed, except for slot 6. It is duplicate-confirmed, but dead because its parent is a rival
    /// of 4.
    fn with_a_confirmed_block_on_a_rival() -> World {
        let mut world = World::new(9, 9);
        let parent = Some((slot(4), id(4, 1)));
        world.blocks.insert(
            slot(6),
            OurBlock {
                block_id: Some(id(6, 0)),
                parent,
                is_dead: true,
                ..OurBlock::default()
            },
        );
        world.confirm(6, 0);
        world
    }

    #[test]
    fn the_confirmed_fork_with_the_newer_votes_is_kept() {
        for (own, action) in [(5, replace(4, Some(id(4, 1)), true)), (7, None)] {
            let mut world = with_a_confirmed_block_on_a_rival();
            world.confirm(own, 0);
            assert_eq!(
                DuplicateRepair::default().trace_ancestors(START, slot(6), &world),
                action,
                "{own}"
            );
            assert_eq!(
                DuplicateRepair::default().on_duplicate_confirmed(START, slot(6), bank(6, 0), &world),
                action,
                "{own}"
            );
        }
    }

    #[test]
    fn a_directly_confirmed_rival_is_repaired_despite_our_confirmed_descendants() {
        let mut world = World::new(9, 9);
        world.confirm(7, 0);
        world.confirm(4, 1);
        let action = DuplicateRepair::default().on_duplicate_confirmed(START, slot(4), bank(4, 1), &world);
        assert_eq!(action, replace(4, Some(id(4, 1)), true));
    }

    #[test]
    fn an_older_trace_does_not_undo_a_newer_one() {
        let mut repair = DuplicateRepair::default();
        let mut world = with_a_confirmed_block_on_a_rival();
        let own = world.our_block(slot(4));
        world.blocks.insert(
            slot(4),
            OurBlock {
                bank_hash: Some(bank(4, 1)),
                block_id: Some(id(4, 1)),
                ..own
            },
        );
        world.blocks.insert(
            slot(8),
            OurBlock {
                block_id: Some(id(8, 0)),
                parent: Some((slot(4), id(4, 0))),
                ..OurBlock::default()
            },
        );
        world.confirm(8, 0);
        assert_eq!(
            repair.trace_ancestors(START, slot(8), &world),
            replace(4, Some(id(4, 0)), true)
        );
        world.blocks.insert(slot(4), own);
        assert_eq!(repair.trace_ancestors(START, slot(6), &world), None);
    }

    #[test]
    fn a_synced_block_replaces_ours_unless_ours_is_confirmed_or_rooted() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(5, 6);
        world.confirm(4, 0);
        let mut synced = |number: u64| repair.on_synced_block(START, slot(number), Some(id(number, 1)), &world);
        assert_eq!(synced(2), SyncVerdict::AlreadyRooted);
        assert_eq!(
            (synced(3), synced(4)),
            (SyncVerdict::PeerIsWrong, SyncVerdict::PeerIsWrong)
        );
        assert_eq!(
            Some(synced(5)),
            replace(5, Some(id(5, 1)), false).map(SyncVerdict::Replace)
        );
        assert_eq!((synced(6), synced(7)), (SyncVerdict::Accept, SyncVerdict::Accept));
    }

    #[test]
    fn ancestor_hashes_dump_the_oldest_mismatch_unless_votes_back_our_block() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(6, 7);
        world.confirm(4, 0);
        let mut agreed = |hashes: &[(u64, u8)], world: &World| {
            let hashes: Vec<_> = hashes
                .iter()
                .map(|(number, version)| (slot(*number), bank(*number, *version)))
                .collect();
            repair.on_ancestor_hashes(START, &hashes, world)
        };
        assert_eq!(agreed(&[(6, 0), (5, 0), (4, 0)], &world), None, "all hashes match ours");
        assert_eq!(agreed(&[(2, 1)], &world), None, "a rooted block is never dumped");
        assert_eq!(agreed(&[(6, 1), (5, 1), (4, 0)], &world), replace(5, None, false));
        assert_eq!(agreed(&[(5, 1), (4, 1)], &world), None, "against signed votes");
        assert_eq!(agreed(&[(3, 1)], &world), None, "against signed votes for a descendant");
        assert_eq!(agreed(&[(7, 0), (6, 0)], &world), None, "7 is not executed yet");
        world.blocks.get_mut(&slot(7)).expect("it is complete").is_dead = true;
        assert_eq!(agreed(&[(7, 0), (6, 0)], &world), Some(RepairAction::Refetch(slot(7))));
    }

    #[test]
    fn ancestor_requests_start_at_the_lowest_slot_and_back_off() {
        let mut repair = DuplicateRepair::default();
        let mut ask = |seconds| {
            std::iter::from_fn(|| {
                repair
                    .next_ancestor_request(at(seconds), [7, 8, 9].map(Slot::new))
                    .map(Slot::get)
            })
            .collect::<Vec<_>>()
        };
        assert_eq!(
            [0, 4, 5, 10, 15].map(&mut ask),
            [vec![7, 8, 9], vec![], vec![7, 8, 9], vec![], vec![7, 8, 9]]
        );
    }

    #[test]
    fn an_unavailable_block_id_times_out_and_is_not_requested_again() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(5, 5);
        world.confirm(4, 1);
        assert!(
            repair
                .on_duplicate_confirmed(START, slot(4), bank(4, 1), &world)
                .is_some()
        );
        world.blocks.clear();
        assert_eq!(repair.expire_repairs(at(9), &world), []);
        let mut came = repair.clone();
        assert_eq!(
            came.expire_repairs(at(10), &World::new(3, 4)),
            [slot(4)],
            "another version does not count"
        );
        assert_eq!(repair.expire_repairs(at(10), &world), [slot(4)]);
        assert_eq!(repair.expire_repairs(at(99), &world), [], "once");
        assert_eq!(repair.trace_ancestors(at(99), slot(4), &world), None);
        assert_eq!(
            repair.on_duplicate_confirmed(at(99), slot(4), bank(4, 1), &world),
            replace(4, None, true)
        );
        assert_eq!(
            (
                repair.expire_repairs(at(108), &world),
                repair.expire_repairs(at(109), &world)
            ),
            (vec![], vec![slot(4)])
        );
        repair.set_root(slot(4));
        assert!(repair.slots.is_empty());
    }

    #[test]
    fn the_same_votes_retry_an_unavailable_block_only_while_ours_awaits_its_parent() {
        for (executed, again) in [(3, replace(4, Some(id(4, 1)), true)), (4, None)] {
            let mut repair = DuplicateRepair::default();
            let mut world = World::new(3, 4);
            world.confirm(4, 1);
            assert!(repair.trace_ancestors(START, slot(4), &world).is_some());
            assert_eq!(repair.expire_repairs(at(10), &world), [slot(4)]);
            world.blocks = World::new(executed, 4).blocks;
            let mut trace = |seconds| {
                assert_eq!(repair.expire_repairs(at(seconds), &world), []);
                repair.trace_ancestors(at(seconds), slot(4), &world)
            };
            assert_eq!([39, 40].map(&mut trace), [None, again], "executed up to {executed}");
        }
    }

    #[test]
    fn repair_state_is_bounded_and_keeps_the_lowest_slots() {
        let mut repair = DuplicateRepair::default();
        let stuck = || (3..3 + 2 * SLOTS_MAX as u64).map(Slot::new);
        while repair.next_ancestor_request(START, stuck()).is_some() {}
        assert_eq!(
            (
                repair.slots.len(),
                repair.slots.first_key_value().map(|(slot, _)| slot.get())
            ),
            (SLOTS_MAX, Some(3))
        );
        let mut world = World::default();
        for version in 0..2 * UNAVAILABLE_MAX as u8 {
            world.confirm(3, version);
            repair.on_duplicate_confirmed(START, slot(3), bank(3, version), &world);
            assert_eq!(repair.expire_repairs(at(10), &world), [slot(3)]);
        }
        assert_eq!(repair.slots[&slot(3)].unavailable.len(), UNAVAILABLE_MAX);
    }

    #[test]
    fn newer_votes_retry_an_unavailable_block_even_if_older_votes_back_ours() {
        let mut repair = DuplicateRepair::default();
        let mut world = World::new(4, 6);
        let loser = world.our_block(slot(4));
        world.blocks.get_mut(&slot(5)).expect("it is complete").parent = Some((slot(4), id(4, 1)));
        world.confirm(4, 0);
        world.confirm(5, 0);
        assert_eq!(
            repair.trace_ancestors(START, slot(5), &world),
            replace(4, Some(id(4, 1)), true)
        );
        world.blocks.remove(&slot(4));
        assert_eq!(repair.expire_repairs(at(10), &world), [slot(4)]);
        world.blocks.insert(slot(4), loser);
        world.confirm(6, 0);
        assert_eq!(repair.trace_ancestors(at(39), slot(6), &world), None, "it is too early");
        repair.expire_repairs(at(40), &world);
        assert_eq!(
            repair.trace_ancestors(at(40), slot(5), &world),
            None,
            "these votes were already followed"
        );
        assert_eq!(
            repair.trace_ancestors(at(40), slot(6), &world),
            replace(4, Some(id(4, 1)), true)
        );
    }
}
