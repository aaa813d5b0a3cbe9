//! What a restart of a whole localnet reads of the ledgers of its stopped nodes.

use crate::query::slots::SlotReader;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_faults::hard_fork::StoppedNode;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_localnet::Ledgers;
use sundog_node::{Gone, prepare_rollback};
use sundog_reports::queries::Numbering;
use sundog_runtime::{Bank, RootedAccounts};
use sundog_storage::{store::FjallStore, tower_file::TowerFile};
use sundog_types::{HardForks, Hash, Pubkey, Slot, alpenglow::Scheme, store::Store};

/// Reads ledgers with the node's own code.
pub(crate) struct NodeLedgers;

fn open(ledger: &Path) -> anyhow::Result<Arc<dyn Store>> {
    Ok(Arc::new(FjallStore::open(ledger)?))
}

impl Ledgers for NodeLedgers {
    fn stopped_node(&self, ledger: &Path, nodes: &[(Pubkey, u64)], node: usize) -> anyhow::Result<StoppedNode> {
        let identities: Vec<Pubkey> = nodes.iter().map(|(identity, _)| *identity).collect();
        // A node that lost its ledger may still have its tower.
        let store = if FjallStore::is_at(ledger) {
            open(ledger)?
        } else {
            Arc::new(MemoryStore::new())
        };
        let tower = TowerFile::new(ledger, &identities[node]).load()?;
        Ok(sundog_node::survey(store, tower.as_deref(), &identities, node)?)
    }

    fn bank_hash(&self, ledger: &Path, forks: &HardForks, slot: Slot) -> anyhow::Result<Hash> {
        let store = open(ledger)?;
        let bank = Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(&store))))?;
        Ok(prepare_rollback(Scheme::Bls, &Ledger::new(store), bank, forks, slot)?
            .bank
            .hash())
    }

    fn numbering(&self, ledger: &Path) -> anyhow::Result<Numbering> {
        Ok(SlotReader::of_store(&open(ledger)?)?.numbering)
    }

    fn destake(&self, ledger: &Path, slot: Slot, kept: &[Pubkey]) -> anyhow::Result<(Slot, usize)> {
        let destaked = sundog_node::destake(Scheme::Bls, &open(ledger)?, slot, Gone::AllBut(kept))?;
        Ok((destaked.slot, destaked.vote_accounts.len()))
    }

    fn recover(&self, ledgers: &[PathBuf], nodes: &[(Pubkey, u64)], forks: &HardForks) -> anyhow::Result<Vec<String>> {
        super::recovery::Recovery { ledgers, nodes, forks }.run()
    }

    fn discard_unrooted(&self, ledger: &Path) -> anyhow::Result<()> {
        Ok(sundog_node::discard_unrooted(&open(ledger)?)?)
    }
}
