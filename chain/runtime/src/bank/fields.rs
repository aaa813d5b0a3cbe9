//! What the store keeps of the rooted bank besides its accounts, in every released format.
//!
//! Rooting, snapshot import and state sync each build a [`BankFields`], and a bank is restored from one. Only this file
//! knows the keys and encodings. Agave's counterpart is `BankFieldsToDeserialize` in `runtime/src/bank.rs`.

use super::{
    epoch_rewards::PendingRewards,
    parameters::{Parameters, Position},
};
use crate::{
    blockhash_queue::BlockhashQueue,
    stakes::EpochTerms,
    status_cache::{BlockStatuses, Earlier, StatusCache},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{
    Hash, Pubkey,
    stakes::EpochStakes,
    store::{Batch, Space, Store, StoreError},
};

/// The key of the rooted bank's fields.
const BANK_KEY: &[u8] = b"rooted bank";
/// The key prefix of a rooted block's transaction statuses. The slot follows, big-endian.
const STATUS_KEY: &[u8] = b"statuses/";
/// The key of [`Earlier`]. It is written once, and not read any more when it is over.
const EARLIER_KEY: &[u8] = b"statuses before the snapshot";
/// The format that is written. Each format appends fields to the one before.
const FORMAT: u32 = 3;

/// The state of a frozen bank, except for its accounts and transaction statuses.
pub(super) struct BankFields {
    pub(super) position: Position,
    pub(super) parameters: Parameters,
    pub(super) hash: Hash,
    pub(super) queue: BlockhashQueue,
    pub(super) lattice: Vec<u8>,
    pub(super) epoch_stakes: BTreeMap<u64, EpochStakes>,
    /// The blocks in the status cache. Each has its own key, so that a root writes only the new ones.
    pub(super) status_slots: Vec<u64>,
    pub(super) rewards: Option<PendingRewards>,
    pub(super) epoch_terms: BTreeMap<u64, EpochTerms>,
    pub(super) block_id: Option<Hash>,
}

/// What format 1 keeps of rewards: there was no inflation, so they only advance observed credits.
#[derive(Serialize, Deserialize)]
struct SavedCredits {
    at_block_height: u64,
    parent_blockhash: Hash,
    points: u128,
    credits: Vec<(Pubkey, u64)>,
}

/// Why the rooted bank cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// The store has no rooted bank.
    #[error("the store has no rooted bank; start from the genesis")]
    Nothing,
    /// A value does not decode, or has another format.
    #[error(
        "cannot decode the rooted bank ({0}); move the ledger aside with `sundog ledger renew`, and restart the node"
    )]
    Malformed(&'static str),
    /// The accounts are not those that the bank had.
    #[error(
        "the accounts in the ledger do not match the rooted bank, so some are missing or modified; move the ledger \
         aside with `sundog ledger renew`, and restart the node"
    )]
    Accounts,
    /// The store failed.
    #[error("{0}")]
    Store(String),
}

impl BankFields {
    pub(super) fn load(store: &dyn Store) -> Result<Self, RestoreError> {
        let bytes = store.get(Space::Singles, BANK_KEY).map_err(store_failed)?;
        Self::decode(&bytes.ok_or(RestoreError::Nothing)?)
    }

    pub(super) fn load_statuses(&self, store: &dyn Store) -> Result<StatusCache, RestoreError> {
        let stored = |key: &[u8]| store.get(Space::Singles, key).map_err(store_failed);

        let mut blocks = Vec::with_capacity(self.status_slots.len());
        for slot in &self.status_slots {
            let bytes =
                stored(&status_key(*slot))?.ok_or(RestoreError::Malformed("transaction statuses are missing"))?;
            blocks.push(BlockStatuses::decode(&bytes).map_err(|_| RestoreError::Malformed("transaction statuses"))?);
        }

        let earlier = stored(EARLIER_KEY)?.map(|bytes| Earlier::decode(&bytes)).transpose();
        let earlier = earlier.map_err(|_| RestoreError::Malformed("transaction statuses of a snapshot"))?;
        Ok(StatusCache::restore(blocks, earlier))
    }

