//! A cluster of whole nodes: how they start and stop, and what becomes of what they ask for.

use super::{
    Coverage, Fault, Host, Port, Wire, WorldConfig,
    bundles::AtomicityChecker,
    config::UNIX_START_MS,
    engine::{Engine, Play},
    event::Event,
    film::Film,
    links::Links,
    packets::Path,
    stamps::RepairStamper,
    votes::{Checker, checker::Standstill},
    votor,
    work::Work,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use sundog_gossip::KnownPeer;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_node::{
    Boot, BootError, Done, Effect, GossipSettings, Input, Job, Observer, Retention, Saboteur, SyncBounds, Voter, stored,
};
use sundog_poh::Recorder;
use sundog_runtime::genesis::ChainSettings;
use sundog_runtime::genesis::GenesisConfig;
use sundog_types::{ConsensusKind, Effects, Hash, Now, Slot, alpenglow::Scheme};

/// A cluster in virtual time.
pub struct World {
    /// The settings it was made with.
    pub config: WorldConfig,
    /// The machines.
    pub hosts: Vec<Host>,
    /// The genesis they share.
    pub genesis: Arc<GenesisConfig>,
    /// Virtual time and the network.
    pub engine: Engine<Event>,
    pub(super) rng: ChaCha8Rng,
    pub(super) links: Links,
    pub(super) judge: Checker,
    pub(super) bundles: AtomicityChecker,
    /// Judges the votes of an Alpenglow chain.
    pub(super) votor: Option<votor::Checker>,
    /// Why the last recovery ended in a halt that the protocol permits, if it did.
    pub(super) halt: Option<Standstill>,
    /// What the nodes sent into the Turbine tree.
    pub wire: Wire,
    /// Shared by all nodes: what one has verified is valid for all.
    work: Work,
    pub(super) film: Option<Film<Observer>>,
    /// What verbs have left behind.
    pub(super) faults: sundog_faults::Network,
    /// When each line with a limited rate is free again.
    pub(super) lines: BTreeMap<Path, Now>,
    /// The decisions that nodes have come to.
    pub coverage: Coverage,
}

/// What a world's genesis has besides the defaults.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Setup {
    /// Whether the faucet may cheat.
    pub cheatcodes: bool,
    /// Whether leaders end their blocks early while transactions await finality.
    pub instant: bool,
    /// Runs Alpenglow instead of Tower BFT, with votes signed this way.
    pub alpenglow: Option<Scheme>,
}

impl Setup {
    /// An Alpenglow chain.
    #[must_use]
    pub const fn alpenglow(scheme: Scheme) -> Self {
        Self { cheatcodes: false, instant: false, alpenglow: Some(scheme) }
    }

    const fn consensus(&self) -> ConsensusKind {
        if self.alpenglow.is_some() { ConsensusKind::Alpenglow } else { ConsensusKind::Tower }
    }
}

impl World {
    /// A cluster at time zero: every node is started, and nothing has been delivered yet.
    #[must_use]
    pub fn new(config: WorldConfig) -> Self {
        Self::with_setup(config, Setup::default())
    }

    /// The same, on a chain where the [faucet](Self::faucet) may cheat.
    #[must_use]
    pub fn with_cheatcodes(config: WorldConfig) -> Self {
        Self::with_setup(config, Setup { cheatcodes: true, ..Setup::default() })
    }

