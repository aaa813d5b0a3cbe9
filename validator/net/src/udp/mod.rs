//! UDP: gossip, repair and votes, and also shreds and transactions where QUIC is not available.
//!
//! ```text
//!  node --> Outgoing --------------------> injected faults --> peers
//!  node <-- receive <-- rate limiter <---- injected faults <-- peers
//! ```
//!
//! | to see how | read |
//! |---|---|
//! | a datagram is sent, and QUIC or UDP is chosen for a shred | `sender.rs` |
//! | a datagram is received | `receiver.rs` |
//! | each host's rate is limited | `rate_limiter.rs` |

mod rate_limiter;
mod receiver;
mod sender;
mod shred_feed;

pub use receiver::receive;
pub use sender::{Outgoing, OutgoingShred};
pub use shred_feed::{ShredFeed, ShredReceivers, resolve_all};

use crate::{
    faults::Faults,
    traffic::{Traffic, TrafficKind},
};
use bytes::Bytes;
use std::net::SocketAddr;
use sundog_types::{Now, peer::Socket};

/// The largest datagram of the protocol (protocol/banks.md#size). A repair response, which is a shred and a nonce,
/// has exactly this size.
const DATAGRAM_BYTES_MAX: usize = 1_232;

/// The socket on which a datagram arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// One of the node's two-way sockets.
    Node(Socket),
    /// The TVU socket, for shreds.
    Tvu,
    /// The TPU socket, for transactions. Each datagram holds one.
    Tpu,
}

impl Arrival {
    const fn traffic_kind(self) -> TrafficKind {
        match self {
            Self::Node(Socket::Gossip) => TrafficKind::GossipUdpIn,
            Self::Node(Socket::Repair) => TrafficKind::RepairUdpIn,
            Self::Node(Socket::ServeRepair) => TrafficKind::ServeRepairUdpIn,
            Self::Node(Socket::TpuVote) => TrafficKind::VoteUdpIn,
            Self::Tvu => TrafficKind::TurbineUdpIn,
            Self::Tpu => TrafficKind::TpuUdpIn,
        }
    }
}

/// What UDP sockets need from the node that owns them.
pub trait Endpoint {
    /// The node's time.
    fn now(&self) -> Now;

    /// The counters of sent and received datagrams.
    fn traffic(&self) -> &Traffic;

    /// The injected network faults.
    fn faults(&self) -> &Faults;

    /// Takes a datagram, or drops it if the node's input queue is full.
    fn deliver(&self, arrival: Arrival, from: SocketAddr, bytes: Bytes);
}
