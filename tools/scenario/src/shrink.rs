//! Makes a scenario of the search smaller, for as long as it fails in the same way.

use crate::{Action, At, Scenario};
use sundog_faults::Span;
use sundog_types::schedule::LEADER_WINDOW_SLOTS;

/// Any change moves all later delays, so a smaller scenario may need another seed. So many are tried at the end.
const SEEDS: u64 = 8;

/// Shrinks a scenario that breaks a rule in this slot, with about so many `runs`. `first` plays scenarios, and returns the
/// place of the first that reproduces the failure, and in which slot.
pub fn shrink(
    mut best: Scenario,
    mut slot: u64,
    mut runs: usize,
    first: impl Fn(&[Scenario]) -> Option<(usize, u64)>,
) -> Scenario {
    for seeds in [1, SEEDS] {
        loop {
            let before = best.clone();
            for pass in [ended, fewer_steps, fewer_nodes, plainer, shorter] {
                // What failed before a success mostly fails again, so a pass goes on from there.
                let mut from = 0;
                loop {
                    let smaller = pass(&best, slot)
                        .into_iter()
                        .filter(|smaller| *smaller != best && smaller.check().is_ok());
                    let reseeded = |smaller: Scenario| {
                        (0..seeds).map(move |more| smaller.with(|new| new.sim.seed = new.sim.seed.wrapping_add(more)))
                    };
                    let mut tries: Vec<Scenario> = smaller.skip(from).flat_map(reseeded).take(runs).collect();
                    let found = first(&tries);
                    runs -= found.map_or(tries.len(), |(place, _)| place + 1);
                    let Some((place, at)) = found else { break };
                    (best, slot, from) = (tries.swap_remove(place), at, (from + place / seeds as usize) / 2);
                }
            }
            if best == before {
                break;
            }
        }
    }
    let mut last = ended(&best, slot);
    first(&last).map_or(best, |(place, _)| last.swap_remove(place))
}

impl Scenario {
    fn with(&self, change: impl FnOnce(&mut Self)) -> Self {
        let mut changed = self.clone();
        change(&mut changed);
        changed
    }

    /// Removes a node from all but the stakes. Its turns as leader go to the `heir`.
    fn forget(&mut self, gone: usize, heir: usize) {
        let number = |node: usize| (node != gone).then(|| node - usize::from(node > gone));
        self.steps.retain_mut(|step| {
            let Some(Action::Order(order)) = &mut step.action else {
                return true;
            };
            order
                .verb
                .clone()
                .renumbered(number)
                .map(|verb| order.verb = verb)
                .is_some()
        });
        if let Some(alone) = &mut self.consensus {
            alone.leaders = alone
                .leaders
                .iter()
                .filter_map(|leader| number(*leader).or(number(heir)))
                .collect();
            alone.equivocate = alone.equivocate.iter().copied().filter_map(number).collect();
            alone.second_version_to = alone.second_version_to.iter().copied().filter_map(number).collect();
            (alone.twin, alone.free_voter) = (alone.twin.and_then(number), alone.free_voter.and_then(number));
        }
    }
}

/// Without all that comes after the rule is broken.
fn ended(best: &Scenario, slot: u64) -> Vec<Scenario> {
    vec![best.with(|new| {
        new.steps.retain(|step| step.at <= Some(At(slot as u32)));
        new.slots = new.slots.min(Some(slot as u32 + 2));
        new.consensus
            .iter_mut()
            .for_each(|alone| alone.leaders.truncate((slot / LEADER_WINDOW_SLOTS) as usize + 2));
    })]
}

/// Without all steps, then without each half, each quarter, and so on.
fn fewer_steps(best: &Scenario, _: u64) -> Vec<Scenario> {
    let steps = best.steps.len();
    let sizes = std::iter::successors(Some(steps), |size| Some(size / 2)).take_while(|size| *size > 0);
    let parts = sizes.flat_map(|size| (0..steps).step_by(size).map(move |from| from..steps.min(from + size)));
    parts.map(|part| best.with(|new| drop(new.steps.drain(part)))).collect()
}

