//! Records what was passed on: every shred only once, and at most two versions of each shred id
//! (protocol/tree.md#passing-on).

use crate::{metrics::DropReason, set_id::SetId};
use std::collections::BTreeMap;
use sundog_types::{
    FecSetIndex, Hash, Slot,
    shred::{Shred, Signed},
};

/// FEC sets whose shreds are marked: some 8 MB, enough for 1,300 slots of a busy cluster. Full: the slot farthest from
/// the clock's is closed, which frees its marks. Nothing more of a closed slot is passed on; its shreds spread by
/// repair.
pub const MARKS_MAX: usize = 65_536;
/// Slots that are remembered, marked or closed: as many as may be assembled at a time. Full: the one farthest from the
/// clock's slot is forgotten.
pub const SLOTS_MAX: usize = 16_384;
/// Versions of a shred id that are passed on: two, so that everybody can prove that the leader signed both.
const VERSIONS_MAX: usize = 2;

const MARK_BYTES: usize = 120;
const SLOT_BYTES: usize = 48;
pub(crate) const RETRANSMITTED_BYTES_MAX: usize = MARKS_MAX * MARK_BYTES + SLOTS_MAX * SLOT_BYTES;

/// For each set, up to two Merkle roots, each with one bit for every leaf that was passed on under it. `None`: the slot
/// is closed.
type Marks = Option<BTreeMap<FecSetIndex, Vec<(Hash, u64)>>>;

fn count(marks: &Marks) -> usize {
    marks.as_ref().map_or(0, BTreeMap::len)
}

/// Of these ascending slots, the one farthest from `tip`.
fn farthest<'a>(mut slots: impl DoubleEndedIterator<Item = &'a Slot>, tip: Slot) -> Option<Slot> {
    let ends = [slots.next(), slots.next_back()];
    ends.into_iter().flatten().copied().max_by_key(|slot| slot.get().abs_diff(tip.get()))
}

/// The record of shreds that were passed on.
#[derive(Debug)]
pub(crate) struct Retransmitted {
    slots: BTreeMap<Slot, Marks>,
    marks: usize,
    marks_max: usize,
    slots_max: usize,
}

impl Retransmitted {
    pub(crate) fn new(marks_max: usize, slots_max: usize) -> Self {
        Self { slots: BTreeMap::new(), marks: 0, marks_max, slots_max }
    }

    /// Whether a shred may be passed on. Each shred gets a yes only once. `tip` is the slot that the clock says is
    /// current.
    pub(crate) fn may_send(&mut self, tip: Slot, shred: &Shred<Signed>) -> Result<(), DropReason> {
        self.note(tip, SetId::of(shred.view()), shred.merkle_root(), shred.leaf_index())
    }

    /// Whether a shred at this place in its set was passed on, in any version, or never will be.
    pub(crate) fn is_done(&self, set: SetId, leaf: usize) -> bool {
        self.slots.get(&set.slot).is_some_and(|marks| {
            let Some(sets) = marks else { return true };
            let bit = 1_u64.checked_shl(leaf as u32).unwrap_or(0);
            sets.get(&set.index).is_some_and(|versions| versions.iter().any(|(_, seen)| seen & bit != 0))
        })
    }

    fn note(&mut self, tip: Slot, set: SetId, root: Hash, leaf: usize) -> Result<(), DropReason> {
        let Some(sets) = self.slots.entry(set.slot).or_insert_with(|| Some(BTreeMap::new())) else {
            return Err(DropReason::TooManyVersions);
        };
        let bit = 1_u64.checked_shl(leaf as u32).ok_or(DropReason::OddSet)?;
        let before = sets.len();
        let versions = sets.entry(set.index).or_default();
        let full = versions.len() >= VERSIONS_MAX;
        let outcome = match versions.iter_mut().find(|(other, _)| *other == root) {
            Some((_, seen)) if *seen & bit != 0 => Err(DropReason::Seen),
            Some((_, seen)) => {
                *seen |= bit;
                Ok(())
            }
            None if full => Err(DropReason::TooManyVersions),
            None => {
                versions.push((root, bit));
                Ok(())
            }
        };
        self.marks += sets.len() - before;
        self.shrink(tip);
        outcome
    }

