//! Hostile leaders and hostile nodes among Turbine machines, and how the honest ones cope. Every run uses real machines
//! in virtual time with a seed, so that failures can be replayed. In each of them
//!
//! - no honest node's memory passes the bound of the run, looked at every 20 ms of virtual time;
//! - no node passes a shred on to another twice;
//! - a leader that contradicts itself is reported by every honest node, each kind once, and no other leader is;
//! - the blocks of the honest leaders arrive at every honest node.

use bytes::{Bytes, BytesMut};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    time::Duration,
};
use sundog_sim::{
    Network, Play as _, SHRED_VERSION,
    spread::{Actor, Block, Datagram, Sending, SpreadConfig, SpreadHost, SpreadWorld},
};
use sundog_turbine::{
    DuplicateReason, FecSet, Input, Shredder,
    window::duplicate_proof::{ProofKind, conflicts, decode},
};
use sundog_types::{
    Hash, Now, Slot,
    shred::{Kind, Shred, Signed, seal, signature_holds},
};

pub(crate) const SLOT: Duration = Duration::from_millis(400);
/// How often memory is checked.
const LOOK: Duration = Duration::from_millis(20);
/// Slots after the last block within which all nodes must have everything.
const PATIENCE_SLOTS: u32 = 60;
/// The distance of the root from the current slot: a vote is rooted by the 31 votes after it.
const ROOT_BEHIND: u64 = 32;
/// Bytes that a node holds for an FEC set with all 64 shreds: the shreds, and the table that holds them.
pub(crate) const SET_BYTES: usize = 64 * 1_228 + SET_TABLE_BYTES;
/// Bytes that a node holds for an FEC set besides its shreds: the table, one shred as a witness, and index entries.
pub(crate) const SET_TABLE_BYTES: usize = 8_000;
/// Bytes that a node keeps for an FEC set that is finished: a witness, verified roots, marks, and how each of its
/// shreds arrived.
const DONE_BYTES: usize = 5_000;
/// The memory for blocks with up to four FEC sets: the sets of four slots, and what is kept of 80 slots.
pub(crate) const SMALL: usize = 4 * 4 * SET_BYTES + 80 * 4 * DONE_BYTES;

/// What a hostile node sends in response to a datagram.
pub(crate) type Hear = Box<dyn FnMut(Now, &Datagram) -> Vec<Sending> + Send>;
/// What a hostile node sends every 10 ms.
pub(crate) type Tick = Box<dyn FnMut(Now) -> Vec<Sending> + Send>;

/// Takes the place of a node, and does what two closures say.
pub(crate) struct Acts {
    /// Whether the node's own machine keeps running as well.
    pub honest: bool,
    pub hear: Hear,
    pub tick: Tick,
}

impl Acts {
    /// Sends nothing except what the node's machine sends, if that keeps running.
    pub(crate) fn idle(honest: bool) -> Self {
        Self {
            honest,
            hear: Box::new(|_, _| Vec::new()),
            tick: Box::new(|_| Vec::new()),
        }
    }
}

impl Actor for Acts {
    fn receive(&mut self, now: Now, datagram: &Datagram) -> Vec<Sending> {
        (self.hear)(now, datagram)
    }

    fn tick(&mut self, now: Now) -> Vec<Sending> {
        (self.tick)(now)
    }

    fn also_honest(&self) -> bool {
        self.honest
    }
}

/// A run of Turbine machines, some of them hostile.
pub(crate) struct Trial {
    pub world: SpreadWorld,
    pub hostile: BTreeSet<usize>,
    /// Slots whose leader makes conflicting blocks.
    pub forked: BTreeSet<Slot>,
    pub tip: Slot,
    /// Blocks of honest leaders, each built on the one before.
    pub blocks: Vec<Slot>,
    /// The most bytes that any honest node held at any time.
    pub peak: usize,
}

pub(crate) fn config(seed: u64, nodes: usize) -> SpreadConfig {
    let network = Network {
        delay_min: Duration::from_millis(20),
        delay_max: Duration::from_millis(60),
        ..Network::default()
    };
    SpreadConfig {
        seed,
        nodes,
        network,
        note_copies: true,
        ..SpreadConfig::default()
    }
}

pub(crate) fn with_loss(config: SpreadConfig, percent: u32) -> SpreadConfig {
    let network = Network {
        loss_ppm: percent * 10_000,
        ..config.network
    };
    SpreadConfig { network, ..config }
}

