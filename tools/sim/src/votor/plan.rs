//! Draws a run of Votor alone from a seed.

use crate::draw;
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use sundog_faults::{Act, FaultCommand};
use sundog_scenario::{Cluster, Consensus, Protocol, Scenario, Sim, Step};

/// Stakes are whole percents, so that many runs sit exactly on a threshold.
const TOTAL: u64 = 100;

/// The scenario of a seed. Its faults last for `slots`.
#[must_use]
pub fn scenario(seed: u64, nodes: Option<usize>, slots: u64) -> Scenario {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let nodes = nodes.unwrap_or_else(|| rng.gen_range(4..=7));
    let mut draw_share = |most: u64| *[0, most, most, rng.gen_range(1..=most)].choose(rng).expect("some");
    let byzantine_stake = draw_share(19);
    let offline = draw_share(20);
    let mut stakes: Vec<u64> = [byzantine_stake, offline]
        .into_iter()
        .filter(|stake| *stake > 0)
        .collect();
    let first_correct = stakes.len();
    stakes.resize(nodes, 1);
    for _ in stakes.iter().sum::<u64>()..TOTAL {
        stakes[rng
            .gen_range(first_correct..nodes)
            .min(rng.gen_range(first_correct..nodes))] += 1;
    }
    let mut steps = draw::outages(rng, nodes, 0..slots, 30);
    if offline > 0 {
        steps.push(Step::timed(
            rng.gen_range(0..slots),
            FaultCommand::Act(first_correct - 1, Act::Kill),
            None,
        ));
    }
    let blackout = rng.gen_bool(0.2).then(|| rng.gen_range(0..slots));
    for node in first_correct..nodes {
        let mut next = blackout.unwrap_or_else(|| rng.gen_range(0..slots));
        for _ in 0..rng.gen_range(usize::from(blackout.is_some())..4) {
            let down = rng.gen_range(1..6);
            steps.push(Step::timed(next, FaultCommand::Act(node, Act::Kill), Some(down)));
            next += down + rng.gen_range(1..12);
        }
    }
    let mut leaders: Vec<usize> = (0..nodes).chain((byzantine_stake > 0).then_some(0)).collect();
    leaders.shuffle(rng);
    let equivocate = Vec::from_iter((byzantine_stake > 0).then_some(0));
    let delay_ms = [1, *[10, 100, 250].choose(rng).expect("some")];
    let mut scenario = Scenario {
        cluster: Cluster {
            stakes,
            slot_ms: 400,
            ..Cluster::default()
        },
        sim: Sim {
            seed,
            delay_ms,
            loss: *[0, 0, 5, 15].choose(rng).expect("some"),
        },
        consensus: Some(Consensus {
            leaders,
            disk_ms: rng.gen_range(1..150),
            equivocate,
            ..Consensus::default()
        }),
        ..draw::ending_at(slots, steps)
    };
    scenario.rules.protocol = Some(Protocol::Alpenglow);
    scenario
}
