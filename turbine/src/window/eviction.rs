//! Orders the buffered FEC sets by their distance from replay, so that a full window evicts the one that we need last.

use crate::{set_id::SetId, shredder::SET_LEN};
use std::collections::BTreeSet;
use sundog_types::{FecSetIndex, Slot};

/// A set's distance is its slot, plus one for every eight sets before it in that slot.
///
/// If only the slot counted, one leader could fill the window with four huge, unfinished blocks and lock out every
/// later one. This way, the tail of a huge block is evicted before the start of the next.
const SETS_PER_SLOT: u64 = 8;

/// The buffered sets, nearest first.
#[derive(Default)]
pub(crate) struct EvictionOrder(BTreeSet<(u64, SetId)>);

/// A set's distance from replay, and then its id to break ties.
fn sort_key(set: SetId) -> (u64, SetId) {
    let sets_before = u64::from(set.index.get() / SET_LEN);
    let distance = set.slot.get().saturating_add(sets_before / SETS_PER_SLOT);
    (distance, set)
}

impl EvictionOrder {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn contains(&self, set: SetId) -> bool {
        self.0.contains(&sort_key(set))
    }

    pub(crate) fn insert(&mut self, set: SetId) {
        self.0.insert(sort_key(set));
    }

    pub(crate) fn remove(&mut self, set: SetId) {
        self.0.remove(&sort_key(set));
    }

    /// Whether there is a set that should be evicted before this one.
    pub(crate) fn has_farther(&self, set: SetId) -> bool {
        self.0.last().is_some_and(|farthest| *farthest > sort_key(set))
    }

    pub(crate) fn pop_farthest(&mut self) -> Option<SetId> {
        self.0.pop_last().map(|(_, set)| set)
    }

    /// Removes the first of a slot's sets below `end`.
    pub(crate) fn pop_below(&mut self, slot: Slot, end: FecSetIndex) -> Option<SetId> {
        // Sets of other slots can have distances in the same range.
        let keys = sort_key(SetId::first_of(slot))..sort_key(SetId { slot, index: end });
        let &(distance, set) = self.0.range(keys).find(|(_, set)| set.slot == slot)?;
        self.0.remove(&(distance, set));
        Some(set)
    }

    /// Keeps only the sets of this slot and later ones.
    pub(crate) fn keep_from(&mut self, slot: Slot) {
        self.0.retain(|(_, set)| set.slot >= slot);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(slot: u64, number: u32) -> SetId {
        SetId {
            slot: Slot::new(slot),
            index: FecSetIndex::new(number * SET_LEN),
        }
    }

    #[test]
    fn eight_sets_add_as_much_distance_as_one_slot() {
        let mut sets = EvictionOrder::default();
        for entry in [set(5, 0), set(5, 7), set(5, 80), set(9, 0), set(9, 33)] {
            sets.insert(entry);
        }
        assert!(sets.has_farther(set(5, 1)) && sets.has_farther(set(14, 7)) && !sets.has_farther(set(15, 1)));
        let order: Vec<_> = std::iter::from_fn(|| sets.pop_farthest()).collect();
        assert_eq!(order, [set(5, 80), set(9, 33), set(9, 0), set(5, 7), set(5, 0)]);
        assert!(!sets.has_farther(set(1, 0)) && sets.len() == 0);
    }

    #[test]
    fn sets_are_deduplicated_and_removed_by_slot() {
        let mut sets = EvictionOrder::default();
        for entry in [set(5, 0), set(5, 9), set(6, 0), set(7, 1)] {
            sets.insert(entry);
            sets.insert(entry);
        }
        assert_eq!(sets.pop_below(Slot::new(5), FecSetIndex::new(SET_LEN)), Some(set(5, 0)));
        assert_eq!(sets.pop_below(Slot::new(5), FecSetIndex::new(SET_LEN)), None);
        sets.keep_from(Slot::new(6));
        assert!(!sets.contains(set(5, 9)) && sets.contains(set(6, 0)));
        assert_eq!(sets.len(), 2);
    }
}
