//! Block ids, and the proofs by which a block is repaired from its id alone (protocol/alpenglow.md#block-ids).

use super::BlockRef;
use crate::{
    Hash,
    shred::merkle::{Tree, climb},
};
use sha2::{Digest as _, Sha256};

/// The length of one step of a proof.
pub(crate) const PROOF_ENTRY_BYTES: usize = 20;

/// The part of an FEC set's Merkle root that a block id commits to.
pub type RootPrefix = [u8; PROOF_ENTRY_BYTES];

/// Everything that a block's id is computed from.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Outline {
    /// As the block's header names it.
    pub parent: BlockRef,
    /// The Merkle roots of its FEC sets, in order.
    pub roots: Vec<Hash>,
}

impl Outline {
    fn tree(&self) -> Tree {
        let last = parent_leaf(self.parent, self.roots.len() as u32);
        Tree::new(self.roots.iter().copied().chain([last]).collect())
    }

    /// The block's id.
    #[must_use]
    pub fn id(&self) -> Hash {
        self.tree().root()
    }

    /// The proof of a leaf: an FEC set by its number, or the parent, which follows the last set.
    #[must_use]
    pub fn proof(&self, leaf: usize) -> Vec<u8> {
        let mut proof = vec![0; proof_bytes(self.roots.len() as u32)];
        self.tree().write_proof(leaf, &mut proof);
        proof
    }
}

/// The prefix of a Merkle root.
#[must_use]
pub fn prefix(root: &Hash) -> RootPrefix {
    std::array::from_fn(|at| root.as_ref()[at])
}

/// Whether a proof shows that the block `id` has this parent and this many FEC sets.
#[must_use]
pub fn proves_parent(id: Hash, parent: BlockRef, sets: u32, proof: &[u8]) -> bool {
    proves_set(id, (sets, sets), prefix(&parent_leaf(parent, sets)), proof)
}

/// Whether a proof shows that FEC set number `set` of the `sets` in block `id` has this root.
#[must_use]
pub fn proves_set(id: Hash, (set, sets): (u32, u32), root: RootPrefix, proof: &[u8]) -> bool {
    set <= sets && proof.len() == proof_bytes(sets) && climb(&root, set as usize, proof) == Some(id)
}

fn proof_bytes(sets: u32) -> usize {
    (u32::BITS - sets.leading_zeros()) as usize * PROOF_ENTRY_BYTES
}

fn parent_leaf(parent: BlockRef, sets: u32) -> Hash {
    let digest = Sha256::new()
        .chain_update(parent.slot.get().to_le_bytes())
        .chain_update(parent.id);
    Hash::new_from_array(digest.chain_update(sets.to_le_bytes()).finalize().into())
}
