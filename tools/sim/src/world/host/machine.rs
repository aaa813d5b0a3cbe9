//! Runs a host's node, its PoH recorder and its disk.
//!
//! Every `now` here is the world's time. The node sees only its host's clocks, which may be wrong, and all its inputs
//! and effects pass through the saboteur.

use super::{Host, disk::WriteOutcome, hashing::Hashing};
use crate::{
    fake_signatures::FakeRepairSigner,
    streams::Stream,
    world::{config::Setup, event::Event},
};
use rand::Rng as _;
use solana_signer::Signer as _;
use std::{num::NonZeroU64, sync::Arc, time::Duration};
use sundog_ledger::Ledger;
use sundog_node::{
    Boot, BootError, Effect, Input, Notice, Retention, Saboteur, SyncBounds, Timing, Voter,
    machine_clock::{MachineClock, Table},
};
use sundog_poh::{Recorder, RecorderInput};
use sundog_runtime::genesis::GenesisConfig;
use sundog_types::{
    Effects, Machine, Now, alpenglow::Scheme, machine::earliest, peer::Addresses, store::Batch, store::Store as _,
};

/// What a real validator's shell or supervisor would know about its process.
#[derive(Default)]
pub(crate) struct Process {
    /// The host through which the node joins gossip.
    pub(crate) entrypoint: usize,
    /// The number of transactions submitted through its RPC since it last started.
    pub(crate) submitted: u64,
    /// Why the node exited or refused to start, if it did.
    pub(crate) failure: Option<String>,
    pub(crate) setup: Setup,
    /// How long the recorder may let ticks pile up, with real timers.
    pub(super) poh_slack: Duration,
    pub(super) hashing: Hashing,
    /// `None` on separate hosts, and while the node is down.
    pub(crate) machine_clock: Option<MachineClock>,
}

impl Host {
    /// Whether the node's process exists. It may be paused.
    pub(crate) const fn is_up(&self) -> bool {
        self.node.is_some()
    }

    pub(crate) fn ledger(&self) -> Ledger {
        Ledger::new(self.store.clone())
    }

    /// Collects the settings and files that the node starts from. The world adds its addresses and entrypoints.
    pub(crate) fn prepare_boot(&mut self, genesis: Arc<GenesisConfig>, seed: [u8; 32], now: Now) -> Boot {
        let usual = Retention::default();
        let wrap_store = self.process.setup.readers.unwrap_or(std::convert::identity);
        Boot {
            genesis,
            identity: Arc::clone(&self.identity),
            voter: self.is_voter.then(|| Voter {
                account: self.vote.pubkey(),
                keys: vec![Arc::clone(&self.vote)],
            }),
            store: wrap_store(self.store.clone()),
            tower: self.tower.clone(),
            tower_policy: self.tower_policy,
            restart: self.restart.clone(),
            addresses: Addresses::default(),
            entrypoints: Vec::new(),
            allow_private: true,
            fanout: None,
            gossip: self.disk.prepare_gossip_start(self.faults.clock.read(now)),
            sync: SyncBounds::default(),
            retention: Retention {
                slots: self.process.setup.ledger_slots.unwrap_or(usual.slots),
                ..usual
            },
            purge_rows: self.process.setup.purge_rows.unwrap_or(sundog_node::PURGE_ROWS),
            health_distance_slots: 32,
            timing: Timing {
                shares_machine: !self.process.setup.separate_hosts,
                hashes_per_second: self.cpu.hashes_per_second(),
            },
            leads_without_vote: self.leads_without_vote,
            tpu_rules: self.tpu_rules,
            tpu_peers: sundog_gulfstream::TpuPeers::default(),
            mirrors: Default::default(),
            seed,
        }
    }

