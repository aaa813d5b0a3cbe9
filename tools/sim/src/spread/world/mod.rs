//! The world: nodes, virtual time, the network between them.

mod effects;

use super::{
    actor::{Actor, Datagram, Sending},
    config::{Block, SpreadConfig},
    host::{Reports, SpreadHost, Traffic},
    shreds::{SharedShreds, StoredShreds},
};
use crate::{
    Play as _, Port,
    engine::Engine,
    fake_signatures::FakeSigner,
    participants::{SHRED_VERSION, START, keypairs, peer},
    stakes,
    work::Work,
};
use bytes::Bytes;
use rand::{Rng as _, RngCore as _, SeedableRng as _, seq::index};
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use sundog_turbine::{
    EpochInfo, FecSet, Input, Sender, Shredder, TreeCache, Turbine, TurbineConfig, WeightedShuffle,
    shredder::set_capacity,
};
use sundog_types::{
    Epoch, Hash, Pubkey, Slot,
    compact::CompactCollect,
    peer::Peer,
    schedule::LeaderSchedule,
    shred::{Gates, ShredId},
    sign::Sign,
    stakes::{EpochStakes, VoteStake},
};

/// Slots in the only epoch.
const SLOTS: u64 = 8_192;
/// The number of other nodes whose `serve_repair` address a node knows. They are drawn by stake, and the node then asks
/// them evenly. In a real cluster it knows all nodes and asks by stake. For all nodes together the effect is the same,
/// but ten thousand lists of ten thousand nodes take too much memory.
const REPAIR_PEERS: usize = 64;
/// The most drawn trees kept: those of the hundreds of FEC sets that are in flight at a time.
const ORDERS_MAX: usize = 8_192;
/// The limit for drawn trees in a large world, in tree positions: a few hundred MB.
const POSITIONS_MAX: usize = 40_000_000;
/// Time between two ticks of an actor.
const ACTOR_TICK: Duration = Duration::from_millis(10);
/// All events happen at multiples of this time.
const GRAIN: Duration = Duration::from_millis(1);

/// Something that happens to a node.
pub enum Event {
    /// A datagram arrives.
    Datagram(Datagram),
    /// Its worker pool has finished a job.
    Answer(Box<Input>),
    /// Its actor ticks.
    Tick,
}

/// A shred that a node forwarded to a child.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PassedOn {
    /// The node that sent it.
    pub from: usize,
    /// The child.
    pub to: usize,
    pub shred: ShredId,
    /// The first bytes of the leader's signature, to tell versions of the shred apart.
    pub version: [u8; 8],
}

/// A world of Turbine machines, without the rest of a cluster.
pub struct SpreadWorld {
    /// The nodes, by descending stake.
    pub hosts: Vec<SpreadHost>,
    /// Datagrams that arrived through Turbine at running nodes, by the number of hops from the leader.
    pub hops: Vec<u64>,
    /// How many times each node forwarded each shred to each child, if [`SpreadConfig::note_copies`] is set.
    pub copies: BTreeMap<PassedOn, u32>,
    /// Virtual time and the network.
    pub engine: Engine<Event>,
    pub(crate) config: SpreadConfig,
    /// The jobs of the nodes' worker pools.
    work: Work,
    rng: ChaCha8Rng,
    schedule: Arc<LeaderSchedule>,
    pub(crate) numbers: BTreeMap<Pubkey, usize>,
    /// The root of each block's last FEC set, for the version made last.
    tails: BTreeMap<Slot, Hash>,
}

