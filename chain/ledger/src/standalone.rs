//! Transactions that are stored together with their results, and not as references into shreds.
//!
//! A node uses this layout for a block whose shreds it does not hold yet, such as its own, and lists the block in the
//! index tables. Without a table, each signature and address has an index row of its own. Ledgers of format 4 have only
//! that kind. Format 3 has a row for each transaction in all three spaces, and the length of a key tells its format.

use crate::{
    LedgerError, Located, TRANSACTIONS_PER_BLOCK_MAX,
    keys::{self, Place, ROW_RESULTS},
};
use bytes::Bytes;
use sundog_types::{
    Pubkey, Signature, Slot,
    executed::ExecutedTransaction,
    store::{Batch, Space, Store},
};

/// Transactions in a row. To read one of them, all are decoded.
const ROW_TRANSACTIONS: usize = 8;
/// The most blocks in which a signature is looked up. Every fork may hold it, but there are few forks.
const FORKS_PER_SIGNATURE_MAX: usize = 64;

/// Stores all executed transactions of a block with their index rows, so that they can be read without its shreds.
pub fn put_transactions(batch: &mut Batch, slot: Slot, transactions: &[ExecutedTransaction]) {
    put_rows(batch, slot, transactions);
    put_index_rows(batch, slot, transactions);
}

/// Stores the transactions of a block. The caller indexes them.
pub(crate) fn put_rows(batch: &mut Batch, slot: Slot, transactions: &[ExecutedTransaction]) {
    let mut row = Vec::new();
    for (first, some) in (0..)
        .step_by(ROW_TRANSACTIONS)
        .zip(transactions.chunks(ROW_TRANSACTIONS))
    {
        row.clear();
        some.iter()
            .for_each(|each| bincode::serialize_into(&mut row, each).expect("what is in memory always encodes"));
        batch.put(Space::Transactions, keys::indexed(slot, first).to_vec(), row.clone());
    }
    // Readers stop at this gap, should a longer version of the block have left rows behind it.
    if transactions.len().is_multiple_of(ROW_TRANSACTIONS) {
        batch.delete(
            Space::Transactions,
            keys::indexed(slot, transactions.len() as u32).to_vec(),
        );
    }
    // Readers would prefer the results that refer to shreds.
    for number in 0..=(transactions.len() / ROW_RESULTS) as u32 {
        batch.delete(Space::Transactions, keys::results(slot, number).to_vec());
    }
}

fn put_index_rows(batch: &mut Batch, slot: Slot, transactions: &[ExecutedTransaction]) {
    // Sorted, because the database inserts neighbours faster.
    let numbered = || transactions.iter().zip(0_u32..);
    let mut signatures: Vec<_> = numbered()
        .map(|(each, index)| keys::signature(&each.signature(), slot, index))
        .collect();
    signatures.sort_unstable();
    let signatures = Bytes::from(signatures.into_flattened());
    for key in signatures.chunks(keys::SIGNATURE_BYTES) {
        batch.put(Space::Signatures, signatures.slice_ref(key), Bytes::new());
    }
    let mut named: Vec<(&Pubkey, u32)> = numbered()
        .flat_map(|(each, index)| each.addresses().map(move |address| (address, index)))
        .collect();
    named.sort_by_key(|(address, _)| *address);
    for same in named.chunk_by(|one, other| one.0 == other.0) {
        let indexes: Vec<u8> = same.iter().flat_map(|(_, index)| index.to_be_bytes()).collect();
        batch.put(Space::Addresses, keys::address(same[0].0, slot).to_vec(), indexes);
    }
}

