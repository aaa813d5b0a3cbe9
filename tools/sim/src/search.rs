//! The search for a broken rule, apart from its threads: what a trial gives, and which trials are worth more.

use crate::{
    Coverage, World,
    chaos::{self, ChaosOutcome},
    invariants::panic_message,
    votes::{self, Cause, VotesOutcome, checker::HaltCause},
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, VecDeque},
    panic,
};
use sundog_faults::Span;
use sundog_marks::{Mark, Marks};
use sundog_scenario::{At, Broken, NO_NODE_FAILS, RECOVERS, Scenario};
use sundog_types::{ConsensusKind, compact::CompactSort};

/// Scenarios that wait to be varied. When it is full, the oldest goes: what it reached is the least rare.
const PROMISING_MAX: usize = 256;
/// How many variations each gets.
const VARIATIONS: u64 = 4;

/// The results of a run in either world.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum Outcome {
    Alone(VotesOutcome),
    Whole(ChaosOutcome),
    Panicked { seed: u64, violation: String },
}

/// A scenario that was played.
pub struct Trial {
    pub scenario: Scenario,
    pub outcome: Outcome,
    /// The first broken rule, and its slot.
    pub broken: Option<(Broken, u64)>,
    /// Why that rule was broken.
    pub cause: Option<Cause>,
    /// Why the cluster halted, if the protocol permits that.
    pub halt: Option<HaltCause>,
    /// The rare branches that any node took.
    pub marks: Marks,
    coverage: Coverage,
}

impl Trial {
    /// Plays a scenario. A node that panics has broken a rule like any other. A halt that the protocol permits has not.
    #[must_use]
    pub fn of(mut scenario: Scenario) -> Self {
        scenario.rules.allow_halt = true;
        let (played, marks) = sundog_marks::collect(|| panic::catch_unwind(|| Self::play(scenario.clone())));
        let trial = played.unwrap_or_else(|panic| {
            let violation = format!("a panic: {}", panic_message(&*panic));
            let broken = (
                Broken::new(NO_NODE_FAILS, &violation),
                scenario.slots.unwrap_or_default().into(),
            );
            let cause = Some(Cause::of_message(&violation));
            let outcome = Outcome::Panicked {
                seed: scenario.sim.seed,
                violation,
            };
            Self {
                scenario,
                outcome,
                broken: Some(broken),
                cause,
                halt: None,
                marks,
                coverage: Coverage::default(),
            }
        });
        Self { marks, ..trial }
    }

    /// The slot in which this trial broke the same rule as `original`, for the same cause. A smaller scenario that fails
    /// in any other way shows a different bug, so shrinking must not keep it.
    #[must_use]
    pub fn reproduces(&self, original: &Self) -> Option<u64> {
        let ((broken, slot), (expected, _)) = self.broken.as_ref().zip(original.broken.as_ref())?;
        (broken.rule == expected.rule && self.cause == original.cause).then_some(*slot)
    }

    /// Whether Tower BFT halted with more than a third of the stake Byzantine, where no BFT protocol guarantees progress.
    #[must_use]
    pub fn halted_over_a_third(&self) -> bool {
        let total: u64 = self.scenario.cluster.stakes.iter().sum();
        let consensus = self.scenario.consensus_kind();
        let is_over_limit = consensus
            .byzantine_limit()
            .is_met(self.scenario.byzantine_stake(), total);
        self.halt.is_some() && consensus.has_lockouts() && is_over_limit
    }

    fn play(scenario: Scenario) -> Self {
        if scenario.consensus.is_some() {
            let (outcome, coverage, cause) = match scenario.consensus_kind() {
                ConsensusKind::Tower => votes::play_for_cause(&scenario),
                ConsensusKind::Alpenglow => {
                    let outcome = super::votor::play(&scenario);
                    let cause = outcome.violation.as_ref().map(Cause::of_violation);
                    (outcome, Coverage::default(), cause)
                }
            };
            let broken = outcome
                .violation
                .as_ref()
                .map(|violation| (violation.into(), outcome.slots));
            Self {
                scenario,
                halt: outcome.standstill,
                outcome: Outcome::Alone(outcome),
                broken,
                cause,
                marks: Marks::default(),
                coverage,
            }
        } else {
            let (outcome, report, world) = chaos::play(&scenario);
            let cause = report.broken.as_ref().map(|broken| cause_in(&world, broken));
            let broken = report.broken.map(|broken| (broken, report.slot));
            Self {
                scenario,
                halt: world.checkers.permitted_halt,
                outcome: Outcome::Whole(outcome),
                broken,
                cause,
                marks: Marks::default(),
                coverage: world.coverage,
            }
        }
    }
}

