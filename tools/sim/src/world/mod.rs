//! A cluster of full validators in virtual time.
//!
//! ```text
//!   Engine --event--> Host --effects--+-- packets ---> ActiveFaults --+--> Engine
//!                                     +-- bulk sync -> SyncLinks -----+
//!                                     +-- jobs ------> Work ----------+
//!                                     +-- writes ----> its Disk ------+
//!                                     +-- reports ---> Checkers, JournalWriter
//! ```
//!
//! Each part owns its state, and none knows the [`World`]. This file starts and stops nodes, and is what a client sees
//! of them. `effects.rs` routes between the parts, `commands.rs` injects faults, and `recovery.rs` waits for the cluster
//! to recover from them.

mod addresses;
mod backlogs;
pub(crate) mod checkers;
mod commands;
pub(crate) mod config;
mod effects;
mod event;
mod faults;
mod genesis;
mod hard_fork;
pub(crate) mod heavy_call;
pub(crate) mod host;
mod journal;
mod known_shreds;
pub(crate) mod marks;
pub(crate) mod outcome;
mod recovery;
pub(crate) mod stage;
mod sync_links;
pub(crate) mod wire;
mod workers;

use self::addresses::{Dns, Locations};
use self::backlogs::Backlogs;
use self::config::{OnViolation, UNIX_START_MS, WorldConfig};
use self::{checkers::Checkers, event::Event, faults::ActiveFaults, host::Host, journal::JournalWriter, marks::Marks};
use self::{known_shreds::KnownShreds, outcome::Outcome, sync_links::SyncLinks, wire::Wire};
use crate::{Coverage, Play as _, Port, engine::Engine, votes::Violation, work::Work};
use bytes::Bytes;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};
use sundog_gulfstream::bundles::Submission;
use sundog_node::{BootError, Done, Input, Job, machine_clock};
use sundog_runtime::genesis::GenesisConfig;
use sundog_types::{Hash, Now, Slot, transaction::encode_transaction};

/// A cluster of full validators in virtual time. Methods name a host by its index in [`Self::hosts`].
pub struct World {
    /// The settings that it was created with.
    pub config: WorldConfig,
    /// The simulated machines, one for each node.
    pub hosts: Vec<Host>,
    /// The genesis that all nodes share.
    pub genesis: Arc<GenesisConfig>,
    /// Virtual time and the network.
    pub engine: Engine<Event>,
    /// The shreds and duplicate proofs that the nodes have sent.
    pub wire: Wire,
    /// The consensus decisions that the nodes have reached.
    pub coverage: Coverage,

    pub(crate) checkers: Checkers,
    faults: ActiveFaults,
    /// The clock of the nodes that share a machine.
    clock_table: machine_clock::Table,
    backlogs: Backlogs,
    locations: Locations,
    dns: Dns,
    sync_links: SyncLinks,
    work: Work,
    known_shreds: KnownShreds,
    journal_writer: Option<JournalWriter>,
}

impl World {
    /// A cluster at time zero: every node is started, and nothing has been delivered yet.
    #[must_use]
    pub fn new(config: WorldConfig) -> Self {
        let setup = config.setup;
        let start = Now {
            mono_us: 0,
            unix_ms: UNIX_START_MS,
        };
        let mut rng = ChaCha8Rng::seed_from_u64(config.seed);
        let nodes = config.stakes.len();
        let hosts: Vec<Host> = config
            .stakes
            .iter()
            .map(|stake| Host::new(*stake, setup, &mut rng))
            .collect();
        let genesis = Arc::new(genesis::build(&config, setup, &hosts));
        let cheat_authority = setup.cheatcodes.then(|| Self::faucet(config.seed).pubkey());

        let mut engine = Engine::new(start, config.seed, config.network, Duration::ZERO);
        engine.streams.network_seed = config.network_seed;

        let mut world = Self {
            engine,
            checkers: Checkers::new(&config, setup, &hosts, &genesis),
            work: Work::new(setup.alpenglow.unwrap_or_default(), cheat_authority),
            faults: ActiveFaults::new(config.regions.clone()),
            config,
            hosts,
            genesis,
            clock_table: machine_clock::table_in_memory(),
            wire: Wire::default(),
            coverage: Coverage::default(),
            backlogs: Backlogs::default(),
            locations: Locations::default(),
            dns: Dns::default(),
            sync_links: SyncLinks::default(),
            known_shreds: KnownShreds::default(),
            journal_writer: None,
        };
        for host in 0..nodes {
            world.start(host);
        }
        world
    }

