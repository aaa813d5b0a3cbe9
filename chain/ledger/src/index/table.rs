//! One row of an index: for each fingerprint, the places where it occurs.
//!
//! ```text
//!   count (u32) | count times: fingerprint (u64), end of its places (u32) | places
//! ```
//!
//! Fingerprints ascend, so a lookup is a binary search in the stored bytes. The places of a fingerprint ascend too, and
//! each is a LEB128 difference from the one before, so an address that every transaction names takes a byte each time.

use crate::LedgerError;

const CORRUPT: LedgerError = LedgerError::Corrupt { what: "an index" };
const HEAD_BYTES: usize = 12;

/// A fingerprint and a place, in one number because those sort fastest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Posting(u128);

impl Posting {
    pub(super) const fn new(fingerprint: u64, place: u64) -> Self {
        Self((fingerprint as u128) << 64 | place as u128)
    }

    pub(super) const fn fingerprint(self) -> u64 {
        (self.0 >> 64) as u64
    }

    pub(super) const fn place(self) -> u64 {
        self.0 as u64
    }
}

/// Encodes postings that are in ascending order.
pub(super) fn encode(postings: &[Posting]) -> Vec<u8> {
    let (mut row, mut places) = (vec![0; 4], Vec::with_capacity(2 * postings.len()));
    let mut count = 0_u32;
    for same in postings.chunk_by(|one, other| one.fingerprint() == other.fingerprint()) {
        let mut previous = 0;
        for posting in same {
            let mut step = posting.place() - previous;
            while step >= 0x80 {
                places.push(step as u8 | 0x80);
                step >>= 7;
            }
            places.push(step as u8);
            previous = posting.place();
        }
        row.extend(same[0].fingerprint().to_le_bytes());
        row.extend(
            u32::try_from(places.len())
                .expect("a run has a few million places")
                .to_le_bytes(),
        );
        count += 1;
    }
    row[..4].copy_from_slice(&count.to_le_bytes());
    row.extend(places);
    row
}

/// A stored row.
pub(super) struct Table<'a> {
    heads: &'a [[u8; HEAD_BYTES]],
    places: &'a [u8],
}

fn fingerprint_of(head: &[u8; HEAD_BYTES]) -> u64 {
    u64::from_le_bytes(*head.first_chunk().expect("a head has 12 bytes"))
}

fn end_of(head: &[u8; HEAD_BYTES]) -> usize {
    u32::from_le_bytes(*head.last_chunk().expect("a head has 12 bytes")) as usize
}

impl<'a> Table<'a> {
    pub(super) fn parse(row: &'a [u8]) -> Result<Self, LedgerError> {
        let (count, rest) = row.split_first_chunk().ok_or(CORRUPT)?;
        let (heads, places) = rest
            .split_at_checked(u32::from_le_bytes(*count) as usize * HEAD_BYTES)
            .ok_or(CORRUPT)?;
        let heads = heads.as_chunks().0;
        if heads.last().map_or(0, end_of) != places.len() {
            return Err(CORRUPT);
        }
        Ok(Self { heads, places })
    }

    pub(super) const fn fingerprints(&self) -> usize {
        self.heads.len()
    }

    /// The postings of one fingerprint, in ascending order.
    pub(super) fn find(&self, fingerprint: u64) -> Result<Vec<Posting>, LedgerError> {
        let mut found = Vec::new();
        if let Ok(number) = self.heads.binary_search_by_key(&fingerprint, fingerprint_of) {
            self.decode(number, 0, &mut found)?;
        }
        Ok(found)
    }

    /// Appends all postings, with `offset` added to their places.
    pub(super) fn append_to(&self, postings: &mut Vec<Posting>, offset: u64) -> Result<(), LedgerError> {
        (0..self.heads.len()).try_for_each(|number| self.decode(number, offset, postings))
    }

    fn decode(&self, number: usize, offset: u64, postings: &mut Vec<Posting>) -> Result<(), LedgerError> {
        let head = &self.heads[number];
        let start = self.heads[..number].last().map_or(0, end_of);
        let (mut place, mut shift) = (offset, 0);
        for byte in self.places.get(start..end_of(head)).ok_or(CORRUPT)? {
            let step = u64::from(byte & 0x7f).checked_shl(shift).ok_or(CORRUPT)?;
            place = place.checked_add(step).ok_or(CORRUPT)?;
            shift += 7;
            if *byte < 0x80 {
                postings.push(Posting::new(fingerprint_of(head), place));
                shift = 0;
            }
        }
        if shift == 0 { Ok(()) } else { Err(CORRUPT) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};

    proptest! {
        #[test]
        fn postings_come_back_and_a_truncated_row_is_refused(
            pairs in vec((0..9_u64, any::<u64>(), 0..64_u32), 0..40),
            cut: usize,
        ) {
            let mut postings: Vec<_> = pairs.iter().map(|(of, place, shift)| Posting::new(*of, place >> shift)).collect();
            postings.sort_unstable();
            let row = encode(&postings);
            let (table, mut all) = (Table::parse(&row).unwrap(), Vec::new());
            table.append_to(&mut all, 0).unwrap();
            prop_assert_eq!(&all, &postings);
            let found: Vec<_> = (0..10).flat_map(|of| table.find(of).unwrap()).collect();
            prop_assert_eq!(found, postings);
            prop_assert!(Table::parse(&row[..cut % row.len()]).is_err());
        }

        #[test]
        fn a_mutated_row_never_panics(flips in vec((any::<usize>(), any::<u8>()), 1..9), offset: u64) {
            let mut row = encode(&[(1, 0), (1, u64::MAX), (2, 300)].map(|(of, place)| Posting::new(of, place)));
            for (at, flip) in flips {
                let at = at % row.len();
                row[at] ^= flip;
            }
            if let Ok(table) = Table::parse(&row) {
                let _ = (table.find(1), table.find(2), table.append_to(&mut Vec::new(), offset));
            }
        }
    }
}
