//! `sundog test`: makes the calm run, picks the search that suits the app, and sets the exit code.
//!
//! The *calm run* has no faults, and the tests that fail in it are *set aside*. If its requests can be traced to tests,
//! the app is a *suite* and gets a planned search. Otherwise it is a *script*, and gets random faults from seeds.

use crate::{
    TestArgs, aimed,
    attach::{first_test, results::Status},
    explain::explain,
    report::Run,
    reporter::{Reporter, print_details, print_result, show_progress, warning_lines},
    search::{
        Search,
        judge::{first_line, second_calm},
    },
    seeds::Seeds,
    trial::{Job, Setup, Trial},
};
use anyhow::ensure;
use std::{path::Path, process::ExitCode};
use sundog_console::Interrupt;
use sundog_gateway::{
    Profile,
    fault::{Fault, Kind},
    plan::Plan,
};
use sundog_reports::queries::text::counted;
use sundog_terminal::{invocation::meant, say, tell};

const FAILED_UNDER_CONDITIONS: u8 = 1;
/// The exit code if the calm run failed, a run could not take place, or a suspected bug was neither confirmed nor
/// refuted.
pub(crate) const BROKEN: u8 = 2;
const INTERRUPTED: u8 = 130;

const RUNNERS: &str = "node:test, mocha, jest, vitest, AVA, tape or pytest";

/// Runs `sundog test`.
pub fn run(args: &TestArgs) -> ExitCode {
    exit_code_of(|interrupt| Session::start(args, interrupt)?.run())
}

/// Runs a command that Ctrl-C can interrupt, and prints its error.
pub(crate) fn exit_code_of(command: impl FnOnce(&Interrupt) -> anyhow::Result<u8>) -> ExitCode {
    let mut interrupt = Interrupt::default();
    let done = Interrupt::listen(|| ())
        .map_err(anyhow::Error::from)
        .and_then(|listening| {
            interrupt = listening;
            command(&interrupt)
        });
    ExitCode::from(match done {
        Ok(code) => code,
        Err(_) if interrupt.is_asked() => INTERRUPTED,
        Err(error) => {
            tell(format_args!("error: {error:#}"));
            BROKEN
        }
    })
}

struct Session<'a> {
    args: &'a TestArgs,
    profile: Profile,
    job: Job<'a>,
    reporter: Reporter<'a>,
}

impl<'a> Session<'a> {
    fn start(args: &'a TestArgs, interrupt: &'a Interrupt) -> anyhow::Result<Self> {
        let profile = Profile::load(&args.conditions, &meant(Path::new(&args.conditions)))?;
        for (index, fault) in args.inject.iter().enumerate() {
            let is_taken = args.inject[..index]
                .iter()
                .any(|earlier| earlier.trigger == fault.trigger);
            ensure!(!is_taken, "{} has two faults; keep one", fault.trigger.describe());
        }
        let job = Job::new(args, interrupt)?;
        Ok(Self {
            args,
            profile,
            job,
            reporter: Reporter::open(args)?,
        })
    }

    fn run(mut self) -> anyhow::Result<u8> {
        let is_single_run = !self.args.inject.is_empty() && self.args.test.is_empty();
        let code = if is_single_run { self.inject()? } else { self.search()? };
        self.reporter.close()?;
        Ok(code)
    }

    /// Runs the app once, and prints one line about it.
    fn trial(&mut self, name: &str, plan: Plan) -> anyhow::Result<Trial> {
        show_progress(name);
        let mut trial = self.job.run(&Setup::of(self.args, plan), &[])?;
        if let Some(note) = aimed::judge_failed_send(&mut trial) {
            say(note);
        }
        if self.args.deny_warnings && trial.failure.is_none() {
            trial.ensure_complete()?;
        }
        print_result(name, &trial);
        Ok(trial)
    }

