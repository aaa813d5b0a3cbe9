//! What an entry's transactions add to the hash chain.

use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{
    Hash,
    kernel::sha256::{DIGEST, Kernel},
};

/// Distinct prefixes keep a leaf of the Merkle tree from passing as an inner node.
const LEAF_PREFIX: [u8; 1] = [0];
const NODE_PREFIX: [u8; 1] = [1];

/// The Merkle root over every signature of every transaction, in order (protocol/poh.md#mixin); zero when
/// there is none.
#[must_use]
pub fn mixin(transactions: &[VersionedTransaction]) -> Hash {
    mixin_of(&transactions.iter().collect::<Vec<_>>())
}

/// Like [`mixin`], for transactions that are not in one slice.
#[must_use]
pub fn mixin_of(transactions: &[&VersionedTransaction]) -> Hash {
    let signatures = transactions.iter().flat_map(|transaction| &transaction.signatures);
    let signatures: Vec<&[u8]> = signatures.map(AsRef::as_ref).collect();
    roots(vec![signatures.len()], signatures).pop().expect("one for one")
}

/// The mixin of each entry. The trees are built together, so that small ones still fill the kernel's SIMD lanes.
pub(crate) fn mixins(entries: &[&[VersionedTransaction]]) -> Vec<Hash> {
    let widths = entries.iter().map(|entry| signature_count(entry)).collect();
    let signatures = entries
        .iter()
        .flat_map(|entry| entry.iter())
        .flat_map(|transaction| &transaction.signatures);
    roots(widths, signatures.map(AsRef::as_ref).collect())
}

fn signature_count(transactions: &[VersionedTransaction]) -> usize {
    transactions
        .iter()
        .map(|transaction| transaction.signatures.len())
        .sum()
}

/// The roots of several Merkle trees. The leaves of tree `i` are the next `widths[i]` signatures.
fn roots(mut widths: Vec<usize>, signatures: Vec<&[u8]>) -> Vec<Hash> {
    let mut level = digests(&LEAF_PREFIX, signatures);
    while widths.iter().any(|width| *width > 1) {
        level = parent_level(&level, &mut widths);
    }

    // An empty tree has no node in `level`.
    let mut roots = level.into_iter();
    widths
        .iter()
        .map(|width| {
            if *width == 0 {
                Hash::default()
            } else {
                roots.next().expect("one a tree").into()
            }
        })
        .collect()
}

/// Computes the next level of every tree, and updates `widths` to match.
///
/// `level` holds the nodes of all trees back to back: `widths[i]` of them for tree `i`.
fn parent_level(level: &[[u8; DIGEST]], widths: &mut [usize]) -> Vec<[u8; DIGEST]> {
    // Pair the siblings in each tree. An odd last node is paired with itself.
    let sibling_pair = |siblings: &[[u8; DIGEST]]| [siblings[0], *siblings.last().expect("chunks are not empty")];
    let mut pairs = Vec::with_capacity(level.len().div_ceil(2));
    let mut rest = level;
    for width in widths.iter() {
        let (tree, later_trees) = rest.split_at(*width);
        rest = later_trees;
        if *width > 1 {
            pairs.extend(tree.chunks(2).map(sibling_pair));
        }
    }

    let messages = pairs.iter().map(|pair| pair.as_flattened()).collect();
    let mut parents = digests(&NODE_PREFIX, messages).into_iter();

    let mut next_level = Vec::with_capacity(pairs.len() + widths.len());
    let mut offset = 0;
    for width in widths {
        match *width {
            0 => {}
            // This tree is finished, so its root is carried up unchanged.
            1 => next_level.push(level[offset]),
            children => next_level.extend(parents.by_ref().take(children.div_ceil(2))),
        }
        offset += *width;
        *width = width.div_ceil(2);
    }
    next_level
}

fn digests(prefix: &[u8], messages: Vec<&[u8]>) -> Vec<[u8; DIGEST]> {
    let mut digests = vec![[0; DIGEST]; messages.len()];
    Kernel::best().digests(prefix, &messages, &mut digests);
    digests
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest as _, Sha256};
    use solana_transaction::versioned::VersionedTransaction;
    use sundog_types::Signature;

    fn naive_mixin(transactions: &[VersionedTransaction]) -> Hash {
        let signatures = transactions.iter().flat_map(|transaction| &transaction.signatures);
        let hash = |prefix: u8, parts: &[&[u8]]| -> [u8; DIGEST] {
            Sha256::digest([&[prefix], &parts.concat()[..]].concat()).into()
        };
        let mut level: Vec<_> = signatures.map(|signature| hash(0, &[signature.as_ref()])).collect();
        while level.len() > 1 {
            level = level
                .chunks(2)
                .map(|pair| hash(1, &[&pair[0], &pair[pair.len() - 1]]))
                .collect();
        }
        level.first().copied().unwrap_or_default().into()
    }

    #[test]
    fn batched_mixins_match_the_naive_merkle_root() {
        let transaction = |seed: usize, count: usize| VersionedTransaction {
            signatures: (0..count)
                .map(|index| Signature::from([(seed * 31 + index * 7) as u8; 64]))
                .collect(),
            ..VersionedTransaction::default()
        };
        let entry = |width: usize| {
            (0..width)
                .map(|index| transaction(width + index, 1 + index % 3))
                .collect::<Vec<_>>()
        };
        let entries: Vec<_> = [3, 0, 1, 64, 2, 0, 7, 33, 1].map(entry).into();
        let slices: Vec<_> = entries.iter().map(Vec::as_slice).collect();
        let expected: Vec<_> = entries.iter().map(|entry| naive_mixin(entry)).collect();
        assert_eq!(mixins(&slices), expected);
        assert_eq!(mixins(&[]), []);
        assert_eq!(entries.iter().map(|entry| mixin(entry)).collect::<Vec<_>>(), expected);
    }
}
