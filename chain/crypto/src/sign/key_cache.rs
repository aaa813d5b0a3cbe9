//! The keys that signed most recently: payers, voters and leaders.
//!
//! A key enters the cache with a valid signature, so forgeries evict nothing. It is precomputed only when it is used
//! again, so a key that signs once costs no extra work.

use super::precomputed::PrecomputedKey;
use crate::Pubkey;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The most keys in the cache: enough for the validators and the busy payers of a large cluster. Each takes up to 376
/// bytes, allocated as needed.
const KEYS_MAX: usize = 16_384;
/// The keys in a set. With so many, few sets overflow while others have room.
const WAYS: usize = 16;
const SETS: usize = KEYS_MAX / WAYS;

/// A set-associative cache. Each set has its own lock, and lists its most recently used key first.
#[derive(Debug)]
pub(super) struct KeyCache(Box<[Mutex<Vec<Entry>>]>);

#[derive(Debug)]
struct Entry {
    key: Pubkey,
    precomputed: Option<Arc<PrecomputedKey>>,
}

impl KeyCache {
    pub(super) fn new() -> Self {
        Self((0..SETS).map(|_| Mutex::default()).collect())
    }

    /// Notes that a key has made a valid signature. A full set evicts its least recently used key.
    pub(super) fn insert(&self, key: &Pubkey) {
        let mut set = self.set(key);
        // Another thread may have added it in the meantime.
        if set.iter().all(|entry| entry.key != *key) {
            set.truncate(WAYS - 1);
            set.insert(
                0,
                Entry {
                    key: *key,
                    precomputed: None,
                },
            );
        }
    }

    /// The precomputed form of a key, if the key is in the cache.
    pub(super) fn get(&self, key: &Pubkey) -> Option<Arc<PrecomputedKey>> {
        let mut set = self.set(key);
        let position = set.iter().position(|entry| entry.key == *key)?;
        set[..=position].rotate_right(1);

        // This holds the lock for some microseconds, but a thread that waits for it most likely needs the same key.
        let entry = &mut set[0];
        if entry.precomputed.is_none() {
            entry.precomputed = PrecomputedKey::new(key).map(Arc::new);
        }
        entry.precomputed.clone()
    }

    /// Poisoning can be ignored: no step between two consistent states of a set panics.
    fn set(&self, key: &Pubkey) -> MutexGuard<'_, Vec<Entry>> {
        // The first bytes of a key are the low bits of a coordinate, which are uniform even in a vanity address.
        let [first, second, ..] = *key.as_array();
        let number = usize::from(u16::from_le_bytes([first, second])) % SETS;
        self.0[number].lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.0
            .iter()
            .map(|set| set.lock().expect("no test panicked").len())
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    fn random_keys() -> impl Iterator<Item = [u8; 32]> {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        std::iter::repeat_with(move || rng.r#gen())
    }

    fn keys_of_one_set(count: usize) -> Vec<Pubkey> {
        let keys = random_keys().map(|mut bytes| {
            bytes[..2].fill(0);
            Pubkey::new_from_array(bytes)
        });
        keys.filter(|key| PrecomputedKey::new(key).is_some())
            .take(count)
            .collect()
    }

    #[test]
    fn a_key_is_precomputed_once_and_only_when_it_is_used_again() {
        let (cache, keys) = (KeyCache::new(), keys_of_one_set(2));
        cache.insert(&keys[0]);
        assert!(cache.set(&keys[0])[0].precomputed.is_none());

        let first = cache.get(&keys[0]).expect("it was inserted");
        cache.insert(&keys[0]);
        assert!(Arc::ptr_eq(&first, &cache.get(&keys[0]).expect("it is still there")));
        assert!(cache.get(&keys[1]).is_none());
    }

    #[test]
    fn a_full_set_evicts_its_least_recently_used_key() {
        let (cache, keys) = (KeyCache::new(), keys_of_one_set(WAYS + 1));
        for key in &keys[..WAYS] {
            cache.insert(key);
        }
        assert!(cache.get(&keys[0]).is_some());

        cache.insert(&keys[WAYS]);
        let evicted: Vec<_> = keys.iter().filter(|key| cache.get(key).is_none()).collect();
        assert_eq!(evicted, [&keys[1]]);
    }

    #[test]
    fn the_cache_is_bounded() {
        let cache = KeyCache::new();
        for bytes in random_keys().take(8 * KEYS_MAX) {
            cache.insert(&Pubkey::new_from_array(bytes));
        }
        assert_eq!(cache.count(), KEYS_MAX);
    }
}
