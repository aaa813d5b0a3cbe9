//! The history of an address.

use crate::{Ledger, LedgerError, index::Indexes, keys, keys::Place, results::TransactionReader};
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::cmp::Ordering;
use sundog_types::{
    Pubkey, Signature, Slot,
    executed::ExecutedTransaction,
    store::{Space, Store},
};

/// The most lines in one answer, the same as in Solana's RPC.
pub const HISTORY_LIMIT: usize = 1_000;
/// The most rows that one query reads. Rows of other forks are skipped, and must not keep a reader busy.
pub const HISTORY_SCAN_MAX: usize = 16_384;
/// Rows read at once.
const PAGE_ROWS: usize = 64;

/// Versions 1, 3 and 4 of the Memo program, as in Agave's `extract_memos.rs`.
const MEMO_PROGRAMS: [Pubkey; 3] = [
    Pubkey::from_str_const("Memo1UhkJRfHyvLMcVucJwxXeuD728EqVDDwQDxFMNo"),
    Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr"),
    Pubkey::from_str_const("Memo4c2pN8afCj432Lb7RMVKi9PbQnnW7ewFFaV3oAH"),
];

/// Which part of an address's history to return, by signatures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// Start after this transaction, going back in time. If it is unknown, nothing is found.
    pub before: Option<Signature>,
    /// Stop before this transaction, if it is known.
    pub until: Option<Signature>,
    /// The most lines to return, capped at [`HISTORY_LIMIT`].
    pub limit: usize,
}

/// The direction in which a history is read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    #[default]
    NewestFirst,
    OldestFirst,
}

impl Order {
    /// Which of two places comes first.
    #[must_use]
    pub fn compare(self, one: &Place, other: &Place) -> Ordering {
        match self {
            Self::NewestFirst => other.cmp(one),
            Self::OldestFirst => one.cmp(other),
        }
    }

    /// Reads the next rows between two keys that ascend with time, and narrows the keys to the remaining ones.
    pub(crate) fn read(
        self,
        store: &dyn Store,
        space: Space,
        from: &mut Vec<u8>,
        to: &mut Vec<u8>,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, LedgerError> {
        let rows = match self {
            _ if from >= to => Vec::new(),
            Self::NewestFirst => store.range_back(space, from, to, limit)?,
            Self::OldestFirst => store.range(space, from, to, limit)?,
        };
        match (self, rows.last()) {
            (Self::NewestFirst, Some((last, _))) => *to = last.to_vec(),
            (Self::OldestFirst, Some((last, _))) => *from = [last, &[0][..]].concat(),
            (_, None) => {}
        }
        Ok(rows)
    }
}

/// Which part of an address's history to return, by the places of its transactions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Window {
    /// Only transactions newer than this place.
    pub after: Option<Place>,
    /// Only transactions older than this place.
    pub before: Option<Place>,
    pub order: Order,
    /// The most lines to return, capped at [`HISTORY_LIMIT`].
    pub limit: usize,
}

impl Window {
    /// Whether a place is between its ends.
    #[must_use]
    pub fn contains(&self, place: Place) -> bool {
        Some(place) > self.after && self.before.is_none_or(|before| place < before)
    }
}

/// A line of an address's history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressRecord {
    pub signature: Signature,
    /// The slot of its block.
    pub slot: Slot,
    /// Its position in the block, from 0.
    pub index: u32,
    /// The error, if the transaction failed.
    pub err: Option<TransactionError>,
    /// The text of its memo instructions.
    pub memo: Option<String>,
    /// Its block's time, in seconds since the Unix epoch.
    pub block_time: Option<i64>,
}

impl AddressRecord {
    pub(crate) fn new((slot, index): Place, executed: &ExecutedTransaction, block_time: Option<i64>) -> Self {
        Self {
            signature: executed.signature(),
            slot,
            index,
            err: executed.meta.status.clone().err(),
            memo: memo(&executed.transaction),
            block_time,
        }
    }

    /// Its slot and its position in the block.
    #[must_use]
    pub const fn place(&self) -> Place {
        (self.slot, self.index)
    }
}

