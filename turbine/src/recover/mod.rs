//! Recovers the missing shreds of an FEC set from any 32 of its 64 (protocol/shreds.md#erasure-code).

pub(crate) mod padding;

use crate::kernel::erasure::Kernel;
use bytes::BytesMut;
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
    /// Without a code shred the first code index is not known.
    #[error("the FEC set has no coding shred yet; wait for one")]
    NoCode,
    /// The shreds belong to different sets, or to different versions of one.
    #[error("shred {0:?} {1} is from a different FEC set than the first; group shreds by Merkle root")]
    Mixed(Kind, ShredIndex),
    /// Not a set of 32 data and 32 code shreds.
    #[error("the FEC set does not have 32 data and 32 coding shreds; repair the missing ones")]
    Config,
    /// The parity does not match the shreds under the signed root: whatever honest nodes recover, it is not what the
    /// leader signed.
    #[error("the parity does not match the signed Merkle tree; the leader is at fault, mark its slot")]
    NotOfTree(#[source] SealError),
}

/// Up to this many code shards are computed one by one. Computing all at once costs as much as five.
const FEW: usize = 4;

/// The Reed-Solomon code for 32 data and 32 code shards.
#[derive(Clone, Copy, Debug, Default)]
pub struct Codec(pub(crate) Kernel);

/// An FEC set to decode: a job for the pool that takes some 100 microseconds. Comes from [`crate::Effect::Recover`].
#[derive(Clone, Debug)]
pub struct RecoverJob {
    /// To be returned with the answer.
    pub id: u64,
    /// At least 32 shreds of the set, or fewer if its padding makes up for the rest.
    pub shreds: Vec<Shred<Signed>>,
}

impl RecoverJob {
    /// Decodes the set. The result goes into [`crate::Input::Recovered`].
    ///
    /// # Errors
    /// See [`RecoverError`].
    pub fn run(self) -> (u64, Result<Vec<Shred<Signed>>, RecoverError>) {
        if self.shreds.len() < SHREDS_PER_KIND {
            return (self.id, padding::restore(&self.shreds));
        }
        (self.id, Codec::new().recover(&self.shreds))
    }
}

/// What the shreds of a set have in common.
pub(crate) struct SetHeader {
    verified: VerifiedRoot,
    /// Headers of the set's first data shred.
    header: CommonHeader,
    first_code: u32,
    /// The Merkle root of the set before.
    chain: [u8; 32],
    /// The retransmitter's signature of a received shred; empty if not resigned.
    retransmitter: Vec<u8>,
}

impl Codec {
    /// Sets up the code with the fastest kernel that this machine supports.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Computes the parity of 32 data shards into 32 code shards of the same length.
    ///
    /// # Panics
    /// Unless there are 32 data and 32 code shards, all of one length.
    pub fn encode(&self, data: &[&[u8]], code: &mut [&mut [u8]]) {
        self.0.encode(data, code);
    }

    /// Recovers all missing shreds of a set, data first, from any 32 different ones of which at least one is a code
    /// shred. All given shreds must have the same root, and the tree over the recovered set must have that root, too.
    ///
    /// # Errors
    /// See [`RecoverError`].
    pub fn recover(&self, shreds: &[Shred<Signed>]) -> Result<Vec<Shred<Signed>>, RecoverError> {
        let mut known = [const { None::<&Shred<Signed>> }; SHREDS_PER_SET];
        for shred in shreds {
            let place = known.get_mut(shred.leaf_index()).ok_or(RecoverError::Config)?;
            *place = Some(shred);
        }
        let count = known.iter().flatten().count();
        if count < SHREDS_PER_KIND {
            return Err(RecoverError::TooFew(count));
        }
        let set = SetHeader::of(shreds)?;
        let missing = self.restored(&known, set.header.variant.shard_range().len());
        let mut buffer = BytesMut::zeroed(missing.len() * CODE_SHRED_SIZE);
        let mut fresh = missing.iter();
        let parts = known.iter().enumerate().map(|(place, shred)| match shred {
            Some(shred) => Part::Known(shred),
            None => Part::Fresh(set.rebuild(place, fresh.next().expect("one for each"), &mut buffer)),
        });
        seal::adopt(parts.collect(), &set.verified).map_err(RecoverError::NotOfTree)
    }

