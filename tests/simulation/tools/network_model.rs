//! `sim network` agrees with Agave's erasure formula, with the full simulator, and with itself without vote pools.

use crate::support::holds;
use std::{collections::BTreeMap, time::Duration};
use sundog_network::{Cluster, Outcome, Plan, Protocol, Validator, mainnet};
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::{Slot, alpenglow::Scheme};

const STAKES_SOL: [u64; 10] = [1_000, 600, 400, 100, 100, 100, 100, 100, 100, 100];
/// The full simulator's nodes find each other during the first slots, so those are not measured.
const MEASURED: std::ops::RangeInclusive<u64> = 9..=48;

fn run(plan: &Plan, cluster: &Cluster) -> Outcome {
    sundog_network::run(plan, cluster, &|_, _| {})
}

/// The chance that a node two hops from the leader completes 6,400 data shreds at 15% loss, and its standard error.
fn block_success(erasure: &str) -> (f64, f64) {
    const LEAVES: u32 = 30;
    const BLOCKS: u32 = 100;

    // One of the two large validators leads, so the other is the root of every tree.
    let stakes = [1 << 60; 2].into_iter().chain([1; LEAVES as usize]);
    let cluster = Cluster::new(stakes.map(Validator::new).collect(), mainnet::uniform_geography(2.0));
    let mut plan = Plan {
        protocol: Protocol::TurbineOnly,
        erasure: erasure.parse().unwrap(),
        ..Plan::default()
    };
    (plan.slots, plan.block_shreds, plan.loss_percent, plan.bandwidth_mbps) = (1, 6_400, 15.0, 100_000);
    (plan.repair, plan.relay_recovered) = (false, false);

    // All leaves share the first hop's losses, so only whole blocks are independent samples.
    let mut samples = Vec::new();
    for seed in 0..BLOCKS {
        plan.seed = seed.into();
        let completed = run(&plan, &cluster).without_repair_percent.unwrap() / 100.0 * f64::from(LEAVES + 1);
        let without_root = (completed - 1.0).max(0.0);
        samples.push(without_root / f64::from(LEAVES));
    }
    let mean = samples.iter().sum::<f64>() / f64::from(BLOCKS);
    let variance = samples.iter().map(|sample| (sample - mean).powi(2)).sum::<f64>() / f64::from(BLOCKS - 1);
    (mean, (variance / f64::from(BLOCKS)).sqrt())
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn turbine_reproduces_agaves_block_success_rates() {
    for (erasure, published, error_max) in [("32:32", 0.990_45, 0.004), ("16:16", 0.425_83, 0.02)] {
        let (mean, error) = block_success(erasure);
        assert!(
            error < error_max && (mean - published).abs() < 3.0 * error,
            "{erasure}: {mean} ± {error}"
        );
    }
}

/// The median block's milliseconds until two thirds of the stake have received, confirmed and finalized it.
fn medians(outcome: &Outcome) -> [f64; 3] {
    [&outcome.received, &outcome.confirmed, &outcome.finalized].map(|stage| stage[66].median_ms.unwrap().into())
}

/// The same medians, for full validators.
fn full_medians(setup: Setup) -> [f64; 3] {
    let mut world = World::new(WorldConfig {
        seed: 1,
        stakes: STAKES_SOL.into(),
        setup,
        ..WorldConfig::default()
    });
    // By stage and slot: the time and stake of each node that got there, in order.
    let mut arrivals = BTreeMap::<(usize, u64), Vec<(u64, u64)>>::new();
    let mut reached = [[0; 3]; 10];
    let done = world.run_until(Duration::from_secs(120), |world| {
        for (node, host) in world.hosts.iter().enumerate() {
            let frozen = host
                .observed
                .blocks
                .last_key_value()
                .map_or(Slot::ZERO, |(slot, _)| *slot);
            let confirmed = host
                .observed
                .view
                .as_ref()
                .map_or(Slot::ZERO, |view| view.confirmed.slot());
            for (stage, newest) in [frozen, confirmed, host.observed.finalized].into_iter().enumerate() {
                while reached[node][stage] < newest.get() {
                    reached[node][stage] += 1;
                    arrivals
                        .entry((stage, reached[node][stage]))
                        .or_default()
                        .push((world.engine.now().mono_us, STAKES_SOL[node]));
                }
            }
        }
        reached.iter().flatten().all(|slot| slot >= MEASURED.end())
    });
    assert!(done);
    holds(&world);

    [0, 1, 2].map(|stage| {
        let mut times = Vec::new();
        for slot in MEASURED {
            let (leader_froze, _) = arrivals[&(0, slot)][0];
            let mut stake = 0;
            let decisive = arrivals[&(stage, slot)].iter().find(|(_, more)| {
                stake += more;
                stake * 100 >= STAKES_SOL.iter().sum::<u64>() * 67
            });
            times.push(decisive.unwrap().0 - leader_froze);
        }
        times.sort_unstable();
        times[times.len() / 2] as f64 / 1e3
    })
}

/// The model, with the full simulator's links of 5 to 25 ms and its nearly empty blocks.
fn model_medians(protocol: Protocol) -> [f64; 3] {
    let mut plan = Plan::default();
    (plan.protocol, plan.slots, plan.block_shreds) = (protocol, *MEASURED.end(), 32);
    (plan.jitter_ms, plan.bandwidth_mbps) = (20, 1_000_000);
    medians(&run(
        &plan,
        &Cluster::new(STAKES_SOL.map(Validator::new).into(), mainnet::uniform_geography(10.0)),
    ))
}

#[track_caller]
fn agree(measured: [f64; 3], expected: [f64; 3], tolerance: f64) {
    let is_close = |stage: usize| (measured[stage] / expected[stage] - 1.0).abs() <= tolerance;
    assert!((0..3).all(is_close), "{measured:?} against {expected:?}");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn ten_towers_are_within_15_percent_of_full_validators() {
    agree(model_medians(Protocol::Tower), full_medians(Setup::default()), 0.15);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn ten_votors_are_within_15_percent_of_full_validators() {
    // A full validator reports a block as confirmed only once it is finalized.
    let [received, _, finalized] = model_medians(Protocol::Alpenglow);
    agree(
        [received, finalized, finalized],
        full_medians(Setup::alpenglow(Scheme::StandIn)),
        0.15,
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn pooling_tower_votes_moves_the_medians_by_less_than_5_percent() {
    let cluster = Cluster::new(mainnet::validators(250), mainnet::geography());
    let mut plan = Plan {
        block_shreds: 32,
        ..Plan::default()
    };
    let pooled = medians(&run(&plan, &cluster));
    plan.exact_votes = true;
    agree(pooled, medians(&run(&plan, &cluster)), 0.05);
}

#[test]
fn a_row_of_the_network_table_matches_its_run() {
    let mut plan = Plan::default();
    (plan.protocol, plan.slots, plan.block_shreds) = (Protocol::Alpenglow, 100, 32);
    let outcome = run(&plan, &Cluster::new(mainnet::validators(50), mainnet::geography()));
    let cells = [50, 60, 80, 100].map(|share: usize| outcome.finalized[share - 1].median_ms.unwrap().to_string());

    let row = format!(
        "| `--nodes 50 --block-size 32` | half a round trip | {} |",
        cells.join(" | ")
    );
    let page = include_str!("../../../docs/protocol/measurements.md");
    assert!(
        page.contains(&row),
        "rerun the commands in docs/protocol/measurements.md; one row is now\n{row}"
    );
}

#[test]
fn the_intervals_of_short_runs_contain_the_medians_of_a_long_run() {
    let cluster = Cluster::new(vec![Validator::new(100); 8], mainnet::geography());
    let halves = |outcome: Outcome| [outcome.received[49], outcome.confirmed[49], outcome.finalized[49]];
    for protocol in [Protocol::Tower, Protocol::Alpenglow] {
        let mut plan = Plan::default();
        (plan.protocol, plan.slots, plan.block_shreds) = (protocol, 600, 4);
        plan.erasure = "4:4".parse().unwrap();
        let long = halves(run(&plan, &cluster)).map(|half| half.median_ms.unwrap());

        let mut hits = [0_u32; 3];
        for seed in 1..=20 {
            (plan.seed, plan.slots, plan.stratified_leaders) = (seed, 20, true);
            for (stage, half) in halves(run(&plan, &cluster)).iter().enumerate() {
                hits[stage] += u32::from((half.low_ms.unwrap()..=half.high_ms.unwrap()).contains(&long[stage]));
            }
        }
        assert!(hits.iter().all(|count| *count >= 17), "{protocol}: {hits:?}");
    }
}
