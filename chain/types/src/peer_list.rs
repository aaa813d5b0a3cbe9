//! The reply of `/api/v1/node/peers`, as nodes write it and tools read it.

use crate::{Pubkey, peer::Peer};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// The other nodes that a node knows from gossip.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PeerList {
    pub count: usize,
    /// How many of them the node is connected to.
    pub connected_count: usize,
    /// The node's `max-peers` setting, or `None` if it has no limit.
    pub max_peers: Option<usize>,
    pub peers: Vec<PeerFacts>,
}

impl PeerList {
    /// Counts the peers.
    #[must_use]
    pub fn new(peers: Vec<PeerFacts>, max_peers: Option<usize>) -> Self {
        let connected_count = peers.iter().filter(|peer| peer.connected).count();
        Self {
            count: peers.len(),
            connected_count,
            max_peers,
            peers,
        }
    }

    /// The list of a node that tracks no live facts.
    #[must_use]
    pub fn from_gossip(nodes: &[Peer], myself: &Pubkey) -> Self {
        Self::new(
            nodes
                .iter()
                .filter(|peer| peer.identity != *myself)
                .map(PeerFacts::from)
                .collect(),
            None,
        )
    }
}

/// What a node knows of one peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PeerFacts {
    /// In base58.
    pub identity: String,
    /// In lamports. It is a string, because JavaScript rounds large numbers.
    pub stake: String,
    pub version: String,
    pub shred_version: u16,
    pub gossip: Option<SocketAddr>,
    pub tpu_quic: Option<SocketAddr>,
    pub rpc: Option<SocketAddr>,
    /// The slot of its latest vote on chain, or `None` if it has none.
    pub latest_slot: Option<u64>,
    /// The time since its last gossip value or QUIC shred arrived, or `None` if the node does not track that.
    pub last_heard_ms_ago: Option<u64>,
    /// Whether a QUIC connection for shreds is open, in either direction.
    pub connected: bool,
}

impl From<&Peer> for PeerFacts {
    /// Takes what the peer advertises, and leaves the live facts empty.
    fn from(peer: &Peer) -> Self {
        let [major, minor, patch] = peer.version.number;
        Self {
            identity: peer.identity.to_string(),
            stake: peer.stake.to_string(),
            version: format!("{major}.{minor}.{patch}"),
            shred_version: peer.shred_version,
            gossip: peer.addresses.gossip,
            tpu_quic: peer.addresses.tpu_quic,
            rpc: peer.addresses.rpc,
            latest_slot: None,
            last_heard_ms_ago: None,
            connected: false,
        }
    }
}
