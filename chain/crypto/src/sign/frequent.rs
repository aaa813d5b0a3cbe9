//! Tables for the keys that sign most often: payers, voters and leaders.
//!
//! A table costs what two or three signatures save by it, so a key has to earn one, and only valid signatures count.
//! Keys are divided into sets by their first byte. Each set counts the signatures of its keys and halves the counts at
//! intervals. When a set is full, a key takes the place of another only if it signs far more often: where more keys
//! than places take turns, those that have a table keep it, and the others are verified without.

use crate::{Pubkey, kernel::ed25519::Table};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The most keys with a table: the busy payers and the voters of a loaded cluster. 3.4 KB each, allocated when earned.
pub const TABLES_MAX: usize = SETS * WAYS;
const SETS: usize = 64;
/// The tables of a set: so many that few sets are full while others have room.
const WAYS: usize = 24;
/// The most keys without a table that a set counts. Others wait until halving has brought some counts to zero.
const CANDIDATES_MAX: usize = 64;
/// The count that earns a free place.
const EARNS: u8 = 4;
/// The count that earns the place of another key, on top of twice the count of that key.
const EVICTS: u8 = 10;
/// The signatures of a set from one halving to the next.
const PERIOD: u16 = 256;

#[derive(Debug)]
pub(super) struct Frequent(Box<[Mutex<Set>]>);

#[derive(Debug, Default)]
struct Set {
    kept: Vec<(Count, Arc<Table>)>,
    candidates: Vec<Count>,
    since_halving: u16,
}

/// Keys with the same tag share a count, but never a table.
#[derive(Clone, Copy, Debug)]
struct Count {
    tag: u32,
    signatures: u8,
}

fn tag(key: &Pubkey) -> u32 {
    u32::from_le_bytes(key.as_array().as_chunks().0[1])
}

impl Frequent {
    pub(super) fn new() -> Self {
        Self((0..SETS).map(|_| Mutex::default()).collect())
    }

    pub(super) fn table(&self, key: &Pubkey) -> Option<Arc<Table>> {
        let set = self.set(key);
        set.place(key).map(|at| Arc::clone(&set.kept[at].1))
    }

    /// Counts a valid signature, and builds the key's table if that earns it one.
    pub(super) fn count(&self, key: &Pubkey) {
        let Some(count) = self.set(key).count(key) else { return };
        // No lock is held while it is built.
        if let Some(table) = Table::new(key) {
            self.set(key).keep(count, table);
        }
    }

    pub(super) fn tables(&self) -> usize {
        self.0.iter().map(|set| set.lock().unwrap_or_else(PoisonError::into_inner).kept.len()).sum()
    }

    /// Poisoning can be ignored: no step between two consistent states of a set panics.
    fn set(&self, key: &Pubkey) -> MutexGuard<'_, Set> {
        self.0[usize::from(key.as_array()[0]) % SETS].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Set {
    fn place(&self, key: &Pubkey) -> Option<usize> {
        let tag = tag(key);
        self.kept.iter().position(|(count, table)| count.tag == tag && table.key() == key)
    }

    /// The place that a new table would take from another. `None` while there is room.
    fn weakest(&self) -> Option<usize> {
        (0..self.kept.len()).min_by_key(|at| self.kept[*at].0.signatures).filter(|_| self.kept.len() == WAYS)
    }

    /// Counts a signature, and returns the count if it has just earned a table.
    fn count(&mut self, key: &Pubkey) -> Option<Count> {
        self.since_halving = (self.since_halving + 1) % PERIOD;
        if self.since_halving == 0 {
            let counts = self.kept.iter_mut().map(|(count, _)| count).chain(&mut self.candidates);
            counts.for_each(|count| count.signatures /= 2);
            self.candidates.retain(|count| count.signatures > 0);
        }
        if let Some(at) = self.place(key) {
            self.kept[at].0.signatures = self.kept[at].0.signatures.saturating_add(1);
            return None;
        }
        let tag = tag(key);
        let Some(at) = self.candidates.iter().position(|count| count.tag == tag) else {
            if self.candidates.len() < CANDIDATES_MAX {
                self.candidates.push(Count { tag, signatures: 1 });
            }
            return None;
        };
        self.candidates[at].signatures = self.candidates[at].signatures.saturating_add(1);
        let to_evict = |weakest: usize| self.kept[weakest].0.signatures.saturating_mul(2).saturating_add(EVICTS);
        (self.candidates[at].signatures >= self.weakest().map_or(EARNS, to_evict))
            .then(|| self.candidates.swap_remove(at))
    }

    fn keep(&mut self, count: Count, table: Table) {
        // Another thread may have built it in the meantime.
        if self.place(table.key()).is_none() {
            match self.weakest() {
                Some(at) => self.kept[at] = (count, Arc::new(table)),
                None => self.kept.push((count, Arc::new(table))),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::VerifyingKey, *};
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    /// Keys of one set with one of so many tags. `None` where keys cannot have tables.
    fn keys(set: usize, count: usize, tags: u32) -> Option<Vec<Pubkey>> {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let any = std::iter::repeat_with(|| {
            let mut bytes: [u8; 32] = rng.r#gen();
            bytes[0] = set as u8;
            bytes[4..8].copy_from_slice(&rng.gen_range(0..tags).to_le_bytes());
            Pubkey::new_from_array(bytes)
        });
        let skipped = crate::kernel::skip_without("AVX2", Table::is_possible());
        (!skipped).then(|| any.filter(|key| VerifyingKey::new(key).is_some()).take(count).collect())
    }

    #[test]
    fn a_key_earns_a_table_which_no_other_key_gets() {
        let (frequent, Some(keys)) = (Frequent::new(), keys(0, 2, 1)) else { return };
        for _ in 0..EARNS {
            assert_eq!(frequent.tables(), 0);
            frequent.count(&keys[0]);
        }
        assert!(frequent.table(&keys[0]).is_some() && frequent.table(&keys[1]).is_none());
    }

    #[test]
    fn full_of_tables_it_makes_room_only_for_a_far_busier_key() {
        let frequent = Frequent::new();
        for set in 0..SETS {
            let Some(keys) = keys(set, WAYS + 1, u32::MAX) else { return };
            (0..2 * EARNS).flat_map(|_| &keys).for_each(|key| frequent.count(key));
            assert!(frequent.table(&keys[WAYS]).is_none());
            (0..2 * EVICTS).for_each(|_| frequent.count(&keys[WAYS]));
            assert!(frequent.table(&keys[WAYS]).is_some());
        }
        assert_eq!(frequent.tables(), TABLES_MAX);
    }

    #[test]
    fn more_keys_than_places_seldom_build_a_table_and_give_way_when_they_fall_silent() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        for count in [2 * WAYS, 4 * WAYS, 40 * WAYS] {
            let (frequent, Some(keys)) = (Frequent::new(), keys(0, count + WAYS, u32::MAX)) else { return };
            let mut built = 0;
            for _ in 0..20_000 {
                let key = &keys[rng.gen_range(0..count)];
                let had_none = frequent.table(key).is_none();
                frequent.count(key);
                built += usize::from(had_none && frequent.table(key).is_some());
                assert!(frequent.set(key).candidates.len() <= CANDIDATES_MAX);
            }
            assert!(built < 200, "{built} tables for {count} keys");
            (0..60).flat_map(|_| &keys[count..]).for_each(|key| frequent.count(key));
            assert!(keys[count..].iter().all(|key| frequent.table(key).is_some()));
        }
    }
}
