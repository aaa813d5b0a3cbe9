//! The recent blockhashes of a fork, which decide whether a transaction is recent enough
//! (protocol/banks.md#age).

use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use sundog_types::Hash;

/// A hash is kept for this many further blocks.
pub const BLOCKHASHES_MAX: u64 = 300;
/// A transaction can land while its blockhash is at most this many blocks old.
pub const PROCESSING_AGE_MAX: u64 = 150;
/// Entries of the RecentBlockhashes sysvar.
const SYSVAR_ENTRIES: usize = 150;
/// Length of the RecentBlockhashes sysvar's data.
pub(crate) const RECENT_BLOCKHASHES_BYTES: usize = 8 + SYSVAR_ENTRIES * 40;

/// What is known of a hash. They are numbered from the genesis hash, 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Registered {
    pub(crate) index: u64,
    pub(crate) lamports_per_signature: u64,
}

/// The latest blockhashes of one fork. Age counts blocks, not slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockhashQueue {
    /// Sorted by hash. Every bank copies its parent's, which for a map would take fifty allocations.
    #[serde(deserialize_with = "sorted")]
    pub(crate) hashes: Vec<(Hash, Registered)>,
    last: Hash,
    pub(crate) last_index: u64,
}

/// Reads the hashes as a map, so that they are sorted and distinct whatever a peer has sent.
fn sorted<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<(Hash, Registered)>, D::Error> {
    BTreeMap::deserialize(deserializer).map(Vec::from_iter)
}

impl BlockhashQueue {
    /// Starts with the genesis hash, at index 0.
    pub(crate) fn new(genesis_hash: Hash, lamports_per_signature: u64) -> Self {
        let registered = Registered {
            index: 0,
            lamports_per_signature,
        };
        Self {
            hashes: vec![(genesis_hash, registered)],
            last: genesis_hash,
            last_index: 0,
        }
    }

    /// Registers the hash of a block's last tick.
    pub(crate) fn register(&mut self, hash: Hash, lamports_per_signature: u64) {
        self.last_index += 1;
        let oldest = self.last_index.saturating_sub(BLOCKHASHES_MAX);
        if self.hashes.len() as u64 >= BLOCKHASHES_MAX {
            self.hashes.retain(|(_, registered)| registered.index >= oldest);
        }

        let registered = Registered {
            index: self.last_index,
            lamports_per_signature,
        };
        match self.position(&hash) {
            Ok(position) => self.hashes[position].1 = registered,
            Err(position) => self.hashes.insert(position, (hash, registered)),
        }
        self.last = hash;
    }

    /// The newest hash.
    #[must_use]
    pub fn last(&self) -> Hash {
        self.last
    }

    /// A queue with these hashes. `None` if the last is not among them.
    pub(crate) fn restore(hashes: BTreeMap<Hash, Registered>, last_index: u64) -> Option<Self> {
        let last = *hashes.iter().find(|(_, registered)| registered.index == last_index)?.0;
        Some(Self {
            hashes: Vec::from_iter(hashes),
            last,
            last_index,
        })
    }

    /// How many blocks ago a hash was registered.
    #[must_use]
    pub(crate) fn age(&self, hash: &Hash) -> Option<u64> {
        self.get(hash).map(|registered| self.last_index - registered.index)
    }

    /// The lamports per signature registered with a hash.
    #[must_use]
    pub fn lamports_per_signature(&self, hash: &Hash) -> Option<u64> {
        self.get(hash).map(|registered| registered.lamports_per_signature)
    }

    /// The newest hashes with their lamports per signature, for the RecentBlockhashes sysvar (protocol/banks.md#sysvars).
    pub(crate) fn newest(&self) -> Vec<(Hash, u64)> {
        let mut newest: Vec<_> = self.hashes.iter().collect();
        newest.sort_unstable_by_key(|(hash, registered)| (std::cmp::Reverse(registered.index), hash));
        newest
            .into_iter()
            .take(SYSVAR_ENTRIES)
            .map(|(hash, known)| (*hash, known.lamports_per_signature))
            .collect()
    }

    fn get(&self, hash: &Hash) -> Option<&Registered> {
        Some(&self.hashes[self.position(hash).ok()?].1)
    }

    fn position(&self, hash: &Hash) -> Result<usize, usize> {
        self.hashes.binary_search_by(|(known, _)| known.cmp(hash))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(number: u64) -> Hash {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&number.to_le_bytes());
        Hash::new_from_array(bytes)
    }

    #[test]
    fn age_counts_blocks_and_the_oldest_go_when_it_is_full() {
        let mut queue = BlockhashQueue::new(hash(0), 0);
        for block in 1..=1_000 {
            queue.register(hash(block), 5_000);
            assert!(queue.hashes.len() as u64 <= BLOCKHASHES_MAX + 1);
        }
        assert_eq!(queue.age(&hash(1_000)), Some(0));
        assert_eq!(queue.age(&hash(850)), Some(150));
        assert_eq!(queue.age(&hash(699)), None);
    }

    #[test]
    fn a_hash_registered_again_is_young_again() {
        let mut queue = BlockhashQueue::new(hash(0), 0);
        queue.register(hash(0), 7);
        assert_eq!(queue.age(&hash(0)), Some(0));
        assert_eq!(queue.lamports_per_signature(&hash(0)), Some(7));
    }

    #[test]
    fn it_is_stored_as_a_map_and_reads_back_in_any_order() {
        let mut queue = BlockhashQueue::new(hash(5), 0);
        [9, 2, 7]
            .into_iter()
            .for_each(|number| queue.register(hash(number), number));
        let as_map = (BTreeMap::from_iter(queue.hashes.clone()), queue.last, queue.last_index);
        assert_eq!(
            bincode::serialize(&queue).unwrap(),
            bincode::serialize(&as_map).unwrap()
        );

        let mut reversed = queue.clone();
        reversed.hashes.reverse();
        let read: BlockhashQueue = bincode::deserialize(&bincode::serialize(&reversed).unwrap()).unwrap();
        assert_eq!(read, queue);
        assert_eq!(
            read.newest(),
            [(7, 7), (2, 2), (9, 9), (5, 0)].map(|(number, fee)| (hash(number), fee))
        );
    }
}
