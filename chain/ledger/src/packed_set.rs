//! The data shreds of a whole FEC set in compact form.
//!
//! The shreds of a set share the leader's signature, the chained root, most of their headers, and, in a block with few
//! transactions, zeros. So a shred that is mostly padding is stored as its difference from the one before it, or as it
//! is if that is shorter, in both cases without runs of zeros. A fuller shred is only copied, which is cheap for the
//! node thread and leaves its transactions compressible. Merkle proofs are left out, except for the one node that is
//! not a hash over data shreds. An empty block takes a thirtieth of the size of its shreds that way.
//!
//! ```text
//!   top of the code half: 20 bytes | shred: 0 as it is, 1 as a difference; pieces | 31 more
//!   piece: zeros (u16) | bytes (u16) | so many bytes          the last piece ends where the shred does
//! ```

use crate::LedgerError;
use bytes::Bytes;
use sundog_types::shred::{
    SHREDS_PER_KIND, Shred, Signed, View,
    bare::{CodeHalf, write_proofs},
    variant::{DATA_SHRED_SIZE, Kind, PROOF_ENTRIES},
};

/// Zeros are found a word at a time. A run that covers no whole word stays as plain bytes.
const WORD: usize = 8;
/// About what a stored shred takes besides its data.
const SHRED_OVERHEAD: usize = 200;
const AS_IT_IS: u8 = 0;
const DIFFERENCE: u8 = 1;
const CORRUPT: LedgerError = LedgerError::Corrupt { what: "an FEC set" };

type Payload = [u8; DATA_SHRED_SIZE];
pub(crate) type Unpack = fn(&[u8]) -> Result<Vec<Bytes>, LedgerError>;

/// The set in its stored form. `None` if these are not all data shreds of a set of 32 data and 32 code shreds, in
/// order, with proofs from one tree.
pub(crate) fn pack(shreds: &[&Shred<Signed>]) -> Option<Vec<u8>> {
    let half = code_half(shreds)?;
    let mut packed = Vec::with_capacity(shreds.iter().map(|shred| shred.data().len() + SHRED_OVERHEAD).sum());
    packed.extend(half);
    let mut before: Payload = [0; DATA_SHRED_SIZE];
    for shred in shreds {
        let mut bare: Payload = shred.payload()[..].try_into().ok()?;
        let proof = shred.variant().proof_range();
        bare[proof.clone()].fill(0);
        if shred.data().len() > DATA_SHRED_SIZE / 2 {
            packed.push(AS_IT_IS);
            append_piece(&mut packed, 0, &bare[..proof.start]);
            append_piece(&mut packed, proof.len(), &bare[proof.end..]);
            before = bare;
            continue;
        }
        xor(&mut before, &bare);
        let (mode, bytes) = if zero_words(&bare) >= zero_words(&before) {
            (AS_IT_IS, &bare)
        } else {
            (DIFFERENCE, &before)
        };
        packed.push(mode);
        append_without_zeros(&mut packed, bytes);
        before = bare;
    }
    Some(packed)
}

/// The one node that the proofs cannot be rebuilt without. Each proof was followed to its root when the shred was
/// verified, and proofs that lead to one root belong to one tree, so nothing is hashed again.
fn code_half(shreds: &[&Shred<Signed>]) -> Option<CodeHalf> {
    let first = shreds.first()?;
    let is_standard = first.kind() == Kind::Data && first.variant().proof_entries() == usize::from(PROOF_ENTRIES);
    let of_set = |shred: &Shred<Signed>| {
        (
            shred.variant(),
            shred.slot(),
            shred.fec_set_index(),
            shred.merkle_root(),
        )
    };
    let in_order = (0..)
        .zip(shreds)
        .all(|(place, shred)| of_set(shred) == of_set(first) && shred.leaf_index() == place);
    first
        .proof()
        .last_chunk()
        .copied()
        .filter(|_| shreds.len() == SHREDS_PER_KIND && is_standard && in_order)
}