impl Trial {
    pub(crate) fn new(config: SpreadConfig) -> Self {
        let world = SpreadWorld::new(config);
        let (hostile, forked) = (BTreeSet::new(), BTreeSet::new());
        Self {
            world,
            hostile,
            forked,
            tip: Slot::ZERO,
            blocks: Vec::new(),
            peak: 0,
        }
    }

    pub(crate) fn replace(&mut self, node: usize, actor: Acts) {
        self.world.replace(node, Box::new(actor));
        self.hostile.insert(node);
    }

    pub(crate) fn honest(&self) -> impl Iterator<Item = (usize, &SpreadHost)> {
        self.world
            .hosts
            .iter()
            .enumerate()
            .filter(|(number, _)| !self.hostile.contains(number))
    }

    pub(crate) fn others(&self, node: usize) -> Vec<usize> {
        (0..self.world.hosts.len()).filter(|other| *other != node).collect()
    }

    /// Lets time pass, and checks the memory of all honest nodes meanwhile.
    pub(crate) fn pass(&mut self, time: Duration) {
        let mut left = time;
        while !left.is_zero() {
            let step = left.min(LOOK);
            self.world.run_for(step);
            left -= step;
            let held = self.honest().map(|(_, host)| host.turbine.held_bytes()).max();
            self.peak = self.peak.max(held.unwrap_or(0));
        }
    }

    /// Starts a slot: votes report the blocks up to two slots ago, and the root follows.
    pub(crate) fn begin(&mut self, slot: Slot) {
        self.tip = slot;
        self.world.input_all(|| Input::Tip(slot));
        let complete = |slot: &&Slot| self.world.complete_everywhere(**slot);
        let old = |slot: &&Slot, behind: u64| slot.get() + behind <= self.tip.get();
        let wanted = self
            .blocks
            .iter()
            .filter(|slot| old(slot, 2) && !complete(slot))
            .copied()
            .collect::<Vec<_>>();
        let root = self
            .blocks
            .iter()
            .take_while(|slot| old(slot, ROOT_BEHIND) && complete(slot))
            .last()
            .copied();
        self.world.input_all(|| Input::Wanted(wanted.clone()));
        if let Some(root) = root {
            self.world.set_root(root);
        }
    }

    /// Runs slots until honest leaders have made `blocks` blocks of `sets` FEC sets each.
    pub(crate) fn lead(&mut self, blocks: usize, sets: usize) {
        let target = self.blocks.len() + blocks;
        while self.blocks.len() < target {
            self.lead_one(sets);
        }
    }

    /// Runs one slot, with a block if its leader is honest.
    fn lead_one(&mut self, sets: usize) {
        let slot = self.tip.next();
        self.begin(slot);
        if self.hostile.contains(&self.world.leader(slot)) {
            return self.pass(SLOT);
        }
        let parent = self.blocks.last().copied().unwrap_or_default();
        for set in self.world.block(Block {
            slot,
            parent,
            sets,
            version: 0,
        }) {
            self.pass(SLOT / sets as u32);
            self.world.publish(set);
        }
        self.blocks.push(slot);
    }

    /// Runs empty slots until every honest node has every honest block.
    pub(crate) fn finish(&mut self) {
        for _ in 0..PATIENCE_SLOTS {
            if self.blocks.iter().all(|slot| self.world.complete_everywhere(*slot)) {
                return;
            }
            self.begin(self.tip.next());
            self.pass(SLOT);
        }
    }

    /// The next leader whose window begins at or after this slot, and the first slot of that window.
    pub(crate) fn turn_from(&self, slot: u64) -> (usize, Slot) {
        let leader = |slot: u64| self.world.leader(Slot::new(slot));
        let first = (slot..)
            .find(|slot| leader(*slot) != leader(slot - 1))
            .expect("leaders change");
        (leader(first), Slot::new(first))
    }

    /// Makes blocks of two sets up to a slot, and returns that slot's parent.
    pub(crate) fn lead_up_to(&mut self, slot: Slot) -> Slot {
        while self.tip.next() < slot {
            self.lead_one(2);
        }
        self.begin(slot);
        self.blocks.last().copied().unwrap_or_default()
    }

    /// Asserts what must hold after every run.
    #[track_caller]
    pub(crate) fn check(&self, name: &str, bound: usize) {
        assert!(self.peak <= bound, "{name}: {} bytes held, {bound} allowed", self.peak);
        for (number, host) in self.honest() {
            let missing: Vec<_> = self
                .blocks
                .iter()
                .filter(|slot| !host.reports.complete.contains_key(slot))
                .collect();
            assert_eq!(missing, Vec::<&Slot>::new(), "{name}: node {number} lacks blocks");
            assert_eq!(host.reports.completed_again, 0);
            let dead = host.reports.dead.keys().find(|slot| self.blocks.contains(slot));
            assert_eq!(dead, None, "{name}: node {number} gave an honest block up");
            self.check_reports(number, host);
        }
        let twice = self.world.copies.iter().find(|(_, times)| **times > 1);
        assert_eq!(twice, None, "{name}: passed on more than once");
    }

