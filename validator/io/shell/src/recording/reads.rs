//! What the node's own thread reads of its ledger. That depends on how far the storage thread has come, so it is an input.

use super::format::{Read, hash};
use bytes::Bytes;
use std::{cell::RefCell, sync::Arc};
use sundog_types::store::{Batch, Space, Store, StoreError, Visit};

thread_local! {
    /// The reads of the round that this thread is in.
    static ROUND: RefCell<Option<Vec<Read>>> = const { RefCell::new(None) };
}

/// Runs a round in which these reads are known. Returns them with those that it added.
pub(crate) fn during(known: Vec<Read>, round: impl FnOnce()) -> Vec<Read> {
    ROUND.set(Some(known));
    round();
    ROUND.take().unwrap_or_default()
}

/// A store that answers each question of a round once, and from then on the same.
pub(crate) struct Remembering(pub Arc<dyn Store>);

type Rows = Result<Vec<(Bytes, Bytes)>, StoreError>;

fn once(space: Space, question: &[&[u8]], read: impl FnOnce() -> Rows) -> Rows {
    // A bank hides how much of it is on disk.
    ROUND.with_borrow_mut(|reads| {
        let Some(reads) = reads.as_mut().filter(|_| space != Space::Accounts) else {
            return read();
        };
        let question = hash(question.iter().copied().chain([space.name().as_bytes()]));
        match reads.iter().find(|(known, _)| *known == question) {
            Some((_, rows)) => Ok(rows.clone()),
            None => read().inspect(|rows| reads.push((question, rows.clone()))),
        }
    })
}

impl Store for Remembering {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let read = || {
            Ok(self
                .0
                .get(space, key)?
                .map(|value| (Bytes::new(), value))
                .into_iter()
                .collect())
        };
        Ok(once(space, &[b"=", key], read)?.pop().map(|(_, value)| value))
    }

    fn range(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        once(space, &[b">", from, b"..", to, &limit.to_le_bytes()], || {
            self.0.range(space, from, to, limit)
        })
    }

    fn range_back(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        once(space, &[b"<", from, b"..", to, &limit.to_le_bytes()], || {
            self.0.range_back(space, from, to, limit)
        })
    }

    fn scan(&self, space: Space, each: &mut Visit<'_>) -> Result<(), StoreError> {
        self.0.scan(space, each)
    }

    fn commit(&self, batch: &Batch, durable: bool) -> Result<(), StoreError> {
        self.0.commit(batch, durable)
    }

    fn memory_bytes(&self) -> u64 {
        self.0.memory_bytes()
    }
}
