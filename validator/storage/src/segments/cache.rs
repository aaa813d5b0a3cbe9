//! Values that were read lately, decompressed.

use super::Pointer;
use bytes::Bytes;
use std::collections::BTreeMap;

/// Bytes in each of the two generations. Every lookup by signature or address reads the index tables of the recent
/// blocks, which take up to about this much under load. When the young generation is full, the old one is dropped.
const GENERATION_BYTES: usize = 4 << 20;
/// What an entry takes besides its value.
const ENTRY_BYTES: usize = 128;

#[derive(Default)]
pub(super) struct Cache {
    young: BTreeMap<Pointer, Bytes>,
    young_bytes: usize,
    old: BTreeMap<Pointer, Bytes>,
}

impl Cache {
    pub(super) fn get(&mut self, pointer: Pointer) -> Option<Bytes> {
        if let Some(value) = self.young.get(&pointer) {
            return Some(value.clone());
        }
        let value = self.old.remove(&pointer)?;
        self.insert(pointer, value.clone());
        Some(value)
    }

    pub(super) fn insert(&mut self, pointer: Pointer, value: Bytes) {
        let bytes = ENTRY_BYTES + value.len();
        if bytes > GENERATION_BYTES {
            return;
        }
        if self.young_bytes + bytes > GENERATION_BYTES {
            self.old = std::mem::take(&mut self.young);
            self.young_bytes = 0;
        }
        self.young_bytes += bytes;
        self.young.insert(pointer, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_cache_keeps_what_is_read_again_and_again() {
        let at = |offset| Pointer {
            segment: 0,
            offset,
            length: 1,
            checksum: 0,
        };
        let (mut cache, value) = (Cache::default(), Bytes::from(vec![0; 100_000]));
        for offset in 0..500 {
            cache.insert(at(offset), value.clone());
            assert!(cache.get(at(0)).is_some());
            assert!((cache.young.len() + cache.old.len()) * value.len() <= 2 * GENERATION_BYTES);
        }
        assert!(cache.get(at(1)).is_none() && cache.get(at(499)).is_some());
        cache.insert(at(500), vec![0; GENERATION_BYTES].into());
        assert!(cache.get(at(500)).is_none());
    }
}
