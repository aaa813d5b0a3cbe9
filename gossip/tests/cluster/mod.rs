//! Several machines on a simulated network, with a seed and virtual time.

mod amplification;
mod behaviour;
mod capacity;
mod clocks;
mod hostile;
mod joining;
mod message_log;
mod publish;
mod push;

use bytes::Bytes;
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{RngCore as _, SeedableRng as _},
};
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use sundog_gossip::{Contact, Effect, Gossip, GossipConfig, HealthWarning, Input, check};
use sundog_types::{
    Machine as _, Now, Pubkey, Slot,
    peer::{Addresses, Peer},
    sign::{Identity, Sign as _, Verifier},
};

/// The shred version in all tests.
pub(crate) const CHAIN: u16 = 4_711;

/// When virtual time starts.
pub(crate) const START: Now = Now {
    mono_us: 1_000_000,
    unix_ms: 1_760_000_000_000,
};

/// The address of node `number`.
pub(crate) fn address(number: usize) -> SocketAddr {
    let port = 8_000 + u16::try_from(number).expect("few nodes");
    SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port)
}

/// The identity of node `number`.
pub(crate) fn identity(number: usize) -> Identity {
    let mut secret = [9; 32];
    secret[..8].copy_from_slice(&(number as u64).to_le_bytes());
    Identity::new(Keypair::new_from_array(secret))
}

/// The default configuration of node `number`, whose entrypoint is node 0.
pub(crate) fn config(number: usize) -> GossipConfig {
    let addresses = Addresses {
        gossip: Some(address(number)),
        ..Addresses::default()
    };
    let contact = Contact {
        addresses,
        outset_us: START.unix_ms * 1_000,
        ..Contact::default()
    };
    let mut config = GossipConfig::new(CHAIN, contact);
    config.entrypoints = vec![address(0)];
    config.allow_private = true;
    config
}

/// A machine of node `number`.
pub(crate) fn machine(number: usize, config: GossipConfig, now: Now) -> Gossip {
    let seed = [u8::try_from(number % 251).expect("small"); 32];
    Gossip::new(config, Arc::new(identity(number)), seed, now).expect("a good configuration")
}

fn skewed(now: Now, skew_ms: i64) -> Now {
    Now {
        unix_ms: now.unix_ms.saturating_add_signed(skew_ms),
        ..now
    }
}

/// A node: its machine and the effects it produced.
pub(crate) struct Node {
    pub me: Pubkey,
    pub gossip: Gossip,
    pub votes: Vec<Pubkey>,
    /// Reported slots, with the node that has them.
    pub slots: Vec<(Pubkey, Vec<Slot>)>,
    /// Reported proofs: the node that published each, its slot and its first shred.
    pub proofs: Vec<(Pubkey, Slot, Vec<u8>)>,
    pub peers: Arc<Vec<Peer>>,
    pub other_instances: usize,
    pub warnings: Vec<HealthWarning>,
    pub alive: bool,
    /// How far its clock is ahead, in milliseconds.
    pub skew_ms: i64,
    /// How late it handles what arrives.
    pub late_by: Duration,
}

struct Flight {
    from: SocketAddr,
    to: usize,
    bytes: Bytes,
}

/// A simulated network: nodes, datagrams in flight, and time.
pub(crate) struct World {
    pub nodes: Vec<Node>,
    pub now: Now,
    pub loss_percent: u32,
    pub cut: Option<usize>,
    flights: BTreeMap<(u64, u64), Flight>,
    sent: u64,
    rng: ChaCha8Rng,
    trace: Sha256,
    verifier: Verifier,
}

impl World {
    /// A network without nodes.
    pub(crate) fn new(seed: u64, loss_percent: u32) -> Self {
        Self {
            nodes: Vec::new(),
            now: START,
            loss_percent,
            cut: None,
            flights: BTreeMap::new(),
            sent: 0,
            rng: ChaCha8Rng::seed_from_u64(seed),
            trace: Sha256::new(),
            verifier: Verifier::default(),
        }
    }

    /// A network of `count` nodes that all start at once.
    pub(crate) fn with_nodes(seed: u64, count: usize, loss_percent: u32) -> Self {
        let mut world = Self::new(seed, loss_percent);
        for number in 0..count {
            world.start(config(number));
        }
        world
    }

    /// Starts the next node.
    pub(crate) fn start(&mut self, config: GossipConfig) {
        self.start_as(self.nodes.len(), config, 0);
    }

    /// Starts a node at the next address with the identity of node `number` and a clock that is ahead by `skew_ms`.
    pub(crate) fn start_as(&mut self, number: usize, config: GossipConfig, skew_ms: i64) {
        let gossip = machine(number, config, skewed(self.now, skew_ms));
        self.nodes.push(Node {
            me: identity(number).identity(),
            gossip,
            votes: Vec::new(),
            peers: Arc::default(),
            slots: Vec::new(),
            proofs: Vec::new(),
            other_instances: 0,
            warnings: Vec::new(),
            alive: true,
            skew_ms,
            late_by: Duration::ZERO,
        });
    }

