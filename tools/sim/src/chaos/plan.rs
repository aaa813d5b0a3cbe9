//! What goes wrong in a run, and when: drawn from the seed before it starts.

use super::ChaosConfig;
use crate::draw;
use rand::{
    Rng as _, SeedableRng as _,
    seq::{IteratorRandom as _, SliceRandom as _},
};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;
use sundog_faults::{Act, Fault, FaultCommand, Flaw, LinkFaults, LinkOrder, Withheld};
use sundog_scenario::{Cluster, Scenario, Sim, Step};

/// Long enough for a block to cross the slowest sound network in a fraction of a slot.
const SLOT_MS: u64 = 200;
/// Slots without faults at the start: until the first root.
const CALM_START: u64 = 34;
/// One seed in this many has a [`dominant_leader`].
const DOMINANT_EVERY: u64 = 8;

/// The scenario of a seed.
#[must_use]
pub fn scenario(config: &ChaosConfig) -> Scenario {
    let (rng, slots) = (
        &mut ChaCha8Rng::seed_from_u64(config.seed),
        CALM_START..CALM_START + config.slots,
    );
    let nodes = config.nodes.unwrap_or_else(|| rng.gen_range(4..=5));
    let mut stakes: Vec<u64> = (0..nodes).map(|_| rng.gen_range(1..=10) * 100).collect();
    let mut steps = draw::outages(rng, nodes, slots.clone(), 40);
    let mut commands = Vec::from_iter(rng.gen_bool(0.5).then(|| bad_network(rng)));
    for host in 0..nodes {
        steps.extend(crashes(rng, host, slots.clone()));
        steps.extend(
            rng.gen_bool(0.1)
                .then(|| Step::timed(0, Fault::Downgrade.of(host), None)),
        );
        commands.extend((0..rng.gen_range(0..3)).map(|_| host_fault(rng).of(host)));
    }
    if config.seed % DOMINANT_EVERY == 1 && nodes > 1 {
        steps.extend(dominant_leader(rng, &mut stakes, slots.clone()));
    } else {
        let byzantine = (0..nodes)
            .filter(|host| stakes[*host] * 3 < stakes.iter().sum())
            .choose(rng);
        commands.extend(
            byzantine
                .filter(|_| rng.gen_bool(0.5))
                .map(|byzantine| leader_fault(rng, byzantine, nodes).of(byzantine)),
        );
    }
    steps.extend(
        commands
            .into_iter()
            .map(|command| Step::timed(rng.gen_range(slots.clone()), command, Some(rng.gen_range(5..40)))),
    );
    Scenario {
        cluster: Cluster {
            stakes,
            slot_ms: SLOT_MS,
            ..Cluster::default()
        },
        sim: Sim {
            seed: config.seed,
            delay_ms: [2, rng.gen_range(5..40)],
            loss: 0,
        },
        ..draw::ending_at(slots.end, steps)
    }
}

/// Gives a misbehaving leader between a third and half of the stake, while one outage hits all other nodes together.
/// Independent faults almost never let such a fork get far ahead. The leader's votes stay honest, so safety must hold.
fn dominant_leader(rng: &mut ChaCha8Rng, stakes: &mut [u64], slots: Range<u64>) -> Vec<Step> {
    let leader = rng.gen_range(0..stakes.len());
    let percent = rng.gen_range(34..50);
    stakes[leader] = (stakes.iter().sum::<u64>() - stakes[leader]) * percent / (100 - percent);
    let start = rng.gen_range(slots.start..=slots.start.midpoint(slots.end));
    let mut steps = vec![Step::timed(
        start,
        leader_fault(rng, leader, stakes.len()).of(leader),
        Some(rng.gen_range(5..40)),
    )];
    let outages: [fn(usize) -> FaultCommand; 3] = [
        |node| Fault::Skip.of(node),
        |node| FaultCommand::Act(node, Act::Pause),
        |node| FaultCommand::Act(node, Act::Kill),
    ];
    let outage = outages.choose(rng).expect("some");
    let from = start + rng.gen_range(0..8);
    let length = rng.gen_range(20..80);
    let others = (0..stakes.len()).filter(|node| *node != leader);
    steps.extend(others.map(|node| Step::timed(from, outage(node), Some(length))));
    steps
}

/// A node writes a few times a slot, so a cut after up to 24 writes meets each kind of write.
fn crashes(rng: &mut ChaCha8Rng, host: usize, slots: Range<u64>) -> Vec<Step> {
    let (count, mut next) = (rng.gen_range(0..3), rng.gen_range(slots));
    let crash = |_| {
        let (cut, down, slot) = (
            Act::PowerCut {
                writes: rng.gen_range(0..24),
            },
            rng.gen_range(1..25),
            next,
        );
        next += down + rng.gen_range(1..40);
        let act = *[cut, cut, Act::Kill, Act::Kill, Act::Stop, Act::Pause]
            .choose(rng)
            .expect("some");
        Step::timed(slot, FaultCommand::Act(host, act), Some(down))
    };
    (0..count).map(crash).collect()
}

fn host_fault(rng: &mut ChaCha8Rng) -> Fault {
    match rng.gen_range(0..10) {
        0 | 1 => Fault::Skew {
            ms: *[-10_000, -2_000, -300, 300, 2_000, 10_000].choose(rng).expect("some"),
        },
        2 => Fault::Pace {
            percent: *[90, 110].choose(rng).expect("some"),
        },
        3 | 4 => Fault::SlowDisk {
            ms: rng.gen_range(20..300),
        },
        5 => Fault::FullDisk,
        6 => Fault::Truncate {
            percent: rng.gen_range(5..50),
        },
        7 => Fault::Skip,
        8 => Fault::Lag {
            slots: rng.gen_range(2..20),
        },
        _ => Fault::Withhold {
            what: *[Withheld::Shreds, Withheld::Votes].choose(rng).expect("some"),
        },
    }
}

/// All links are slow, and lose and double packets.
fn bad_network(rng: &mut ChaCha8Rng) -> FaultCommand {
    let [loss_percent, duplicate_percent] = [10, 20].map(|most: u8| rng.gen_range(0..most).into());
    let link_faults = LinkFaults {
        jitter_ms: rng.gen_range(40..400),
        loss_percent,
        duplicate_percent,
        ..LinkFaults::default()
    };
    FaultCommand::Link(LinkOrder::one_way(None, None, link_faults))
}

fn leader_fault(rng: &mut ChaCha8Rng, byzantine: usize, nodes: usize) -> Fault {
    match [Flaw::Hash, Flaw::Ticks, Flaw::Transaction, Flaw::Erasure].get(rng.gen_range(0..8)) {
        Some(how) => Fault::Spoil { how: *how },
        None => Fault::Equivocate {
            to: (0..nodes)
                .filter(|node| *node != byzantine && rng.gen_bool(0.7))
                .collect(),
        },
    }
}