    /// A world whose genesis has more than the default.
    #[must_use]
    pub fn with_setup(config: WorldConfig, setup: Setup) -> Self {
        let start = Now { mono_us: 0, unix_ms: UNIX_START_MS };
        let mut rng = ChaCha8Rng::seed_from_u64(config.seed);
        let hosts = super::host::hosts(&config, &mut rng);
        let mut genesis = super::host::genesis(&config, &hosts, setup.consensus());
        let cheat_authority = setup.cheatcodes.then(|| solana_signer::Signer::pubkey(&Self::faucet(config.seed)));
        genesis.accounts.extend(cheat_authority.iter().flat_map(sundog_cheats::genesis_accounts));
        let mut settings = ChainSettings::default();
        settings.instant = setup.instant;
        genesis.accounts.extend(settings.to_account().map(|account| (ChainSettings::ADDRESS, account)));
        let genesis = Arc::new(genesis);
        let mut world = Self {
            engine: Engine::new(start, config.seed, config.network, Duration::ZERO),
            judge: super::judge::of(&hosts, &config.stakes, &genesis),
            votor: setup.alpenglow.map(|_| votor::Checker::new(&config.stakes, Slot::new(config.first_slot))),
            config,
            hosts,
            genesis,
            rng,
            links: Links::default(),
            bundles: AtomicityChecker::default(),
            wire: Wire::default(),
            work: Work::new(setup.alpenglow.unwrap_or_default(), cheat_authority),
            halt: None,
            film: None,
            faults: sundog_faults::Network::default(),
            lines: BTreeMap::new(),
            coverage: Coverage::default(),
        };
        for host in 0..world.hosts.len() {
            world.start(host);
        }
        world
    }

    /// The faucet's key in the world with this seed.
    #[must_use]
    pub fn faucet(seed: u64) -> Keypair {
        Keypair::new_from_array(Sha256::digest(seed.to_le_bytes()).into())
    }

    /// The running hash of everything delivered so far.
    #[must_use]
    pub fn history(&self) -> Hash {
        self.engine.history()
    }

    /// Kills a machine at once: what was not durable is lost, and so is what was on its way to it.
    pub fn kill(&mut self, host: usize) {
        let killed = &mut self.hosts[host];
        (killed.node, killed.recorder, killed.pause) = (None, None, None);
        killed.store.crash();
        killed.disk.stop();
        self.judge.died(host);
        for link in self.links.of(host) {
            self.close_link(link);
        }
        self.engine.forget(host);
    }

    /// Starts a machine from its disk.
    pub fn start(&mut self, host: usize) {
        self.try_start(host).expect("a simulated disk holds what a node wrote");
    }

