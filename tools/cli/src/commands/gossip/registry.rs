//! An entrypoint's peer registry. The spy has no connections of its own, so it shows those of the entrypoint.

use super::stakes::trusted_rpc;
use serde::Serialize;
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_console::nodes::why_silent;
use sundog_reports::queries::text::counted;
use sundog_rpc::rest::PEERS_PATH;
use sundog_startup::bootstrap::spy::Sighting;
use sundog_types::{
    Pubkey,
    peer::CLIENT_ID,
    peer_list::{PeerFacts, PeerList},
};

/// How long the node may take to respond.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Enough for a registry with all of mainnet's nodes.
const RESPONSE_BYTES_MAX: u64 = 16 << 20;

/// How long a live list waits before it asks a silent node again. The spy hears nothing while it waits for a response.
const RETRY_AFTER: Duration = Duration::from_secs(15);

/// One node's registry, or why it is unknown.
#[derive(Clone, Serialize)]
pub(crate) struct Registry {
    /// The node that was asked, in base58.
    pub identity: String,
    #[serde(flatten)]
    reply: Reply,
}

#[derive(Clone, Serialize)]
#[serde(untagged)]
enum Reply {
    Listed {
        count: usize,
        connected_count: usize,
        max_peers: Option<usize>,
        #[serde(skip)]
        peers: Vec<PeerFacts>,
    },
    Failed {
        error: String,
    },
}

impl Registry {
    /// An error follows the node's name, as in "is not responding".
    pub(crate) fn new(identity: &Pubkey, reply: Result<PeerList, String>) -> Self {
        let reply = match reply {
            Ok(PeerList {
                count,
                connected_count,
                max_peers,
                peers,
                ..
            }) => Reply::Listed {
                count,
                connected_count,
                max_peers,
                peers,
            },
            Err(error) => Reply::Failed { error },
        };
        Self {
            identity: identity.to_string(),
            reply,
        }
    }

    /// What the node knows of a peer.
    pub(crate) fn peer(&self, identity: &str) -> Option<&PeerFacts> {
        let Reply::Listed { peers, .. } = &self.reply else {
            return None;
        };
        peers.iter().find(|peer| peer.identity == identity)
    }

    /// The line below the table, which says whose connections it shows.
    pub(crate) fn summary(&self, name: &str) -> String {
        match &self.reply {
            Reply::Listed {
                count,
                connected_count,
                max_peers,
                ..
            } => {
                let limit = max_peers.map(|max| format!(" (max-peers {max})")).unwrap_or_default();
                format!(
                    "The entrypoint {name} knows {}, and is connected to {connected_count}{limit}",
                    counted(*count, "peer")
                )
            }
            Reply::Failed { error } => format!("Connections are unknown, because the entrypoint {name} {error}"),
        }
    }
}

/// Asks for the registry, and remembers a failure.
#[derive(Default)]
pub(crate) struct RegistryQuery {
    failure: Option<(Instant, Registry)>,
}

impl RegistryQuery {
    /// Asks the first entrypoint that is a Sundog node with an RPC port. Returns `None` if there is none.
    pub(crate) fn ask(&mut self, entrypoints: &[SocketAddr], sightings: &[Sighting]) -> Option<Registry> {
        if let Some((at, failure)) = &self.failure
            && at.elapsed() < RETRY_AFTER
        {
            return Some(failure.clone());
        }

        let (identity, rpc) = first_with_registry(entrypoints, sightings)?;
        let registry = Registry::new(&identity, fetch(rpc));
        if matches!(registry.reply, Reply::Failed { .. }) {
            self.failure = Some((Instant::now(), registry.clone()));
        }
        Some(registry)
    }
}

fn first_with_registry(entrypoints: &[SocketAddr], sightings: &[Sighting]) -> Option<(Pubkey, SocketAddr)> {
    for entrypoint in entrypoints {
        if let Some(node) = sightings.iter().find(|node| node.addresses.gossip == Some(*entrypoint))
            && node.version.client == CLIENT_ID
            && let Some(rpc) = trusted_rpc(node)
        {
            return Some((node.identity, rpc));
        }
    }
    None
}

fn fetch(rpc: SocketAddr) -> Result<PeerList, String> {
    let url = format!("http://{rpc}{PEERS_PATH}");
    let text = Client::untrusted(&url, TIMEOUT, RESPONSE_BYTES_MAX)
        .get(&url)
        .map_err(|error| why_silent(error.into()))?;
    serde_json::from_str(&text).or(Err("does not report them".to_owned()))
}
