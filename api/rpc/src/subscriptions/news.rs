//! Which blocks are new at which commitment.

use crate::commitment::Commitment;
use std::{collections::BTreeSet, sync::Arc};
use sundog_ledger::FrozenBlock;
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    bounded::{BoundedMap, Evict},
};

/// The most blocks that wait for a higher commitment. A root is 32 blocks behind when all goes well; this is enough for
/// minutes without one. When full, the oldest block is evicted, and is not reported at the commitments that it has not
/// reached.
pub(super) const BLOCKS_MAX: usize = 512;

/// Blocks that have been executed, and at which commitments they have been reported.
pub(super) struct News {
    blocks: BoundedMap<Slot, Arc<FrozenBlock>>,
    /// Those of each block's signatures, which are kept even if its transactions are not.
    fingerprints: BoundedMap<Slot, Arc<[u64]>>,
    reported: [BTreeSet<Slot>; 3],
    tips: [Option<Slot>; 3],
    root: Option<Slot>,
}

/// What is new at a commitment.
pub(super) struct Fresh {
    /// The blocks, oldest first.
    pub(super) blocks: Vec<Arc<FrozenBlock>>,
    /// Those of their signatures.
    pub(super) fingerprints: Vec<Arc<[u64]>>,
    /// Whether these are all blocks between the last tip and this one, so that no other account changed.
    pub(super) whole: bool,
}

impl Fresh {
    /// The accounts that the blocks wrote, in ascending order.
    pub(super) fn changed(&self) -> Vec<&Pubkey> {
        let mut changed = Vec::from_iter(self.blocks.iter().flat_map(|block| &block.changed));
        changed.sort_unstable();
        changed.dedup();
        changed
    }
}

/// Eight bytes of a signature's scalar, which its signer cannot choose.
pub(super) fn fingerprint(signature: &Signature) -> u64 {
    u64::from_le_bytes(*signature.as_array()[32..].first_chunk().expect("8 of 32 bytes"))
}

impl News {
    /// No blocks.
    pub(super) fn new() -> Self {
        Self {
            blocks: BoundedMap::new(BLOCKS_MAX, Evict::Lowest),
            fingerprints: BoundedMap::new(BLOCKS_MAX, Evict::Lowest),
            reported: Default::default(),
            tips: Default::default(),
            root: None,
        }
    }

    /// Keeps a block until it is reported as finalized.
    ///
    /// Until then, its transactions would be most of a busy node's memory, so they are kept only if `with_transactions`.
    pub(super) fn keep(&mut self, block: &Arc<FrozenBlock>, with_transactions: bool) {
        // What was reported of a dumped block says nothing about the version that replaces it.
        let known = self.blocks.get(&block.slot);
        if known.is_some_and(|known| known.meta.bank_hash != block.meta.bank_hash) {
            for (reported, tip) in self.reported.iter_mut().zip(&mut self.tips) {
                if reported.remove(&block.slot) {
                    *tip = None;
                }
            }
        }

        let signatures = block
            .transactions
            .iter()
            .map(|executed| fingerprint(&executed.signature()));
        self.fingerprints.insert(block.slot, signatures.collect());

        let block = if with_transactions {
            Arc::clone(block)
        } else {
            block.with(Vec::new())
        };
        if let Some((slot, _)) = self.blocks.insert(block.slot, block) {
            self.forget_below(slot.next());
        }
    }

    /// The slots that are rooted because the root has moved to `newest`: that one and its ancestors above the last root,
    /// oldest first.
    pub(super) fn root(&mut self, newest: Slot) -> Vec<Slot> {
        let before = self.root.replace(newest).unwrap_or(newest);
        let mut slots = vec![newest];
        let mut at = self.blocks.get(&newest);
        // A parent must be older, or this loop might not end.
        while let Some(block) = at.filter(|block| block.meta.parent > before && block.meta.parent < block.slot) {
            slots.push(block.meta.parent);
            at = self.blocks.get(&block.meta.parent);
        }
        slots.reverse();
        slots
    }

    /// The blocks that are new because the bank of this commitment has moved to `tip`: that block and its ancestors
    /// that have not been reported, oldest first, even if the bank was on another fork before.
    pub(super) fn advance(&mut self, commitment: Commitment, tip: Slot, bank_hash: Hash) -> Fresh {
        let before = self.tips[commitment as usize].replace(tip);
        let reported = &mut self.reported[commitment as usize];
        let mut fresh = Vec::new();
        // The bank can be ahead of the events, so the block that we have may be a version that the node has dumped since.
        let mut at = self.blocks.get(&tip).filter(|block| block.meta.bank_hash == bank_hash);
        while let Some(block) = at.filter(|block| reported.insert(block.slot)) {
            fresh.push(Arc::clone(block));
            // A parent must be older, or this loop might not end.
            at = self
                .blocks
                .get(&block.meta.parent)
                .filter(|parent| parent.slot < block.slot);
        }
        fresh.reverse();
        let fingerprints = fresh
            .iter()
            .filter_map(|block| self.fingerprints.get(&block.slot))
            .cloned()
            .collect();
        if commitment == Commitment::Finalized {
            // The ancestors of the next root are still needed. So are unreported blocks: a bank can be ahead of the
            // events, and its ancestors are unknown until its own block arrives.
            let reported = self
                .reported
                .iter()
                .map(|slots| slots.last().copied().unwrap_or_default());
            self.forget_below(reported.chain(self.root).fold(tip, Slot::min));
        }
        let whole = before == Some(fresh.first().map_or(tip, |block| block.meta.parent));
        Fresh {
            blocks: fresh,
            fingerprints,
            whole,
        }
    }

