//! The Merkle tree over the shreds of an FEC set (protocol/turbine.md#merkle-tree).

use super::{View, variant::PROOF_ENTRY_SIZE};
use crate::{
    Hash,
    kernel::sha256::{DIGEST, Kernel},
};
use sha2::{Digest as _, Sha256};

const LEAF: &[u8] = b"\x00SOLANA_MERKLE_SHREDS_LEAF";
const NODE: &[u8] = b"\x01SOLANA_MERKLE_SHREDS_NODE";

/// What an inner node hashes: its children, cut short.
type Pair = [u8; 2 * PROOF_ENTRY_SIZE];

fn pair(left: &[u8], right: &[u8]) -> Pair {
    let mut pair = [0; 2 * PROOF_ENTRY_SIZE];
    pair[..PROOF_ENTRY_SIZE].copy_from_slice(&left[..PROOF_ENTRY_SIZE]);
    pair[PROOF_ENTRY_SIZE..].copy_from_slice(&right[..PROOF_ENTRY_SIZE]);
    pair
}

fn hash(prefix: &[u8], message: &[u8]) -> Hash {
    Hash::new_from_array(
        Sha256::new()
            .chain_update(prefix)
            .chain_update(message)
            .finalize()
            .into(),
    )
}

/// The hashes of messages of equal length, computed side by side where the processor can.
fn hashes<'a>(prefix: &[u8], messages: impl Iterator<Item = &'a [u8]>) -> impl Iterator<Item = Hash> {
    let messages: Vec<&[u8]> = messages.collect();
    let mut digests = vec![[0; DIGEST]; messages.len()];
    Kernel::best().digests(prefix, &messages, &mut digests);
    digests.into_iter().map(Hash::new_from_array)
}

