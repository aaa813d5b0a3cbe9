//! Recovers the missing shreds of an FEC set from any 32 of its 64 (protocol/turbine.md#erasure-code).
//!
//! The erasure code covers only one part of a shred, its *shard*. We decode the missing shards, put headers around
//! them, and check the result against the signed Merkle root. Data shreds are leaves 0 to 31, and coding shreds 32 to
//! 63.

use super::erasure::{self, OwnedShard, Shard};
use bytes::BytesMut;
use std::ops::Range;
use sundog_types::{
    ShredIndex,
    shred::{
        CodeHeader, CommonHeader, Kind, SHREDS_PER_KIND, Shred, Signed, Variant, VerifiedRoot,
        seal::{self, Part, SHREDS_PER_SET, SealError},
        variant::CODE_SHRED_SIZE,
    },
};

/// Why a set cannot be recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoverError {
    /// Fewer than 32 different shreds.
    #[error("only {0} shreds of the FEC set are present, and 32 are needed; wait for more or repair them")]
    TooFew(usize),
    /// Without a coding shred the first code index is not known.
    #[error("the FEC set has no coding shred yet; wait for one")]
    NoCode,
    /// The shreds belong to different sets, or to different versions of one.
    #[error("shred {0:?} {1} is from a different FEC set than the first; group shreds by Merkle root")]
    Mixed(Kind, ShredIndex),
    /// Not a set of 32 data and 32 coding shreds.
    #[error("the FEC set does not have 32 data and 32 coding shreds; repair the missing ones")]
    Config,
    /// The recovered shreds do not reproduce the signed Merkle root, so the leader signed invalid coding shreds.
    #[error("the parity does not match the signed Merkle tree; the leader is at fault, mark its slot")]
    NotOfTree(#[source] SealError),
}

/// A leaf of a set's Merkle tree, with its shred if we have it.
type Leaf<'a> = Option<&'a Shred<Signed>>;

/// What the shreds of a set have in common.
pub(crate) struct SetHeader {
    verified: VerifiedRoot,
    /// Headers of the set's first data shred.
    header: CommonHeader,
    first_code: u32,
    /// The Merkle root of the set before.
    chained_root: [u8; 32],
    /// The retransmitter's signature of a received shred; empty if not resigned.
    retransmitter: Vec<u8>,
}

/// Recovers all missing shreds of a set, data first. It needs 32 different shreds with the same Merkle root, at
/// least one of which is a coding shred.
///
/// # Errors
/// See [`RecoverError`].
pub fn recover(shreds: &[Shred<Signed>]) -> Result<Vec<Shred<Signed>>, RecoverError> {
    let known = by_leaf(shreds)?;
    let count = known.iter().flatten().count();
    if count < SHREDS_PER_KIND {
        return Err(RecoverError::TooFew(count));
    }

    let code = shreds
        .iter()
        .find(|shred| shred.kind() == Kind::Code)
        .ok_or(RecoverError::NoCode)?;
    let set = SetHeader::new(shreds, code.index().get() - u32::from(code.position()))?;
    let shard_size = set.header.variant.shard_range().len();

    let mut shards = missing_shards(&known, 0..SHREDS_PER_SET, shard_size);
    erasure::decode(received_shards(&known), &mut shards);

    let parts = set.fill_gaps(&known, borrowed(&shards), shards.len() * CODE_SHRED_SIZE);
    seal::adopt(parts, &set.verified).map_err(RecoverError::NotOfTree)
}

/// Arranges the shreds of a set by leaf.
pub(super) fn by_leaf(shreds: &[Shred<Signed>]) -> Result<[Leaf<'_>; SHREDS_PER_SET], RecoverError> {
    let mut leaves = [None; SHREDS_PER_SET];
    for shred in shreds {
        *leaves.get_mut(shred.leaf_index()).ok_or(RecoverError::Config)? = Some(shred);
    }
    Ok(leaves)
}

