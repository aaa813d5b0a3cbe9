//! The results of transactions. A transaction is stored only in its shreds, and its result says where.
//!
//! ```text
//!   shred (u32) | offset (u16) | length (u32) | signature fingerprint (u64) | size (u32) | StatusMeta in bincode
//! ```
//!
//! The shreds can be purged, or replaced by another version of the block, before the results are. The fingerprint
//! shows that, and the transaction then counts as removed.

use crate::{
    Ledger, LedgerError, Located, TRANSACTIONS_PER_BLOCK_MAX,
    block_data::{BlockData, Span, parse_shred},
    error::decode,
    index::signature_fingerprint,
    keys::{self, Place, ROW_RESULTS},
    packed_set,
    standalone::Standalone,
};
use bytes::Bytes;
use sundog_types::{
    ShredIndex, Slot,
    executed::ExecutedTransaction,
    read::{ReadError, Reader},
    store::{Batch, Space},
    transaction::{decode_whole_transaction, first_signature},
};

const CORRUPT: LedgerError = LedgerError::Corrupt { what: "a transaction" };

pub(crate) fn put_results(batch: &mut Batch, slot: Slot, transactions: &[ExecutedTransaction], spans: &[Span]) {
    assert_eq!(transactions.len(), spans.len());
    let mut capacity = 0;
    for (number, (some, spans)) in (0..).zip(transactions.chunks(ROW_RESULTS).zip(spans.chunks(ROW_RESULTS))) {
        let mut row = Vec::with_capacity(capacity);
        for (executed, span) in some.iter().zip(spans) {
            row.extend(span.shred.to_le_bytes());
            row.extend(span.offset.to_le_bytes());
            row.extend(span.length.to_le_bytes());
            row.extend(signature_fingerprint(&executed.signature()).to_le_bytes());
            row.extend([0; 4]);
            let start = row.len();
            bincode::serialize_into(&mut row, &executed.meta).expect("what is in memory always encodes");
            let size = u32::try_from(row.len() - start).expect("the runtime limits logs and inner instructions");
            row[start - 4..start].copy_from_slice(&size.to_le_bytes());
        }
        capacity = row.len() + row.len() / 4;
        batch.put(Space::Transactions, keys::results(slot, number).to_vec(), row);
    }
}

/// A result that is not decoded yet.
struct Stored<'a> {
    span: Span,
    fingerprint: u64,
    meta: &'a [u8],
}

impl<'a> Stored<'a> {
    fn read(row: &mut Reader<'a>) -> Result<Self, ReadError> {
        let span = Span {
            shred: row.u32()?,
            offset: row.u16()?,
            length: row.u32()?,
        };
        let (fingerprint, size) = (row.u64()?, row.u32()?);
        Ok(Self {
            span,
            fingerprint,
            meta: row.bytes(size as usize)?,
        })
    }

    fn all(row: &'a [u8]) -> Result<Vec<Self>, LedgerError> {
        let (mut row, mut results) = (Reader::new(row), Vec::with_capacity(ROW_RESULTS));
        while results.is_empty() || !row.rest().is_empty() {
            results.push(Self::read(&mut row).map_err(|_| CORRUPT)?);
        }
        Ok(results)
    }

    /// Joins the result with the bytes at its span, unless those are another transaction.
    fn join(&self, bytes: &[u8]) -> Result<Option<ExecutedTransaction>, LedgerError> {
        if first_signature(bytes).is_none_or(|signature| signature_fingerprint(&signature) != self.fingerprint) {
            return Ok(None);
        }
        let transaction = decode_whole_transaction(bytes).map_err(|_| CORRUPT)?.transaction;
        Ok(Some(ExecutedTransaction {
            transaction,
            meta: decode(self.meta, "a transaction")?,
        }))
    }
}

/// The transactions of a block in order, or `None` if its shreds are gone.
pub(crate) fn block_transactions(ledger: &Ledger, slot: Slot) -> Result<Option<Vec<ExecutedTransaction>>, LedgerError> {
    let (from, to) = (keys::results(slot, 0), keys::results(slot, u32::MAX));
    let rows = ledger.store.range(
        Space::Transactions,
        &from,
        &to,
        TRANSACTIONS_PER_BLOCK_MAX / ROW_RESULTS,
    )?;
    if rows.first().is_none_or(|(key, _)| key[..] != from) {
        return Standalone { store: &*ledger.store }.transactions(slot).map(Some);
    }
    let (data, mut transactions) = (BlockData::read(ledger, slot)?, Vec::new());
    for (_, row) in &rows {
        for stored in Stored::all(row)? {
            let Some(executed) = stored.join(data.get(stored.span).unwrap_or_default())? else {
                return Ok(None);
            };
            transactions.push(executed);
        }
    }
    Ok(Some(transactions))
}

/// Reads single transactions. Neighbors are cheap, because the last rows stay unpacked.
pub(crate) struct TransactionReader<'a> {
    ledger: &'a Ledger,
    /// The last FEC set as it is stored, and its first shreds.
    set: Option<(Bytes, Vec<Bytes>)>,
    standalone: Vec<Located>,
}

impl<'a> TransactionReader<'a> {
    pub(crate) const fn new(ledger: &'a Ledger) -> Self {
        Self {
            ledger,
            set: None,
            standalone: Vec::new(),
        }
    }

    pub(crate) fn get(&mut self, (slot, index): Place) -> Result<Option<ExecutedTransaction>, LedgerError> {
        let key = keys::results(slot, index / ROW_RESULTS as u32);
        let Some(row) = self.ledger.store.get(Space::Transactions, &key)? else {
            let is_it = |located: &&Located| (located.slot, located.index) == (slot, index);
            if !self.standalone.iter().any(|located| is_it(&located)) {
                self.standalone = Standalone {
                    store: &*self.ledger.store,
                }
                .row_at(slot, index)?;
            }
            return Ok(self.standalone.iter().find(is_it).map(|located| located.record.clone()));
        };
        match Stored::all(&row)?.get(index as usize % ROW_RESULTS) {
            Some(stored) => stored.join(&self.bytes_at(slot, stored.span)?),
            None => Ok(None),
        }
    }

    /// The bytes at a span; none if a shred is missing.
    fn bytes_at(&mut self, slot: Slot, span: Span) -> Result<Vec<u8>, LedgerError> {
        let (start, mut bytes) = (usize::from(span.offset), Vec::new());
        let end = start + span.length as usize;
        for index in span.shred..u32::MAX {
            let Some(shred) = self.shred(slot, ShredIndex::new(index))? else {
                break;
            };
            bytes.extend_from_slice(parse_shred(shred)?.data());
            if let Some(found) = bytes.get(start..end) {
                return Ok(found.to_vec());
            }
        }
        Ok(Vec::new())
    }

    fn shred(&mut self, slot: Slot, index: ShredIndex) -> Result<Option<Bytes>, LedgerError> {
        self.ledger.data_shred_from(slot, index, |stored, place| {
            let shreds = match self.set.take() {
                Some((known, shreds)) if known == stored && place < shreds.len() => shreds,
                // A second read of this set shows that the caller wants neighbors.
                Some((known, _)) if known == stored => packed_set::unpack_without_proofs(&stored)?,
                _ => packed_set::unpack_first(&stored, place + 1)?,
            };
            Ok(self.set.insert((stored, shreds)).1[place].clone())
        })
    }
}
