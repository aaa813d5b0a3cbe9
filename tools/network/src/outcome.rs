//! What a run measured.

use crate::{
    Cluster,
    blocks::{Block, Stage},
    calendar::{Ms, NEVER},
    links::{Interface, Traffic},
    world::World,
};
use serde::Serialize;
use sundog_types::Slot;

/// What a run measured.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Outcome {
    pub nodes: usize,
    pub offline_nodes: usize,
    pub offline_stake_percent: f64,
    /// Measured slots that have no block on the chosen fork.
    pub skipped_slots: u64,
    /// Measured slots that the chosen fork never reached.
    pub undecided_slots: u64,
    /// Whether the run ended before any node had finalized the measured slots.
    pub stalled: bool,
    /// How often a node other than the leader completed a block without repair.
    pub without_repair_percent: Option<f64>,
    /// Under Alpenglow, how often a node finalized a block in one round, weighted by stake.
    pub fast_finalized_percent: Option<f64>,
    /// Packets that were dropped because their sender's upload queue was full.
    pub queue_drops: u64,
    pub virtual_ms: u32,
    pub sent_bytes_per_second: Rates,
    pub received_bytes_per_second: Rates,
    /// One entry for each percent of the online stake, from 1 to 100.
    pub received: Vec<Latency>,
    /// Optimistic confirmation under Tower BFT, and notarization under Alpenglow.
    pub confirmed: Vec<Latency>,
    pub finalized: Vec<Latency>,
}

/// The time from a block's end until a share of the online stake reached a stage. `None` means never.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Latency {
    pub stake_percent: u8,
    /// The median over blocks.
    pub median_ms: Option<u32>,
    /// The 90th percentile over blocks.
    pub p90_ms: Option<u32>,
}

/// Bytes per second of the online nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Rates {
    pub median: u64,
    pub max: u64,
    pub mean: u64,
    pub mean_turbine: u64,
    pub mean_repair: u64,
    pub mean_votes: u64,
}

impl Outcome {
    /// `chain` is the chosen fork's blocks among the slots up to `decided`.
    pub(crate) fn measure(world: &World<'_>, chain: &[Slot], decided: Slot, duration: Ms) -> Self {
        let cluster = world.cluster;
        let measured = world.blocks.by_slot.range(Slot::new(1)..=Slot::new(world.plan.slots));
        let produced: Vec<&Block> = measured.map(|(_, block)| block).filter(|block| block.ends < world.now()).collect();
        let chosen: Vec<&Block> = chain.iter().map(|slot| world.blocks.get(*slot)).collect();

        let (mut deliveries, mut unrepaired) = (0, 0);
        for block in &produced {
            for node in cluster.online_nodes().filter(|node| *node != block.leader) {
                deliveries += 1;
                unrepaired += u128::from(block.has(node, Stage::Received) && !block.repaired[node]);
            }
        }

        let offline_stake = cluster.total_stake() - cluster.online_stake();
        Self {
            nodes: cluster.nodes(),
            offline_nodes: cluster.nodes() - cluster.online_nodes().count(),
            offline_stake_percent: percent(offline_stake.into(), cluster.total_stake().into()).unwrap_or_default(),
            skipped_slots: decided.get() - chain.len() as u64,
            undecided_slots: world.plan.slots - decided.get(),
            stalled: false,
            without_repair_percent: percent(unrepaired, deliveries),
            fast_finalized_percent: None,
            queue_drops: world.links.overflows,
            virtual_ms: duration,
            sent_bytes_per_second: rates(world, duration, |interface| interface.sent),
            received_bytes_per_second: rates(world, duration, |interface| interface.received),
            received: latencies(cluster, &produced, Stage::Received),
            confirmed: latencies(cluster, &chosen, Stage::Confirmed),
            finalized: latencies(cluster, &chosen, Stage::Finalized),
        }
    }
}

/// A percentage with three decimals.
pub(crate) fn percent(part: u128, whole: u128) -> Option<f64> {
    (whole > 0).then(|| (part as f64 / whole as f64 * 1e5).round() / 1e3)
}

fn latencies(cluster: &Cluster, blocks: &[&Block], stage: Stage) -> Vec<Latency> {
    let curves: Vec<Vec<Ms>> = blocks.iter().map(|block| curve(cluster, block, stage)).collect();
    let mut latencies = Vec::new();
    for stake_percent in 1..=100 {
        let mut times: Vec<Ms> = curves.iter().map(|curve| curve[usize::from(stake_percent) - 1]).collect();
        times.sort_unstable();
        let [median_ms, p90_ms] = [50, 90].map(|percentile| {
            let rank = (times.len() * percentile).div_ceil(100).checked_sub(1)?;
            Some(times[rank]).filter(|time| *time != NEVER)
        });
        latencies.push(Latency { stake_percent, median_ms, p90_ms });
    }
    latencies
}

/// How long each percent of the online stake took to reach a stage of one block.
fn curve(cluster: &Cluster, block: &Block, stage: Stage) -> Vec<Ms> {
    let time = |node| match stage {
        Stage::Received => block.time(node, stage),
        // A certificate can overtake its block, but a node cannot serve a block before it has replayed it.
        _ => block.time(node, stage).max(block.time(node, Stage::Replayed)),
    };
    let mut arrivals: Vec<(Ms, u64)> = cluster.online_nodes().map(|node| (time(node), cluster.stakes[node])).collect();
    arrivals.sort_unstable();

    let online = u128::from(cluster.online_stake());
    let (mut curve, mut reached) = (Vec::new(), 0);
    for (at, stake) in arrivals {
        reached += u128::from(stake);
        curve.resize((reached * 100 / online) as usize, if at == NEVER { NEVER } else { at - block.ends });
    }
    curve
}

fn rates(world: &World<'_>, duration: Ms, bytes: fn(&Interface) -> [u64; 3]) -> Rates {
    let nodes: Vec<[u64; 3]> = world.cluster.online_nodes().map(|node| bytes(&world.links.interfaces[node])).collect();
    let mut totals: Vec<u64> = nodes.iter().map(|node| node.iter().sum()).collect();
    totals.sort_unstable();

    let rate = |bytes: u64| bytes * 1_000 / u64::from(duration);
    let mean =
        |traffic: Traffic| rate(nodes.iter().map(|node| node[traffic as usize]).sum::<u64>() / nodes.len() as u64);
    let [mean_turbine, mean_repair, mean_votes] = [Traffic::Turbine, Traffic::Repair, Traffic::Votes].map(mean);
    Rates {
        median: rate(totals[totals.len() / 2]),
        max: rate(totals[totals.len() - 1]),
        mean: mean_turbine + mean_repair + mean_votes,
        mean_turbine,
        mean_repair,
        mean_votes,
    }
}
