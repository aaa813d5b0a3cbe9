//! Long-lived blockhashes, for a chain that makes 150 blocks in a second (protocol/poh.md#instant-slots).
//!
//! Only leaders and RPC enforce the longer lifetime, from what they remember. Replay accepts any old blockhash, so the
//! memory is no part of the chain's state: a node that restarts without it refuses more, and still agrees on every block.

use super::Bank;
use crate::{blockhash_queue::PROCESSING_AGE_MAX, status_cache::message_print};
use solana_transaction::sanitized::SanitizedTransaction;
use std::sync::Arc;
use sundog_types::Hash;

/// On an instant chain, a transaction can land while its blockhash is at most this many blocks old.
const INSTANT_AGE_MAX: u64 = 16_384;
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

/// A fork's past, newest first and without gaps.
#[derive(Clone, Default)]
pub(super) struct Past {
    groups: Arc<[Arc<Group>]>,
    /// Set while the bank replays another leader's block.
    is_replaying: bool,
}

impl Past {
    fn with(&self, newest: Group) -> Self {
        let mut room = MESSAGES_MAX;
        let has_room = |group: &Arc<Group>| room.checked_sub(group.messages.len()).map(|left| room = left).is_some();
        let groups = [Arc::new(newest)].into_iter().chain(self.groups.iter().cloned());
        let groups = groups.take((INSTANT_AGE_MAX / GROUP_BLOCKS) as usize + 1).take_while(has_room).collect();
        Self { groups, is_replaying: false }
    }

    fn index(&self, blockhash: &Hash) -> Option<u64> {
        self.groups.iter().find_map(|group| {
            group.hashes.binary_search_by_key(blockhash, |(hash, _)| *hash).ok().map(|at| group.hashes[at].1)
        })
    }
}

impl Bank {
    /// Whether leaders end their blocks early while transactions await finality.
    #[must_use]
    pub fn is_instant(&self) -> bool {
        self.parameters.settings.instant
    }

    /// Tells a new bank that it executes another leader's block.
    pub const fn begin_replay(&mut self) {
        self.past.is_replaying = true;
    }

    fn is_replaying(&self) -> bool {
        self.past.is_replaying && !self.is_frozen()
    }

    /// What a child of this frozen bank remembers.
    pub(super) fn past_for_child(&self) -> Past {
        if !self.is_instant() || !self.block_height().is_multiple_of(GROUP_BLOCKS) {
            return Past { is_replaying: false, ..self.past.clone() };
        }
        let Some(first) = self.statuses.blocks.len().checked_sub(GROUP_BLOCKS as usize) else { return Past::default() };
        let mut messages: Vec<u64> = self.statuses.blocks[first..].iter().flat_map(|block| block.prints()).collect();
        messages.sort_unstable();
        let hashes = self.queue.hashes.iter().map(|(hash, known)| (*hash, known.index));
        let hashes = hashes.filter(|(_, index)| index + GROUP_BLOCKS >= self.queue.last_index).collect();
        self.past.with(Group { hashes, messages })
    }

    /// How many blocks old a blockhash is, if this bank remembers it.
    pub(super) fn remembered_age(&self, blockhash: &Hash) -> Option<u64> {
        self.past.index(blockhash).map(|index| self.queue.last_index - index)
    }

    /// For how many blocks a blockhash is valid.
    #[must_use]
    pub fn blockhash_age_max(&self) -> u64 {
        if self.is_instant() { INSTANT_AGE_MAX } else { PROCESSING_AGE_MAX }
    }

    /// Whether a transaction may land although its blockhash is not among the recent ones.
    pub(super) fn accepts_old_blockhash(&self, tx: &SanitizedTransaction) -> bool {
        let is_valid = || self.is_replaying() || self.is_blockhash_valid(tx.message().recent_blockhash());
        self.is_instant() && self.features.engine.durable_nonce(tx).is_none() && is_valid()
    }

    /// Whether a transaction has landed in one of the remembered blocks.
    pub(super) fn landed_long_ago(&self, message: &Hash) -> bool {
        let print = message_print(message);
        !self.is_replaying() && self.past.groups.iter().any(|group| group.messages.binary_search(&print).is_ok())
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
        let oldest = |past: &Past| (0..=255).find_map(|index| past.index(&Hash::new_from_array([index; 32])));
        let past = (0..200).fold(Past::default(), |past, index| past.with(group(index, 1)));
        assert_eq!(oldest(&past), Some(71));
        assert_eq!(oldest(&past.with(group(200, MESSAGES_MAX - 2))), Some(198));
    }
}
