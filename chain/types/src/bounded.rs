//! Maps with a capacity, which know what they give up when they are full.

use crate::Now;
use std::{
    collections::BTreeMap,
    ops::{Deref, RangeBounds},
    time::Duration,
};

/// Which entry a full [`BoundedMap`] gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evict {
    /// The one with the lowest key. For slots: the oldest.
    Lowest,
    /// The one with the highest key. For slots: the farthest from the root.
    Highest,
}

/// A sorted map with a capacity. It can be read like any [`BTreeMap`].
#[derive(Clone, Debug)]
pub struct BoundedMap<K, V> {
    entries: BTreeMap<K, V>,
    capacity: usize,
    evict: Evict,
}

impl<K, V> BoundedMap<K, V> {
    /// An empty map for `capacity` entries.
    ///
    /// # Panics
    /// If `capacity` is zero.
    #[must_use]
    pub const fn new(capacity: usize, evict: Evict) -> Self {
        assert!(capacity > 0, "a map without room");
        Self {
            entries: BTreeMap::new(),
            capacity,
            evict,
        }
    }

    /// Bytes that the map holds, at most. What keys and values hold on the heap is not counted.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        held_by::<K, V>(self.entries.len())
    }
}

impl<K: Ord + Clone, V> BoundedMap<K, V> {
    /// Inserts an entry, replacing the one with the same key. Returns what is given up for it: that may be the new
    /// entry itself.
    pub fn insert(&mut self, key: K, value: V) -> Option<(K, V)> {
        self.entries.insert(key, value);
        self.give_up()
    }

    /// The value of a key, inserted if it is missing. `None` if the map is full and the new entry would be the one to
    /// give up.
    pub fn get_or_insert_with(&mut self, key: K, value: impl FnOnce() -> V) -> Option<&mut V> {
        if !self.entries.contains_key(&key) {
            self.entries.insert(key.clone(), value());
            self.give_up();
        }
        self.entries.get_mut(&key)
    }

    /// The value of a key.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.entries.get_mut(key)
    }

    /// Removes an entry and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        self.entries.remove(key)
    }

    /// Removes the entry with the lowest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        self.entries.pop_first()
    }

    /// Removes the entries for which `keep` is false.
    pub fn retain(&mut self, keep: impl FnMut(&K, &mut V) -> bool) {
        self.entries.retain(keep);
    }

    /// Removes the entries below `first`.
    pub fn keep_from(&mut self, first: &K) {
        self.entries = self.entries.split_off(first);
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.entries.clear();
    }

    fn give_up(&mut self) -> Option<(K, V)> {
        if self.entries.len() <= self.capacity {
            return None;
        }
        match self.evict {
            Evict::Lowest => self.entries.pop_first(),
            Evict::Highest => self.entries.pop_last(),
        }
    }
}

impl<K, V> Deref for BoundedMap<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &Self::Target {
        &self.entries
    }
}

/// A map with a capacity that remembers when each key was noted. Full: the one noted longest ago is forgotten.
#[derive(Clone, Debug)]
pub struct Recent<K, V> {
    noted: BTreeMap<K, Note<V>>,
    order: BTreeMap<u64, K>,
    next: u64,
    capacity: usize,
}

#[derive(Clone, Debug)]
struct Note<V> {
    at: Now,
    place: u64,
    value: V,
}

impl<K: Ord + Clone, V> Recent<K, V> {
    /// An empty map for `capacity` keys.
    ///
    /// # Panics
    /// If `capacity` is zero.
    #[must_use]
    pub const fn new(capacity: usize) -> Self {
        assert!(capacity > 0, "a map without room");
        Self {
            noted: BTreeMap::new(),
            order: BTreeMap::new(),
            next: 0,
            capacity,
        }
    }

    /// Notes a key at this time, replacing what was noted for it before. Returns the entry that is forgotten for it.
    pub fn note(&mut self, now: Now, key: K, value: V) -> Option<(K, V)> {
        self.remove(&key);
        let forgotten = if self.noted.len() == self.capacity {
            self.forget_oldest()
        } else {
            None
        };
        let place = self.next;
        self.next += 1;
        self.order.insert(place, key.clone());
        self.noted.insert(key, Note { at: now, place, value });
        forgotten
    }

    /// When the key was noted, and its value.
    #[must_use]
    pub fn get(&self, key: &K) -> Option<(Now, &V)> {
        self.noted.get(key).map(|note| (note.at, &note.value))
    }

    /// When the key was noted, and its value, which may be changed.
    pub fn get_mut(&mut self, key: &K) -> Option<(Now, &mut V)> {
        self.noted.get_mut(key).map(|note| (note.at, &mut note.value))
    }

    /// The keys in a range and their values, ascending.
    pub fn range(&self, keys: impl RangeBounds<K>) -> impl Iterator<Item = (&K, &V)> {
        self.noted.range(keys).map(|(key, note)| (key, &note.value))
    }

