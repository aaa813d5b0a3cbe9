//! The world: nodes, virtual time, the network between them.

mod voting;

use super::{
    config::GossipWorldConfig,
    host::GossipHost,
    tally::{Probe, Tally, class},
};
use crate::{
    Port,
    engine::{Engine, Play},
    fake_signatures::{FakeSigner, FakeVerifier},
    participants::{SHRED_VERSION, START, keypairs, peer},
    stakes,
};
use bytes::Bytes;
use rand::{Rng as _, SeedableRng as _, seq::index};
use rand_chacha::ChaCha8Rng;
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};
use sundog_gossip::{Checked, Contact, DropReason, Effect, Gossip, GossipConfig, Input, Roster, check};
use sundog_types::{
    Machine as _, Pubkey,
    compact::{CompactCollect, CompactSort},
    peer::Version,
};

/// The first nodes, this many, are entrypoints.
const ENTRYPOINTS: usize = 3;
/// All events happen at multiples of this time, node by node: a tenth of a round.
const GRAIN: Duration = Duration::from_millis(10);
/// Bytes of each datagram that are hashed into the history.
const HASHED_BYTES: usize = 80;

/// A datagram, shared by all nodes to which its sender sends it: it is checked when it first arrives.
pub struct Datagram {
    bytes: Bytes,
    packet: OnceLock<Result<Checked, DropReason>>,
}

impl Datagram {
    fn new(bytes: Bytes) -> Arc<Self> {
        Arc::new(Self {
            bytes,
            packet: OnceLock::new(),
        })
    }
}

/// Something that happens to a node.
pub enum Event {
    /// A datagram arrives from an address.
    Datagram(SocketAddr, Arc<Datagram>),
    /// It starts.
    Start,
    /// It stops. What its machine knew is lost.
    Stop,
}

/// A world of gossip machines, without the rest of a cluster.
pub struct GossipWorld {
    /// The nodes, by descending stake. Second instances of them may follow.
    pub hosts: Vec<GossipHost>,
    /// Counts of what arrived, for all nodes together.
    pub tally: Tally,
    /// The votes that are tracked, in the order of publication.
    pub probes: Vec<Probe>,
    /// Virtual time and the network.
    pub engine: Engine<Event>,
    pub(crate) config: GossipWorldConfig,
    rng: ChaCha8Rng,
    verifier: FakeVerifier,
    pub(crate) stakes: Arc<BTreeMap<Pubkey, u64>>,
    roster: Option<Roster>,
}

