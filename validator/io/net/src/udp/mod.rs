//! UDP sockets: tasks that receive, and plain functions that send.

use crate::{
    faults::{Fate, Faults, Flow},
    quic::Dialer,
    traffic::{Refused, Traffic, TrafficKind, Unsent},
};
use bytes::Bytes;
use std::{
    net::{SocketAddr, UdpSocket},
    sync::Arc,
};
use sundog_gulfstream::bundles;
use sundog_turbine::Route;
use sundog_types::{
    Now, Pubkey,
    peer::Socket,
    rate::{Buckets, Host, Rate},
};

/// The largest datagram of the protocol (protocol/transactions.md#size). A repair answer, which is a shred and a nonce,
/// is just as long.
const DATAGRAM_BYTES_MAX: usize = 1_232;

/// What arrives on a receiving socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// Datagrams of one of the node's two-way sockets.
    Node(Socket),
    /// Shreds over UDP.
    Tvu,
    /// Transactions over UDP, one in a datagram.
    Tpu,
}

impl Arrival {
    const fn kind(self) -> TrafficKind {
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

/// How much senders may send to one socket, so that no single one fills its lane.
struct Limits {
    of_host: Rate,
    /// Hosts that found no place in the table, all together.
    of_strangers: Rate,
    hosts: Buckets<Host>,
}

impl Limits {
    /// The limits for a socket; votes have none.
    const fn of(arrival: Arrival) -> Option<Self> {
        let (of_host, of_strangers, hosts_max) = match arrival {
            // As much as a full block of today's size needs, in bursts of up to a quarter of the lane's capacity. The
            // table holds as many hosts as a large cluster has nodes, in less than a megabyte.
            Arrival::Tvu | Arrival::Node(Socket::Repair | Socket::ServeRepair) => {
                (Rate::new(20_000, 4_096), Rate::new(20_000, 4_096), 8_192)
            }
            // As much as gossip itself allows a proven peer (`sundog_gossip::PacketLimits`), which is stricter with
            // everybody else. The table holds more hosts than a cluster of 10,000 nodes has.
            Arrival::Node(Socket::Gossip) => (Rate::new(4_096, 1_024), Rate::new(8_192, 2_048), 16_384),
            // As many as a busy leader executes in a second. Gulf Stream's own limit for senders without stake applies
            // after this one.
            Arrival::Tpu => (Rate::new(4_096, 1_024), Rate::new(8_192, 2_048), 4_096),
            Arrival::Node(Socket::TpuVote) => return None,
        };
        Some(Self { of_host, of_strangers, hosts: Buckets::new(hosts_max) })
    }

    /// Whether a datagram from this address is within its rate.
    fn admit(&mut self, now: Now, from: SocketAddr) -> bool {
        self.hosts.take_or_share(now, Host::of(&from), self.of_host, self.of_strangers)
    }
}

/// Receives until the runtime ends.
pub async fn receive(socket: Arc<tokio::net::UdpSocket>, arrival: Arrival, endpoint: impl Endpoint) {
    let kind = arrival.kind();
    // One byte more than the largest datagram, so that oversized ones are noticed; no decoder accepts those.
    let mut buffer = [0; DATAGRAM_BYTES_MAX + 1];
    let mut limits = Limits::of(arrival);
    loop {
        let Ok((len, from)) = socket.recv_from(&mut buffer).await else { continue };
        if !endpoint.faults().hears(kind.flow(), from) {
            continue;
        }
        endpoint.traffic().count(kind, len);
        if limits.as_mut().is_some_and(|limits| !limits.admit(endpoint.now(), from)) {
            endpoint.traffic().refuse(Refused::UdpRate);
            continue;
        }
        endpoint.deliver(arrival, from, Bytes::copy_from_slice(&buffer[..len]));
    }
}

/// The sockets that the node sends from.
#[derive(Clone)]
pub struct Outgoing<E> {
    pub gossip: Arc<UdpSocket>,
    /// Repair requests.
    pub repair: Arc<UdpSocket>,
    /// Answers to repair requests.
    pub serve_repair: Arc<UdpSocket>,
    /// Votes, and shreds and transactions to peers that have no QUIC connection with this node.
    pub votes: Arc<UdpSocket>,
    /// Counts what is sent, and injects faults.
    pub shell: E,
}

impl<E: Endpoint> Outgoing<E> {
    /// Sends a datagram. A full socket buffer drops it, as the network may.
    pub fn send(&self, socket: Socket, to: SocketAddr, bytes: &[u8]) {
        let (socket, kind) = match socket {
            Socket::Gossip => (&self.gossip, TrafficKind::GossipUdpOut),
            Socket::Repair => (&self.repair, TrafficKind::RepairUdpOut),
            Socket::ServeRepair => (&self.serve_repair, TrafficKind::ServeRepairUdpOut),
            Socket::TpuVote => (&self.votes, TrafficKind::VoteUdpOut),
        };
        self.put(socket, kind, to, bytes);
    }

    /// Sends a shred to a peer: in a QUIC datagram if it takes them, which an open connection shows, else over UDP.
    pub fn send_shred(&self, turbine: &Arc<Dialer>, to: Pubkey, route: Route, shred: Bytes) {
        match (route.tvu_quic, route.tvu) {
            (Some(quic), Some(_)) if turbine.send_if_open(quic, Some(to), shred.clone()) => {}
            (_, Some(udp)) => self.put(&self.votes, TrafficKind::TurbineUdpOut, udp, &shred),
            (Some(quic), None) => turbine.send(quic, Some(to), shred),
            (None, None) => {}
        }
    }

    /// Sends transactions to a UDP TPU port. Returns those that need QUIC: large ones, and bundles, whose sender must
    /// prove its identity.
    #[must_use]
    pub fn send_transactions(&self, to: SocketAddr, transactions: Vec<Bytes>) -> Vec<Bytes> {
        let mut unsent = Vec::new();
        for bytes in transactions {
            if bytes.len() > DATAGRAM_BYTES_MAX || bundles::is_message(&bytes) {
                unsent.push(bytes);
            } else if self.transmit(&self.votes, Flow::Transactions, to, &bytes) {
                self.shell.traffic().count_tpu_udp_out(bytes.len());
            }
        }
        unsent
    }

    fn put(&self, socket: &Arc<UdpSocket>, kind: TrafficKind, to: SocketAddr, bytes: &[u8]) {
        if self.transmit(socket, kind.flow(), to, bytes) {
            self.shell.traffic().count(kind, bytes.len());
        }
    }

    /// Returns whether the datagram is on its way, and counts it as lost if not.
    fn transmit(&self, socket: &Arc<UdpSocket>, flow: Flow, to: SocketAddr, bytes: &[u8]) -> bool {
        let faults = self.shell.faults();
        let why = match faults.fate(flow, to, bytes.len()) {
            Fate::Now => match socket.send_to(bytes, to) {
                Ok(_) => return true,
                Err(_) => Unsent::Socket,
            },
            Fate::Never => Unsent::Fault,
            Fate::Later(first, second) => {
                for after in [Some(first), second].into_iter().flatten() {
                    faults.send_later(after, socket, to, bytes);
                }
                return true;
            }
        };
        self.shell.traffic().lose(why, 1);
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Now = Now { mono_us: 1, unix_ms: 0 };

    fn limits() -> Limits {
        Limits::of(Arrival::Node(Socket::Gossip)).expect("gossip has limits")
    }

    fn address(number: u8, port: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, number], port))
    }

    #[test]
    fn a_flood_from_many_ports_of_one_host_does_not_limit_other_hosts() {
        let mut limits = limits();
        assert!((0..10_000).filter(|port| limits.admit(NOW, address(1, *port))).count() < 5_000);
        assert!(limits.admit(NOW, address(2, 1)));
        let mapped = SocketAddr::new("::ffff:10.0.0.1".parse().expect("an address"), 9);
        assert!(!limits.admit(NOW, mapped), "the flooding address in other clothes");
    }

    #[test]
    fn one_host_fills_at_most_a_quarter_of_the_gossip_queue() {
        let mut limits = limits();
        assert_eq!((0..100_000).filter(|_| limits.admit(NOW, address(1, 9))).count(), 1_024);
        assert!(limits.admit(NOW, address(2, 9)));
    }

    #[test]
    fn loopback_senders_are_rate_limited_per_port() {
        let mut limits = limits();
        let mut admitted = |port| (0..2_000).filter(|_| limits.admit(NOW, ([127, 0, 0, 1], port).into())).count();
        assert_eq!([1, 2].map(&mut admitted), [1_024; 2]);
    }
}
