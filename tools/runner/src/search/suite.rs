//! What the search knows about a suite, and the runs and time limits that follow from that.

use super::{budget::Allowance, calls::have_same_effects, dependencies::Dependencies, experiment::Experiment};
use crate::{
    TestArgs,
    attach::results::Status,
    clusters::Speed,
    trial::{Job, Selection, Setup, Trial},
};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};
use sundog_gateway::{fault::Kind, plan::Plan};
use sundog_terminal::invocation::quoted;

/// How much longer than in the calm run a test may take in another run without faults.
const CALM_TIME_MARGIN: Duration = Duration::from_secs(15);
/// The least time that a `hang` needs.
const HANG_TIME: Duration = Duration::from_secs(40);

/// The user's test suite, as the search sees it.
pub(super) struct Suite<'a> {
    pub args: &'a TestArgs,
    /// The first run, which had no faults. Every other run is compared with it.
    pub calm: &'a Trial,
    pub dependencies: Dependencies<'a>,
    /// The passing tests that are not known to fail on an instant chain, which confirms every transaction at once.
    pub quick_tests: BTreeSet<&'a str>,
    /// What the search's budget allows now.
    pub allowance: Allowance,
}

/// The tests that repeat an experiment.
pub(super) struct Rerun {
    pub selection: Selection,
    /// The flags that select the same tests.
    pub flags: String,
}

impl<'a> Suite<'a> {
    pub(crate) fn new(args: &'a TestArgs, calm: &'a Trial) -> Self {
        let mut dependencies = Dependencies::of(calm);
        if args.whole_suite {
            for test in &calm.results.tests {
                dependencies.depend_on_all_earlier(&test.id);
            }
        }
        let quick_tests = calm
            .results
            .with_status(Status::Passed)
            .map(|test| test.id.as_str())
            .collect();
        Self {
            args,
            calm,
            dependencies,
            quick_tests,
            allowance: Allowance::default(),
        }
    }

    /// Whether enough time is left for an experiment to be worth starting.
    pub(crate) fn can_start(&self, experiment: &Experiment) -> bool {
        let least_time = if experiment.has_any(&[Kind::Hang]) {
            HANG_TIME
        } else {
            self.calm_time(&experiment.test)
        };
        self.allowance
            .deadline_for(experiment)
            .is_none_or(|deadline| Instant::now() + least_time < deadline)
    }

    /// How long a test took in the calm run.
    pub(crate) fn calm_time(&self, test: &str) -> Duration {
        self.calm
            .results
            .test(test)
            .map_or(Duration::ZERO, |test| test.duration)
    }

    /// The fastest speed that both the experiment's faults and its test allow.
    pub(crate) fn speed_for(&self, experiment: &Experiment) -> Speed {
        if experiment.needs_real_time() || !self.quick_tests.contains(experiment.test.as_str()) {
            Speed::RealTime
        } else if experiment.needs_usual_cluster() {
            Speed::Skipping
        } else {
            Speed::Instant
        }
    }

    /// The tests that passed in this run with the effects that they had in the calm run.
    pub(crate) fn unchanged_in(&self, trial: &Trial) -> BTreeSet<&'a str> {
        let ids = self
            .calm
            .results
            .with_status(Status::Passed)
            .map(|test| test.id.as_str());
        ids.filter(|id| trial.has_passed(id) && have_same_effects(self.calm, trial, id))
            .collect()
    }

    pub(crate) fn select(&self, ids: &BTreeSet<&str>) -> Selection {
        Selection::of_tests(
            self.calm
                .results
                .tests
                .iter()
                .filter(|test| ids.contains(test.id.as_str())),
        )
    }

    /// A run of these tests without faults. It is never cut short, because its tests would then count as failed.
    pub(crate) fn calm_setup(&self, ids: &BTreeSet<&str>, speed: Speed) -> Setup {
        let watched = ids
            .iter()
            .map(|id| (id.to_string(), CALM_TIME_MARGIN + 2 * self.calm_time(id)))
            .collect();
        Setup {
            plan: Plan::CALM,
            selection: self.select(ids),
            watched,
            deadline: None,
            speed,
        }
    }

    /// Selects a test alone if it passes alone with the same effects, and otherwise with all tests before it.
    pub(crate) fn isolate(&self, experiment: &Experiment, job: &mut Job<'_>) -> anyhow::Result<Rerun> {
        let id = experiment.test.as_str();
        let in_order: Vec<&str> = experiment.earlier_writer.as_deref().into_iter().chain([id]).collect();
        let mut ids: BTreeSet<&str> = in_order.iter().copied().collect();
        let earlier = self.dependencies.earlier(id);

        let mut passes_alone = earlier.iter().all(|test| ids.contains(test.id.as_str()));
        if !passes_alone && !self.args.whole_suite {
            let speed = if self.quick_tests.contains(id) {
                Speed::Instant
            } else {
                Speed::RealTime
            };
            let alone = job.run(&self.calm_setup(&ids, speed), &[])?;
            passes_alone = self.unchanged_in(&alone).contains(id);
        }
        if passes_alone {
            let flags: Vec<String> = in_order.into_iter().map(|id| self.test_flag(id)).collect();
            return Ok(Rerun {
                selection: self.select(&ids),
                flags: flags.join(" "),
            });
        }

        ids.extend(earlier.iter().map(|test| test.id.as_str()));
        Ok(Rerun {
            selection: self.select(&ids),
            flags: self.whole_suite_flags(id),
        })
    }

    pub(crate) fn whole_suite_flags(&self, id: &str) -> String {
        format!("--whole-suite {}", self.test_flag(id))
    }

    fn test_flag(&self, id: &str) -> String {
        // With --test, the calm run has not seen the other tests' names, so a short name might not be unique.
        let name = if self.args.test.is_empty() {
            self.calm.results.short_name(id)
        } else {
            id
        };
        format!("--test {}", quoted(name))
    }
}
