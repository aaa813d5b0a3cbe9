//! A store for tests, in which a writer overtakes a reader at every possible point.

use crate::MemoryStore;
use bytes::Bytes;
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};
use sundog_types::{
    lock,
    store::{Batch, Space, Store, StoreError, Tenants},
};

/// Commits batches between the calls of a read, as a node's storage thread does.
pub struct InterruptedStore {
    store: Arc<MemoryStore>,
    writer: Mutex<Writer>,
}

#[derive(Default)]
struct Writer {
    /// The calls that pass before the first commit.
    calls_to_wait: usize,
    batches_per_call: usize,
    batches: VecDeque<Batch>,
}

impl InterruptedStore {
    /// Makes what `store` holds durable, because a crash returns to it after each read.
    #[must_use]
    pub fn new(store: Arc<MemoryStore>) -> Arc<Self> {
        store.commit(&Batch::default(), true).expect("memory does not fail");
        Arc::new(Self {
            store,
            writer: Mutex::default(),
        })
    }

    /// The batches of a job, which `step` makes until it returns an empty one. The store is left unchanged.
    pub fn plan(&self, first: Batch, mut step: impl FnMut() -> Batch) -> Vec<Batch> {
        let mut batches = Vec::new();
        let mut batch = first;
        while !batch.is_empty() {
            self.store.commit(&batch, false).expect("memory does not fail");
            batches.push(batch);
            batch = step();
        }
        self.store.crash();
        batches
    }

    /// The result of a read that begins after these batches.
    pub fn read_after<T>(&self, batches: &[Batch], read: impl FnOnce() -> T) -> T {
        self.run(batches, 0, usize::MAX, read).0
    }

    /// The results of a read if, before any one of its calls, the writer commits any prefix of `batches`, or begins to
    /// commit one of them before each call.
    pub fn read_during<T>(&self, batches: &[Batch], mut read: impl FnMut() -> T) -> Vec<T> {
        let at_once = (1..=batches.len()).map(|count| (&batches[..count], usize::MAX));
        let mut results = Vec::new();
        for (batches, batches_per_call) in at_once.chain([(batches, 1)]) {
            for calls_to_wait in 0.. {
                let (result, was_interrupted) = self.run(batches, calls_to_wait, batches_per_call, &mut read);
                if !was_interrupted {
                    break;
                }
                results.push(result);
            }
        }
        results
    }

    /// Also returns whether the read lasted until a commit.
    fn run<T>(
        &self,
        batches: &[Batch],
        calls_to_wait: usize,
        batches_per_call: usize,
        read: impl FnOnce() -> T,
    ) -> (T, bool) {
        *lock(&self.writer) = Writer {
            calls_to_wait,
            batches_per_call,
            batches: batches.iter().cloned().collect(),
        };
        let result = read();
        let writer = std::mem::take(&mut *lock(&self.writer));
        self.store.crash();
        (result, writer.batches.len() < batches.len())
    }

    /// The store, once the writer has had its turn.
    fn after_writer(&self) -> Result<&MemoryStore, StoreError> {
        let mut writer = lock(&self.writer);
        if writer.calls_to_wait > 0 {
            writer.calls_to_wait -= 1;
            return Ok(&self.store);
        }
        let count = writer.batches_per_call.min(writer.batches.len());
        for batch in writer.batches.drain(..count) {
            self.store.commit(&batch, false)?;
        }
        Ok(&self.store)
    }
}

type Rows = Result<Vec<(Bytes, Bytes)>, StoreError>;

impl Store for InterruptedStore {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.after_writer()?.get(space, key)
    }

    fn range(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        self.after_writer()?.range(space, from, to, limit)
    }

    fn range_back(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        self.after_writer()?.range_back(space, from, to, limit)
    }

    fn tenants(&self) -> &Tenants {
        self.store.tenants()
    }

    /// No commit is durable, so that it can be undone.
    fn commit(&self, batch: &Batch, _durable: bool) -> Result<(), StoreError> {
        self.after_writer()?.commit(batch, false)
    }
}
