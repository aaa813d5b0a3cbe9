//! Fetches what a new node lacks from the cluster that it joins: the genesis, and the state to start from.
//!
//! Every node that serves JSON-RPC has both under the same addresses, whatever client it runs. Nobody is trusted: the
//! genesis must have the hash that the operator expects, if he names one, and the accounts of a snapshot must add up to
//! the bank hash that it states.

use crate::{
    config::Settings,
    run::spy::{Spy, SpyError},
};
use std::{
    fs,
    io::Read,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_ledger::{Ledger, Restarts, put_restarts, set_root};
use sundog_os::disk::{
    files::{self, FileError},
    ledger_files::renew::{self, RenewError},
    snapshots::archive,
    store::FjallStore,
};
use sundog_runtime::{
    GenesisConfig,
    genesis::{GenesisError, MAX_GENESIS_BYTES},
    snapshot::{Import, SnapshotError},
};
use sundog_types::{
    Slot,
    store::{Batch, Store},
};

/// How long nodes with JSON-RPC are looked for in gossip if there is no genesis without them.
const SEARCH: Duration = Duration::from_secs(60);
/// The same if only a snapshot is wanted.
const SHORT_SEARCH: Duration = Duration::from_secs(15);
/// How long others are waited for once one is found.
const SETTLE: Duration = Duration::from_secs(1);
/// Nodes that are asked for a snapshot.
const ASKED_MAX: usize = 16;
/// How long one of them may take to begin its answer.
const PATIENCE: Duration = Duration::from_secs(10);
/// The name of the genesis in a ledger directory.
const GENESIS: &str = "genesis.bin";
/// While this file is there, the ledger beside it is incomplete.
const INCOMPLETE: &str = "snapshot.incomplete";

/// Why nothing can be fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// Gossip cannot be joined.
    #[error(transparent)]
    Gossip(#[from] SpyError),
    /// No node serves JSON-RPC.
    #[error(
        "none of the nodes at {entrypoints} and their peers serves JSON-RPC, from which a genesis could be fetched \
         ({silence}); name another --entrypoint, or give the --genesis"
    )]
    Nobody { entrypoints: String, silence: String },
    /// Nobody has a usable one.
    #[error("no node has a genesis to start from: {0}; give the --genesis")]
    NoGenesis(String),
    /// A file cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
    /// What is left of an incomplete ledger cannot be removed.
    #[error(transparent)]
    Renew(#[from] RenewError),
}

