//! Records the ledger reads of the node's thread.
//!
//! Their results depend on how far the storage thread has got, so a replay must treat them as inputs.

use super::format::{Read, hash};
use bytes::Bytes;
use std::{cell::RefCell, sync::Arc};
use sundog_types::store::{Batch, Space, Store, StoreError, Tenants, Visit};

thread_local! {
    /// The reads of this thread's current round. `None` outside [`track`].
    static ROUND_READS: RefCell<Option<Vec<Read>>> = const { RefCell::new(None) };
}

/// Runs `round`, serving its reads from `known` where possible. Returns `known` plus the reads that reached the store.
pub(crate) fn track(known: Vec<Read>, round: impl FnOnce()) -> Vec<Read> {
    ROUND_READS.set(Some(known));
    round();
    ROUND_READS.take().unwrap_or_default()
}

/// A store that runs each query once per round, and repeats the result for the rest of that round.
pub(crate) struct MemoizingStore(pub Arc<dyn Store>);

type Rows = Result<Vec<(Bytes, Bytes)>, StoreError>;

fn memoized(space: Space, query: &[&[u8]], read: impl FnOnce() -> Rows) -> Rows {
    ROUND_READS.with_borrow_mut(|reads| {
        // Accounts are not recorded, because a bank returns the same ones however many of them are on disk.
        if space == Space::Accounts {
            return read();
        }
        let Some(reads) = reads else { return read() };

        let query_hash = hash(query.iter().copied().chain([space.name().as_bytes()]));
        if let Some((_, rows)) = reads.iter().find(|(known, _)| *known == query_hash) {
            return Ok(rows.clone());
        }

        let rows = read()?;
        reads.push((query_hash, rows.clone()));
        Ok(rows)
    })
}

impl Store for MemoizingStore {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        // A value is recorded as one row with an empty key.
        let read = || {
            let row = self.0.get(space, key)?.map(|value| (Bytes::new(), value));
            Ok(row.into_iter().collect())
        };
        let mut rows = memoized(space, &[b"=", key], read)?;
        Ok(rows.pop().map(|(_, value)| value))
    }

    fn range(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        memoized(space, &[b">", from, b"..", to, &limit.to_le_bytes()], || {
            self.0.range(space, from, to, limit)
        })
    }

    fn range_back(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        memoized(space, &[b"<", from, b"..", to, &limit.to_le_bytes()], || {
            self.0.range_back(space, from, to, limit)
        })
    }

    fn scan(&self, space: Space, each: &mut Visit<'_>) -> Result<(), StoreError> {
        self.0.scan(space, each)
    }

    fn commit(&self, batch: &Batch, durable: bool) -> Result<(), StoreError> {
        self.0.commit(batch, durable)
    }

    fn tenants(&self) -> &Tenants {
        self.0.tenants()
    }

    fn memory_bytes(&self) -> u64 {
        self.0.memory_bytes()
    }
}
