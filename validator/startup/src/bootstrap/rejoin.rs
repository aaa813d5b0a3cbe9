//! Replaces the ledger of a node whose peers have purged the blocks that it needs, or that is given a newer
//! snapshot archive.
//!
//! The new ledger is made beside the old one, and `ledger renew` swaps them. So a failure or a kill at any step leaves a
//! whole ledger, and the old one is never deleted. The tower file is not touched.

use super::{
    archives::Snapshot,
    error::FetchError,
    nodes::Nodes,
    state_sync::{Round, StateSync},
};
use crate::config::Settings;
use anyhow::{bail, ensure};
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use sundog_ledger::Ledger;
use sundog_node::rejoin::{check_descent, copy_local_records, stored_root};
use sundog_runtime::GenesisConfig;
use sundog_storage::{
    disk, files,
    ledger_files::{self, renew::renew},
    snapshots,
    store::FjallStore,
};

/// The directory of the new ledger, inside that of the old one.
const STAGING: &str = "rejoining";
/// The peers were in gossip a moment ago.
const SEARCH: Duration = Duration::from_secs(10);

/// Fetches a state through the peers at these gossip addresses. If that fails, the node starts from what it has.
pub fn run(settings: &Settings, ledger: &Path, genesis: &GenesisConfig, peers: &[SocketAddr]) {
    let staging = ledger.join(STAGING);
    match fetch(settings, ledger, genesis, peers).and_then(|()| swap(ledger, &staging)) {
        Ok(backup) => tracing::info!(backup = %backup.display(), "rejoining; the old ledger may be deleted"),
        Err(error) => tracing::error!("cannot rejoin, so this node keeps its old ledger: {error:#}"),
    }
    let _ = fs::remove_dir_all(&staging);
}

/// Moves the ledger forward to an archive that is newer than its root.
pub(super) fn from_archive(given: &Snapshot, ledger: &Path, genesis: &GenesisConfig) -> Result<(), FetchError> {
    // The caller opens the ledger next, and reports or repairs its damage.
    let Ok(store) = FjallStore::open(ledger).map(Arc::new) else {
        return Ok(());
    };
    let old = Ledger::new(Arc::<FjallStore>::clone(&store));
    let root = old.root().map_err(anyhow::Error::new)?;
    if root.is_some_and(|root| root.get() >= given.slot()) {
        return Ok(());
    }

    let staging = new_staging(ledger)?;
    let replace = || {
        given.make_ledger(&staging, genesis)?;
        let new = Arc::new(FjallStore::open(&staging)?);
        if root.is_some()
            && let Err(conflict) = check_descent(&*stored_root(store.clone())?, &*stored_root(new.clone())?)
        {
            let why = format!("{conflict}; if the archive is right, run `sundog ledger renew`");
            bail!(FetchError::Archive {
                path: given.path().into(),
                why
            });
        }
        copy_local_records(&old, new)?;

        // The swap needs both ledgers closed.
        drop((old, store));
        swap(ledger, &staging)
    };
    let replaced = replace();
    let _ = fs::remove_dir_all(&staging);
    tracing::info!(backup = %replaced?.display(), "the archive is newer than the ledger, which was moved aside");
    Ok(())
}

fn fetch(settings: &Settings, ledger: &Path, genesis: &GenesisConfig, peers: &[SocketAddr]) -> anyhow::Result<()> {
    let store = Arc::new(FjallStore::open(ledger)?);
    let old = Ledger::new(Arc::<FjallStore>::clone(&store));
    let root = stored_root(store)?;

    let staging = new_staging(ledger)?;
    let mut sync = StateSync::new(settings, &staging, genesis)?;
    sync.continue_from(&root);
    sync.hard_forks = old.restarts()?.forks;

    let Ok(nodes) = Nodes::find(peers, SEARCH) else {
        bail!("no peer serves JSON-RPC, which state sync needs")
    };
    ensure!(
        !nodes.own.is_empty(),
        "no peer runs Sundog; `sundog ledger renew` lets it start from an Agave snapshot"
    );
    loop {
        match (sync.round(&nodes.own)?, sync.conflict) {
            (Round::Done, _) => break,
            (_, Some(conflict)) => bail!(
                "{conflict}; find out which chain is the cluster's, and if it is the peers', stop this node and run \
                 `sundog ledger renew`"
            ),
            (Round::Progress, None) => {}
            (Round::Unprovable(epoch), None) => bail!(FetchError::Checkpoint(epoch)),
            (Round::Nothing, None) => bail!("no peer offers a recent state; check that they take snapshots"),
        }
    }
    Ok(copy_local_records(&old, Arc::new(FjallStore::open(&staging)?))?)
}

/// Makes an empty directory for the new ledger. Taking its lock marks it as one, so that it accepts working files.
fn new_staging(ledger: &Path) -> anyhow::Result<PathBuf> {
    let staging = ledger.join(STAGING);
    let _ = fs::remove_dir_all(&staging);
    files::make_directory(&staging)?;
    ledger_files::hold(&staging)?;
    Ok(staging)
}

/// Returns where the old ledger is now.
fn swap(ledger: &Path, staging: &Path) -> anyhow::Result<PathBuf> {
    let backup = renew(ledger, Some(staging))?;
    // Nobody could continue from the old snapshots. If they stay, the next ones replace them.
    for (from, to) in [(ledger, backup.as_path()), (staging, ledger)] {
        let _ = disk::rename(&snapshots::directory(from), &snapshots::directory(to));
    }
    Ok(backup)
}
