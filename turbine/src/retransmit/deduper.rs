//! Remembers which shreds we have retransmitted, so that none is sent twice (protocol/turbine.md#retransmission).
//!
//! Agave's `ShredDeduper` is a Bloom filter. This one is exact, with one bit for each shred. When it is full, it closes
//! a slot instead of forgetting it: we retransmit nothing more of that slot, and our children fall back on repair.

use crate::{metrics::DropReason, set_id::SetId};
use std::collections::BTreeMap;
use sundog_types::{FecSetIndex, Hash, Slot};

/// The most FEC sets that are tracked: about 8 MB, or 1,300 slots of a busy cluster. When full, the slot farthest from
/// the tip is closed.
pub(super) const SETS_MAX: usize = 65_536;
/// The most slots, open or closed: as many as the window holds. When full, the one farthest from the tip is evicted.
pub(super) const SLOTS_MAX: usize = 16_384;
/// We retransmit two conflicting versions of a set, so that every node can prove that the leader equivocated.
const VERSIONS_MAX: usize = 2;

// Memory estimates.
const SET_BYTES: usize = 120;
const SLOT_BYTES: usize = 48;
pub(crate) const BYTES_MAX: usize = SETS_MAX * SET_BYTES + SLOTS_MAX * SLOT_BYTES;

pub(super) struct ShredDeduper {
    /// `None` marks a closed slot.
    slots: BTreeMap<Slot, Option<SentSets>>,
    num_sets: usize,
    sets_max: usize,
    slots_max: usize,
}

/// The versions of each FEC set in a slot.
type SentSets = BTreeMap<FecSetIndex, Vec<SentVersion>>;

/// What we have retransmitted of one version of an FEC set.
struct SentVersion {
    merkle_root: Hash,
    /// One bit for each leaf of the Merkle tree.
    leaves: u64,
}

impl ShredDeduper {
    pub(super) fn new(sets_max: usize, slots_max: usize) -> Self {
        Self {
            slots: BTreeMap::new(),
            num_sets: 0,
            sets_max,
            slots_max,
        }
    }

    /// Whether we have sent any version of the shred at this leaf of the set's Merkle tree, or its slot is closed.
    pub(super) fn contains(&self, set: SetId, leaf: usize) -> bool {
        let Some(slot) = self.slots.get(&set.slot) else {
            return false;
        };
        let Some(sets) = slot else { return true };

        let bit = 1_u64.checked_shl(leaf as u32).unwrap_or(0);
        sets.get(&set.index)
            .is_some_and(|versions| versions.iter().any(|sent| sent.leaves & bit != 0))
    }

    /// Records a shred as sent, or says why it must not be sent.
    pub(super) fn insert(&mut self, tip: Slot, set: SetId, merkle_root: Hash, leaf: usize) -> Result<(), DropReason> {
        let slot = self.slots.entry(set.slot).or_insert_with(|| Some(SentSets::new()));
        let sets = slot.as_mut().ok_or(DropReason::TooManyVersions)?;
        let bit = 1_u64.checked_shl(leaf as u32).ok_or(DropReason::OddSet)?;

        let versions = sets.entry(set.index).or_default();
        if versions.is_empty() {
            self.num_sets += 1;
        }

        let is_full = versions.len() >= VERSIONS_MAX;
        match versions.iter_mut().find(|sent| sent.merkle_root == merkle_root) {
            Some(sent) if sent.leaves & bit != 0 => return Err(DropReason::Seen),
            Some(sent) => sent.leaves |= bit,
            None if is_full => return Err(DropReason::TooManyVersions),
            None => versions.push(SentVersion {
                merkle_root,
                leaves: bit,
            }),
        }

        self.enforce_limits(tip);
        Ok(())
    }

    fn enforce_limits(&mut self, tip: Slot) {
        while self.num_sets > self.sets_max {
            let open_slots = self
                .slots
                .iter()
                .filter(|(_, sets)| sets.is_some())
                .map(|(slot, _)| slot);
            let Some(slot) = farthest_from(tip, open_slots) else {
                return;
            };
            let closed = self.slots.insert(slot, None).flatten();
            self.num_sets -= closed.map_or(0, |sets| sets.len());
        }

        while self.slots.len() > self.slots_max {
            let Some(slot) = farthest_from(tip, self.slots.keys()) else {
                return;
            };
            let evicted = self.slots.remove(&slot).flatten();
            self.num_sets -= evicted.map_or(0, |sets| sets.len());
        }
    }

