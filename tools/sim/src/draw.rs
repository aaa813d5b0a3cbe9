//! The parts that the scenarios of both searches are drawn from.

use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use sundog_faults::{FaultCommand, LinkFaults, LinkOrder};
use sundog_scenario::{At, RECOVERS, Scenario, Step};
use sundog_types::compact::CompactSort;

/// Periods one after the other in which the network is whole, partitioned in two or three, or cut one way.
pub(crate) fn outages(rng: &mut ChaCha8Rng, hosts: usize, slots: std::ops::Range<u64>, longest: u64) -> Vec<Step> {
    let (mut steps, mut slot) = (Vec::new(), slots.start + rng.gen_range(0..16));
    while slot < slots.end {
        let commands = match rng.gen_range(0..100) {
            0..25 => Vec::new(),
            25..75 => {
                let parts = rng.gen_range(2..=3_u8);
                let mut groups = vec![Vec::new(); parts.into()];
                (0..hosts).for_each(|host| groups[usize::from(rng.gen_range(0..parts))].push(host));
                groups.retain(|group| !group.is_empty());
                Vec::from_iter((groups.len() > 1).then_some(FaultCommand::Partition(groups)))
            }
            _ => {
                let ends = (0..rng.gen_range(1..=hosts)).map(|_| (rng.gen_range(0..hosts), rng.gen_range(0..hosts)));
                let block = LinkFaults {
                    block: true,
                    ..LinkFaults::default()
                };
                ends.filter(|(from, to)| from != to)
                    .map(|(from, to)| FaultCommand::Link(LinkOrder::one_way(Some(from), Some(to), block)))
                    .collect()
            }
        };
        let length = match rng.gen_range(0..3) {
            0 => rng.gen_range(2..8),
            1 => rng.gen_range(8..24),
            _ => rng.gen_range(24..longest),
        };
        steps.extend(
            commands
                .into_iter()
                .map(|command| Step::timed(slot, command, Some(length))),
        );
        slot += length;
    }
    steps
}

/// A scenario of these steps, after whose last slot the cluster must recover.
pub(crate) fn ending_at(end: u64, mut steps: Vec<Step>) -> Scenario {
    steps.retain(|step| step.at < Some(At(end as u32)));
    steps.compact_sort_by_key(|step| step.at);
    let mut scenario = Scenario {
        slots: Some(end as u32),
        steps,
        ..Scenario::default()
    };
    scenario.rules.end.extend(RECOVERS.parse());
    scenario.rules.allow_halt = true;
    scenario
}