    /// Starts the node, and returns its first effects.
    pub(crate) fn start(&mut self, mut boot: Boot, scheme: Scheme, now: Now) -> Result<Effects<Effect>, BootError> {
        boot.inherit_tower(&self.other_towers)?;
        let recorder = Recorder::new(boot.recorder());
        self.process.hashing.set_pace(boot.recorder());
        let signer = Arc::new(FakeRepairSigner::new(&self.identity, scheme));
        let (node, effects) = boot.start(signer, self.faults.clock.read(now))?;

        self.node = Some(node);
        self.recorder = Some(recorder);
        self.process.submitted = 0;
        self.faults.pause = None;
        self.faults.saboteur = Saboteur::default();
        Ok(effects)
    }

    /// Lets the node share a clock with the others, unless it has a host of its own.
    pub(crate) fn join_machine_clock(&mut self, table: &Table) {
        // The world releases the entry of a node that ends or is paused, so no entry needs an owner of its own.
        let join = || MachineClock::join(Arc::clone(table), NonZeroU64::MIN, |_| false);
        self.process.machine_clock = (!self.process.setup.separate_hosts).then(join);
    }

    /// Tells the node how long the machine's clock has been stopped since it last ran.
    fn read_machine_clock(&mut self, now: Now) {
        let Some(clock) = &mut self.process.machine_clock else {
            return;
        };
        let stopped = clock.take_stopped(now.mono_us, |_| true);
        if !stopped.is_zero() {
            self.notify(now, Notice::ClockStopped(stopped));
        }
    }

    /// Makes the machine's clock stop when the node is next overdue.
    fn limit_machine_clock(&self, now: Now) {
        if let Some((clock, node)) = self.process.machine_clock.as_ref().zip(self.node.as_ref()) {
            let from = node.overdue_from().map(|from| self.faults.clock.world_time(from));
            clock.stop_at(now.mono_us, from.map(|from| from.mono_us), |_| true);
        }
    }

    /// Gives the node a notice, if it runs.
    pub(crate) fn notify(&mut self, now: Now, notice: Notice) {
        if let Some(node) = &mut self.node {
            node.handle(self.faults.clock.read(now), Input::Notice(notice), &mut Vec::new());
        }
    }

    /// Drops the process, and every write that is not durable.
    pub(crate) fn power_off(&mut self) {
        self.node = None;
        self.recorder = None;
        self.process.machine_clock = None;
        self.faults.pause = None;
        self.cpu.loaded.clear();
        self.store.crash();
        self.disk.power_off();
    }

    /// Lets the PoH recorder make its remaining hashes at the CPU's present speed.
    pub(crate) fn update_hash_time(&mut self, now: Now) {
        let clock = &self.faults.clock;
        let poh_now = clock.poh_time(clock.read(now));
        let hashing = &mut self.process.hashing;
        hashing.start(hashing.reached(poh_now), poh_now, self.cpu.hash_time());
    }

    /// Passes an input to the PoH recorder, and returns its responses to the node.
    pub(crate) fn run_recorder(&mut self, now: Now, input: RecorderInput) -> Vec<Input> {
        let clock = &mut self.faults.clock;
        match &input {
            RecorderInput::Start { since, .. } => {
                clock.poh_since = *since;
                self.process
                    .hashing
                    .start(*since, clock.poh_time(clock.read(now)), self.cpu.hash_time());
            }
            RecorderInput::SetConfig(pace) => self.process.hashing.set_pace(*pace),
            RecorderInput::Sleep | RecorderInput::Record { .. } | RecorderInput::Finish { .. } => {}
        }
        let Some(recorder) = &mut self.recorder else {
            return Vec::new();
        };

        let poh_now = self.process.hashing.reached(clock.poh_time(clock.read(now)));
        let responds = matches!(input, RecorderInput::Finish { .. } | RecorderInput::Record { .. });
        self.process.poh_slack = Duration::ZERO;
        let mut responses = Vec::new();
        recorder.handle(poh_now, input, &mut responses);

        // Ticks from `handle_timeout` reach the node at once, and would overtake these responses. A real recorder has
        // a single queue, so we collect the ticks that are due here.
        while responds && recorder.poll_timeout().is_some_and(|due| poh_now.reached(due)) {
            recorder.handle_timeout(poh_now, &mut responses);
        }
        responses.into_iter().map(Input::Poh).collect()
    }

