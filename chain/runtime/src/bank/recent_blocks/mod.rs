//! Decides whether a transaction is recent enough, and whether it has landed already (protocol/banks.md#age).
//!
//! The blockhash queue and the status cache have one owner, because a fork may accept a blockhash only while it
//! remembers every transaction that used it. Agave reads both in `runtime/src/bank/check_transactions.rs`.

mod archive;

use super::parameters::Position;
use crate::{
    blockhash_queue::{BlockhashQueue, PROCESSING_AGE_MAX},
    genesis::BlockhashLifetime,
    layers::Seeded,
    status_cache::{BlockStatuses, Status, StatusCache},
};
use archive::{ARCHIVED_AGE_MAX, BlockhashArchive};
use std::sync::Arc;
use sundog_types::{Hash, Signature};

/// The blockhashes and transaction statuses of a fork's last blocks.
pub(super) struct RecentBlocks {
    queue: BlockhashQueue,
    statuses: StatusCache,
    /// The statuses of the open block, which move to `statuses` when it is frozen.
    open: BlockStatuses,
    /// Present with [`BlockhashLifetime::Extended`].
    archive: Option<BlockhashArchive>,
    age_max: u64,
}

impl RecentBlocks {
    pub(super) fn new(queue: BlockhashQueue, statuses: StatusCache, lifetime: BlockhashLifetime) -> Self {
        let age_max = match lifetime {
            BlockhashLifetime::Standard => PROCESSING_AGE_MAX,
            BlockhashLifetime::Extended(blocks) => blocks.clamp(PROCESSING_AGE_MAX, ARCHIVED_AGE_MAX),
        };
        let archive = (age_max > PROCESSING_AGE_MAX).then(BlockhashArchive::default);
        Self {
            queue,
            statuses,
            open: BlockStatuses::default(),
            archive,
            age_max,
        }
    }

    /// Opens a block on top of this frozen one.
    pub(super) fn for_child(&self, child: &Position) -> Self {
        let parent_height = child.block_height - 1;
        Self {
            queue: self.queue.clone(),
            statuses: self.statuses.clone(),
            open: BlockStatuses::new(child.slot, child.block_height, Seeded::new(&child.parent_hash)),
            archive: self
                .archive
                .as_ref()
                .map(|archive| archive.for_child(parent_height, &self.queue, &self.statuses)),
            age_max: self.age_max,
        }
    }

    /// Marks the open block as another leader's, who may remember blockhashes that this node does not.
    pub(super) const fn set_replaying(&mut self, is_replaying: bool) {
        if let Some(archive) = &mut self.archive {
            archive.is_replaying = is_replaying;
        }
    }

    /// Records a transaction, and returns its position in the open block.
    pub(super) fn insert(&mut self, blockhash: &Hash, message: Hash, signature: Signature, status: Status) -> u32 {
        let position = self.open.count();
        self.open.insert(message, self.queue.age(blockhash), signature, status);
        position
    }

    pub(super) fn register_blockhash(&mut self, blockhash: Hash, lamports_per_signature: u64) {
        self.queue.register(blockhash, lamports_per_signature);
    }

    /// Shares the open block's statuses with its children.
    pub(super) fn freeze(&mut self) {
        self.set_replaying(false);

        let mut block = std::mem::take(&mut self.open);
        block.shrink();
        self.statuses.push(Arc::new(block));
    }

    /// Forgets the statuses of all frozen blocks.
    pub(super) fn clear_statuses(&mut self) {
        self.statuses = StatusCache::default();
    }

    pub(super) const fn queue(&self) -> &BlockhashQueue {
        &self.queue
    }

    /// The statuses of the frozen blocks.
    pub(super) const fn statuses(&self) -> &StatusCache {
        &self.statuses
    }

    pub(super) fn status_slots(&self) -> impl Iterator<Item = u64> {
        self.statuses.blocks.iter().map(|block| block.slot)
    }

    pub(super) fn status(&self, signature: &Signature) -> Option<(u64, Status)> {
        self.open.status(signature).or_else(|| self.statuses.status(signature))
    }

    /// For how many blocks a blockhash is valid.
    pub(super) const fn age_max(&self) -> u64 {
        self.age_max
    }

    /// The age of a known blockhash, in blocks. It may have expired.
    pub(super) fn age(&self, blockhash: &Hash) -> Option<u64> {
        self.queue.age(blockhash).or_else(|| self.archived_age(blockhash))
    }

