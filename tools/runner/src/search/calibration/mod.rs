//! Finds out, without faults, which shortcuts a suite tolerates, and whether it passes on today's mainnet.
//!
//! The shortcuts are an instant chain, which confirms at once, and skipping the time that a test only waits. A run
//! *like mainnet* has mainnet's rent, consensus and blockhash lifetime. The first calibration run takes every shortcut
//! and is like mainnet, so a suite that passes it needs no other.

mod mainnet;

pub(super) use mainnet::Breakage;

use super::suite::Suite;
use crate::{
    clusters::{Difference, Speed, mainnet_blockhash_time},
    reporter::show_progress,
    trial::{Job, Setup, Trial},
};
use std::collections::BTreeSet;
use sundog_reports::queries::text::counted;
use sundog_terminal::tell;

/// What the runs without faults have shown so far. A *job* makes one run at a time, so several jobs are several copies
/// of the suite.
pub(super) struct Calibration<'a, 'b> {
    /// The jobs apart from the first.
    other_jobs: Vec<Job<'a>>,
    /// The tests that passed with shortcuts, and beside another run if there are several jobs. `None` until a run has
    /// shown that.
    tolerant_tests: Option<BTreeSet<&'b str>>,
    /// The tests that did not pass the run like mainnet, once it has been made.
    mainnet_suspects: Option<BTreeSet<&'b str>>,
    /// Whether every test passed that run.
    pub passes_like_mainnet: bool,
    /// The error of the latest run that could not take place.
    error: Option<String>,
}

impl<'a, 'b> Calibration<'a, 'b> {
    pub(crate) fn new(suite: &Suite<'b>, first: &Job<'a>) -> anyhow::Result<Self> {
        // Copies of a suite can reach each other's files and databases anywhere, so only the user can allow several.
        let jobs = suite.args.jobs.unwrap_or(1);
        let mut other_jobs = Vec::new();
        if jobs > 1 && !first.can_have_siblings() {
            tell("the suite starts its own validator, so it gets one job");
        } else if jobs > 1 && suite.calm.results.uses_uvloop {
            tell("the suite uses uvloop, whose connections Sundog cannot redirect, so it gets one job");
        } else if jobs > 1 {
            tell(format_args!(
                "up to {jobs} copies of the suite will run at once, and share its files and databases"
            ));
            for _ in 1..jobs {
                other_jobs.push(first.sibling()?);
            }
        }
        Ok(Self {
            other_jobs,
            tolerant_tests: None,
            mainnet_suspects: None,
            passes_like_mainnet: false,
            error: None,
        })
    }

    /// Runs `setup` on the first job, and returns that run. A second job, if there is one, calibrates at the same time.
    pub(crate) fn run_beside_calm_run(
        &mut self,
        suite: &Suite<'b>,
        first: &mut Job<'a>,
        setup: &Setup,
    ) -> anyhow::Result<Trial> {
        let calm = suite.calm_setup(&suite.quick_tests, Speed::Instant);
        let differences: &[Difference] = if self.mainnet_suspects.is_none() {
            &Difference::ALL
        } else {
            &[]
        };

        let (trial, calm_trial) = std::thread::scope(|scope| {
            let second_job = self.other_jobs.first_mut();
            let thread = second_job.map(|job| scope.spawn(|| job.run(&calm, differences)));
            let trial = first.run(setup, &[]);
            let calm_trial = thread.map(|thread| thread.join().expect("a job does not panic"));
            (trial, calm_trial)
        });
        let trial = self.tolerate_error(first, trial)?;
        let Some(calm_trial) = calm_trial else { return Ok(trial) };
        let calm_trial = self.tolerate_error(first, calm_trial)?;

        // The calm run proves nothing if it took a port or a file from the other run, which then missed its faults.
        let is_undisturbed = trial.record.faults().len() >= setup.watched.len() || setup.plan.kinds().is_empty();
        let passed = if differences.is_empty() {
            Some(suite.unchanged_in(&calm_trial))
        } else {
            self.note_mainnet(suite, &calm_trial)
        };
        self.tolerant_tests = if is_undisturbed { passed } else { None };
        Ok(trial)
    }

