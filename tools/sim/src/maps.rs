//! Builds maps without `collect`, which compiles a sort of its own for every call that makes a `BTreeMap`.

use std::collections::BTreeMap;

/// A map of these entries. Of two with the same key, the later one stays.
pub(crate) fn map_of<K: Ord, V>(entries: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, V> {
    let mut map = BTreeMap::new();
    map.extend(entries);
    map
}