    fn forget_below(&mut self, slot: Slot) {
        self.blocks.keep_from(&slot);
        self.fingerprints.keep_from(&slot);
        for reported in &mut self.reported {
            *reported = reported.split_off(&slot);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn news(blocks: &[(u64, u64)]) -> News {
        let mut news = News::new();
        for (slot, parent) in blocks {
            news.keep(&Arc::new(block(*slot, *parent)), true);
        }
        news
    }

    fn block(slot: u64, parent: u64) -> FrozenBlock {
        FrozenBlock {
            slot: Slot::new(slot),
            meta: sundog_ledger::SlotMeta {
                parent: Slot::new(parent),
                ..Default::default()
            },
            entries: 0,
            entry_transactions_max: 0,
            transactions: Vec::new(),
            changed: Vec::new(),
            details: Arc::default(),
        }
    }

    #[track_caller]
    fn check(news: &mut News, commitment: Commitment, tip: u64, expect: &[u64]) {
        let fresh = news.advance(commitment, Slot::new(tip), Hash::default()).blocks;
        let fresh: Vec<_> = fresh.iter().map(|block| block.slot.get()).collect();
        assert_eq!(fresh, expect);
    }

    #[test]
    fn a_block_is_news_once_at_each_commitment() {
        let mut news = news(&[(1, 0), (2, 1), (3, 2)]);
        check(&mut news, Commitment::Processed, 3, &[1, 2, 3]);
        check(&mut news, Commitment::Processed, 3, &[]);
        check(&mut news, Commitment::Confirmed, 2, &[1, 2]);
        check(&mut news, Commitment::Finalized, 1, &[1]);
        check(&mut news, Commitment::Confirmed, 3, &[3]);
    }

    #[test]
    fn after_a_change_of_fork_only_the_other_branch_is_news() {
        let mut news = news(&[(1, 0), (2, 1), (3, 1)]);
        check(&mut news, Commitment::Processed, 2, &[1, 2]);
        check(&mut news, Commitment::Processed, 3, &[3]);
    }

    #[test]
    fn blocks_are_all_that_changed_only_on_the_same_fork_and_without_a_gap() {
        let mut news = news(&[(1, 0), (2, 1), (3, 1), (4, 3), (6, 5)]);
        let mut whole = |tip| {
            news.advance(Commitment::Processed, Slot::new(tip), Hash::default())
                .whole
        };
        assert!(!whole(1), "what was before is not known");
        assert!(whole(1) && whole(2) && whole(2));
        assert!(!whole(4), "slot 2 is undone");
        assert!(!whole(6), "slot 5 is missing");
    }

    #[test]
    fn every_slot_between_two_roots_is_rooted() {
        let mut news = news(&[(1, 0), (2, 1), (3, 1), (5, 3), (6, 5), (9, 8)]);
        let mut root = |slot| {
            news.root(Slot::new(slot))
                .iter()
                .map(|slot| slot.get())
                .collect::<Vec<_>>()
        };
        assert_eq!(root(1), [1], "what was rooted before is not known");
        assert_eq!(root(6), [3, 5, 6]);
        assert_eq!(root(6), [6]);
        assert_eq!(root(9), [8, 9], "what is not stored ends it");
    }

    #[test]
    fn a_full_store_forgets_the_oldest_block() {
        let blocks: Vec<_> = (1..=BLOCKS_MAX as u64 + 2).map(|slot| (slot, slot - 1)).collect();
        let mut news = news(&blocks);
        assert_eq!([news.blocks.len(), news.fingerprints.len()], [BLOCKS_MAX; 2]);
        let fresh = news
            .advance(Commitment::Processed, Slot::new(BLOCKS_MAX as u64 + 2), Hash::default())
            .blocks;
        assert_eq!(fresh.first().map(|block| block.slot.get()), Some(3));
    }

    #[test]
    fn a_dumped_block_is_never_reported_for_the_version_that_replaces_it() {
        let mut loser = block(2, 1);
        loser.meta.bank_hash = Hash::new_from_array([1; 32]);
        let mut news = news(&[(1, 0)]);
        news.keep(&Arc::new(loser.clone()), true);
        let processed = news.advance(Commitment::Processed, loser.slot, loser.meta.bank_hash);
        assert_eq!(processed.blocks.len(), 2);

        // The node has confirmed the winner, whose event has not arrived yet.
        check(&mut news, Commitment::Confirmed, 2, &[]);
        news.keep(&Arc::new(block(2, 1)), true);
        check(&mut news, Commitment::Confirmed, 2, &[1, 2]);

        let processed = news.advance(Commitment::Processed, loser.slot, Hash::default());
        assert_eq!(processed.blocks, [Arc::new(block(2, 1))]);
        assert!(!processed.whole, "the loser's writes are undone");
    }

    #[test]
    fn a_block_that_is_its_own_parent_ends() {
        check(&mut news(&[(5, 5)]), Commitment::Processed, 5, &[5]);
    }

    #[test]
    fn no_block_is_lost_while_the_banks_are_ahead_of_the_events() {
        let mut news = news(&[(1, 0), (2, 1)]);
        news.root(Slot::new(2));
        for commitment in Commitment::ALL {
            check(&mut news, commitment, 3, &[]);
        }
        news.keep(&Arc::new(block(3, 2)), true);
        for commitment in Commitment::ALL {
            check(&mut news, commitment, 3, &[1, 2, 3]);
        }
        assert_eq!(news.blocks.len(), 2, "reported blocks below the root are dropped");
    }
}