/// The shreds as they were received.
pub(crate) fn unpack(packed: &[u8]) -> Result<Vec<Bytes>, LedgerError> {
    let (half, bare) = try_unpack(packed, SHREDS_PER_KIND).ok_or(CORRUPT)?;
    let mut shreds: Vec<Vec<u8>> = bare.chunks(DATA_SHRED_SIZE).map(<[u8]>::to_vec).collect();
    if !write_proofs(&mut shreds, half) {
        return Err(CORRUPT);
    }
    Ok(shreds.into_iter().map(Bytes::from).collect())
}

/// The shreds with zeros for their proofs, which saves hashing the set when only its data is needed.
pub(crate) fn unpack_without_proofs(packed: &[u8]) -> Result<Vec<Bytes>, LedgerError> {
    unpack_first(packed, SHREDS_PER_KIND)
}

/// The same for the first `count` shreds. The transactions of a small block are all in its first.
pub(crate) fn unpack_first(packed: &[u8], count: usize) -> Result<Vec<Bytes>, LedgerError> {
    let bare = Bytes::from(try_unpack(packed, count).ok_or(CORRUPT)?.1);
    Ok(bare
        .chunks(DATA_SHRED_SIZE)
        .map(|shred| bare.slice_ref(shred))
        .collect())
}

/// The top of the code half, and the first `count` shreds one after the other.
fn try_unpack(packed: &[u8], count: usize) -> Option<(&CodeHalf, Vec<u8>)> {
    let (half, mut rest): (&CodeHalf, &[u8]) = packed.split_first_chunk()?;
    let mut shreds = vec![0; count * DATA_SHRED_SIZE];
    let mut before: &Payload = &[0; DATA_SHRED_SIZE];
    for shred in shreds.as_chunks_mut().0 {
        let (mode, pieces) = rest.split_first()?;
        rest = read_pieces(pieces, shred)?;
        match *mode {
            AS_IT_IS => {}
            DIFFERENCE => xor(shred, before),
            _ => return None,
        }
        View::read(shred).ok().filter(|view| view.kind() == Kind::Data)?;
        before = shred;
    }
    (rest.is_empty() || count < SHREDS_PER_KIND).then_some((half, shreds))
}

fn xor(target: &mut Payload, other: &Payload) {
    for (one, other) in target.iter_mut().zip(other) {
        *one ^= other;
    }
}

fn zero_words(shred: &Payload) -> usize {
    shred
        .as_chunks::<WORD>()
        .0
        .iter()
        .filter(|word| **word == [0; WORD])
        .count()
}

fn append_without_zeros(pieces: &mut Vec<u8>, shred: &Payload) {
    let mut rest = &shred[..];
    while !rest.is_empty() {
        let words = WORD
            * rest
                .as_chunks::<WORD>()
                .0
                .iter()
                .take_while(|word| **word == [0; WORD])
                .count();
        let zeros = words + rest[words..].iter().take_while(|byte| **byte == 0).count();
        let after = &rest[zeros..];
        let run = after.as_chunks::<WORD>().0.iter().position(|word| *word == [0; WORD]);
        let until_run = &after[..run.map_or(after.len(), |word| word * WORD)];
        let bytes = until_run.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        append_piece(pieces, zeros, &after[..bytes]);
        rest = &after[bytes..];
    }
}

fn append_piece(pieces: &mut Vec<u8>, zeros: usize, bytes: &[u8]) {
    for number in [zeros, bytes.len()] {
        pieces.extend(u16::try_from(number).expect("a shred fits a datagram").to_le_bytes());
    }
    pieces.extend_from_slice(bytes);
}

/// Reads one shred into a buffer of zeros, and returns the bytes that follow it.
fn read_pieces<'a>(mut pieces: &'a [u8], shred: &mut Payload) -> Option<&'a [u8]> {
    let mut at = 0;
    while at < DATA_SHRED_SIZE {
        let (numbers, rest): (&[u8; 4], &[u8]) = pieces.split_first_chunk()?;
        let [zeros, bytes] =
            [[numbers[0], numbers[1]], [numbers[2], numbers[3]]].map(|n| usize::from(u16::from_le_bytes(n)));
        if zeros + bytes == 0 {
            return None;
        }
        let (piece, rest) = rest.split_at_checked(bytes)?;
        shred.get_mut(at + zeros..at + zeros + bytes)?.copy_from_slice(piece);
        (at, pieces) = (at + zeros + bytes, rest);
    }
    Some(pieces)
}