    /// The faucet's key in the world with this seed.
    #[must_use]
    pub fn faucet(seed: u64) -> Keypair {
        genesis::faucet(seed)
    }

    /// Starts a node from its host's disk.
    pub fn start(&mut self, host: usize) {
        self.try_start(host).expect("a simulated disk holds what a node wrote");
    }

    /// Like [`Self::start`], for a host whose settings may contradict its disk.
    ///
    /// # Errors
    /// If the node refuses to start.
    pub fn try_start(&mut self, host: usize) -> Result<(), BootError> {
        let now = self.engine.now();
        let seed = self.engine.streams.host(host).r#gen();
        let mut boot = self.hosts[host].prepare_boot(Arc::clone(&self.genesis), seed, now);
        boot.fanout = self.config.fanout;
        boot.addresses = Port::advertised(self.locations.of(host));

        let entrypoint = self.hosts[host].process.entrypoint;
        if self.dns.is_in_use() {
            self.dns.restart_client(host);
        } else if entrypoint != host {
            boot.entrypoints.push(self.locations.address(entrypoint, Port::Gossip));
        }
        if self.faults.table.has(host, sundog_faults::Fault::Foreign) {
            // Any change gives the genesis another hash.
            Arc::make_mut(&mut boot.genesis).creation_time -= 1;
        }

        let effects = self.hosts[host].start(boot, self.work.verifier.scheme(), now)?;
        self.hosts[host].join_machine_clock(&self.clock_table);
        self.checkers.node_started(host, &mut self.hosts[host]);
        self.update_saboteur(host);

        for shreds in sundog_node::stored(&self.hosts[host].ledger()).expect("memory does not fail") {
            self.deliver(host, Duration::ZERO, Input::Stored { shreds });
        }
        self.settle(host, effects);
        Ok(())
    }

    /// Cuts a host's power. Writes that were not durable are lost, and so are the packets on their way to it.
    pub fn kill(&mut self, host: usize) {
        self.hosts[host].power_off();
        self.checkers.tower.died(host);
        self.sync_links.close_all_of(host, &mut self.engine);
        self.backlogs.forget(host);
        self.engine.forget(host);
    }

    /// Runs until `done` returns true or `limit` of virtual time has passed, and returns whether `done` did. The run
    /// also ends when an invariant is violated.
    ///
    /// # Panics
    /// If an invariant is violated, unless the world was configured to stop instead.
    pub fn run_until(&mut self, limit: Duration, mut done: impl FnMut(&Self) -> bool) -> bool {
        self.run_until_dyn(limit, &mut done)
    }

    /// Not generic, so that the event loop is compiled once, with this crate's optimization level instead of the caller's.
    #[inline(never)]
    fn run_until_dyn(&mut self, limit: Duration, done: &mut dyn FnMut(&Self) -> bool) -> bool {
        let deadline = self.engine.now().after(limit);
        while !done(self) {
            if !self.step(deadline) {
                return false;
            }
            if let Some(violation) = self.violation() {
                if self.config.on_violation == OnViolation::Panic {
                    panic!(
                        "seed {} at {} ms: {violation}",
                        self.config.seed,
                        self.engine.now().mono_us / 1_000
                    );
                }
                return false;
            }
        }
        true
    }

    /// Gives a node an input after a delay, bypassing the network and its faults.
    pub fn deliver(&mut self, host: usize, delay: Duration, input: Input) {
        self.engine.push(delay, host, Event::Input(input));
    }

    /// Where a host listens now.
    pub(crate) fn address(&self, host: usize, port: Port) -> SocketAddr {
        self.locations.address(host, port)
    }

    /// Runs a job that no node has asked for, in no time.
    pub(crate) fn run_at_once(&mut self, job: Job) -> Done {
        workers::run(job, &mut self.work)
    }

    /// Hands transactions to a node as its RPC does, even if its queue is full.
    pub fn submit(&mut self, host: usize, packets: Vec<Bytes>) {
        for packet in packets {
            let input = Input::Submit {
                packet,
                last_valid_block_height: None,
                retries_max: None,
            };
            self.hosts[host].process.submitted += 1;
            self.deliver(host, Duration::ZERO, input);
        }
    }