/// The leaf hashes of shreds.
#[must_use]
pub fn leaves(shreds: &[View<'_>]) -> Vec<Hash> {
    // Data and code shreds differ in length.
    let alike = shreds.chunk_by(|one, other| one.leaf().len() == other.leaf().len());
    alike
        .flat_map(|alike| hashes(LEAF, alike.iter().map(View::leaf)))
        .collect()
}

/// The root of the tree over the shreds of a set, in leaf order.
///
/// # Panics
/// If there are no shreds.
#[must_use]
pub fn root_over(shreds: &[View<'_>]) -> Hash {
    Tree::new(leaves(shreds)).root()
}

/// The shred's place among the leaves, if its proof is long enough for that.
fn place(shred: View<'_>) -> Option<usize> {
    shred
        .leaf_index()
        .filter(|place| place >> shred.variant().proof_entries() == 0)
}

/// The node on the way from a shred to its root with its sibling from the proof. Level 0 is that of the leaves.
fn with_sibling(shred: &View<'_>, place: usize, level: usize, node: &Hash) -> Pair {
    let sibling = &shred.proof()[level * PROOF_ENTRY_SIZE..];
    if (place >> level).is_multiple_of(2) {
        pair(node.as_ref(), sibling)
    } else {
        pair(sibling, node.as_ref())
    }
}

/// The root that a shred's proof leads to. `None` if the tree is too low to have the shred's position.
#[must_use]
pub fn root_of(shred: View<'_>) -> Option<Hash> {
    let place = place(shred)?;
    let climb = |node, level| hash(NODE, &with_sibling(&shred, place, level, &node));
    Some((0..shred.variant().proof_entries()).fold(hash(LEAF, shred.leaf()), climb))
}

/// Like [`root_of`] for many shreds, hashed side by side where the processor can.
#[must_use]
pub(crate) fn roots_of(shreds: &[View<'_>]) -> Vec<Option<Hash>> {
    let mut roots = vec![None; shreds.len()];
    let placed = |(at, shred): (usize, &View<'_>)| Some((at, place(*shred)?));
    let mut climbing: Vec<(usize, usize)> = shreds.iter().enumerate().filter_map(placed).collect();
    // Shreds of one variant have leaves of one length, and trees of one height.
    let variant = |(at, _): &(usize, usize)| shreds[*at].variant().byte();
    climbing.sort_by_key(variant);
    for alike in climbing.chunk_by(|one, other| variant(one) == variant(other)) {
        let views: Vec<View<'_>> = alike.iter().map(|(at, _)| shreds[*at]).collect();
        let mut nodes = leaves(&views);
        for level in 0..views[0].variant().proof_entries() {
            let pair = |((at, place), node): (&(usize, usize), &Hash)| with_sibling(&shreds[*at], *place, level, node);
            let pairs: Vec<Pair> = alike.iter().zip(&nodes).map(pair).collect();
            nodes = hashes(NODE, pairs.iter().map(Pair::as_slice)).collect();
        }
        for ((at, _), root) in alike.iter().zip(nodes) {
            roots[*at] = Some(root);
        }
    }
    roots
}

/// The root that a proof leads to from the leaf at `place`. `None` if the proof is empty.
pub(crate) fn climb(leaf: &[u8], place: usize, proof: &[u8]) -> Option<Hash> {
    let mut root: Option<Hash> = None;
    for (level, sibling) in proof.as_chunks::<PROOF_ENTRY_SIZE>().0.iter().enumerate() {
        let node = root.as_ref().map_or(leaf, Hash::as_ref);
        let pair = if (place >> level).is_multiple_of(2) {
            pair(node, sibling)
        } else {
            pair(sibling, node)
        };
        root = Some(hash(NODE, &pair));
    }
    root
}

/// All nodes of a tree, level by level, starting with the leaves.
pub(crate) struct Tree {
    nodes: Vec<Hash>,
    leaves: usize,
}

impl Tree {
    /// Builds a tree. The last node of an odd level is its own sibling.
    ///
    /// # Panics
    /// If there are no leaves.
    pub(crate) fn new(leaves: Vec<Hash>) -> Self {
        assert!(!leaves.is_empty(), "a tree has leaves");
        let count = leaves.len();
        let mut nodes = leaves;
        let mut level = 0..count;
        while level.len() > 1 {
            let end = level.end;
            let halves = nodes[level]
                .chunks(2)
                .map(|two| (two[0].as_ref(), two[two.len() - 1].as_ref()));
            let pairs: Vec<Pair> = halves.map(|(left, right)| pair(left, right)).collect();
            nodes.extend(hashes(NODE, pairs.iter().map(Pair::as_slice)));
            level = end..nodes.len();
        }
        Self { nodes, leaves: count }
    }

    pub(crate) fn root(&self) -> Hash {
        self.nodes[self.nodes.len() - 1]
    }

    /// Writes the proof of a leaf.
    ///
    /// # Panics
    /// If `into` does not have the length of a proof in this tree.
    pub(crate) fn write_proof(&self, leaf: usize, into: &mut [u8]) {
        let (mut index, mut width, mut base) = (leaf, self.leaves, 0);
        let mut entries = into.as_chunks_mut::<PROOF_ENTRY_SIZE>().0.iter_mut();
        while width > 1 {
            let sibling = base + (index ^ 1).min(width - 1);
            let entry = entries.next().expect("a proof is as long as its tree is high");
            entry.copy_from_slice(&self.nodes[sibling].as_ref()[..PROOF_ENTRY_SIZE]);
            base += width;
            width = width.div_ceil(2);
            index >>= 1;
        }
        assert!(entries.next().is_none(), "a proof is as long as its tree is high");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn climb(tree: &Tree, leaf: usize, proof: &[u8]) -> Hash {
        let mut top = tree.nodes[leaf];
        for (level, sibling) in proof.as_chunks::<PROOF_ENTRY_SIZE>().0.iter().enumerate() {
            let is_left = (leaf >> level).is_multiple_of(2);
            let pair = if is_left {
                pair(top.as_ref(), sibling)
            } else {
                pair(sibling, top.as_ref())
            };
            top = hash(NODE, &pair);
        }
        top
    }

    #[test]
    fn every_leaf_of_a_tree_of_any_size_proves_the_root() {
        for count in 1..=70_usize {
            let leaves = (0..count).map(|i| hash(LEAF, &i.to_le_bytes())).collect();
            let tree = Tree::new(leaves);
            let height = count.next_power_of_two().trailing_zeros() as usize;
            for leaf in 0..count {
                let mut proof = vec![0; height * PROOF_ENTRY_SIZE];
                tree.write_proof(leaf, &mut proof);
                assert_eq!(climb(&tree, leaf, &proof), tree.root(), "leaf {leaf} of {count}");
            }
        }
    }
}
