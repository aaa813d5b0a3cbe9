//! Brings the ledgers of a whole cluster to one block, after all of its nodes lost unflushed writes together.
//!
//! No order of flushes prevents the contradictions that follow such a power cut. One node's ledger can hold votes that
//! another node's tower has lost, and a tower can name blocks that no ledger has. So every ledger roots the tip of the
//! heaviest surviving fork and drops all later blocks, and every tower becomes void. No trace of a later vote remains,
//! which is why this needs no hard fork. It is safe only while every voter is stopped.

use crate::{
    boot_error::{BootError, RestartError},
    job::{
        load::last_shred,
        replay::{BlockStats, Replay, Start, meta_of},
    },
    restart::{fingerprint, invalid, leader_of},
    survey::discard_unrooted,
};
use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};
use sundog_faults::hard_fork::{BlockId, StoppedNode};
use sundog_ledger::{Block, FrozenBlock, Ledger, Restarts};
use sundog_runtime::{Bank, RootedAccounts};
use sundog_types::{
    Slot,
    alpenglow::{BlockRef, Outline},
    compact::CompactCollect,
    schedule::Leaders,
    shred::Shred,
    sign::Verifier,
    store::{Batch, Store},
};

/// The most blocks that are replayed, since their banks stay in memory. A ledger further behind needs a full copy.
const BLOCKS_MAX: usize = 8_192;

/// The slots and block ids of a fork above the highest root, oldest first.
type Fork = Vec<(u64, Option<BlockId>)>;

/// The tip of the heaviest fork, and the index of a node that has it. `None` if no node has a ledger.
///
/// As in fork choice, each node's last vote decides between siblings, so the fork includes every confirmed block.
#[must_use]
pub fn heaviest_tip(nodes: &[StoppedNode]) -> Option<(usize, Slot)> {
    let newest = nodes.iter().max_by_key(|node| node.root)?;
    let root = newest.root?;
    // The fork that ends at `tip` in a node's ledger, if it descends from the highest root.
    let fork_in = |node: &StoppedNode, tip: u64| {
        let mut fork = Fork::new();
        let mut slot = tip;
        while slot > root {
            fork.push((slot, node.ids.get(&slot).copied()));
            slot = *node.parents.get(&slot)?;
        }
        fork.reverse();

        // A node with a lower root may hold a duplicate block in the slot of the highest root.
        let is_same_root = node.root == newest.root || node.ids.get(&root) == newest.ids.get(&root);
        if slot == root && is_same_root { Some(fork) } else { None }
    };

    // A block weighs the stake of the nodes whose last vote is for it or for a descendant.
    let mut weights = BTreeMap::new();
    for (index, node) in nodes.iter().enumerate() {
        // A node may have lost a block that it voted for, so the other ledgers fill in.
        let known_fork = |vote: &u64| {
            std::iter::once(node)
                .chain(nodes)
                .find_map(|holder| fork_in(holder, *vote))
        };
        let voted_fork = node.votes.iter().flatten().rev().find_map(known_fork);
        let stake = u128::from(newest.stakes.get(&index).copied().unwrap_or(0));
        for block in voted_fork.unwrap_or_default() {
            *weights.entry(block).or_insert(0) += stake;
        }
    }

    // Forks compare block by block from the root, so the heavier sibling wins, and a fork beats its own prefix. Ties
    // go to the higher tip, then to the lower node index.
    let mut best = None;
    for (index, node) in nodes.iter().enumerate() {
        let parents = node.parents.values().collect_set();
        let slots = node.parents.keys().chain(&node.root);
        for tip in slots.filter(|slot| !parents.contains(slot)) {
            let Some(fork) = fork_in(node, *tip) else { continue };
            let fork_weights: Vec<u128> = fork
                .iter()
                .map(|block| weights.get(block).copied().unwrap_or(0))
                .collect();
            best = best.max(Some((fork_weights, *tip, Reverse(index))));
        }
    }
    let (_, tip, Reverse(index)) = best?;
    Some((index, Slot::new(tip)))
}

/// The ledger of a stopped node. Each method can be interrupted and run again.
pub struct StoppedLedger {
    store: Arc<dyn Store>,
    ledger: Ledger,
    verifier: Verifier,
}

impl StoppedLedger {
    /// Wraps a store that no node is using.
    pub fn new(store: Arc<dyn Store>) -> Self {
        Self {
            ledger: Ledger::new(Arc::clone(&store)),
            store,
            verifier: Verifier::of_keys(),
        }
    }

    /// Roots the fork that ends at `tip`, up to its first invalid block.
    ///
    /// # Errors
    /// If the storage fails, or the fork is not in this ledger.
    pub fn root_fork(&self, tip: Slot) -> Result<(), BootError> {
        let chain = self
            .chain_to(tip, &self.ledger)?
            .ok_or_else(|| invalid(tip, "an ancestor is missing"))?;
        self.root_chain(&chain)
    }

