//! Long-lived blockhashes, for a chain that makes 150 blocks in a second (protocol/poh.md#instant-slots).
//!
//! Only leaders and RPC enforce the longer lifetime, from what they remember. Replay accepts any old blockhash, so the
//! memory is no part of the chain's state: a node that restarts without it refuses more, and still agrees on every block.

use crate::{
    blockhash_queue::{BlockhashQueue, PROCESSING_AGE_MAX},
    status_cache::{StatusCache, message_print},
};
use std::sync::Arc;
use sundog_types::Hash;

/// With an archive, a transaction can land while its blockhash is at most this many blocks old.
pub(super) const ARCHIVED_AGE_MAX: u64 = 16_384;
/// Blocks are remembered in groups of this many.
const GROUP_BLOCKS: u64 = 128;
// A blockhash is in a group before the queue stops vouching for it.
const _: () = assert!(GROUP_BLOCKS < PROCESSING_AGE_MAX);
/// The most transactions remembered, at eight bytes each. When full, the oldest blockhashes expire early.
const MESSAGES_MAX: usize = 4 << 20;

struct Group {
    /// Blockhashes with their indexes in the queue, sorted.
    hashes: Vec<(Hash, u64)>,
    /// Fingerprints of the transactions that landed, sorted.
    messages: Vec<u64>,
}

/// The older blockhashes of a fork, and the transactions that landed since.
#[derive(Clone, Default)]
pub(super) struct BlockhashArchive {
    /// Newest first and without gaps.
    groups: Arc<[Arc<Group>]>,
    /// Set while the bank replays another leader's block, until it is frozen.
    pub(super) is_replaying: bool,
}

impl BlockhashArchive {
    /// What a child of the frozen bank with this height, queue and status cache remembers.
    pub(super) fn for_child(&self, block_height: u64, queue: &BlockhashQueue, statuses: &StatusCache) -> Self {
        if !block_height.is_multiple_of(GROUP_BLOCKS) {
            return self.clone();
        }
        let Some(first) = statuses.blocks.len().checked_sub(GROUP_BLOCKS as usize) else {
            return Self::default();
        };
        let mut messages: Vec<u64> = statuses
            .blocks
            .iter()
            .skip(first)
            .flat_map(|block| block.prints())
            .collect();
        messages.sort_unstable();
        let hashes = queue.hashes.iter().map(|(hash, known)| (*hash, known.index));
        let hashes = hashes
            .filter(|(_, index)| index + GROUP_BLOCKS >= queue.last_index)
            .collect();
        self.with(Group { hashes, messages })
    }

    fn with(&self, newest: Group) -> Self {
        let mut capacity = MESSAGES_MAX;
        let has_capacity = |group: &Arc<Group>| {
            capacity
                .checked_sub(group.messages.len())
                .map(|left| capacity = left)
                .is_some()
        };
        let groups = [Arc::new(newest)].into_iter().chain(self.groups.iter().cloned());
        let groups = groups
            .take((ARCHIVED_AGE_MAX / GROUP_BLOCKS) as usize + 1)
            .take_while(has_capacity)
            .collect();
        Self {
            groups,
            is_replaying: false,
        }
    }

    /// The index that a blockhash had in the queue.
    pub(super) fn index(&self, blockhash: &Hash) -> Option<u64> {
        self.groups.iter().find_map(|group| {
            group
                .hashes
                .binary_search_by_key(blockhash, |(hash, _)| *hash)
                .ok()
                .map(|at| group.hashes[at].1)
        })
    }

    /// Whether a transaction has landed in one of the remembered blocks.
    pub(super) fn has_landed(&self, message: &Hash) -> bool {
        let print = message_print(message);
        !self.is_replaying
            && self
                .groups
                .iter()
                .any(|group| group.messages.binary_search(&print).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_blockhashes_are_forgotten_when_blocks_or_transactions_fill_the_memory() {
        let group = |index: u8, messages| Group {
            hashes: vec![(Hash::new_from_array([index; 32]), index.into())],
            messages: vec![0; messages],
        };
        let oldest =
            |archive: &BlockhashArchive| (0..=255).find_map(|index| archive.index(&Hash::new_from_array([index; 32])));
        let archive = (0..200).fold(BlockhashArchive::default(), |archive, index| {
            archive.with(group(index, 1))
        });
        assert_eq!(oldest(&archive), Some(71));
        assert_eq!(oldest(&archive.with(group(200, MESSAGES_MAX - 2))), Some(198));
    }
}
