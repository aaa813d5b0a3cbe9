//! A real Votor for every validator. Each sends its votes and certificates directly to all the others.

mod pending;

use crate::{
    blocks::{Stage, hash_of},
    calendar::{Calendar, Ms, NEVER, clock, deadline},
    cluster::key_of,
    links::{Packet, Traffic},
    outcome::percent,
    world::{Validators, World},
};
use pending::{Ballot, PendingVotes};
use solana_keypair::Keypair;
use std::{sync::Arc, time::Duration};
use sundog_types::{
    Machine as _, Slot,
    alpenglow::{self, BlockRef, Certificate, Claim, Member, Message, Rank, Ranks, Scheme, Signature, Vote},
};
use sundog_votor::{Config, Effect, EpochRanks, History, Input, Votor, window_of};

/// Votor takes only verified messages, so it never checks this.
const SIGNATURE: Signature = Signature([0; 192]);
/// A block ends this long before its slot does (protocol/alpenglow.md#time).
const HANDOVER_MS: Ms = 56;
const BITMAP_HEADER_BYTES: usize = 3;

/// Votes and certificates are named by their index, because millions of events are in flight.
#[derive(Clone, Copy)]
enum Event {
    Vote { rank: Rank, ballot: u32 },
    Certificate(u32),
    Saved(u32),
}

/// The leader window that a node is producing.
#[derive(Clone, Copy)]
struct Window {
    first: Slot,
    since: Ms,
    next: Slot,
}

struct Node {
    votor: Votor,
    rank: Rank,
    window: Option<Window>,
    pending: PendingVotes,
    /// The events of this millisecond. Handling them together keeps the Votor in the CPU's cache.
    inbox: Vec<Event>,
}

/// Every node relays every certificate, but only the first copy to reach a node has any effect.
struct Relayed {
    certificate: Certificate,
    first_arrivals: Vec<Ms>,
}

pub(crate) struct Votors {
    nodes: Vec<Node>,
    ranks: Arc<Ranks>,
    timeouts: Vec<Ms>,
    calendar: Calendar<(u16, Event)>,
    /// The distinct votes and certificates of the run, of which a slot has at most five each.
    ballots: Vec<Ballot>,
    certificates: Vec<Relayed>,
    tip: Slot,
    /// The stake that finalized a measured block, and the part of it that took the fast path.
    finalized_stake: u128,
    fast_stake: u128,
}

fn block_ref(slot: Slot) -> BlockRef {
    BlockRef {
        slot,
        id: hash_of(slot),
    }
}

/// A certificate's size includes a bit for every validator, since pending votes would have signed it too.
fn packet_of(message: &Message, nodes: usize) -> Packet {
    let mut bytes = message.encode(0).len();
    if let Message::Certificate(certificate) = message {
        bytes += (BITMAP_HEADER_BYTES + nodes.div_ceil(8)).saturating_sub(certificate.signers.encode().len());
    }
    Packet::new(Traffic::Votes, bytes)
}

impl Votors {
    pub(crate) fn new(world: &mut World<'_>) -> Self {
        let member = |(node, stake): (usize, &u64)| {
            let identity = key_of(node);
            let key = *alpenglow::Keypair::derive(&Keypair::new_from_array(identity.to_bytes())).key();
            Member {
                vote_account: identity,
                node: identity,
                stake: *stake,
                key,
            }
        };
        let ranks = Arc::new(Ranks::new(
            world.cluster.stakes.iter().enumerate().map(member).collect(),
        ));
        let mut votors = Self {
            nodes: Vec::new(),
            timeouts: vec![NEVER; world.cluster.nodes()],
            calendar: Calendar::new(),
            ranks: Arc::clone(&ranks),
            ballots: Vec::new(),
            certificates: Vec::new(),
            tip: Slot::ZERO,
            finalized_stake: 0,
            fast_stake: 0,
        };

        for node in 0..world.cluster.nodes() {
            let config = Config {
                identity: key_of(node),
                scheme: Scheme::StandIn,
                first_slot: Slot::ZERO,
            };
            let (votor, effects) = Votor::new(config, clock(0), block_ref(Slot::ZERO), History::default());
            let rank = ranks.of_node(&config.identity).expect("every validator is staked");
            votors.nodes.push(Node {
                votor,
                rank,
                window: None,
                pending: PendingVotes::default(),
                inbox: Vec::new(),
            });
            if world.cluster.online[node] {
                let slots = Slot::ZERO..Slot::new(u64::MAX);
                let slot_time = Duration::from_millis(world.plan.slot_ms.into());
                let epoch = EpochRanks {
                    slots,
                    ranks: Arc::clone(&ranks),
                    own: Some(rank),
                    slot_time,
                };
                votors.input(world, node, Input::Epoch(epoch));
                votors.input(world, node, Input::Start);
                votors.apply(world, node, effects);
            }
        }
        votors
    }

