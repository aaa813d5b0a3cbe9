//! The world: hosts, what happens to them, and what goes wrong.

use super::{
    cause::Cause,
    chain::{CastVote, Chain, Draft},
    checker::{Checker, Violation, Voter},
    config::VotesConfig,
    halt::HaltWatch,
    host::{Host, Unsigned},
    journal::JournalWriter,
    outcome::VotesOutcome,
    pace::{Pace, SLOT},
    plan::{ByzantineBehavior, Plan, Step, ValidatorSpec},
};
use crate::{
    Coverage,
    engine::{Engine, Play},
    participants::keypairs,
    recovery::Recovery,
    tree::BlockId,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use sundog_scenario::Scenario;
use sundog_tower::{Checks, Consensus, ConsensusConfig, DuplicateRepair, Effect, Input, RootFork};
use sundog_types::{
    Now, Pubkey, Slot,
    compact::CompactCollect,
    stakes::{EpochStakes, VoteStake},
};

/// When virtual time starts.
const START: Now = Now {
    mono_us: 0,
    unix_ms: 1_700_000_000_000,
};
/// All events happen at multiples of this time.
const GRAIN: Duration = Duration::from_millis(1);
/// How often a leader checks whether it can end its slot early.
const HURRY_EVERY: Duration = Duration::from_millis(10);
/// The greatest delay once all faults have healed.
const HEALED_DELAY: Duration = Duration::from_millis(200);
/// How often a forking leader makes a second version of a block, in percent.
const FORKS_PERCENT: u32 = 12;
/// Slots between two pulls of what a neighbour has heard.
const PULL_SLOTS: u64 = 2;

/// Something that happens to a host.
pub(super) enum Event {
    /// A message from another host arrives, if that reaches it then.
    Message(usize, Message),
    /// Its tower is durable. This takes less time than any host is down.
    Saved(u64),
}

/// What hosts tell each other.
pub(super) enum Message {
    /// Blocks, oldest first.
    Blocks(Vec<BlockId>),
    /// The first shreds of a block.
    Shred(BlockId),
    Vote(Arc<CastVote>),
    /// Everything that the sender has heard.
    Heard,
    /// A duplicate proof for a slot.
    Proof(Slot),
    /// The sender has a slot.
    Has(Slot),
}

/// All hosts, and the network between them.
pub(super) struct VotesWorld {
    pub(super) plan: Plan,
    pub(super) chain: Chain,
    pub(super) hosts: Vec<Host>,
    pub(super) checker: Checker,
    pub(super) rng: ChaCha8Rng,
    pub(super) outcome: VotesOutcome,
    /// Set once the faults are over, with the slot in which they were. Byzantine validators stop voting then.
    pub(super) recovery: Option<(u64, Recovery)>,
    pub(super) watch: HaltWatch,
    /// The validators that an `equivocate` step applies to. Their duplicate blocks spread as shreds.
    equivocating: BTreeSet<usize>,
    pub(super) stakes: Arc<EpochStakes>,
    pub(super) keys: Vec<Keypair>,
    pub(super) engine: Engine<Event>,
    pub(super) journal_writer: Option<JournalWriter>,
    coverage: Coverage,
    pace: Pace,
}

/// Runs a seed.
#[must_use]
pub fn run(config: &VotesConfig) -> VotesOutcome {
    let mut world = VotesWorld::new(*config);
    let slot = world.play();
    world.into_outcome(slot)
}

/// Plays a scenario with a table `[consensus]` that has passed its check.
#[must_use]
pub fn play(scenario: &Scenario) -> (VotesOutcome, Coverage) {
    let (outcome, coverage, _) = play_for_cause(scenario);
    (outcome, coverage)
}

/// Like [`play`], and also returns the cause of the violation, if there is one.
pub(crate) fn play_for_cause(scenario: &Scenario) -> (VotesOutcome, Coverage, Option<Cause>) {
    let mut world = VotesWorld::of(scenario);
    let (slot, coverage, cause) = (world.play(), std::mem::take(&mut world.coverage), world.cause());
    (world.into_outcome(slot), coverage, cause)
}

/// Plays a scenario, and records it for the dashboard.
#[must_use]
pub fn play_with_journal(scenario: &Scenario) -> (VotesOutcome, sundog_reports::telemetry::Batch) {
    let mut world = VotesWorld::of(scenario);
    world.journal_writer = Some(JournalWriter::new(
        scenario.sim.seed,
        START,
        &world.plan,
        &world.keys,
        world.stakes.total(),
    ));
    let slot = world.play();

    let violation = world.checker.broken.as_ref().map(ToString::to_string);
    let notes = world
        .journal_writer
        .take()
        .expect("it was set above")
        .end(world.engine.now(), violation);
    (world.into_outcome(slot), notes)
}

impl VotesWorld {
    pub(super) fn new(config: VotesConfig) -> Self {
        let mut world = Self::of(&super::draw::scenario(&config));
        world.plan.torn_ledgers = config.torn_ledgers;
        world
    }

    pub(super) fn of(scenario: &Scenario) -> Self {
        let (plan, seed) = (Plan::new(scenario), scenario.sim.seed);
        let mut rng = ChaCha8Rng::seed_from_u64(seed ^ u64::MAX);
        let keys = keypairs(plan.validators.len(), &mut rng);
        let voter = |(number, validator): (u8, &ValidatorSpec)| {
            let account = Pubkey::new_from_array([number; 32]);
            Voter {
                account,
                stake: validator.stake,
                honest: validator.behavior.is_none(),
            }
        };
        let voters: Vec<Voter> = (1..).zip(&plan.validators).map(voter).collect();
        let stake = |(voter, key): (&Voter, &Keypair)| {
            let node = key.pubkey();
            (
                voter.account,
                VoteStake {
                    node,
                    authorized_voter: node,
                    stake: voter.stake,
                },
            )
        };
        let stakes = EpochStakes {
            by_vote_account: voters.iter().zip(&keys).map(stake).collect_map(),
        };
        let byzantine = plan.validators.iter().find(|validator| validator.behavior.is_some());
        let chain = Chain::of(voters.iter().map(|voter| (voter.account, voter.stake)));
        Self {
            checker: Checker::new(voters, chain.key(0)),
            engine: Engine::new(START, seed, plan.network, GRAIN),
            outcome: VotesOutcome {
                seed,
                stakes: plan.validators.iter().map(|validator| validator.stake).collect(),
                lying: byzantine.map_or(0, |validator| validator.stake),
                lie: byzantine.and_then(|validator| validator.behavior),
                ..VotesOutcome::default()
            },
            hosts: plan
                .hosts
                .iter()
                .map(|validator| Host::new(*validator, plan.validators.len()))
                .collect(),
            stakes: Arc::new(stakes),
            recovery: None,
            watch: HaltWatch::default(),
            equivocating: BTreeSet::new(),
            journal_writer: None,
            coverage: Coverage::default(),
            pace: Pace::new(scenario.cluster.instant, plan.hosts.len()),
            plan,
            chain,
            rng,
            keys,
        }
    }

    /// Runs until the end or a broken rule. Returns the last slot.
    pub(super) fn play(&mut self) -> u64 {
        for host in 0..self.hosts.len() {
            self.start(host);
        }
        let mut slot = 0;
        while self.checker.broken.is_none() && !self.is_over(slot) {
            slot += 1;
            self.run_slot(slot);
            self.begin_slot(slot);
            if let Some(writer) = &mut self.journal_writer {
                writer.record_network(self.engine.now(), &self.hosts, &self.engine.cuts);
                writer.record_leaders(self.engine.now(), slot, &self.plan);
                writer.record_progress(self.engine.now(), slot, &self.hosts, &self.chain);
            }
        }
        slot
    }

    /// Runs until the block of this slot is due.
    fn run_slot(&mut self, slot: u64) {
        if !self.pace.ends_blocks_early {
            return self.run_for(SLOT);
        }
        let began = self.engine.now();
        let leader = self.plan.leader(slot);
        self.run_looking(SLOT, HURRY_EVERY, |world| {
            world.pace.confirmed[leader].get() + 1 >= slot
        });
        self.pace.end_slot(self.engine.now().since(began));
    }

    pub(super) fn validator(&self, host: usize) -> &ValidatorSpec {
        &self.plan.validators[self.hosts[host].validator]
    }

    pub(super) fn is_honest(&self, host: usize) -> bool {
        self.validator(host).behavior.is_none()
    }

    /// Starts a host from its disk.
    pub(super) fn start(&mut self, host: usize) {
        let behavior = self.validator(host).behavior;
        let this = &mut self.hosts[host];
        if this.machine.is_some() {
            return;
        }
        let (slot, hash) = self.chain.key(this.root);
        let (key, account) = (
            &self.keys[this.validator],
            self.chain[0].notes.voters[this.validator].vote_account,
        );
        let checks = if behavior.is_none() {
            self.plan.checks
        } else {
            Checks::default()
        };
        let config = ConsensusConfig {
            checks,
            ..ConsensusConfig::default()
        };
        let voter = (behavior != Some(ByzantineBehavior::Free)).then_some(account);
        let (saved, signer) = (this.saved(key), Arc::new(Unsigned(key.pubkey())));
        let root_fork = RootFork::new(
            (slot, hash),
            self.chain.line(this.root).map(|block| self.chain.key(block).0),
        );
        this.machine = Some(Consensus::new(config, voter, root_fork, saved, signer));
        this.executed.insert(slot, this.root);
        let children: Vec<BlockId> = self.chain.children(this.root).collect();
        #[cfg(test)]
        self.transcribe_start(host);
        for slot in self.hosts[host].proven.clone() {
            self.input(host, Input::Duplicate(slot));
        }
        self.replay(host, &children);
        self.note(host, 1);
    }

    /// A host dies. What was not durable is lost, and a write in progress may or may not have reached the disk.
    fn crash(&mut self, host: usize) {
        let written = self.rng.gen_bool(0.5);
        let lost_from = Slot::new(self.slot().saturating_sub(self.rng.gen_range(0..4)));
        let this = &mut self.hosts[host];
        if this.machine.take().is_none() {
            return;
        }
        let writing = this.writing.take().filter(|_| written);
        this.disk = writing.or(this.disk.take());
        let executed = std::mem::take(&mut this.executed);
        if self.plan.torn_ledgers {
            let lost = executed.range(lost_from..).map(|(_, block)| block);
            for block in lost.filter(|block| self.chain[**block].notes.leader != host && **block != this.root) {
                this.have.remove(block);
            }
        }
        this.wanted.clear();
        this.dead.clear();
        this.fetches.clear();
        this.versions = DuplicateRepair::default();
        this.received.iter_mut().for_each(Vec::clear);
        self.outcome.crashes += 1;
        if self.pace.ends_blocks_early {
            // The host may be back before its last write would have completed.
            self.engine.forget(host);
        }
    }

    /// Whether messages from one host reach another at the moment.
    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        self.engine.cuts.reaches(from, to) && self.hosts[to].machine.is_some()
    }

    /// The slot that the clock is in.
    pub(super) fn slot(&self) -> u64 {
        self.pace.slot(self.engine.now().since(START))
    }

    /// Sends a message over several hops. Whether it arrives is decided when it does.
    pub(super) fn send(&mut self, from: usize, to: usize, hops: u32, message: Message) {
        let delay = self.engine.delay(from, to) * hops + self.hosts[from].slow;
        self.engine.push(delay, to, Event::Message(from, message));
    }

    /// Adds to the history.
    pub(super) fn note(&mut self, host: usize, what: u64) {
        self.engine.add_to_history([host as u64, what], &[]);
    }

    fn begin_slot(&mut self, slot: u64) {
        if self.recovery.is_none() {
            for step in self.plan.steps.remove(&slot).unwrap_or_default() {
                self.take(step);
            }
            if slot >= self.plan.slots {
                self.heal(slot);
            }
        }
        for host in 0..self.hosts.len() {
            if self.hosts[host].machine.is_none() {
                continue;
            }
            self.wake(host);
            self.check_versions(host);
            self.fetch(host);
            self.spread_again(host);
            let peer = self.rng.gen_range(0..self.hosts.len());
            if slot.is_multiple_of(PULL_SLOTS) && peer != host {
                self.send(peer, host, 1, Message::Heard);
            }
        }
        for host in 0..self.hosts.len() {
            if self.hosts[host].validator == self.plan.leader(slot) {
                self.lead(host, slot);
            }
        }
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Partition(groups) => self.engine.cuts.groups = groups,
            Step::Cut(from, to, true) => self.engine.cuts.one_way.extend([(from, to)]),
            Step::Cut(from, to, false) => self.engine.cuts.one_way.retain(|cut| *cut != (from, to)),
            Step::Equivocate(host, true) => self.equivocating.extend([self.hosts[host].validator]),
            Step::Equivocate(host, false) => self.equivocating.retain(|other| *other != self.hosts[host].validator),
            Step::Crash(host) => self.crash(host),
            Step::Start(host) => self.start(host),
            Step::Slow(host, ms) => self.hosts[host].slow = Duration::from_millis(ms),
        }
    }

    /// Ends every fault.
    fn heal(&mut self, slot: u64) {
        self.engine.cuts = Default::default();
        for host in 0..self.hosts.len() {
            self.take(Step::Slow(host, 0));
            self.take(Step::Start(host));
        }
        self.engine.network.delay_max = self.engine.network.delay_max.min(HEALED_DELAY);
        self.end_faults(slot);
    }

    /// A leader's slot: it builds on the block that its machine chooses. A leader that forks makes a second version.
    fn lead(&mut self, host: usize, slot: u64) {
        let this = &mut self.hosts[host];
        let Some(machine) = &this.machine else { return };
        let reset = machine.reset_block();
        let parent = this.executed.get(&reset.0).copied();
        let Some(parent) = parent.filter(|parent| self.chain.key(*parent) == reset) else {
            return;
        };
        if reset.0.get() >= slot || this.made >= Some(slot) || !machine.may_build(reset.0, Slot::new(slot)) {
            return;
        }
        this.made = Some(slot);
        // The two machines of a twin make different versions.
        let version = 2 * u8::from(host >= self.plan.validators.len());
        let draft = Draft {
            slot: Slot::new(slot),
            parent,
            leader: host,
            version,
            sound: true,
        };
        let is_split_fixed = self.validator(host).forks && !self.plan.second_version_to.is_empty();
        if is_split_fixed && self.recovery.is_none() {
            self.lead_with_fixed_split(draft);
            return;
        }

        let as_shreds = self.equivocating.contains(&self.hosts[host].validator);
        let may_equivocate = self.recovery.is_none() && (as_shreds || self.validator(host).forks);
        let second = may_equivocate && self.rng.gen_range(0..100) < FORKS_PERCENT;
        let first = self.build(draft);
        let other = second.then(|| {
            let older = self.chain[parent].parent;
            let parent = if self.rng.gen_bool(0.3) && older >= self.hosts[host].root {
                older
            } else {
                parent
            };
            let sound = self.rng.gen_bool(0.8);
            self.build(Draft {
                parent,
                version: version + 1,
                sound,
                ..draft
            })
        });
        if as_shreds && (second || self.validator(host).behavior == Some(ByzantineBehavior::Twin)) {
            std::iter::once(first)
                .chain(other)
                .for_each(|block| self.broadcast_shreds(block));
        }
        for to in (0..self.hosts.len()).filter(|to| *to != host) {
            let block = other.filter(|_| self.rng.gen_bool(0.5)).unwrap_or(first);
            if !self.engine.loses(host, to) {
                self.send(host, to, 1, Message::Blocks(vec![block]));
            }
        }
        self.receive(host, first);
    }

    /// Makes two valid versions of a block, and sends the second to the hosts that the scenario lists.
    fn lead_with_fixed_split(&mut self, draft: Draft) {
        let first = self.build(draft);
        let second = self.build(Draft {
            version: draft.version + 1,
            ..draft
        });

        for to in (0..self.hosts.len()).filter(|to| *to != draft.leader) {
            let gets_second = self.plan.second_version_to.contains(&to);
            let block = if gets_second { second } else { first };
            self.send(draft.leader, to, 1, Message::Blocks(vec![block]));
        }
        self.receive(draft.leader, first);
    }

    fn build(&mut self, draft: Draft) -> BlockId {
        let block = self.chain.make(draft, &self.hosts[draft.leader].received);
        let (slot, hash) = self.chain.key(block);
        self.checker
            .hear(|checker| checker.block(slot, hash, self.chain.key(draft.parent)));
        tracing::trace!(%slot, %hash, parent = ?self.chain.key(draft.parent), draft.leader, draft.sound, "block");
        self.outcome.blocks += 1;
        if let Some(writer) = &mut self.journal_writer {
            writer.record_block(self.engine.now(), block, &self.chain);
        }
        block
    }
}

