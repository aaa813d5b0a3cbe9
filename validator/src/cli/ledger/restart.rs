//! What a restart of a whole localnet reads of the ledgers of its stopped nodes.

use std::{path::Path, sync::Arc};
use sundog_cluster::{Ledgers, Survey};
use sundog_ledger::Ledger;
use sundog_node::{blocks_above, way_back};
use sundog_os::disk::{store::FjallStore, tower_file::TowerFile};
use sundog_runtime::{Bank, RootedAccounts};
use sundog_tower::SavedTower;
use sundog_types::{HardForks, Hash, Pubkey, Slot, store::Store};

/// Reads ledgers with the node's own code.
pub struct NodeLedgers;

impl Ledgers for NodeLedgers {
    fn survey(&self, ledger: &Path, identity: &Pubkey, stake: u64) -> anyhow::Result<Survey> {
        let store: Arc<dyn Store> = Arc::new(FjallStore::open(ledger)?);
        let read = Ledger::new(store);
        let root = read.root()?.unwrap_or_default();
        let blocks = blocks_above(&read, root)?;
        let tower = TowerFile::new(ledger, identity).load()?;
        let tower = tower.and_then(|bytes| SavedTower::decode(&bytes, identity).ok());
        Ok(Survey { stake, root, blocks, voted: tower.and_then(|tower| tower.lockouts.last_voted()) })
    }

    fn bank_hash(&self, ledger: &Path, forks: &HardForks, slot: Slot) -> anyhow::Result<Hash> {
        let store: Arc<dyn Store> = Arc::new(FjallStore::open(ledger)?);
        let bank = Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(&store))))?;
        Ok(way_back(&Ledger::new(store), bank, forks, slot)?.bank.hash())
    }
}
