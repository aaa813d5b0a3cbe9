//! The seeded search: runs the whole command under random faults, and reduces each failure to its cause.

use crate::{
    TestArgs,
    aimed::judge_failed_send,
    args::inject_flag,
    attach::results::Status,
    explain::explain,
    reduce::{Reduction, reduce},
    report::{Run, coverage::Site},
    reporter::{Reporter, print_details, print_result, show_progress, warning_lines},
    search::judge::judge,
    trial::{Job, Setup, Trial},
};
use std::time::{Duration, Instant};
use sundog_gateway::{Profile, fault::Fault, plan::Plan, scope::Scope};
use sundog_reports::queries::text::counted;
use sundog_terminal::say;

/// A failure with more faults is repeated by its seed, to keep the command short.
const REPEATED_FAULTS_MAX: usize = 16;

/// The state of a seeded search.
pub(crate) struct Seeds<'a, 'b> {
    pub args: &'a TestArgs,
    pub job: &'b mut Job<'a>,
    pub reporter: &'b mut Reporter<'a>,
    /// The calm run, if the app is a suite whose requests can be traced to tests. `None` for a script, in which any
    /// request can get a fault and the exit code decides.
    pub suite_calm_run: Option<Trial>,
    /// Whether the calm run asked for recent fees.
    pub reads_fees: bool,
}

impl Seeds<'_, '_> {
    /// Runs this shard's seeds, and then each of the `aimed` faults alone. Stops at the first failure, unless
    /// `--keep-going` is set.
    pub(crate) fn run(mut self, profile: &Profile, aimed: &[Fault]) -> anyhow::Result<()> {
        let started = Instant::now();
        let seeds = self.args.seeds_or_default();
        let is_over_budget = || {
            self.args
                .budget
                .is_some_and(|budget| started.elapsed().as_secs() >= budget)
        };
        for seed in self.args.shard.map_or(seeds.clone(), |shard| shard.seed_range(&seeds)) {
            if is_over_budget() {
                say(format_args!(
                    "the time ran out before seed {seed}; raise --budget, or use --shard"
                ));
                break;
            }

            let name = format!("seed {seed}");
            let trial = self.trial(&name, Plan::of_seed(profile, seed))?;
            self.reporter.record(Run::of(&name, &trial, Vec::new()))?;
            if trial.failure.is_none() {
                print_details(&trial, &warning_lines(&trial));
                continue;
            }

            self.investigate(seed, trial)?;
            if !self.args.keep_going {
                return Ok(());
            }
        }

        for fault in aimed {
            if !is_over_budget() && (self.args.keep_going || !self.reporter.report.has_failures()) {
                self.try_aimed_fault(fault)?;
            }
        }
        Ok(())
    }

    /// Runs a script with one fault. A failure counts only if it repeats.
    fn try_aimed_fault(&mut self, fault: &Fault) -> anyhow::Result<()> {
        let plan = Plan::exactly(vec![fault.clone()]);
        let mut trial = self.trial(fault.kind.name(), plan.clone())?;
        if trial.failure.is_some() {
            trial = self.trial("  rerun", plan)?;
        }

        let mut lines = warning_lines(&trial);
        if trial.failure.is_some() {
            lines.extend(explain(&trial.record));
            lines.push(
                self.args
                    .repeat_line(&inject_flag(std::slice::from_ref(fault)))
                    .to_string(),
            );
        }
        print_details(&trial, &lines);
        self.reporter.record(Run::of(fault.kind.name(), &trial, lines))
    }

