//! The rooted accounts: the state that all forks share, kept in a store behind a bounded cache.
//!
//! The store may lag behind the root. Changes since then are kept here until they are written.

use crate::{
    index::{self, Index, rankings::Rankings},
    layers::{ENTRY_BYTES, Layer, Seeded},
    overlay::Overlay,
    retained::Retained,
    undo::{Base, Expired, UNDO_BYTES_MAX, UndoLog},
};
use bytes::{BufMut, Bytes, BytesMut};
use indexmap::IndexMap;
use solana_account::{Account, AccountSharedData, ReadableAccount};
use solana_sdk_ids::sysvar;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, RwLock},
};
use sundog_types::{
    Hash, Pubkey, lock,
    search::Search,
    store::{Batch, Space, Store, StoreError, Tenant},
};

pub(crate) use crate::layers::Stored;

/// The capacity of the account cache: enough for a localnet's programs and about 150,000 busy accounts. When it is
/// full, accounts that were not used recently are evicted.
pub(crate) const CACHE_BYTES_MAX: usize = 64 << 20;

/// The rows of a batch share buffers of this size. They are small because a row that a store keeps pins its buffer.
const ROW_BUFFER_BYTES: usize = 16 << 10;
/// The fields in front of an account's data in the store.
const HEAD_BYTES: usize = 57;

/// The accounts as of the root, for all banks. Readers on any thread may use it.
///
/// They follow the newest root, and for a moment the one that is being written. A [`crate::Bank`] reads them as of its own.
pub struct RootedAccounts {
    store: Arc<dyn Store>,
    pub(crate) tenant: Tenant,
    cache: RwLock<Cache>,
    capacity: usize,
    pub(crate) index: Index,
    rankings: Mutex<Rankings>,
    pub(crate) undo: UndoLog,
    /// Kept here because this is what all banks of a node share.
    pub(crate) retained: Retained,
}

type Kept = IndexMap<Pubkey, Option<Stored>, Seeded>;
type Changes = IndexMap<Pubkey, Stored, Seeded>;

/// The cache has two generations. An account found in the old one moves to the young one. When the young one exceeds
/// half of the capacity, the old one is dropped and the young one takes its place.
#[derive(Default)]
struct Cache {
    young: Kept,
    old: Kept,
    young_bytes: usize,
    old_bytes: usize,
    /// The hash seed for the next young generation.
    seed: Seeded,
    /// Counts changes of the root, so that a value read from the store before a change is not cached after it.
    generation: u64,
    unwritten: Unwritten,
}

/// What the store does not have yet: the changes of a few blocks, since whoever moves the root writes them in time.
#[derive(Default)]
struct Unwritten {
    /// Accounts as of the root. One without lamports has been deleted.
    accounts: Arc<Changes>,
    /// The slots whose transaction statuses are in the store.
    statuses: BTreeSet<u64>,
    /// What those blocks change in the index, oldest first.
    index: Vec<Arc<index::Changes>>,
}

impl RootedAccounts {
    /// Reads from `store`, with a cache of `CACHE_BYTES_MAX`.
    #[must_use]
    pub fn new(store: Arc<dyn Store>) -> Self {
        Self::with_capacity(store, CACHE_BYTES_MAX)
    }

    /// Reads from `store`, with a cache of `capacity` bytes.
    #[must_use]
    pub fn with_capacity(store: Arc<dyn Store>, capacity: usize) -> Self {
        Self {
            tenant: store.tenants().add(),
            store,
            cache: RwLock::default(),
            capacity,
            index: Index::default(),
            rankings: Mutex::default(),
            undo: UndoLog::new(UNDO_BYTES_MAX),
            retained: Retained::default(),
        }
    }

    /// Keeps `capacity` bytes for banks that the root has passed, instead of [`UNDO_BYTES_MAX`].
    #[cfg(test)]
    pub(crate) fn with_undo_capacity(self, capacity: usize) -> Self {
        Self {
            undo: UndoLog::new(capacity),
            ..self
        }
    }

