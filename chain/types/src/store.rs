//! The storage contract: ordered key spaces, atomic batches.
//!
//! `ledger` and `runtime` define what is stored and how it is encoded. The shell implements this trait over a database,
//! the simulator over memory that can lose what was not durable. Reads are plain calls. Writes that must be durable are
//! effects that carry a [`Batch`], and an input acknowledges them.

use bytes::Bytes;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

crate::reasons! {
    /// A family of keys, with its name on disk. Each belongs to one crate, which defines its encoding.
    #[derive(serde::Serialize, serde::Deserialize)]
    pub enum Space {
        /// `ledger`: data shreds of incomplete FEC sets, by slot and index.
        DataShreds = "data_shreds",
        /// `ledger`: the data shreds of complete FEC sets, by slot and set.
        FecSets = "fec_sets",
        /// `ledger`: metadata of slots.
        Slots = "slots",
        /// `ledger`: executed transactions, by slot and position in the block.
        Transactions = "transactions",
        /// `ledger`: where a transaction is, by signature.
        Signatures = "signatures",
        /// `ledger`: which transactions name an account, by address and slot. `runtime`: the index of the accounts.
        Addresses = "addresses",
        /// `runtime`: the rooted accounts, by address.
        Accounts = "accounts",
        /// Single values: the rooted bank's fields, the last led slot, the genesis hash.
        Singles = "singles",
    }
}

/// One change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// Set a key.
    Put(Space, Bytes, Bytes),
    /// Remove a key. Removing a key that does not exist is not an error.
    Delete(Space, Bytes),
}

/// Changes that take effect together or not at all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    /// The changes in order; a later change of the same key wins.
    pub writes: Vec<Write>,
}

impl Batch {
    /// Adds a change that sets `key` in `space`.
    pub fn put(&mut self, space: Space, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.writes.push(Write::Put(space, key.into(), value.into()));
    }

    /// Adds a change that removes `key` from `space`.
    pub fn delete(&mut self, space: Space, key: impl Into<Bytes>) {
        self.writes.push(Write::Delete(space, key.into()));
    }

    /// Whether it changes nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }
}

/// A failure of the storage below the contract.
#[derive(Debug, thiserror::Error)]
#[error(
    "storage failed: {0}; check the disk's free space and permissions, and restart the node, which will report any \
     damage"
)]
pub struct StoreError(pub String);

/// The nodes of one process that have used a store's accounts. A change of identity starts a new node on the same store,
/// while readers still hold the old node's banks.
#[derive(Debug, Default)]
pub struct Tenants(Arc<TenantNumbers>);

#[derive(Debug, Default)]
struct TenantNumbers {
    issued: AtomicU64,
    /// The newest tenant that has begun to write.
    writer: AtomicU64,
}

/// One of the [`Tenants`].
#[derive(Debug)]
pub struct Tenant {
    all: Arc<TenantNumbers>,
    number: u64,
}

impl Tenants {
    /// A tenant that is newer than all others.
    #[must_use]
    pub fn add(&self) -> Tenant {
        Tenant {
            all: Arc::clone(&self.0),
            number: self.0.issued.fetch_add(1, Ordering::SeqCst),
        }
    }
}

impl Tenant {
    /// Supersedes all older tenants. Call it before accounts are written.
    pub fn begin_writing(&self) {
        self.all.writer.fetch_max(self.number, Ordering::SeqCst);
    }

    /// Whether a newer tenant may have changed the accounts. Ask after reading them.
    #[must_use]
    #[inline]
    pub fn is_superseded(&self) -> bool {
        self.all.writer.load(Ordering::SeqCst) > self.number
    }
}

/// Takes a key and its value, and says whether to go on.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> bool + 'a;

/// Ordered key spaces that can be read from any thread.
pub trait Store: Send + Sync {
    /// The value of `key`, if it is set.
    ///
    /// # Errors
    /// If the storage below fails.
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// At most `limit` pairs with `from <= key < to`, in ascending order of keys.
    ///
    /// # Errors
    /// If the storage below fails.
    fn range(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<(Bytes, Bytes)>, StoreError>;

    /// At most `limit` pairs with `from <= key < to`, in descending order of keys.
    ///
    /// # Errors
    /// If the storage below fails.
    fn range_back(&self, space: Space, from: &[u8], to: &[u8], limit: usize)
    -> Result<Vec<(Bytes, Bytes)>, StoreError>;

    /// The keys that [`Self::range`] would return. A store may find them without reading the values.
    ///
    /// # Errors
    /// If the storage below fails.
    fn keys(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<Bytes>, StoreError> {
        Ok(self
            .range(space, from, to, limit)?
            .into_iter()
            .map(|(key, _)| key)
            .collect())
    }

    /// Calls `each` with every key and value of a space in ascending order of keys, until it returns `false`.
    ///
    /// # Errors
    /// If the storage below fails.
    fn scan(&self, space: Space, each: &mut Visit<'_>) -> Result<(), StoreError> {
        let mut from = Vec::new();
        loop {
            // Few at a time, since a value may have 10 MiB.
            let page = self.range(space, &from, &[0xff; 128], 8)?;
            let Some((last, _)) = page.last().filter(|_| page.iter().all(|(key, value)| each(key, value))) else {
                return Ok(());
            };
            from = [last, &[0][..]].concat();
        }
    }

    /// Applies a batch. It is visible to reads when the call returns and, if `durable` is set, also on disk.
    ///
    /// # Errors
    /// If the storage below fails; then no part of the batch is visible.
    fn commit(&self, batch: &Batch, durable: bool) -> Result<(), StoreError>;

    /// Who uses its accounts. A store that wraps another returns those of the other.
    fn tenants(&self) -> &Tenants;

    /// The memory of its write buffers and caches; 0 if that is not known.
    fn memory_bytes(&self) -> u64 {
        0
    }
}