/// Why one node's answer is of no use.
#[derive(Debug, thiserror::Error)]
enum Useless {
    #[error("{0}")]
    Unreachable(#[from] ureq::Error),
    #[error("it answers with status {0}")]
    Status(u16),
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Genesis(#[from] GenesisError),
    #[error("its genesis has the hash {0}, which is not the expected one")]
    Foreign(sundog_types::Hash),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

/// Finds the genesis of a node: the file that is given, the one that was fetched earlier, or that of the cluster.
/// Fetches a snapshot, too, if the settings ask for it and there is no ledger yet.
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
    let wanted = settings.fetch_snapshot.unwrap_or(settings.genesis.is_none());
    if wanted && !FjallStore::is_at(ledger) && !settings.entrypoints().is_empty() {
        match cluster.map_or_else(|| Nodes::find(&settings.entrypoints(), SHORT_SEARCH), Ok) {
            Ok(nodes) => nodes.snapshot(ledger, &genesis)?,
            Err(FetchError::Nobody { silence, .. }) => {
                tracing::warn!(silence, "no node serves a snapshot; starting from genesis");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(genesis)
}

/// Where a genesis that was fetched is kept.
pub fn genesis_in(ledger: &Path) -> PathBuf {
    ledger.join(GENESIS)
}

/// Removes a ledger that a snapshot was being written into when the process ended.
fn clear_incomplete(ledger: &Path) -> Result<(), FetchError> {
    if ledger.join(INCOMPLETE).exists() {
        renew::remove(ledger)?;
    }
    Ok(())
}

/// The nodes of a cluster that serve JSON-RPC.
struct Nodes {
    agent: ureq::Agent,
    found: Vec<SocketAddr>,
}

impl Nodes {
    /// Asks gossip for them, for at most as long as `search`. The entrypoints come first.
    fn find(entrypoints: &[SocketAddr], search: Duration) -> Result<Self, FetchError> {
        let mut spy = Spy::join(entrypoints)?;
        let deadline = Instant::now() + search;
        let mut found = Vec::new();
        while found.is_empty() && Instant::now() < deadline {
            spy.listen(SETTLE);
            let mut sightings = spy.sightings();
            sightings.sort_by_key(|node| !node.addresses.gossip.is_some_and(|at| entrypoints.contains(&at)));
            found = sightings.iter().filter_map(|node| node.addresses.rpc).collect();
        }
        if found.is_empty() {
            let entrypoints = entrypoints.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            return Err(FetchError::Nobody { entrypoints, silence: spy.silence() });
        }
        let config =
            ureq::Agent::config_builder().timeout_connect(Some(PATIENCE)).timeout_recv_response(Some(PATIENCE));
        let config = config.http_status_as_error(false).max_redirects(0).max_redirects_will_error(false);
        Ok(Self { agent: config.build().into(), found })
    }

    fn genesis(&self, expected: Option<&str>) -> Result<GenesisConfig, FetchError> {
        let mut why = Vec::new();
        for node in &self.found {
            match self.genesis_of(*node, expected) {
                Ok(genesis) => return Ok(genesis),
                Err(error) => why.push(format!("{node}: {error}")),
            }
        }
        Err(FetchError::NoGenesis(why.join("; ")))
    }

    fn genesis_of(&self, node: SocketAddr, expected: Option<&str>) -> Result<GenesisConfig, Useless> {
        let mut packed = Vec::new();
        let body = self.get(node, "/genesis.tar.bz2")?;
        // Compressed, it is at least as small as it is unpacked.
        body.take(MAX_GENESIS_BYTES as u64).read_to_end(&mut packed)?;
        let genesis = GenesisConfig::decode(&archive::unpack_genesis(&packed)?)?;
        match expected {
            Some(expected) if genesis.hash().to_string() != expected => Err(Useless::Foreign(genesis.hash())),
            _ => Ok(genesis),
        }
    }

    /// The content at an address.
    fn get(&self, node: SocketAddr, path: &str) -> Result<impl Read + use<>, Useless> {
        let response = self.agent.get(format!("http://{node}{path}")).call()?;
        match response.status().as_u16() {
            200 => Ok(response.into_body().into_reader()),
            status => Err(Useless::Status(status)),
        }
    }

    /// Where a node has its newest archive of a kind. `None` if it has none.
    fn newest(&self, node: SocketAddr, path: &str) -> Option<String> {
        let response = self.agent.get(format!("http://{node}{path}")).call().ok()?;
        let to = response.headers().get("location")?.to_str().ok()?;
        Some(format!("/{}", to.trim_start_matches('/')))
    }

    /// What the nodes offer, the newest first.
    fn offers(&self) -> Vec<Offer> {
        let offer = |node: &SocketAddr| {
            let full = self.newest(*node, "/snapshot.tar.bz2")?;
            let newer = self.newest(*node, "/incremental-snapshot.tar.bz2").filter(|newer| builds_on(newer, &full));
            let slot = slot_of(newer.as_ref().unwrap_or(&full))?;
            Some(Offer { node: *node, full, newer, slot })
        };
        let mut offers: Vec<Offer> = self.found.iter().take(ASKED_MAX).filter_map(offer).collect();
        offers.sort_by_key(|offer| std::cmp::Reverse(offer.slot));
        offers
    }

    /// Fills an empty ledger from the newest snapshot that is usable. If nobody has one, as in a young cluster, the ledger
    /// stays empty, and the node starts from genesis.
    fn snapshot(&self, ledger: &Path, genesis: &GenesisConfig) -> Result<(), FetchError> {
        for offer in self.offers() {
            let Offer { node, full, slot, .. } = &offer;
            tracing::info!(%node, slot, path = full, "fetching a snapshot");
            files::write_whole(&ledger.join(INCOMPLETE), b"")?;
            match self.import(&offer, ledger, genesis) {
                Ok(slot) => {
                    let _ = fs::remove_file(ledger.join(INCOMPLETE));
                    tracing::info!(%node, %slot, "starting from a snapshot");
                    return Ok(());
                }
                Err(error) => {
                    tracing::warn!(%node, %error, "this node's snapshot cannot be used");
                    renew::remove(ledger)?;
                }
            }
        }
        tracing::info!("no node has a snapshot that can be used; starting from genesis");
        Ok(())
    }

    fn import(&self, offer: &Offer, at: &Path, genesis: &GenesisConfig) -> anyhow::Result<Slot> {
        let store: Arc<dyn Store> = Arc::new(FjallStore::open(at)?);
        let mut import = Import::new(Arc::clone(&store), genesis.hash());
        for path in [Some(&offer.full), offer.newer.as_ref()].into_iter().flatten() {
            archive::unpack(self.get(offer.node, path)?, &mut import)?;
        }
        let imported = import.finish()?;
        let (ledger, slot) = (Ledger::new(Arc::clone(&store)), imported.bank.slot());
        ledger.claim(&genesis.hash())?;
        let mut batch = Batch::default();
        put_restarts(&mut batch, &Restarts { forks: imported.hard_forks, void_tower: None });
        set_root(&mut batch, slot, &[]);
        store.commit(&batch, true)?;
        Ok(slot)
    }
}

/// The newest snapshot of a node.
struct Offer {
    node: SocketAddr,
    full: String,
    /// The changes since the full one.
    newer: Option<String>,
    slot: u64,
}

/// The numbers in the name of an archive: the slot, and before it, for an incremental one, the slot that it builds on.
fn numbers(path: &str) -> Vec<u64> {
    path.split('-').filter_map(|part| part.parse().ok()).collect()
}

fn slot_of(path: &str) -> Option<u64> {
    numbers(path).last().copied()
}

/// Whether an incremental archive contains the changes since a full one.
fn builds_on(incremental: &str, full: &str) -> bool {
    matches!((&numbers(incremental)[..], &numbers(full)[..]), ([base, _], [slot]) if base == slot)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incremental_snapshot_is_used_with_the_full_one_that_it_builds_on() {
        assert!(builds_on("/incremental-snapshot-100-350-x.tar.zst", "/snapshot-100-y.tar.zst"));
        assert!(!builds_on("/incremental-snapshot-200-350-x.tar.zst", "/snapshot-100-y.tar.zst"));
        assert!(!builds_on("/other", "/other"));
        assert_eq!(slot_of("/incremental-snapshot-100-350-x.tar.zst"), Some(350));
        assert_eq!(slot_of("/other"), None);
    }
}
