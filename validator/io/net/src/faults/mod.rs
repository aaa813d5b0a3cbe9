//! Fault injection: what a node does to its own packets, so that a cluster on one machine can be partitioned, slowed
//! and made lossy without root and without containers.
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
//! - Off unless the node is started with `faults`. When it is off, [`Faults`] holds nothing, and asking it is one
//!   comparison.
//! - Peers are named by every address that their packets leave from. For TCP, whose ports are different for each
//!   connection, they are named by their identity. Nodes that share an IP address are told apart by their ports.
//! - Both directions can be blocked. Everything else applies only to what is sent: loss, delay, duplicates, a rate.
//! - Faults act on packets, below QUIC: QUIC sees a network that loses them.

mod delay_queue;
mod orders;
mod quic;
mod table;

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
    pub enum Done {
        /// A packet was not heard, because its sender is blocked.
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

/// Diversions that wait for the node's thread. Further ones are refused.
const DIVERSIONS_MAX: usize = 4_096;

/// A node's fault injector. All clones share it.
#[derive(Clone, Default)]
pub struct Faults(Option<Arc<Injector>>);

struct Injector {
    table: ArcSwap<Table>,
    conduct: ArcSwap<NodeFaults>,
    diversions: Mutex<Vec<Diversion>>,
    changed: watch::Sender<u64>,
    delay_queue: mpsc::Sender<DelayedPacket>,
    done: [AtomicU64; Done::COUNT],
}

/// What happens to a packet that is to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is sent at once.
    Now,
    /// It is not sent.
    Never,
    /// It is sent after this time, and perhaps again after another.
    Later(Duration, Option<Duration>),
}

impl std::fmt::Debug for Faults {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.0.is_some() { "Faults(on)" } else { "Faults(off)" })
    }
}

impl Faults {
    /// No faults, ever.
    #[must_use]
    pub const fn off() -> Self {
        Self(None)
    }

    /// Faults by these rules until others are set. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// If the rules cannot be followed.
    pub fn on(rules: &Rules) -> Result<Self, RulesError> {
        let table = Table::new(rules)?;
        let (changed, _) = watch::channel(rules.order);
        let (delay_queue, conduct) = (delay_queue::start(), ArcSwap::from_pointee(rules.conduct.clone()));
        Ok(Self(Some(Arc::new(Injector {
            table: ArcSwap::from_pointee(table),
            conduct,
            diversions: Mutex::default(),
            changed,
            delay_queue,
            done: Default::default(),
        }))))
    }

    /// Replaces all rules.
    ///
    /// # Errors
    /// If they cannot be followed, or faults are off; the old ones then stay in force.
    pub fn set(&self, rules: &Rules) -> Result<(), RulesError> {
        let injector = self.0.as_ref().ok_or(RulesError::Off)?;
        let table = Table::new(rules)?;
        // First, since the table says that the rules are in force.
        injector.conduct.store(Arc::new(rules.conduct.clone()));
        injector.table.store(Arc::new(table));
        injector.changed.send_replace(rules.order);
        Ok(())
    }

    /// The number of the rules in force; `None` if faults are off.
    #[must_use]
    pub fn order(&self) -> Option<u64> {
        self.0.as_ref().map(|injector| injector.table.load().order())
    }

