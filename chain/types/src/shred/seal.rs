//! Makes whole FEC sets trusted at once: a leader's own sets, and sets recovered by erasure coding.
//!
//! The tree is built from all of its leaves, so that no shred's proof has to be checked.

use super::{
    SHREDS_PER_KIND, Shred, Signed, VerifiedRoot, View,
    merkle::{self, Tree},
    variant::{PROOF_ENTRIES, PROOF_ENTRY_SIZE, SIGNATURE_SIZE},
};
use crate::{
    Hash, Signature,
    sign::{Sign, SignRole},
};
use bytes::BytesMut;

/// The number of shreds in a whole set, data and code.
pub const SHREDS_PER_SET: usize = 2 * SHREDS_PER_KIND;

/// A shred of a set that is being completed.
#[derive(Debug)]
pub enum Part<'a> {
    /// A shred that is already signed.
    Known(&'a Shred<Signed>),
    /// The headers, body and chained root of a new shred. Its signature and proof are filled in by this module.
    Fresh(BytesMut),
}

/// Why shreds do not form the set that was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// There are fewer or more than the 64 shreds of a set.
    #[error("{0} shreds are not a complete FEC set of 64; wait for more")]
    Incomplete(usize),
    /// A new shred has fields that are impossible at its position in the set.
    #[error("shred {0} does not match its position in the FEC set; discard the set, its leader is at fault")]
    Misplaced(usize),
    /// The tree over all shreds has a different root from the signed one.
    #[error("the FEC set hashes to {found}, but {signed} was signed; discard the set, its leader is at fault")]
    Root { signed: Hash, found: Hash },
}

/// Signs a leader's own set, given in leaf order.
///
/// # Errors
/// If it is not a whole set of well-formed shreds, which only a bug can cause.
pub fn sign(shreds: Vec<BytesMut>, signer: &dyn Sign) -> Result<Vec<Shred<Signed>>, SealError> {
    let parts = shreds.into_iter().map(Part::Fresh).collect::<Vec<_>>();
    let tree = tree_over(&parts, SHREDS_PER_SET)?;
    let signature = signer.sign(SignRole::ShredRoot, tree.root().as_ref());
    fill(parts, &tree, &[], (tree.root(), signature))
}

/// Completes another leader's set, given in leaf order, and returns the new shreds.
///
/// # Errors
/// If the set does not hash to the root that the leader signed, or if a new shred is malformed.
pub fn adopt(parts: Vec<Part<'_>>, verified: &VerifiedRoot) -> Result<Vec<Shred<Signed>>, SealError> {
    let tree = tree_over(&parts, SHREDS_PER_SET)?;
    adopt_under(parts, &tree, &[], verified)
}

/// Completes the data shreds of another leader's set without its coding shreds. `sibling` is one of its data shreds,
/// whose proof ends with the hash over all coding shreds.
///
/// # Errors
/// As for [`adopt`].
pub fn adopt_data(parts: Vec<Part<'_>>, sibling: &Shred<Signed>) -> Result<Vec<Shred<Signed>>, SealError> {
    let tree = tree_over(&parts, SHREDS_PER_KIND)?;
    let code_half = sibling.proof().last_chunk::<PROOF_ENTRY_SIZE>();
    adopt_under(
        parts,
        &tree,
        code_half.ok_or(SealError::Misplaced(sibling.leaf_index()))?,
        &sibling.verified_root(),
    )
}

/// `above` is the proof from the top of `tree` to the signed root. It is empty if the tree covers the whole set.
fn adopt_under(
    parts: Vec<Part<'_>>,
    tree: &Tree,
    above: &[u8],
    verified: &VerifiedRoot,
) -> Result<Vec<Shred<Signed>>, SealError> {
    let root = merkle::climb(tree.root().as_ref(), 0, above).unwrap_or(tree.root());
    if root != verified.root() {
        return Err(SealError::Root {
            signed: verified.root(),
            found: root,
        });
    }
    let shreds = fill(parts, tree, above, (root, verified.signature()))?;
    let elsewhere =
        |shred: &Shred<Signed>| shred.slot() != verified.slot() || shred.fec_set_index() != verified.fec_set_index();
    match shreds.iter().find(|shred| elsewhere(shred)) {
        Some(shred) => Err(SealError::Misplaced(shred.leaf_index())),
        None => Ok(shreds),
    }
}

