//! Makes a ledger from a state that was fetched, whole or not at all.

use super::error::FetchError;
use std::{path::Path, sync::Arc};
use sundog_node::rejoin;
use sundog_runtime::snapshot::Imported;
use sundog_storage::{disk, files, ledger_files::renew, store::FjallStore};
use sundog_types::store::Store;

/// While this file is there, the ledger beside it is incomplete.
const INCOMPLETE: &str = "snapshot.incomplete";

/// Finishes an interrupted `ledger renew`, and removes a ledger whose fetch was interrupted.
pub(super) fn clear_incomplete(at: &Path) -> Result<(), FetchError> {
    renew::finish(at)?;
    if at.join(INCOMPLETE).exists() {
        renew::remove(at)?;
        disk::remove_file(&at.join(INCOMPLETE)).map_err(anyhow::Error::new)?;
    }
    Ok(())
}

/// Makes a ledger whose root is the bank that `fill` puts into its store.
pub(super) fn make(at: &Path, fill: impl FnOnce(Arc<dyn Store>) -> anyhow::Result<Imported>) -> anyhow::Result<()> {
    files::write_whole(&at.join(INCOMPLETE), b"")?;
    let made = (|| {
        let store: Arc<dyn Store> = Arc::new(FjallStore::open(at)?);
        rejoin::begin_ledger(Arc::clone(&store), fill(store)?)?;
        Ok(disk::remove_file(&at.join(INCOMPLETE))?)
    })();
    clear_incomplete(at)?;
    made
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_that_is_begun_from_genesis_after_a_failed_fetch_survives_the_next_start() {
        let directory = tempfile::tempdir().expect("a directory");
        assert!(make(directory.path(), |_| anyhow::bail!("the peer is gone")).is_err());
        assert!(!FjallStore::is_at(directory.path()));
        drop(FjallStore::open(directory.path()).expect("a new ledger"));
        clear_incomplete(directory.path()).expect("nothing to do");
        assert!(FjallStore::is_at(directory.path()));
    }
}