/// Why full validators broke a rule.
fn cause_in(world: &World, broken: &Broken) -> Cause {
    match world.violation() {
        Some(violation) => Cause::of_violation(violation),
        None if broken.rule == RECOVERS => Cause::Stuck(world.checkers.blocker(&world.hosts)),
        None => Cause::of_message(&broken.why),
    }
}

/// The sums over the seeds of a search.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Sums {
    pub seeds: u64,
    pub slots: u64,
    pub votes: u64,
    /// Seeds in which no new root came in time, for a reason that is in the rules: halts and slow recoveries.
    pub late: u64,
    /// How many of these had votes divided among versions of a block.
    pub versions: u64,
    /// The further runs that promising seeds got. They are in none of the sums above.
    pub variations: u64,
}

/// How many runs hit each mark. It is stored by their names, so a progress file outlives a mark.
#[derive(Default, Serialize, Deserialize)]
pub struct MarkCounts(BTreeMap<String, u64>);

impl MarkCounts {
    /// Counts one run. Afterward, every mark has an entry.
    pub fn add(&mut self, marks: Marks) {
        for mark in Mark::ALL {
            *self.0.entry(mark.name().to_owned()).or_default() += u64::from(marks.has(*mark));
        }
    }

    /// How many runs hit a mark.
    #[must_use]
    pub fn of(&self, mark: Mark) -> u64 {
        self.0.get(mark.name()).copied().unwrap_or_default()
    }
}

/// What a search has reached.
#[derive(Default, Serialize, Deserialize)]
pub struct Search {
    pub sums: Sums,
    /// Seeds that ended in a halt that the protocol permits.
    #[serde(default)]
    pub halted: u64,
    /// Those seeds by cause. The progress files of earlier releases lack this, so it may add up to fewer.
    #[serde(default)]
    pub halted_by_cause: BTreeMap<HaltCause, u64>,
    /// How many of those [had over a third of the stake Byzantine](Trial::halted_over_a_third).
    #[serde(default)]
    pub halted_over_a_third: u64,
    /// Seeds that recovered later than the lockouts at the heal allowed.
    #[serde(default)]
    pub slow: u64,
    pub coverage: Coverage,
    #[serde(default)]
    pub marks: MarkCounts,
    /// Scenarios that reached something new, each with the seed that it stems from and the variations left to it.
    promising: VecDeque<(u64, Scenario, u64)>,
}

impl Search {
    /// Takes the trial of a seed, or of a variation that stems from it.
    pub fn take(&mut self, seed: u64, trial: &mut Trial) {
        let sums = &mut self.sums;
        let (slots, votes, late) = match &trial.outcome {
            Outcome::Alone(run) => (run.slots, run.votes, run.late),
            Outcome::Whole(run) => (run.slots, run.votes as u64, run.late),
            Outcome::Panicked { .. } => Default::default(),
        };
        if trial.scenario.sim.seed == seed {
            (sums.seeds, sums.slots, sums.votes) = (sums.seeds + 1, sums.slots + slots, sums.votes + votes);
            let late = late && trial.broken.is_none();
            self.slow += u64::from(late && trial.halt.is_none());
            sums.late += u64::from(late);

            if let Some(cause) = trial.halt.filter(|_| trial.broken.is_none()) {
                self.halted += 1;
                *self.halted_by_cause.entry(cause).or_default() += 1;
                self.halted_over_a_third += u64::from(trial.halted_over_a_third());
                sums.versions += u64::from(cause == HaltCause::Versions);
            }
        } else {
            sums.variations += 1;
        }
        self.marks.add(trial.marks);
        if self.coverage.add(std::mem::take(&mut trial.coverage)) {
            self.prefer(seed, trial.scenario.clone());
        }
    }

    /// The scenarios that wait to be varied.
    pub fn promising(&self) -> impl Iterator<Item = &Scenario> {
        self.promising.iter().map(|(_, scenario, _)| scenario)
    }

    fn prefer(&mut self, seed: u64, scenario: Scenario) {
        self.promising.truncate(PROMISING_MAX - 1);
        self.promising.push_front((seed, scenario, VARIATIONS));
    }

