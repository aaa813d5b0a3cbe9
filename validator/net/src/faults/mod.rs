//! Fault injection. A node drops and delays its own packets, so that a cluster on one machine can be partitioned,
//! slowed and made lossy without root and without containers.
//!
//! ```text
//!            rules: one JSON line at a time on standard input, whole tables
//!                                   |
//!  node --> UDP socket -----> [  injector  ] --> now, later, twice or never --> network
//!       --> QUIC --> packets > [            ]
//!  node <-- UDP, QUIC <------ [            ] <-- heard or not <----------------- network
//!       <-> TCP of bulk sync and IP echo: refused and cut while either way is blocked
//! ```
//!
//! - Off unless the node is started with `faults`. When it is off, [`Faults`] holds nothing, and each check is one
//!   comparison.
//! - Rules match a peer by the source addresses of its packets, so nodes on one IP address differ by their ports.
//!   TCP uses a new port for each connection, so there they match the peer's identity.
//! - Both directions can be blocked. Everything else applies only to what is sent: loss, delay, duplicates, a rate.
//! - Faults act on packets, below QUIC: QUIC sees a network that loses them.

mod client_link;
mod delay_queue;
mod link;
mod orders;
mod quic;
mod table;

pub use client_link::ClientLink;
pub use orders::follow;
pub use quic::QuicSocket;

use arc_swap::ArcSwap;
use bytes::Bytes;
use delay_queue::{DelayedPacket, Egress};
use std::{
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use sundog_faults::{Diversion, Flow, NodeFaults, Rules, RulesError};
use sundog_types::{Pubkey, lock};
use table::Table;
use tokio::sync::{mpsc, watch};

sundog_types::reasons! {
    /// What fault injection did to packets and connections.
    pub enum InjectedFault {
        /// An incoming packet was dropped, because its sender is blocked.
        Unheard = "unheard",
        /// A packet was not sent, because its receiver is blocked.
        Blocked = "blocked",
        /// A packet was lost by chance.
        Lost = "lost",
        /// A packet was sent later.
        Delayed = "delayed",
        /// A packet was sent twice.
        Duplicated = "duplicated",
        /// A packet did not fit into the delay queue, or exceeded the rate of its link.
        Overflowed = "overflowed",
        /// A connection over TCP was refused or cut.
        Cut = "cut",
    }
}

/// The most diversions that may wait for the node's thread. A diversion is an order to lose or delay one transaction.
const DIVERSIONS_MAX: usize = 4_096;

/// A node's fault injector. All clones share it.
#[derive(Clone, Default)]
pub struct Faults(Option<Arc<Injector>>);

struct Injector {
    table: ArcSwap<Table>,
    node_faults: ArcSwap<NodeFaults>,
    diversions: Mutex<Vec<Diversion>>,
    /// Announces the sequence number of each new set of rules.
    changed: watch::Sender<u64>,
    delay_queue: mpsc::Sender<DelayedPacket>,
    injected: Arc<[AtomicU64; InjectedFault::COUNT]>,
}

/// What happens to an outgoing packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// It is sent at once.
    Now,
    /// It is not sent.
    Never,
    /// It is sent after the first delay. If there is a second delay, a duplicate is sent after that one.
    Later(Duration, Option<Duration>),
}

/// A delivery, with the counters that it increments.
type Verdict = (Delivery, [Option<InjectedFault>; 2]);

impl std::fmt::Debug for Faults {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.0.is_some() { "Faults(on)" } else { "Faults(off)" })
    }
}

impl Faults {
    /// A disabled injector, which passes every packet and refuses all rules.
    #[must_use]
    pub const fn off() -> Self {
        Self(None)
    }

    /// An injector that starts with these rules. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// If the rules are invalid.
    pub fn on(rules: &Rules) -> Result<Self, RulesError> {
        let table = Table::new(rules)?;
        let (changed, _) = watch::channel(rules.order);
        let injected = Arc::<[AtomicU64; InjectedFault::COUNT]>::default();
        let counts = Arc::clone(&injected);
        let delay_queue = delay_queue::start(move || {
            counts[InjectedFault::Overflowed as usize].fetch_add(1, Ordering::Relaxed);
        });
        let node_faults = ArcSwap::from_pointee(rules.conduct.clone());
        Ok(Self(Some(Arc::new(Injector {
            table: ArcSwap::from_pointee(table),
            node_faults,
            diversions: Mutex::default(),
            changed,
            delay_queue,
            injected,
        }))))
    }

    /// Replaces all rules.
    ///
    /// # Errors
    /// If they are invalid, or faults are off. The old rules then stay in force.
    pub fn set(&self, rules: &Rules) -> Result<(), RulesError> {
        let injector = self.0.as_ref().ok_or(RulesError::Off)?;
        let table = Table::new(rules)?;

        // Store the table last: a reader that sees its sequence number expects all of these rules to be in force.
        injector.node_faults.store(Arc::new(rules.conduct.clone()));
        injector.table.store(Arc::new(table));
        injector.changed.send_replace(rules.order);
        Ok(())
    }

