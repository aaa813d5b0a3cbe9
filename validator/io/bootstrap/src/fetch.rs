//! Fetches what a new node lacks from the cluster that it joins: the genesis, and the state to start from.

pub use super::error::FetchError;
use super::{
    new_ledger::clear_incomplete,
    nodes::Nodes,
    state_sync::{Round, StateSync},
};
use crate::joining::{self, JoinError};
use std::{
    path::Path,
    time::{Duration, Instant},
};
use sundog_config::Settings;
pub use sundog_config::genesis_in;
use sundog_net::ip_echo;
use sundog_runtime::GenesisConfig;
use sundog_storage::{files, store::FjallStore};

/// How long nodes with JSON-RPC are looked for in gossip if there is no genesis without them.
pub(crate) const SEARCH: Duration = Duration::from_secs(60);
/// The same if only a snapshot is wanted.
const SHORT_SEARCH: Duration = Duration::from_secs(15);
/// How long peers are tried again after the last part has come.
const PATIENCE: Duration = Duration::from_secs(120);

/// Finds the genesis of a node: the file that is given, the one that was fetched earlier, or that of the cluster.
/// Fetches a recent state, too, if there is no ledger yet and the genesis is too far back.
///
/// # Errors
/// If there is no genesis, or something cannot be written.
pub fn prepare(settings: &Settings, ledger: &Path) -> Result<GenesisConfig, FetchError> {
    let fetched = genesis_in(ledger);
    let mut cluster = None;
    let known = settings.genesis.clone().or_else(|| fetched.exists().then(|| fetched.clone()));
    let genesis = match known {
        Some(file) => files::read_genesis(&file)?,
        None => {
            let nodes = cluster.insert(Nodes::find(&settings.entrypoints(), SEARCH)?);
            let genesis = nodes.genesis(settings.expected_genesis_hash.as_deref())?;
            files::write_whole(&fetched, &genesis.encode())?;
            genesis
        }
    };
    clear_incomplete(ledger)?;
    let entrypoints = settings.entrypoints();
    if settings.fetch_snapshot == Some(false) || FjallStore::is_at(ledger) || entrypoints.is_empty() {
        return Ok(genesis);
    }
    let is_asked_for =
        settings.fetch_snapshot.is_some() || settings.genesis.is_none() || !settings.checkpoints().is_empty();
    // The first nodes of a cluster must not wait for each other.
    if !is_asked_for && entrypoints.iter().all(|entrypoint| ip_echo::ask(*entrypoint, &[], &[]).is_err()) {
        return Ok(genesis);
    }
    match cluster.map_or_else(|| Nodes::find(&entrypoints, SHORT_SEARCH), Ok) {
        Ok(nodes) if !is_asked_for && !nodes.lack_first_blocks(&genesis) => {}
        Ok(nodes) if nodes.own.is_empty() && settings.checkpoints().is_empty() => nodes.snapshot(ledger, &genesis),
        Ok(nodes) => sync_state(settings, ledger, &genesis, nodes)?,
        Err(FetchError::Nobody { silence, .. }) => {
            tracing::warn!(silence, "no node serves a state; starting from genesis")
        }
        Err(error) => return Err(error),
    }
    Ok(genesis)
}

/// The genesis of the first node that serves one. The caller must verify it.
///
/// # Errors
/// If no node does.
pub fn unverified_genesis(settings: &Settings) -> Result<GenesisConfig, FetchError> {
    Nodes::find(&settings.entrypoints(), SEARCH)?.genesis(None)
}

/// Fills the ledger with a proven state. Leaves it empty if there is none, and the blocks since genesis can be had.
fn sync_state(settings: &Settings, ledger: &Path, genesis: &GenesisConfig, mut nodes: Nodes) -> Result<(), FetchError> {
    let mut sync = StateSync::new(settings, ledger, genesis)?;
    let (hash, theirs) = (genesis.hash(), nodes.shred_version);
    let ours = sync.hard_forks.shred_version(&hash);
    joining::check_expected(settings, hash, ours)?;
    if theirs != ours && theirs != 0 {
        return Err(JoinError::Entrypoint { entrypoint: settings.entrypoints()[0], theirs, ours, genesis: hash }.into());
    }
    sync.default_anchor(|| nodes.lack_first_blocks(genesis));
    let mut deadline = Instant::now() + PATIENCE;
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
        if (error.is_some() || !sync.has_begun()) && !nodes.lack_first_blocks(genesis) {
            let why = error.map_or_else(|| "no peer offers a state yet".to_owned(), |error| error.to_string());
            tracing::warn!(why, "starting from genesis");
            sync.clear();
            return Ok(());
        }
        error.map_or(Ok(()), Err)?;
        nodes = Nodes::find(&settings.entrypoints(), SHORT_SEARCH).unwrap_or(nodes);
    }
}
