//! Released functions that have a successor.

use crate::chain::{Chain, NodeChain, streams};
use crate::node::NodeHandle;
use solana_keypair::Keypair;
use std::sync::Arc;
use sundog_handles::{feed::News, shell::Shell};
use sundog_ledger::Ledger;
use sundog_net::{capped::Capped, places::Places};
use sundog_rpc::{Budget, budget::BUDGET_BYTES};
use sundog_types::Pubkey;
use tokio::sync::broadcast::Receiver;

impl NodeChain {
    /// Like [`Self::open`], for a caller that runs [`follow`] itself.
    pub fn new(shell: Shell, chain: Chain, identity: Pubkey, ledger: Ledger, faucet: Option<Keypair>) -> Self {
        Self::open(NodeHandle::new(&shell, Arc::default()), chain, identity, ledger, faucet)
    }
}

/// Writes the node's events into the journal of its gRPC streams, until the node stops.
pub async fn follow(chain: Arc<NodeChain>, mut news: Receiver<News>) {
    while streams::write_journal(&chain, news.recv().await) {
        chain.node.new_view.notify();
    }
}

/// The earlier name of [`streams::journal_feed`].
pub async fn follow_feed(chain: Arc<NodeChain>, grpc_clients: Option<Arc<Places>>) {
    streams::journal_feed(chain, grpc_clients.map(|places| places.limit())).await;
}

/// Serves gRPC until the runtime shuts down, with a memory budget of its own.
pub async fn serve(listener: Capped, chain: Arc<NodeChain>) -> std::io::Result<()> {
    streams::serve_within(listener, chain, Budget::new(BUDGET_BYTES)).await
}
