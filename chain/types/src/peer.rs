//! What is known of another node: its identity, its addresses, and its stake.

use crate::{Now, Pubkey, Slot};
use std::net::SocketAddr;

/// Where a node listens. `None` if it does not offer that service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Addresses {
    /// Gossip, UDP (and TCP for the ip echo).
    pub gossip: Option<SocketAddr>,
    /// Shreds over UDP.
    pub tvu: Option<SocketAddr>,
    /// Shreds as QUIC datagrams.
    pub tvu_quic: Option<SocketAddr>,
    /// Transactions over UDP.
    pub tpu: Option<SocketAddr>,
    /// Transactions over QUIC streams.
    pub tpu_quic: Option<SocketAddr>,
    /// Transactions forwarded by validators, UDP.
    pub tpu_forwards: Option<SocketAddr>,
    /// Transactions forwarded by validators, QUIC.
    pub tpu_forwards_quic: Option<SocketAddr>,
    /// Votes over UDP.
    pub tpu_vote: Option<SocketAddr>,
    /// Votes over QUIC.
    pub tpu_vote_quic: Option<SocketAddr>,
    /// Repair requests, UDP.
    pub serve_repair: Option<SocketAddr>,
    /// Repair requests, QUIC. Nobody uses it, but Agave asks only nodes that advertise it.
    pub serve_repair_quic: Option<SocketAddr>,
    /// JSON-RPC over HTTP.
    pub rpc: Option<SocketAddr>,
    /// JSON-RPC over WebSocket.
    pub rpc_pubsub: Option<SocketAddr>,
}

/// Sundog's [client id](Version::client) in gossip.
pub const CLIENT_ID: u16 = 99;

/// A node's software version, as reported by the node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// Major, minor and patch number.
    pub number: [u16; 3],
    /// The first four bytes of the commit.
    pub commit: u32,
    /// Identifies the set of feature gates it knows.
    pub feature_set: u32,
    /// Which client it is (protocol/gossip.md#contact-info).
    pub client: u16,
}

/// An entry of the peer registry, which gossip builds and Turbine, repair, Gulf Stream and RPC use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    pub identity: Pubkey,
    pub addresses: Addresses,
    /// Its stake in the current epoch, in lamports.
    pub stake: u64,
    /// When a message signed by it last arrived.
    pub last_seen: Now,
    /// Which chain it is on (protocol/turbine.md#shred-version).
    pub shred_version: u16,
    pub version: Version,
    /// When this instance of the node started, in microseconds since the Unix epoch.
    pub outset_us: u64,
    /// The lowest slot for which it still has shreds, as reported by the node; 0 if it reports none.
    pub lowest_slot: Slot,
}

/// A UDP socket of the node, named by what it carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Socket {
    /// Gossip messages, both ways.
    Gossip,
    /// Repair requests of this node leave here, and their answers arrive here.
    Repair,
    /// Repair requests of others arrive here, and answers to them leave here.
    ServeRepair,
    /// Votes sent directly to the next leaders.
    TpuVote,
}

/// The start time of an instance whose predecessor started at `last_us`. When two instances share an identity the older
/// one stops, so the result is later even if the clock was set back in between.
#[must_use]
pub fn outset_after(last_us: u64, unix_ms: u64) -> u64 {
    // The step leaves room for a running node, which adds one each time that its clock or its address changes.
    unix_ms.saturating_mul(1_000).max(last_us.saturating_add(1_000))
}
