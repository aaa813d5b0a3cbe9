//! What a bank hash is made of (protocol/banks.md#bank-hash).
//!
//! Ledgers and proofs hold these values in bincode, so the order and the types of their fields are a format.

use crate::Hash;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::ops::{AddAssign, SubAssign};

/// The length of a lattice hash.
pub const LATTICE_BYTES: usize = 2_048;

/// The lattice hash of some accounts. That of two sets together is the sum of theirs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LatticeSum(Box<[[u16; 32]; 32]>);

impl LatticeSum {
    /// Reads 1,024 little-endian numbers.
    #[must_use]
    pub fn from_bytes(bytes: &[u8; LATTICE_BYTES]) -> Self {
        let mut sum = Self::default();
        let pairs = sum.0.as_flattened_mut().iter_mut().zip(bytes.as_chunks().0);
        pairs.for_each(|(number, two)| *number = u16::from_le_bytes(*two));
        sum
    }

    /// The numbers as bytes.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.0
            .as_flattened()
            .iter()
            .flat_map(|number| number.to_le_bytes())
            .collect()
    }

    fn combine(&mut self, other: &Self, how: impl Fn(u16, u16) -> u16) {
        let pairs = self.0.as_flattened_mut().iter_mut().zip(other.0.as_flattened());
        pairs.for_each(|(own, other)| *own = how(*own, *other));
    }
}

impl AddAssign<&Self> for LatticeSum {
    fn add_assign(&mut self, other: &Self) {
        self.combine(other, u16::wrapping_add);
    }
}

impl SubAssign<&Self> for LatticeSum {
    fn sub_assign(&mut self, other: &Self) {
        self.combine(other, u16::wrapping_sub);
    }
}

/// All that goes into the bank hash of a block. Its slot does not.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The bank hash of the parent.
    pub parent_hash: Hash,
    pub signature_count: u64,
    pub blockhash: Hash,
    /// Of all accounts after the block.
    pub lattice: LatticeSum,
    /// How many hard forks there were since the parent, if any.
    pub hard_forks: Option<u64>,
}

impl Header {
    /// The bank hash.
    #[must_use]
    pub fn hash(&self) -> Hash {
        let blocks = Sha256::new()
            .chain_update(self.parent_hash)
            .chain_update(self.signature_count.to_le_bytes());
        let blocks = blocks.chain_update(self.blockhash).finalize();
        let mut hash = Sha256::new()
            .chain_update(blocks)
            .chain_update(self.lattice.to_bytes())
            .finalize();
        if let Some(count) = self.hard_forks {
            hash = Sha256::new()
                .chain_update(hash)
                .chain_update(count.to_le_bytes())
                .finalize();
        }
        Hash::new_from_array(hash.into())
    }
}
