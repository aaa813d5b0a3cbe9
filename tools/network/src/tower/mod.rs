//! A real Tower for every validator. Votes go to the next leaders and through gossip, and land in blocks.

mod gossip;
mod poh;
mod pools;

use crate::{
    blocks::hash_of,
    calendar::{Calendar, Ms, NEVER, clock, deadline},
    cluster::key_of,
    links::{Packet, Traffic},
    world::{Validators, World, epoch_stakes},
};
use gossip::PushGraph;
use poh::PohClock;
use pools::{Pool, new_account};
use std::{collections::BTreeMap, sync::Arc};
use sundog_tower::{Block, Consensus, ConsensusConfig, Effect, Input, RootFork, VoterState};
use sundog_types::{
    Machine as _, Pubkey, Signature, Slot,
    compact::CompactCollect,
    schedule::LEADER_WINDOW_SLOTS,
    sign::{Sign, SignRole},
    stakes::EpochStakes,
    vote::VoteOnWire,
};

/// A vote transaction with a full tower.
const VOTE: Packet = Packet::new(Traffic::Votes, 352);
/// A vote takes about 460 bytes as a gossip value, and `sundog sim gossip` measures 2.5 copies per node after pruning.
const GOSSIP_BYTES_PER_VOTE: u64 = 1_150;
/// A vote goes to the leaders that are this many slots ahead (protocol/tower.md#casting).
const LEADER_OFFSETS: [u64; 2] = [0, 2];

#[derive(Clone, Copy)]
enum Event {
    Vote { account: u16, slot: Slot },
    EpochSlots { account: u16, slot: Slot },
    Saved(u64),
}

struct Node {
    consensus: Consensus,
    poh: PohClock,
    next_block: Option<(Slot, Ms)>,
    pool: usize,
    last_voted: Slot,
    /// Whether its last vote was sent as its pool's.
    speaks_for_pool: bool,
}

pub(crate) struct Towers {
    nodes: Vec<Node>,
    /// By node: its next timeout or leader slot.
    wakes: Vec<Ms>,
    pools: Vec<Pool>,
    stakes: Arc<EpochStakes>,
    total_stake: u64,
    /// Each pool's vote account after each block.
    banks: BTreeMap<Slot, Vec<VoterState>>,
    gossip: PushGraph,
    calendar: Calendar<(u16, Event)>,
}

/// No tower file is ever read back, so none needs a signature.
struct NullSigner(usize);

impl Sign for NullSigner {
    fn identity(&self) -> Pubkey {
        key_of(self.0)
    }

    fn sign(&self, _: SignRole, _: &[u8]) -> Signature {
        Signature::default()
    }
}

impl Towers {
    pub(crate) fn new(world: &World<'_>) -> Self {
        let cluster = world.cluster;
        let (pools, pool_of) = pools::assign(cluster, world.plan.pools_votes(cluster.nodes()));
        let stakes = Arc::new(epoch_stakes(
            pools.iter().map(|pool| (pool.account, pool.stake)).collect(),
        ));

        let mut nodes = Vec::new();
        for (node, pool) in pool_of.into_iter().enumerate() {
            let genesis = RootFork::new((Slot::ZERO, hash_of(Slot::ZERO)), [Slot::ZERO]);
            let signer = Arc::new(NullSigner(node));
            let mut consensus = Consensus::new(ConsensusConfig::default(), Some(key_of(node)), genesis, None, signer);
            consensus.handle(
                clock(0),
                Input::Epoch {
                    first: Slot::ZERO,
                    stakes: Arc::clone(&stakes),
                },
                &mut Vec::new(),
            );
            let poh = PohClock::default();
            let next_block = poh.next_block(node, world);
            nodes.push(Node {
                consensus,
                poh,
                next_block,
                pool,
                last_voted: Slot::ZERO,
                speaks_for_pool: false,
            });
        }

        let accounts = pools.iter().map(|pool| new_account(pool.account, pool.stake)).collect();
        Self {
            nodes,
            wakes: cluster
                .online
                .iter()
                .map(|online| if *online { 0 } else { NEVER })
                .collect(),
            pools,
            stakes,
            total_stake: cluster.total_stake(),
            banks: [(Slot::ZERO, accounts)].into_iter().collect_map(),
            gossip: PushGraph::new(cluster, world.plan.seed),
            calendar: Calendar::new(),
        }
    }

    fn input(&mut self, world: &mut World<'_>, node: usize, input: Input) {
        let mut effects = Vec::new();
        self.nodes[node]
            .consensus
            .handle(clock(world.now()), input, &mut effects);
        self.apply(world, node, effects);
    }

