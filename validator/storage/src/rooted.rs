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
    ///
    /// # Errors
    /// If the ledger cannot be read. Nothing is added then.
    pub fn extend(&self, ledger: &Ledger, finalized: Slot, unwritten: &[Slot]) -> Result<(), LedgerError> {
        // The lock is released for the read, so that a slow reader holds up no other.
        let complete_to = self.kept().complete_to;
        if complete_to >= Some(finalized) {
            return Ok(());
        }
        let oldest = finalized.saturating_sub(KEPT_MAX as u64);
        let from = complete_to.map_or(oldest, |to| to.next().max(oldest));
        let mut fresh = read(ledger, from..=finalized, usize::MAX)?;
        fresh.extend(unwritten.iter().filter(|slot| (from..=finalized).contains(slot)));
        // The ledger may have marked some of the unwritten ones in the meantime, so remove duplicates.
        fresh.sort_unstable();
        fresh.dedup();

        let mut kept = self.kept();
        let complete_to = kept.complete_to;
        // If nobody has asked for long, the old slots do not reach the fresh ones.
        if complete_to.is_some_and(|to| to.next() < from) {
            kept.slots.clear();
        }
        // Another reader may have added some of them.
        kept.slots
            .extend(fresh.into_iter().filter(|slot| Some(*slot) > complete_to));
        let surplus = kept.slots.len().saturating_sub(KEPT_MAX);
        kept.slots.drain(..surplus);
        kept.complete_to = complete_to.max(Some(finalized));
        Ok(())
    }

    /// At most `limit` available rooted slots in `range`, ascending, as of the last call of [`Self::extend`]. It
    /// takes several reads, so call it within [`Ledger::read_from`].
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn list(&self, ledger: &Ledger, range: RangeInclusive<Slot>, limit: usize) -> Result<Vec<Slot>, LedgerError> {
        let (start, last) = range.into_inner();
        // Slots that the ledger has cleaned up are still in memory.
        let first = start.max(ledger.first_available()?);
        let kept = self.kept();
        let from = kept.slots.partition_point(|slot| *slot < first);
        let to = kept.slots.partition_point(|slot| *slot <= last);
        let newer: Vec<Slot> = kept.slots.range(from..to.max(from)).take(limit).copied().collect();
        let last_older = kept.slots.front().map_or(Some(last), |oldest| oldest.previous());
        drop(kept);

        let mut found = match last_older {
            Some(last_older) => read(ledger, first..=last_older.min(last), limit)?,
            None => Vec::new(),
        };
        found.extend(newer);
        found.truncate(limit);
        Ok(found)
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
fn read(ledger: &Ledger, range: RangeInclusive<Slot>, limit: usize) -> Result<Vec<Slot>, LedgerError> {
    let (mut first, last) = range.into_inner();
    let mut found = Vec::new();
    while first <= last && found.len() < limit {
        let count = READ_AT_ONCE.min(limit - found.len());
        found.extend(ledger.rooted_slots(first, last, count)?);
        match found.last() {
            Some(newest) if *newest >= first => first = newest.next(),
            _ => break,
        }
    }
    Ok(found)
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
            rooted.extend(&ledger, Slot::new(finalized), &unwritten).unwrap();
            let found = rooted.list(&ledger, Slot::new(range.0)..=Slot::new(range.1.min(finalized)), limit);
            found.unwrap().into_iter().map(Slot::get).collect::<Vec<_>>()
        };
        assert_eq!(list((0, 100), 7, &[], 100), [0, 1, 2, 4, 5, 7]);
        assert_eq!(list((1, 100), 9, &[7, 8, 9], 100), [1, 2, 4, 5, 7, 8, 9]);
        assert_eq!(list((5, 8), 9, &[], 100), [5, 7, 8]);
        assert_eq!(list((0, 9), 9, &[], 3), [0, 1, 2]);
        assert!(list((9, 5), 9, &[], 100).is_empty());
        root(&store, &slots([8, 9, 12]));
        assert_eq!(list((8, 11), 12, &[], 100), [8, 9]);
        assert_eq!(list((8, 20), 12, &[], 100), [8, 9, 12]);
        ledger.clean_up_below(Slot::new(5)).expect("memory does not fail");
        assert_eq!(
            list((0, 20), 12, &[], 100),
            [5, 7, 8, 9, 12],
            "what was purged is not told of"
        );
    }

    #[test]
    fn a_list_has_no_gap_after_a_long_time_without_a_reader() {
        let store = Arc::new(MemoryStore::new());
        let ledger = Ledger::new(Arc::clone(&store) as _);
        let rooted = Rooted::default();
        let last = KEPT_MAX as u64 + 10;
        for chain in [slots([1, 2]), slots([5, last])] {
            root(&store, &chain);
            rooted.extend(&ledger, chain[1], &[]).unwrap();
        }
        let listed = rooted.list(&ledger, Slot::ZERO..=Slot::new(last), 100);
        assert_eq!(listed.unwrap(), slots([1, 2, 5, last]));
    }

    #[test]
    fn memory_keeps_the_newest_and_the_ledger_has_the_rest() {
        let store = Arc::new(MemoryStore::new());
        let ledger = Ledger::new(Arc::clone(&store) as _);
        let last = KEPT_MAX as u64 + 10;
        root(&store, &slots([3, 5, last - 2, last]));
        let rooted = Rooted::default();
        rooted.extend(&ledger, Slot::new(last), &[]).unwrap();
        let list = |first, to, limit| rooted.list(&ledger, Slot::new(first)..=Slot::new(to), limit).unwrap();
        assert_eq!(list(0, last, 100), slots([3, 5, last - 2, last]));
        assert_eq!(list(4, last, 2), slots([5, last - 2]));
        assert_eq!(list(0, 4, 100), slots([3]));
        assert_eq!(rooted.0.lock().expect("no panic").slots.len(), 2);
    }
}
