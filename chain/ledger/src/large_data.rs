//! The data of large accounts, stored as patches.
//!
//! A program's upload changes a kilobyte of a megabyte in each of a thousand blocks. So a block names large data by their
//! hash, and the row of that hash holds only what differs from the account's earlier data.
//!
//! ```text
//!   hash of the base (32) | length (u32) | any number of: offset (u32), count (u32), so many bytes
//! ```
//!
//! Rows belong to a *window* of slots. A base is in the same window, or is [`ZEROS`]. So a chain of patches is short, and
//! a window is purged as a whole. A row is never replaced, which makes it right for every fork and duplicate block.

use crate::{
    LedgerError,
    keys::{self, DATA_WINDOW_SLOTS},
};
use bytes::Bytes;
use sundog_types::{
    Slot,
    read::{ReadError, Reader},
    store::{Batch, Space, Store},
};

pub(crate) type Digest = [u8; 32];

/// Smaller data stay in the block's own row.
pub(crate) const LARGE_BYTES: usize = 32 << 10;
/// Stands for a base that is all zeros.
const ZEROS: Digest = [0; 32];
/// Data are compared in pieces of this size.
const PIECE_BYTES: usize = 64;
const CORRUPT: LedgerError = LedgerError::Corrupt { what: "an account" };

/// Stores the data that an account has after a block, and returns their hash.
pub(crate) fn put(
    store: &dyn Store,
    batch: &mut Batch,
    slot: Slot,
    before: Option<&[u8]>,
    after: &[u8],
) -> Result<Digest, LedgerError> {
    let is_stored = |digest: &Digest| {
        let key = keys::large_data(slot, digest);
        let found = store.keys(Space::Slots, &key, &[&key[..], &[0]].concat(), 1)?;
        Ok::<_, LedgerError>(!found.is_empty())
    };
    let digest = blake3::hash(after).into();
    if is_stored(&digest)? {
        return Ok(digest);
    }

    let row = match before.map(|data| (blake3::hash(data).into(), data)) {
        Some((base, before)) if is_stored(&base)? => encode(&base, before, after),
        _ => encode(&ZEROS, &[], after),
    };
    batch.put(Space::Slots, keys::large_data(slot, &digest), row);
    Ok(digest)
}

/// The data with this hash, of an account that the block of `slot` wrote. `None` if they have been purged.
pub(crate) fn get(
    store: &dyn Store,
    slot: Slot,
    digest: &Digest,
    bytes_max: usize,
) -> Result<Option<Vec<u8>>, LedgerError> {
    let mut patches: Vec<Bytes> = Vec::new();
    let mut next = *digest;
    while next != ZEROS {
        let Some(row) = store.get(Space::Slots, &keys::large_data(slot, &next))? else {
            return Ok(None);
        };
        next = *row.first_chunk().ok_or(CORRUPT)?;
        patches.push(row);
        // Each slot adds one patch to a chain, or a few if it has duplicate blocks.
        if patches.len() > 16 * DATA_WINDOW_SLOTS as usize {
            return Err(CORRUPT);
        }
    }

    let mut data = Vec::new();
    for row in patches.iter().rev() {
        apply(&row[size_of::<Digest>()..], &mut data, bytes_max).or(Err(CORRUPT))?;
    }
    Ok(Some(data))
}

/// The row that turns `before` into `after`. Data that grow are extended with zeros first.
fn encode(base: &Digest, before: &[u8], after: &[u8]) -> Vec<u8> {
    let has_changed = |(number, piece): (usize, &[u8])| {
        let old = before.get(number * PIECE_BYTES..).unwrap_or_default();
        let (kept, added) = piece.split_at(piece.len().min(old.len()));
        *kept != old[..kept.len()] || *added != [0; PIECE_BYTES][..added.len()]
    };
    let changed: Vec<bool> = after.chunks(PIECE_BYTES).enumerate().map(has_changed).collect();

    let mut row = [&base[..], &(after.len() as u32).to_le_bytes()].concat();
    let mut start = 0;
    for run in changed.chunk_by(bool::eq) {
        let end = after.len().min(start + run.len() * PIECE_BYTES);
        if run[0] {
            row.extend(
                [start as u32, (end - start) as u32]
                    .map(u32::to_le_bytes)
                    .as_flattened(),
            );
            row.extend(&after[start..end]);
        }
        start = end;
    }
    row
}

fn apply(patch: &[u8], data: &mut Vec<u8>, bytes_max: usize) -> Result<(), ReadError> {
    let mut patch = Reader::new(patch);
    let length = patch.u32()? as usize;
    if length > bytes_max {
        return Err(ReadError::Truncated);
    }
    data.resize(length, 0);

    while !patch.rest().is_empty() {
        let offset = patch.u32()? as usize;
        let count = patch.u32()? as usize;
        let changed = data.get_mut(offset..offset + count).ok_or(ReadError::Truncated)?;
        changed.copy_from_slice(patch.bytes(count)?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};

    /// Runs of equal bytes, so that two values share some pieces.
    fn data() -> impl Strategy<Value = Vec<u8>> {
        vec((0..2_u8, 0..200_usize), 0..6)
            .prop_map(|runs| runs.into_iter().flat_map(|(byte, count)| vec![byte; count]).collect())
    }

    proptest! {
        #[test]
        fn a_patch_turns_any_data_into_any_other(before in data(), after in data()) {
            let mut patched = before.clone();
            apply(&encode(&ZEROS, &before, &after)[32..], &mut patched, 2_000).unwrap();
            prop_assert_eq!(patched, after);
        }

        #[test]
        fn a_truncated_or_mutated_patch_stays_within_the_limit(after in data(), at: usize, flip: u8, cut: usize) {
            let mut patch = encode(&ZEROS, &[], &after).split_off(32);
            let length = patch.len();
            patch[at % length] ^= flip;
            let mut patched = Vec::new();
            let _ = apply(&patch[..=cut % length], &mut patched, 2_000);
            prop_assert!(patched.len() <= 2_000);
        }
    }
}
