//! What goes wrong in a run, and when: drawn from the seed before it starts.

use super::{
    config::{ByzantineStake, VotesConfig},
    plan::{ByzantineBehavior, ValidatorSpec, WINDOW},
};
use crate::draw;
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use sundog_faults::{Act, Fault, FaultCommand, LinkFaults, LinkOrder};
use sundog_scenario::{Cluster, Consensus, Scenario, Sim, Step};

/// The total stake, in lamports.
const TOTAL_STAKE: u64 = 1_000_000;
/// The most Byzantine stake under which optimistic confirmation holds: 4 %.
const FEW: u64 = TOTAL_STAKE / 25;
/// Slots without faults at the start.
const CALM_START: u64 = 8;
/// The last of every this many seeds forces the split.
const SPLIT_EVERY: u64 = 16;

/// The scenario of a seed. Duplicate blocks spread as shreds, except in seeds 15, 31, 47 and so on, which play their
/// [`split_scenario`].
#[must_use]
pub fn scenario(config: &VotesConfig) -> Scenario {
    let mut scenario = split_scenario(config);
    if config.seed % SPLIT_EVERY != SPLIT_EVERY - 1 {
        let leaders = scenario
            .consensus
            .iter_mut()
            .flat_map(|consensus| consensus.equivocate.drain(..));
        let steps = leaders.map(|leader| Step::timed(1, Fault::Equivocate { to: Vec::new() }.of(leader), None));
        scenario.steps.splice(..0, steps);
    }
    scenario
}

/// The worst case of a seed: each node receives one whole version of a duplicate block, and may vote on it before the
/// conflict shows.
#[must_use]
pub fn split_scenario(config: &VotesConfig) -> Scenario {
    let rng = &mut ChaCha8Rng::seed_from_u64(config.seed);
    let nodes = config.nodes.unwrap_or_else(|| rng.gen_range(4..=6));
    let amount = config.liars.unwrap_or_else(|| {
        *[ByzantineStake::None, ByzantineStake::Few, ByzantineStake::Many]
            .choose(rng)
            .expect("some")
    });
    let validators = validators(rng, nodes, amount);
    let [twin, free_voter] = [ByzantineBehavior::Twin, ByzantineBehavior::Free].map(|behavior| {
        validators
            .iter()
            .position(|validator| validator.behavior == Some(behavior))
    });
    let leaders = (0..=(config.slots * 8) / WINDOW)
        .map(|_| by_stake(rng, &validators))
        .collect();
    let delay_ms = [20, *[60, 150, 150, 300, 700].choose(rng).expect("some")];
    let (loss, disk_ms) = (
        *[0, 0, 2, 10].choose(rng).expect("some"),
        *[5, 20, 200].choose(rng).expect("some"),
    );
    let hosts = nodes + usize::from(twin.is_some());
    let mut steps = draw::outages(rng, hosts, CALM_START..config.slots, 70);
    steps.extend((0..hosts).flat_map(|host| host_faults(rng, host, config.slots)));
    let equivocate = (0..nodes).filter(|validator| validators[*validator].forks).collect();
    Scenario {
        cluster: Cluster {
            stakes: validators.iter().map(|validator| validator.stake).collect(),
            slot_ms: 400,
            ..Cluster::default()
        },
        sim: Sim {
            seed: config.seed,
            delay_ms,
            loss,
        },
        consensus: Some(Consensus {
            leaders,
            disk_ms,
            equivocate,
            second_version_to: Vec::new(),
            twin,
            free_voter,
            without: config.without,
        }),
        ..draw::ending_at(config.slots, steps)
    }
}

/// A host's crashes and slow periods.
fn host_faults(rng: &mut ChaCha8Rng, host: usize, end: u64) -> Vec<Step> {
    let (mut steps, mut slot) = (Vec::new(), rng.gen_range(CALM_START..end));
    for _ in 0..rng.gen_range(0..3) {
        let down = rng.gen_range(1..30);
        if slot + down >= end {
            break;
        }
        steps.push(Step::timed(slot, FaultCommand::Act(host, Act::Kill), Some(down)));
        slot += down + rng.gen_range(1..60);
    }
    if rng.gen_bool(0.3) {
        let (from, delay_ms) = (rng.gen_range(CALM_START..end), rng.gen_range(200..2_500_u64) as u32);
        let slow = LinkOrder::one_way(
            Some(host),
            None,
            LinkFaults {
                delay_ms,
                ..LinkFaults::default()
            },
        );
        steps.push(Step::timed(from, FaultCommand::Link(slow), Some(rng.gen_range(4..40))));
    }
    steps
}

fn by_stake(rng: &mut ChaCha8Rng, validators: &[ValidatorSpec]) -> usize {
    let mut at = rng.gen_range(0..validators.iter().map(|validator| validator.stake).sum());
    let mut led = 0;
    while at >= validators[led].stake {
        at -= validators[led].stake;
        led += 1;
    }
    led
}

/// Draws random stakes. The Byzantine validator, if there is one, comes last.
fn validators(rng: &mut ChaCha8Rng, nodes: usize, amount: ByzantineStake) -> Vec<ValidatorSpec> {
    let byzantine_stake = match amount {
        ByzantineStake::None => 0,
        ByzantineStake::Few => rng.gen_range(FEW / 2..=FEW),
        ByzantineStake::Many => rng.gen_range(TOTAL_STAKE / 10..(TOTAL_STAKE - 1) / 3),
    };
    let honest = if byzantine_stake > 0 { nodes - 1 } else { nodes };
    let shares: Vec<u64> = (0..honest).map(|_| rng.gen_range(1..=10)).collect();
    let (all, left) = (shares.iter().sum::<u64>(), TOTAL_STAKE - byzantine_stake);
    let forking = rng.gen_bool(0.4);
    let mut validators: Vec<ValidatorSpec> = shares
        .into_iter()
        .map(|share| ValidatorSpec {
            stake: left * share / all,
            behavior: None,
            forks: forking && rng.gen_bool(0.4),
        })
        .collect();
    // Gives the remainder of the division to the first validator, so that the stakes add up to exactly the total.
    validators[0].stake += left - validators.iter().map(|validator| validator.stake).sum::<u64>();
    if byzantine_stake > 0 {
        let behavior = if rng.gen_bool(0.5) {
            ByzantineBehavior::Twin
        } else {
            ByzantineBehavior::Free
        };
        validators.push(ValidatorSpec {
            stake: byzantine_stake,
            behavior: Some(behavior),
            forks: true,
        });
    }
    validators
}