/// With a node merged into another, which keeps the stake on each side of a partition.
fn fewer_nodes(best: &Scenario, _: u64) -> Vec<Scenario> {
    let nodes = best.cluster.stakes.len();
    let pairs =
        (1..nodes.min(8)).flat_map(|distance| (0..nodes).rev().map(move |gone| (gone, (gone + distance) % nodes)));
    let merged = |(gone, heir): (usize, usize)| {
        best.with(|new| {
            new.cluster.stakes[heir] += new.cluster.stakes[gone];
            new.cluster.stakes.remove(gone);
            // The other nodes stay where they are.
            new.cluster.regions = best.regions();
            if gone < new.cluster.regions.len() {
                new.cluster.regions.remove(gone);
            }
            new.cluster.nodes = None;
            new.forget(gone, heir);
        })
    };
    pairs.map(merged).collect()
}

/// Without the troubles that no step names.
fn plainer(best: &Scenario, _: u64) -> Vec<Scenario> {
    let changes: [fn(&mut Scenario); 5] = [
        |new| new.sim.loss = 0,
        |new| new.sim.delay_ms[1] = new.sim.delay_ms[0],
        |new| new.load = None,
        |new| new.consensus.iter_mut().for_each(|alone| alone.equivocate.clear()),
        |new| {
            new.consensus
                .iter_mut()
                .for_each(|alone| (alone.twin, alone.free_voter) = (None, None));
            new.forget(new.nodes(), 0);
        },
    ];
    changes.into_iter().map(|change| best.with(change)).collect()
}

/// With everything sooner by whole turns of leaders, with a fault of half its time, or with an earlier healing if the
/// rule is broken after that.
fn shorter(best: &Scenario, slot: u64) -> Vec<Scenario> {
    let turn = LEADER_WINDOW_SLOTS as u32;
    let calm = best
        .steps
        .first()
        .and_then(|step| step.at)
        .map_or(0, |at| at.0.saturating_sub(1) / turn);
    let sooner = [calm, calm / 2, calm / 4].map(|turns| {
        best.with(|new| {
            new.steps
                .iter_mut()
                .flat_map(|step| &mut step.at)
                .for_each(|at| at.0 -= turns * turn);
            new.slots = new.slots.map(|slots| slots.saturating_sub(turns * turn));
            for leaders in new.consensus.iter_mut().map(|alone| &mut alone.leaders) {
                let turns = turns as usize % leaders.len();
                leaders.rotate_left(turns);
            }
        })
    });
    let halved = (0..best.steps.len()).map(|place| {
        best.with(|new| {
            if let Some(Span::Slots(slots)) = &mut new.steps[place].span {
                *slots = slots.div_ceil(2);
            }
        })
    });
    let last = best.steps.last().and_then(|step| step.at).map_or(0, |at| at.0);
    let earlier_end = best.with(|new| new.slots = new.slots.map(|slots| slots.min((slots + last).div_ceil(2))));

    let mut candidates: Vec<_> = sooner.into_iter().chain(halved).collect();
    if best.slots < Some(slot as u32) {
        candidates.push(earlier_end);
    }
    candidates
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Step;
    use sundog_faults::{Act, Fault, FaultCommand};

    #[test]
    fn only_the_nodes_steps_and_slots_that_matter_are_left() {
        let mut scenario: Scenario = "slots = 200\ncluster.nodes = 6".parse().unwrap();
        scenario.steps = (0..20)
            .map(|at| Step::timed(at * 8 + 1, Fault::Skip.of(at as usize % 6), Some(9)))
            .collect();
        scenario.steps[7] = Step::timed(57, FaultCommand::Act(4, Act::Kill), Some(40));
        // It breaks when one of at least two nodes has been dead for five slots.
        let breaks = |scenario: &Scenario| {
            let is_cause = |step: &&Step| {
                matches!(
                    (step.verb(), step.span),
                    (Some(FaultCommand::Act(..)), Some(Span::Slots(5..)))
                )
            };
            let slot = scenario.steps.iter().find(is_cause)?.at?.0 + 5;
            (scenario.nodes() >= 2 && scenario.slots >= Some(slot)).then_some(u64::from(slot))
        };
        let shrunk = shrink(scenario, 62, 999, |tries| {
            tries.iter().enumerate().find_map(|(at, one)| Some((at, breaks(one)?)))
        });
        assert_eq!(
            (shrunk.nodes(), shrunk.slots, shrunk.steps),
            (
                2,
                Some(8),
                vec![Step::timed(1, FaultCommand::Act(1, Act::Kill), Some(5))]
            )
        );
    }
}