    pub(crate) fn fast_percent(&self) -> Option<f64> {
        percent(self.fast_stake, self.finalized_stake)
    }

    fn deliver(&mut self, world: &mut World<'_>, node: usize, event: Event) {
        let Node { votor, pending, .. } = &mut self.nodes[node];
        let input = match event {
            Event::Vote { rank, ballot } => return pending.add(ballot, rank, &self.ranks),
            Event::Certificate(index) => {
                let certificate = &self.certificates[index as usize].certificate;
                if votor.wants_certificate(certificate.claim).is_err() {
                    return;
                }
                Input::Certificate {
                    certificate: certificate.clone(),
                    relay: true,
                }
            }
            Event::Saved(id) => Input::Saved { id: id.into() },
        };
        self.input(world, node, input);
    }

    fn count_due_votes(&mut self, world: &mut World<'_>, node: usize) {
        loop {
            let Node { votor, pending, .. } = &mut self.nodes[node];
            let Some((vote, voters)) = pending.take_due(votor, &self.ballots, &self.ranks) else {
                return;
            };
            for rank in voters {
                self.input(
                    world,
                    node,
                    Input::Vote {
                        rank,
                        vote,
                        signature: SIGNATURE,
                    },
                );
            }
        }
    }

    /// Numbers a vote, and notes whether it disagrees with another one in its slot.
    fn ballot_of(&mut self, vote: Vote, world: &World<'_>) -> u32 {
        if let Some(index) = self.ballots.iter().rposition(|known| known.vote == vote) {
            return index as u32;
        }
        let mut is_contested = world.plan.exact_votes;
        for other in self.ballots.iter_mut().filter(|other| other.vote.slot() == vote.slot()) {
            if ![vote, other.vote].contains(&Vote::Finalize(vote.slot())) {
                (is_contested, other.is_contested) = (true, true);
            }
        }
        self.ballots.push(Ballot { vote, is_contested });
        self.ballots.len() as u32 - 1
    }

    fn input(&mut self, world: &mut World<'_>, node: usize, input: Input) {
        let mut effects = Vec::new();
        self.nodes[node].votor.handle(clock(world.now()), input, &mut effects);
        // Timers move only with a new certificate, which is always relayed.
        if !effects.is_empty() {
            self.apply(world, node, effects);
        }
    }