    /// Copies and replays the blocks up to the root of `source`. Returns false if that does not give the same bank,
    /// for example because `source` has purged some of them.
    ///
    /// # Errors
    /// If the storage fails.
    pub fn catch_up(&self, source: &Self) -> Result<bool, BootError> {
        let source = &source.ledger;
        let tip = source.root()?.unwrap_or_default();
        let Some(chain) = self.chain_to(tip, source)? else {
            return Ok(false);
        };

        for slot in &chain {
            if self.ledger.data_shreds(*slot)? != source.data_shreds(*slot)? {
                let mut batch = self.ledger.forget(*slot, 0)?;
                sundog_ledger::copy_shreds(&mut batch, source, *slot)?;
                self.store.commit(&batch, false)?;
            }
        }
        self.root_chain(&chain)?;

        let hash_in = |ledger: &Ledger| ledger.slot_meta(tip).map(|meta| meta.map(|meta| meta.bank_hash));
        Ok(self.ledger.root()? == Some(tip) && hash_in(&self.ledger)? == hash_in(source)?)
    }

    /// Drops the blocks above the root, and makes the node ignore this tower file. The record of led slots stays.
    ///
    /// # Errors
    /// If the storage fails.
    pub fn void_unrooted(&self, tower: Option<&[u8]>) -> Result<(), BootError> {
        // Unlike a purge, this also removes which version of each slot was duplicate-confirmed.
        let root = self.ledger.root()?.unwrap_or_default();
        for slot in self.ledger.shred_slots(root.next(), BLOCKS_MAX)? {
            self.store.commit(&self.ledger.forget(slot, 0)?, false)?;
        }
        discard_unrooted(&self.store)?;

        let mut batch = Batch::default();
        let restarts = Restarts {
            void_tower: tower.map(fingerprint),
            ..self.ledger.restarts()?
        };
        sundog_ledger::put_restarts(&mut batch, &restarts);
        Ok(self.store.commit(&batch, true)?)
    }

    /// The slots after our root up to `tip`, if `source` links the two.
    fn chain_to(&self, tip: Slot, source: &Ledger) -> Result<Option<Vec<Slot>>, BootError> {
        let Some(root) = self.ledger.root()? else {
            return Ok(None);
        };

        let mut chain = Vec::new();
        let mut slot = tip;
        while slot > root && chain.len() < BLOCKS_MAX {
            let Some(meta) = source.slot_meta(slot)? else { break };
            chain.push(slot);
            slot = meta.parent;
        }
        if slot != root {
            return Ok(None);
        }
        chain.reverse();
        Ok(Some(chain))
    }

    /// Replays `chain` on the stored root, and makes its last valid block the new root.
    fn root_chain(&self, chain: &[Slot]) -> Result<(), BootError> {
        let accounts = Arc::new(RootedAccounts::new(Arc::clone(&self.store)));
        let mut bank = Bank::restore(accounts).map_err(|error| BootError::Bank(error.to_string()))?;
        Arc::get_mut(&mut bank)
            .expect("nobody else has it yet")
            .set_hard_forks(self.ledger.restarts()?.forks);
        // The root of a hard fork is stored without its block id.
        if let Some(outline) = self.ledger.outline(bank.slot())? {
            bank.set_block_id(outline.id());
        }

        let mut leaders = Leaders::new(bank.epoch_schedule().clone());
        for slot in chain {
            match self.replay(&bank, *slot, &mut leaders) {
                // A Byzantine leader has executed its own block, although no other node accepts it.
                Err(BootError::Restart(RestartError::Invalid { .. })) => break,
                child => bank = child?,
            }
        }

        let mut batch = bank.root_batch();
        let ancestors = &chain[..chain.partition_point(|slot| *slot < bank.slot())];
        sundog_ledger::set_root(&mut batch, bank.slot(), ancestors);
        Ok(self.store.commit(&batch, true)?)
    }

    /// Replays a block and stores its results, which the power cut may have taken.
    fn replay(&self, parent: &Arc<Bank>, slot: Slot, leaders: &mut Leaders) -> Result<Arc<Bank>, BootError> {
        let last = last_shred(&self.ledger, slot)?.ok_or_else(|| invalid(slot, "its last shred is missing"))?;
        let leader = leader_of(leaders, parent, slot).ok_or_else(|| invalid(slot, "its leader is unknown"))?;

        let start = Start::Child {
            parent: Arc::clone(parent),
            leader,
        };
        let replay = Replay {
            slot,
            attempt: 0,
            start,
            batches: self.ledger.batches(slot)?,
            last: true,
        };
        let replayed = replay.run(&self.verifier);
        let (bank, _) = replayed.outcome.map_err(|why| invalid(slot, why))?;

        // Under Tower BFT, the block id is the Merkle root of the last FEC set.
        let outline = if parent.consensus().has_block_markers() {
            Some(self.outline(parent, slot)?)
        } else {
            None
        };
        let block_id = outline.as_ref().map(Outline::id).or_else(|| last.merkle_root().ok());
        bank.set_block_id(block_id.ok_or_else(|| invalid(slot, "it has no block id"))?);

        let stats = BlockStats {
            shreds: last.index().get() + 1,
            ..BlockStats::default()
        };
        let meta = meta_of(&bank, stats);
        let block = Block {
            slot,
            meta,
            transactions: replayed.committed,
        };
        let block = FrozenBlock::new(block, bank.details(replayed.entries));

        let mut batch = self.ledger.block_batch(&block)?;
        sundog_ledger::put_meta(&mut batch, slot, &block.meta);
        if let Some(outline) = &outline {
            sundog_ledger::put_outline(&mut batch, slot, outline);
        }
        self.store.commit(&batch, false)?;
        Ok(Arc::from(bank))
    }

