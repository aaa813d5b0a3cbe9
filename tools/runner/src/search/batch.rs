//! Packs several experiments into one run, so that a slow start-up is paid once.
//!
//! An *experiment* is one or two faults in one test. The *calm run* has no faults, and is the baseline.

use super::{calls::have_same_effects, dependencies::Dependencies, experiment::Experiment, queue::Queue, suite::Suite};
use crate::{
    clusters::Speed,
    trial::{AGING_FAULTS, Job, Setup, Trial},
};
use std::{collections::BTreeSet, time::Duration};
use sundog_gateway::{fault::Kind, plan::Plan, scope::Scope};

/// The most experiments in one run. The search learns nothing from any of them until the run has ended.
pub(super) const EXPERIMENTS_MAX: usize = 16;
/// The faults that can outlast their test.
const LASTING_FAULTS: [Kind; 6] = [
    Kind::Silence,
    Kind::Disconnect,
    Kind::Congestion,
    Kind::Fork,
    Kind::Skip,
    Kind::UnrootedTable,
];

/// How much longer than in the calm run a test may take before it has hung. These exceed the longest confirmation
/// timeouts of web3.js and solana-py.
const TIME_MARGIN: Duration = Duration::from_secs(65);
const PYTHON_TIME_MARGIN: Duration = Duration::from_secs(95);
/// The largest ratio of mainnet's slot time to our shortest one.
const MAINNET_SLOWDOWN_MAX: u32 = 8;

/// Experiments in different tests, the most promising first.
pub(super) struct Batch {
    pub experiments: Vec<Experiment>,
    pub speed: Speed,
}

impl Batch {
    /// Takes the most promising experiment from the queue, and then all that can share its run. Returns `None` if
    /// nothing in the queue fits into the remaining time.
    pub(crate) fn pack(queue: &mut Queue, suite: &Suite<'_>, may_be_costly: bool) -> Option<Self> {
        let first = queue.take(|next| (may_be_costly || !next.is_costly()) && suite.can_start(next))?;
        let mut batch = Self {
            speed: suite.speed_for(&first),
            experiments: vec![first],
        };
        while batch.experiments.len() < EXPERIMENTS_MAX
            && let Some(next) = queue.take(|experiment| suite.can_start(experiment) && batch.admits(experiment, suite))
        {
            batch.experiments.push(next);
        }
        Some(batch)
    }

    /// Whether `next` can share a run with the experiments that are already in the batch.
    fn admits(&self, next: &Experiment, suite: &Suite<'_>) -> bool {
        let first = &self.experiments[0];
        let is_test_taken = self.experiments.iter().any(|member| member.test == next.test);
        if is_test_taken || first.needs_own_run() || next.needs_own_run() || next.is_costly() {
            return false;
        }
        if first.needs_mainnet_pace() != next.needs_mainnet_pace() {
            return false;
        }

        // The first experiment decides the cluster, so the others must not need another node or wait for a real chain.
        let adds_node = next.has_any(&[Kind::Stale]) && !first.has_any(&[Kind::Stale]);
        let suits_speed = match self.speed {
            Speed::Instant => suite.speed_for(next) == Speed::Instant,
            Speed::Skipping | Speed::RealTime => !next.has_any(&AGING_FAULTS),
        };
        if !suits_speed || adds_node {
            return false;
        }

        // Most tests survive a fault in a test that they depend on, so the two may share a run. They may not if the
        // later one has already had an inconclusive run, or if the earlier one's fault can outlast its test.
        let endangers = |earlier: &Experiment, later: &Experiment| {
            let needs_caution = later.inconclusive_runs > 0 || earlier.has_any(&LASTING_FAULTS);
            needs_caution && may_disturb(earlier, later, &suite.dependencies)
        };
        !self
            .experiments
            .iter()
            .any(|member| endangers(member, next) || endangers(next, member))
    }

