//! The outcomes of a fork's recent transactions, so that none lands twice and clients can ask for them.

use crate::{
    layers::Seeded,
    runs::{Runs, fingerprint},
    shared_queue::SharedQueue,
};
use indexmap::IndexMap;
use solana_transaction_error::TransactionError;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_types::{Hash, Signature, compact::CompactSort};

/// The most blocks remembered: twice the lifetime of a blockhash. A durable nonce cannot be used again anyway once it
/// has advanced.
pub const STATUS_BLOCKS_MAX: usize = 300;

/// About what a transaction takes in the two maps of its block and in the runs.
const TRANSACTION_BYTES: usize = 180;
/// How many bytes of a message hash name a transaction in a snapshot.
pub(crate) const KEY_BYTES: usize = 20;
/// The last such bytes of a hash begin here.
pub(crate) const OFFSET_MAX: u64 = 12;
/// These bytes.
pub(crate) type KeyPart = [u8; KEY_BYTES];
/// For each blockhash, where the known part of message hashes begins, and those parts.
pub(crate) type PartsByHash = BTreeMap<Hash, (u64, BTreeSet<KeyPart>)>;
/// Stands for the age of a transaction's blockhash if it has a nonce instead, or if that was not recorded.
const NO_AGE: u8 = u8::MAX;

/// A status: the transaction's outcome.
pub type Status = Result<(), TransactionError>;

/// The transactions of one block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BlockStatuses {
    pub(crate) slot: u64,
    pub(crate) block_height: u64,
    /// Message hashes, with how many blocks old the blockhash was.
    messages: IndexMap<Hash, u8, Seeded>,
    signatures: IndexMap<Signature, Status, Seeded>,
}

/// A transaction in a block, and the blockhash that it landed on.
pub(crate) struct Landed<'a> {
    pub(crate) blockhash: Hash,
    pub(crate) message: &'a Hash,
    pub(crate) signature: &'a Signature,
    pub(crate) status: &'a Status,
}

impl BlockStatuses {
    pub(crate) fn new(slot: u64, block_height: u64, seed: Seeded) -> Self {
        let (messages, signatures) = (IndexMap::with_hasher(seed), IndexMap::with_hasher(seed));
        Self {
            slot,
            block_height,
            messages,
            signatures,
        }
    }

    /// Adds a transaction. `age`: how many blocks old its blockhash is; `None` if it has a nonce instead.
    pub(crate) fn insert(&mut self, message: Hash, age: Option<u64>, signature: Signature, status: Status) {
        let age = age.and_then(|age| u8::try_from(age).ok()).unwrap_or(NO_AGE);
        self.messages.insert(message, age);
        self.signatures.insert(signature, status);
    }

    /// The transactions that landed on a blockhash, if `blockhash` still finds the one of their age.
    pub(crate) fn landed(&self, blockhash: &dyn Fn(u64) -> Option<Hash>) -> Vec<Landed<'_>> {
        let with_age = self
            .messages
            .iter()
            .zip(&self.signatures)
            .filter(|((_, age), _)| **age != NO_AGE);
        let landed = with_age.filter_map(|((message, age), (signature, status))| {
            Some(Landed {
                blockhash: blockhash(u64::from(*age))?,
                message,
                signature,
                status,
            })
        });
        landed.collect()
    }

    /// The bytes in the store. The ages come after everything else, since the first format did not have them.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let messages: Vec<&Hash> = self.messages.keys().collect();
        let signatures: Vec<(&Signature, &Status)> = self.signatures.iter().collect();
        let ages: Vec<u8> = self.messages.values().copied().collect();
        bincode::serialize(&(self.slot, self.block_height, messages, signatures, ages)).expect("statuses always encode")
    }

    /// Reads the bytes in the store.
    pub(crate) fn decode(mut bytes: &[u8]) -> bincode::Result<Self> {
        type Fields = (u64, u64, Vec<Hash>, Vec<(Signature, Status)>);
        let (slot, block_height, messages, signatures): Fields = bincode::deserialize_from(&mut bytes)?;
        let ages: Vec<u8> = if bytes.is_empty() {
            Vec::new()
        } else {
            bincode::deserialize_from(&mut bytes)?
        };
        let messages = messages
            .into_iter()
            .zip(ages.into_iter().chain(std::iter::repeat(NO_AGE)))
            .collect();
        Ok(Self {
            slot,
            block_height,
            messages,
            signatures: signatures.into_iter().collect(),
        })
    }

    /// How many transactions it has.
    pub(crate) fn count(&self) -> u32 {
        self.messages.len() as u32
    }

    /// Frees unused capacity.
    pub(crate) fn shrink(&mut self) {
        self.messages.shrink_to_fit();
        self.signatures.shrink_to_fit();
    }

    /// The fingerprints of its message hashes.
    pub(crate) fn prints(&self) -> impl Iterator<Item = u64> {
        self.messages.keys().map(message_print)
    }

    pub(crate) fn contains(&self, message: &Hash) -> bool {
        self.messages.contains_key(message)
    }

    pub(crate) fn status(&self, signature: &Signature) -> Option<(u64, Status)> {
        Some((self.slot, self.signatures.get(signature)?.clone()))
    }
}