    /// The sequence number of the rules in force. `None` if faults are off.
    #[must_use]
    pub fn order(&self) -> Option<u64> {
        self.0.as_ref().map(|injector| injector.table.load().order())
    }

    /// Whether the rules in force do anything.
    #[must_use]
    pub fn are_active(&self) -> bool {
        self.0.as_ref().is_some_and(|injector| {
            injector.table.load().has_link_faults() || !injector.node_faults.load().faults.is_empty()
        })
    }

    /// The faults in the node's own behavior, as opposed to its network. `None` if faults are off.
    #[must_use]
    pub fn node_faults(&self) -> Option<Arc<NodeFaults>> {
        self.0.as_ref().map(|injector| injector.node_faults.load_full())
    }

    /// Queues a diversion for the node's thread.
    fn divert(&self, diversion: Diversion) -> Result<(), RulesError> {
        let injector = self.0.as_ref().ok_or(RulesError::Off)?;
        let mut diversions = lock(&injector.diversions);
        if diversions.len() >= DIVERSIONS_MAX {
            return Err(RulesError::TooMany {
                what: "waiting diversions",
                most: DIVERSIONS_MAX,
            });
        }
        diversions.push(diversion);
        Ok(())
    }

    /// The diversions that were queued since the last call, oldest first.
    #[must_use]
    pub fn take_diversions(&self) -> Vec<Diversion> {
        let Some(injector) = &self.0 else { return Vec::new() };
        std::mem::take(&mut *lock(&injector.diversions))
    }

    /// How often this kind of fault has been injected.
    #[must_use]
    pub fn injected(&self, what: InjectedFault) -> u64 {
        self.0
            .as_ref()
            .map_or(0, |injector| injector.injected[what as usize].load(Ordering::Relaxed))
    }

    /// Whether an incoming packet is let through. A blocked one is counted.
    #[must_use]
    pub(crate) fn allows_inbound(&self, flow: Flow, from: SocketAddr) -> bool {
        let Some(injector) = &self.0 else { return true };
        let is_allowed = injector.table.load().allows_inbound(flow, from);
        if !is_allowed {
            injector.count(InjectedFault::Unheard);
        }
        is_allowed
    }

    /// Decides the delivery of an outgoing packet, and counts the faults that apply.
    #[must_use]
    pub(crate) fn delivery(&self, flow: Flow, to: SocketAddr, bytes: usize) -> Delivery {
        let Some(injector) = &self.0 else { return Delivery::Now };
        injector.count_verdict(injector.table.load().delivery(flow, to, bytes, Instant::now()))
    }

    /// The same for a shred on its way to a receiver of the shred feed.
    #[must_use]
    pub(crate) fn feed_delivery(&self, bytes: usize) -> Delivery {
        let Some(injector) = &self.0 else { return Delivery::Now };
        match &injector.table.load().feed {
            Some(link) => injector.count_verdict(link.delivery(bytes, Instant::now())),
            None => Delivery::Now,
        }
    }

    /// Sends a datagram after some time.
    pub(crate) fn send_later(&self, after: Duration, socket: &Arc<std::net::UdpSocket>, to: SocketAddr, bytes: &[u8]) {
        self.enqueue_delayed(
            after,
            to,
            Bytes::copy_from_slice(bytes),
            Egress::Udp(Arc::clone(socket)),
        );
    }

    fn enqueue_delayed(&self, after: Duration, to: SocketAddr, bytes: Bytes, egress: Egress) {
        let Some(injector) = &self.0 else { return };
        let packet = DelayedPacket {
            due: Instant::now() + after,
            to,
            bytes,
            egress,
        };
        if injector.delay_queue.try_send(packet).is_err() {
            injector.count(InjectedFault::Overflowed);
        }
    }

    /// Whether a TCP connection to this address is refused. TCP needs both directions, so a block in either suffices.
    #[must_use]
    pub fn refuses_address(&self, flow: Flow, peer: SocketAddr) -> bool {
        self.refuses(|table| table.blocks_address(flow, peer))
    }

    /// Whether a connection over TCP with this identity is refused.
    #[must_use]
    pub(crate) fn refuses_identity(&self, flow: Flow, peer: &Pubkey) -> bool {
        self.refuses(|table| table.blocks_identity(flow, peer))
    }

    /// Whether the rules in force block a TCP connection, as `is_blocked` decides. A refusal is counted.
    fn refuses(&self, is_blocked: impl Fn(&Table) -> bool) -> bool {
        let Some(injector) = &self.0 else { return false };
        let refused = is_blocked(&injector.table.load());
        if refused {
            injector.count(InjectedFault::Cut);
        }
        refused
    }

