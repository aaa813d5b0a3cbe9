//! Detects recently seen packets and messages: Agave's `Deduper`.
//!
//! Agave uses a Bloom filter that it resets periodically. Our entries expire one by one, so a retry always gets through.

use std::{
    collections::VecDeque,
    hash::{DefaultHasher, Hasher as _},
    time::Duration,
};
use sundog_types::Now;

/// For how many slots an entry is remembered. This is less than the interval between two sends of a transaction
/// ([`crate::RETRY_SLOTS`]): a sender that hears nothing sends the same bytes again, and they must get through.
pub(crate) const DEDUP_SLOTS: u32 = 3;

/// How many keys are remembered: more than a second's worth at 40,000 per second. When full, the oldest is forgotten
/// early, and the bank catches the duplicate.
pub(crate) const ENTRIES_MAX: usize = 65_536;

const _: () = assert!(DEDUP_SLOTS < crate::RETRY_SLOTS);

/// Hash buckets. A full table has eight keys in each.
const BUCKETS: usize = ENTRIES_MAX / 8;

struct Entry {
    key: u64,
    seen_at: Now,
    /// The number of the previous entry in the same bucket.
    previous: u64,
}

/// Remembers for a while which byte strings were seen, by a salted hash, so that senders cannot choose collisions.
///
/// Entries are numbered as they arrive, and each bucket is a chain from its newest entry to older ones. Forgetting the
/// oldest entry therefore touches no chain: a chain ends at the first number that is too old.
pub(crate) struct Deduper {
    lifetime: Duration,
    salted: DefaultHasher,
    entries: VecDeque<Entry>,
    /// The number of the oldest entry. Numbers start at 1.
    oldest: u64,
    /// For each bucket, the number of its newest entry, or 0 if it never had one.
    newest: Vec<u64>,
}

impl Deduper {
    /// An empty deduper, for slots of this duration.
    pub(crate) fn new(slot: Duration, salt: &[u8; 32]) -> Self {
        let mut salted = DefaultHasher::new();
        salted.write(salt);
        Self {
            lifetime: slot * DEDUP_SLOTS,
            salted,
            entries: VecDeque::new(),
            oldest: 1,
            newest: vec![0; BUCKETS],
        }
    }

    pub(crate) fn set_slot_time(&mut self, slot: Duration) {
        self.lifetime = slot * DEDUP_SLOTS;
    }

    /// Records these bytes, and returns whether they were new.
    pub(crate) fn insert(&mut self, now: Now, bytes: &[u8]) -> bool {
        while let Some(entry) = self.entries.front()
            && now.since(entry.seen_at) >= self.lifetime
        {
            self.forget_oldest();
        }

        let mut hasher = self.salted.clone();
        hasher.write(bytes);
        let key = hasher.finish();
        let bucket = key as usize % BUCKETS;

        let mut number = self.newest[bucket];
        while number >= self.oldest {
            let entry = &self.entries[(number - self.oldest) as usize];
            if entry.key == key {
                return false;
            }
            number = entry.previous;
        }

        if self.entries.len() == ENTRIES_MAX {
            self.forget_oldest();
        }
        let number = self.oldest + self.entries.len() as u64;
        let previous = std::mem::replace(&mut self.newest[bucket], number);
        self.entries.push_back(Entry {
            key,
            seen_at: now,
            previous,
        });
        true
    }

    fn forget_oldest(&mut self) {
        self.entries.pop_front();
        self.oldest += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T0: Now = Now { mono_us: 5, unix_ms: 0 };
    const SLOT: Duration = Duration::from_millis(400);

    fn hash(number: usize) -> [u8; 32] {
        let mut hash = [0; 32];
        hash[..8].copy_from_slice(&(number as u64).to_le_bytes());
        hash
    }

    #[test]
    fn a_duplicate_is_detected_until_its_entry_expires() {
        let mut seen = Deduper::new(SLOT, &[3; 32]);
        assert!(seen.insert(T0, &hash(1)));
        assert!(!seen.insert(T0.after(SLOT * DEDUP_SLOTS / 2), &hash(1)));
        assert!(seen.insert(T0.after(SLOT * DEDUP_SLOTS), &hash(1)));
    }

    #[test]
    fn a_full_deduper_evicts_its_oldest_entry() {
        let mut seen = Deduper::new(SLOT, &[3; 32]);
        for number in 0..=ENTRIES_MAX {
            assert!(seen.insert(T0, &hash(number)));
        }
        assert_eq!(seen.entries.len(), ENTRIES_MAX);
        assert!((1..=ENTRIES_MAX).all(|number| !seen.insert(T0, &hash(number))));
        assert!(seen.insert(T0, &hash(0)));
    }
}