    /// Makes the single run of `--inject` without `--test`. Any request can get a fault, and the app's exit code
    /// decides.
    fn inject(&mut self) -> anyhow::Result<u8> {
        self.args.acceptance.refuse()?;
        ensure!(
            self.args.product.is_empty(),
            "--inject alone hits any code; add --test NAME, or remove --product"
        );

        let trial = self.trial("inject", Plan::exactly(self.args.inject.clone()))?;
        let happened = trial.record.faults();
        let missing: Vec<Fault> = self
            .args
            .inject
            .iter()
            .filter(|fault| !happened.contains(fault))
            .cloned()
            .collect();

        let mut lines = explain(&trial.record);
        lines.extend(warning_lines(&trial));
        print_details(&trial, &lines);
        self.reporter.record(Run::of("inject", &trial, lines))?;
        for fault in &missing {
            tell(format_args!(
                "{fault} did not happen: the app made no such request, or the cluster did not allow it"
            ));
        }
        Ok(match trial.failure {
            Some(_) => FAILED_UNDER_CONDITIONS,
            None if missing.is_empty() => 0,
            None => BROKEN,
        })
    }

    /// Makes the calm run. If the test runner turns out to be unknown and a planned search is to follow, the run is
    /// repeated with the whole command as one test.
    fn calm_run(&mut self) -> anyhow::Result<Trial> {
        let calm = self.trial("calm", Plan::CALM)?;
        let is_runner_unknown = calm.results.has_unknown_runner && calm.results.runner.is_none();
        let will_plan_search = calm.failure.is_none() && self.args.seeds.is_none() && !self.profile.is_calm();
        if !is_runner_unknown || !will_plan_search {
            return Ok(calm);
        }

        tell("Sundog cannot tell this runner's tests apart or lift their timeouts, so they count as one test");
        self.job.is_one_test = true;
        self.trial("calm", Plan::CALM)
    }

    /// Makes the calm run, tries faults if it allows that, prints the conclusion, and returns the exit code.
    fn search(&mut self) -> anyhow::Result<u8> {
        let calm = self.calm_run()?;
        let set_aside = set_aside_lines(&calm);
        let is_calm_broken = calm.failure.is_some();
        // A suite with failing tests is still searched through those that pass.
        let can_search_passing_tests =
            !set_aside.is_empty() && !calm.has_hung && calm.results.with_status(Status::Passed).count() > 0;
        print_details(&calm, &[warning_lines(&calm), set_aside.clone()].concat());
        self.reporter.record(Run::of("calm", &calm, set_aside))?;
        self.check_names(&calm)?;

        if is_calm_broken && (!can_search_passing_tests || self.profile.is_calm()) {
            say("The tests fail without any fault, so no fault was tried.");
            return Ok(BROKEN);
        }
        if self.profile.is_calm() {
            self.args.acceptance.refuse()?;
            say("The profile has no faults, so no seed was run.");
            return Ok(0);
        }

        // What was found before an error or Ctrl-C is still worth reading.
        let searched = self.try_faults(calm);
        for line in self.reporter.report.conclusion() {
            say(line);
        }
        searched?;

        let unsettled_leads = self.reporter.report.unsettled_leads();
        let coverage_shortfall = self.reporter.report.coverage_shortfall();
        for line in unsettled_leads.iter().chain(&coverage_shortfall) {
            say(line);
        }
        if is_calm_broken {
            say("The tests that were set aside fail without any fault, so they were not checked.");
        }
        say(self.reporter.report.summary());

        // The first run in the report is the calm one.
        if self.reporter.report.runs[1..].iter().any(|run| run.failure.is_some()) {
            return Ok(FAILED_UNDER_CONDITIONS);
        }
        if is_calm_broken || unsettled_leads.is_some() || coverage_shortfall.is_some() {
            return Ok(BROKEN);
        }
        Ok(0)
    }

    fn check_names(&self, calm: &Trial) -> anyhow::Result<()> {
        for name in &self.args.test {
            ensure!(
                !calm.results.named(name).is_empty(),
                "no test is named `{name}`; give --test a test's whole name, under {RUNNERS}"
            );
        }
        Ok(())
    }