    /// Forgets the keys for which `keep` is false.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &V) -> bool) {
        let order = &mut self.order;
        self.noted
            .retain(|key, note| keep(key, &note.value) || order.remove(&note.place).is_none());
    }

    /// Forgets a key and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let note = self.noted.remove(key)?;
        self.order.remove(&note.place);
        Some(note.value)
    }

    /// The key noted longest ago, and when.
    #[must_use]
    pub fn oldest(&self) -> Option<(Now, &K)> {
        let (_, key) = self.order.first_key_value()?;
        Some((self.noted[key].at, key))
    }

    /// Forgets the key noted longest ago.
    pub fn forget_oldest(&mut self) -> Option<(K, V)> {
        let (_, key) = self.order.pop_first()?;
        let note = self.noted.remove(&key)?;
        Some((key, note.value))
    }

    /// Forgets what was noted before `moment`.
    pub fn forget_before(&mut self, moment: Now) {
        while self.oldest().is_some_and(|(at, _)| !at.reached(moment)) {
            self.forget_oldest();
        }
    }

    /// How many keys are remembered.
    #[must_use]
    pub fn len(&self) -> usize {
        self.noted.len()
    }

    /// Whether nothing is remembered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.noted.is_empty()
    }

    /// Bytes held, at most. What the values hold on the heap is not counted.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        Self::held_bytes_at(self.len())
    }

    /// Bytes that a map of `keys` keys holds, at most.
    #[must_use]
    pub const fn held_bytes_at(keys: usize) -> usize {
        held_by::<K, Note<V>>(keys) + held_by::<u64, K>(keys)
    }

    /// The values, by key.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.noted.values().map(|note| &note.value)
    }

    /// The keys, ascending.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.noted.keys()
    }
}

/// The time `earlier` before `now`, or the start of time if that is later.
#[must_use]
pub fn before(now: Now, earlier: Duration) -> Now {
    let us = u64::try_from(earlier.as_micros()).unwrap_or(u64::MAX);
    Now {
        mono_us: now.mono_us.saturating_sub(us),
        unix_ms: now.unix_ms.saturating_sub(us / 1_000),
    }
}

/// Bytes that a B-tree map with this many entries holds, at most. Its nodes have room for 11 entries, an edge for each
/// and their bookkeeping, and all but one hold at least 5.
#[must_use]
pub const fn held_by<K, V>(entries: usize) -> usize {
    let node = 11 * size_of::<(K, V)>() + 14 * size_of::<usize>();
    (entries / 5 + 1) * node
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Now = Now {
        mono_us: 1_000,
        unix_ms: 1,
    };

    fn keys<V>(map: &BoundedMap<u32, V>) -> Vec<u32> {
        map.keys().copied().collect()
    }

    #[test]
    fn a_full_map_gives_up_the_entry_it_was_told_to() {
        let (mut lowest, mut highest) = (BoundedMap::new(3, Evict::Lowest), BoundedMap::new(3, Evict::Highest));
        for key in [5, 1, 9, 5] {
            assert_eq!((lowest.insert(key, ()), highest.insert(key, ())), (None, None));
        }
        assert_eq!(
            (lowest.insert(7, ()), highest.insert(7, ())),
            (Some((1, ())), Some((9, ())))
        );
        assert_eq!((keys(&lowest), keys(&highest)), (vec![5, 7, 9], vec![1, 5, 7]));
        assert_eq!(highest.insert(8, ()), Some((8, ())), "the new one is farthest");
        assert!(highest.get_or_insert_with(8, || ()).is_none() && highest.get_or_insert_with(0, || ()).is_some());
        assert_eq!(keys(&highest), [0, 1, 5]);
        highest.keep_from(&1);
        assert_eq!(keys(&highest), [1, 5]);
        assert_eq!((highest.pop_first(), highest.len()), (Some((1, ())), 1));
    }

    #[test]
    fn a_full_memory_forgets_what_was_noted_longest_ago() {
        let mut recent = Recent::new(2);
        let forgotten: Vec<_> = [1, 2, 1, 3]
            .into_iter()
            .filter_map(|key| recent.note(START, key, ()))
            .collect();
        assert_eq!(forgotten, [(2, ())]);
        assert_eq!(recent.keys().copied().collect::<Vec<_>>(), [1, 3]);
    }

    #[test]
    fn a_value_can_change_without_being_noted_anew() {
        let mut recent = Recent::new(2);
        for key in [1, 2] {
            recent.note(START, key, 0);
        }
        *recent.get_mut(&1).expect("noted").1 += 5;
        assert_eq!(
            (recent.get(&1), recent.oldest()),
            (Some((START, &5)), Some((START, &1)))
        );
    }

    #[test]
    fn what_is_too_old_is_forgotten() {
        let mut recent = Recent::new(9);
        for key in 0..5u64 {
            recent.note(START.after(Duration::from_secs(key)), key, ());
        }
        recent.forget_before(before(START.after(Duration::from_secs(10)), Duration::from_secs(7)));
        assert_eq!(recent.keys().copied().collect::<Vec<_>>(), [3, 4]);
    }

    #[test]
    fn what_is_not_kept_leaves_no_trace() {
        let mut recent = Recent::new(3);
        (5..8).for_each(|key| assert_eq!(recent.note(START, key, key), None));
        *recent.get_mut(&6).unwrap().1 = 60;
        recent.retain(|key, value| key != value);
        assert_eq!(recent.range(..).collect::<Vec<_>>(), [(&6, &60)]);
        assert_eq!((recent.forget_oldest(), recent.forget_oldest()), (Some((6, 60)), None));
    }
}