    /// Computes the missing shards, in order. Data shards are restored first, from any 32; code shards are then
    /// computed from the data, which is cheaper the more are missing.
    fn restored(&self, known: &[Option<&Shred<Signed>>; SHREDS_PER_SET], size: usize) -> Vec<Vec<u8>> {
        let shard = |place: usize| known[place].map(|shred| (place, shred.erasure_shard()));
        let lost = |places: std::ops::Range<usize>| -> Vec<(usize, Vec<u8>)> {
            places.filter(|place| known[*place].is_none()).map(|place| (place, vec![0; size])).collect()
        };
        let restore = |from: &[(usize, &[u8])], lost: &mut [(usize, Vec<u8>)]| {
            let mut lost: Vec<_> = lost.iter_mut().map(|(place, shard)| (*place, &mut shard[..])).collect();
            self.0.restore(from, &mut lost);
        };
        let (mut data, mut code) = (lost(0..SHREDS_PER_KIND), lost(SHREDS_PER_KIND..SHREDS_PER_SET));
        if !data.is_empty() {
            restore(&(0..SHREDS_PER_SET).filter_map(shard).take(SHREDS_PER_KIND).collect::<Vec<_>>(), &mut data);
        }
        let mut fresh = data.iter().map(|(place, shard)| (*place, &shard[..]));
        let whole = (0..SHREDS_PER_KIND).map(|place| shard(place).unwrap_or_else(|| fresh.next().expect("restored")));
        let whole: Vec<_> = whole.collect();
        if code.len() > FEW {
            let mut all = vec![vec![0; size]; SHREDS_PER_KIND];
            let data: Vec<_> = whole.iter().map(|(_, shard)| *shard).collect();
            self.0.encode(&data, &mut all.iter_mut().map(Vec::as_mut_slice).collect::<Vec<_>>());
            code.iter_mut().for_each(|(place, shard)| *shard = std::mem::take(&mut all[*place - SHREDS_PER_KIND]));
        } else {
            restore(&whole, &mut code);
        }
        data.into_iter().chain(code).map(|(_, shard)| shard).collect()
    }
}

impl SetHeader {
    fn of(shreds: &[Shred<Signed>]) -> Result<Self, RecoverError> {
        let code = shreds.iter().find(|shred| shred.kind() == Kind::Code);
        let code = code.ok_or(RecoverError::NoCode)?;
        Self::with_first_code(shreds, code.index().get() - u32::from(code.position()))
    }

    pub(crate) fn with_first_code(shreds: &[Shred<Signed>], first_code: u32) -> Result<Self, RecoverError> {
        let first = shreds.first().ok_or(RecoverError::TooFew(0))?;
        let (verified, resigned) = (first.verified_root(), first.resigned());
        for shred in shreds {
            // A leader can sign one root twice, so signatures may differ.
            let together = shred.merkle_root() == verified.root()
                && shred.slot() == verified.slot()
                && shred.fec_set_index() == verified.fec_set_index()
                && shred.version() == first.version();
            if !together {
                return Err(RecoverError::Mixed(shred.kind(), shred.index()));
            }
            let in_place = match shred.kind() {
                Kind::Data => shred.leaf_index() < SHREDS_PER_KIND,
                Kind::Code => [shred.num_data(), shred.num_code()].map(usize::from) == [SHREDS_PER_KIND; 2],
            };
            if !in_place || shred.variant() != Variant::standard(shred.kind(), resigned) {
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
            chain: first.chained_merkle_root().to_bytes(),
            retransmitter: first.retransmitter_signature().map(|s| s.as_ref().to_vec()).unwrap_or_default(),
        })
    }

