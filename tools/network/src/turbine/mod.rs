//! Carries every shred down its tree, and models erasure recovery and repair.

mod trees;

use crate::{
    Cluster, Plan,
    calendar::{Calendar, Ms},
    links::{Links, Packet, Traffic},
};
use rand::distributions::{Distribution as _, WeightedIndex};
use std::ops::Range;
use sundog_types::{Slot, shred::variant::CODE_SHRED_SIZE};
use trees::{Tree, Trees};

const SHRED: Packet = Packet::new(Traffic::Turbine, CODE_SHRED_SIZE);
const REPAIR_REQUEST: Packet = Packet::new(Traffic::Repair, 160);
const REPAIR_RESPONSE: Packet = Packet::new(Traffic::Repair, CODE_SHRED_SIZE);
/// As in the validator, repair begins this long after a shred was due, and the pause between tries doubles three times.
const REPAIR_AFTER_MS: Ms = 250;
const REPAIR_PAUSE_MS: Ms = 150;
const REPAIR_DOUBLINGS_MAX: u8 = 3;
/// An FEC set is dropped this long after it was sent, which bounds memory and repair on a hopeless network.
const SET_LIFETIME_MS: Ms = 16_000;
/// The bitmap of a node that has recovered a set.
const COMPLETE: u128 = u128::MAX;

/// Something that happens to an FEC set.
#[derive(Clone, Copy)]
enum Event {
    Broadcast,
    Shred { node: u16, shred: u8 },
    StartRepair,
    Repair { node: u16, doublings: u8 },
    Request { node: u16, peer: u16, shred: u8 },
    Response { node: u16, shred: u8 },
    Expire,
}

struct FecSet {
    id: u32,
    slot: Slot,
    index: u32,
    leader: usize,
    /// The leader of the next window, which gets a copy of every shred, unless it is the same.
    next_leader: Option<usize>,
    /// By shred.
    trees: Vec<Tree>,
    /// By node: a bitmap of the shreds that it has.
    held: Vec<u128>,
    /// By node: a bitmap of the shreds in whose trees it has children. Most nodes are leaves, and need no lookup.
    relays: Vec<u128>,
    /// By node: how many more shreds it needs.
    needed: Vec<u8>,
    repaired: Vec<bool>,
    /// The online nodes that still lack the set.
    incomplete: usize,
}

/// A node has all the data of an FEC set.
pub(crate) struct Completion {
    pub(crate) slot: Slot,
    pub(crate) node: usize,
    pub(crate) repaired: bool,
}

pub(crate) struct Turbine {
    plan: Plan,
    trees: Trees,
    nodes: usize,
    online: Vec<usize>,
    repair_peers: WeightedIndex<u64>,
    /// By ID. A set is dropped once every node has it.
    sets: Vec<Option<Box<FecSet>>>,
    calendar: Calendar<(u32, Event)>,
    completions: Vec<Completion>,
}

impl Turbine {
    pub(crate) fn new(plan: &Plan, cluster: &Cluster) -> Self {
        let stakes = cluster.online_nodes().map(|node| cluster.stakes[node]);
        Self {
            plan: *plan,
            trees: Trees::new(plan, cluster),
            nodes: cluster.nodes(),
            online: cluster.online_nodes().collect(),
            repair_peers: WeightedIndex::new(stakes).expect("a validator is online"),
            sets: Vec::new(),
            calendar: Calendar::new(),
            completions: Vec::new(),
        }
    }

