//! Sorting and collecting with little generated code.
//!
//! The standard library compiles about 6 KB of sorting code for each closure that `sort_by_key` is given, and again for
//! each `collect` into a B-tree. That dominates the build time of code that only handles a few peers or slots. Keep the
//! standard methods for long lists, and for work that is done for every shred or transaction.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// Stable sorts that share one compiled routine.
pub trait CompactSort<T> {
    /// Sorts as [`slice::sort_by`] does.
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts as [`slice::sort_by_key`] does.
    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|a, b| key(a).cmp(&key(b)));
    }

    /// Sorts as [`slice::sort`] does.
    fn compact_sort(&mut self)
    where
        T: Ord,
    {
        self.compact_sort_by(T::cmp);
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        for (a, b) in sorting_swaps(self.len(), &mut |a, b| compare(&self[a], &self[b])) {
            self.swap(a, b);
        }
    }
}

/// The swaps that sort a list of `len` items, given a comparison of its positions.
fn sorting_swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    if (1..len).all(|index| compare(index - 1, index).is_le()) {
        return Vec::new();
    }

    let mut sources: Vec<usize> = (0..len).collect();
    sources.sort_by(|a, b| compare(*a, *b));

    // Each swap puts one item in its place, and carries the first item of its cycle along.
    let mut swaps = Vec::with_capacity(len);
    for start in 0..len {
        let mut place = start;
        while sources[place] != start {
            let source = std::mem::replace(&mut sources[place], place);
            swaps.push((place, source));
            place = source;
        }
        sources[place] = place;
    }
    swaps
}

/// Collects into a B-tree by inserting, which needs no sort.
pub trait CompactCollect: Iterator + Sized {
    /// Collects entries into a map. If a key repeats, its last value stays.
    fn collect_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        map.extend(self);
        map
    }

    /// Collects items into a set.
    fn collect_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        set.extend(self);
        set
    }
}

impl<I: Iterator> CompactCollect for I {}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_compact_sort_equals_the_standard_stable_sort(items in vec((0..8_u8, any::<u16>()), 0..100)) {
            let (mut compact, mut standard) = (items.clone(), items);

            compact.compact_sort_by_key(|(key, _)| *key);
            standard.sort_by_key(|(key, _)| *key);
            prop_assert_eq!(&compact, &standard);

            compact.compact_sort();
            standard.sort();
            prop_assert_eq!(compact, standard);
        }

        #[test]
        fn collected_trees_equal_the_standard_ones(items in vec((0..8_u8, 0..4_u8), 0..40)) {
            prop_assert_eq!(items.iter().collect_set(), BTreeSet::from_iter(&items));
            prop_assert_eq!(items.iter().copied().collect_map(), BTreeMap::from_iter(items));
        }
    }
}
