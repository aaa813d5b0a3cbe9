//! The index of the rooted accounts by program and [`Key`], which lets a search cost what it finds.
//!
//! Its rows are in the store, so it takes no memory however many accounts there are. A block changes rows only where it
//! changes an account's keys, which a transfer does not. Those changes stay with the block, and are written in the same
//! batch as its accounts. Until then, a search adds them to what it reads.
//!
//! A row is only a hint: readers check the account. So a row too many is harmless, and the index can be built while the
//! root moves. A new or imported ledger has no complete index at first, and searches read all accounts until it has.

pub(crate) mod rankings;

use bytes::Bytes;
use solana_account::{AccountSharedData, ReadableAccount as _};
use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicIsize, Ordering},
};
use sundog_types::{
    Hash, Pubkey,
    search::{Key, Search},
    store::{Batch, Space, Store, StoreError},
};

/// Sets the rows apart from the ledger's, which share their space. The row with exactly this key holds the hash of the
/// stored root, if the index is complete.
const PREFIX: [u8; 8] = [0xfe; 8];
const SPACE: Space = Space::Addresses;

/// A term stands for a program and a key. The terms of all sizes begin with the same bytes, which stand for the program.
const TERM_BYTES: usize = 12;
const PROGRAM_BYTES: usize = 8;
const ROW_BYTES: usize = TERM_BYTES + size_of::<Pubkey>();

/// Reading an account by its address costs as much as passing this many in a scan.
const SCAN_ADVANTAGE: usize = 16;
/// A search with no more rows than this never scans.
const ROWS_MIN: usize = 16_384;
/// A build sorts this many rows at a time, in 11 MB, because the store takes neighbors faster.
const SORTED_ROWS: usize = 1 << 18;
/// It commits this many at a time, so that the node's own writes wait only milliseconds.
const COMMITTED_ROWS: usize = 2_048;

/// A term, and then the address of an account that has it.
type Row = [u8; ROW_BYTES];

/// What one block changes in the index.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// In ascending order, each with whether it is added or removed.
    rows: Vec<(Row, bool)>,
    /// The accounts that the block created, less those that it closed.
    growth: isize,
}

impl Changes {
    /// The changes of these writes: each account's address, its state before the block, and its state after it.
    pub(crate) fn of<'a>(
        writes: impl Iterator<Item = (&'a Pubkey, Option<&'a AccountSharedData>, &'a AccountSharedData)>,
    ) -> Self {
        let mut changes = Self::default();
        for (address, before, after) in writes {
            let old_keys = before.map_or([None; 4], Key::all_of);
            let old_program = before.map_or(after.owner(), |before| before.owner());
            let new_keys = Key::all_of(after);
            changes.growth += isize::from(new_keys[0].is_some()) - isize::from(old_keys[0].is_some());

            for (old, new) in old_keys.into_iter().zip(new_keys) {
                if old != new || old_program != after.owner() {
                    changes
                        .rows
                        .extend(old.map(|key| (row(old_program, key, address), false)));
                    changes
                        .rows
                        .extend(new.map(|key| (row(after.owner(), key, address), true)));
                }
            }
        }
        changes.rows.sort_unstable();
        changes
    }

    /// A genesis may have millions of accounts. Its rows are left to [`Builder`], so that a node starts sooner.
    pub(crate) fn of_genesis(accounts: usize) -> Self {
        Self {
            rows: Vec::new(),
            growth: accounts.cast_signed(),
        }
    }

    pub(crate) const fn memory_bytes(&self) -> usize {
        self.rows.len() * size_of::<(Row, bool)>()
    }

    /// The addresses in the added or the removed rows that begin with these bytes.
    fn addresses(&self, start: &[u8], are_added: bool) -> impl Iterator<Item = Pubkey> {
        let first = self.rows.partition_point(|(row, _)| row[..] < *start);
        let found = self.rows[first..]
            .iter()
            .take_while(move |(row, _)| row.starts_with(start));
        found
            .filter(move |(_, is_added)| *is_added == are_added)
            .map(|(row, _)| address_in(row))
    }
}

/// What a node knows about the index in its store.
#[derive(Default)]
pub(crate) struct Index {
    is_complete: AtomicBool,
    /// About how many rooted accounts there are.
    accounts: AtomicIsize,
}