impl GossipWorld {
    /// A world whose nodes are about to start.
    ///
    /// # Panics
    /// If there are fewer than two nodes, or more than there are addresses.
    #[must_use]
    pub fn new(config: GossipWorldConfig) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(config.seed);
        let keypairs = keypairs(config.nodes, &mut rng).into_iter().map(Arc::new);
        let staked = keypairs.zip(stakes::of_few(config.nodes));
        let hosts: Vec<_> = staked
            .map(|(keypair, stake)| GossipHost::new(keypair, stake, START))
            .collect();
        let mut engine = Engine::new(START, config.seed, config.network, GRAIN);
        engine.by_host = true;
        for node in 0..config.nodes {
            engine.push(rng.gen_range(Duration::ZERO..=config.start_within), node, Event::Start);
        }
        let staked = hosts.iter().filter(|host| host.stake > 0);
        Self {
            stakes: Arc::new(staked.map(|host| (host.key(), host.stake)).collect_map()),
            roster: config.tracked.map(|count| roster(&hosts, count)),
            hosts,
            tally: Tally::default(),
            probes: Vec::new(),
            engine,
            config,
            rng,
            verifier: FakeVerifier::default(),
        }
    }

    /// The nodes whose values are kept, by descending stake: all nodes, or the tracked ones.
    #[must_use]
    pub fn origins(&self) -> Vec<usize> {
        let kept = |host: &GossipHost| self.roster.as_ref().is_none_or(|roster| roster.tracks(&host.key()));
        (0..self.config.nodes).filter(|node| kept(&self.hosts[*node])).collect()
    }

    /// Partitions the network: nodes in different parts cannot reach each other. At first all are in one.
    pub fn part(&mut self, part_of: impl Fn(usize) -> usize) {
        self.engine.cuts.groups = (0..self.hosts.len()).map(|node| (node, part_of(node))).collect_map();
    }

    /// Starts a node with a new machine, replacing any it has.
    pub fn start(&mut self, node: usize) {
        let (now, host) = (self.engine.now(), &mut self.hosts[node]);
        if host.superseded.is_some() {
            return;
        }
        let contact = Contact {
            addresses: Port::advertised(node),
            version: Version::default(),
            outset_us: now.unix_ms * 1_000,
        };
        let mut config = GossipConfig::new(SHRED_VERSION, contact);
        config.allow_private = true;
        config.entrypoints = (0..ENTRYPOINTS.min(self.config.nodes))
            .map(|node| Port::Gossip.address(node))
            .collect();
        config.roster = self.roster.clone();
        (self.config.tune)(&mut config);
        let signer = Arc::new(FakeSigner::new(&host.keypair));
        let gossip = Gossip::new(config, signer, self.rng.r#gen(), now).expect("the settings agree");
        (host.gossip, host.since) = (Some(gossip), now);
        self.input(node, Input::Stakes(Arc::clone(&self.stakes)));
    }

    /// Starts a second instance of a node at another address, and returns its number.
    pub fn start_twin(&mut self, node: usize) -> usize {
        let (twin, host) = (self.hosts.len(), &self.hosts[node]);
        let group = self.engine.cuts.groups.get(&node).copied();
        self.engine.cuts.groups.extend(group.map(|group| (twin, group)));
        self.hosts.push(GossipHost::new(
            Arc::clone(&host.keypair),
            host.stake,
            self.engine.now(),
        ));
        self.start(twin);
        twin
    }

    /// Makes `count` evenly drawn nodes leave, at times spread over `within` from now, and come back `away` later with
    /// new machines.
    pub(crate) fn churn(&mut self, count: usize, within: Duration, away: Duration) {
        for node in index::sample(&mut self.rng, self.config.nodes, count) {
            let after = self.rng.gen_range(Duration::ZERO..=within);
            self.engine.push(after, node, Event::Stop);
            self.engine.push(after + away, node, Event::Start);
        }
    }

    fn arrive(&mut self, from: SocketAddr, to: usize, datagram: &Datagram) {
        let (now, bytes) = (self.engine.now(), &datagram.bytes);
        self.engine
            .add_to_history([from.port().into(), to as u64], &bytes[..bytes.len().min(HASHED_BYTES)]);
        let host = &mut self.hosts[to];
        let Some(gossip) = host.gossip.as_mut() else { return };
        host.traffic.received[class(bytes)] += bytes.len() as u64;
        if gossip.accept(now, from, bytes.len()).is_err() {
            return;
        }
        let packet = datagram.packet.get_or_init(|| check(bytes, &self.verifier)).clone();
        let packet = match packet {
            Ok(packet) => packet,
            Err(why) => return gossip.metrics_mut().dropped[why] += 1,
        };
        self.tally.note(packet.message());
        let news = |gossip: &Gossip| (gossip.metrics().pushed_in, gossip.metrics().pulled_in);
        let (before, mut effects) = (news(gossip), Vec::new());
        gossip.handle(now, Input::Packet { from, packet }, &mut effects);
        self.engine.delivery(to, "Input::Packet").check(gossip);
        let after = news(gossip);
        self.tally.news_pushed += after.0 - before.0;
        self.tally.news_pulled += after.1 - before.1;
        self.settle(to, effects);
    }

    /// Sends a datagram to a node, from any address. It is delayed and may be lost, like all others.
    pub fn post(&mut self, from: SocketAddr, to: usize, bytes: Bytes) {
        self.deliver(from, to, Datagram::new(bytes));
    }

    fn deliver(&mut self, from: SocketAddr, to: usize, datagram: Arc<Datagram>) {
        if self.hosts.get(to).is_some_and(GossipHost::runs) {
            let sender = Port::resolve(from).map_or(to, |(sender, _)| sender);
            self.engine.send(sender, to, Event::Datagram(from, datagram));
        }
    }
}

impl Play for GossipWorld {
    type Machine = Gossip;
    type Event = Event;

    fn input_name(input: &Input) -> &'static str {
        crate::invariants::gossip_input(input)
    }

    fn engine(&mut self) -> &mut Engine<Event> {
        &mut self.engine
    }

    fn machine(&mut self, node: usize) -> Option<&mut Gossip> {
        self.hosts[node].gossip.as_mut()
    }

    fn happen(&mut self, node: usize, event: Event) {
        match event {
            Event::Datagram(from, datagram) => self.arrive(from, node, &datagram),
            Event::Start => self.start(node),
            Event::Stop => self.hosts[node].gossip = None,
        }
    }

    fn carry_out(&mut self, node: usize, effects: Vec<Effect>) {
        let mut sent: Vec<Arc<Datagram>> = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send { to, bytes } => {
                    self.hosts[node].traffic.sent[class(&bytes)] += bytes.len() as u64;
                    let Some((to, Port::Gossip)) = Port::resolve(to) else {
                        continue;
                    };
                    let same = sent
                        .iter()
                        .position(|datagram| datagram.bytes.as_ptr() == bytes.as_ptr());
                    let same = same.unwrap_or_else(|| {
                        sent.push(Datagram::new(bytes));
                        sent.len() - 1
                    });
                    self.deliver(Port::Gossip.address(node), to, Arc::clone(&sent[same]));
                }
                Effect::Vote { transaction, .. } => self.note_arrival(node, &transaction),
                Effect::DuplicateInstance { .. } => {
                    self.hosts[node].superseded = Some(self.engine.now());
                    self.hosts[node].gossip = None;
                }
                _ => {}
            }
        }
    }
}

/// A roster of all nodes, `tracked` of them with their values kept. These are spread evenly over the ranks, so that
/// there are large, small and unstaked ones.
fn roster(hosts: &[GossipHost], tracked: usize) -> Roster {
    let peer = |(node, host): (usize, &GossipHost)| peer(node, host.key(), host.stake);
    let mut peers: Vec<_> = hosts.iter().enumerate().map(peer).collect();
    peers.compact_sort_by_key(|peer| peer.identity);
    let tracked = tracked.min(hosts.len());
    let tracked = (0..tracked).map(|index| hosts[index * hosts.len() / tracked].key());
    Roster {
        peers: Arc::new(peers),
        tracked: Arc::new(tracked.collect_set()),
    }
}