    /// Runs the app once under a plan, decides whether it failed, and prints one line about it.
    fn trial(&mut self, name: &str, plan: Plan) -> anyhow::Result<Trial> {
        show_progress(name);
        let scope = if self.suite_calm_run.is_some() {
            Scope::Product
        } else {
            Scope::Everything
        };
        let plan = plan.within(scope).with_fee_history(self.reads_fees);
        let mut trial = self.job.run(&Setup::of(self.args, plan), &[])?;
        anyhow::ensure!(
            trial.failure.is_some() || !trial.record.events.is_empty(),
            "{} made no request although the calm run did, so it tried nothing; turn off any cache of test results",
            name.trim()
        );
        if let Some(note) = judge_failed_send(&mut trial) {
            say(note);
        }

        if let Some(calm) = &self.suite_calm_run {
            trial.ensure_complete()?;
            let is_denied = self.args.deny_warnings && !trial.warnings.is_empty();
            // Tests after a timeout or a crash did not run, so they did not pass.
            let is_unfinished = trial.has_hung || trial.results.tests.len() < calm.results.tests.len();
            let exit_failure = trial.failure.take();

            // A suite is judged by its findings. Its exit code counts only where those cannot tell.
            trial.failure = self.worst_finding(calm, &trial);
            if trial.failure.is_none() && (is_denied || is_unfinished) {
                trial.failure = exit_failure;
            }
        } else if self.args.deny_warnings && trial.failure.is_none() {
            trial.ensure_complete()?;
        }
        print_result(name, &trial);
        Ok(trial)
    }

    /// Describes the most serious finding among the tests that passed the calm run. Verdicts that do not fail the
    /// search are printed as notes.
    fn worst_finding(&self, calm: &Trial, trial: &Trial) -> Option<String> {
        let mut findings = Vec::new();
        for test in calm.results.with_status(Status::Passed) {
            let Some(judgment) = judge(calm, trial, &test.id) else {
                continue;
            };
            let text = format!(
                "{} at {} in {}",
                judgment.verdict.name(),
                Site::of(judgment.request).line,
                test.id
            );
            if judgment.verdict.fails(self.args.strict) {
                findings.push((judgment.verdict, text));
            } else {
                say(format_args!("note: {text}"));
            }
        }
        findings.into_iter().min().map(|(_, text)| text)
    }

    /// Reduces a failure, prints its cause, and puts that into the report in place of the last run.
    fn investigate(&mut self, seed: u64, trial: Trial) -> anyhow::Result<()> {
        let started = Instant::now();
        let initial_faults = trial.record.faults().len();
        let budget = Duration::from_secs(self.args.reduce_seconds);
        let mut rerun = |faults: &[Fault]| {
            if started.elapsed() >= budget {
                return Ok(None);
            }
            self.trial("  rerun", Plan::exactly(faults.to_vec())).map(Some)
        };
        let reduction = reduce(trial, &mut rerun)?;

        let mut lines = vec![headline(seed, initial_faults, &reduction)];
        lines.extend(explain(&reduction.trial.record));
        lines.extend(warning_lines(&reduction.trial));

        // `--inject` alone judges by the exit code, which a suite's finding may not change.
        let is_injectable =
            self.suite_calm_run.is_none() && (1..=REPEATED_FAULTS_MAX).contains(&reduction.faults.len());
        let selection = if is_injectable {
            inject_flag(&reduction.faults)
        } else {
            self.args.seeds_flags(&(seed..seed + 1))
        };
        lines.push(self.args.repeat_line(&selection).to_string());
        print_details(&reduction.trial, &lines);

        self.reporter.report.runs.pop();
        self.reporter
            .record(Run::of(&format!("seed {seed}"), &reduction.trial, lines))
    }
}

fn headline(seed: u64, initial_faults: usize, reduction: &Reduction) -> String {
    let Reduction {
        faults,
        failures,
        attempts,
        is_minimal,
        ..
    } = reduction;
    let size = counted(faults.len(), "fault");
    let cause = match faults.len() {
        0 => "failed without any fault, so the tests may be flaky".to_owned(),
        _ if *attempts > 0 && *failures == 0 => format!("failed with {size}, so the tests may be flaky"),
        _ if !is_minimal => format!("fails with {size} of {initial_faults}; more --reduce-seconds may find fewer"),
        _ => format!("fails because of {size} of {initial_faults}"),
    };
    match attempts {
        0 => format!("seed {seed} {cause} (no time was left to repeat it)"),
        _ => format!("seed {seed} {cause} (reproduced {failures} of {attempts} times)"),
    }
}
