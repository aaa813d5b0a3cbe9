//! What a restart of a whole localnet reads of the ledgers of its stopped nodes.

use crate::query::slots::SlotReader;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_faults::hard_fork::StoppedNode;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_localnet::{Ledgers, Survey};
use sundog_node::way_back;
use sundog_queries::Numbering;
use sundog_runtime::{Bank, RootedAccounts};
use sundog_storage::{store::FjallStore, tower_file::TowerFile};
use sundog_types::{HardForks, Hash, Pubkey, Slot, store::Store};

/// Reads ledgers with the node's own code.
pub struct NodeLedgers;

fn open(ledger: &Path) -> anyhow::Result<Arc<dyn Store>> {
    Ok(Arc::new(FjallStore::open(ledger)?))
}

impl Ledgers for NodeLedgers {
    fn stopped_node(&self, ledger: &Path, nodes: &[(Pubkey, u64)], node: usize) -> anyhow::Result<StoppedNode> {
        let identities: Vec<Pubkey> = nodes.iter().map(|(identity, _)| *identity).collect();
        // A node that lost its ledger may still have its tower.
        let store = if FjallStore::is_at(ledger) { open(ledger)? } else { Arc::new(MemoryStore::new()) };
        let tower = TowerFile::new(ledger, &identities[node]).load()?;
        Ok(sundog_node::survey(store, tower.as_deref(), &identities, node)?)
    }

    fn survey(&self, ledger: &Path, identity: &Pubkey, stake: u64) -> anyhow::Result<Survey> {
        let node = self.stopped_node(ledger, &[(*identity, stake)], 0)?;
        Ok(Survey {
            stake,
            root: node.root.map(Slot::new).unwrap_or_default(),
            blocks: node.parents.iter().map(|(slot, parent)| (Slot::new(*slot), Slot::new(*parent))).collect(),
            voted: node.votes.and_then(|mut votes| votes.pop()).map(Slot::new),
        })
    }

    fn bank_hash(&self, ledger: &Path, forks: &HardForks, slot: Slot) -> anyhow::Result<Hash> {
        let store = open(ledger)?;
        let bank = Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(&store))))?;
        Ok(way_back(&Ledger::new(store), bank, forks, slot)?.bank.hash())
    }

    fn numbering(&self, ledger: &Path) -> anyhow::Result<Numbering> {
        Ok(SlotReader::of_store(&open(ledger)?)?.numbering)
    }

    fn recover(&self, ledgers: &[PathBuf], nodes: &[(Pubkey, u64)], forks: &HardForks) -> anyhow::Result<Vec<String>> {
        super::recovery::Recovery { ledgers, nodes, forks }.run()
    }

    fn discard_unrooted(&self, ledger: &Path) -> anyhow::Result<()> {
        Ok(sundog_node::discard_unrooted(&open(ledger)?)?)
    }
}