pub(super) fn received_shards<'a>(known: &'a [Leaf<'a>]) -> impl Iterator<Item = Shard<'a>> {
    known
        .iter()
        .flatten()
        .map(|shred| (shred.leaf_index(), shred.erasure_shard()))
}

/// A zeroed shard for each of these leaves that has no shred.
pub(super) fn missing_shards(known: &[Leaf<'_>], leaves: Range<usize>, shard_size: usize) -> Vec<OwnedShard> {
    leaves
        .filter(|leaf| known[*leaf].is_none())
        .map(|leaf| (leaf, vec![0; shard_size]))
        .collect()
}

pub(super) fn borrowed(shards: &[OwnedShard]) -> impl Iterator<Item = Shard<'_>> {
    shards.iter().map(|(leaf, shard)| (*leaf, &shard[..]))
}

impl SetHeader {
    /// Checks that the shreds belong to one standard set. `first_code` is the index of its first coding shred.
    pub(crate) fn new(shreds: &[Shred<Signed>], first_code: u32) -> Result<Self, RecoverError> {
        let first = shreds.first().ok_or(RecoverError::TooFew(0))?;
        let verified = first.verified_root();
        let resigned = first.resigned();

        for shred in shreds {
            // A leader can sign one root twice, so signatures may differ.
            let is_same_set = shred.merkle_root() == verified.root()
                && shred.slot() == verified.slot()
                && shred.fec_set_index() == verified.fec_set_index()
                && shred.version() == first.version();
            if !is_same_set {
                return Err(RecoverError::Mixed(shred.kind(), shred.index()));
            }

            let has_standard_layout = match shred.kind() {
                Kind::Data => shred.leaf_index() < SHREDS_PER_KIND,
                Kind::Code => [shred.num_data(), shred.num_code()].map(usize::from) == [SHREDS_PER_KIND; 2],
            };
            if !has_standard_layout || shred.variant() != Variant::standard(shred.kind(), resigned) {
                return Err(RecoverError::Config);
            }
        }

        Ok(Self {
            verified,
            header: CommonHeader {
                variant: Variant::standard(Kind::Data, resigned),
                slot: first.slot(),
                index: ShredIndex::new(first.fec_set_index().get()),
                version: first.version(),
                fec_set_index: first.fec_set_index(),
            },
            first_code,
            chained_root: first.chained_merkle_root().to_bytes(),
            retransmitter: first
                .retransmitter_signature()
                .map(|s| s.as_ref().to_vec())
                .unwrap_or_default(),
        })
    }

    /// Lists a shred for every leaf: the known ones, and new ones built from `shards`, which must be in leaf order. The
    /// new ones share a buffer of `bytes`.
    pub(super) fn fill_gaps<'a, 's>(
        &self,
        known: &[Leaf<'a>],
        shards: impl Iterator<Item = Shard<'s>>,
        bytes: usize,
    ) -> Vec<Part<'a>> {
        let mut buffer = BytesMut::zeroed(bytes);
        let mut parts = Vec::with_capacity(known.len());
        parts.extend(known.iter().flatten().map(|shred| Part::Known(shred)));
        for (leaf, shard) in shards {
            parts.insert(leaf, Part::Fresh(self.rebuild(leaf, shard, &mut buffer)));
        }
        parts
    }

    /// Builds a shred around its shard, without the signature and the Merkle proof.
    fn rebuild(&self, leaf: usize, shard: &[u8], buffer: &mut BytesMut) -> BytesMut {
        let data = self.header.variant;
        let variant = if leaf < SHREDS_PER_KIND {
            data
        } else {
            data.other_kind()
        };
        let mut payload = buffer.split_to(variant.size());

        // A data shard includes its shred's headers, but a coding shard does not.
        if let Some(position) = leaf.checked_sub(SHREDS_PER_KIND) {
            let index = ShredIndex::new(self.first_code + position as u32);
            let common_header = CommonHeader {
                variant,
                index,
                ..self.header
            };
            common_header.write(&mut payload);

            let count = SHREDS_PER_KIND as u16;
            let code_header = CodeHeader {
                num_data: count,
                num_code: count,
                position: position as u16,
            };
            code_header.write(&mut payload);
        }

        payload[variant.shard_range()].copy_from_slice(shard);
        payload[variant.root_range()].copy_from_slice(&self.chained_root);
        payload[variant.retransmitter_range()].copy_from_slice(&self.retransmitter);
        payload
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shredder;
    use rand::{SeedableRng as _, seq::SliceRandom as _};
    use rand_chacha::ChaCha8Rng;
    use solana_keypair::Keypair;
    use sundog_types::{Hash, Slot, sign::Identity};

    fn leader() -> Identity {
        Identity::new(Keypair::new_from_array([1; 32]))
    }

    /// The last set of a block, data first.
    fn set(fill: u8) -> Vec<Shred<Signed>> {
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 7, Hash::default()).expect("parent");
        let mut sets = shredder.shred(&[fill; 20_000], 3, true, &leader()).expect("room");
        let set = sets.pop().expect("one set");
        set.data.into_iter().chain(set.code).collect()
    }

    #[test]
    fn any_32_of_64_shreds_recover_the_others() {
        let set = set(9);
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut leaves = (0..SHREDS_PER_SET).collect::<Vec<_>>();
        for round in 0..500 {
            leaves.shuffle(&mut rng);
            let given = leaves[..32].iter().map(|leaf| set[*leaf].clone()).collect::<Vec<_>>();
            let recovered = recover(&given).unwrap_or_else(|e| panic!("round {round}: {e}"));
            assert_eq!(recovered.len(), 32);
            for shred in recovered {
                assert!(!leaves[..32].contains(&shred.leaf_index()));
                assert_eq!(shred.payload(), set[shred.leaf_index()].payload());
            }
        }
    }

    #[test]
    fn recovery_fails_with_fewer_than_32_distinct_shreds() {
        let set = set(9);
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let mut leaves = (0..SHREDS_PER_SET).collect::<Vec<_>>();
        for count in 0..32 {
            leaves.shuffle(&mut rng);
            let mut given = leaves[..count].iter().map(|p| set[*p].clone()).collect::<Vec<_>>();
            given.extend(given.clone());
            assert_eq!(recover(&given).err(), Some(RecoverError::TooFew(count)));
        }
    }

    #[test]
    fn complete_set_has_nothing_to_recover() {
        assert_eq!(recover(&set(9)).map(|shreds| shreds.len()), Ok(0));
    }

    #[test]
    fn recovery_needs_a_coding_shred() {
        assert_eq!(recover(&set(9)[..32]).err(), Some(RecoverError::NoCode));
    }

    #[test]
    fn two_versions_of_a_set_are_not_mixed() {
        let mut given = set(9);
        given.splice(40.., set(8).split_off(40));
        let refused = recover(&given[10..50]).err();
        assert!(
            matches!(refused, Some(RecoverError::Mixed(Kind::Code, _))),
            "{refused:?}"
        );
    }

    #[test]
    fn corrupt_parity_fails_the_merkle_check() {
        // The leader signs a tree over data, with noise in place of the parity: every shred verifies.
        let noise = |(leaf, shred): (usize, Shred<Signed>)| {
            let mut payload = BytesMut::from(&shred.payload()[..]);
            if leaf >= SHREDS_PER_KIND {
                payload[shred.variant().shard_range()].fill(leaf as u8);
            }
            payload
        };
        let payloads = set(9).into_iter().enumerate().map(noise).collect();
        let corrupt = seal::sign(payloads, &leader()).expect("a whole set");
        let refused = recover(&corrupt[1..40]).err();
        assert!(matches!(refused, Some(RecoverError::NotOfTree(_))), "{refused:?}");
    }

    #[test]
    fn recovered_shreds_verify_like_those_of_the_leader() {
        use sundog_types::{shred::signature_holds, sign::Sign as _};
        let given = set(9).split_off(32);
        for shred in recover(&given).expect("32 of 64") {
            let again = Shred::raw(shred.into_payload()).parse().expect("parses");
            again.verify(&leader().identity(), signature_holds).expect("is signed");
        }
    }
}