    /// Records the run like mainnet, and returns the tests that tolerate the shortcuts.
    ///
    /// Returns `None` if any test went differently, because either a shortcut or mainnet may be the cause.
    fn note_mainnet(&mut self, suite: &Suite<'b>, trial: &Trial) -> Option<BTreeSet<&'b str>> {
        let suspects: BTreeSet<_> = suite
            .quick_tests
            .iter()
            .copied()
            .filter(|id| !trial.has_passed(id))
            .collect();
        self.passes_like_mainnet = suspects.is_empty();
        self.mainnet_suspects = Some(suspects);

        let unchanged = suite.unchanged_in(trial);
        if unchanged == suite.quick_tests {
            Some(unchanged)
        } else {
            None
        }
    }

    /// The tests that mainnet's rent, consensus or blockhash lifetime breaks. Only the first shard looks for the cause.
    pub(crate) fn try_mainnet(&mut self, suite: &Suite<'b>, first: &mut Job<'a>) -> anyhow::Result<Vec<Breakage>> {
        if self.mainnet_suspects.is_none() {
            show_progress("mainnet");
            let trial = first.run(&suite.calm_setup(&suite.quick_tests, Speed::Instant), &Difference::ALL);
            let trial = self.tolerate_error(first, trial)?;
            let passed = self.note_mainnet(suite, &trial);
            // With several jobs, the tests must also pass side by side.
            self.tolerant_tests = if self.other_jobs.is_empty() { passed } else { None };
        }

        let mut suspects = self.mainnet_suspects.replace(BTreeSet::new()).unwrap_or_default();
        // If the app holds a blockhash for longer than mainnet allows, a pass in the quick run proves nothing. On a
        // busy machine, that run's chain falls behind the clock, so its blockhashes last too long.
        if suite.calm.record.blockhash_held > mainnet_blockhash_time()? {
            suspects = suite.quick_tests.clone();
            self.passes_like_mainnet = false;
        }
        if suspects.is_empty() || suite.args.shard.is_some_and(|shard| shard.index > 1) {
            return Ok(Vec::new());
        }
        match mainnet::diagnose(suite, first, suspects) {
            // The faults can still be tried on the usual cluster.
            Err(error) if !first.is_interrupted() => {
                tell(format_args!("a run like mainnet could not take place: {error:#}"));
                Ok(Vec::new())
            }
            breakages => breakages,
        }
    }

    /// Narrows the suite's quick tests to those that tolerate the shortcuts, and returns the further jobs that can run
    /// beside `first`.
    pub(crate) fn finish(mut self, suite: &mut Suite<'b>, first: &mut Job<'a>) -> anyhow::Result<Vec<Job<'a>>> {
        show_progress("quick");
        let all = suite.quick_tests.clone();
        let calm = suite.calm_setup(&all, Speed::Instant);
        let mut passed = all.clone();
        if self.tolerant_tests.is_none() {
            self.error = None;
            passed = suite.unchanged_in(&self.run_beside_calm_run(suite, first, &calm)?);
        }
        if let Some(side_by_side) = &self.tolerant_tests {
            passed = &passed & side_by_side;
        }

        // The copies of the suite may have disturbed each other, so see whether more tests pass alone.
        if passed != all && !self.other_jobs.is_empty() {
            let why = if self.error.take().is_some() {
                "two runs could not take place"
            } else {
                "the tests do not pass"
            };
            let alone = first.run(&calm, &[]);
            let alone = suite.unchanged_in(&self.tolerate_error(first, alone)?);
            if alone.len() > passed.len() || alone.is_empty() {
                tell(format_args!("{why} side by side, so the search gets one job"));
                self.other_jobs.clear();
                passed = alone;
            }
        }
        if passed != all {
            let tests = counted(all.len() - passed.len(), "test");
            let why = if self.error.is_some() {
                "could not be tried"
            } else {
                "did not pass"
            };
            tell(format_args!(
                "{tests} {why} on an instant chain, and will run in real time"
            ));
        }
        suite.quick_tests = passed;
        Ok(self.other_jobs)
    }

    /// Prints a run's error and returns an empty trial, because the user's flags may not allow an instant chain.
    /// An error with another cause will end a later run.
    fn tolerate_error(&mut self, job: &Job<'_>, trial: anyhow::Result<Trial>) -> anyhow::Result<Trial> {
        let cause = match trial {
            Err(error) if !job.is_interrupted() => format!("{error:#}"),
            trial => return trial,
        };
        if self.error.as_ref() != Some(&cause) {
            tell(format_args!("a run on an instant chain could not take place: {cause}"));
        }
        self.error = Some(cause);
        Ok(Trial::default())
    }
}
