//! The bytes that the data shreds of a block carry, and where each transaction is in them.

use crate::{FrozenBlock, Ledger, LedgerError, packed_set};
use bytes::Bytes;
use sundog_types::{
    Slot,
    read::Reader,
    shred::{Parsed, Shred},
    transaction::{encoded_length, first_signature},
};

/// Where a transaction is in the shreds of its block. It may continue in the following shreds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub(crate) shred: u32,
    /// From the start of that shred's data, in bytes.
    pub(crate) offset: u16,
    pub(crate) length: u32,
}

/// The data of a block's shreds, up to the first missing one.
#[derive(Default)]
pub(crate) struct BlockData {
    bytes: Bytes,
    shred_starts: Vec<usize>,
    batch_ends: Vec<usize>,
}

pub(crate) fn parse_shred(bytes: Bytes) -> Result<Shred<Parsed>, LedgerError> {
    Shred::raw(bytes)
        .parse()
        .map_err(|_| LedgerError::Corrupt { what: "a shred" })
}

impl BlockData {
    pub(crate) fn read(ledger: &Ledger, slot: Slot) -> Result<Self, LedgerError> {
        let shreds = ledger.data_shreds_with(slot, packed_set::unpack_without_proofs)?;
        let (mut data, mut bytes) = (Self::default(), Vec::with_capacity(shreds.iter().map(Bytes::len).sum()));
        for (index, shred) in (0..).zip(shreds) {
            let shred = parse_shred(shred)?;
            if shred.index().get() != index {
                break;
            }
            data.shred_starts.push(bytes.len());
            bytes.extend_from_slice(shred.data());
            if shred.data_complete() {
                data.batch_ends.push(bytes.len());
            }
            if shred.last_in_slot() {
                break;
            }
        }
        Ok(Self {
            bytes: bytes.into(),
            ..data
        })
    }

    /// The complete entry batches.
    pub(crate) fn batches(&self) -> Vec<Bytes> {
        let starts = [0].iter().chain(&self.batch_ends);
        starts
            .zip(&self.batch_ends)
            .map(|(start, end)| self.bytes.slice(*start..*end))
            .collect()
    }

    pub(crate) fn get(&self, span: Span) -> Option<&[u8]> {
        let start = self.shred_starts.get(span.shred as usize)? + usize::from(span.offset);
        self.bytes.get(start..start + span.length as usize)
    }

    /// Finds every transaction of a block. `None` if some shreds are missing, or belong to another version of it.
    pub(crate) fn locate(&self, block: &FrozenBlock) -> Option<Vec<Span>> {
        let (mut transactions, mut spans) = (block.transactions.iter(), Vec::with_capacity(block.transactions.len()));
        for (batch, end) in self.batches().iter().zip(&self.batch_ends) {
            let mut reader = Reader::new(batch);
            let entries = if batch.is_empty() { 0 } else { reader.u64().ok()? };
            for _ in 0..entries {
                let (_hashes, _hash, count) = (reader.u64().ok()?, reader.hash().ok()?, reader.u64().ok()?);
                for _ in 0..count {
                    let executed = transactions.next()?;
                    let (start, length) = (end - reader.rest().len(), encoded_length(&executed.transaction));
                    if first_signature(reader.bytes(length).ok()?)? != executed.signature() {
                        return None;
                    }
                    spans.push(self.span(start, length)?);
                }
            }
        }
        transactions.next().is_none().then_some(spans)
    }

    fn span(&self, start: usize, length: usize) -> Option<Span> {
        let shred = self.shred_starts.partition_point(|first| *first <= start) - 1;
        let offset = (start - self.shred_starts[shred]).try_into().ok()?;
        Some(Span {
            shred: shred.try_into().ok()?,
            offset,
            length: length.try_into().ok()?,
        })
    }
}