/// The part of a message hash that names a transaction in a snapshot.
pub(crate) fn part_of(hash: &[u8], offset: u64) -> KeyPart {
    hash[offset as usize..][..KEY_BYTES]
        .try_into()
        .expect("the offset is at most 12")
}

/// The transactions that landed before the snapshot from which this node started, as far as they could land again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Earlier {
    /// The height of the last block whose bank keeps them.
    pub(crate) until: u64,
    pub(crate) on_hash: PartsByHash,
    /// The slot and status for each of those parts. A snapshot does not say which of them are parts of signatures.
    pub(crate) outcomes: BTreeMap<KeyPart, (u64, Status)>,
}

impl Earlier {
    /// The bytes in the store. The outcomes come after everything else, since the first format did not have them.
    pub(crate) fn encode(&self) -> Vec<u8> {
        bincode::serialize(&(self.until, &self.on_hash, &self.outcomes)).expect("statuses always encode")
    }

    /// Reads the bytes in the store.
    pub(crate) fn decode(mut bytes: &[u8]) -> bincode::Result<Self> {
        let (until, on_hash) = bincode::deserialize_from(&mut bytes)?;
        let outcomes = if bytes.is_empty() {
            BTreeMap::new()
        } else {
            bincode::deserialize(bytes)?
        };
        Ok(Self {
            until,
            on_hash,
            outcomes,
        })
    }

    /// The signature does not tell its blockhash, and so not which part of it was kept.
    fn status(&self, signature: &Signature) -> Option<(u64, Status)> {
        let mut parts = (0..=OFFSET_MAX).map(|offset| part_of(signature.as_ref(), offset));
        parts.find_map(|part| self.outcomes.get(&part)).cloned()
    }

    fn contains(&self, blockhash: &Hash, message: &Hash) -> bool {
        let on_hash = self.on_hash.get(blockhash);
        on_hash.is_some_and(|(offset, keys)| keys.contains(&part_of(message.as_ref(), *offset)))
    }

    /// Where the known part of message hashes begins, for transactions on this blockhash.
    pub(crate) fn offset(&self, blockhash: &Hash) -> u64 {
        self.on_hash.get(blockhash).map_or(0, |(offset, _)| *offset)
    }
}

/// The first bytes of a message hash serve as its fingerprint, since nobody can choose two hashes that begin alike.
pub(crate) fn message_print(message: &Hash) -> u64 {
    u64::from_be_bytes(message.as_bytes()[..8].try_into().expect("eight bytes"))
}

/// The recent blocks of a fork. Forks share the blocks that they have in common.
#[derive(Clone, Debug, Default)]
pub(crate) struct StatusCache {
    /// Oldest first, at most [`STATUS_BLOCKS_MAX`], with consecutive heights. The bank's own block is added when it is
    /// frozen.
    pub(crate) blocks: SharedQueue<Arc<BlockStatuses>>,
    /// Tells in which of the blocks a message may be. `signatures` does so for a signature.
    messages: Runs,
    signatures: Runs,
    /// What a snapshot said of the blocks before them.
    pub(crate) earlier: Option<Arc<Earlier>>,
}

impl StatusCache {
    pub(crate) fn restore(mut blocks: Vec<BlockStatuses>, earlier: Option<Earlier>) -> Self {
        blocks.compact_sort_by_key(|block| block.slot);
        let mut cache = Self {
            earlier: earlier.map(Arc::new),
            ..Self::default()
        };
        blocks.into_iter().for_each(|block| cache.push(Arc::new(block)));
        cache
    }

    /// Adds a frozen block. If there is no room, the oldest is dropped.
    pub(crate) fn push(&mut self, block: Arc<BlockStatuses>) {
        if self.blocks.len() >= STATUS_BLOCKS_MAX {
            self.blocks.remove_first();
        }
        let height = block.block_height;
        self.earlier = self.earlier.take().filter(|earlier| height <= earlier.until);
        self.messages.push(height, block.prints().collect());
        self.signatures.push(
            height,
            block.signatures.keys().map(|key| fingerprint(key.as_ref())).collect(),
        );
        self.blocks.push(block);
        let oldest = self.oldest();
        self.messages.forget(oldest);
        self.signatures.forget(oldest);
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.blocks
            .iter()
            .map(|block| block.messages.len() * TRANSACTION_BYTES)
            .sum()
    }

    /// The height of the oldest block.
    fn oldest(&self) -> u64 {
        self.blocks.get(0).map_or(0, |block| block.block_height)
    }