    /// Runs the seeds, the planned search, or the one experiment that `--inject` and `--test` name.
    fn try_faults(&mut self, mut calm: Trial) -> anyhow::Result<()> {
        ensure!(
            !calm.record.events.is_empty(),
            first_test::advice(&meant(Path::new(".")), calm.results.runner.as_deref())
        );
        if !calm.can_fork && self.profile.longest(Kind::Fork).is_some() && self.args.inject.is_empty() {
            tell("no block will be abandoned: that needs a validator with less than a third of the stake");
        }

        if self.args.inject.is_empty() {
            crate::read_services::note(&calm.record.events)
                .into_iter()
                .for_each(tell);
        }

        let is_suite = self.is_suite(&calm)?;
        let Self {
            args,
            job,
            reporter,
            profile,
        } = self;
        job.attachment.is_enabled = is_suite || !args.test.is_empty();
        if is_suite {
            second_calm::mark_random_fields(&mut calm, job)?;
        }

        if !is_suite || args.seeds.is_some() {
            ensure!(
                args.min_coverage.is_none(),
                "a script has no call sites to cover; remove --min-coverage"
            );
            args.acceptance.refuse()?;

            // The aimed runs follow the default seeds, on one machine only.
            let is_last_shard = args.shard.is_none_or(|shard| shard.index == shard.count);
            let aimed = if args.seeds.is_none() && is_last_shard {
                aimed::faults(profile, &calm.record)
            } else {
                Vec::new()
            };
            let reads_fees = calm.record.reads_fees();
            let suite_calm_run = if is_suite { Some(calm) } else { None };
            let seeds = Seeds {
                args,
                job,
                reporter,
                suite_calm_run,
                reads_fees,
            };
            return seeds.run(profile, &aimed);
        }

        let search = Search::new(args, profile, reporter, &calm);
        let name = match args.test.last() {
            Some(name) if !args.inject.is_empty() => name,
            _ => return search.run(job),
        };

        // With both `--inject` and `--test`, those faults are injected into that one test.
        let tests = calm.results.named(name);
        ensure!(
            tests.len() == 1,
            "{} tests are named `{name}`; name one, such as `{}`",
            tests.len(),
            tests[0].id
        );
        ensure!(
            tests[0].status == Status::Passed,
            "`{name}` does not pass without faults; try --whole-suite"
        );
        search.repeat(job, &tests[0].id)
    }

    /// Whether the product's requests can be told from the tests'. Prints a note about requests that cannot be traced,
    /// and fails if the app is a script but the arguments or failing tests need a suite.
    fn is_suite(&self, calm: &Trial) -> anyhow::Result<bool> {
        for problem in &calm.results.problems {
            tell(format_args!("note: {problem}"));
        }

        let mut from_product = 0;
        let mut untraced = 0;
        for event in &calm.record.events {
            if event.method.ends_with("Notification") {
                continue;
            }
            match &event.origin {
                Some(origin) => from_product += usize::from(origin.product_test().is_some()),
                None => untraced += 1,
            }
        }

        // A suite of test code alone is still a suite, so that the search can say that nothing was checked.
        let is_only_test_code = untraced == 0 && !calm.results.tests.is_empty() && self.args.seeds.is_none();
        if from_product > 0 || is_only_test_code {
            calm.ensure_complete()?;
            if untraced > 0 {
                tell(format_args!(
                    "note: {} came from a client that Sundog cannot see into",
                    counted(untraced, "request")
                ));
            }
            return Ok(true);
        }

        let why = match &calm.results.runner {
            Some(runner) => format!("no request could be traced to product code under {runner}"),
            None => format!("the command did not run {RUNNERS}"),
        };
        ensure!(
            calm.failure.is_none(),
            "{why}, so the failing tests cannot be set aside; fix or skip them"
        );
        ensure!(
            self.args.product.is_empty() && self.args.inject.is_empty(),
            "{why}; remove --product and --test"
        );
        tell(format_args!(
            "{why}, so any request can meet a fault, and the exit code decides"
        ));
        Ok(false)
    }
}

fn set_aside_lines(calm: &Trial) -> Vec<String> {
    let mut lines = Vec::new();
    for test in calm.results.with_status(Status::Failed) {
        lines.push(format!(
            "set aside  {}: {}",
            test.id,
            first_line(test.error.as_deref().unwrap_or("it failed"))
        ));
    }
    lines
}
