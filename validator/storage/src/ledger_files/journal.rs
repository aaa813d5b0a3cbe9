//! The journals, read as the database reads them, but without changing them.
//!
//! A journal is a file of batches, followed by zeros. A batch is a head with the number of its items, the items, and an
//! end with their checksum. The database cuts a journal off at the first place that it does not understand. That is
//! right for what a power cut tore, but if a disk damaged the middle, everything behind it is lost.

use super::{
    Problem,
    seal::{self, Row},
};
use crate::segments::{Item, Journaled, Pointer, threshold};
use std::{fs, path::Path};
use sundog_types::{
    read::{ReadError, Reader},
    store::Space,
};
use xxhash_rust::xxh3::xxh3_64;

const START: u8 = 1;
const ITEM: u8 = 2;
const END: u8 = 3;
const CLEAR: u8 = 4;
/// The end of every batch.
const MAGIC: &[u8; 4] = b"FJL\x03";

/// What a journal holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Journal {
    /// Bytes of whole batches, from the beginning of the file.
    pub whole: usize,
    /// Whether they are followed by something that is not a batch.
    pub is_torn: bool,
    /// Whether a whole batch follows behind that.
    pub goes_on: bool,
    /// The numbers of its first and last batch, if it has any with a number.
    pub numbers: Option<(u64, u64)>,
    /// Whether batches are missing between these.
    pub has_gap: bool,
    /// The database's sequence number at the last batch.
    pub sequence: Option<u64>,
    /// How far each space had come before the first batch here that changes it.
    pub before: [Option<u64>; Space::ALL.len()],
}

impl Journal {
    /// Like [`Self::read`], but a batch is whole only with its values.
    pub(super) fn read_with_values(path: &Path, values: &mut Journaled<'_>) -> Result<Self, Problem> {
        let mut taken = Ok(true);
        let journal = Self::of(&fs::read(path).map_err(Problem::at(path))?, &mut |batch| {
            taken = values.take(batch.seals.first().map_or(0, |row| row.batch), &batch.items);
            matches!(taken, Ok(true))
        });
        taken.map(|_| journal)
    }

    fn of(bytes: &[u8], has_values: &mut dyn FnMut(&Batch<'_>) -> bool) -> Self {
        let mut journal = Self::default();
        while let Some(batch) = batch(&bytes[journal.whole..]).filter(|batch| has_values(batch)) {
            journal.whole += batch.length;
            journal.sequence = Some(batch.sequence);
            batch.seals.iter().for_each(|row| journal.take(row));
        }
        let rest = &bytes[journal.whole..];
        // A journal ends with megabytes of zeros, which are compared a page at a time.
        const BLANK: &[u8] = &[0; 4_096];
        journal.is_torn = !rest.chunks(BLANK.len()).all(|page| BLANK.starts_with(page));
        journal.goes_on = journal.is_torn && holds_batch(rest);
        journal
    }

    /// Whether nothing was ever written into it.
    pub(crate) const fn is_blank(&self) -> bool {
        self.whole == 0 && !self.is_torn
    }

    fn take(&mut self, row: &Row) {
        if let Some(before) = self.before.get_mut(row.space) {
            before.get_or_insert(row.reached);
        }
        if row.all.is_some() {
            let (first, last) = self.numbers.unwrap_or((row.batch, row.batch - 1));
            self.has_gap |= row.batch != last + 1;
            self.numbers = Some((first, row.batch));
        }
    }
}

/// Whether a whole batch begins anywhere in these bytes. Each but the first follows the end of another.
fn holds_batch(bytes: &[u8]) -> bool {
    let mut ends = bytes
        .windows(MAGIC.len())
        .enumerate()
        .filter(|(_, window)| *window == MAGIC);
    ends.any(|(at, _)| batch(&bytes[at + MAGIC.len()..]).is_some())
}

/// A batch that is whole.
#[derive(Default)]
struct Batch<'a> {
    length: usize,
    sequence: u64,
    seals: Vec<Row>,
    /// Its changes in the spaces that have segments.
    items: Vec<Item<'a>>,
}

/// The batch that the bytes begin with; `None` if it is not whole.
fn batch(bytes: &[u8]) -> Option<Batch<'_>> {
    let mut rest = Reader::new(bytes);
    if rest.u8().ok()? != START {
        return None;
    }
    let (items, sequence) = (rest.u32().ok()?, rest.u64().ok()?);
    let first = rest.rest();
    let mut batch = Batch {
        sequence,
        ..Batch::default()
    };
    for _ in 0..items {
        match rest.u8().ok()? {
            ITEM => read_item(&mut rest, &mut batch).ok()?,
            CLEAR => {
                rest.u64().ok()?;
            }
            _ => return None,
        }
    }
    let items = &first[..first.len() - rest.rest().len()];
    let is_whole = rest.u8() == Ok(END) && rest.u64() == Ok(xxh3_64(items)) && rest.array() == Ok(*MAGIC);
    is_whole.then(|| Batch {
        length: bytes.len() - rest.rest().len(),
        ..batch
    })
}

/// Reads an item, whose tag was read before, and notes it if it is a seal or may concern a segment.
fn read_item<'a>(rest: &mut Reader<'a>, batch: &mut Batch<'a>) -> Result<(), ReadError> {
    // The kind of value, its compression, and its length before compression are not needed.
    rest.bytes(1 + 1)?;
    // Keyspace 0 is the database's own.
    let space = Space::ALL.get((rest.u64()? as usize).wrapping_sub(1));
    let key = rest.u16()?;
    rest.bytes(4)?;
    let value = rest.u32()?;
    let (key, value) = (rest.bytes(key.into())?, rest.bytes(value as usize)?);
    if key == seal::KEY {
        batch.seals.extend(Row::decode(value));
    } else if let Some(space) = space.filter(|space| threshold(**space).is_some()) {
        batch.items.push((*space, key, Pointer::decode(*space, value)));
    }
    Ok(())
}