    /// Asserts that each kind of conflict is reported once, with one proof that other nodes accept, and only for guilty
    /// leaders.
    #[track_caller]
    fn check_reports(&self, number: usize, host: &SpreadHost) {
        let mut kinds: BTreeMap<Slot, BTreeSet<DuplicateReason>> = BTreeMap::new();
        for found in &host.reports.duplicates {
            assert!(
                self.forked.contains(&found.slot),
                "node {number} accuses the honest leader of {}",
                found.slot
            );
            assert!(
                kinds.entry(found.slot).or_default().insert(found.why),
                "node {number}: {:?} twice",
                found.why
            );
        }
        for slot in &self.forked {
            let leader = self.world.hosts[self.world.leader(*slot)].key();
            let reported = |why| kinds.get(slot).is_some_and(|kinds| kinds.contains(&why));
            assert!(
                reported(DuplicateReason::ForkedSet),
                "node {number} did not notice slot {slot}: {kinds:?}"
            );
            let of_slot = host.reports.duplicates.iter().filter(|found| found.slot == *slot);
            let proofs: Vec<_> = of_slot.filter_map(|found| found.proof.as_ref()).collect();
            let [proof] = proofs[..] else {
                panic!("node {number}: {} proofs of slot {slot}", proofs.len())
            };
            let shreds = decode(proof).unwrap().map(|bytes| Shred::raw(bytes).parse().unwrap());
            let signed = |shred: &Shred<_>| shred.clone().verify(&leader, signature_holds).is_ok();
            let kind = conflicts(&shreds[0], &shreds[1], SHRED_VERSION, signed).unwrap();
            assert_eq!(kind, ProofKind::ForkedSet);
        }
    }

    /// What two runs with the same seed have in common.
    pub(crate) fn outcome(&self) -> impl PartialEq + Debug + use<> {
        (self.world.engine.history(), self.world.engine.delivered(), self.peak)
    }

    /// How many shreds all honest nodes dropped for this reason.
    pub(crate) fn dropped(&self, why: sundog_turbine::DropReason) -> u64 {
        self.honest().map(|(_, host)| host.turbine.metrics().dropped[why]).sum()
    }

    /// A block by the slot's leader: a single batch that fills `sets` FEC sets.
    pub(crate) fn one_batch(&self, slot: Slot, parent: Slot, sets: usize) -> Vec<FecSet> {
        let mut shredder = Shredder::new(slot, parent, SHRED_VERSION, Hash::default()).unwrap();
        let bytes = vec![slot.get() as u8; shredder.room(true) - (1_024 - sets) * 30_816];
        let made = shredder
            .shred(&bytes, 63, true, &*self.world.hosts[self.world.leader(slot)].identity)
            .unwrap();
        assert_eq!(made.len(), sets);
        made
    }

    /// A set that its leader changed before signing it.
    pub(crate) fn remake(&self, set: &FecSet, change: impl Fn(usize, &mut BytesMut)) -> FecSet {
        let shreds = shreds(set).enumerate().map(|(place, shred)| {
            let mut bytes = BytesMut::from(&shred.payload()[..]);
            change(place, &mut bytes);
            bytes
        });
        let signer = &self.world.hosts[self.world.leader(set.data[0].slot())].identity;
        let mut data = seal::sign(shreds.collect(), &**signer).unwrap();
        let code = data.split_off(32);
        FecSet {
            root: data[0].merkle_root(),
            data,
            code,
        }
    }
}

pub(crate) fn shreds(set: &FecSet) -> impl Iterator<Item = &Shred<Signed>> {
    set.data.iter().chain(&set.code)
}

pub(crate) fn datagrams(set: &FecSet) -> Vec<Bytes> {
    shreds(set).map(|shred| shred.payload().clone()).collect()
}

/// The rest of a set whose leader withholds shreds.
pub(crate) fn part_of(set: &FecSet, keep: impl Fn(usize) -> bool) -> FecSet {
    let (data, code) = shreds(set)
        .enumerate()
        .filter(|(place, _)| keep(*place))
        .map(|(_, shred)| shred.clone())
        .partition(|shred| shred.kind() == Kind::Data);
    FecSet {
        root: set.root,
        data,
        code,
    }
}
