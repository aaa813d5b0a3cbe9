//! The newest rooted slots, kept in memory, because clients that list blocks ask for the same rows of the ledger again
//! and again.

use std::{
    collections::VecDeque,
    ops::RangeInclusive,
    sync::{Mutex, MutexGuard},
};
use sundog_ledger::{Ledger, LedgerError};
use sundog_types::{Slot, lock};

/// Rooted slots that are kept: as many as the RPC lists at once, in 4 MB.
pub(crate) const KEPT_MAX: usize = 500_001;
/// Rows of the ledger that are read at once.
const READ_AT_ONCE: usize = 4_096;

/// The newest rooted slots. Older ones are read from the ledger when they are asked for.
#[derive(Default)]
pub struct Rooted(Mutex<Kept>);

#[derive(Default)]
struct Kept {
    slots: VecDeque<Slot>,
    /// No rooted slot from the first of `slots` to this one is missing.
    complete_to: Option<Slot>,
}

impl Rooted {
    /// Adds the slots that were rooted since the last call, up to `finalized`. The ledger has not marked those in
    /// `unwritten` yet.
    pub fn extend(&self, ledger: &Ledger, finalized: Slot, unwritten: &[Slot]) {
        let mut kept = self.kept();
        if kept.complete_to.is_some_and(|to| to >= finalized) {
            return;
        }
        let oldest = Slot::new(finalized.get().saturating_sub(KEPT_MAX as u64));
        let from = kept.complete_to.map_or(oldest, |to| to.next().max(oldest));
        let mut fresh = read(ledger, from..=finalized, KEPT_MAX);
        fresh.extend(unwritten.iter().filter(|slot| (from..=finalized).contains(slot)));
        // The ledger may have marked some of the unwritten ones in the meantime, so remove duplicates.
        fresh.sort_unstable();
        fresh.dedup();
        kept.slots.extend(fresh);
        let surplus = kept.slots.len().saturating_sub(KEPT_MAX);
        kept.slots.drain(..surplus);
        kept.complete_to = Some(finalized);
    }

    /// At most `limit` rooted slots in `range`, ascending, as of the last call of [`Self::extend`].
    #[must_use]
    pub fn list(&self, ledger: &Ledger, range: RangeInclusive<Slot>, limit: usize) -> Vec<Slot> {
        // Slots that the ledger has purged are still in memory.
        let first = readable(ledger.lowest_slot())
            .flatten()
            .unwrap_or_default()
            .max(*range.start());
        let kept = self.kept();
        let from = kept.slots.partition_point(|slot| *slot < first);
        let to = kept.slots.partition_point(|slot| slot <= range.end());
        let newer: Vec<Slot> = kept.slots.range(from..to.max(from)).take(limit).copied().collect();
        let oldest = kept.slots.front().copied();
        drop(kept);
        let older = oldest
            .map_or(Some(*range.end()), Slot::previous)
            .filter(|last| first <= *last);
        let mut found = older.map_or_else(Vec::new, |last| read(ledger, first..=last.min(*range.end()), limit));
        found.extend(newer);
        found.truncate(limit);
        found
    }

    fn kept(&self) -> MutexGuard<'_, Kept> {
        lock(&self.0)
    }
}

/// Logs a failed read, and treats what could not be read as absent.
pub fn readable<T>(read: Result<T, LedgerError>) -> Option<T> {
    read.inspect_err(|error| tracing::error!(%error, "the ledger cannot be read"))
        .ok()
}

/// At most `limit` rooted slots of the ledger, ascending.
fn read(ledger: &Ledger, range: RangeInclusive<Slot>, limit: usize) -> Vec<Slot> {
    let (mut first, last) = range.into_inner();
    let mut found = Vec::new();
    while first <= last && found.len() < limit {
        let count = READ_AT_ONCE.min(limit - found.len());
        found.extend(readable(ledger.rooted_slots(first, last, count)).unwrap_or_default());
        match found.last() {
            Some(newest) if *newest >= first => first = newest.next(),
            _ => break,
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use sundog_ledger::{MemoryStore, SlotMeta, put_meta, set_root};
    use sundog_types::store::{Batch, Store as _};

    fn slots(numbers: impl IntoIterator<Item = u64>) -> Vec<Slot> {
        numbers.into_iter().map(Slot::new).collect()
    }

    fn root(store: &MemoryStore, numbers: &[Slot]) {
        let mut batch = Batch::default();
        numbers
            .iter()
            .for_each(|slot| put_meta(&mut batch, *slot, &SlotMeta::default()));
        set_root(&mut batch, *numbers.last().expect("some"), numbers);
        store.commit(&batch, true).expect("memory does not fail");
    }

    #[test]
    fn rooted_slots_are_listed_as_they_come_whether_written_or_not() {
        let store = Arc::new(MemoryStore::new());
        let ledger = Ledger::new(Arc::clone(&store) as _);
        root(&store, &slots([0, 1, 2, 4, 5, 7]));
        let rooted = Rooted::default();
        let list = |range: (u64, u64), finalized: u64, unwritten: &[u64], limit| {
            let unwritten = slots(unwritten.iter().copied());
            rooted.extend(&ledger, Slot::new(finalized), &unwritten);
            let found = rooted.list(&ledger, Slot::new(range.0)..=Slot::new(range.1.min(finalized)), limit);
            found.into_iter().map(Slot::get).collect::<Vec<_>>()
        };
        assert_eq!(list((0, 100), 7, &[], 100), [0, 1, 2, 4, 5, 7]);
        assert_eq!(list((1, 100), 9, &[7, 8, 9], 100), [1, 2, 4, 5, 7, 8, 9]);
        assert_eq!(list((5, 8), 9, &[], 100), [5, 7, 8]);
        assert_eq!(list((0, 9), 9, &[], 3), [0, 1, 2]);
        assert!(list((9, 5), 9, &[], 100).is_empty());
        root(&store, &slots([8, 9, 12]));
        assert_eq!(list((8, 11), 12, &[], 100), [8, 9]);
        assert_eq!(list((8, 20), 12, &[], 100), [8, 9, 12]);
        let purge = ledger.purge(Slot::new(5), 1_000).expect("memory does not fail");
        store.commit(&purge, true).expect("memory does not fail");
        assert_eq!(
            list((0, 20), 12, &[], 100),
            [5, 7, 8, 9, 12],
            "what was purged is not told of"
        );
    }

    #[test]
    fn memory_keeps_the_newest_and_the_ledger_has_the_rest() {
        let store = Arc::new(MemoryStore::new());
        let ledger = Ledger::new(Arc::clone(&store) as _);
        let last = KEPT_MAX as u64 + 10;
        root(&store, &slots([3, 5, last - 2, last]));
        let rooted = Rooted::default();
        rooted.extend(&ledger, Slot::new(last), &[]);
        let list = |first, to, limit| rooted.list(&ledger, Slot::new(first)..=Slot::new(to), limit);
        assert_eq!(list(0, last, 100), slots([3, 5, last - 2, last]));
        assert_eq!(list(4, last, 2), slots([5, last - 2]));
        assert_eq!(list(0, 4, 100), slots([3]));
        assert_eq!(rooted.0.lock().expect("no panic").slots.len(), 2);
    }
}
