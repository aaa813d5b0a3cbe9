//! What the database holds in place of a large value.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};
use sundog_types::{read::Reader, store::Space};
use xxhash_rust::xxh3::xxh3_64;

/// The directory of the segments, in the ledger directory.
pub(crate) const DIRECTORY: &str = "segments";
/// No row of any ledger format has the length of a pointer and begins like this.
const MAGIC: [u8; 4] = *b"\xffSEG";
const POINTER_BYTES: usize = 24;

/// The smallest value of a space that goes into a segment. `None` for the spaces whose rows are not purged by slot:
/// one row that stays would keep its whole segment.
pub(crate) const fn threshold(space: Space) -> Option<usize> {
    match space {
        Space::DataShreds | Space::FecSets | Space::Transactions => Some(64),
        // The metadata of a usual slot is smaller than this, and is read often.
        Space::Slots => Some(256),
        Space::Signatures | Space::Addresses | Space::Accounts | Space::Singles => None,
    }
}

pub(crate) fn segment_path(ledger: &Path, segment: u32) -> PathBuf {
    ledger.join(DIRECTORY).join(segment.to_string())
}

/// Where a compressed value is, and its checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pointer {
    pub(crate) segment: u32,
    pub(crate) offset: u32,
    pub(crate) length: u32,
    pub(crate) checksum: u64,
}

impl Pointer {
    /// The pointer in a row, if the row is one.
    pub(crate) fn decode(space: Space, row: &[u8]) -> Option<Self> {
        threshold(space).filter(|_| row.len() == POINTER_BYTES)?;
        let mut row = Reader::new(row.strip_prefix(&MAGIC)?);
        let (segment, offset, length) = (row.u32().ok()?, row.u32().ok()?, row.u32().ok()?);
        Some(Self {
            segment,
            offset,
            length,
            checksum: row.u64().ok()?,
        })
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let mut row = Vec::with_capacity(POINTER_BYTES);
        row.extend(MAGIC);
        row.extend(
            [self.segment, self.offset, self.length]
                .map(u32::to_le_bytes)
                .as_flattened(),
        );
        row.extend(self.checksum.to_le_bytes());
        row
    }

    pub(crate) fn end(self) -> u64 {
        u64::from(self.offset) + u64::from(self.length)
    }

    /// The compressed value, or `None` if the segment does not hold what was written.
    pub(crate) fn read(self, segment: &File) -> io::Result<Option<Vec<u8>>> {
        let mut bytes = vec![0; self.length as usize];
        match segment.read_exact_at(&mut bytes, self.offset.into()) {
            Ok(()) => Ok((xxh3_64(&bytes) == self.checksum).then_some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_pointer_comes_back_only_whole_and_only_in_a_space_with_segments(
            segment: u32, offset: u32, length: u32, checksum: u64, cut in 0..POINTER_BYTES,
        ) {
            let pointer = Pointer { segment, offset, length, checksum };
            let row = pointer.encode();
            prop_assert_eq!(Pointer::decode(Space::FecSets, &row), Some(pointer));
            prop_assert_eq!(Pointer::decode(Space::Accounts, &row), None);
            prop_assert_eq!(Pointer::decode(Space::FecSets, &row[..cut]), None);
            prop_assert_eq!(Pointer::decode(Space::FecSets, &[&row[..], &[0]].concat()), None);
        }
    }
}
