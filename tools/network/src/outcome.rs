//! What a run measured.

use crate::{
    Cluster, Protocol,
    blocks::{Block, Stage},
    calendar::{Ms, NEVER},
    links::{Interface, Traffic},
    sample::{Sample, rooting_margin},
    world::World,
};
use serde::{Deserialize, Serialize};
use sundog_types::{Slot, compact::CompactSort};

/// What a run measured.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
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
    /// The regions that have validators, from the most stake down.
    pub regions: Vec<RegionShare>,
    /// The sample behind `received`: every block of the measured slots.
    pub produced: Sample,
    /// The sample behind `confirmed` and `finalized`: those blocks that are on the chosen fork.
    pub chosen: Sample,
    /// One entry for each percent of the online stake, from 1 to 100.
    pub received: Vec<Latency>,
    /// Optimistic confirmation under Tower BFT, and notarization under Alpenglow.
    pub confirmed: Vec<Latency>,
    pub finalized: Vec<Latency>,
}

/// The time from a block's end until a share of the online stake reached a stage. `None` means never.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latency {
    pub stake_percent: u8,
    /// The median over blocks.
    pub median_ms: Option<u32>,
    /// The 90th percentile over blocks.
    pub p90_ms: Option<u32>,
    /// The lower end of the median's confidence interval. Both ends are also `None` with fewer than two leaders.
    pub low_ms: Option<u32>,
    /// The upper end of that interval.
    pub high_ms: Option<u32>,
}

/// A region's part of the cluster, online or not.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegionShare {
    pub name: String,
    pub nodes: usize,
    pub stake_percent: f64,
}

/// Bytes per second of the online nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rates {
    pub median: u64,
    pub max: u64,
    pub mean: u64,
    pub mean_turbine: u64,
    pub mean_repair: u64,
    pub mean_votes: u64,
}

impl Outcome {
    /// `chain` is the measured blocks of the chosen fork, which ends at `tip`.
    pub(crate) fn measure(world: &World<'_>, chain: &[Slot], tip: Slot, duration: Ms) -> Self {
        let cluster = world.cluster;
        let measured = world.blocks.by_slot.range(Slot::new(1)..=Slot::new(world.plan.slots));
        let produced: Vec<Slot> = measured
            .filter(|(_, block)| block.ends < world.now())
            .map(|(slot, _)| *slot)
            .collect();
        let decided = tip.get().min(world.plan.slots);
        let chosen = Sample::of(chain);
        let finality_margin = if world.plan.protocol == Protocol::Tower {
            rooting_margin(world, tip, chosen)
        } else {
            0
        };

        let (mut deliveries, mut unrepaired) = (0, 0);
        for block in produced.iter().map(|slot| world.blocks.get(*slot)) {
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
            skipped_slots: decided - chain.len() as u64,
            undecided_slots: world.plan.slots - decided,
            stalled: false,
            without_repair_percent: percent(unrepaired, deliveries),
            fast_finalized_percent: None,
            queue_drops: world.links.overflows,
            virtual_ms: duration,
            sent_bytes_per_second: rates(world, duration, |interface| interface.sent),
            received_bytes_per_second: rates(world, duration, |interface| interface.received),
            regions: regions(cluster),
            produced: Sample::of(&produced),
            chosen,
            received: latencies(world, &produced, Stage::Received, 0),
            confirmed: latencies(world, chain, Stage::Confirmed, 0),
            finalized: latencies(world, chain, Stage::Finalized, finality_margin),
        }
    }
}

/// A percentage with three decimals.
pub(crate) fn percent(part: u128, whole: u128) -> Option<f64> {
    (whole > 0).then(|| (part as f64 / whole as f64 * 1e5).round() / 1e3)
}

fn regions(cluster: &Cluster) -> Vec<RegionShare> {
    let mut shares = Vec::new();
    for (index, region) in cluster.geography.iter().enumerate() {
        let members: Vec<usize> = (0..cluster.nodes())
            .filter(|node| cluster.regions[*node] == index)
            .collect();
        let stake: u64 = members.iter().map(|node| cluster.stakes[*node]).sum();
        let stake_percent = percent(stake.into(), cluster.total_stake().into()).unwrap_or_default();
        shares.push(RegionShare {
            name: region.name.clone(),
            nodes: members.len(),
            stake_percent,
        });
    }
    shares.retain(|share| share.nodes > 0);
    shares.compact_sort_by(|one, other| other.stake_percent.total_cmp(&one.stake_percent));
    shares
}

/// Each interval extends at least `margin` to either side of its median.
fn latencies(world: &World<'_>, slots: &[Slot], stage: Stage, margin: Ms) -> Vec<Latency> {
    let curves: Vec<Vec<Ms>> = slots
        .iter()
        .map(|slot| curve(world.cluster, world.blocks.get(*slot), stage))
        .collect();
    let ranks = Sample::of(slots).interval_ranks();

    let mut latencies = Vec::new();
    for stake_percent in 1..=100 {
        let mut times: Vec<Ms> = curves
            .iter()
            .map(|curve| curve[usize::from(stake_percent) - 1])
            .collect();
        times.sort_unstable();
        let [median_ms, p90_ms] = [50, 90].map(|percentile| {
            let rank = (times.len() * percentile).div_ceil(100).checked_sub(1)?;
            Some(times[rank]).filter(|time| *time != NEVER)
        });

        let [mut low, mut high] = ranks.map_or([NEVER; 2], |ranks| ranks.map(|rank| times[rank]));
        if let Some(median) = median_ms
            && ranks.is_some()
        {
            low = low.min(median.saturating_sub(margin));
            high = high.max(median.saturating_add(margin));
        }
        let [low_ms, high_ms] = [low, high].map(|time| (time != NEVER).then_some(time));
        latencies.push(Latency {
            stake_percent,
            median_ms,
            p90_ms,
            low_ms,
            high_ms,
        });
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
    let mut arrivals: Vec<(Ms, u64)> = cluster
        .online_nodes()
        .map(|node| (time(node), cluster.stakes[node]))
        .collect();
    arrivals.sort_unstable();

    let online = u128::from(cluster.online_stake());
    let (mut curve, mut reached) = (Vec::new(), 0);
    for (at, stake) in arrivals {
        reached += u128::from(stake);
        curve.resize(
            (reached * 100 / online) as usize,
            if at == NEVER { NEVER } else { at - block.ends },
        );
    }
    curve
}

fn rates(world: &World<'_>, duration: Ms, bytes: fn(&Interface) -> [u64; 3]) -> Rates {
    let nodes: Vec<[u64; 3]> = world
        .cluster
        .online_nodes()
        .map(|node| bytes(&world.links.interfaces[node]))
        .collect();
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
