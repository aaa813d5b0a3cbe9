//! [`NodeChain`], with one file for each interface through which clients reach it.

mod bundles;
mod cheater;
pub mod evidence;
mod history;
#[cfg(test)]
mod purge_tests;
mod rpc;
pub mod streams;
#[cfg(test)]
mod tests;
pub mod tpu;

use crate::{
    cheats::{CheatSender, imports::Imports},
    clients::ClientView,
    faucet::Faucet,
    handles::feed::{Feed, News},
    history::LedgerHistory,
    node::NodeHandle,
};
use solana_keypair::Keypair;
use std::{
    path::PathBuf,
    sync::{Arc, Mutex, OnceLock},
};
use sundog_ledger::Ledger;
use sundog_net::registry::PeerRegistry;
use sundog_node::View;
use sundog_reports::telemetry::Failure;
use sundog_rpc::{Prices, chain::NodeFacts};
use sundog_runtime::GenesisConfig;
use sundog_runtime::chain::Chain;
use sundog_server::geyser::Journal;
use sundog_types::{Pubkey, executed::ExecutedTransaction};
use tokio::sync::{broadcast, watch};

/// A running node as its clients see it. Clones share their state.
///
/// It starts as the *ledger view*, which has the ledger's slots and never serves a confirmed bank in place of a
/// finalized one. Sundog's own tools use that.
/// [`Self::for_apps`] derives the view that apps get, which follows time travel and the other test conveniences
/// (protocol/cheats.md#time-travel).
#[derive(Clone)]
pub struct NodeChain {
    pub(crate) node: Arc<NodeHandle>,
    facts: NodeFacts,
    history: Arc<LedgerHistory>,
    prices: Arc<Prices>,
    bundles: Arc<Mutex<bundles::Receipts>>,
    snapshot_directory: PathBuf,
    registry: Option<Arc<PeerRegistry>>,
    /// The dashboard's port, and how it explains a failed preflight.
    dashboard: Arc<OnceLock<(u16, ExplainRejection)>>,

    /// The recent blocks and events that gRPC streams follow.
    journal: watch::Sender<Journal>,
    /// The node's events that are not in the journal yet.
    unread: Option<Arc<tokio::sync::Mutex<broadcast::Receiver<News>>>>,
    /// The node's entry batches, before they are executed.
    batches: Option<broadcast::Sender<sundog_types::entry::DeshreddedBatch>>,

    faucet: Option<Arc<Faucet>>,
    remote_faucet: Option<String>,
    signs_any_airdrop: bool,
    cheats: Arc<CheatSender>,
    imports: Arc<Imports>,
    /// What `surfnet_resetNetwork` returns to, on a chain with cheatcodes.
    genesis: Option<Arc<GenesisConfig>>,

    /// Whether apps see only confirmed blocks.
    hides_forks: bool,
    /// The rules for apps, or `None` in the ledger view.
    client_view: Option<Arc<ClientView>>,
    /// The ledger view that this one was derived from, or `None` if this is it.
    ledger_view: Option<Arc<Self>>,
}

/// Says why a transaction failed preflight, given the Unix time in milliseconds, its simulation and the current view.
pub type ExplainRejection = fn(u64, ExecutedTransaction, &View) -> Failure;