    /// The time on a node's clock.
    fn clock(&self, number: usize) -> Now {
        skewed(self.now, self.nodes[number].skew_ms)
    }

    /// Gives a node an input.
    pub(crate) fn tell(&mut self, number: usize, input: Input) {
        let mut out = Vec::new();
        let now = self.clock(number);
        self.nodes[number].gossip.handle(now, input, &mut out);
        self.nodes[number].gossip.check_invariants();
        self.take(number, out);
    }

    fn take(&mut self, number: usize, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Send { to, bytes } => self.send(number, to, bytes),
                Effect::Peers(peers) => self.nodes[number].peers = peers,
                Effect::Vote { from, .. } => self.nodes[number].votes.push(from),
                Effect::Slots { from, slots } => self.nodes[number].slots.push((from, slots)),
                Effect::Duplicate { from, slot, proof } => self.nodes[number].proofs.push((from, slot, proof.first)),
                Effect::DuplicateInstance { .. } => self.nodes[number].other_instances += 1,
                Effect::HealthWarning(warning) => self.nodes[number].warnings.push(warning),
            }
        }
    }

    fn send(&mut self, from: usize, to: SocketAddr, bytes: Bytes) {
        assert!(bytes.len() <= 1_232);
        let lost = self.rng.next_u32() % 100 < self.loss_percent;
        let delay = 200 + u64::from(self.rng.next_u32() % 2_000);
        let cut = |node: usize| self.cut == Some(node);
        let target = usize::from(to.port() - 8_000);
        if !lost && target < self.nodes.len() && !cut(from) && !cut(target) {
            self.sent += 1;
            let arrives = self.now.after(self.nodes[target].late_by).mono_us + delay;
            let flight = Flight {
                from: address(from),
                to: target,
                bytes,
            };
            self.flights.insert((arrives, self.sent), flight);
        }
    }

    /// Lets time pass.
    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now.after(time);
        while self.step(end) {}
        self.now = end;
    }

    /// Suspends a node for `time`. Input is queued meanwhile, and the node handles all of it at once afterwards.
    pub(crate) fn halt(&mut self, number: usize, time: Duration) {
        (self.nodes[number].alive, self.nodes[number].late_by) = (false, time);
        self.run(time);
        (self.nodes[number].alive, self.nodes[number].late_by) = (true, Duration::ZERO);
        let now_us = self.now.mono_us;
        let flights = std::mem::take(&mut self.flights).into_iter();
        self.flights = flights
            .map(|((at, sent), f)| ((if f.to == number { now_us } else { at }, sent), f))
            .collect();
    }

    /// Lets time pass until `holds` is true, but no longer than `limit`. Returns whether it became true.
    pub(crate) fn run_until(&mut self, limit: Duration, holds: impl Fn(&Self) -> bool) -> bool {
        let end = self.now.after(limit);
        while !holds(self) {
            if !self.step(end) {
                return false;
            }
        }
        true
    }

    fn step(&mut self, end: Now) -> bool {
        let alive = self.nodes.iter().enumerate().filter(|(_, node)| node.alive);
        let timer = alive
            .filter_map(|(number, node)| Some((node.gossip.poll_timeout()?.mono_us, number)))
            .min();
        let arrival = self.flights.first_key_value().map(|((at, _), _)| *at);
        let next = timer.map(|(at, _)| at).into_iter().chain(arrival).min();
        let Some(at) = next.filter(|at| *at <= end.mono_us) else {
            return false;
        };
        let passed = Duration::from_micros(at.saturating_sub(START.mono_us));
        self.now = self.now.max(START.after(passed));
        if arrival == Some(at) {
            let (_, flight) = self.flights.pop_first().expect("it arrives");
            self.deliver(flight);
        } else if let Some((_, number)) = timer {
            let mut out = Vec::new();
            let now = self.clock(number);
            self.nodes[number].gossip.handle_timeout(now, &mut out);
            self.nodes[number].gossip.check_invariants();
            self.take(number, out);
        }
        true
    }

    fn deliver(&mut self, flight: Flight) {
        let Flight { from, to, bytes } = flight;
        self.trace.update(self.now.mono_us.to_le_bytes());
        self.trace.update(&bytes);
        if !self.nodes[to].alive {
            return;
        }
        let packet = check(&bytes, &self.verifier).expect("machines send good datagrams");
        self.tell(to, Input::Packet { from, packet });
    }

    /// A running hash of every delivery.
    pub(crate) fn trace(&self) -> [u8; 32] {
        self.trace.clone().finalize().into()
    }

    /// Whether every living node lists exactly all living nodes.
    pub(crate) fn complete(&self) -> bool {
        let alive = || self.nodes.iter().enumerate().filter(|(_, node)| node.alive);
        let mut everybody: Vec<Pubkey> = alive().map(|(_, node)| node.me).collect();
        everybody.sort();
        alive().all(|(_, node)| node.peers.iter().map(|peer| peer.identity).collect::<Vec<_>>() == everybody)
    }
}
