//! The history of an address.

use crate::{Ledger, LedgerError, SlotMeta, index::Indexes, keys, keys::Place, results::TransactionReader};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use sundog_types::{Pubkey, Signature, Slot, store::Space};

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

/// Which part of an address's history to return.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// Start after this transaction, going back in time. If it is unknown, nothing is found.
    pub before: Option<Signature>,
    /// Stop before this transaction, if it is known.
    pub until: Option<Signature>,
    /// The most lines to return, capped at [`HISTORY_LIMIT`].
    pub limit: usize,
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
        self.address_records(address, self.places_of(address, page, on_fork)?)
    }

    /// The same from before a slot and an index in its block, where there need not be a transaction.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn signatures_before(
        &self,
        address: &Pubkey,
        before: (Slot, u32),
        limit: usize,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        let query = Query {
            address,
            before,
            until: None,
            limit: limit.min(HISTORY_LIMIT),
            on_fork,
        };
        self.address_records(address, query.places(self)?)
    }

    fn address_records(&self, address: &Pubkey, places: Vec<Place>) -> Result<Vec<AddressRecord>, LedgerError> {
        let (mut found, mut reader) = (Vec::<AddressRecord>::new(), TransactionReader::new(self));
        for (slot, index) in places {
            // The block may have been removed or replaced in the meantime.
            let record = reader.get((slot, index))?;
            let Some(record) = record.filter(|record| record.addresses().any(|named| named == address)) else {
                continue;
            };
            let block_time = match found.last().filter(|last| last.slot == slot) {
                Some(last) => last.block_time,
                None => self
                    .slot_meta(slot)?
                    .filter(SlotMeta::executed)
                    .map(|meta| meta.block_time),
            };
            let (signature, err, memo) = (
                record.signature(),
                record.meta.status.clone().err(),
                memo(&record.transaction),
            );
            found.push(AddressRecord {
                signature,
                slot,
                index,
                err,
                memo,
                block_time,
            });
        }
        Ok(found)
    }

    /// The slots and positions of the transactions of a page.
    fn places_of(
        &self,
        address: &Pubkey,
        page: &Page,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Vec<(Slot, u32)>, LedgerError> {
        let place = |signature| {
            Ok::<_, LedgerError>(
                self.transaction_on(signature, on_fork)?
                    .map(|found| (found.slot, found.index)),
            )
        };
        let before = page.before.as_ref().map_or(Ok(Some((Slot::new(u64::MAX), 0))), place)?;
        let Some(before) = before else { return Ok(Vec::new()) };
        let until = page.until.as_ref().map_or(Ok(None), place)?;
        let query = Query {
            address,
            before,
            until,
            limit: page.limit.min(HISTORY_LIMIT),
            on_fork,
        };
        query.places(self)
    }
}

/// A page of an address's history, between two places.
struct Query<'a> {
    address: &'a Pubkey,
    before: Place,
    until: Option<Place>,
    limit: usize,
    on_fork: &'a dyn Fn(Slot) -> bool,
}

impl Query<'_> {
    fn places(&self, ledger: &Ledger) -> Result<Vec<Place>, LedgerError> {
        let mut places = self.indexed(ledger)?;
        places.extend(self.standalone(ledger)?);
        places.sort_unstable_by(|one, other| other.cmp(one));
        places.dedup();
        places.truncate(self.limit);
        Ok(places)
    }

    fn indexed(&self, ledger: &Ledger) -> Result<Vec<Place>, LedgerError> {
        let (mut found, mut blocks) = (Vec::new(), 0);
        let (mut current, mut is_on_fork) = (None, false);
        Indexes { ledger }.visit_address(
            self.address,
            self.until.unwrap_or_default().0..=self.before.0,
            &mut |place| {
                if current.replace(place.0) != Some(place.0) {
                    is_on_fork = (self.on_fork)(place.0);
                    blocks += 1;
                }
                if is_on_fork && place < self.before && Some(place) > self.until {
                    found.push(place);
                }
                Ok(found.len() < self.limit && blocks <= HISTORY_SCAN_MAX)
            },
        )?;
        Ok(found)
    }

    fn standalone(&self, ledger: &Ledger) -> Result<Vec<Place>, LedgerError> {
        let Self {
            address,
            before,
            until,
            limit,
            on_fork,
        } = *self;
        let from = keys::address(address, until.unwrap_or_default().0);
        let mut to = keys::format_3::address(address, before.0, before.1);
        let mut found = Vec::new();
        for _ in 0..HISTORY_SCAN_MAX / PAGE_ROWS {
            let rows = ledger.store.range_back(Space::Addresses, &from, &to, PAGE_ROWS)?;
            for (key, value) in &rows {
                let (slot, indexes) = decode_row(key, value)?;
                if found.len() < limit && on_fork(slot) {
                    let places = indexes.iter().rev().map(|index| (slot, u32::from_be_bytes(*index)));
                    found.extend(
                        places
                            .filter(|place| *place < before && Some(*place) > until)
                            .take(limit - found.len()),
                    );
                }
            }
            let Some((lowest, _)) = rows.last().filter(|_| rows.len() == PAGE_ROWS && found.len() < limit) else {
                break;
            };
            to = lowest.to_vec();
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
pub(crate) fn memo(transaction: &VersionedTransaction) -> Option<String> {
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