    /// The underlying store.
    #[must_use]
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.store
    }

    /// An account as of the root.
    ///
    /// # Panics
    /// If the storage fails, since a bank cannot continue without its accounts.
    #[must_use]
    pub fn get(&self, key: &Pubkey) -> Option<Stored> {
        let (generation, known) = {
            let cache = self.cache.read().expect("no panic while the cache is locked");
            if let Some(found) = cache.young.get(key) {
                return found.clone();
            }
            let unwritten = || cache.unwritten.accounts.get(key).map(live);
            (cache.generation, cache.old.get(key).cloned().or_else(unwritten))
        };
        let is_from_store = known.is_none();
        let found = known.unwrap_or_else(|| {
            let value = expect_store(self.store.get(Space::Accounts, key.as_ref()))?;
            Some(decode(&value).expect("only this module writes accounts"))
        });
        if is_from_store && self.tenant.is_superseded() {
            return stand_in(found);
        }
        let mut cache = self.cache.write().expect("no panic while the cache is locked");
        if cache.generation == generation {
            cache.insert(*key, found.clone(), self.capacity);
        }
        found
    }

    /// An account as of the root that a bank builds on.
    pub(crate) fn get_as_of(&self, base: &Base, key: &Pubkey) -> Option<Stored> {
        match self.undo.undo(base, key, self.get(key)) {
            Ok(found) => found,
            Err(Expired) => stand_in(self.get(key)),
        }
    }

    /// Whether what a bank has read may be wrong. That never changes back.
    pub(crate) fn has_expired(&self, base: &Base) -> bool {
        // The undo log knows nothing of another tenant's blocks.
        self.tenant.is_superseded() || self.undo.has_expired(base)
    }

    /// The blocks that a bank has to undo, oldest first. None if it has expired, since no result counts then.
    pub(crate) fn blocks_after(&self, base: &Base) -> Vec<Arc<Layer>> {
        self.undo.cursor(base).advance().unwrap_or_default()
    }

    /// Whether searches use the index. Until they do, they read all accounts.
    #[must_use]
    pub fn has_index(&self) -> bool {
        self.index.is_complete()
    }

    /// Completes the index in the store, while the node runs. `goes_on` is called every few milliseconds; it may wait, and
    /// returns `false` to abandon the build. Some bank must have been rooted, so that the genesis accounts are here.
    ///
    /// # Errors
    /// If the store fails.
    pub fn build_index(&self, goes_on: &mut dyn FnMut() -> bool) -> Result<(), StoreError> {
        let mut builder = index::Builder::new(&*self.store, goes_on);
        let mut added = Ok(true);
        self.scan(&mut |address, (account, _)| {
            added = builder.add(&address, &account);
            matches!(added, Ok(true))
        })?;
        if added? && !self.tenant.is_superseded() {
            builder.finish(&self.index)?;
        }
        Ok(())
    }

    /// The largest of them.
    pub(crate) fn rankings(&self) -> MutexGuard<'_, Rankings> {
        lock(&self.rankings)
    }

    /// The addresses that a search may find among them or in the layers `above`, in ascending order. `None` if it should
    /// read all accounts instead. Without a `base`, it searches the newest root.
    pub(crate) fn addresses(&self, search: &Search, above: &[Arc<Layer>], base: Option<&Base>) -> Option<Vec<Pubkey>> {
        // Changes move from the layers to the unwritten ones and on to the store. Read in that order, none is missed.
        let unwritten = self.unwritten_index(above);
        let later = || {
            let blocks = base.map(|base| self.blocks_after(base)).unwrap_or_default();
            blocks.iter().map(|block| Arc::clone(&block.index)).collect()
        };
        expect_store(self.index.addresses(&*self.store, search, &unwritten, &later))
    }

    /// Adds the index's changes to the batch that stores a new root.
    pub(crate) fn put_index(&self, batch: &mut Batch, above: &[Arc<Layer>], root: &Hash) {
        self.index.put(batch, &self.unwritten_index(above), root);
    }

    /// The changes of the index that the store does not have, oldest first. `above` has the newest layer first.
    fn unwritten_index(&self, above: &[Arc<Layer>]) -> Vec<Arc<index::Changes>> {
        let cache = self.cache.read().expect("no panic while the cache is locked");
        let unrooted = above.iter().rev().map(|layer| &layer.index);
        cache.unwritten.index.iter().chain(unrooted).cloned().collect()
    }

    /// Applies the layers of a new root, newest first in the list. `seed` must not have been known before the root was.
    pub(crate) fn rooted(&self, seed: Seeded, layers: &[Arc<Layer>]) {
        let mut cache = self.cache.write().expect("no panic while the cache is locked");
        cache.generation += 1;
        cache.seed = seed;
        let mut unwritten = Arc::unwrap_or_clone(std::mem::take(&mut cache.unwritten.accounts));
        for layer in layers.iter().rev() {
            for (key, account, slot) in layer.writes() {
                let stored = (account.clone(), slot);
                let old = cache.old.swap_remove(key);
                cache.old_bytes -= old.as_ref().map_or(0, size);
                cache.insert(*key, live(&stored), self.capacity);
                unwritten.insert(*key, stored);
            }
            cache.unwritten.index.push(Arc::clone(&layer.index));
            self.index.count(&layer.index);
        }
        cache.unwritten.accounts = Arc::new(unwritten);
        drop(cache);

        // This comes last, so a ranking that starts too late for it finds these accounts in its scan.
        self.rankings().follow(layers.iter().flat_map(|layer| &layer.accounts));
    }

    /// Call when the store has all accounts as of the root, and the transaction statuses of these slots.
    pub(crate) fn written(&self, statuses: BTreeSet<u64>) {
        let mut cache = self.cache.write().expect("no panic while the cache is locked");
        let none = Unwritten {
            accounts: Arc::new(Changes::with_hasher(cache.seed)),
            statuses,
            index: Vec::new(),
        };
        let written = std::mem::replace(&mut cache.unwritten, none);
        // Readers need not wait for the memory to be freed.
        drop(cache);
        drop(written);
    }

    /// The root's accounts that are not in the store yet, and the slots whose transaction statuses are.
    pub(crate) fn unwritten(&self) -> (Arc<Changes>, BTreeSet<u64>) {
        let cache = self.cache.read().expect("no panic while the cache is locked");
        (Arc::clone(&cache.unwritten.accounts), cache.unwritten.statuses.clone())
    }

    /// Calls `each` for every account, by address, until it returns `false`. If the root moves meanwhile, each account is
    /// as of some root since the call.
    pub(crate) fn scan(&self, each: &mut dyn FnMut(Pubkey, Stored) -> bool) -> Result<(), StoreError> {
        let overlay = Overlay::new(BTreeMap::new(), None, &self.unwritten().0);
        self.scan_under(overlay, each)
    }

    /// The same as of a bank, which has made the changes `above` its base. It ends early if the bank expires.
    pub(crate) fn scan_as_of(
        &self,
        base: &Base,
        above: BTreeMap<Pubkey, Stored>,
        each: &mut dyn FnMut(Pubkey, Stored) -> bool,
    ) -> Result<(), StoreError> {
        let overlay = Overlay::new(above, Some(self.undo.cursor(base)), &self.unwritten().0);
        self.scan_under(overlay, each)
    }

    fn scan_under(
        &self,
        mut overlay: Overlay<'_>,
        each: &mut dyn FnMut(Pubkey, Stored) -> bool,
    ) -> Result<(), StoreError> {
        let mut tell = |key: Pubkey, stored: Stored| stored.0.lamports() == 0 || each(key, stored);
        let mut take = |key: &[u8], value: &[u8]| {
            let key = Pubkey::try_from(key).map_err(|_| no_account())?;
            if self.tenant.is_superseded() || !overlay.visit_below(Some(key), &mut tell) {
                return Ok(false);
            }
            let stored = overlay.take(key).or_else(|| decode(value));
            Ok(tell(key, stored.ok_or_else(no_account)?))
        };

        let mut goes_on: Result<bool, StoreError> = Ok(true);
        self.store.scan(Space::Accounts, &mut |key, value| {
            goes_on = take(key, value);
            matches!(goes_on, Ok(true))
        })?;
        if goes_on? && !self.tenant.is_superseded() {
            overlay.visit_below(None, &mut tell);
        }
        Ok(())
    }

    /// Bytes of the accounts that the store does not have yet.
    pub(crate) fn unwritten_bytes(&self) -> usize {
        self.unwritten()
            .0
            .values()
            .map(|(account, _)| ENTRY_BYTES + account.data().len())
            .sum()
    }

    /// Bytes of account data in the cache.
    #[must_use]
    pub(crate) fn cached_bytes(&self) -> usize {
        let cache = self.cache.read().expect("no panic while the cache is locked");
        cache.young_bytes + cache.old_bytes
    }
}

