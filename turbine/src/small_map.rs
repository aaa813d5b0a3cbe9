//! A sorted map for at most a few hundred entries.

/// Iterates in key order like a `BTreeMap`, but is one sorted vector. Each use of a `BTreeMap` compiles to some 12 kB
/// of code, and at these sizes it is no faster. Inserting and removing take linear time, so the owner must bound it.
#[derive(Debug)]
pub(crate) struct SmallMap<K, V> {
    entries: Vec<(K, V)>,
}

impl<K, V> Default for SmallMap<K, V> {
    fn default() -> Self {
        Self { entries: Vec::new() }
    }
}

impl<K: Ord, V> SmallMap<K, V> {
    fn search(&self, key: &K) -> Result<usize, usize> {
        self.entries.binary_search_by(|(other, _)| other.cmp(key))
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.search(key).is_ok()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        let index = self.search(key).ok()?;
        Some(&self.entries[index].1)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let index = self.search(key).ok()?;
        Some(&mut self.entries[index].1)
    }

    /// The value of a key, which `value` makes if it is missing.
    pub(crate) fn get_or_insert_with(&mut self, key: K, value: impl FnOnce() -> V) -> &mut V {
        let index = self.search(&key).unwrap_or_else(|index| {
            self.entries.insert(index, (key, value()));
            index
        });
        &mut self.entries[index].1
    }

    /// Inserts an entry, replacing the one with the same key.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        match self.search(&key) {
            Ok(index) => self.entries[index].1 = value,
            Err(index) => self.entries.insert(index, (key, value)),
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let index = self.search(key).ok()?;
        Some(self.entries.remove(index).1)
    }

    /// Removes the entries that match, and returns them in key order.
    pub(crate) fn remove_if(&mut self, mut matches: impl FnMut(&K, &V) -> bool) -> Vec<(K, V)> {
        self.entries
            .extract_if(.., |(key, value)| matches(key, value))
            .collect()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> + Clone {
        self.entries.iter().map(|(key, value)| (key, value))
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.entries.iter_mut().map(|(key, value)| (&*key, value))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.entries.iter().map(|(_, value)| value)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.entries.iter_mut().map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn it_behaves_like_a_btree_map(steps in prop::collection::vec((0..4_u8, 0..16_u8, any::<u8>()), 0..64)) {
            let mut map = SmallMap::default();
            let mut model = BTreeMap::new();
            for (step, key, value) in steps {
                match step {
                    0 => {
                        map.insert(key, value);
                        model.insert(key, value);
                    }
                    1 => assert_eq!(map.remove(&key), model.remove(&key)),
                    2 => assert_eq!(map.get_or_insert_with(key, || value), model.entry(key).or_insert(value)),
                    _ => {
                        let removed: Vec<_> = model.extract_if(.., |_, old| *old < value / 4).collect();
                        assert_eq!(map.remove_if(|_, old| *old < value / 4), removed);
                    }
                }
                assert_eq!(map.get(&key), model.get(&key));
                assert!(map.iter().eq(&model));
            }
        }
    }
}
