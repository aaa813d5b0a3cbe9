//! Fetches what a new node lacks from the cluster that it joins: the genesis, and the state to start from.

pub use super::error::FetchError;
use super::{
    archives::Snapshot,
    new_ledger::clear_incomplete,
    nodes::Nodes,
    rejoin,
    state_sync::{Round, StateSync},
};
use crate::{
    bootstrap::joining::{self, JoinError},
    config::{Settings, genesis_in},
};
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_net::ip_echo;
use sundog_runtime::{GenesisConfig, rules::UnimplementedGate};
use sundog_storage::{files, snapshots::own::OwnArchives, store::FjallStore};
use sundog_types::Slot;

/// How long nodes with JSON-RPC are looked for in gossip if there is no genesis without them.
pub(crate) const SEARCH: Duration = Duration::from_secs(60);
/// The same if only a snapshot is wanted.
const SHORT_SEARCH: Duration = Duration::from_secs(15);
/// How long peers are tried again after the last part has come.
const PATIENCE: Duration = Duration::from_secs(120);
/// How long a cluster that has just restarted may take to offer a state, which needs about 300 blocks.
const FIRST_OFFER_WAIT: Duration = Duration::from_secs(300);

/// Finds the genesis of a node: the file that is given, the one that was fetched earlier, or that of the cluster.
/// Then gives the ledger its first state. Snapshot archives are looked for in it, and in `archive_directories`.
///
/// # Errors
/// If there is no genesis, an archive is unusable, or something cannot be written.
pub fn prepare(
    settings: &Settings,
    ledger: &Path,
    archive_directories: &[PathBuf],
) -> Result<GenesisConfig, FetchError> {
    let fetched = genesis_in(ledger);
    let mut cluster = None;
    let known = settings
        .genesis
        .clone()
        .or_else(|| fetched.exists().then(|| fetched.clone()));
    let genesis = match known {
        Some(file) => files::read_genesis(&file)?,
        None => {
            let nodes = cluster.insert(Nodes::find(&settings.entrypoint_addresses(), SEARCH)?);
            let genesis = nodes.genesis(settings.expected_genesis_hash.as_deref())?;
            files::write_whole(&fetched, &genesis.encode())?;
            genesis
        }
    };
    clear_incomplete(ledger)?;

    let own_archives = OwnArchives::new(ledger, None);
    let directories = [&[ledger.to_owned()], archive_directories].concat();
    let given = Snapshot::find(&directories, |file| !own_archives.has_exported(file))?;
    if FjallStore::is_at(ledger) {
        given.map_or(Ok(()), |given| rejoin::from_archive(&given, ledger, &genesis))?;
        return Ok(genesis);
    }

    // Only a new ledger is refused. A stored one must open, and replays as it was written.
    if let Some(gate) = UnimplementedGate::in_genesis(&genesis).next() {
        return Err(FetchError::Unimplemented(gate));
    }

    let entrypoints = settings.entrypoint_addresses();
    if settings.fetch_snapshot != Some(false) && !entrypoints.is_empty() {
        match &given {
            Some(given) => fetch_if_outdated(given, settings, ledger, &genesis)?,
            None => fetch_state(settings, ledger, &genesis, cluster)?,
        }
    }
    if FjallStore::is_at(ledger) {
        return Ok(genesis);
    }

    // The node's own archives may be of the fork that its operator has just discarded, so its peers come first. Without
    // peers, a start from an older state would begin a second chain, and lose what was finalized since.
    let own = Snapshot::find(&[own_archives.directory().into()], |_| true)?;
    let is_newest = |own: &Snapshot| given.as_ref().is_none_or(|given| given.slot() < own.slot());
    let snapshot = match own {
        Some(own) if is_newest(&own) && is_alone(&entrypoints) => Some(own),
        _ => given,
    };
    snapshot.map_or(Ok(()), |snapshot| snapshot.make_ledger(ledger, &genesis))?;
    Ok(genesis)
}

fn is_alone(entrypoints: &[SocketAddr]) -> bool {
    entrypoints
        .iter()
        .all(|entrypoint| ip_echo::ask(*entrypoint, &[], &[]).is_err())
}

