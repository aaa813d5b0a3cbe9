//! A cluster of Votors. Blocks are only names with parents, and a block brings its ancestors along.

use super::{Checker, checker::blocking_slot};
use crate::{
    Network, Play,
    engine::Engine,
    participants::START,
    votes::{Violation, VotesOutcome, checker::HaltCause},
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_keypair::Keypair;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock},
    time::Duration,
};
use sundog_faults::{Act, FaultCommand, Flow};
use sundog_scenario::{Consensus, RECOVERS, Scenario};
use sundog_types::{
    Effects, Hash, Now, Pubkey, Slot,
    alpenglow::{self, BlockRef, Claim, Key, Member, Message, Ranks, Scheme, Signature},
    compact::{CompactCollect, CompactSort},
};
use sundog_votor::{Config, Effect, EpochRanks, History, Input, Votor, window_of};

/// Votor takes only verified messages, so nobody signs here.
pub(super) const SIGNATURE: Signature = Signature([0; 192]);
/// After the faults, every node that runs must finalize a new block within this many slots. That leaves room for a
/// round of faulty leaders on a lossy network.
const RECOVERY_SLOTS: u32 = 300;
const FETCH_EVERY: Duration = Duration::from_millis(150);
/// With instant slots, how often a leader checks whether it can end its block early.
const HURRY_EVERY: Duration = Duration::from_millis(10);
/// With instant slots, the share of blocks that have a reason to end early.
const HURRIED_SHARE: f64 = 0.8;

/// A key for each of the most nodes that a scenario has. Deriving them would be most of a run's work.
static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    (0..200)
        .map(|node| *alpenglow::Keypair::derive(&Keypair::new_from_array([node; 32])).key())
        .collect()
});

pub(super) enum Event {
    Message(usize, Box<Message>),
    Block(BlockRef),
    /// Asks the reachable nodes for a block.
    Fetch(BlockRef),
    /// A leader's block is due.
    Lead {
        slot: Slot,
        parent: BlockRef,
    },
    /// A leader's block ends once its parent is final, or at the usual time.
    Hurry {
        slot: Slot,
        parent: BlockRef,
        due: Now,
    },
    Signed(alpenglow::Vote),
    Saved(u64, Vec<u8>),
}

#[derive(Default)]
pub(super) struct Host {
    votor: Option<Votor>,
    file: Option<Vec<u8>>,
    /// The blocks in its ledger.
    held: BTreeSet<BlockRef>,
    /// The final block on its disk, which trails the latest one.
    root: BlockRef,
    led: Slot,
    fetching: BTreeSet<BlockRef>,
    /// The certificates that it has sent or received since its start.
    certified: BTreeSet<Claim>,
    pub(super) equivocated_slots: BTreeSet<Slot>,
}

pub(super) struct World {
    engine: Engine<Event>,
    pub(super) rng: ChaCha8Rng,
    pub(super) hosts: Vec<Host>,
    pub(super) parents: BTreeMap<BlockRef, BlockRef>,
    ranks: Arc<Ranks>,
    pub(super) plan: Consensus,
    slot: Duration,
    ends_blocks_early: bool,
    faults: sundog_faults::Network,
    checker: Checker,
    outcome: VotesOutcome,
}

fn identity(node: usize) -> Pubkey {
    Pubkey::new_from_array([node as u8; 32])
}