    /// The writes of these fields, and of the statuses that the store lacks.
    pub(super) fn batch<'a>(&self, new_blocks: impl Iterator<Item = &'a BlockStatuses>) -> Batch {
        let mut batch = Batch::default();
        for block in new_blocks {
            batch.put(Space::Singles, status_key(block.slot), block.encode());
        }
        batch.put(Space::Singles, BANK_KEY, self.encode());
        batch
    }

    /// Deletes the statuses of the `stored` blocks that have left the status cache.
    pub(super) fn delete_expired_statuses(&self, stored: &BTreeSet<u64>, batch: &mut Batch) {
        let kept: BTreeSet<u64> = self.status_slots.iter().copied().collect();
        for slot in stored.difference(&kept) {
            batch.delete(Space::Singles, status_key(*slot));
        }
    }

    fn encode(&self) -> Vec<u8> {
        let Self {
            position,
            parameters,
            hash,
            queue,
            lattice,
            epoch_stakes,
            status_slots,
            ..
        } = self;
        let credits: Option<SavedCredits> = None;

        let format_1 = (
            position,
            parameters,
            hash,
            queue,
            lattice,
            epoch_stakes,
            credits,
            status_slots,
        );
        let format_2 = (&self.rewards, &parameters.inflation);
        let format_3 = (&self.epoch_terms, self.block_id);
        bincode::serialize(&(FORMAT, format_1, format_2, format_3)).expect("a bank's fields always encode")
    }

    fn decode(mut bytes: &[u8]) -> Result<Self, RestoreError> {
        let format: u32 = read(&mut bytes)?;
        let (position, parameters, hash, queue, lattice, epoch_stakes) = read(&mut bytes)?;
        let (credits, status_slots): (Option<SavedCredits>, _) = read(&mut bytes)?;
        if !(1..=FORMAT).contains(&format) {
            return Err(RestoreError::Malformed("its format is from a different version"));
        }

        let (rewards, inflation) = if format >= 2 {
            read(&mut bytes)?
        } else {
            (
                credits.map(|old| PendingRewards::of_credits(old.at_block_height, old.credits)),
                Default::default(),
            )
        };
        let (epoch_terms, block_id) = if format >= 3 {
            read(&mut bytes)?
        } else {
            Default::default()
        };

        let parameters = Parameters {
            inflation,
            ..parameters
        };
        Ok(Self {
            position,
            parameters,
            hash,
            queue,
            lattice,
            epoch_stakes,
            status_slots,
            rewards,
            epoch_terms,
            block_id,
        })
    }
}

/// Writes the statuses that came with a snapshot.
pub(super) fn put_snapshot_statuses(batch: &mut Batch, earlier: &Earlier) {
    batch.put(Space::Singles, EARLIER_KEY, earlier.encode());
}

pub(super) fn store_failed(error: StoreError) -> RestoreError {
    RestoreError::Store(error.to_string())
}

fn read<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, RestoreError> {
    bincode::deserialize_from(bytes).map_err(|_| RestoreError::Malformed("its fields"))
}

fn status_key(slot: u64) -> Vec<u8> {
    let mut key = STATUS_KEY.to_vec();
    key.extend_from_slice(&slot.to_be_bytes());
    key
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        bank::tests::{Memory, NODE, localnet, start},
        genesis::Inflation,
    };

    fn fields() -> BankFields {
        let store = Memory::default();
        store
            .commit(&start(&localnet(128)).root_batch(), false)
            .expect("memory");
        BankFields {
            rewards: Some(PendingRewards::of_credits(7, vec![(NODE, 11)])),
            block_id: Some(Hash::new_from_array([5; 32])),
            ..BankFields::load(&store).expect("it was written")
        }
    }

    /// The bytes of a released format: what all have in common, and then `added`.
    fn released(format: u32, credits: Option<SavedCredits>, added: impl Serialize) -> Vec<u8> {
        let BankFields {
            position,
            parameters,
            hash,
            queue,
            lattice,
            epoch_stakes,
            status_slots,
            ..
        } = fields();
        let all = (
            format,
            position,
            parameters,
            hash,
            queue,
            lattice,
            epoch_stakes,
            credits,
            status_slots,
            added,
        );
        bincode::serialize(&all).expect("it encodes")
    }

    #[test]
    fn the_first_format_is_read_with_the_credits_that_it_still_had_to_store() {
        let credits = SavedCredits {
            at_block_height: 7,
            parent_blockhash: Hash::default(),
            points: 5,
            credits: vec![(NODE, 11)],
        };
        let read = BankFields::decode(&released(1, Some(credits), ())).expect("it is read");
        assert_eq!(
            (read.rewards, read.parameters.inflation),
            (fields().rewards, Inflation::default())
        );
    }

    #[test]
    fn the_second_format_has_rewards_and_no_block_id() {
        let rewards = fields().rewards;
        let read = BankFields::decode(&released(2, None, (&rewards, Inflation::default()))).expect("it is read");
        assert_eq!((read.rewards, read.block_id), (rewards, None));
    }

    #[test]
    fn the_third_format_survives_a_round_trip_and_no_truncation() {
        let fields = fields();
        let added = (
            &fields.rewards,
            &fields.parameters.inflation,
            &fields.epoch_terms,
            fields.block_id,
        );
        let bytes = released(3, None, added);
        assert_eq!(BankFields::decode(&bytes).expect("it is read").encode(), bytes);

        for length in 0..bytes.len() {
            assert_eq!(
                BankFields::decode(&bytes[..length]).err(),
                Some(RestoreError::Malformed("its fields"))
            );
        }
    }

    #[test]
    fn an_unknown_format_is_refused() {
        for format in [0, FORMAT + 1] {
            let refused = BankFields::decode(&released(format, None, ())).err();
            assert_eq!(
                refused,
                Some(RestoreError::Malformed("its format is from a different version"))
            );
        }
    }
}