    fn apply(&mut self, world: &mut World<'_>, node: usize, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Sign(vote) => {
                    self.ballot_of(vote, world);
                    self.input(
                        world,
                        node,
                        Input::Signed {
                            vote,
                            signature: SIGNATURE,
                        },
                    );
                }
                Effect::Save { id, .. } => self
                    .calendar
                    .push(world.saved_at(node, id), (node as u16, Event::Saved(id as u32))),
                Effect::Send(message) => {
                    let packet = packet_of(&message, self.nodes.len());
                    match *message {
                        Message::Vote(vote, _) => self.send_vote(world, node, vote, packet),
                        Message::Certificate(certificate) => self.send_certificate(world, node, certificate, packet),
                    }
                }
                Effect::Ready { slot, .. } => {
                    let window = &mut self.nodes[node].window;
                    if world.leader(slot) == Some(node) && window.is_none_or(|window| window.first < slot) {
                        *window = Some(Window {
                            first: slot,
                            since: world.now(),
                            next: slot,
                        });
                    }
                    self.try_lead(world, node);
                }
                Effect::Finalized { block, fast } => {
                    world.finalize(node, block.slot);
                    if block.slot.get() <= world.plan.slots {
                        let stake = u128::from(world.cluster.stakes[node]);
                        self.finalized_stake += stake;
                        self.fast_stake += if fast { stake } else { 0 };
                    }
                }
                // Repair already fetches every block.
                Effect::Fetch(_) | Effect::Voted(_) => {}
            }
        }
        self.timeouts[node] = deadline(self.nodes[node].votor.poll_timeout());
    }

    fn send_vote(&mut self, world: &mut World<'_>, from: usize, vote: Vote, packet: Packet) {
        let event = Event::Vote {
            rank: self.nodes[from].rank,
            ballot: self.ballot_of(vote, world),
        };
        let slot = vote.slot();
        for to in world.cluster.online_nodes().filter(|to| *to != from) {
            if let Some(at) = world
                .links
                .send(from, to, packet)
                .filter(|_| slot > world.finalized[to])
            {
                self.calendar.push(at, (to as u16, event));
            }
        }
    }

    fn send_certificate(&mut self, world: &mut World<'_>, from: usize, certificate: Certificate, packet: Packet) {
        let claim = certificate.claim;
        if let Claim::Notarize(block) | Claim::FastFinalize(block) = claim {
            world.confirm(from, block.slot);
            self.tip = self.tip.max(block.slot);
        }

        let index = self
            .certificates
            .iter()
            .rposition(|known| known.certificate.claim == claim)
            .unwrap_or_else(|| {
                self.certificates.push(Relayed {
                    certificate,
                    first_arrivals: vec![NEVER; world.cluster.nodes()],
                });
                self.certificates.len() - 1
            });
        let first_arrivals = &mut self.certificates[index].first_arrivals;
        for to in world.cluster.online_nodes().filter(|to| *to != from) {
            if let Some(at) = world.links.send(from, to, packet).filter(|at| *at < first_arrivals[to]) {
                first_arrivals[to] = at;
                self.calendar.push(at, (to as u16, Event::Certificate(index as u32)));
            }
        }
    }

    /// Begins the next block of a node's window, once it has replayed the parent.
    fn try_lead(&mut self, world: &mut World<'_>, node: usize) {
        let Node {
            votor,
            window: Some(window),
            ..
        } = &mut self.nodes[node]
        else {
            return;
        };
        let slot = window.next;
        let is_over = slot >= window_of(window.first).end || votor.current() > slot;
        if is_over || votor.history().votes().any(|vote| vote == Vote::Skip(slot)) {
            return;
        }

        let is_replayed = |parent: &Slot| world.blocks.get(*parent).has(node, Stage::Replayed);
        let parent = if slot == window.first {
            votor.ready_parents(slot).map(|parent| parent.slot).find(is_replayed)
        } else {
            Some(slot.saturating_sub(1)).filter(is_replayed)
        };
        if let Some(parent) = parent {
            window.next = slot.next();
            let slots = (window.next.get() - window.first.get()) as Ms;
            // As in the validator, the handover takes at most 28% of a short slot.
            let handover_ms = HANDOVER_MS.min(world.plan.slot_ms * 7 / 25);
            world.begin_block(
                node,
                slot,
                parent,
                window.since + slots * world.plan.slot_ms - handover_ms,
            );
        }
    }
}

impl Validators for Votors {
    fn on_replayed(&mut self, world: &mut World<'_>, node: usize, slot: Slot) {
        let parent = block_ref(world.blocks.get(slot).parent);
        self.input(
            world,
            node,
            Input::Block {
                block: block_ref(slot),
                parent,
            },
        );
        self.count_due_votes(world, node);
        self.try_lead(world, node);
    }

    fn step(&mut self, world: &mut World<'_>) {
        while let Some(events) = self.calendar.take_due(world.now()) {
            for (node, event) in events {
                self.nodes[usize::from(node)].inbox.push(event);
            }
            for node in 0..self.nodes.len() {
                if self.nodes[node].inbox.is_empty() {
                    continue;
                }
                let mut inbox = std::mem::take(&mut self.nodes[node].inbox);
                inbox.drain(..).for_each(|event| self.deliver(world, node, event));
                self.nodes[node].inbox = inbox;
                self.count_due_votes(world, node);
            }
        }

        for node in 0..self.nodes.len() {
            if self.timeouts[node] <= world.now() {
                let mut effects = Vec::new();
                self.nodes[node].votor.handle_timeout(clock(world.now()), &mut effects);
                self.apply(world, node, effects);
                self.count_due_votes(world, node);
            }
        }
    }

    fn tip(&self) -> Slot {
        self.tip
    }
}