/// Plays a scenario that has a `[consensus]` table. The nodes under `equivocate` are Byzantine.
#[must_use]
pub fn play(scenario: &Scenario) -> VotesOutcome {
    let mut world = World::new(scenario);
    let mut changes = Vec::new();
    for step in &scenario.steps {
        let Some(command) = step.verb() else { continue };
        let at = step.at.map_or(0, |at| u64::from(at.0));
        changes.push((at, true, command));
        changes.extend(step.span.map(|span| (at + span.slots(world.slot), false, command)));
    }
    changes.compact_sort_by_key(|(at, begins, _)| (*at, *begins));
    let mut changes = changes.into_iter().peekable();
    while changes.peek().is_some() || world.outcome.slots < scenario.slots.unwrap_or_default().into() {
        // Faults strike at any moment of a slot, also between a vote and its save.
        let moment = world.slot.mul_f64(world.rng.r#gen());
        world.run_for(moment);
        while let Some((_, begins, command)) = changes.next_if(|(at, ..)| *at <= world.outcome.slots) {
            world.change(command, begins);
        }
        world.run_for(world.slot - moment);
        if world.outcome.violation.is_some() {
            return world.finish();
        }
        world.outcome.slots += 1;
    }
    world.recover();
    world.finish()
}

impl World {
    fn new(scenario: &Scenario) -> Self {
        let stakes = &scenario.cluster.stakes;
        let plan = scenario.consensus.clone().unwrap_or_default();
        let member = |(node, stake): (usize, &u64)| Member {
            vote_account: identity(node),
            node: identity(node),
            stake: *stake,
            key: KEYS[node],
        };
        let mut checker = Checker::new(stakes, Slot::ZERO);
        plan.equivocate
            .iter()
            .for_each(|byzantine| checker.distrust(*byzantine));
        let byzantine_stake = plan.equivocate.iter().map(|byzantine| stakes[*byzantine]).sum();
        let mut world = Self {
            engine: Engine::new(START, scenario.sim.seed, Network::of(&scenario.sim), Duration::ZERO),
            rng: ChaCha8Rng::seed_from_u64(scenario.sim.seed),
            hosts: stakes
                .iter()
                .map(|_| Host {
                    held: [BlockRef::default()].into(),
                    ..Host::default()
                })
                .collect(),
            parents: BTreeMap::new(),
            ranks: Arc::new(Ranks::new(stakes.iter().enumerate().map(member).collect())),
            plan,
            slot: scenario.slot(),
            ends_blocks_early: scenario.cluster.instant,
            faults: sundog_faults::Network::default(),
            checker,
            outcome: VotesOutcome {
                seed: scenario.sim.seed,
                stakes: stakes.clone(),
                lying: byzantine_stake,
                ..VotesOutcome::default()
            },
        };
        (0..stakes.len()).for_each(|host| world.start(host));
        world
    }

    fn change(&mut self, command: &FaultCommand, begins: bool) {
        match (command, begins) {
            (FaultCommand::Act(host, Act::Restart { .. }), _) | (FaultCommand::Act(host, _), false) => {
                self.start(*host)
            }
            (FaultCommand::Act(host, _), true) => {
                self.outcome.crashes += u64::from(self.hosts[*host].votor.take().is_some());
                self.engine.forget(*host);
            }
            (_, true) => self
                .faults
                .apply(command, self.hosts.len())
                .expect("the scenario was checked"),
            (_, false) => self.faults.undo(command, self.hosts.len()),
        }
    }

    fn start(&mut self, number: usize) {
        let is_byzantine = self.is_byzantine(number);
        let host = &mut self.hosts[number];
        if host.votor.is_some() {
            return;
        }
        let me = identity(number);
        let history = host
            .file
            .as_ref()
            .map(|file| History::decode(file, &me).expect("the node wrote it"));
        let config = Config {
            identity: me,
            scheme: Scheme::StandIn,
            first_slot: Slot::ZERO,
        };
        let (votor, effects) = Votor::new(config, self.engine.now(), host.root, history.unwrap_or_default());
        host.votor = Some(votor);
        host.fetching.clear();
        host.certified.clear();
        let replayed: Vec<BlockRef> = host
            .held
            .iter()
            .filter(|block| block.slot > host.root.slot)
            .copied()
            .collect();
        let own = self.ranks.of_node(&me).filter(|_| !is_byzantine);
        let slots = Slot::ZERO..Slot::new(u64::MAX);
        self.input(
            number,
            Input::Epoch(EpochRanks {
                slots,
                ranks: Arc::clone(&self.ranks),
                own,
                slot_time: self.slot,
            }),
        );
        self.settle(number, effects);
        replayed.into_iter().for_each(|block| {
            self.input(
                number,
                Input::Block {
                    block,
                    parent: self.parents[&block],
                },
            )
        });
        self.input(number, Input::Start);
    }

    /// Heals the network, and waits for every correct node that runs.
    fn recover(&mut self) {
        self.faults = sundog_faults::Network::default();
        let newest = self.parents.keys().next_back().map_or(Slot::ZERO, |block| block.slot);
        let correct: Vec<usize> = (0..self.hosts.len())
            .filter(|host| self.hosts[*host].votor.is_some() && !self.is_byzantine(*host))
            .collect();
        let began = self.engine.now();
        let has_recovered = |world: &Self| correct.iter().all(|host| world.finalized(*host) > newest);
        let done = self.run_looking(self.slot * RECOVERY_SLOTS, self.slot, |world| {
            has_recovered(world) || world.outcome.violation.is_some()
        });
        let passed = self.engine.now().since(began).div_duration_f64(self.slot) as u64;
        self.outcome.slots += passed;
        self.outcome.allowed = Some(RECOVERY_SLOTS.into());
        self.outcome.recovered_in = done.then_some(passed);
        let online: u64 = correct.iter().map(|host| self.outcome.stakes[*host]).sum();

        let finalized = correct
            .iter()
            .map(|host| self.finalized(*host))
            .max()
            .unwrap_or_default();
        let held = correct
            .iter()
            .flat_map(|host| &self.hosts[*host].certified)
            .copied()
            .collect_set();
        let blocking = blocking_slot(finalized, &held);
        if !done && self.outcome.standstill.is_none() && self.checker.is_deadlocked_with(blocking, &correct, &held) {
            // The one halt that the protocol permits. It must end when the offline stake returns.
            self.outcome.standstill = Some(HaltCause::Deadlock);
            self.outcome.late = true;
            (0..self.hosts.len()).for_each(|host| self.start(host));
            self.recover();
        } else if !done && self.ranks.reaches(online, alpenglow::CERTIFICATE_PERCENT) {
            let why = format!(
                "the cluster halted at slot {blocking}: no block after slot {newest} was finalized everywhere in \
                 {RECOVERY_SLOTS} slots"
            );
            self.checker.log_votes_around(blocking);
            tracing::debug!(?correct, stakes = ?self.outcome.stakes, liars = ?self.plan.equivocate, "online at the halt");
            self.run_check(|_| Err(Violation::Alpenglow { rule: RECOVERS, why }));
        }
    }

    fn finalized(&self, host: usize) -> Slot {
        self.hosts[host]
            .votor
            .as_ref()
            .map_or(self.hosts[host].root.slot, |votor| votor.finalized().slot)
    }

    fn finish(self) -> VotesOutcome {
        let roots = (0..self.hosts.len()).map(|host| self.finalized(host).get()).collect();
        let history = u64::from_le_bytes(
            *self
                .engine
                .history()
                .to_bytes()
                .first_chunk()
                .expect("a hash is longer"),
        );
        VotesOutcome {
            roots,
            history,
            blocks: self.parents.len() as u64,
            ..self.outcome
        }
    }

    fn is_byzantine(&self, host: usize) -> bool {
        self.plan.equivocate.contains(&host)
    }

    pub(super) fn run_check(&mut self, check: impl FnOnce(&mut Checker) -> Result<(), Violation>) {
        if self.outcome.violation.is_none() {
            self.outcome.violation = check(&mut self.checker).err();
        }
    }

    fn reaches(&self, from: usize, to: usize) -> bool {
        let is_cut = self
            .faults
            .treatment(from, to, Flow::Votes)
            .is_some_and(|link_faults| link_faults.block);
        self.hosts[from].votor.is_some() && self.hosts[to].votor.is_some() && !is_cut
    }

    pub(super) fn send(&mut self, from: usize, to: usize, late: Duration, event: Event) {
        if self.reaches(from, to) {
            self.engine.send_late(late, from, to, event);
        }
    }

    pub(super) fn make_block(&mut self, slot: Slot, parent: BlockRef) -> BlockRef {
        let block = BlockRef {
            slot,
            id: Hash::new_from_array(self.rng.r#gen()),
        };
        self.parents.insert(block, parent);
        self.checker.block(block, parent);
        block
    }

    fn replay(&mut self, host: usize, block: BlockRef) {
        let chain = std::iter::successors(Some(block), |block| self.parents.get(block).copied());
        let new: Vec<BlockRef> = chain
            .take_while(|block| !self.hosts[host].held.contains(block))
            .collect();
        for block in new.into_iter().rev() {
            self.hosts[host].held.insert(block);
            self.input(
                host,
                Input::Block {
                    block,
                    parent: self.parents[&block],
                },
            );
        }
    }

    fn fetch(&mut self, host: usize, block: BlockRef) {
        let is_needed = !self.hosts[host].held.contains(&block) && block.slot >= self.finalized(host);
        if !is_needed {
            self.hosts[host].fetching.remove(&block);
            return;
        }
        let has_it = |peer: &usize| !self.is_byzantine(*peer) && self.hosts[*peer].held.contains(&block);
        if let Some(peer) = (0..self.hosts.len())
            .filter(has_it)
            .find(|peer| self.reaches(host, *peer))
        {
            self.send(peer, host, Duration::ZERO, Event::Block(block));
        }
        self.engine.push(FETCH_EVERY, host, Event::Fetch(block));
    }

    fn want(&mut self, host: usize, block: BlockRef) {
        if !self.hosts[host].held.contains(&block) && self.hosts[host].fetching.insert(block) {
            self.fetch(host, block);
        }
    }

    fn lead(&mut self, host: usize, slot: Slot, parent: BlockRef) {
        let block = if self.is_byzantine(host) {
            self.equivocate(host, slot, parent)
        } else if self.hosts[host].held.contains(&parent) {
            let block = self.make_block(slot, parent);
            (0..self.hosts.len()).for_each(|to| self.send(host, to, Duration::ZERO, Event::Block(block)));
            self.replay(host, block);
            block
        } else {
            return;
        };
        if slot.next() < window_of(slot).end {
            self.begin_block(host, slot.next(), block, self.slot);
        }
    }

    fn begin_block(&mut self, host: usize, slot: Slot, parent: BlockRef, takes: Duration) {
        if self.ends_blocks_early && self.rng.gen_bool(HURRIED_SHARE) {
            let due = self.engine.now().after(takes);
            self.engine.push(HURRY_EVERY, host, Event::Hurry { slot, parent, due });
        } else {
            self.engine.push(takes, host, Event::Lead { slot, parent });
        }
    }

    fn broadcast(&mut self, host: usize, message: &Message) {
        self.run_check(|checker| match message {
            Message::Vote(vote, _) => checker.vote(host, *vote),
            Message::Certificate(certificate) => checker.certificate(host, certificate.claim),
        });
        if let Message::Certificate(certificate) = message {
            self.hosts[host].certified.insert(certificate.claim);
        }
        for to in (0..self.hosts.len()).filter(|to| *to != host) {
            if !self.is_byzantine(host) || self.rng.gen_bool(0.3) {
                self.send(
                    host,
                    to,
                    Duration::ZERO,
                    Event::Message(host, Box::new(message.clone())),
                );
            }
        }
    }

    fn receive(&mut self, host: usize, from: usize, message: Message) {
        self.engine
            .add_to_history([host as u64, from as u64, message.slot().get()], &[]);
        match message {
            Message::Vote(vote, signature) => {
                let rank = self.ranks.of_node(&identity(from)).expect("every node has stake");
                self.input(host, Input::Vote { rank, vote, signature });
                if let alpenglow::Vote::Notarize(block) = vote {
                    self.want(host, block);
                }
                if self.is_byzantine(host) {
                    self.cast_conflicting_votes(host, vote.slot());
                }
            }
            Message::Certificate(certificate) => {
                self.hosts[host].certified.insert(certificate.claim);
                self.input(
                    host,
                    Input::Certificate {
                        certificate,
                        relay: true,
                    },
                );
            }
        }
    }
}

impl Play for World {
    type Machine = Votor;
    type Event = Event;

    fn input_name(input: &Input) -> &'static str {
        crate::invariants::votor_input(input)
    }

    fn engine(&mut self) -> &mut Engine<Event> {
        &mut self.engine
    }

    fn machine(&mut self, host: usize) -> Option<&mut Votor> {
        self.hosts[host].votor.as_mut()
    }

    fn happen(&mut self, host: usize, event: Event) {
        match event {
            Event::Message(from, message) => self.receive(host, from, *message),
            Event::Block(block) => self.replay(host, block),
            Event::Fetch(block) => self.fetch(host, block),
            Event::Lead { slot, parent } => self.lead(host, slot, parent),
            Event::Hurry { slot, parent, due } => {
                let is_ready = self.finalized(host) >= parent.slot && self.hosts[host].held.contains(&parent);
                if is_ready || self.engine.now().reached(due) {
                    self.lead(host, slot, parent);
                } else {
                    self.engine.push(HURRY_EVERY, host, event);
                }
            }
            Event::Signed(vote) => self.input(
                host,
                Input::Signed {
                    vote,
                    signature: SIGNATURE,
                },
            ),
            Event::Saved(id, bytes) => {
                self.hosts[host].file = Some(bytes);
                self.input(host, Input::Saved { id });
            }
        }
    }

    fn carry_out(&mut self, host: usize, effects: Effects<Effect>) {
        for effect in effects {
            match effect {
                Effect::Sign(vote) => self.engine.push(Duration::from_micros(500), host, Event::Signed(vote)),
                Effect::Save { id, bytes } => {
                    let took = Duration::from_millis(self.rng.gen_range(0..=self.plan.disk_ms).into());
                    self.engine.push(took, host, Event::Saved(id, bytes));
                }
                Effect::Send(message) => self.broadcast(host, &message),
                Effect::Voted(_) => self.outcome.votes += 1,
                Effect::Ready { slot, parent } => {
                    self.want(host, parent);
                    let leader = self.plan.leaders[slot.get() as usize / 4 % self.plan.leaders.len()];
                    if leader == host && slot > self.hosts[host].led {
                        self.hosts[host].led = slot;
                        self.begin_block(host, slot, parent, self.slot * 6 / 7);
                    }
                }
                Effect::Finalized { block, .. } => {
                    self.run_check(|checker| checker.finalized(host, block));
                    self.want(host, block);
                    if self.hosts[host].held.contains(&block) && self.rng.gen_bool(0.3) {
                        self.hosts[host].root = block;
                    }
                }
                Effect::Fetch(block) => self.want(host, block),
            }
        }
    }
}