    fn apply(&mut self, world: &mut World<'_>, node: usize, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Save { id, .. } => self
                    .calendar
                    .push(world.saved_at(node, id), (node as u16, Event::Saved(id))),
                Effect::Vote { vote, last_slot, .. } => self.send_vote(world, node, vote, last_slot),
                Effect::Reset { slot } => {
                    let Node { poh, next_block, .. } = &mut self.nodes[node];
                    (poh.parent, poh.reset_at) = (slot, world.now());
                    *next_block = poh.next_block(node, world);
                }
                Effect::Confirmed { slot, .. } => world.confirm(node, slot),
                Effect::Finalized { slot } => world.finalize(node, slot),
                _ => {}
            }
        }
        let Node {
            consensus, next_block, ..
        } = &self.nodes[node];
        self.wakes[node] = deadline(consensus.poll_timeout()).min(next_block.map_or(NEVER, |(_, begins)| begins));
    }

    fn send_vote(&mut self, world: &mut World<'_>, from: usize, vote: VoteOnWire, slot: Slot) {
        let node = &mut self.nodes[from];
        let pool = &mut self.pools[node.pool];
        // A refreshed vote must not count twice.
        if std::mem::replace(&mut node.last_voted, slot) != slot {
            node.speaks_for_pool = pool.count(slot, world.cluster.stakes[from]);
        }

        world.links.charge_everyone(Traffic::Votes, GOSSIP_BYTES_PER_VOTE);
        let current = node.poh.current_slot(world);
        let direct = LEADER_OFFSETS.map(|offset| {
            let leader = world
                .leader(current.saturating_add(offset))
                .filter(|leader| *leader != from)?;
            Some((leader, world.links.send(from, leader, VOTE)?))
        });
        if !node.speaks_for_pool {
            return;
        }

        let mut arrivals = self.gossip.spread(from, &mut world.links);
        for (leader, at) in direct.into_iter().flatten() {
            arrivals[leader] = arrivals[leader].min(at);
        }
        for (to, at) in arrivals.iter().enumerate().filter(|(_, at)| **at != NEVER) {
            self.calendar.push(
                *at,
                (
                    to as u16,
                    Event::Vote {
                        account: pool.account as u16,
                        slot,
                    },
                ),
            );
        }
        pool.record(slot, vote, arrivals);
    }

    fn wake(&mut self, world: &mut World<'_>, node: usize) {
        let Node {
            consensus,
            poh,
            next_block,
            ..
        } = &mut self.nodes[node];
        if let Some((slot, begins)) = next_block.filter(|(_, begins)| *begins <= world.now()) {
            poh.led = slot;
            poh.is_producing = consensus.may_build(poh.parent, slot);
            if poh.is_producing {
                world.begin_block(node, slot, poh.parent, begins + world.plan.slot_ms);
            }
            *next_block = poh.next_block(node, world);
        }

        let mut effects = Vec::new();
        consensus.handle_timeout(clock(world.now()), &mut effects);
        self.apply(world, node, effects);
    }

    /// Fixes the votes in a block that its leader has just finished.
    fn freeze(&mut self, world: &World<'_>, slot: Slot) {
        let block = world.blocks.get(slot);
        let mut accounts = self.banks[&block.parent].clone();
        for (pool, account) in self.pools.iter().zip(&mut accounts) {
            pool.land(account, slot, world);
        }
        self.banks.insert(slot, accounts);

        // A node with poor peers would otherwise be late under every leader, which no interval over leaders could show.
        let is_new_window = slot.get() / LEADER_WINDOW_SLOTS != block.parent.get() / LEADER_WINDOW_SLOTS;
        if world.plan.stratified_leaders && is_new_window {
            self.gossip = PushGraph::new(world.cluster, world.plan.seed ^ slot.get() << 32);
        }

        let Node { poh, next_block, .. } = &mut self.nodes[block.leader];
        poh.is_producing = false;
        *next_block = poh.next_block(block.leader, world);
    }
}

impl Validators for Towers {
    fn on_replayed(&mut self, world: &mut World<'_>, node: usize, slot: Slot) {
        let (parent, leader) = (world.blocks.get(slot).parent, world.blocks.get(slot).leader);
        if node == leader {
            self.freeze(world, slot);
        }

        let pool = &self.pools[self.nodes[node].pool];
        if node == pool.largest_member
            && let Some(at) = world.links.hop(node, leader, world.now())
        {
            self.calendar.push(
                at,
                (
                    leader as u16,
                    Event::EpochSlots {
                        account: pool.account as u16,
                        slot,
                    },
                ),
            );
        }

        // A Tower votes only if its own account exists, even when a pool holds its stake.
        let own = (pool.account != node).then(|| new_account(node, 0));
        let block = Block {
            slot,
            parent,
            parent_hash: hash_of(parent),
            hash: hash_of(slot),
            block_id: hash_of(slot),
            leader: key_of(leader),
            mine: node == leader,
            is_hot_spare: false,
            votes: self.banks[&slot].iter().cloned().chain(own).collect(),
            total_stake: self.total_stake,
            epoch_stakes: Arc::clone(&self.stakes),
        };
        self.input(world, node, Input::Frozen(block));
    }

    fn step(&mut self, world: &mut World<'_>) {
        while let Some(mut events) = self.calendar.take_due(world.now()) {
            // Handling a node's events together keeps its Tower in the CPU's cache.
            events.sort_by_key(|(node, _)| *node);
            for (node, event) in events {
                let input = match event {
                    Event::Vote { account, slot } => {
                        let hash = hash_of(slot);
                        Input::VoteSeen {
                            vote_account: key_of(account.into()),
                            slot,
                            hash,
                            block_id: hash,
                        }
                    }
                    Event::EpochSlots { account, slot } => Input::Announced {
                        node: key_of(account.into()),
                        slot,
                    },
                    Event::Saved(id) => Input::Saved { id },
                };
                self.input(world, node.into(), input);
            }
        }

        for node in 0..self.nodes.len() {
            if self.wakes[node] <= world.now() {
                self.wake(world, node);
            }
        }
    }

    /// The heaviest fork, according to the largest validator with the highest root.
    fn tip(&self) -> Slot {
        let furthest = self
            .nodes
            .iter()
            .rev()
            .max_by_key(|node| (node.consensus.root(), node.last_voted > Slot::ZERO));
        furthest.map_or(Slot::ZERO, |node| node.consensus.fork_choice().best_overall().0)
    }
}
