//! What a restart of a whole localnet reads of the ledgers of its stopped nodes.

use std::{collections::BTreeMap, path::Path, sync::Arc};
use sundog_cluster::{Ledgers, Survey};
use sundog_ledger::Ledger;
use sundog_node::{blocks_above, way_back};
use sundog_runtime::{Bank, RootedAccounts};
use sundog_storage::{store::FjallStore, tower_file::TowerFile};
use sundog_tower::SavedTower;
use sundog_types::{HardForks, Hash, Pubkey, Slot, alpenglow::Vote, shred::Shred, store::Store};

/// Rows removed in one batch.
const PURGE_ROWS: usize = 4_096;

/// The last block that a tower or an Alpenglow vote history has a vote for.
fn last_voted(saved: &[u8], identity: &Pubkey) -> Option<Slot> {
    match crate::node::History::decode(saved, identity) {
        Ok(history) => history.votes().rfind(|vote| matches!(vote, Vote::Notarize(_))).map(|vote| vote.slot()),
        Err(_) => SavedTower::decode(saved, identity).ok()?.lockouts.last_voted(),
    }
}

/// Reads ledgers with the node's own code.
pub struct NodeLedgers;

impl Ledgers for NodeLedgers {
    fn survey(&self, ledger: &Path, identity: &Pubkey, stake: u64) -> anyhow::Result<Survey> {
        let store: Arc<dyn Store> = Arc::new(FjallStore::open(ledger)?);
        let read = Ledger::new(store);
        let root = read.root()?.unwrap_or_default();
        let mut blocks = BTreeMap::new();
        for (slot, parent) in blocks_above(&read, root)? {
            let is_valid = read.slot_meta(slot)?.is_some_and(|meta| meta.executed() && !meta.dead);
            if is_valid && (parent == root || blocks.contains_key(&parent)) {
                blocks.insert(slot, parent);
            }
        }
        let voted = TowerFile::new(ledger, identity).load()?.and_then(|bytes| last_voted(&bytes, identity));
        Ok(Survey { stake, root, blocks, voted })
    }

    fn bank_hash(&self, ledger: &Path, forks: &HardForks, slot: Slot) -> anyhow::Result<Hash> {
        let store: Arc<dyn Store> = Arc::new(FjallStore::open(ledger)?);
        let bank = Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(&store))))?;
        Ok(way_back(&Ledger::new(store), bank, forks, slot)?.bank.hash())
    }

    fn block_ids(&self, ledger: &Path, survey: &Survey) -> anyhow::Result<BTreeMap<Slot, Hash>> {
        let ledger = Ledger::new(Arc::new(FjallStore::open(ledger)?));
        let mut ids = BTreeMap::new();
        for slot in survey.blocks.keys().chain([&survey.root]) {
            let last = ledger.highest_data_shred(*slot)?.and_then(|bytes| Shred::raw(bytes).parse().ok());
            ids.extend(last.and_then(|shred| shred.merkle_root().ok()).map(|id| (*slot, id)));
        }
        Ok(ids)
    }

    fn discard_unrooted(&self, ledger: &Path) -> anyhow::Result<()> {
        let store: Arc<dyn Store> = Arc::new(FjallStore::open(ledger)?);
        let ledger = Ledger::new(Arc::clone(&store));
        let root = ledger.root()?.unwrap_or_default();
        loop {
            let purge = ledger.purge_above(root, PURGE_ROWS)?;
            if purge.is_empty() {
                return Ok(());
            }
            store.commit(&purge, true)?;
        }
    }
}