    fn at(&self, height: u64) -> Option<&BlockStatuses> {
        let index = usize::try_from(height.checked_sub(self.oldest())?).ok()?;
        self.blocks.get(index).map(|block| &**block)
    }

    /// Whether one of the last `age` blocks (or of all, if `None`) has a transaction with this message hash.
    pub(crate) fn contains(&self, message: &Hash, age: Option<u64>) -> bool {
        let Some(newest) = self.blocks.last() else { return false };
        let from = age
            .map_or(0, |age| (newest.block_height + 1).saturating_sub(age))
            .max(self.oldest());
        let has = |height| self.at(height).filter(|block| block.contains(message)).map(|_| ());
        self.messages.find(message_print(message), from, has).is_some()
    }

    /// Whether a transaction with this message hash landed on this blockhash before the snapshot from which this node
    /// started.
    pub(crate) fn landed_earlier(&self, blockhash: &Hash, message: &Hash) -> bool {
        self.earlier
            .as_ref()
            .is_some_and(|earlier| earlier.contains(blockhash, message))
    }

    /// The slot and status of a transaction.
    pub(crate) fn status(&self, signature: &Signature) -> Option<(u64, Status)> {
        let status = |height| self.at(height)?.status(signature);
        self.signatures
            .find(fingerprint(signature.as_ref()), self.oldest(), status)
            .or_else(|| self.earlier.as_ref()?.status(signature))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(number: u8) -> Hash {
        Hash::new_from_array([number; 32])
    }

    #[test]
    fn what_a_snapshot_said_is_read_from_the_store_with_or_without_its_outcomes() {
        let mut earlier = Earlier {
            until: 5,
            on_hash: [(message(9), (3, [[1; KEY_BYTES]].into()))].into(),
            outcomes: [([1; KEY_BYTES], (4, Err(TransactionError::AccountInUse)))].into(),
        };
        assert_eq!(Earlier::decode(&earlier.encode()).unwrap(), earlier);

        let first_format = bincode::serialize(&(earlier.until, &earlier.on_hash)).unwrap();
        earlier.outcomes.clear();
        assert_eq!(Earlier::decode(&first_format).unwrap(), earlier);
    }

    #[test]
    fn the_oldest_block_goes_when_it_is_full() {
        let mut cache = StatusCache::default();
        for slot in 0..400 {
            let mut block = BlockStatuses::new(slot, slot, Seeded::default());
            block.insert(
                message((slot % 251) as u8),
                Some(0),
                Signature::from([slot as u8; 64]),
                Ok(()),
            );
            cache.push(Arc::new(block));
        }
        assert_eq!(cache.blocks.len(), STATUS_BLOCKS_MAX);
        assert_eq!(cache.blocks.get(0).unwrap().slot, 100);
        assert!(cache.contains(&message((399 % 251) as u8), Some(1)));
        assert!(!cache.contains(&message((398 % 251) as u8), Some(1)));
        assert!(cache.contains(&message((398 % 251) as u8), None));
    }

    #[test]
    fn statuses_read_back_also_as_the_first_format_stored_them() {
        let mut block = BlockStatuses::new(9, 7, Seeded::default());
        block.insert(message(1), Some(3), Signature::from([1; 64]), Ok(()));
        block.insert(
            message(2),
            None,
            Signature::from([2; 64]),
            Err(TransactionError::AccountInUse),
        );
        assert_eq!(BlockStatuses::decode(&block.encode()).expect("it is whole"), block);
        let first = block.encode();
        let first = &first[..first.len() - 8 - 2];
        let read = BlockStatuses::decode(first).expect("it is whole");
        assert!(read.contains(&message(1)) && read.status(&Signature::from([2; 64])).is_some());
        let blockhash = |age| Some(message(u8::try_from(age).expect("small")));
        assert_eq!((read.landed(&blockhash).len(), block.landed(&blockhash).len()), (0, 1));
        assert_eq!(block.landed(&blockhash)[0].blockhash, message(3));
        assert!(BlockStatuses::decode(&first[..first.len() - 1]).is_err());
    }

    #[test]
    fn what_a_snapshot_said_holds_as_long_as_its_blockhashes_do() {
        let on_hash = BTreeMap::from([(message(9), (12, BTreeSet::from([part_of(message(1).as_ref(), 12)])))]);
        let mut cache = StatusCache::restore(
            Vec::new(),
            Some(Earlier {
                until: 5,
                on_hash,
                ..Earlier::default()
            }),
        );
        assert!(cache.landed_earlier(&message(9), &message(1)));
        assert!(!cache.landed_earlier(&message(8), &message(1)) && !cache.landed_earlier(&message(9), &message(2)));
        for height in [5, 6] {
            assert!(cache.landed_earlier(&message(9), &message(1)));
            cache.push(Arc::new(BlockStatuses::new(height, height, Seeded::default())));
        }
        assert!(cache.earlier.is_none());
    }
}