impl Ledger {
    /// The transactions that name an address, newest first, from the slots that `on_fork` accepts.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn signatures_for_address(
        &self,
        address: &Pubkey,
        page: &Page,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        let place = |signature: Option<Signature>| match signature {
            Some(signature) => Ok(self
                .transaction_on(&signature, on_fork)?
                .map(|found| (found.slot, found.index))),
            None => Ok::<_, LedgerError>(None),
        };
        let window = Window {
            after: place(page.until)?,
            before: place(page.before)?,
            order: Order::NewestFirst,
            limit: page.limit,
        };
        if page.before.is_some() && window.before.is_none() {
            return Ok(Vec::new());
        }
        self.history(address, &window, on_fork)
    }

    /// The transactions in a window that name an address, from the slots that `on_fork` accepts.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn history(
        &self,
        address: &Pubkey,
        window: &Window,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        if window.order == Order::OldestFirst {
            let (start, _) = window.after.unwrap_or_default();
            return self.read_from(start, |first| self.history_from(first, address, window, on_fork));
        }

        // Here a purge takes lines only from the end, so those that remain need not be read again.
        let mut found = self.history_from(self.available_from()?, address, window, on_fork)?;
        let available_from = self.available_from()?;
        found.retain(|record| record.slot >= available_from);
        Ok(found)
    }

    /// The part of a history in the slots from `first` on.
    fn history_from(
        &self,
        first: Slot,
        address: &Pubkey,
        window: &Window,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        let window = Window {
            after: window.after.max(first.previous().map(|slot| (slot, u32::MAX))),
            limit: window.limit.min(HISTORY_LIMIT),
            ..*window
        };
        let query = Query {
            address,
            window,
            on_fork,
        };
        let mut places = query.indexed(self)?;
        places.extend(query.standalone(self)?);
        places.sort_unstable_by(|one, other| window.order.compare(one, other));
        places.dedup();
        places.truncate(window.limit);

        let mut reader = TransactionReader::new(self);
        let mut found = Vec::<AddressRecord>::new();
        for place in places {
            // The block may have been removed or replaced in the meantime.
            let record = reader.get(place)?;
            let Some(record) = record.filter(|record| record.addresses().any(|named| named == address)) else {
                continue;
            };
            let block_time = match found.last().filter(|last| last.slot == place.0) {
                Some(last) => last.block_time,
                None => self.block_time(place.0)?,
            };
            found.push(AddressRecord::new(place, &record, block_time));
        }
        Ok(found)
    }
}

/// Finds the places of a window.
struct Query<'a> {
    address: &'a Pubkey,
    window: Window,
    on_fork: &'a dyn Fn(Slot) -> bool,
}

impl Query<'_> {
    fn oldest_slot(&self) -> Slot {
        self.window.after.unwrap_or_default().0
    }

    fn newest(&self) -> Place {
        self.window.before.unwrap_or((Slot::new(u64::MAX), 0))
    }

    fn indexed(&self, ledger: &Ledger) -> Result<Vec<Place>, LedgerError> {
        let (mut found, mut blocks) = (Vec::new(), 0);
        let (mut current, mut is_on_fork) = (None, false);
        let slots = self.oldest_slot()..=self.newest().0;
        Indexes { ledger }.visit_address(self.address, slots, self.window.order, &mut |place| {
            if current.replace(place.0) != Some(place.0) {
                is_on_fork = (self.on_fork)(place.0);
                blocks += 1;
            }
            if is_on_fork && self.window.contains(place) {
                found.push(place);
            }
            Ok(found.len() < self.window.limit && blocks <= HISTORY_SCAN_MAX)
        })?;
        Ok(found)
    }

    /// It may find more than the limit, and those of one block are in no particular order.
    fn standalone(&self, ledger: &Ledger) -> Result<Vec<Place>, LedgerError> {
        let Window { order, limit, .. } = self.window;
        let (last_slot, last_index) = self.newest();
        let mut from = keys::address(self.address, self.oldest_slot()).to_vec();
        let mut to = keys::format_3::address(self.address, last_slot, last_index);

        let mut found = Vec::new();
        for _ in 0..HISTORY_SCAN_MAX / PAGE_ROWS {
            let rows = order.read(&*ledger.store, Space::Addresses, &mut from, &mut to, PAGE_ROWS)?;
            for (key, value) in &rows {
                let (slot, indexes) = decode_row(key, value)?;
                if found.len() < limit && (self.on_fork)(slot) {
                    let places = indexes.iter().map(|index| (slot, u32::from_be_bytes(*index)));
                    found.extend(places.filter(|place| self.window.contains(*place)));
                }
            }
            if rows.len() < PAGE_ROWS || found.len() >= limit {
                break;
            }
        }
        Ok(found)
    }
}

/// The slot of a row in the index of addresses, and its positions. Format 3 has a single one, at the end of the key.
fn decode_row<'a>(key: &'a [u8], value: &'a [u8]) -> Result<(Slot, &'a [[u8; 4]]), LedgerError> {
    let (key, index) = key.split_at(key.len().min(40));
    match if index.is_empty() { value } else { index }.as_chunks() {
        (indexes @ [_, ..], []) => Ok((keys::slot_at_end(key, 40)?, indexes)),
        _ => Err(LedgerError::Corrupt {
            what: "an address history entry",
        }),
    }
}

/// The text of a transaction's memo instructions: each one's length in brackets, then the text, joined by semicolons.
fn memo(transaction: &VersionedTransaction) -> Option<String> {
    let keys = transaction.message.static_account_keys();
    let memos = transaction.message.instructions().iter().filter_map(|instruction| {
        let program = keys.get(usize::from(instruction.program_id_index))?;
        MEMO_PROGRAMS.contains(program).then(|| {
            let text = std::str::from_utf8(&instruction.data).unwrap_or("(unparseable)");
            format!("[{}] {text}", instruction.data.len())
        })
    });
    let memos: Vec<String> = memos.collect();
    (!memos.is_empty()).then(|| memos.join("; "))
}
