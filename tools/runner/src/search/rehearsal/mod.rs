//! Finds out, without faults, which shortcuts a suite can bear, and whether it passes on today's mainnet.
//!
//! The first calm run takes every shortcut and is like mainnet, so a suite that passes it needs no other.

mod mainnet;

pub(super) use mainnet::Breakage;

use super::suite::Suite;
use crate::{
    clusters::{Difference, Speed, mainnet_blockhash_time},
    logbook::show_progress,
    trial::{Setup, Trial, Trials},
};
use std::{collections::BTreeSet, time::Duration};
use sundog_queries::text::counted;
use sundog_terminal::tell;

pub(super) struct Rehearsal<'a, 'b> {
    /// The jobs apart from the first.
    others: Vec<Trials<'a>>,
    /// The tests that passed a calm run, beside another run if there are several jobs.
    passed: Option<BTreeSet<&'b str>>,
    /// The tests that did not pass the run like mainnet, once it has been made.
    mainnet_suspects: Option<BTreeSet<&'b str>>,
    /// Whether every test passed that run.
    pub bears_mainnet: bool,
    /// Why the latest run that could not take place did not.
    error: Option<String>,
}

impl<'a, 'b> Rehearsal<'a, 'b> {
    pub(crate) fn new(suite: &Suite<'b>, first: &Trials<'a>) -> anyhow::Result<Self> {
        // Copies of a suite can reach each other's files and databases anywhere, so only the user can allow several.
        let jobs = suite.args.jobs.unwrap_or(1);
        let mut others = Vec::new();
        if jobs > 1 && !first.can_have_siblings() {
            tell("the suite starts its own validator, so it gets one job");
        } else if jobs > 1 && suite.calm.results.uses_uvloop {
            tell("the suite uses uvloop, whose connections Sundog cannot redirect, so it gets one job");
        } else if jobs > 1 {
            tell(format_args!(
                "up to {jobs} copies of the suite will run at once, and share its files and databases"
            ));
            for _ in 1..jobs {
                others.push(first.sibling()?);
            }
        }
        Ok(Self {
            others,
            passed: None,
            mainnet_suspects: None,
            bears_mainnet: false,
            error: None,
        })
    }

    /// Makes a run on the first job, and a calm one beside it if there is a second job.
    pub(crate) fn accompany(
        &mut self,
        suite: &Suite<'b>,
        first: &mut Trials<'a>,
        setup: &Setup,
    ) -> anyhow::Result<Trial> {
        let calm = suite.calm_setup(&suite.quick_tests, Speed::Instant);
        let differences: &[Difference] = if self.mainnet_suspects.is_none() {
            &Difference::ALL
        } else {
            &[]
        };
        let (own, beside) = std::thread::scope(|scope| {
            let beside = self
                .others
                .first_mut()
                .map(|second| scope.spawn(|| second.run(&calm, differences)));
            (
                first.run(setup, &[]),
                beside.map(|thread| thread.join().expect("a job does not panic")),
            )
        });
        let own = self.settle(first, own)?;
        let Some(beside) = beside else { return Ok(own) };
        let beside = self.settle(first, beside)?;

        // The calm run proves nothing if it won a fight over a port or a file, and so kept the other run from its faults.
        let is_fair = own.record.faults().len() >= setup.watched.len() || setup.plan.kinds().is_empty();
        let passed = if differences.is_empty() {
            Some(suite.unchanged_in(&beside))
        } else {
            self.note_mainnet(suite, &beside)
        };
        self.passed = passed.filter(|_| is_fair);
        Ok(own)
    }

    /// Returns the tests that bear the shortcuts, unless a failure leaves it open whether mainnet is to blame.
    fn note_mainnet(&mut self, suite: &Suite<'b>, trial: &Trial) -> Option<BTreeSet<&'b str>> {
        self.mainnet_suspects = Some(
            suite
                .quick_tests
                .iter()
                .copied()
                .filter(|id| !trial.has_passed(id))
                .collect(),
        );
        self.bears_mainnet = self.mainnet_suspects.as_ref().is_some_and(BTreeSet::is_empty);
        Some(suite.unchanged_in(trial)).filter(|passed| *passed == suite.quick_tests)
    }

    /// The tests that mainnet's rent, consensus or blockhash lifetime breaks. Only the first shard looks for the cause.
    pub(crate) fn try_mainnet(&mut self, suite: &Suite<'b>, first: &mut Trials<'a>) -> anyhow::Result<Vec<Breakage>> {
        if self.mainnet_suspects.is_none() && suite.has_time_for(Duration::ZERO) {
            show_progress("mainnet");
            let trial = first.run(&suite.calm_setup(&suite.quick_tests, Speed::Instant), &Difference::ALL);
            let trial = self.settle(first, trial)?;
            self.passed = self.note_mainnet(suite, &trial).filter(|_| self.others.is_empty());
        }

        let mut suspects = self.mainnet_suspects.replace(BTreeSet::new()).unwrap_or_default();
        // On a busy machine, the quick run's chain falls behind the clock, and its blockhashes last too long.
        if suite.calm.record.blockhash_held > mainnet_blockhash_time()? {
            (suspects, self.bears_mainnet) = (suite.quick_tests.clone(), false);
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

    /// Narrows the suite's quick tests, and returns the further jobs that can run beside `first`.
    pub(crate) fn finish(mut self, suite: &mut Suite<'b>, first: &mut Trials<'a>) -> anyhow::Result<Vec<Trials<'a>>> {
        show_progress("quick");
        let all = suite.quick_tests.clone();
        let calm = suite.calm_setup(&all, Speed::Instant);
        let mut passed = all.clone();
        if self.passed.is_none() && suite.has_time_for(Duration::ZERO) {
            self.error = None;
            passed = suite.unchanged_in(&self.accompany(suite, first, &calm)?);
        }
        if let Some(side_by_side) = &self.passed {
            passed = &passed & side_by_side;
        }

        if !suite.has_time_for(Duration::ZERO) {
            return Ok(Vec::new());
        }
        if passed != all && !self.others.is_empty() {
            let why = if self.error.take().is_some() {
                "two runs could not take place"
            } else {
                "the tests do not pass"
            };
            let alone = first.run(&calm, &[]);
            let alone = suite.unchanged_in(&self.settle(first, alone)?);
            if alone.len() > passed.len() || alone.is_empty() {
                tell(format_args!("{why} side by side, so the search gets one job"));
                self.others.clear();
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
        Ok(self.others)
    }

    /// The user's flags may not allow an instant chain, so an error is only printed. A lasting one ends a later run.
    fn settle(&mut self, job: &Trials<'_>, trial: anyhow::Result<Trial>) -> anyhow::Result<Trial> {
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