/// Removes the index rows that point into a row of transactions.
pub(crate) fn forget_indexes(store: &dyn Store, batch: &mut Batch, key: &[u8]) -> Result<(), LedgerError> {
    let value = store.get(Space::Transactions, key)?.unwrap_or_default();
    let row = decode_row(key, &value).unwrap_or_default();
    for Located { slot, index, record } in &row {
        // A block that is in the tables has no index rows, and a removal costs the database as much as a write.
        let signature_key = keys::signature(&record.signature(), *slot, *index);
        if store.get(Space::Signatures, &signature_key)?.is_none() {
            break;
        }
        batch.delete(Space::Signatures, signature_key.to_vec());
        record
            .addresses()
            .for_each(|address| batch.delete(Space::Addresses, keys::address(address, *slot).to_vec()));
    }
    // A row with one transaction may be of format 3.
    if let [Located { slot, index, record }] = &row[..] {
        let signature_key = keys::format_3::signature(&record.signature(), *slot);
        if store.get(Space::Signatures, &signature_key)?.is_none() {
            return Ok(());
        }
        batch.delete(Space::Signatures, signature_key);
        for address in record.addresses() {
            batch.delete(Space::Addresses, keys::format_3::address(address, *slot, *index));
        }
    }
    Ok(())
}

fn decode_row(key: &[u8], mut value: &[u8]) -> Result<Vec<Located>, LedgerError> {
    use bincode::Options as _;
    let (slot, first) = keys::index_at_end(key, 12)?;
    let options = bincode::options().with_fixint_encoding().with_limit(value.len() as u64);
    let mut row = Vec::new();
    while row.is_empty() || !value.is_empty() {
        let record = options
            .deserialize_from(&mut value)
            .map_err(|_| LedgerError::Corrupt { what: "a transaction" })?;
        row.push(Located {
            slot,
            index: first.saturating_add(row.len() as u32),
            record,
        });
    }
    Ok(row)
}

/// Reads standalone transactions.
pub(crate) struct Standalone<'a> {
    pub(crate) store: &'a dyn Store,
}

impl Standalone<'_> {
    /// Whether the ledger has any.
    pub(crate) fn has_any(&self) -> Result<bool, LedgerError> {
        let first_run = keys::bucket(0, Slot::ZERO);
        Ok(!self.store.keys(Space::Signatures, &[], &first_run, 1)?.is_empty())
    }

    /// The places that may hold a signature.
    pub(crate) fn places(&self, signature: &Signature) -> Result<Vec<Place>, LedgerError> {
        let ends = [Slot::ZERO, Slot::new(u64::MAX)];
        let mut places = Vec::new();
        for [from, to] in [
            ends.map(|slot| keys::signature(signature, slot, 0).to_vec()),
            ends.map(|slot| keys::format_3::signature(signature, slot)),
        ] {
            let rows = self
                .store
                .range_back(Space::Signatures, &from, &to, FORKS_PER_SIGNATURE_MAX)?;
            for (key, value) in rows.iter().filter(|(key, _)| key.len() == from.len()) {
                // In both formats, key and value together end with slot and position.
                let row = [&key[..], value].concat();
                places.push(keys::index_at_end(&row, row.len())?);
            }
        }
        Ok(places)
    }

    /// The transactions of the row that holds a position; none if no row does.
    pub(crate) fn row_at(&self, slot: Slot, index: u32) -> Result<Vec<Located>, LedgerError> {
        for first in [index - index % ROW_TRANSACTIONS as u32, index] {
            let key = keys::indexed(slot, first);
            let Some(value) = self.store.get(Space::Transactions, &key)? else {
                continue;
            };
            let row = decode_row(&key, &value)?;
            if row.iter().any(|found| found.index == index) {
                return Ok(row);
            }
        }
        Ok(Vec::new())
    }

    pub(crate) fn transactions(&self, slot: Slot) -> Result<Vec<ExecutedTransaction>, LedgerError> {
        let (from, to) = (keys::slot(slot), keys::Detail::Header.key(slot));
        let mut transactions = Vec::new();
        for (key, value) in self
            .store
            .range(Space::Transactions, &from, &to, TRANSACTIONS_PER_BLOCK_MAX)?
        {
            if key[..] != keys::indexed(slot, transactions.len() as u32) {
                break;
            }
            transactions.extend(decode_row(&key, &value)?.into_iter().map(|found| found.record));
        }
        Ok(transactions)
    }
}