impl Cache {
    fn insert(&mut self, key: Pubkey, value: Option<Stored>, capacity: usize) {
        self.young_bytes += size(&value);
        let before = self.young.insert(key, value);
        self.young_bytes -= before.as_ref().map_or(0, size);
        if self.young_bytes > capacity / 2 {
            self.old = std::mem::replace(&mut self.young, Kept::with_hasher(self.seed));
            self.old_bytes = std::mem::take(&mut self.young_bytes);
        }
    }
}

/// The accounts in the store by address, so many at a time.
pub(crate) fn pages(
    store: &dyn Store,
    size: usize,
) -> impl Iterator<Item = Result<Vec<(Bytes, Bytes)>, StoreError>> + '_ {
    let mut from = Some(Vec::new());
    std::iter::from_fn(move || {
        let page = store.range(Space::Accounts, &from.take()?, &[0xff; 33], size);
        let last = page
            .as_ref()
            .ok()
            .filter(|page| page.len() == size)
            .and_then(|page| page.last());
        from = last.map(|(key, _)| [key, &[0][..]].concat());
        Some(page)
    })
}

/// The error for a malformed account. Only this module writes accounts, so there should be none.
fn no_account() -> StoreError {
    StoreError("an account does not decode".into())
}

/// What an expired bank gets in place of an account that may be too new. [`crate::Bank::read`] discards whatever is made
/// of it. Until then, the code relies on the sysvars to exist, and the SVM would search for ever for a program that was
/// deployed in a later slot.
fn stand_in(newest: Option<Stored>) -> Option<Stored> {
    newest.filter(|(account, _)| sysvar::check_id(account.owner()))
}

