//! Duplicate proofs: two shreds which show any node that a leader equivocated (protocol/gossip.md#duplicate-proofs).
//! Agave: `duplicate_shred.rs`.
//!
//! Not every conflict makes a proof. We also detect conflicting parents and a broken chain of Merkle roots, but other
//! nodes do not accept those over gossip.

use bytes::Bytes;
use sundog_types::shred::{Kind, Parsed, Shred, Signed, View, wire::LAST_IN_SLOT};
use thiserror::Error;

/// The most bytes in a proof: three chunks of gossip.
pub(crate) const PROOF_BYTES_MAX: usize = 3 * 1_054;

/// What two shreds prove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProofKind {
    /// One FEC set with two Merkle roots.
    ForkedSet,
    /// One shred that was signed twice.
    SameIndex,
    /// A data shred beyond the one that is marked as the last.
    BeyondLast,
    /// One FEC set with two erasure codes.
    ErasureLayout,
}

/// Why two shreds prove nothing to others.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum NoProof {
    /// They belong to different slots.
    #[error("the shreds are from different slots; a duplicate proof covers one slot")]
    OtherSlot,
    /// One belongs to another chain.
    #[error("a shred has a different shred version; only this chain's shreds count as proof")]
    OtherVersion,
    /// The slot's leader did not sign one of them.
    #[error("the slot's leader did not sign both shreds; anyone could have created them")]
    Unsigned,
    /// One is a data shred and one a coding shred, and their sets do not contradict each other.
    #[error("a data shred and a coding shred can conflict only within one FEC set")]
    OtherKind,
    /// Both are the same shred.
    #[error("both are the same shred")]
    SameShred,
    /// Two data shreds, neither of which lies beyond one that is marked as the last.
    #[error("no data shred lies beyond the one that is marked as the last")]
    NotBeyondLast,
    /// Two coding shreds of the same erasure code, or of different sets.
    #[error("the coding shreds have the same erasure config, or belong to different FEC sets")]
    SameLayout,
}

/// Why bytes are not a proof.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum ProofError {
    /// Longer than any proof.
    #[error("{0} bytes is too large for a duplicate proof; drop it")]
    TooLong(usize),
    /// Not two shreds with their lengths.
    #[error("the bytes are not two shreds with their lengths; drop them")]
    Malformed,
}

/// Verifies a proof from another node. `is_signed` tells whether the slot's leader signed a shred.
///
/// # Errors
/// The first rule that they break.
pub fn conflicts(
    first: &Shred<Parsed>,
    second: &Shred<Parsed>,
    shred_version: u16,
    is_signed: impl Fn(&Shred<Parsed>) -> bool,
) -> Result<ProofKind, NoProof> {
    if first.slot() != second.slot() {
        return Err(NoProof::OtherSlot);
    }
    if first.version() != shred_version || second.version() != shred_version {
        return Err(NoProof::OtherVersion);
    }

    let (Ok(root), Ok(other_root)) = (first.merkle_root(), second.merkle_root()) else {
        return Err(NoProof::Unsigned);
    };
    if !is_signed(first) || !is_signed(second) {
        return Err(NoProof::Unsigned);
    }

    let same_root = root == other_root;
    classify(first.view(), second.view(), same_root, first.differs_from(second))
}

/// Whether two signed shreds of one slot and chain make a proof.
pub(crate) fn is_provable(first: &Shred<Signed>, second: &Shred<Signed>) -> bool {
    let same_root = first.merkle_root() == second.merkle_root();
    classify(first.view(), second.view(), same_root, first.differs_from(second)).is_ok()
}

fn classify(first: View<'_>, second: View<'_>, same_root: bool, differ: bool) -> Result<ProofKind, NoProof> {
    let same_set = first.fec_set_index() == second.fec_set_index();
    if same_set && !same_root {
        return Ok(ProofKind::ForkedSet);
    }
    if first.kind() != second.kind() {
        return Err(NoProof::OtherKind);
    }
    if first.index() == second.index() {
        return if differ {
            Ok(ProofKind::SameIndex)
        } else {
            Err(NoProof::SameShred)
        };
    }

    match first.kind() {
        Kind::Data if is_beyond_last(first, second) || is_beyond_last(second, first) => Ok(ProofKind::BeyondLast),
        Kind::Data => Err(NoProof::NotBeyondLast),
        Kind::Code if same_set && erasure_config(first) != erasure_config(second) => Ok(ProofKind::ErasureLayout),
        Kind::Code => Err(NoProof::SameLayout),
    }
}

fn is_beyond_last(shred: View<'_>, last: View<'_>) -> bool {
    last.flags() & LAST_IN_SLOT == LAST_IN_SLOT && shred.index() > last.index()
}

/// The shape of an FEC set, as one of its coding shreds states it.
#[derive(PartialEq, Eq)]
pub(crate) struct ErasureConfig {
    num_data: u16,
    num_code: u16,
    first_code_index: u32,
}

pub(crate) fn erasure_config(code: View<'_>) -> ErasureConfig {
    ErasureConfig {
        num_data: code.num_data(),
        num_code: code.num_code(),
        first_code_index: code.index().get().wrapping_sub(code.position().into()),
    }
}

/// Encodes two shreds as a proof: each after its length in 8 bytes.
#[must_use]
pub fn encode(first: &[u8], second: &[u8]) -> Bytes {
    let with_length = |shred: &[u8]| [&(shred.len() as u64).to_le_bytes(), shred].concat();
    [with_length(first), with_length(second)].concat().into()
}

/// Splits a proof into its two shreds, which share its buffer.
///
/// # Errors
/// If it is too long, or does not hold exactly two shreds with their lengths.
pub fn decode(bytes: &Bytes) -> Result<[Bytes; 2], ProofError> {
    if bytes.len() > PROOF_BYTES_MAX {
        return Err(ProofError::TooLong(bytes.len()));
    }

    let (first, rest) = split_shred(bytes).ok_or(ProofError::Malformed)?;
    let (second, rest) = split_shred(rest).ok_or(ProofError::Malformed)?;
    if !rest.is_empty() {
        return Err(ProofError::Malformed);
    }
    Ok([bytes.slice_ref(first), bytes.slice_ref(second)])
}

/// Splits off a shred that is prefixed with its length.
fn split_shred(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_proof_is_at_most_three_chunks_of_gossip() {
        let shred = [7; 1_228];
        let proof = encode(&shred, &shred);
        assert!(proof.len() <= PROOF_BYTES_MAX);
        assert_eq!(
            decode(&Bytes::from(vec![0; PROOF_BYTES_MAX + 1])),
            Err(ProofError::TooLong(PROOF_BYTES_MAX + 1))
        );
    }

    proptest! {
        #[test]
        fn proof_round_trips_and_matches_the_bincode_layout(
            first in prop::collection::vec(any::<u8>(), 0..1_300),
            second in prop::collection::vec(any::<u8>(), 0..1_300),
        ) {
            let proof = encode(&first, &second);
            let reference = bincode::serialize(&(&first, &second)).unwrap();
            prop_assert_eq!(&proof[..], &reference[..]);
            prop_assert_eq!(decode(&proof), Ok([first.into(), second.into()]));
            prop_assert_eq!(decode(&proof.slice(1..)).is_ok(), false);
            prop_assert_eq!(decode(&proof.slice(..proof.len() - 1)), Err(ProofError::Malformed));
        }

        #[test]
        fn decoder_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..3_200)) {
            let _ = decode(&bytes.into());
        }
    }
}
