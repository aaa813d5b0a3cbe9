//! The data shreds of a whole FEC set without their Merkle proofs.
//!
//! Data shreds are the first half of the tree's leaves. So every node of a data shred's proof is a hash over data
//! shreds of the set, except the last: the top of the code shreds' half. With all data shreds and that one node, every
//! proof can be rebuilt.

use super::{
    View,
    merkle::{Tree, leaves},
    variant::{Kind, PROOF_ENTRIES, PROOF_ENTRY_SIZE, SHREDS_PER_KIND},
};

/// The root of the half of the tree above the code shreds, cut short as in proofs.
pub type CodeHalf = [u8; PROOF_ENTRY_SIZE];

/// The one node that is needed, besides the data shreds of a set, to rebuild their proofs. `None` if these are not all
/// data shreds of a set of 32 data and 32 code shreds, in order, or if a proof does not belong to their common tree.
#[must_use]
pub fn code_half(shreds: &[View<'_>]) -> Option<CodeHalf> {
    let half = shreds.first()?.proof().last_chunk()?;
    let same = proofs(shreds, half)?
        .zip(shreds)
        .all(|(proof, shred)| shred.proof() == proof);
    same.then_some(*half)
}

/// Rebuilds the proofs of all data shreds of a set. The shreds must be complete except for the proofs, and in order.
///
/// Returns false if they cannot be the data shreds of a set of 32 data and 32 code shreds.
#[must_use]
pub fn write_proofs(shreds: &mut [Vec<u8>], half: &CodeHalf) -> bool {
    let Ok(views) = shreds
        .iter()
        .map(|shred| View::read(shred))
        .collect::<Result<Vec<_>, _>>()
    else {
        return false;
    };
    let Some(proofs) = proofs(&views, half).map(Vec::from_iter) else {
        return false;
    };
    let range = views[0].variant().proof_range();
    for (shred, proof) in shreds.iter_mut().zip(proofs) {
        shred[range.clone()].copy_from_slice(&proof);
    }
    true
}

/// The proofs of all data shreds of a set, in order. `None` if these are something else.
fn proofs(shreds: &[View<'_>], half: &CodeHalf) -> Option<impl Iterator<Item = Vec<u8>>> {
    let first = shreds.first()?;
    let is_standard = first.kind() == Kind::Data && first.variant().proof_entries() == usize::from(PROOF_ENTRIES);
    let of_set = |shred: &View<'_>| (shred.variant(), shred.slot(), shred.fec_set_index());
    let alike =
        |(place, shred): (usize, &View<'_>)| of_set(shred) == of_set(first) && shred.leaf_index() == Some(place);
    let is_whole = shreds.len() == SHREDS_PER_KIND && is_standard && shreds.iter().enumerate().all(alike);
    let tree = is_whole.then(|| Tree::new(leaves(shreds)))?;
    let (length, half) = (first.proof().len(), *half);
    Some((0..SHREDS_PER_KIND).map(move |place| {
        let mut proof = vec![0; length];
        let (below, top) = proof.split_at_mut(length - PROOF_ENTRY_SIZE);
        tree.write_proof(place, below);
        top.copy_from_slice(&half);
        proof
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shred::{Shred, Signed, seal};

    fn data(resigned: bool) -> Vec<Shred<Signed>> {
        let sealed = seal::sign(seal::tests::unsigned(resigned, 7), &seal::tests::leader(1)).unwrap();
        sealed.into_iter().filter(|shred| shred.kind() == Kind::Data).collect()
    }

    #[test]
    fn proofs_are_written_again_from_one_node_of_the_code_half() {
        for resigned in [false, true] {
            let shreds = data(resigned);
            let views: Vec<View<'_>> = shreds.iter().map(Shred::view).collect();
            let half = code_half(&views).expect("a whole set");
            let mut bare: Vec<Vec<u8>> = shreds.iter().map(|shred| shred.payload().to_vec()).collect();
            bare.iter_mut()
                .for_each(|shred| shred[views[0].variant().proof_range()].fill(0));
            assert!(write_proofs(&mut bare, &half));
            assert!(shreds.iter().zip(&bare).all(|(shred, again)| shred.payload() == again));
        }
    }

    #[test]
    fn what_is_no_whole_set_has_no_such_node() {
        let shreds = data(false);
        let views: Vec<View<'_>> = shreds.iter().map(Shred::view).collect();
        assert!(code_half(&[]).is_none());
        assert!(code_half(&views[..31]).is_none(), "one is missing");
        assert!(
            code_half(&[&views[1..], &views[..1]].concat()).is_none(),
            "another order"
        );
        let mut torn = shreds[5].payload().to_vec();
        let proof = views[5].variant().proof_range();
        torn[proof.start + 3] ^= 1;
        let torn = View::read(&torn).unwrap();
        assert!(
            code_half(&[&views[..5], &[torn], &views[6..]].concat()).is_none(),
            "a proof of another tree"
        );
        assert!(!write_proofs(&mut [vec![1; 20]], &[0; PROOF_ENTRY_SIZE]));
        assert!(!write_proofs(&mut vec![vec![0; 1_300]; 32], &[0; PROOF_ENTRY_SIZE]));
    }
}
