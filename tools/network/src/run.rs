//! Runs a plan to its end.

use crate::{
    Cluster, Outcome, Plan, Protocol,
    alpenglow::Votors,
    blocks::Stage,
    calendar::{Ms, NEVER},
    tower::Towers,
    world::{Validators, World},
};
use sundog_types::Slot;

/// A cluster has stalled if no node confirms a block for this long. The leader schedule is finite, so every run ends.
const STALL_SLOTS: u64 = 64;
/// Once one node has finalized the measured slots, the others get this long to follow.
const STRAGGLERS_SLOTS: u64 = 16;

/// Simulates a cluster. `progress` is called with the newest slot and the highest finalized one.
///
/// # Panics
/// If no validator is online, if the fanout, bandwidth or slot time is zero, or if the jitter exceeds four seconds.
#[must_use]
pub fn run(plan: &Plan, cluster: &Cluster, progress: &dyn Fn(Slot, Slot)) -> Outcome {
    let mut world = World::new(plan, cluster);
    match plan.protocol {
        Protocol::Tower => {
            let mut towers = Towers::new(&world);
            run_consensus(&mut world, &mut towers, progress)
        }
        Protocol::Alpenglow => {
            let mut votors = Votors::new(&mut world);
            let outcome = run_consensus(&mut world, &mut votors, progress);
            Outcome {
                fast_finalized_percent: votors.fast_percent(),
                ..outcome
            }
        }
        Protocol::TurbineOnly => run_turbine(&mut world, progress),
    }
}

fn run_consensus(world: &mut World<'_>, validators: &mut dyn Validators, progress: &dyn Fn(Slot, Slot)) -> Outcome {
    let target = Slot::new(world.plan.slots);
    let [stall_ms, stragglers_ms] =
        [STALL_SLOTS, STRAGGLERS_SLOTS].map(|slots| world.plan.scaled(slots) as Ms * world.plan.slot_ms);
    let mut ends = NEVER;
    while world.now() < ends.min(world.confirmed_at + stall_ms) {
        (0..world.plan.slot_ms).for_each(|_| world.step(validators));
        let finalized = world.finalized.iter().copied().max().unwrap_or_default();
        progress(world.blocks.newest(), finalized);

        // The first finalized block at or after the target decides every measured slot.
        let Some(last) = world.blocks.fork(finalized).take_while(|slot| *slot >= target).last() else {
            continue;
        };
        let block = world.blocks.get(last);
        let is_done = |node| block.has(node, Stage::Finalized) && block.has(node, Stage::Replayed);
        let wait = if world.cluster.online_nodes().all(is_done) {
            0
        } else {
            stragglers_ms
        };
        ends = ends.min(world.now() + wait);
    }

    let tip = validators.tip();
    let chain: Vec<Slot> = world.blocks.fork(tip).filter(|slot| *slot <= target).collect();
    Outcome {
        stalled: ends == NEVER,
        ..Outcome::measure(world, &chain, tip, world.now())
    }
}

fn run_turbine(world: &mut World<'_>, progress: &dyn Fn(Slot, Slot)) -> Outcome {
    let mut produced = Vec::new();
    for slot in (1..=world.plan.slots).map(Slot::new) {
        if let Some(leader) = world.leader(slot).filter(|leader| world.cluster.online[*leader]) {
            world.begin_block(leader, slot, Slot::ZERO, world.now() + world.plan.slot_ms);
            produced.push(slot);
        }
        (0..world.plan.slot_ms).for_each(|_| world.step(&mut NoConsensus));
        progress(slot, Slot::ZERO);
    }

    let duration = world.now();
    while !world.turbine.is_idle() {
        world.step(&mut NoConsensus);
    }
    Outcome::measure(world, &produced, Slot::new(world.plan.slots), duration)
}

struct NoConsensus;

impl Validators for NoConsensus {
    fn on_replayed(&mut self, _: &mut World<'_>, _: usize, _: Slot) {}

    fn step(&mut self, _: &mut World<'_>) {}

    fn tip(&self) -> Slot {
        Slot::ZERO
    }
}