    fn shrink(&mut self, tip: Slot) {
        while self.marks > self.marks_max {
            let marked = self.slots.iter().filter(|(_, marks)| marks.is_some()).map(|(slot, _)| slot);
            let Some(farthest) = farthest(marked, tip) else { return };
            self.marks -= count(&self.slots.insert(farthest, None).flatten());
        }
        while self.slots.len() > self.slots_max
            && let Some(farthest) = farthest(self.slots.keys(), tip)
        {
            self.marks -= count(&self.slots.remove(&farthest).flatten());
        }
    }

    /// Forgets the root slot and those below it: they are not assembled any more, so nothing of them is passed on.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.slots = self.slots.split_off(&root.next());
        self.marks = self.slots.values().map(count).sum();
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.marks * MARK_BYTES + self.slots.len() * SLOT_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(slot: u64, index: u32) -> SetId {
        SetId { slot: Slot::new(slot), index: FecSetIndex::new(index) }
    }

    fn root(number: u8) -> Hash {
        Hash::new_from_array([number; 32])
    }

    const TIP: Slot = Slot::new(100);

    #[test]
    fn a_shred_is_passed_on_once_and_in_two_versions_at_most() {
        let mut passed = Retransmitted::new(MARKS_MAX, SLOTS_MAX);
        assert!(!passed.is_done(set(5, 0), 63));
        assert_eq!(passed.note(TIP, set(5, 0), root(1), 63), Ok(()));
        assert!(passed.is_done(set(5, 0), 63) && !passed.is_done(set(5, 0), 62) && !passed.is_done(set(5, 32), 63));
        assert_eq!(passed.note(TIP, set(5, 0), root(1), 63), Err(DropReason::Seen));
        assert_eq!(passed.note(TIP, set(5, 0), root(1), 0), Ok(()));
        assert_eq!(passed.note(TIP, set(5, 0), root(2), 63), Ok(()));
        assert_eq!(passed.note(TIP, set(5, 0), root(2), 63), Err(DropReason::Seen));
        assert_eq!(passed.note(TIP, set(5, 0), root(3), 63), Err(DropReason::TooManyVersions));
        assert_eq!(passed.note(TIP, set(5, 32), root(3), 63), Ok(()));
        assert_eq!(passed.note(TIP, set(5, 0), root(1), 64), Err(DropReason::OddSet));
    }

    #[test]
    fn a_full_record_closes_the_slot_farthest_from_the_clock() {
        let mut passed = Retransmitted::new(8, 100);
        for index in 0..8 {
            assert_eq!(passed.note(TIP, set(900, index), root(1), 0), Ok(()), "a flood far ahead");
        }
        assert_eq!(passed.note(TIP, set(100, 0), root(1), 0), Ok(()));
        assert_eq!(passed.marks, 1, "the flood made room");
        assert!(passed.note(TIP, set(900, 0), root(1), 0).is_err(), "and gets no second chance");
        for slot in 101..110 {
            assert_eq!(passed.note(Slot::new(slot), set(slot, 0), root(1), 0), Ok(()));
        }
        assert_eq!(passed.marks, 8);
        assert!(passed.note(Slot::new(110), set(100, 1), root(1), 0).is_err(), "the oldest is closed");
        assert!(passed.note(Slot::new(110), set(109, 1), root(1), 0).is_ok());
    }

    #[test]
    fn slots_are_bounded_and_leave_with_the_root() {
        let mut passed = Retransmitted::new(1_000, 4);
        for slot in 100..110 {
            passed.note(Slot::new(slot), set(slot, 0), root(1), 0).unwrap();
        }
        assert_eq!((passed.slots.len(), passed.marks), (4, 4));
        passed.set_root(Slot::new(108));
        assert_eq!((passed.slots.len(), passed.marks), (1, 1));
        assert!(passed.held_bytes() > 0);
    }
}