    /// Like [`Self::start`], but what the operator orders may contradict the disk.
    ///
    /// # Errors
    /// If the node refuses to start.
    pub fn try_start(&mut self, number: usize) -> Result<(), BootError> {
        let (seed, now) = (self.rng.r#gen(), self.engine.now());
        let host = &mut self.hosts[number];
        let voter = Voter { account: host.vote.pubkey(), keys: vec![Arc::clone(&host.vote)] };
        let mut genesis = Arc::clone(&self.genesis);
        if self.faults.has(number, sundog_faults::Fault::Foreign) {
            Arc::make_mut(&mut genesis).creation_time -= 1;
        }
        host.outset_us = GossipSettings::outset_after(host.outset_us, host.clock.read(now).unix_ms);
        let staked = host.view.iter().flat_map(|view| view.peers.iter()).filter(|peer| peer.stake > 0);
        host.known.extend(
            staked.filter_map(|peer| Some(KnownPeer { identity: peer.identity, gossip: peer.addresses.gossip? })),
        );
        let known = host.known.iter().copied().collect();
        let boot = Boot {
            genesis,
            identity: Arc::clone(&host.identity),
            voter: host.is_voter.then_some(voter),
            store: Arc::<MemoryStore>::clone(&host.store),
            tower: host.tower.clone(),
            tower_policy: host.tower_policy,
            restart: host.restart.clone(),
            addresses: Port::advertised(number),
            entrypoints: if number == host.entrypoint {
                Vec::new()
            } else {
                vec![Port::Gossip.address(host.entrypoint)]
            },
            allow_private: true,
            fanout: self.config.fanout,
            gossip: GossipSettings { known, outset_us: Some(host.outset_us), ..GossipSettings::default() },
            sync: SyncBounds::default(),
            retention: Retention::default(),
            health_distance_slots: 32,
            seed,
        };
        let recorder = Recorder::new(boot.recorder());
        let signer = RepairStamper::new(&host.identity, self.work.verifier.scheme());
        let (node, effects) = boot.start_with(Arc::new(signer), host.clock.read(now))?;
        (host.node, host.recorder) = (Some(node), Some(recorder));
        (host.pause, host.handed_in, host.saboteur) = (None, 0, Saboteur::default());
        let ledger = Ledger::new(Arc::<MemoryStore>::clone(&host.store));
        self.restarted(number);
        self.report_history(number);
        self.set_conduct(number);
        for shreds in stored(&ledger).expect("memory does not fail") {
            self.deliver(number, Duration::ZERO, Input::Stored { shreds });
        }
        self.settle(number, effects);
        Ok(())
    }

    /// Runs until `done` returns true or `limit` of virtual time has passed, and returns whether `done` did. Once a
    /// rule is broken, the world stands still.
    ///
    /// # Panics
    /// If a rule is broken, unless the world was configured to stop instead.
    pub fn run_until(&mut self, limit: Duration, mut done: impl FnMut(&Self) -> bool) -> bool {
        self.run_until_dyn(limit, &mut done)
    }

    /// Not generic, so that the event loop is compiled once, with this crate's optimization level instead of the caller's.
    #[inline(never)]
    fn run_until_dyn(&mut self, limit: Duration, done: &mut dyn FnMut(&Self) -> bool) -> bool {
        let deadline = self.engine.now().after(limit);
        while !done(self) {
            if !self.step(deadline) || self.is_broken() {
                return false;
            }
        }
        true
    }

    fn run_job(&mut self, host: usize, mut job: Job) {
        let others = match &mut job {
            Job::Shred(batch) => self.hosts[host].lie_in(batch, self.config.seed),
            _ => Vec::new(),
        };
        let mut done = match job {
            Job::VerifyShreds { id, items } => {
                Done::Turbine(sundog_turbine::Input::Verified { id, valid: self.work.verify(&items) })
            }
            job => job.run(&self.work.verifier),
        };
        self.hosts[host].lie.iter().for_each(|lie| lie.spoil(&mut done));
        // Other versions of a block go directly to the nodes that are to get them, bypassing the trees.
        for (version, sets) in (1..).zip(others) {
            let versions = self.hosts[host].versions.iter().enumerate();
            let getting: Vec<usize> = versions.filter(|(_, gets)| **gets == version).map(|(to, _)| to).collect();
            for shred in sets.iter().flat_map(|set| set.data.iter().chain(&set.code)) {
                getting.iter().for_each(|to| self.send_shred(host, *to, shred.payload().clone()));
            }
        }
        let effort = self.draw_effort(&done);
        self.deliver(host, effort, Input::Done(done));
    }

    /// Hands an input to a node after this time, whoever it is from.
    pub fn deliver(&mut self, host: usize, delay: Duration, input: Input) {
        self.engine.push(delay, host, Event::Input(input));
    }

    fn witness(&mut self, host: usize, input: &Input) {
        let bytes: &[u8] = match input {
            Input::Gossip { bytes, .. }
            | Input::Shred { bytes, .. }
            | Input::RepairResponse { bytes, .. }
            | Input::RepairRequest { bytes, .. }
            | Input::Vote { bytes, .. }
            | Input::Sync(sundog_turbine::sync::Input::Frame { bytes, .. }) => bytes,
            Input::Transactions { packets, .. } => packets.first().map_or(&[], |packet| packet),
            Input::Submit { packet, .. } => packet,
            Input::Durable { .. } => b"durable",
            Input::Snapshot { .. } | Input::Serves { .. } => b"snapshot",
            Input::Poh(_) => b"poh",
            Input::Done(_) => b"done",
            Input::Stored { .. } => b"stored",
            Input::Sync(_) => b"sync",
        };
        self.engine.witness([host as u64], bytes);
    }

    /// The slots for which two versions, both signed by the leader, went into the tree. There should be none.
    #[must_use]
    pub const fn signed_twice(&self) -> &BTreeSet<Slot> {
        &self.wire.signed_twice
    }

    /// The highest slot that every running staked node has rooted.
    #[must_use]
    pub fn rooted_everywhere(&self) -> Slot {
        let running = self.hosts.iter().filter(|host| host.node.is_some());
        running.map(Host::root).min().unwrap_or_default()
    }
}

impl Play for World {
    type Machine = Host;
    type Event = Event;