impl Play for VotesWorld {
    type Machine = Consensus;
    type Event = Event;

    fn input_name(input: &Input) -> &'static str {
        crate::invariants::tower_input(input)
    }

    #[cfg(test)]
    fn before_input(&mut self, host: usize, input: &Input) {
        self.transcribe_input(host, input);
    }

    fn engine(&mut self) -> &mut Engine<Event> {
        &mut self.engine
    }

    fn machine(&mut self, host: usize) -> Option<&mut Consensus> {
        self.hosts[host].machine.as_mut()
    }

    /// Does nothing once a rule is broken.
    fn happen(&mut self, host: usize, event: Event) {
        match event {
            _ if self.checker.broken.is_some() || self.hosts[host].machine.is_none() => {}
            Event::Saved(id) => {
                self.hosts[host].disk = self.hosts[host].writing.take();
                self.input(host, Input::Saved { id });
            }
            Event::Message(from, _) if !self.reaches(from, host) => {}
            Event::Message(_, Message::Blocks(blocks)) => {
                blocks.into_iter().for_each(|block| self.receive(host, block));
            }
            Event::Message(_, Message::Shred(block)) => self.receive_shred(host, block),
            Event::Message(_, Message::Vote(cast_vote)) => {
                if host != cast_vote.voter
                    && host == self.plan.leader(self.slot())
                    && let Some(writer) = &mut self.journal_writer
                {
                    writer.record_vote(self.engine.now(), host, &self.hosts[host], &cast_vote);
                }
                self.receive_vote(host, &cast_vote);
            }
            Event::Message(from, Message::Heard) => self.receive_votes(from, host),
            Event::Message(_, Message::Proof(slot)) => self.prove(host, slot),
            Event::Message(from, Message::Has(slot)) => {
                let node = self.keys[self.hosts[from].validator].pubkey();
                self.input(host, Input::Announced { node, slot });
            }
        }
    }

    /// A Byzantine validator's reports are not checked.
    fn carry_out(&mut self, host: usize, effects: Vec<Effect>) {
        #[cfg(test)]
        self.transcribe_vote(host, &effects);
        if let Some(machine) = self.hosts[host].machine.as_ref().filter(|_| !effects.is_empty()) {
            self.coverage.see(host, machine);
        }
        for effect in effects {
            if let Some(writer) = &mut self.journal_writer {
                writer.record_effect(host, &effect, &self.chain);
            }
            match effect {
                Effect::Save { id, bytes } => {
                    let decision = self.hosts[host].machine.as_ref().and_then(Consensus::decision);
                    tracing::trace!(host, slot = self.slot(), ?decision, "votes");
                    self.hosts[host].writing = Some(bytes);
                    let after = Duration::from_millis(self.rng.gen_range(1..=self.plan.save_ms));
                    self.engine.push(after, host, Event::Saved(id));
                }
                Effect::Vote { vote, .. } => self.cast(host, vote),
                Effect::Root { slot } => self.root(host, slot),
                Effect::OtherVersion { slot, hash } => self.other_version(host, slot, hash),
                Effect::Confirmed { slot, hash } => {
                    self.pace.confirmed[host] = self.pace.confirmed[host].max(slot);
                    if self.is_honest(host) {
                        self.checker.hear(|checker| checker.confirmed(host, slot, hash));
                    }
                }
                Effect::Diverged(found) if self.is_honest(host) => {
                    let slot = found.slot;
                    self.checker.hear(|_| Err(Violation::FalseAlarm { node: host, slot }));
                }
                _ => {}
            }
        }
    }

    /// Sets no timer: machines do what is due when a slot begins.
    fn settle(&mut self, host: usize, effects: Vec<Effect>) {
        self.carry_out(host, effects);
    }
}
