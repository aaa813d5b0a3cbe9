//! Proof of a bank hash under Alpenglow (protocol/snapshots.md#alpenglow).
//!
//! ```text
//!   checkpoint -> BLS keys -> finalization certificate -> block id -> FEC set -> shred -> the footer's bank hash
//! ```

use crate::{Refusal, wire};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use sundog_types::{
    Hash, Pubkey, ShredIndex, Slot,
    alpenglow::{Finality, Key, Marker, Member, Outline, Ranks, Scheme, prefix, proves_set},
    read::Reader,
    shred::{Kind, Parsed, SHREDS_PER_KIND, Shred},
    stakes::EpochStakes,
};

/// No transaction begins with this byte, which counts its signatures.
const TAG: u8 = 0;
const SET: u32 = SHREDS_PER_KIND as u32;
/// A footer begins one of the last FEC sets of its block. Those of other leaders are passed over.
const SETS_SEARCHED: usize = 3;

/// What a node has of an Alpenglow chain's blocks.
pub trait Footers {
    /// What a block's id is computed from.
    fn outline(&self, slot: Slot) -> Option<Outline>;
    /// A data shred of a block.
    fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes>;
    /// The BLS keys of a slot's vote accounts, in the order of their addresses.
    fn keys_at(&self, slot: Slot) -> Option<Vec<Vec<u8>>>;
    /// The shred version that the votes on a slot have signed.
    fn shred_version(&self, slot: Slot) -> u16;
}

/// What stands for a BLS key in the stakes behind a checkpoint, in place of the authorized voter.
#[must_use]
pub fn key_digest(key: &[u8]) -> Pubkey {
    Pubkey::new_from_array(Sha256::digest(key).into())
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FinalityProof {
    shred_version: u16,
    keys: Vec<Vec<u8>>,
    /// As a later block's footer has it.
    finality: Vec<u8>,
    sets: u32,
    /// The footer's first shred and the one before it, each with the proof of its FEC set. The earlier one ends a
    /// batch, which shows that the later one is not in the middle of a transaction made to look like a footer.
    shreds: [(Bytes, Vec<u8>); 2],
}

fn parse(bytes: Bytes) -> Option<Shred<Parsed>> {
    Shred::raw(bytes)
        .parse()
        .ok()
        .filter(|shred| shred.kind() == Kind::Data)
}

/// The index of the shred that begins a block's footer.
fn footer_index(footers: &dyn Footers, slot: Slot, outline: &Outline) -> Option<u32> {
    let shred = |index| parse(footers.data_shred(slot, ShredIndex::new(index))?);
    (1..outline.roots.len() as u32)
        .rev()
        .take(SETS_SEARCHED)
        .map(|set| set * SET)
        .find(|index| {
            let is_footer = shred(*index).is_some_and(|first| Marker::bank_hash_in(first.data()).is_some());
            is_footer && shred(index - 1).is_some_and(|before| before.data_complete())
        })
}

/// The finalization that a block's footer carries.
pub(crate) fn in_footer(footers: &dyn Footers, slot: Slot) -> Option<Finality> {
    let first = footer_index(footers, slot, &footers.outline(slot)?)?;
    let shreds = (first..first + SET).map_while(|index| parse(footers.data_shred(slot, ShredIndex::new(index))?));
    let batch: Vec<u8> = shreds
        .map(|shred| shred.data_bytes())
        .take_while(|data| !data.is_empty())
        .flatten()
        .collect();
    if let Some(Marker::Footer(footer)) = Marker::decode(&batch).ok()? {
        footer.finality
    } else {
        None
    }
}

impl FinalityProof {
    /// The encoded proof for the block that a finalization names.
    pub(crate) fn make(footers: &dyn Footers, finality: &Finality) -> Option<Bytes> {
        let slot = finality.block.slot;
        let outline = footers
            .outline(slot)
            .filter(|outline| outline.id() == finality.block.id)?;
        let first = footer_index(footers, slot, &outline)?;
        let proven = |index: u32| {
            Some((
                footers.data_shred(slot, ShredIndex::new(index))?,
                outline.proof((index / SET) as usize),
            ))
        };
        let proof = Self {
            shred_version: footers.shred_version(slot),
            keys: footers.keys_at(slot)?,
            finality: finality.encode(),
            sets: outline.roots.len() as u32,
            shreds: [proven(first - 1)?, proven(first)?],
        };
        Some([&[TAG], &wire::encode(&proof)[..]].concat().into())
    }

    /// The proof in a certificate's votes. `None` if they are Tower BFT's.
    pub(crate) fn of(votes: &[Bytes]) -> Option<Result<Self, Refusal>> {
        let [only] = votes else { return None };
        only.strip_prefix(&[TAG]).map(wire::decode)
    }

    /// Checks that the block of a slot with this bank hash is final. Returns the share of the stake that finalized it.
    pub(crate) fn verify(&self, (slot, bank_hash): (Slot, Hash), stakes: &EpochStakes) -> Result<u64, Refusal> {
        let finality = Finality::read(&mut Reader::new(&self.finality)).or(Err(Refusal::Malformed))?;
        let in_block = |(bytes, proof): &(Bytes, Vec<u8>)| {
            let shred = parse(bytes.clone())?;
            let place = (shred.index().get() / SET, self.sets);
            proves_set(finality.block.id, place, prefix(&shred.merkle_root().ok()?), proof).then_some(shred)
        };
        let [Some(before), Some(first)] = self.shreds.each_ref().map(in_block) else {
            return Err(Refusal::OtherBlock);
        };
        let begins_batch = before.data_complete() && before.index().next() == first.index();
        if finality.block.slot != slot || !begins_batch || Marker::bank_hash_in(first.data()) != Some(bank_hash) {
            return Err(Refusal::OtherBlock);
        }
        let ranks = self
            .ranks(stakes)
            .ok_or(Refusal::Vote("its keys are not those of the trusted stakes"))?;
        let certificates = finality.certificates(Scheme::Bls).ok_or(Refusal::Malformed)?;
        if certificates
            .iter()
            .any(|each| ranks.verify(each, Scheme::Bls, self.shred_version).is_err())
        {
            return Err(Refusal::Vote("it is not signed by enough stake"));
        }
        let stake = u128::from(ranks.stake_of(finality.finalize.signers.all()));
        Ok((stake * 100 / u128::from(ranks.total())) as u64)
    }

    fn ranks(&self, stakes: &EpochStakes) -> Option<Ranks> {
        let voters = || stakes.by_vote_account.iter().zip(&self.keys);
        let are_trusted = voters().all(|((_, vote), key)| vote.authorized_voter == key_digest(key));
        let members = voters().filter_map(|((account, vote), key)| {
            Some(Member {
                vote_account: *account,
                node: vote.node,
                stake: vote.stake,
                key: Key::of_vote_account(key)?,
            })
        });
        (are_trusted && self.keys.len() == stakes.by_vote_account.len()).then(|| Ranks::new(members.collect()))
    }
}