fn tree_over(parts: &[Part<'_>], leaves: usize) -> Result<Tree, SealError> {
    if parts.len() != leaves {
        return Err(SealError::Incomplete(parts.len()));
    }
    let mut views = Vec::with_capacity(leaves);
    for (index, part) in parts.iter().enumerate() {
        let view = match part {
            Part::Known(shred) => shred.view(),
            Part::Fresh(bytes) => View::read(bytes).map_err(|_| SealError::Misplaced(index))?,
        };
        let fits = view.leaf_index() == Some(index) && view.variant().proof_entries() == usize::from(PROOF_ENTRIES);
        if !fits {
            return Err(SealError::Misplaced(index));
        }
        views.push(view);
    }
    Ok(Tree::new(merkle::leaves(&views)))
}

fn fill(
    parts: Vec<Part<'_>>,
    tree: &Tree,
    above: &[u8],
    (root, signature): (Hash, Signature),
) -> Result<Vec<Shred<Signed>>, SealError> {
    let mut sealed = Vec::with_capacity(parts.len());
    for (index, part) in parts.into_iter().enumerate() {
        let Part::Fresh(mut bytes) = part else {
            continue;
        };
        let view = View::read(&bytes).map_err(|_| SealError::Misplaced(index))?;
        let proof = view.variant().proof_range();
        bytes[..SIGNATURE_SIZE].copy_from_slice(signature.as_ref());
        let below = proof.len() - above.len();
        let (lower, upper) = bytes[proof].split_at_mut(below);
        tree.write_proof(index, lower);
        upper.copy_from_slice(above);
        let shred = Shred::raw(bytes.freeze())
            .parse()
            .map_err(|_| SealError::Misplaced(index))?;
        sealed.push(shred.sign_off(root));
    }
    Ok(sealed)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::{
        FecSetIndex, ShredIndex, Slot,
        shred::{CodeHeader, CommonHeader, DataHeader, Kind, Variant},
        sign::Identity,
    };
    use solana_keypair::Keypair;

    /// An identity whose key is made from one byte.
    pub(crate) fn leader(byte: u8) -> Identity {
        Identity::new(Keypair::new_from_array([byte; 32]))
    }

    /// The unsigned shreds of set 32 in slot 9, each body filled with `fill`.
    pub(crate) fn unsigned(resigned: bool, fill: u8) -> Vec<BytesMut> {
        let shred = |index: usize| {
            let (kind, position) = match index.checked_sub(SHREDS_PER_KIND) {
                None => (Kind::Data, index),
                Some(position) => (Kind::Code, position),
            };
            let variant = Variant::standard(kind, resigned);
            let mut bytes = BytesMut::zeroed(variant.size());
            bytes[variant.headers()..variant.root_range().start].fill(fill);
            let common = CommonHeader {
                variant,
                slot: Slot::new(9),
                index: ShredIndex::new(32 + position as u32),
                version: 3,
                fec_set_index: FecSetIndex::new(32),
            };
            common.write(&mut bytes);
            let end = (variant.headers() + variant.capacity()) as u16;
            match kind {
                Kind::Data => DataHeader {
                    parent_offset: 2,
                    flags: 5,
                    end,
                }
                .write(&mut bytes),
                Kind::Code => CodeHeader {
                    num_data: 32,
                    num_code: 32,
                    position: position as u16,
                }
                .write(&mut bytes),
            }
            bytes
        };
        (0..SHREDS_PER_SET).map(shred).collect()
    }

    #[test]
    fn a_set_that_misses_a_shred_is_not_signed() {
        let mut shreds = unsigned(false, 1);
        shreds.pop();
        assert_eq!(sign(shreds, &leader(1)).err(), Some(SealError::Incomplete(63)));
    }

    #[test]
    fn a_shred_at_anothers_place_is_not_signed() {
        let mut shreds = unsigned(false, 1);
        shreds.swap(4, 5);
        assert_eq!(sign(shreds, &leader(1)).err(), Some(SealError::Misplaced(4)));
    }

    #[test]
    fn a_set_is_adopted_under_its_own_root_only() {
        let ours = sign(unsigned(true, 1), &leader(1)).expect("whole");
        let root = ours[0].verified_root();
        let parts = |fill| {
            let fresh = unsigned(true, fill).into_iter().map(Part::Fresh);
            fresh.zip(&ours).map(|(fresh, known)| match known.leaf_index() {
                0..10 => Part::Known(known),
                _ => fresh,
            })
        };
        let adopted = adopt(parts(1).collect(), &root).expect("the same set");
        assert_eq!(adopted.len(), 54);
        assert!(adopted.iter().zip(&ours[10..]).all(|(a, b)| a.payload() == b.payload()));
        let refused = adopt(parts(2).collect(), &root).err();
        assert!(matches!(refused, Some(SealError::Root { signed, .. }) if signed == root.root()));
    }
}