impl SpreadWorld {
    /// A world whose nodes know each other and are at slot 0.
    ///
    /// # Panics
    /// If there are fewer than two nodes, or more than there are addresses.
    #[must_use]
    pub fn new(config: SpreadConfig) -> Self {
        // Separate from the network's random numbers, so that runs with and without repair have the same nodes.
        let mut rng = ChaCha8Rng::seed_from_u64(config.seed);
        let keypairs = keypairs(config.nodes, &mut rng)
            .into_iter()
            .map(|keypair| Arc::new(FakeSigner::new(&keypair)));
        let nodes: Vec<_> = keypairs.zip(stakes::of_most(config.nodes)).collect();
        let epoch = epoch(&nodes);
        let registry = nodes
            .iter()
            .enumerate()
            .map(|(node, (key, stake))| peer(node, key.identity(), *stake));
        let registry = Arc::new(registry.collect::<Vec<_>>());
        let orders = ORDERS_MAX.min(POSITIONS_MAX / config.nodes).max(512);
        let trees = Arc::new(TreeCache::with_registry(orders, Arc::clone(&registry)));
        let shared = Arc::<SharedShreds>::default();
        let shuffle = WeightedShuffle::new(nodes.iter().map(|(_, stake)| stake + 1));
        let mut world = Self {
            hosts: Vec::with_capacity(config.nodes),
            hops: Vec::new(),
            copies: BTreeMap::new(),
            engine: Engine::new(START, config.seed, config.network, GRAIN),
            config,
            work: Work::default(),
            rng,
            schedule: Arc::clone(&epoch.leaders),
            numbers: nodes
                .iter()
                .enumerate()
                .map(|(number, (key, _))| (key.identity(), number))
                .collect_map(),
            tails: BTreeMap::new(),
        };
        for (number, (identity, _)) in nodes.into_iter().enumerate() {
            world.add(identity, Arc::new(StoredShreds::new(Arc::clone(&shared))), &trees);
            let others = shuffle.clone().shuffle(&mut world.rng).filter(|other| *other != number);
            let known = others.take(REPAIR_PEERS).map(|other| Peer {
                stake: 1,
                ..registry[other]
            });
            let known = known.filter(|_| config.repair).collect();
            world.input(number, Input::Epoch(epoch.clone()));
            world.input(number, Input::Peers(Arc::new(known)));
        }
        world
    }