impl NodeChain {
    /// The ledger view of a node that has published its first view, or is about to.
    pub fn open(node: NodeHandle, chain: Chain, identity: Pubkey, ledger: Ledger, faucet: Option<Keypair>) -> Self {
        let [major, minor, patch] = chain.rules.version();
        let facts = NodeFacts {
            identity,
            version: format!("{major}.{minor}.{patch}"),
            feature_set: chain.rules.feature_set(),
            genesis_hash: chain.genesis,
            shred_version: chain.shred_version,
        };

        let root = ledger.root().ok().flatten().unwrap_or_default();
        let view = Arc::clone(&node.published);
        let queued = Arc::clone(&node.queued_writes);
        let node = Arc::new(node);
        let faucet = faucet.map(|keypair| Arc::new(Faucet::new(keypair)));

        Self {
            cheats: Arc::new(CheatSender::new(Arc::clone(&node), faucet.clone())),
            node,
            facts,
            history: Arc::new(LedgerHistory::new(ledger, view, queued)),
            prices: Arc::default(),
            bundles: Arc::new(Mutex::new(bundles::Receipts::new())),
            snapshot_directory: PathBuf::new(),
            registry: None,
            dashboard: Arc::default(),
            journal: watch::Sender::new(Journal::new(root)),
            unread: None,
            batches: None,
            faucet,
            remote_faucet: None,
            signs_any_airdrop: false,
            imports: Arc::new(Imports::new(None)),
            genesis: None,
            hides_forks: false,
            client_view: None,
            ledger_view: None,
        }
    }

    /// Subscribes to the node's events. Call it before the node runs, so that streams miss none.
    pub fn with_feed(self, feed: &Feed) -> Self {
        Self {
            unread: Some(Arc::new(feed.subscribe().into())),
            batches: Some(feed.batches()),
            ..self
        }
    }

    /// Sets the directory of the node's snapshots.
    pub fn with_snapshots(self, snapshot_directory: PathBuf) -> Self {
        Self {
            snapshot_directory,
            ..self
        }
    }

    /// Sets the `HOST:PORT` of a `solana-faucet`, which signs airdrops if this node has no faucet's key. The host is
    /// resolved at each airdrop, because the faucet may move.
    pub fn with_remote_faucet(self, remote_faucet: Option<String>) -> Self {
        Self { remote_faucet, ..self }
    }

    /// Makes the faucet sign any amount, as Agave's does. Suites ask for too much to get a transaction that fails on chain.
    pub fn signing_any_airdrop(self, signs_any_airdrop: bool) -> Self {
        Self {
            signs_any_airdrop,
            ..self
        }
    }

    /// Sets the source of the peers' live facts.
    pub fn with_registry(self, registry: Arc<PeerRegistry>) -> Self {
        Self {
            registry: Some(registry),
            ..self
        }
    }

    /// Sets the URL from which a forked cluster's accounts are imported.
    pub fn with_fork(self, url: Option<String>) -> Self {
        Self {
            imports: Arc::new(Imports::new(url)),
            ..self
        }
    }

    /// Makes `processed` serve confirmed state to apps. A single validator never abandons a block, and apps that were
    /// written for one rely on that: Anchor's default provider signs with a `processed` blockhash.
    pub fn hiding_forks(self, hides_forks: bool) -> Self {
        Self { hides_forks, ..self }
    }

    /// Keeps the genesis if a cheatcode can return to it.
    pub fn with_genesis(self, genesis: &Arc<GenesisConfig>) -> Self {
        let has_cheatcodes = genesis.accounts.contains_key(&sundog_cheats::PROGRAM);
        Self {
            genesis: has_cheatcodes.then(|| Arc::clone(genesis)),
            ..self
        }
    }

    /// Registers the dashboard once it listens. Only the first call has an effect.
    pub fn set_dashboard(&self, port: u16, explain_rejection: ExplainRejection) {
        self.dashboard.get_or_init(|| (port, explain_rejection));
    }

    /// The view that JSON-RPC and WebSocket clients get. It spawns its tasks on the current Tokio runtime.
    pub fn for_apps(self: &Arc<Self>, feed: Feed) -> Self {
        let client_view = ClientView::start(&self.node, &self.cheats, feed);
        Self {
            client_view: Some(Arc::new(client_view)),
            ledger_view: Some(Arc::clone(self)),
            ..Self::clone(self)
        }
    }

    /// The stored blocks, by their slots in the ledger.
    pub fn ledger_history(&self) -> &LedgerHistory {
        &self.history
    }

    /// The node's newest published state.
    pub fn view(&self) -> Arc<View> {
        self.node.view()
    }
}
