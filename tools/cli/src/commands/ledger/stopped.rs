//! The ledger directory that a command reads.

use anyhow::ensure;
use clap::Args;
use std::{path::PathBuf, sync::Arc};
use sundog_runtime::{Bank, RestoreError, RootedAccounts};
use sundog_storage::{
    ledger_files::renew::{self, has_files},
    store::FjallStore,
};
use sundog_terminal::progress;
use sundog_types::store::Store;

#[derive(Args)]
pub(crate) struct Stopped {
    /// The ledger directory of a stopped node.
    pub ledger: PathBuf,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

impl Stopped {
    pub(crate) fn store(&self) -> anyhow::Result<Arc<dyn Store>> {
        renew::finish(&self.ledger)?;
        // Opening would create one.
        ensure!(
            has_files(&self.ledger),
            "{} contains no ledger; pass a node's ledger, such as localnet/node-0/ledger",
            self.ledger.display()
        );
        Ok(Arc::new(progress::during("opening the ledger", || {
            FjallStore::open(&self.ledger)
        })?))
    }
}

/// The rooted bank, once its accounts are checked against its lattice hash.
pub(crate) fn bank(store: &Arc<dyn Store>) -> Result<Arc<Bank>, RestoreError> {
    progress::during("checking the accounts", || {
        Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(store))))
    })
}