    /// The run that carries out these experiments.
    pub(crate) fn setup(&self, suite: &Suite<'_>, job: &Job<'_>) -> Setup {
        let mut ids = BTreeSet::new();
        let mut watched = Vec::new();
        for experiment in &self.experiments {
            let Experiment {
                test, earlier_writer, ..
            } = experiment;
            ids.extend(earlier_writer.iter().chain([test]).map(String::as_str));
            ids.extend(suite.dependencies.needed_by(test));
            watched.push((test.clone(), self.time_limit(experiment, suite, job)));
        }

        let plan = self.plan().with_fee_history(suite.calm.record.reads_fees());
        Setup {
            plan,
            selection: suite.select(&ids),
            watched,
            deadline: suite.allowance.deadline_for(&self.experiments[0]),
            speed: self.speed,
        }
    }

    /// How long an experiment's test may run before it has hung: twice its time in the calm run, plus the longest that
    /// a correct product may wait for a transaction.
    fn time_limit(&self, experiment: &Experiment, suite: &Suite<'_>, job: &Job<'_>) -> Duration {
        let slowdown = if self.experiments[0].needs_mainnet_pace() {
            MAINNET_SLOWDOWN_MAX
        } else {
            1
        };
        let work_time = 2 * slowdown * suite.calm_time(&experiment.test);

        // The product may wait until its client times out, or until the faults are over and its blockhash has expired.
        let is_python = suite.calm.results.runner.as_deref() == Some("pytest");
        let client_timeout = if is_python { PYTHON_TIME_MARGIN } else { TIME_MARGIN };
        let fault_blocks: u32 = experiment.faults.iter().map(|fault| fault.length).sum();
        let wait_time = client_timeout.max(job.time_to_expire(slowdown * fault_blocks));

        work_time + wait_time
    }

    /// The faults for the gateway to inject, each limited to its own test.
    pub(crate) fn plan(&self) -> Plan {
        if let [only] = self.experiments.as_slice() {
            return Plan::exactly(only.faults.clone()).within(Scope::Test(only.test.clone()));
        }

        // `Scope::Tests` takes one test for each fault, in the same order.
        let mut faults = Vec::new();
        let mut test_of_each_fault = Vec::new();
        for experiment in &self.experiments {
            for fault in &experiment.faults {
                faults.push(fault.clone());
                test_of_each_fault.push(experiment.test.clone());
            }
        }

        // Each distinct lag needs a node of its own, so all stale reads share the longest.
        let lags = faults
            .iter()
            .filter(|fault| fault.kind == Kind::Stale)
            .map(|fault| fault.length);
        let longest = lags.max().unwrap_or_default();
        for fault in faults.iter_mut().filter(|fault| fault.kind == Kind::Stale) {
            fault.length = longest;
        }
        Plan::exactly(faults).within(Scope::Tests(test_of_each_fault))
    }

    /// Whether another test's fault may explain how this experiment went.
    pub(crate) fn has_disturbed(&self, experiment: &Experiment, trial: &Trial, suite: &Suite<'_>) -> bool {
        let went_as_usual = |id: &str| trial.has_passed(id) && have_same_effects(suite.calm, trial, id);
        let mut suspects = self
            .experiments
            .iter()
            .filter(|other| may_disturb(other, experiment, &suite.dependencies));
        suspects.any(|other| !went_as_usual(&other.test))
    }
}

/// Whether the faults of `earlier` can affect the test of `later`. A lasting fault can affect any test that runs after
/// its own, and another fault only the tests that depend on its own.
fn may_disturb(earlier: &Experiment, later: &Experiment, dependencies: &Dependencies<'_>) -> bool {
    if earlier.has_any(&LASTING_FAULTS) {
        dependencies
            .earlier(&later.test)
            .iter()
            .any(|test| test.id == earlier.test)
    } else {
        dependencies.needed_by(&later.test).contains(earlier.test.as_str())
    }
}