impl Index {
    /// Takes the index over from an earlier run, if that left it complete as of this root.
    pub(crate) fn restore(&self, store: &dyn Store, root: &Hash, accounts: usize) -> Result<(), StoreError> {
        let is_complete = store.get(SPACE, &PREFIX)?.is_some_and(|hash| hash == root.as_ref());
        self.is_complete.store(is_complete, Ordering::Release);
        self.accounts.store(accounts.cast_signed(), Ordering::Relaxed);
        Ok(())
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Acquire)
    }

    /// Counts the accounts of a block that has been rooted.
    pub(crate) fn count(&self, changes: &Changes) {
        self.accounts.fetch_add(changes.growth, Ordering::Relaxed);
    }

    /// Adds the changes of consecutive blocks, oldest first, to the batch that stores the last of them as the root.
    pub(crate) fn put(&self, batch: &mut Batch, blocks: &[Arc<Changes>], root: &Hash) {
        let mut rows: Vec<&(Row, bool)> = blocks.iter().flat_map(|block| &block.rows).collect();
        // The sort is stable, so the changes of a row stay in order.
        rows.sort_by_key(|(row, _)| row);

        for same in rows.chunk_by(|one, other| one.0 == other.0) {
            let (row, is_added) = same[same.len() - 1];
            let was_absent = same[0].1;
            if *is_added {
                batch.put(SPACE, stored(row), Bytes::new());
            } else if !was_absent {
                batch.delete(SPACE, stored(row));
            }
        }
        if self.is_complete() {
            batch.put(SPACE, &PREFIX[..], root.to_bytes().to_vec());
        }
    }

    /// The addresses that a search may find in the store or in these blocks, in ascending order. `None` if it should
    /// read all accounts instead. `later` gives the blocks that the search must undo, and is called after the store was
    /// read, because they may have removed rows from it.
    pub(crate) fn addresses(
        &self,
        store: &dyn Store,
        search: &Search,
        blocks: &[Arc<Changes>],
        later: &dyn Fn() -> Vec<Arc<Changes>>,
    ) -> Result<Option<Vec<Pubkey>>, StoreError> {
        if !self.is_complete() {
            return Ok(None);
        }
        let term = term(&search.program, search.key.unwrap_or(Key::Size(0)));
        let start = if search.key.is_some() {
            &term[..]
        } else {
            &term[..PROGRAM_BYTES]
        };

        let accounts = self.accounts.load(Ordering::Relaxed).max(0).cast_unsigned();
        let limit = ROWS_MIN.max(accounts / SCAN_ADVANTAGE);
        let from = stored(start);
        let to = [&from[..], &[u8::MAX; ROW_BYTES]].concat();
        let keys = store.keys(SPACE, &from, &to, limit + 1)?;
        if keys.len() > limit {
            return Ok(None);
        }

        let rows = keys
            .iter()
            .filter_map(|key| <&Row>::try_from(&key[PREFIX.len()..]).ok());
        let mut addresses: Vec<Pubkey> = rows.map(address_in).collect();
        addresses.extend(blocks.iter().flat_map(|block| block.addresses(start, true)));
        addresses.extend(later().iter().flat_map(|block| block.addresses(start, false)));
        addresses.sort_unstable();
        addresses.dedup();
        Ok(Some(addresses))
    }
}

/// Writes the rows of accounts that no block has added.
pub(crate) struct Builder<'a> {
    store: &'a dyn Store,
    /// Called before each commit. It may wait, and returns whether to go on.
    goes_on: &'a mut dyn FnMut() -> bool,
    rows: Vec<Row>,
}

impl<'a> Builder<'a> {
    pub(crate) fn new(store: &'a dyn Store, goes_on: &'a mut dyn FnMut() -> bool) -> Self {
        Self {
            store,
            goes_on,
            rows: Vec::new(),
        }
    }

    /// Returns whether the build goes on.
    pub(crate) fn add(&mut self, address: &Pubkey, account: &AccountSharedData) -> Result<bool, StoreError> {
        let keys = Key::all_of(account).into_iter().flatten();
        self.rows.extend(keys.map(|key| row(account.owner(), key, address)));
        if self.rows.len() < SORTED_ROWS {
            Ok(true)
        } else {
            self.commit()
        }
    }

    /// Completes the index, once every account was added. The next root then records that in the store.
    pub(crate) fn finish(mut self, index: &Index) -> Result<(), StoreError> {
        if self.commit()? {
            index.is_complete.store(true, Ordering::Release);
        }
        Ok(())
    }

    fn commit(&mut self) -> Result<bool, StoreError> {
        self.rows.sort_unstable();
        for rows in self.rows.chunks(COMMITTED_ROWS) {
            if !(self.goes_on)() {
                return Ok(false);
            }
            let mut batch = Batch::default();
            for row in rows {
                batch.put(SPACE, stored(row), Bytes::new());
            }
            self.store.commit(&batch, false)?;
        }
        self.rows.clear();
        Ok(true)
    }
}

/// Anybody can choose a key, so only a cryptographic hash keeps an account out of the searches of others.
fn term(program: &Pubkey, key: Key) -> [u8; TERM_BYTES] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(program.as_ref());
    match &key {
        Key::Size(_) => &mut hasher,
        Key::Head(head) => hasher.update(b"h").update(head),
        Key::TokenOwner(owner) => hasher.update(b"o").update(owner.as_ref()),
        Key::TokenDelegate(delegate) => hasher.update(b"d").update(delegate.as_ref()),
    };

    let mut term = *hasher.finalize().as_bytes().first_chunk().expect("12 of 32 bytes");
    if let Key::Size(size) = key {
        term[PROGRAM_BYTES..].copy_from_slice(&u32::try_from(size).unwrap_or(u32::MAX).to_be_bytes());
    }
    term
}

fn row(program: &Pubkey, key: Key, address: &Pubkey) -> Row {
    let mut row = [0; ROW_BYTES];
    row[..TERM_BYTES].copy_from_slice(&term(program, key));
    row[TERM_BYTES..].copy_from_slice(address.as_ref());
    row
}

fn address_in(row: &Row) -> Pubkey {
    Pubkey::new_from_array(*row.last_chunk().expect("a row ends with an address"))
}

/// The key of a row in the store.
fn stored(row: &[u8]) -> Vec<u8> {
    [&PREFIX[..], row].concat()
}