    fn input_name(input: &Input) -> &'static str {
        crate::invariants::node_input(input)
    }

    fn engine(&mut self) -> &mut Engine<Event> {
        &mut self.engine
    }

    fn machine(&mut self, host: usize) -> Option<&mut Host> {
        Some(&mut self.hosts[host]).filter(|host| host.node.is_some() && host.pause.is_none())
    }

    fn happen(&mut self, host: usize, event: Event) {
        if let Some(pause) = &mut self.hosts[host].pause {
            return pause.hold(event);
        }
        let input = match event {
            Event::Input(input) => {
                self.witness(host, &input);
                input
            }
            Event::TowerSaved { id, bytes } => {
                self.hosts[host].tower = Some(bytes);
                Input::Durable { id }
            }
        };
        self.input(host, input);
    }

    fn carry_out(&mut self, host: usize, effects: Effects<Effect>) {
        self.report_lie(host);
        if let Some(node) = self.hosts[host].node.as_ref().filter(|_| !effects.is_empty()) {
            self.coverage.see(host, node.tower_bft());
        }
        for effect in effects {
            self.film(host, &effect);
            match effect {
                Effect::SendUdp { socket, to, bytes } => self.send_udp(host, socket, to, bytes),
                Effect::SendShred { addresses, shred, .. } => {
                    let to = addresses.tvu_quic.and_then(Port::resolve).map(|(to, _)| to);
                    let there = to.filter(|to| *to < self.hosts.len() && !self.hosts[host].keeps_from(*to, &shred));
                    let Some(to) = there else { continue };
                    // What a flood forges is no version of a block.
                    if !self.hosts[host]
                        .saboteur
                        .conduct()
                        .faults
                        .iter()
                        .any(|fault| matches!(fault, sundog_faults::Fault::Flood { .. }))
                    {
                        self.wire.note(self.engine.now(), host, &shred);
                    }
                    if self.hosts[host].has(Fault::Floods) {
                        self.flood(host, &shred);
                    }
                    self.send_shred(host, to, shred);
                }
                Effect::SendTransactions { to, transactions, .. } => self.send_transactions(host, &to, transactions),
                Effect::SendVote { to, bytes, .. } => self.send_vote(host, &to, bytes),
                Effect::Sync(effect) => self.sync(host, effect),
                Effect::Run(job) => self.run_job(host, job),
                Effect::Poh(input) => {
                    for answer in self.hosts[host].record(self.engine.now(), input) {
                        self.deliver(host, Duration::ZERO, answer);
                    }
                    if let Some(recorder) = &self.hosts[host].recorder {
                        self.engine.delivery(host, "a recorder input").check(recorder);
                    }
                }
                Effect::Write { .. } | Effect::WriteTransactions(_) | Effect::SaveTower { .. } => {
                    if !self.write(host, effect) {
                        return;
                    }
                }
                Effect::Publish(view) => self.hosts[host].view = Some(view),
                Effect::Event(event) => {
                    let ms = self.engine.now().mono_us / 1_000;
                    tracing::info_span!("node", host, ms).in_scope(|| self.hosts[host].note(&event));
                    self.report(host, &event);
                }
                Effect::Stop { why } => (self.hosts[host].node, self.hosts[host].failure) = (None, Some(why)),
            }
        }
    }
}