    /// Whether the rules in force do anything.
    #[must_use]
    pub fn are_active(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|injector| injector.table.load().has_peers() || !injector.conduct.load().faults.is_empty())
    }

    /// What the node itself does wrong; `None` if faults are off.
    #[must_use]
    pub fn conduct(&self) -> Option<Arc<NodeFaults>> {
        self.0.as_ref().map(|injector| injector.conduct.load_full())
    }

    /// Queues a diversion for the node's thread.
    fn divert(&self, diversion: Diversion) -> Result<(), RulesError> {
        let mut diversions = lock(&self.0.as_ref().ok_or(RulesError::Off)?.diversions);
        if diversions.len() >= DIVERSIONS_MAX {
            return Err(RulesError::TooMany {
                what: "waiting diversions",
                most: DIVERSIONS_MAX,
            });
        }
        diversions.push(diversion);
        Ok(())
    }

    /// The diversions that were ordered since the last call, oldest first.
    #[must_use]
    pub fn take_diversions(&self) -> Vec<Diversion> {
        self.0
            .as_ref()
            .map(|injector| std::mem::take(&mut *lock(&injector.diversions)))
            .unwrap_or_default()
    }

    /// How often something was done.
    #[must_use]
    pub fn done(&self, what: Done) -> u64 {
        self.0
            .as_ref()
            .map_or(0, |injector| injector.done[what as usize].load(Ordering::Relaxed))
    }

    /// Whether a packet that has arrived is heard.
    #[must_use]
    pub(crate) fn hears(&self, flow: Flow, from: SocketAddr) -> bool {
        let Some(injector) = &self.0 else { return true };
        let hears = injector.table.load().hears(flow, from);
        if !hears {
            injector.count(Done::Unheard);
        }
        hears
    }

    /// What happens to a packet that is to be sent.
    #[must_use]
    pub(crate) fn fate(&self, flow: Flow, to: SocketAddr, bytes: usize) -> Fate {
        let Some(injector) = &self.0 else { return Fate::Now };
        let (fate, done) = injector.table.load().fate(flow, to, bytes, Instant::now());
        done.into_iter().flatten().for_each(|what| injector.count(what));
        fate
    }

    /// Sends a datagram after some time.
    pub(crate) fn send_later(&self, after: Duration, socket: &Arc<std::net::UdpSocket>, to: SocketAddr, bytes: &[u8]) {
        self.later(
            after,
            to,
            Bytes::copy_from_slice(bytes),
            Egress::Udp(Arc::clone(socket)),
        );
    }

    fn later(&self, after: Duration, to: SocketAddr, bytes: Bytes, egress: Egress) {
        let Some(injector) = &self.0 else { return };
        let packet = DelayedPacket {
            due: Instant::now() + after,
            to,
            bytes,
            egress,
        };
        if injector.delay_queue.try_send(packet).is_err() {
            injector.count(Done::Overflowed);
        }
    }

    /// Whether a connection over TCP to this address is refused, which it is if either direction is blocked: TCP needs
    /// both.
    #[must_use]
    pub fn refuses_address(&self, flow: Flow, peer: SocketAddr) -> bool {
        self.refuses(|table| table.cuts_address(flow, peer))
    }

    /// Whether a connection over TCP with this identity is refused.
    #[must_use]
    pub(crate) fn refuses_identity(&self, flow: Flow, peer: &Pubkey) -> bool {
        self.refuses(|table| table.cuts_identity(flow, peer))
    }

    fn refuses(&self, cuts: impl Fn(&Table) -> bool) -> bool {
        let Some(injector) = &self.0 else { return false };
        let refused = cuts(&injector.table.load());
        if refused {
            injector.count(Done::Cut);
        }
        refused
    }

    /// Waits until connections over TCP with this identity are refused; forever if faults are off.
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
    fn count(&self, what: Done) {
        self.done[what as usize].fetch_add(1, Ordering::Relaxed);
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

    fn rules(order: u64, to: SocketAddr, treatment: LinkFaults) -> Rules {
        let outbound = Flow::ALL.into_iter().map(|flow| (flow, treatment)).collect();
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
        let (faults, to) = (Faults::off(), SocketAddr::from(([127, 0, 0, 1], 1)));
        assert_eq!(faults.fate(Flow::Gossip, to, 1), Fate::Now);
        assert!(faults.hears(Flow::Gossip, to) && !faults.refuses_address(Flow::Sync, to));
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
            (faults.fate(Flow::Votes, to, 1), faults.done(Done::Blocked)),
            (Fate::Never, 1)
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
        assert_eq!(faults.fate(Flow::Votes, to, 1), Fate::Never);
        faults
            .set(&Rules {
                order: 3,
                peers: Vec::new(),
                ..Rules::default()
            })
            .expect("good rules");
        assert_eq!((faults.order(), faults.fate(Flow::Votes, to, 1)), (Some(3), Fate::Now));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_delayed_datagram_arrives_and_one_sent_meanwhile_overtakes_it() {
        let (here, there) = (bind(), bind());
        let to = address(&there);
        let faults = Faults::on(&rules(
            1,
            to,
            LinkFaults {
                delay_ms: 60,
                ..LinkFaults::default()
            },
        ))
        .expect("good rules");
        let Fate::Later(after, None) = faults.fate(Flow::Gossip, to, 1) else {
            panic!("it is delayed")
        };
        let begun = Instant::now();
        faults.send_later(after, &here, to, b"late");
        here.send_to(b"soon", to).expect("sent");
        let (mut bytes, mut heard) = ([0; 8], Vec::new());
        for _ in 0..2 {
            let length = there.recv(&mut bytes).expect("it arrives");
            heard.push(bytes[..length].to_vec());
        }
        assert_eq!(heard, [b"soon", b"late"]);
        assert!(begun.elapsed() >= Duration::from_millis(60));
        assert_eq!(faults.done(Done::Delayed), 1);
    }

    #[tokio::test]
    async fn a_connection_is_cut_when_its_peer_is_blocked_and_not_before() {
        let (peer, to) = (Pubkey::default(), SocketAddr::from(([127, 0, 0, 1], 1)));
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