    /// Carries out an effect that writes to the database or the tower file.
    pub(crate) fn write(&mut self, now: Now, effect: Effect, rng: &mut Stream) -> WriteOutcome {
        // A write has an id if the node wants to know when it is durable.
        let (batch, id, tower) = match effect {
            Effect::Write { batch, durable } => (batch, durable, None),
            Effect::WriteTransactions(block) => {
                let run_blocks = self.process.setup.run_blocks;
                (super::disk::block_batch(&self.ledger(), &block, run_blocks), None, None)
            }
            Effect::SaveTower { id, bytes } => (Batch::default(), Some(id), Some(bytes)),
            _ => unreachable!("the effect is not a write"),
        };

        let loses_power = self.disk.count_down_to_power_cut();
        let flushes_database = id.is_some() && tower.is_none() && !loses_power;
        self.store
            .commit(&batch, flushes_database)
            .expect("memory does not fail");

        if loses_power {
            // The database keeps its batches up to the first torn one. The tower file is replaced whole or not at all.
            self.store.crash_keeping(rng.gen_range(0..=self.store.pending()));
            if tower.is_some() && rng.r#gen::<bool>() {
                self.tower = tower;
            }
            return WriteOutcome::PowerCut;
        }

        let Some(id) = id else { return WriteOutcome::Buffered };
        let delay = self
            .disk
            .draw_flush_time(now, self.faults.saboteur.node_faults().disk_delay(), rng);
        let event = tower.map_or(Event::Input(Input::Durable { id }), |bytes| Event::TowerSaved {
            id,
            bytes,
        });
        WriteOutcome::Flushing(delay, Box::new(event))
    }
}

impl Machine for Host {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        self.read_machine_clock(now);
        let Some(node) = &mut self.node else { return };
        let local_now = self.faults.clock.read(now);
        self.faults.saboteur.handle(node, local_now, input, out);
        // A real node does what is due whenever it is awake, which is why it may sleep through some timeouts.
        if self.process.setup.real_timers
            && self
                .faults
                .saboteur
                .poll_timeout(node)
                .is_some_and(|due| local_now.reached(due))
        {
            self.faults.saboteur.handle_timeout(node, local_now, out);
        }
        self.limit_machine_clock(now);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        let local_now = self.faults.clock.read(now);
        let poh_now = self.process.hashing.reached(self.faults.clock.poh_time(local_now));

        let mut ticks = Vec::new();
        if let Some(recorder) = &mut self.recorder
            && recorder
                .poll_timeout_with_slack(self.process.poh_slack)
                .is_some_and(|due| poh_now.reached(due))
        {
            recorder.handle_timeout(poh_now, &mut ticks);
            if self.process.setup.real_timers {
                self.process.poh_slack = Recorder::IDLE_SLACK;
            }
        }

        self.read_machine_clock(now);
        let Some(node) = &mut self.node else { return };
        for tick in ticks {
            self.faults.saboteur.handle(node, local_now, Input::Poh(tick), out);
        }
        self.faults.saboteur.handle_timeout(node, local_now, out);
        self.limit_machine_clock(now);
    }

    fn poll_timeout(&self) -> Option<Now> {
        let poll = if self.process.setup.real_timers {
            Saboteur::poll_wakeup
        } else {
            Saboteur::poll_timeout
        };
        let node = poll(&self.faults.saboteur, self.node.as_ref()?);
        let tick = self
            .recorder
            .as_ref()
            .and_then(|recorder| recorder.poll_timeout_with_slack(self.process.poh_slack));
        let tick = tick.map(|due| self.faults.clock.poh_due(self.process.hashing.done(due)));
        earliest(node, tick).map(|due| self.faults.clock.world_time(due))
    }

    fn check_invariants(&self) {
        if let Some(node) = &self.node {
            node.check_invariants();
        }
        if let Some(recorder) = &self.recorder {
            recorder.check_invariants();
        }
    }
}