    /// Waits until TCP connections with this identity are refused. Never returns if faults are off.
    pub async fn cut(&self, flow: Flow, peer: &Pubkey) {
        let Some(injector) = &self.0 else {
            return std::future::pending().await;
        };
        let mut changed = injector.changed.subscribe();
        while !self.refuses_identity(flow, peer) {
            if changed.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }
}

impl Injector {
    fn count_verdict(&self, (delivery, injected): Verdict) -> Delivery {
        for what in injected.into_iter().flatten() {
            self.count(what);
        }
        delivery
    }

    fn count(&self, what: InjectedFault) {
        self.injected[what as usize].fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::UdpSocket;
    use sundog_faults::{LinkFaults, PeerRules};

    fn address(socket: &UdpSocket) -> SocketAddr {
        socket.local_addr().expect("bound")
    }

    fn bind() -> Arc<UdpSocket> {
        Arc::new(UdpSocket::bind("127.0.0.1:0").expect("a free port"))
    }

    fn rules(order: u64, to: SocketAddr, link_faults: LinkFaults) -> Rules {
        let outbound = Flow::ALL.into_iter().map(|flow| (flow, link_faults)).collect();
        let peer = PeerRules {
            identity: Pubkey::default().to_string(),
            addresses: vec![to],
            outbound,
            ..PeerRules::default()
        };
        Rules {
            order,
            peers: vec![peer],
            ..Rules::default()
        }
    }

    #[test]
    fn disabled_fault_injection_passes_all_packets_and_refuses_rules() {
        let faults = Faults::off();
        let to = SocketAddr::from(([127, 0, 0, 1], 1));
        assert_eq!(faults.delivery(Flow::Gossip, to, 1), Delivery::Now);
        assert!(faults.allows_inbound(Flow::Gossip, to) && !faults.refuses_address(Flow::Sync, to));
        assert!(matches!(faults.set(&Rules::default()), Err(RulesError::Off)));
        assert_eq!(faults.order(), None);
    }

    #[tokio::test]
    async fn invalid_fault_rules_leave_the_old_ones_in_force() {
        let to = SocketAddr::from(([127, 0, 0, 1], 1));
        let faults = Faults::on(&rules(
            1,
            to,
            LinkFaults {
                block: true,
                ..LinkFaults::default()
            },
        ))
        .expect("good rules");
        assert_eq!(
            (
                faults.delivery(Flow::Votes, to, 1),
                faults.injected(InjectedFault::Blocked)
            ),
            (Delivery::Never, 1)
        );

        let bad = rules(
            2,
            to,
            LinkFaults {
                loss_percent: 101.0,
                ..LinkFaults::default()
            },
        );
        assert!(faults.set(&bad).is_err());
        assert_eq!(faults.order(), Some(1));
        assert_eq!(faults.delivery(Flow::Votes, to, 1), Delivery::Never);
        faults
            .set(&Rules {
                order: 3,
                peers: Vec::new(),
                ..Rules::default()
            })
            .expect("good rules");
        assert_eq!(
            (faults.order(), faults.delivery(Flow::Votes, to, 1)),
            (Some(3), Delivery::Now)
        );
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_delayed_datagram_arrives_and_one_sent_meanwhile_overtakes_it() {
        let sender = bind();
        let receiver = bind();
        let to = address(&receiver);
        let faults = Faults::on(&rules(
            1,
            to,
            LinkFaults {
                delay_ms: 60,
                ..LinkFaults::default()
            },
        ))
        .expect("good rules");
        let Delivery::Later(after, None) = faults.delivery(Flow::Gossip, to, 1) else {
            panic!("it is delayed")
        };

        let begun = Instant::now();
        faults.send_later(after, &sender, to, b"late");
        sender.send_to(b"soon", to).expect("sent");

        let mut bytes = [0; 8];
        let mut heard = Vec::new();
        for _ in 0..2 {
            let length = receiver.recv(&mut bytes).expect("it arrives");
            heard.push(bytes[..length].to_vec());
        }
        assert_eq!(heard, [b"soon", b"late"]);
        assert!(begun.elapsed() >= Duration::from_millis(60));
        assert_eq!(faults.injected(InjectedFault::Delayed), 1);
    }

    #[tokio::test]
    async fn a_connection_is_cut_when_its_peer_is_blocked_and_not_before() {
        let peer = Pubkey::default();
        let to = SocketAddr::from(([127, 0, 0, 1], 1));
        let faults = Faults::on(&Rules::default()).expect("good rules");
        assert!(!faults.refuses_identity(Flow::Sync, &peer));

        let waiting = {
            let faults = faults.clone();
            tokio::spawn(async move { faults.cut(Flow::Sync, &peer).await })
        };
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        faults
            .set(&rules(
                1,
                to,
                LinkFaults {
                    block: true,
                    ..LinkFaults::default()
                },
            ))
            .expect("good rules");
        waiting.await.expect("it ends");
        assert!(faults.refuses_address(Flow::Sync, to));
    }
}