/// Fetches a state in place of an archive from which the node could not catch up.
fn fetch_if_outdated(
    given: &Snapshot,
    settings: &Settings,
    ledger: &Path,
    genesis: &GenesisConfig,
) -> Result<(), FetchError> {
    let entrypoints = settings.entrypoint_addresses();
    if is_alone(&entrypoints) {
        return Ok(());
    }
    match Nodes::find(&entrypoints, SHORT_SEARCH) {
        Ok(nodes) if nodes.lack_blocks_after(given.slot()) => {
            tracing::warn!(archive = %given.path().display(), "the peers have purged the blocks after this archive");
            fetch_state(settings, ledger, genesis, Some(nodes))
        }
        _ => Ok(()),
    }
}

/// Fills the ledger with a recent state of the cluster, if that is asked for or the genesis is too far back.
fn fetch_state(
    settings: &Settings,
    ledger: &Path,
    genesis: &GenesisConfig,
    cluster: Option<Nodes>,
) -> Result<(), FetchError> {
    let entrypoints = settings.entrypoint_addresses();
    let is_asked_for =
        settings.fetch_snapshot.is_some() || settings.genesis.is_none() || !settings.checkpoints().is_empty();
    // The first nodes of a cluster must not wait for each other.
    if !is_asked_for && is_alone(&entrypoints) {
        return Ok(());
    }
    match cluster.map_or_else(|| Nodes::find(&entrypoints, SHORT_SEARCH), Ok) {
        Ok(nodes) if !is_asked_for && !nodes.lack_first_blocks(genesis) && last_destake(settings, &nodes).is_none() => {
        }
        Ok(nodes) if nodes.own.is_empty() && settings.checkpoints().is_empty() => nodes.snapshot(ledger, genesis),
        Ok(nodes) => sync_state(settings, ledger, genesis, nodes)?,
        Err(FetchError::Nobody { silence, .. }) => {
            tracing::warn!(silence, "no node serves a state; starting from genesis")
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// The genesis of the first node that serves one. The caller must verify it.
///
/// # Errors
/// If no node does.
pub fn unverified_genesis(settings: &Settings) -> Result<GenesisConfig, FetchError> {
    Nodes::find(&settings.entrypoint_addresses(), SEARCH)?.genesis(None)
}

fn last_destake(settings: &Settings, nodes: &Nodes) -> Option<Slot> {
    nodes.last_destake(settings.hard_forks.as_deref().unwrap_or_default())
}

/// Fills the ledger with a proven state. Leaves it empty if there is none, and the blocks since genesis can be had.
fn sync_state(settings: &Settings, ledger: &Path, genesis: &GenesisConfig, mut nodes: Nodes) -> Result<(), FetchError> {
    let mut sync = StateSync::new(settings, ledger, genesis)?;
    let (hash, theirs) = (genesis.hash(), nodes.shred_version);
    let ours = sync.hard_forks.shred_version(&hash);
    joining::check_expected(settings, hash, ours)?;
    if theirs != ours && theirs != 0 {
        return Err(JoinError::Entrypoint {
            entrypoint: settings.entrypoint_addresses()[0],
            theirs,
            ours,
            genesis: hash,
        }
        .into());
    }
    sync.default_anchor(|| nodes.lack_first_blocks(genesis));
    sync.last_destake = last_destake(settings, &nodes);
    let can_replay = sync.last_destake.is_none();
    if let Some(slot) = sync.last_destake {
        // The stakes of the genesis may never have voted for any later block.
        if settings.checkpoints().is_empty() {
            return Err(FetchError::Checkpoint(genesis.epoch_schedule.get_epoch(slot.get())));
        }
        tracing::info!("the cluster has restarted without some stake, so this node needs a state from after that");
    }

    let mut deadline = Instant::now() + if can_replay { PATIENCE } else { FIRST_OFFER_WAIT };
    loop {
        let error = match sync.round(&nodes.own)? {
            Round::Done => return Ok(()),
            Round::Progress => {
                deadline = Instant::now() + PATIENCE;
                None
            }
            Round::Unprovable(epoch) => Some(FetchError::Checkpoint(epoch)),
            Round::Nothing => (Instant::now() > deadline).then_some(FetchError::NoState),
        };
        if (error.is_some() || !sync.has_begun()) && can_replay && !nodes.lack_first_blocks(genesis) {
            let why = error.map_or_else(|| "no peer offers a state yet".to_owned(), |error| error.to_string());
            tracing::warn!(why, "starting from genesis");
            sync.clear();
            return Ok(());
        }
        error.map_or(Ok(()), Err)?;
        nodes = Nodes::find(&settings.entrypoint_addresses(), SHORT_SEARCH).unwrap_or(nodes);
    }
}