    /// Forgets rooted slots, because the filter drops their shreds from now on.
    pub(super) fn set_root(&mut self, root: Slot) {
        self.slots = self.slots.split_off(&root.next());
        self.num_sets = self.slots.values().flatten().map(SentSets::len).sum();
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.num_sets * SET_BYTES + self.slots.len() * SLOT_BYTES
    }
}

/// The slot that is farthest from the tip. The slots are sorted, so it is at one end.
fn farthest_from<'a>(tip: Slot, mut slots: impl DoubleEndedIterator<Item = &'a Slot>) -> Option<Slot> {
    let ends = [slots.next(), slots.next_back()];
    ends.into_iter()
        .flatten()
        .copied()
        .max_by_key(|slot| slot.get().abs_diff(tip.get()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(slot: u64, index: u32) -> SetId {
        SetId {
            slot: Slot::new(slot),
            index: FecSetIndex::new(index),
        }
    }

    fn root(number: u8) -> Hash {
        Hash::new_from_array([number; 32])
    }

    const TIP: Slot = Slot::new(100);

    #[test]
    fn shred_is_retransmitted_once_and_in_at_most_two_versions() {
        let mut deduper = ShredDeduper::new(SETS_MAX, SLOTS_MAX);
        assert!(!deduper.contains(set(5, 0), 63));
        assert_eq!(deduper.insert(TIP, set(5, 0), root(1), 63), Ok(()));
        assert!(
            deduper.contains(set(5, 0), 63) && !deduper.contains(set(5, 0), 62) && !deduper.contains(set(5, 32), 63)
        );
        assert_eq!(deduper.insert(TIP, set(5, 0), root(1), 63), Err(DropReason::Seen));
        assert_eq!(deduper.insert(TIP, set(5, 0), root(1), 0), Ok(()));
        assert_eq!(deduper.insert(TIP, set(5, 0), root(2), 63), Ok(()));
        assert_eq!(deduper.insert(TIP, set(5, 0), root(2), 63), Err(DropReason::Seen));
        assert_eq!(
            deduper.insert(TIP, set(5, 0), root(3), 63),
            Err(DropReason::TooManyVersions)
        );
        assert_eq!(deduper.insert(TIP, set(5, 32), root(3), 63), Ok(()));
        assert_eq!(deduper.insert(TIP, set(5, 0), root(1), 64), Err(DropReason::OddSet));
    }

    #[test]
    fn full_deduper_closes_the_slot_farthest_from_the_tip() {
        let mut deduper = ShredDeduper::new(8, 100);
        for index in 0..8 {
            assert_eq!(
                deduper.insert(TIP, set(900, index), root(1), 0),
                Ok(()),
                "a flood far ahead"
            );
        }
        assert_eq!(deduper.insert(TIP, set(100, 0), root(1), 0), Ok(()));
        assert_eq!(deduper.num_sets, 1, "the flood made room");
        assert!(
            deduper.insert(TIP, set(900, 0), root(1), 0).is_err(),
            "and gets no second chance"
        );
        for slot in 101..110 {
            assert_eq!(deduper.insert(Slot::new(slot), set(slot, 0), root(1), 0), Ok(()));
        }
        assert_eq!(deduper.num_sets, 8);
        assert!(
            deduper.insert(Slot::new(110), set(100, 1), root(1), 0).is_err(),
            "the oldest is closed"
        );
        assert!(deduper.insert(Slot::new(110), set(109, 1), root(1), 0).is_ok());
    }

    #[test]
    fn deduper_slots_are_bounded_and_pruned_at_the_root() {
        let mut deduper = ShredDeduper::new(1_000, 4);
        for slot in 100..110 {
            deduper.insert(Slot::new(slot), set(slot, 0), root(1), 0).unwrap();
        }
        assert_eq!((deduper.slots.len(), deduper.num_sets), (4, 4));
        deduper.set_root(Slot::new(108));
        assert_eq!((deduper.slots.len(), deduper.num_sets), (1, 1));
        assert!(deduper.held_bytes() > 0);
    }
}
