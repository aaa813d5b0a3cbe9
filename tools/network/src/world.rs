//! What both consensus protocols run on: the leader schedule, block production, Turbine and replay.

use crate::{
    Cluster, Plan,
    blocks::{Blocks, Stage},
    calendar::{Calendar, Ms},
    cluster::{key_of, node_of},
    leaders,
    links::Links,
    turbine::{Completion, Turbine},
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use sundog_types::{
    Epoch, Slot,
    schedule::{LEADER_WINDOW_SLOTS, LeaderSchedule},
    stakes::{EpochStakes, VoteStake},
};

/// The schedule goes on for this many slots after the measured ones, so that those can be finalized.
const EXTRA_SLOTS: u64 = 256;

/// The consensus machines of all validators.
pub(crate) trait Validators {
    /// A node has replayed a block, or has finished its own.
    fn on_replayed(&mut self, world: &mut World<'_>, node: usize, slot: Slot);

    /// Delivers the messages and timeouts that are due.
    fn step(&mut self, world: &mut World<'_>);

    /// The newest block of the fork that the cluster has chosen.
    fn tip(&self) -> Slot;
}

pub(crate) struct World<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) cluster: &'a Cluster,
    pub(crate) links: Links,
    pub(crate) blocks: Blocks,
    pub(crate) turbine: Turbine,
    /// By node: its highest finalized slot.
    pub(crate) finalized: Vec<Slot>,
    /// When any node last confirmed a block.
    pub(crate) confirmed_at: Ms,
    leaders: Vec<usize>,
    replays: Calendar<(usize, Slot)>,
}

impl<'a> World<'a> {
    pub(crate) fn new(plan: &'a Plan, cluster: &'a Cluster) -> Self {
        let slots = plan.slots + plan.scaled(EXTRA_SLOTS);
        let leaders = if plan.stratified_leaders {
            leaders::stratified(plan, cluster, slots)
        } else {
            let stakes = epoch_stakes(cluster.stakes.iter().copied().enumerate().collect());
            LeaderSchedule::new(Epoch::new(plan.seed), slots, &stakes)
                .iter()
                .map(|leader| node_of(&leader))
                .collect()
        };
        Self {
            plan,
            cluster,
            links: Links::new(plan, cluster),
            blocks: Blocks::new(cluster.nodes(), plan.sets()),
            turbine: Turbine::new(plan, cluster),
            finalized: vec![Slot::ZERO; cluster.nodes()],
            confirmed_at: 0,
            leaders,
            replays: Calendar::new(),
        }
    }

    pub(crate) const fn now(&self) -> Ms {
        self.links.now
    }

    pub(crate) fn leader(&self, slot: Slot) -> Option<usize> {
        self.leaders.get(slot.get() as usize).copied()
    }

    pub(crate) fn next_leader_slot(&self, node: usize, from: Slot) -> Option<Slot> {
        let distance = self
            .leaders
            .get(from.get() as usize..)?
            .iter()
            .position(|leader| *leader == node)?;
        Some(from.saturating_add(distance as u64))
    }

    /// When a node's numbered save becomes durable: after 1 to 4 ms, as on the full simulator's disk.
    pub(crate) fn saved_at(&self, node: usize, save: u64) -> Ms {
        // Runs that differ in another setting keep the same disk times, which makes them easier to compare.
        let mut rng = ChaCha8Rng::seed_from_u64(self.plan.seed ^ (node as u64) << 48 ^ save << 24);
        self.now() + rng.gen_range(1..=4)
    }

    pub(crate) fn begin_block(&mut self, leader: usize, slot: Slot, parent: Slot, ends: Ms) {
        let ends = ends.max(self.now() + 1);
        self.blocks.add(slot, parent, leader, ends);
        let next_leader = self.leader(slot.saturating_add(LEADER_WINDOW_SLOTS));
        self.turbine.produce(slot, leader, next_leader, self.now()..ends);
    }

    pub(crate) fn confirm(&mut self, node: usize, slot: Slot) {
        if !self.blocks.get(slot).has(node, Stage::Confirmed) {
            self.confirmed_at = self.now();
            self.blocks.mark_fork(node, slot, Stage::Confirmed, self.now());
        }
    }

    pub(crate) fn finalize(&mut self, node: usize, slot: Slot) {
        self.confirm(node, slot);
        self.blocks.mark_fork(node, slot, Stage::Finalized, self.now());
        self.finalized[node] = slot;
    }

    /// Runs one millisecond.
    pub(crate) fn step(&mut self, validators: &mut dyn Validators) {
        let now = self.now();
        for Completion { slot, node, repaired } in self.turbine.step(&mut self.links) {
            let block = self.blocks.get_mut(slot);
            block.repaired[node] |= repaired;
            block.missing_sets[node] -= 1;
            if block.missing_sets[node] == 0 {
                block.mark(node, Stage::Received, now);
                self.try_replay(node, slot);
            }
        }

        while let Some(replays) = self.replays.take_due(now) {
            for (node, slot) in replays {
                self.blocks.get_mut(slot).mark(node, Stage::Replayed, now);
                for child in self.blocks.get(slot).children.clone() {
                    self.try_replay(node, child);
                }
                validators.on_replayed(self, node, slot);
            }
        }

        validators.step(self);
        self.links.now += 1;
    }

    fn try_replay(&mut self, node: usize, slot: Slot) {
        let block = self.blocks.get(slot);
        if block.has(node, Stage::Received) && self.blocks.get(block.parent).has(node, Stage::Replayed) {
            let takes = if block.leader == node { 0 } else { self.plan.replay_ms };
            self.replays.push(self.now() + takes, (node, slot));
        }
    }
}

/// An epoch with one vote account for each of these numbers and stakes.
pub(crate) fn epoch_stakes(stakes: Vec<(usize, u64)>) -> EpochStakes {
    let mut epoch = EpochStakes::default();
    for (number, stake) in stakes {
        let key = key_of(number);
        epoch.by_vote_account.insert(
            key,
            VoteStake {
                node: key,
                authorized_voter: key,
                stake,
            },
        );
    }
    epoch
}