    /// Has a leader send a block's FEC sets at an even pace, the last one at the end of `time`.
    pub(crate) fn produce(&mut self, slot: Slot, leader: usize, next_leader: Option<usize>, time: Range<Ms>) {
        let Range { start: now, end: ends } = time;
        let count = self.plan.sets();
        for index in 0..count {
            let id = self.sets.len() as u32;
            self.calendar
                .push(now + (ends - now) * (index + 1) / count, (id, Event::Broadcast));
            self.sets.push(Some(Box::new(FecSet {
                id,
                slot,
                index,
                leader,
                next_leader: next_leader.filter(|next| *next != leader),
                trees: Vec::new(),
                held: vec![0; self.nodes],
                relays: vec![0; self.nodes],
                needed: vec![self.plan.erasure.data; self.nodes],
                repaired: vec![false; self.nodes],
                incomplete: self.online.len(),
            })));
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.sets.iter().rev().all(Option::is_none)
    }

    /// Delivers the packets that are due, and returns the sets that they completed.
    pub(crate) fn step(&mut self, links: &mut Links) -> Vec<Completion> {
        while let Some(events) = self.calendar.take_due(links.now) {
            for (id, event) in events {
                let Some(mut set) = self.sets[id as usize].take() else {
                    continue;
                };
                self.handle(&mut set, event, links);
                if set.incomplete > 0 {
                    self.sets[id as usize] = Some(set);
                }
            }
        }
        std::mem::take(&mut self.completions)
    }

    fn handle(&mut self, set: &mut FecSet, event: Event, links: &mut Links) {
        match event {
            Event::Broadcast => self.broadcast(set, links),
            Event::Shred { node, shred } | Event::Response { node, shred } if set.has(node.into(), shred) => {}
            Event::Shred { node, shred } => {
                self.retransmit(set, node.into(), 1 << shred, links);
                self.insert(set, node.into(), shred, links);
            }
            Event::Response { node, shred } => {
                let node = usize::from(node);
                set.repaired[node] |= set.needed[node] > 0;
                self.insert(set, node, shred, links);
            }
            Event::StartRepair => {
                for &node in self.online.iter().filter(|node| set.needed[**node] > 0) {
                    let at = links.now + links.one_way_ms(set.leader, node);
                    self.calendar.push(
                        at,
                        (
                            set.id,
                            Event::Repair {
                                node: node as u16,
                                doublings: 0,
                            },
                        ),
                    );
                }
            }
            Event::Repair { node, doublings } => self.request_missing(set, node, doublings, links),
            Event::Request { node, peer, shred } => {
                let peer = usize::from(peer);
                if (set.needed[peer] == 0 || set.has(peer, shred))
                    && let Some(at) = links.send(peer, node.into(), REPAIR_RESPONSE)
                {
                    self.calendar.push(at, (set.id, Event::Response { node, shred }));
                }
            }
            Event::Expire => set.incomplete = 0,
        }
    }

    fn broadcast(&mut self, set: &mut FecSet, links: &mut Links) {
        for shred in 0..self.plan.erasure.total() {
            let tree = self
                .trees
                .draw(set.leader, &self.trees.shred_id(set.slot, set.index, shred));
            for node in set
                .next_leader
                .filter(|next| *next != tree.root())
                .into_iter()
                .chain([tree.root()])
            {
                if let Some(at) = links.send(set.leader, node, SHRED) {
                    self.calendar.push(
                        at,
                        (
                            set.id,
                            Event::Shred {
                                node: node as u16,
                                shred,
                            },
                        ),
                    );
                }
            }
            for relay in tree.relays() {
                set.relays[relay] |= 1 << shred;
            }
            set.trees.push(tree);
        }

        set.needed[set.leader] = 0;
        self.completions.push(Completion {
            slot: set.slot,
            node: set.leader,
            repaired: false,
        });
        set.finish(set.leader);
        if self.plan.repair {
            self.calendar
                .push(links.now + REPAIR_AFTER_MS, (set.id, Event::StartRepair));
        }
        self.calendar.push(links.now + SET_LIFETIME_MS, (set.id, Event::Expire));
    }

    /// Sends each shred of a bitmap to the node's children in that shred's tree.
    #[inline]
    fn retransmit(&mut self, set: &FecSet, node: usize, mut shreds: u128, links: &mut Links) {
        shreds &= set.relays[node];
        while shreds != 0 {
            let shred = shreds.trailing_zeros() as u8;
            shreds &= shreds - 1;
            for child in self.trees.children(&set.trees[usize::from(shred)], node) {
                if let Some(at) = links.send(node, child, SHRED).filter(|_| set.held[child] != COMPLETE) {
                    self.calendar.push(
                        at,
                        (
                            set.id,
                            Event::Shred {
                                node: child as u16,
                                shred,
                            },
                        ),
                    );
                }
            }
        }
    }

    fn insert(&mut self, set: &mut FecSet, node: usize, shred: u8, links: &mut Links) {
        set.held[node] |= 1 << shred;
        let recovers = set.needed[node] == 1;
        set.needed[node] = set.needed[node].saturating_sub(1);
        if recovers {
            self.completions.push(Completion {
                slot: set.slot,
                node,
                repaired: set.repaired[node],
            });
        }

        let total = self.plan.erasure.total();
        if recovers && self.plan.relay_recovered {
            self.retransmit(set, node, !set.held[node], links);
            set.finish(node);
        } else if set.held[node] == COMPLETE >> (128 - total) {
            set.finish(node);
        }
    }

    /// Requests each missing data shred from a peer that is drawn by stake.
    fn request_missing(&mut self, set: &FecSet, node: u16, doublings: u8, links: &mut Links) {
        let requester = usize::from(node);
        if set.needed[requester] == 0 {
            return;
        }
        for shred in (0..self.plan.erasure.data).filter(|shred| !set.has(requester, *shred)) {
            let drawn = self.online[self.repair_peers.sample(&mut links.rng)];
            let peer = if drawn == requester { set.leader } else { drawn };
            if let Some(at) = links.send(requester, peer, REPAIR_REQUEST) {
                self.calendar.push(
                    at,
                    (
                        set.id,
                        Event::Request {
                            node,
                            peer: peer as u16,
                            shred,
                        },
                    ),
                );
            }
        }
        let retry = Event::Repair {
            node,
            doublings: REPAIR_DOUBLINGS_MAX.min(doublings + 1),
        };
        self.calendar
            .push(links.now + (REPAIR_PAUSE_MS << doublings), (set.id, retry));
    }
}

impl FecSet {
    fn has(&self, node: usize, shred: u8) -> bool {
        self.held[node] >> shred & 1 == 1
    }

    /// The node has nothing left to receive or retransmit.
    fn finish(&mut self, node: usize) {
        self.held[node] = COMPLETE;
        self.incomplete -= 1;
    }
}