    /// Whether a blockhash is within Solana's standard lifetime.
    pub(super) fn is_recent(&self, blockhash: &Hash) -> bool {
        self.recent_age(blockhash).is_some()
    }

    /// Whether a blockhash is within this chain's lifetime.
    pub(super) fn is_valid(&self, blockhash: &Hash) -> bool {
        self.is_recent(blockhash) || self.archived_age(blockhash).is_some_and(|age| age <= self.age_max())
    }

    /// Whether the open block accepts a blockhash that is no longer recent.
    pub(super) fn accepts_old(&self, blockhash: &Hash) -> bool {
        self.archive
            .as_ref()
            .is_some_and(|archive| archive.is_replaying || self.is_valid(blockhash))
    }

    /// Whether a transaction with this message hash has landed on this blockhash or nonce.
    pub(super) fn has_landed(&self, blockhash: &Hash, message: &Hash) -> bool {
        self.has_landed_within(self.recent_age(blockhash), blockhash, message)
    }

    /// The lamports per signature of a recent blockhash, unless this message has landed on it.
    pub(super) fn price_if_new(&self, blockhash: &Hash, message: &Hash) -> Option<u64> {
        let age = self.recent_age(blockhash)?;
        if self.has_landed_within(Some(age), blockhash, message) {
            return None;
        }
        self.queue.lamports_per_signature(blockhash)
    }

    /// A transaction cannot land before its blockhash exists, so a known `age` shortens the search.
    fn has_landed_within(&self, age: Option<u64>, blockhash: &Hash, message: &Hash) -> bool {
        self.open.contains(message)
            || self.statuses.contains(message, age.map(|age| age + 1))
            || self.statuses.landed_earlier(blockhash, message)
            || age.is_none() && self.archive.as_ref().is_some_and(|archive| archive.has_landed(message))
    }

    fn recent_age(&self, blockhash: &Hash) -> Option<u64> {
        self.queue.age(blockhash).filter(|age| *age <= PROCESSING_AGE_MAX)
    }

    fn archived_age(&self, blockhash: &Hash) -> Option<u64> {
        Some(self.queue.last_index - self.archive.as_ref()?.index(blockhash)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MESSAGE: Hash = Hash::new_from_array([7; 32]);

    fn blockhash(height: u64) -> Hash {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&height.to_le_bytes());
        Hash::new_from_array(bytes)
    }

    /// A frozen fork in which `MESSAGE` has landed on the blockhash of block 1.
    fn fork(lifetime: BlockhashLifetime, height: u64) -> RecentBlocks {
        let mut recent = RecentBlocks::new(BlockhashQueue::new(blockhash(0), 0), StatusCache::default(), lifetime);
        for block_height in 1..=height {
            recent = recent.for_child(&Position {
                slot: block_height,
                block_height,
                ..Position::default()
            });
            if block_height == 2 {
                recent.insert(&blockhash(1), MESSAGE, Signature::default(), Ok(()));
            }
            recent.register_blockhash(blockhash(block_height), 5_000);
            recent.freeze();
        }
        recent
    }

    #[test]
    fn a_transaction_is_remembered_for_as_long_as_its_blockhash_is_valid() {
        for (lifetime, height) in [
            (BlockhashLifetime::Standard, 151),
            (BlockhashLifetime::Extended(599), 600),
        ] {
            let recent = fork(lifetime, height);
            assert!(recent.is_valid(&blockhash(1)));
            assert!(recent.has_landed(&blockhash(1), &MESSAGE));
            assert!(!recent.has_landed(&blockhash(1), &Hash::default()));
            assert!(!fork(lifetime, height + 1).is_valid(&blockhash(1)));
        }
    }

    #[test]
    fn only_replay_under_the_extended_lifetime_accepts_an_unknown_blockhash() {
        for (lifetime, accepts) in [
            (BlockhashLifetime::Standard, false),
            (BlockhashLifetime::Extended(599), true),
        ] {
            let mut recent = fork(lifetime, 0);
            assert!(!recent.accepts_old(&blockhash(9)));

            recent.set_replaying(true);
            assert_eq!(recent.accepts_old(&blockhash(9)), accepts);

            recent.freeze();
            assert!(!recent.accepts_old(&blockhash(9)));
        }
    }
}
