//! Measures how blocks spread through a world, and what it costs.

use super::{
    config::{Block, SpreadConfig},
    world::SpreadWorld,
};
use crate::{Network, engine::Play as _, page::percentile};
use serde::Serialize;
use std::{collections::BTreeMap, time::Duration};
use sundog_turbine::Input;
use sundog_types::{Now, Slot, compact::CompactSort, shred::variant::DATA_SHRED_SIZE};

/// Time between two blocks.
const SLOT: Duration = Duration::from_millis(400);
/// How often it is looked whether a run is over.
const LOOK: Duration = Duration::from_millis(10);
/// All nodes must have the last block within this many slots: 40 seconds.
const TIMEOUT_SLOTS: u64 = 100;
/// Slots until votes have told all nodes that a slot exists.
const VOTES_AFTER_SLOTS: u64 = 2;
/// Data shreds of an FEC set, which is also how many shreds suffice to recover it.
const SHREDS_NEEDED: u64 = 32;

/// The settings of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// Seeds everything random.
    pub seed: u64,
    pub nodes: usize,
    /// Children of a node in a Turbine tree.
    pub fanout: usize,
    /// Datagrams lost, in percent.
    pub loss_percent: u32,
    /// Nodes that are not running, in percent.
    pub dead_percent: usize,
    /// Number of blocks, one every 400 ms.
    pub slots: u64,
    /// FEC sets per block.
    pub sets: usize,
}

/// The results of a measurement. Shares, times and hops cover all running nodes except the leaders.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Row {
    /// What was measured.
    #[serde(flatten)]
    pub plan: Plan,
    /// Share of blocks that are complete at a node if no node repairs.
    pub complete_without_repair: f64,
    /// Share of blocks that are complete at a node in the end.
    pub complete: f64,
    /// Average number of hops from the leader, for shreds that arrived through Turbine.
    pub hops_mean: f64,
    /// Greatest number of hops.
    pub hops_max: usize,
    /// Milliseconds from when the leader sent a block's last set until the block was complete at 50, 90, 99 and 100
    /// percent of the nodes. `None` if it never was.
    pub ms: [Option<u64>; 4],
    /// Average bytes that a running node sent per FEC set.
    pub bytes_mean: u64,
    /// Bytes that the busiest node sent per FEC set.
    pub bytes_max: u64,
    /// Average bytes that a running node must send per FEC set for each node to receive 32 shreds of it.
    pub bytes_bound: u64,
    /// Average repair requests that a running node made per FEC set.
    pub requests_mean: f64,
    /// Datagrams and timers delivered.
    pub events: u64,
    /// The hash of everything delivered.
    pub history: String,
}

/// A run, with the time at which each block's last set was sent.
struct Run {
    world: SpreadWorld,
    published: BTreeMap<Slot, Now>,
}

/// Runs the blocks twice: without repair, then with it.
#[must_use]
pub fn measure(plan: &Plan) -> Row {
    let complete_without_repair = share(&Run::of(plan, false).times());
    let run = Run::of(plan, true);
    let mut times = run.times();
    times.compact_sort_by_key(|time| time.unwrap_or(u64::MAX));
    let world = &run.world;
    let living = world.hosts.iter().filter(|host| host.alive);
    let (count, all_sets) = (living.clone().count() as u64, plan.slots * plan.sets as u64);
    let sent = living.clone().map(|host| host.traffic.bytes);
    let requests = living.map(|host| host.traffic.requests).sum::<u64>();
    let arrived = world.hops.iter().sum::<u64>();
    let hops = world
        .hops
        .iter()
        .enumerate()
        .map(|(hops, count)| hops as u64 * count)
        .sum::<u64>();
    let set_bytes = SHREDS_NEEDED * DATA_SHRED_SIZE as u64;
    Row {
        plan: *plan,
        complete_without_repair,
        complete: share(&times),
        hops_mean: hops as f64 / arrived.max(1) as f64,
        hops_max: world.hops.len().saturating_sub(1),
        ms: [50, 90, 99, 100].map(|percent| percentile(&times, percent).flatten()),
        bytes_mean: sent.clone().sum::<u64>() / count / all_sets,
        bytes_max: sent.max().unwrap_or(0) / all_sets,
        bytes_bound: set_bytes * (count - 1) / count,
        requests_mean: requests as f64 / (count * all_sets) as f64,
        events: world.engine.delivered(),
        history: world.engine.history().to_string(),
    }
}

impl Run {
    fn of(plan: &Plan, repair: bool) -> Self {
        let Plan {
            seed, nodes, fanout, ..
        } = *plan;
        let usual = SpreadConfig::default();
        let network = Network {
            loss_ppm: plan.loss_percent * 10_000,
            ..usual.network
        };
        let mut world = SpreadWorld::new(SpreadConfig {
            seed,
            nodes,
            fanout,
            network,
            repair,
            ..usual
        });
        world.kill(nodes * plan.dead_percent / 100, (1..=plan.slots).map(Slot::new));
        let mut run = Self {
            world,
            published: BTreeMap::new(),
        };
        for slot in 1..=plan.slots {
            run.begin(slot);
            run.lead(Slot::new(slot), plan.sets);
        }
        if repair {
            run.finish(plan.slots);
        } else {
            run.world.run_for(SLOT * TIMEOUT_SLOTS as u32);
        }
        run
    }

    /// Begins a slot: advances the clock, the votes, and the root as far as possible.
    fn begin(&mut self, slot: u64) {
        self.world.input_all(|| Input::Tip(Slot::new(slot)));
        let voted = Slot::new(slot.saturating_sub(VOTES_AFTER_SLOTS));
        if self.published.contains_key(&voted) {
            self.world.input_all(|| Input::Wanted(vec![voted]));
        }
        let root = self
            .published
            .keys()
            .copied()
            .take_while(|slot| self.world.complete_everywhere(*slot))
            .last();
        if let Some(root) = root {
            self.world.set_root(root);
        }
    }

    fn lead(&mut self, slot: Slot, sets: usize) {
        let parent = slot.saturating_sub(1);
        for set in self.world.block(Block {
            slot,
            parent,
            sets,
            version: 0,
        }) {
            self.world.run_for(SLOT / sets as u32);
            self.world.publish(set);
        }
        self.published.insert(slot, self.world.engine.now());
    }

    fn finish(&mut self, slots: u64) {
        let done = |world: &SpreadWorld| (1..=slots).all(|slot| world.complete_everywhere(Slot::new(slot)));
        for slot in slots + 1..=slots + TIMEOUT_SLOTS {
            self.begin(slot);
            if self.world.run_looking(SLOT, LOOK, done) {
                return;
            }
        }
    }

    /// Milliseconds until a block was complete, for all pairs of a block and a running node that does not lead it.
    fn times(&self) -> Vec<Option<u64>> {
        let mut times = Vec::new();
        for (slot, published) in &self.published {
            let leader = self.world.leader(*slot);
            let hosts = self.world.hosts.iter().enumerate();
            let others = hosts.filter(|(number, host)| host.alive && *number != leader);
            let complete = others.map(|(_, host)| host.reports.complete.get(slot));
            times.extend(complete.map(|complete| Some(complete?.at.since(*published).as_millis() as u64)));
        }
        times
    }
}

fn share(times: &[Option<u64>]) -> f64 {
    times.iter().flatten().count() as f64 / times.len().max(1) as f64
}
