//! Finds out, without faults, which shortcuts a suite can bear.

use super::suite::Suite;
use crate::{
    clusters::Speed,
    logbook::show_progress,
    trial::{Setup, Trial, Trials},
};
use std::{collections::BTreeSet, num::NonZero, time::Duration};
use sundog_terminal::{tell, text::counted};

/// By default there is one job more than there are cores, because runs often wait. Each needs memory for a cluster.
const DEFAULT_JOBS_MAX: usize = 6;

pub(super) struct Rehearsal<'a, 'b> {
    /// The jobs apart from the first.
    others: Vec<Trials<'a>>,
    /// The tests that passed a calm run beside another run.
    side_by_side: Option<BTreeSet<&'b str>>,
}

impl<'a, 'b> Rehearsal<'a, 'b> {
    pub fn new(suite: &Suite<'b>, first: &Trials<'a>) -> anyhow::Result<Self> {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        let jobs = suite.args.jobs.map_or(DEFAULT_JOBS_MAX.min(cores + 1), usize::from);
        let mut others = Vec::new();
        if first.can_have_siblings() {
            for _ in 1..jobs {
                others.push(first.sibling()?);
            }
        } else if jobs > 1 {
            tell("the suite starts its own validator, so it gets one job");
        }
        Ok(Self { others, side_by_side: None })
    }

    /// Makes a run on the first job, and a calm one beside it if there is a second job.
    pub fn accompany(&mut self, suite: &Suite<'b>, first: &mut Trials<'a>, setup: &Setup) -> anyhow::Result<Trial> {
        let calm = suite.calm_setup(&suite.quick_tests, Speed::Instant);
        let (own, beside) = std::thread::scope(|scope| {
            let beside = self.others.first_mut().map(|second| scope.spawn(|| attempt(second, &calm)));
            (attempt(first, setup), beside.map(|thread| thread.join().expect("a job does not panic")))
        });
        let (own, beside) = (own?, beside.transpose()?);

        // The calm run proves nothing if it won a fight over a port or a file, and so kept the other run from its faults.
        let is_fair = own.record.faults().len() >= setup.watched.len() || setup.plan.kinds().is_empty();
        self.side_by_side = beside.filter(|_| is_fair).map(|trial| suite.unchanged_in(&trial));
        Ok(own)
    }

    /// Narrows the suite's quick tests, and returns the further jobs that can run beside `first`.
    pub fn finish(mut self, suite: &mut Suite<'b>, first: &mut Trials<'a>) -> anyhow::Result<Vec<Trials<'a>>> {
        show_progress("quick");
        let all = suite.quick_tests.clone();
        let calm = suite.calm_setup(&all, Speed::Instant);
        let mut passed = all.clone();
        if self.side_by_side.is_none() && suite.has_time_for(Duration::ZERO) {
            passed = suite.unchanged_in(&self.accompany(suite, first, &calm)?);
        }
        if let Some(side_by_side) = &self.side_by_side {
            passed = &passed & side_by_side;
        }

        if !suite.has_time_for(Duration::ZERO) {
            return Ok(Vec::new());
        }
        if passed != all && !self.others.is_empty() {
            let alone = suite.unchanged_in(&attempt(first, &calm)?);
            if alone.len() > passed.len() || alone.is_empty() {
                tell("the tests do not pass side by side, so they get one job");
                self.others.clear();
                passed = alone;
            }
        }
        if passed != all {
            let tests = counted(all.len() - passed.len(), "test");
            tell(format_args!("{tests} did not pass on an instant chain, and will run in real time"));
        }
        suite.quick_tests = passed;
        Ok(self.others)
    }
}

/// The user's flags may not allow an instant chain, and then no test passes on it. Any other error recurs in a later run.
fn attempt(job: &mut Trials<'_>, setup: &Setup) -> anyhow::Result<Trial> {
    let trial = job.run(setup);
    if job.is_interrupted() { trial } else { Ok(trial.unwrap_or_default()) }
}
