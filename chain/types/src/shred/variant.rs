//! The four shred variants in use, and where their fields are (protocol/turbine.md#sizes).

use crate::{ShredIndex, Slot};
use std::{fmt, ops::Range};

/// The number of data shreds in an FEC set, and also of code shreds.
pub const SHREDS_PER_KIND: usize = 32;
/// The most shreds of one kind in a slot (protocol/turbine.md#fec-sets).
pub const MAX_SHREDS_PER_SLOT: u32 = 32_768;
/// Bytes of a data shred, without a repair nonce.
pub const DATA_SHRED_SIZE: usize = 1_203;
/// Bytes of a code shred, without a repair nonce.
pub const CODE_SHRED_SIZE: usize = 1_228;
/// Bytes before the body of a data shred.
pub const DATA_HEADERS: usize = 88;
/// Bytes before the body of a code shred.
pub(crate) const CODE_HEADERS: usize = 89;
/// Proof entries of a shred in a set of 32 data and 32 code shreds: log2 of 64 leaves.
pub const PROOF_ENTRIES: u8 = 6;
/// Bytes of a proof entry: a truncated hash.
pub(crate) const PROOF_ENTRY_SIZE: usize = 20;

pub(super) const SIGNATURE_SIZE: usize = 64;
const ROOT_SIZE: usize = 32;

/// Whether a shred carries data or parity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A piece of the block's entries.
    Data,
    /// A piece of the erasure code over the data shreds of its set.
    Code,
}

impl Kind {
    /// The byte that represents it in tree seeds and gossip (protocol/turbine.md#shuffle,
    /// protocol/gossip.md#duplicate-proofs).
    #[must_use]
    pub const fn byte(self) -> u8 {
        match self {
            Self::Data => 0xa5,
            Self::Code => 0x5a,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Data => "data",
            Self::Code => "code",
        })
    }
}

/// Identifies a shred of the chain. An honest leader makes only one shred for each id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShredId {
    pub slot: Slot,
    /// Its number among the shreds of its kind in the slot.
    pub index: ShredIndex,
    pub kind: Kind,
}

/// The contents of the variant byte: the kind, the length of the proof, and whether retransmitters sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Variant {
    kind: Kind,
    proof: u8,
    resigned: bool,
}

impl Variant {
    /// The variant of a shred in a set of 32 data and 32 code shreds.
    #[must_use]
    pub const fn standard(kind: Kind, resigned: bool) -> Self {
        Self {
            kind,
            proof: PROOF_ENTRIES,
            resigned,
        }
    }

    /// Reads a variant byte. `None` for a variant that is not in use.
    #[must_use]
    pub(crate) const fn of_byte(byte: u8) -> Option<Self> {
        let (kind, resigned) = match byte & 0xf0 {
            0x60 => (Kind::Code, false),
            0x70 => (Kind::Code, true),
            0x90 => (Kind::Data, false),
            0xb0 => (Kind::Data, true),
            _ => return None,
        };
        Some(Self {
            kind,
            proof: byte & 0x0f,
            resigned,
        })
    }

    /// The variant byte.
    #[must_use]
    pub const fn byte(self) -> u8 {
        let family = if self.resigned {
            self.of_kind(0xb0, 0x70)
        } else {
            self.of_kind(0x90, 0x60)
        };
        family | self.proof
    }

    /// The variant of the other kind in the same FEC set.
    #[must_use]
    pub const fn other_kind(self) -> Self {
        Self {
            kind: self.of_kind(Kind::Code, Kind::Data),
            ..self
        }
    }

    const fn of_kind<T: Copy>(self, data: T, code: T) -> T {
        match self.kind {
            Kind::Data => data,
            Kind::Code => code,
        }
    }

    const fn root_offset(self) -> usize {
        let resigned = if self.resigned { SIGNATURE_SIZE } else { 0 };
        self.size() - resigned - self.proof_entries() * PROOF_ENTRY_SIZE - ROOT_SIZE
    }

    /// Data or code.
    #[must_use]
    pub const fn kind(&self) -> Kind {
        self.kind
    }

    /// Number of entries of the Merkle proof, 0 to 15.
    #[must_use]
    pub const fn proof_entries(&self) -> usize {
        self.proof as usize
    }

    /// Whether its proof has the size of a set of 32 data and 32 code shreds.
    #[must_use]
    pub const fn has_fixed_proof_size(&self) -> bool {
        self.proof == PROOF_ENTRIES
    }

    /// Whether it ends with the signature of the node that retransmitted it.
    #[must_use]
    pub const fn resigned(&self) -> bool {
        self.resigned
    }

    /// Bytes of the whole shred.
    #[must_use]
    pub const fn size(&self) -> usize {
        self.of_kind(DATA_SHRED_SIZE, CODE_SHRED_SIZE)
    }

    /// Bytes of the headers.
    #[must_use]
    pub const fn headers(&self) -> usize {
        self.of_kind(DATA_HEADERS, CODE_HEADERS)
    }

    /// The most data or parity bytes that it can hold. At least 719, with 15 proof entries.
    #[must_use]
    pub const fn capacity(&self) -> usize {
        self.root_offset() - self.headers()
    }

    /// The range of the chained root.
    #[must_use]
    pub const fn root_range(&self) -> Range<usize> {
        self.root_offset()..self.root_offset() + ROOT_SIZE
    }

    /// The range of the proof.
    #[must_use]
    pub const fn proof_range(&self) -> Range<usize> {
        self.root_range().end..self.root_range().end + self.proof_entries() * PROOF_ENTRY_SIZE
    }

    /// The range of the retransmitter's signature; empty, at the end, if there is none.
    #[must_use]
    pub const fn retransmitter_range(&self) -> Range<usize> {
        self.proof_range().end..self.size()
    }

    /// The range that the Merkle leaf covers: all but the leader's signature, the proof and what follows.
    #[must_use]
    pub(crate) const fn leaf_range(&self) -> Range<usize> {
        SIGNATURE_SIZE..self.proof_range().start
    }

    /// The range that the erasure code covers: headers (without the signature) and body for data, the body for code.
    #[must_use]
    pub const fn shard_range(&self) -> Range<usize> {
        self.of_kind(SIGNATURE_SIZE, CODE_HEADERS)..self.root_offset()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_layout_of_the_four_standard_variants_is_the_references() {
        // Kind, resigned: byte, body, root, proof, retransmitter's signature (protocol/turbine.md#sizes).
        let table = [
            (Kind::Data, false, 0x96, 963, 1_051, 1_083, 1_203),
            (Kind::Data, true, 0xb6, 899, 987, 1_019, 1_139),
            (Kind::Code, false, 0x66, 987, 1_076, 1_108, 1_228),
            (Kind::Code, true, 0x76, 923, 1_012, 1_044, 1_164),
        ];
        for (kind, resigned, byte, capacity, root, proof, end) in table {
            let variant = Variant::standard(kind, resigned);
            assert_eq!(variant.byte(), byte);
            assert_eq!(variant.capacity(), capacity);
            assert_eq!(variant.root_range(), root..proof);
            assert_eq!(variant.proof_range(), proof..end);
            assert_eq!(variant.retransmitter_range(), end..variant.size());
            assert_eq!(variant.shard_range().len(), variant.other_kind().shard_range().len());
        }
    }

    #[test]
    fn every_byte_is_either_refused_or_read_as_itself() {
        for byte in 0..=u8::MAX {
            match Variant::of_byte(byte) {
                Some(variant) => assert_eq!(variant.byte(), byte),
                None => assert!(!matches!(byte >> 4, 6 | 7 | 9 | 0xb)),
            }
        }
    }
}