    /// The parent and the FEC set roots that an Alpenglow block id commits to.
    fn outline(&self, parent: &Bank, slot: Slot) -> Result<Outline, BootError> {
        let shreds = self
            .ledger
            .data_shreds(slot)?
            .into_iter()
            .filter_map(|bytes| Shred::raw(bytes).parse().ok());
        // The shreds of one FEC set are adjacent, and share a Merkle root.
        let mut roots: Vec<_> = shreds.filter_map(|shred| shred.merkle_root().ok()).collect();
        roots.dedup();
        Ok(Outline {
            parent: BlockRef {
                slot: parent.slot(),
                id: parent.block_id().unwrap_or_default(),
            },
            roots,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{fixture, test_harness::TestHarness};
    use sundog_ledger::MemoryStore;
    use sundog_runtime::{Rules, genesis::GenesisRules};

    const STAKES: [u64; 2] = [1_000_000, 1];

    fn node(chain: &[u64], votes: &[u64]) -> StoppedNode {
        StoppedNode {
            root: chain.first().copied(),
            parents: chain.windows(2).map(|pair| (pair[1], pair[0])).collect(),
            votes: Some(votes.to_vec()),
            stakes: [(0, 40), (1, 35), (2, 25)].into(),
            ..StoppedNode::default()
        }
    }

    fn tip(nodes: &[StoppedNode]) -> Option<(usize, u64)> {
        heaviest_tip(nodes).map(|(index, slot)| (index, slot.get()))
    }

    #[test]
    fn the_longest_ledger_wins_whatever_the_towers_have_lost_or_kept() {
        assert_eq!(
            tip(&[node(&[1, 2], &[2, 9]), node(&[0, 1, 2, 3], &[]), node(&[], &[3])]),
            Some((1, 3))
        );
        assert_eq!(tip(&[node(&[], &[3])]), None);
    }

    #[test]
    fn a_longer_fork_loses_to_more_stake_and_to_a_root() {
        let alone = || node(&[0, 4, 5, 6, 7], &[7]);
        assert_eq!(
            tip(&[alone(), node(&[0, 1, 2], &[2]), node(&[0, 1, 3], &[3])]),
            Some((1, 2))
        );
        assert_eq!(tip(&[alone(), node(&[1], &[])]), Some((1, 1)));
    }

    #[test]
    fn duplicate_blocks_are_weighed_separately() {
        let mut nodes = [node(&[0, 1, 2], &[2]), node(&[0, 1], &[1]), node(&[0, 1], &[1])];
        nodes[0].ids.insert(1, [9; 32]);
        assert_eq!(tip(&nodes), Some((1, 1)));
    }

    fn ledger_with(chain: &[u64]) -> StoppedLedger {
        let mut harness = TestHarness::new(&STAKES);
        for pair in chain.windows(2) {
            let mut batch = Batch::default();
            sundog_ledger::put_shreds(&mut batch, &harness.block(pair[1], pair[0]));
            harness.store.commit(&batch, true).unwrap();
            harness.execute(pair[0], [pair[1]]);
        }
        StoppedLedger::new(Arc::<MemoryStore>::clone(&harness.store))
    }

    #[test]
    fn a_node_with_other_blocks_and_a_torn_tower_starts_from_the_common_root() {
        let source = ledger_with(&[0, 1, 2, 3]);
        let other = ledger_with(&[0, 1, 3, 6]);
        // Every step can be run again.
        for _ in 0..2 {
            source.root_fork(Slot::new(3)).unwrap();
            assert!(other.catch_up(&source).unwrap());
            other.void_unrooted(Some(b"torn")).unwrap();
        }
        assert_eq!(
            other.ledger.shred_slots(Slot::ZERO, 9).unwrap(),
            [1, 2, 3].map(Slot::new)
        );

        let (mut boot, _) = fixture::boot(GenesisRules::new(Rules::default()), &STAKES, |_| ());
        boot.store = other.store;
        boot.tower = Some(b"torn".to_vec());
        let signer = boot.signer();
        assert_eq!(
            boot.start(signer, fixture::START).unwrap().0.bank_forks().root(),
            Slot::new(3)
        );
    }

    #[test]
    fn a_ledger_cannot_catch_up_across_purged_blocks() {
        let source = ledger_with(&[0, 1, 2, 3]);
        source.root_fork(Slot::new(3)).unwrap();
        source.ledger.clean_up_below(Slot::new(3)).unwrap();
        assert!(!ledger_with(&[0, 1]).catch_up(&source).unwrap());
    }
}