    /// A shred that is complete except for signature and proof, split off the buffer.
    pub(crate) fn rebuild(&self, place: usize, shard: &[u8], buffer: &mut BytesMut) -> BytesMut {
        let data = self.header.variant;
        let variant = if place < SHREDS_PER_KIND { data } else { data.other_kind() };
        let mut payload = buffer.split_to(variant.size());
        if let Some(position) = place.checked_sub(SHREDS_PER_KIND) {
            let index = ShredIndex::new(self.first_code + position as u32);
            CommonHeader { variant, index, ..self.header }.write(&mut payload);
            let count = SHREDS_PER_KIND as u16;
            CodeHeader { num_data: count, num_code: count, position: position as u16 }.write(&mut payload);
        }
        payload[variant.shard_range()].copy_from_slice(shard);
        payload[variant.root_range()].copy_from_slice(&self.chain);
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
    fn any_32_of_64_bring_back_the_others() {
        let (set, codec) = (set(9), Codec::new());
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut places = (0..SHREDS_PER_SET).collect::<Vec<_>>();
        for round in 0..500 {
            places.shuffle(&mut rng);
            let given = places[..32].iter().map(|place| set[*place].clone()).collect::<Vec<_>>();
            let recovered = codec.recover(&given).unwrap_or_else(|e| panic!("round {round}: {e}"));
            assert_eq!(recovered.len(), 32);
            for shred in recovered {
                assert!(!places[..32].contains(&shred.leaf_index()));
                assert_eq!(shred.payload(), set[shred.leaf_index()].payload());
            }
        }
    }

    #[test]
    fn fewer_than_32_different_shreds_bring_back_nothing() {
        let (set, codec) = (set(9), Codec::new());
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let mut places = (0..SHREDS_PER_SET).collect::<Vec<_>>();
        for count in 0..32 {
            places.shuffle(&mut rng);
            let mut given = places[..count].iter().map(|p| set[*p].clone()).collect::<Vec<_>>();
            given.extend(given.clone());
            assert_eq!(codec.recover(&given).err(), Some(RecoverError::TooFew(count)));
        }
    }

    #[test]
    fn a_whole_set_needs_nothing_back() {
        assert_eq!(Codec::new().recover(&set(9)).map(|shreds| shreds.len()), Ok(0));
    }

    #[test]
    fn data_alone_does_not_tell_the_code_indexes() {
        assert_eq!(Codec::new().recover(&set(9)[..32]).err(), Some(RecoverError::NoCode));
    }

    #[test]
    fn two_versions_of_a_set_are_not_mixed() {
        let mut given = set(9);
        given.splice(40.., set(8).split_off(40));
        let refused = Codec::new().recover(&given[10..50]).err();
        assert!(matches!(refused, Some(RecoverError::Mixed(Kind::Code, _))), "{refused:?}");
    }

    #[test]
    fn parity_that_does_not_belong_to_the_signed_tree_is_refused_by_name() {
        // The leader signs a tree over data, with noise in place of the parity: every shred verifies.
        let noise = |(place, shred): (usize, Shred<Signed>)| {
            let mut payload = BytesMut::from(&shred.payload()[..]);
            if place >= SHREDS_PER_KIND {
                payload[shred.variant().shard_range()].fill(place as u8);
            }
            payload
        };
        let payloads = set(9).into_iter().enumerate().map(noise).collect();
        let lie = seal::sign(payloads, &leader()).expect("a whole set");
        let refused = Codec::new().recover(&lie[1..40]).err();
        assert!(matches!(refused, Some(RecoverError::NotOfTree(_))), "{refused:?}");
    }

    #[test]
    fn recovered_shreds_verify_like_those_of_the_leader() {
        use sundog_types::{shred::signature_holds, sign::Sign as _};
        let given = set(9).split_off(32);
        for shred in Codec::new().recover(&given).expect("32 of 64") {
            let again = Shred::raw(shred.into_payload()).parse().expect("parses");
            again.verify(&leader().identity(), signature_holds).expect("is signed");
        }
    }
}