/// The account if it exists. One without lamports does not.
fn live(stored: &Stored) -> Option<Stored> {
    (stored.0.lamports() > 0).then(|| stored.clone())
}

fn size(value: &Option<Stored>) -> usize {
    ENTRY_BYTES + value.as_ref().map_or(0, |(account, _)| account.data().len())
}

/// # Panics
/// If the storage failed.
pub(crate) fn expect_store<T>(result: Result<T, StoreError>) -> T {
    result.unwrap_or_else(|error| panic!("{error}"))
}

/// Adds the changes of accounts to a batch. An account without lamports is deleted.
pub(crate) fn put_all<'a>(
    batch: &mut Batch,
    changes: impl IntoIterator<Item = (&'a Pubkey, &'a AccountSharedData, u64)>,
) {
    let mut buffer = BytesMut::new();
    for (key, account, slot) in changes {
        let length = size_of::<Pubkey>() + HEAD_BYTES + account.data().len();
        if buffer.capacity() < length {
            buffer = BytesMut::with_capacity(length.max(ROW_BUFFER_BYTES));
        }
        buffer.put_slice(key.as_ref());
        let key = buffer.split().freeze();
        if account.lamports() == 0 {
            batch.delete(Space::Accounts, key);
        } else {
            encode_into(&mut buffer, account, slot);
            batch.put(Space::Accounts, key, buffer.split().freeze());
        }
    }
}

/// Whether the store has an account as of this slot or a later one. While a snapshot is read, it may have no lamports.
pub(crate) fn has_newer(store: &dyn Store, key: &Pubkey, slot: u64) -> Result<bool, StoreError> {
    let stored = store.get(Space::Accounts, key.as_ref())?;
    Ok(stored
        .and_then(|bytes| decode(&bytes))
        .is_some_and(|(_, stored)| stored >= slot))
}

pub(crate) fn encode(account: &AccountSharedData, slot: u64) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEAD_BYTES + account.data().len());
    encode_into(&mut bytes, account, slot);
    bytes
}

/// Slot, lamports, rent epoch (u64 each, little-endian), executable (u8), owner, data.
fn encode_into(bytes: &mut impl BufMut, account: &AccountSharedData, slot: u64) {
    bytes.put_u64_le(slot);
    bytes.put_u64_le(account.lamports());
    bytes.put_u64_le(account.rent_epoch());
    bytes.put_u8(account.executable().into());
    bytes.put_slice(account.owner().as_ref());
    bytes.put_slice(account.data());
}

pub(crate) fn decode(bytes: &[u8]) -> Option<Stored> {
    let number = |at: usize| Some(u64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
    let account = Account {
        lamports: number(8)?,
        rent_epoch: number(16)?,
        executable: *bytes.get(24)? != 0,
        owner: Pubkey::try_from(bytes.get(25..HEAD_BYTES)?).ok()?,
        data: bytes.get(HEAD_BYTES..)?.to_vec(),
    };
    Some((account.into(), number(0)?))
}
