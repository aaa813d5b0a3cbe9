//! Single blocks that the node lacks and knows by id.
//!
//! They may be on a fork that few peers have, so this part remembers who was asked, and tries one peer after another.

use super::{links::Source, requests::BlockKey};
use crate::small_map::SmallMap;
use std::collections::BTreeSet;
use sundog_types::Pubkey;

/// The most single blocks that we fetch at a time. When full, new ones are dropped, and the node must ask again.
pub const WANTED_MAX: usize = 32;
/// How many peers we ask for a single block before giving up.
const WANTED_TRIES: usize = 16;

#[derive(Debug, Default)]
pub(super) struct WantedBlocks {
    blocks: SmallMap<BlockKey, Attempts>,
}

#[derive(Debug, Default)]
struct Attempts {
    asked: BTreeSet<Pubkey>,
    is_in_flight: bool,
}

impl WantedBlocks {
    /// Returns whether there was room for the block.
    pub(super) fn insert(&mut self, block: BlockKey) -> bool {
        let has_room = self.blocks.len() < WANTED_MAX || self.blocks.contains_key(&block);
        if has_room {
            self.blocks.get_or_insert_with(block, Attempts::default);
        }
        has_room
    }

    /// Returns whether the block was still wanted.
    pub(super) fn remove(&mut self, block: &BlockKey) -> bool {
        self.blocks.remove(block).is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// The blocks without a request in flight.
    pub(super) fn idle(&self) -> Vec<BlockKey> {
        self.blocks
            .iter()
            .filter(|(_, attempts)| !attempts.is_in_flight)
            .map(|(block, _)| *block)
            .collect()
    }

    pub(super) fn is_worth_asking(&self, block: &BlockKey, source: &Source) -> bool {
        let was_asked = self
            .blocks
            .get(block)
            .is_some_and(|attempts| attempts.asked.contains(&source.peer));
        source.held.lowest <= block.slot && !was_asked
    }

    pub(super) fn is_exhausted(&self, block: &BlockKey) -> bool {
        self.blocks
            .get(block)
            .is_some_and(|attempts| attempts.asked.len() >= WANTED_TRIES)
    }

    pub(super) fn mark_requested(&mut self, block: &BlockKey, peer: Pubkey) {
        if let Some(attempts) = self.blocks.get_mut(block) {
            attempts.asked.insert(peer);
            attempts.is_in_flight = true;
        }
    }

    pub(super) fn mark_failed(&mut self, block: &BlockKey) {
        if let Some(attempts) = self.blocks.get_mut(block) {
            attempts.is_in_flight = false;
        }
    }

    pub(super) fn check_invariants(&self) {
        assert!(
            self.blocks.len() <= WANTED_MAX,
            "sync: too many single blocks are wanted"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Slot;

    fn block(slot: usize) -> BlockKey {
        BlockKey {
            slot: Slot::new(slot as u64),
            id: Default::default(),
        }
    }

    #[test]
    fn a_full_queue_rejects_only_new_blocks() {
        let mut wanted = WantedBlocks::default();
        assert!((0..WANTED_MAX).all(|slot| wanted.insert(block(slot))));
        assert!(!wanted.insert(block(WANTED_MAX)));
        assert!(wanted.insert(block(0)));
    }

    #[test]
    fn a_block_is_requested_from_one_peer_at_a_time_until_the_tries_run_out() {
        let mut wanted = WantedBlocks::default();
        wanted.insert(block(1));
        for peer in 0..WANTED_TRIES as u8 {
            assert!(wanted.idle() == [block(1)] && !wanted.is_exhausted(&block(1)));
            wanted.mark_requested(&block(1), [peer; 32].into());
            assert!(wanted.idle().is_empty());
            wanted.mark_failed(&block(1));
        }
        assert!(wanted.is_exhausted(&block(1)));
    }
}