    fn add(&mut self, identity: Arc<FakeSigner>, stored: Arc<StoredShreds>, trees: &Arc<TreeCache>) {
        let config = TurbineConfig {
            fanout: Some(self.config.fanout),
            ..TurbineConfig::new(SHRED_VERSION)
        };
        let signer = Arc::clone(&identity) as Arc<dyn Sign>;
        let mut turbine = Turbine::new(config, signer, Arc::clone(&stored) as _, self.rng.r#gen());
        turbine.share_trees(Arc::clone(trees));
        self.hosts.push(SpreadHost {
            turbine,
            identity,
            alive: true,
            reports: Reports::default(),
            traffic: Traffic::default(),
            stored,
            actor: None,
            pool_free: START,
        });
    }

    /// The number of the node that leads a slot.
    #[must_use]
    pub fn leader(&self, slot: Slot) -> usize {
        self.numbers[&self.schedule.leader_at(slot.get())]
    }

    /// Stops `count` random nodes, but none that leads one of the `spared` slots.
    pub fn kill(&mut self, count: usize, spared: impl IntoIterator<Item = Slot>) {
        let leaders: Vec<_> = spared.into_iter().map(|slot| self.leader(slot)).collect();
        let mortal: Vec<_> = (0..self.hosts.len())
            .filter(|number| !leaders.contains(number))
            .collect();
        for position in index::sample(&mut self.rng, mortal.len(), count.min(mortal.len())) {
            self.hosts[mortal[position]].alive = false;
        }
    }

    /// Puts an actor in a node's place.
    pub fn replace(&mut self, node: usize, actor: Box<dyn Actor>) {
        self.hosts[node].actor = Some(actor);
        self.engine.push(ACTOR_TICK, node, Event::Tick);
    }

    /// Makes a block as its leader would: random contents in full FEC sets, chained to its parent's last set if that
    /// was made here.
    ///
    /// # Panics
    /// If the slot is not after the parent, or the block is too large.
    pub fn block(&mut self, block: Block) -> Vec<FecSet> {
        let Block {
            slot,
            parent,
            sets,
            version,
        } = block;
        let chained = self.tails.get(&parent).copied().unwrap_or_default();
        let mut shredder = Shredder::new(slot, parent, SHRED_VERSION, chained).expect("the parent lies before");
        let signer = &*self.hosts[self.leader(slot)].identity;
        let mut rng = ChaCha8Rng::seed_from_u64(self.config.seed ^ slot.get() << 8 ^ u64::from(version));
        let mut made = Vec::with_capacity(sets);
        for number in 1..=sets {
            let last = number == sets;
            let mut bytes = vec![0; set_capacity(last)];
            rng.fill_bytes(&mut bytes);
            let tick = (64 * number / sets).min(63) as u8;
            made.extend(shredder.shred(&bytes, tick, last, signer).expect("room in the slot"));
        }
        self.tails.insert(slot, shredder.chained_root());
        made
    }

    /// Makes the leader of the set's slot send it down the trees.
    pub fn publish(&mut self, set: FecSet) {
        let leader = self.leader(set.data[0].slot());
        self.input(leader, Input::Broadcast { set });
    }

    /// Sends datagrams from a node directly to the TVU of each receiver, bypassing the trees.
    pub fn hand_out(&mut self, from: usize, to: &[usize], datagrams: &[Bytes]) {
        for bytes in datagrams {
            for to in to {
                self.post(
                    from,
                    Sending {
                        to: *to,
                        port: Port::TvuQuic,
                        bytes: bytes.clone(),
                    },
                );
            }
        }
    }

    /// Passes an input to the machines of all nodes, such as the clock's slot or slots that votes tell of.
    pub fn input_all(&mut self, input: impl Fn() -> Input) {
        (0..self.hosts.len()).for_each(|node| self.input(node, input()));
    }

    /// Sets the root for all nodes. No node serves anything below it.
    pub fn set_root(&mut self, slot: Slot) {
        self.input_all(|| Input::Root(slot));
        self.hosts.iter().for_each(|host| host.stored.forget_below(slot));
    }

    /// Whether a slot is complete at every running node.
    #[must_use]
    pub fn complete_everywhere(&self, slot: Slot) -> bool {
        let honest = |host: &&SpreadHost| host.alive && host.actor.is_none();
        self.hosts
            .iter()
            .filter(honest)
            .all(|host| host.reports.complete.contains_key(&slot))
    }

    fn arrive(&mut self, to: usize, datagram: Datagram) {
        let host = &mut self.hosts[to];
        if !host.alive {
            return;
        }
        let Datagram { from, bytes, .. } = &datagram;
        self.engine
            .add_to_history([*from as u64, to as u64], &bytes[..bytes.len().min(80)]);
        if let Some(actor) = host.actor.as_mut() {
            let sendings = actor.receive(self.engine.now(), &datagram);
            let honest = actor.also_honest();
            self.post_all(to, sendings);
            if !honest {
                return;
            }
        }
        let Datagram { from, port, bytes } = datagram;
        let input = match port {
            Port::TvuQuic => Input::Shred {
                bytes,
                from: Sender::Peer(self.hosts[from].key()),
            },
            Port::Repair => Input::RepairResponse {
                from: Port::ServeRepair.address(from),
                bytes,
            },
            Port::ServeRepair => Input::RepairRequest {
                from: Port::Repair.address(from),
                bytes,
            },
            _ => return,
        };
        self.input(to, input);
    }

    fn post_all(&mut self, from: usize, sendings: Vec<Sending>) {
        for sending in sendings {
            self.post(from, sending);
        }
    }

    /// Sends a datagram. Returns whether it will arrive at a running node.
    fn post(&mut self, from: usize, sending: Sending) -> bool {
        let Sending { to, port, bytes } = sending;
        self.hosts[from].traffic.bytes += bytes.len() as u64;
        let runs = self.hosts.get(to).is_some_and(|host| host.alive);
        runs && self
            .engine
            .send(from, to, Event::Datagram(Datagram { from, port, bytes }))
    }
}

fn epoch(nodes: &[(Arc<FakeSigner>, u64)]) -> EpochInfo {
    let votes = nodes.iter().filter(|(_, stake)| *stake > 0).map(|(key, stake)| {
        let node = key.identity();
        // The vote account's key does not matter here, so the node's own is used.
        (
            node,
            VoteStake {
                node,
                authorized_voter: node,
                stake: *stake,
            },
        )
    });
    let stakes = Arc::new(EpochStakes {
        by_vote_account: votes.collect_map(),
    });
    EpochInfo {
        epoch: Epoch::ZERO,
        first_slot: Slot::ZERO,
        slots: SLOTS,
        leaders: Arc::new(LeaderSchedule::new(Epoch::ZERO, SLOTS, &stakes)),
        stakes,
        gates: Gates::since_genesis(Epoch::new(1)),
    }
}