    /// Submits a transaction to a node's RPC, and returns whether it is accepted. The conditions are the last block
    /// height at which it can land, and the maximum number of retries.
    pub fn offer(&mut self, host: usize, packet: Bytes, conditions: (Option<u64>, Option<u64>)) -> bool {
        let (last_valid_block_height, retries_max) = conditions;
        let Host { observed, process, .. } = &mut self.hosts[host];

        let is_accepted = observed.view.as_ref().is_some_and(|view| {
            view.takes(process.submitted, last_valid_block_height) || view.bypasses_backlog(process.submitted, &packet)
        });
        if is_accepted {
            process.submitted += 1;
            self.deliver(
                host,
                Duration::ZERO,
                Input::Submit {
                    packet,
                    last_valid_block_height,
                    retries_max,
                },
            );
        }
        is_accepted
    }

    /// Hands a bundle to a node as its RPC does, and returns its ticket. From now on, a block that holds only part of it
    /// stops the run with a panic.
    pub fn submit_bundle(&mut self, host: usize, tip_lamports: u64, bundle: &[VersionedTransaction]) -> u64 {
        let ticket = self
            .checkers
            .bundles
            .watch(bundle.iter().map(|each| each.signatures[0]).collect()) as u64;

        let packets = bundle
            .iter()
            .map(|each| Bytes::from(encode_transaction(each)))
            .collect();

        let bank = self.hosts[host].observed.view.as_ref().map(|view| &view.confirmed);
        let blockhashes = bundle.iter().map(|each| each.message.recent_blockhash());
        let last_valid_block_height = blockhashes.filter_map(|hash| bank?.last_valid_block_height(hash)).min();
        let submission = Submission {
            ticket,
            tip_lamports,
            packets,
            last_valid_block_height,
        };
        self.deliver(host, Duration::ZERO, Input::SubmitBundle(submission));
        ticket
    }

    /// Tells the invariant checker each node's stake from an epoch on, in SOL. A test that moves stake must call this,
    /// because the checker does not read stake accounts.
    ///
    /// # Panics
    /// If there is not one number for each node.
    pub fn expect_stakes(&mut self, epoch: u64, stakes: &[u64]) {
        self.checkers.set_stakes(
            Slot::new(epoch.saturating_mul(self.config.slots_per_epoch)),
            stakes.to_vec(),
        );
    }

    /// The first consensus invariant that a node violated.
    #[must_use]
    pub const fn violation(&self) -> Option<&Violation> {
        self.checkers.tower.broken.as_ref()
    }

    /// The slots in which a leader equivocated: it sent shreds of two different blocks.
    #[must_use]
    pub const fn signed_twice(&self) -> &BTreeSet<Slot> {
        &self.wire.signed_twice
    }

    /// The current slot of the node that is furthest ahead.
    #[must_use]
    pub fn clock_slot(&self) -> Slot {
        self.hosts
            .iter()
            .filter_map(|host| host.clock_slot(self.engine.now()))
            .max()
            .unwrap_or_default()
    }

    /// The lowest root among the running nodes.
    #[must_use]
    pub fn rooted_everywhere(&self) -> Slot {
        self.hosts
            .iter()
            .filter(|host| host.is_up())
            .map(Host::root)
            .min()
            .unwrap_or_default()
    }

    /// The running hash of everything delivered so far.
    #[must_use]
    pub fn history(&self) -> Hash {
        self.engine.history()
    }

    /// The results of the run so far.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        Outcome {
            seed: self.config.seed,
            virtual_ms: self.engine.now().mono_us / 1_000,
            delivered: self.engine.delivered(),
            history: self.history().to_string(),
            nodes: self
                .hosts
                .iter()
                .zip(&self.config.stakes)
                .map(|(host, stake)| outcome::of(host, *stake))
                .collect(),
            conflict: outcome::find_root_conflict(&self.hosts),
            violation: self.violation().map(ToString::to_string),
        }
    }

    /// Starts recording the run for the dashboard.
    pub fn start_journal(&mut self) {
        self.journal_writer = Some(JournalWriter::new(&self.config, &self.hosts));
    }

    /// Takes the transaction steps recorded since [`Self::start_journal`].
    pub fn take_marks(&mut self) -> Marks {
        self.journal_writer
            .as_mut()
            .map(|writer| std::mem::take(&mut writer.marks))
            .unwrap_or_default()
    }

    /// Stops recording, and returns the notes since [`Self::start_journal`]. They end with the `broken` rule, if any.
    pub fn end_journal(&mut self, broken: Option<String>) -> sundog_reports::telemetry::Batch {
        let Some(writer) = self.journal_writer.take() else {
            return sundog_reports::telemetry::Batch::default();
        };
        crate::journal::end(writer.journal, self.engine.now().unix_ms, broken)
    }
}