    /// A variation of the scenario that reached something new last, with the seed that it stems from: other delays, and
    /// some of its faults a little sooner, later, shorter or longer.
    pub fn variation(&mut self) -> Option<(u64, Scenario)> {
        let (seed, mut scenario, left) = self.promising.pop_front()?;
        if left > 1 {
            self.promising.push_front((seed, scenario.clone(), left - 1));
        }
        let rng = &mut ChaCha8Rng::seed_from_u64(scenario.sim.seed ^ left << 60);
        scenario.sim.seed = rng.gen_range(1 << 40..1 << 50);
        for step in &mut scenario.steps {
            if let (Some(At(at)), Some(Span::Slots(slots)), true) = (&mut step.at, &mut step.span, rng.gen_bool(0.25)) {
                [*at, *slots] = [*at, *slots].map(|number| number.saturating_add_signed(rng.gen_range(-4..=4)).max(1));
            }
        }
        scenario.steps.compact_sort_by_key(|step| step.at);
        Some((seed, scenario))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_seed_that_reaches_something_new_is_varied() {
        let (mut search, scenario) = (Search::default(), votes::scenario(&votes::VotesConfig::default()));
        let varied = [(); 2].map(|()| {
            search.take(1, &mut Trial::of(scenario.clone()));
            std::iter::from_fn(|| search.variation())
                .filter(|(_, new)| new.check().is_ok() && *new != scenario)
                .count() as u64
        });
        assert_eq!(varied, [VARIATIONS, 0]);
        let branches = search.coverage.branches();
        assert!(
            branches["vote.cast"] && branches["heaviest.descendant"] && !branches["tree_full"],
            "{branches:?}"
        );
    }

    #[test]
    fn variations_of_variations_are_valid_scenarios() {
        for seed in 0..200 {
            let alone = votes::scenario(&votes::VotesConfig {
                seed,
                ..Default::default()
            });
            for mut scenario in [
                alone,
                chaos::scenario(&chaos::ChaosConfig {
                    seed,
                    ..Default::default()
                }),
            ] {
                for _ in 0..10 {
                    let mut search = Search::default();
                    search.prefer(seed, scenario);
                    scenario = search.variation().expect("one is promising").1;
                    assert_eq!(scenario.check(), Ok(()), "{scenario}");
                }
            }
        }
    }

    #[test]
    fn halts_with_over_a_third_of_the_stake_byzantine_are_counted_separately() {
        let mut search = Search::default();
        let mut trial = Trial::of(votes::scenario(&votes::VotesConfig::default()));
        trial.halt = Some(HaltCause::Versions);
        for (stakes, counts) in [("[1, 1, 1]", (1, 0)), ("[34, 33, 33]", (2, 1))] {
            let file = format!(
                "cluster.stakes = {stakes}\nsim.seed = 15\nstep = [{{ do = 'spoil 0' }}, {{ do = 'equivocate 0' }}]"
            );
            trial.scenario = file.parse().unwrap();
            search.take(15, &mut trial);
            assert_eq!((search.halted, search.halted_over_a_third), counts);
        }
    }

    #[test]
    fn a_late_recovery_counts_as_slow_and_not_as_a_halt() {
        let mut search = Search::default();
        let mut trial = Trial::of(crate::votor::scenario(1, None, 60));
        let Outcome::Alone(outcome) = &mut trial.outcome else {
            panic!("it runs consensus alone")
        };
        outcome.late = true;
        search.take(1, &mut trial);
        assert_eq!((search.sums.late, search.slow, search.halted), (1, 1, 0));
    }

    #[test]
    fn a_halt_counts_under_its_cause_unless_the_run_also_broke_a_rule() {
        let mut search = Search::default();
        let mut trial = Trial::of(crate::votor::scenario(1, None, 60));
        let Outcome::Alone(outcome) = &mut trial.outcome else {
            panic!("it runs consensus alone")
        };
        outcome.late = true;
        trial.halt = Some(HaltCause::Deadlock);
        search.take(1, &mut trial);
        trial.broken = Some((Broken::new(NO_NODE_FAILS, "a panic"), 0));
        search.take(1, &mut trial);

        assert_eq!((search.sums.late, search.halted), (1, 1));
        assert_eq!(search.halted_by_cause, [(HaltCause::Deadlock, 1)].into());
    }

    #[test]
    fn a_failure_of_the_same_rule_for_another_cause_is_no_reproduction() {
        let without = Some(sundog_scenario::Without::Lockout);
        let config = votes::VotesConfig {
            seed: 0,
            without,
            ..Default::default()
        };
        let trials = (0..20).map(|seed| Trial::of(votes::scenario(&votes::VotesConfig { seed, ..config })));
        let original = trials
            .into_iter()
            .find(|trial| trial.broken.is_some())
            .expect("lockouts matter");

        let mut again = Trial::of(original.scenario.clone());
        assert_eq!(
            again.reproduces(&original),
            original.broken.as_ref().map(|(_, slot)| *slot)
        );
        again.cause = Some(Cause::of_message("another check"));
        assert_eq!(again.reproduces(&original), None);
    }

    #[test]
    fn the_oldest_promising_scenario_is_evicted_when_the_queue_is_full() {
        let mut search = Search::default();
        (0..=PROMISING_MAX as u64).for_each(|seed| search.prefer(seed, Scenario::default()));
        assert_eq!(
            std::iter::from_fn(|| search.variation()).map(|(seed, _)| seed).min(),
            Some(1)
        );
    }
}
