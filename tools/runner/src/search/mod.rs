//! The search of a test suite: runs the planned experiments, most promising first, until the time is up.

mod calls;
pub(crate) mod judge;
mod planner;
#[cfg(test)]
mod tests;

use crate::{
    TestArgs,
    args::inject_flag,
    attach::results::Status,
    explain::explain,
    logbook::{Logbook, show_progress, warning_lines},
    report::{
        Run,
        coverage::Site,
        findings::{Finding, Verdict},
    },
    trial::{Selection, Setup, Trial, Trials},
};
use judge::{Judgment, judge};
use planner::{Experiment, Planner, Priority};
use std::{
    collections::{BTreeMap, VecDeque},
    time::{Duration, Instant},
};
use sundog_gateway::{
    Profile,
    fault::{Fault, Kind},
    origin::{Role, names_test},
    plan::Plan,
    scope::Scope,
};
use sundog_terminal::{invocation::quoted, say};

/// The default budget is this many calm runs, and at least [`BUDGET_MIN`].
const CALM_RUNS: u32 = 10;
const BUDGET_MIN: Duration = Duration::from_secs(120);
/// What it takes to stop the app and its cluster.
const SHUTDOWN: Duration = Duration::from_secs(4);
/// How much longer than in the calm run a test may take before it has hung. These exceed the longest confirmation
/// timeouts of web3.js and solana-py.
const PATIENCE: Duration = Duration::from_secs(65);
const PYTHON_PATIENCE: Duration = Duration::from_secs(95);
/// The same at a line that is already known to hang.
const SHORT_PATIENCE: Duration = Duration::from_secs(15);
/// The least time that an experiment of [`Priority::Lengthy`] needs.
const LENGTHY: Duration = Duration::from_secs(40);

/// How a test is rerun, and how long that takes without faults.
#[derive(Clone)]
struct Rerun {
    selection: Selection,
    /// The flags that select the same tests.
    flags: String,
    duration: Duration,
}

pub(crate) struct Search<'a, 'b> {
    args: &'a TestArgs,
    trials: &'b mut Trials<'a>,
    logbook: &'b mut Logbook<'a>,
    calm: &'b Trial,
    deadline: Option<Instant>,
    /// By test and the test that must run before it. There is at most one for each experiment.
    reruns: BTreeMap<(String, Option<String>), Rerun>,
    /// How many experiments reached their site and were judged.
    judged: usize,
}

impl<'a, 'b> Search<'a, 'b> {
    pub const fn new(
        args: &'a TestArgs,
        trials: &'b mut Trials<'a>,
        logbook: &'b mut Logbook<'a>,
        calm: &'b Trial,
    ) -> Self {
        Self { args, trials, logbook, calm, deadline: None, reruns: BTreeMap::new(), judged: 0 }
    }

    /// Plans and runs the experiments. The budget includes the calm run.
    pub fn run(mut self, profile: &Profile) -> anyhow::Result<()> {
        let default_budget = BUDGET_MIN.max(CALM_RUNS * self.calm.app_duration);
        let budget = self.args.budget.map_or(default_budget, Duration::from_secs);
        self.deadline = Some(Instant::now() + budget.saturating_sub(self.calm.duration + SHUTDOWN));

        let mut planner = Planner::new(profile, self.calm.can_fork);
        let mut queue = self.plan(&mut planner)?;
        let (planned, mut is_cut_short) = (queue.len(), false);
        say(format_args!("{planned} runs are planned, sends first, for up to {} s", budget.as_secs()));

        loop {
            queue.make_contiguous().sort_by_cached_key(|experiment| self.priority_of(experiment));
            let Some(experiment) = queue.pop_front() else { break };
            match self.attempt(&experiment)? {
                Some((trial, None)) => queue.extend(self.announce(planner.plan_pairs(&experiment, &trial))),
                Some((_, Some(_))) => {}
                None => is_cut_short = true,
            }
        }

        if is_cut_short {
            say("the time ran out; to try the rest, raise --budget or use --shard");
        }
        anyhow::ensure!(
            self.judged > 0 || planned == 0,
            "no fault reached the product in time, so nothing was checked"
        );
        Ok(())
    }

    /// Once a line is known to take an error for a failure, further errors there would mostly show the same.
    fn priority_of(&self, experiment: &Experiment) -> Priority {
        let is_error =
            |fault: &Fault| matches!(fault.kind, Kind::RateLimit | Kind::LostResponse | Kind::GatewayTimeout);
        let is_known = self.logbook.report.findings.has(Verdict::FalseFailure, &experiment.site);
        // Another caller may do worse, and sign again.
        let is_other_send =
            experiment.faults[0].kind == Kind::GatewayTimeout && experiment.priority == Priority::OtherCaller;
        if is_known && !is_other_send && experiment.faults.iter().all(is_error) {
            Priority::Variant
        } else {
            experiment.priority
        }
    }

    fn plan(&mut self, planner: &mut Planner<'_>) -> anyhow::Result<VecDeque<Experiment>> {
        for event in &self.calm.record.events {
            if event.origin.as_ref().is_some_and(|origin| origin.role != Role::Test) {
                self.logbook.report.coverage.at(&Site::of(event));
            }
        }

        let names = &self.args.test;
        let mut experiments =
            planner.plan(self.calm, |id| names.is_empty() || names.iter().any(|name| names_test(name, id)));
        anyhow::ensure!(
            !experiments.is_empty(),
            "no passing test reaches product code that the profile's faults apply to, so nothing was checked; \
             name the code to test with --product PATH"
        );
        // Each shard has its own calm run, whose timing changes the plan's order but not its sites.
        if let Some(shard) = self.args.shard {
            experiments.retain(|experiment| shard.owns((&experiment.site, experiment.label())));
        }
        Ok(self.announce(experiments).into())
    }

    /// Lists experiments as untried, so that the coverage is right whenever the search ends.
    fn announce(&mut self, experiments: Vec<Experiment>) -> Vec<Experiment> {
        for experiment in &experiments {
            self.logbook.report.coverage.at(&experiment.site).note_planned(&experiment.label());
        }
        experiments
    }

    /// Runs the one experiment of `--test NAME --inject FAULTS`.
    pub fn repeat(mut self, test: &str) -> anyhow::Result<()> {
        let faults = self.args.inject.clone();
        let experiment = Experiment {
            priority: Priority::Variant,
            site: Site::default(),
            test: test.to_owned(),
            after: None,
            faults,
        };
        let rerun =
            Rerun { selection: Selection::of(self.args), flags: self.args.test_flags(), duration: Duration::ZERO };

        let trial = self.trials.run(&self.setup(&experiment, &rerun))?;
        trial.ensure_complete()?;
        anyhow::ensure!(
            trial.record.faults().len() >= experiment.faults.len(),
            "a fault did not happen: the product made no such request in that test, or the cluster did not allow it"
        );
        self.keep(&experiment, &rerun, &trial, judge(self.calm, &trial, test))
    }

    fn has_time_for(&self, duration: Duration) -> bool {
        self.deadline.is_none_or(|deadline| Instant::now() + duration < deadline)
    }

    /// Runs and judges an experiment. `None` if the time did not suffice.
    fn attempt(&mut self, experiment: &Experiment) -> anyhow::Result<Option<(Trial, Option<Verdict>)>> {
        let extra = if experiment.priority == Priority::Lengthy { LENGTHY } else { Duration::ZERO };
        let Some(rerun) = self.rerun_of(experiment, extra)? else { return Ok(None) };
        let setup = self.setup(experiment, &rerun);
        show_progress(&experiment.label());
        let trial = self.trials.run(&setup)?;
        if trial.is_cut_short {
            print_outcome("out of time", &trial, &format!("{} at {}", experiment.label(), experiment.site));
            return Ok(None);
        }

        let mut judgment = judge(self.calm, &trial, &experiment.test).filter(|_| trial.is_complete());
        if let Some(judgment) = &mut judgment
            && self.needs_second_run(judgment, &trial)
        {
            let again = self.trials.run(&setup)?;
            if !again.is_cut_short && judge(self.calm, &again, &experiment.test).is_none() {
                judgment.verdict = Verdict::TestFailed;
                judgment.detail += "; it passed a second time, so it may be flaky";
            }
        }

        let verdict = judgment.as_ref().map(|judgment| judgment.verdict);
        self.keep(experiment, &rerun, &trial, judgment)?;
        Ok(Some((trial, verdict)))
    }

    /// The chain proves the other findings, but this one rests on a test's result.
    fn needs_second_run(&self, judgment: &Judgment<'_>, trial: &Trial) -> bool {
        judgment.verdict == Verdict::FailedOnValidData
            && !self.logbook.report.findings.has(judgment.verdict, &Site::of(judgment.request))
            && trial.duration < Duration::from_secs(self.args.reduce_seconds)
            && !trial.has_hung
            && self.has_time_for(trial.duration)
    }

    /// How to rerun an experiment's test. `None` if the time does not suffice for that and `extra`.
    fn rerun_of(&mut self, experiment: &Experiment, extra: Duration) -> anyhow::Result<Option<Rerun>> {
        let key = (experiment.test.clone(), experiment.after.clone());
        if !self.reruns.contains_key(&key) {
            let quickest = self.reruns.values().map(|rerun| rerun.duration).min().unwrap_or_default();
            if !self.has_time_for(2 * quickest + extra) {
                return Ok(None);
            }
            let rerun = self.isolate(experiment)?;
            self.reruns.insert(key.clone(), rerun);
        }
        Ok(self.reruns.get(&key).filter(|rerun| self.has_time_for(rerun.duration + extra)).cloned())
    }

    /// Selects a test alone if it passes alone with the same effects, and otherwise with all tests before it.
    fn isolate(&mut self, experiment: &Experiment) -> anyhow::Result<Rerun> {
        let (results, id) = (&self.calm.results, experiment.test.as_str());
        // With --test, the calm run has not seen the other tests' names.
        let flag =
            |id| format!("--test {}", quoted(if self.args.test.is_empty() { results.short_name(id) } else { id }));
        let ids: Vec<&str> = experiment.after.as_deref().into_iter().chain([id]).collect();
        let flags = ids.iter().copied().map(flag).collect::<Vec<_>>().join(" ");
        let selection = Selection::of_tests(ids.iter().filter_map(|id| results.test(id)));
        if results.tests.len() == ids.len() {
            return Ok(Rerun { selection, flags, duration: self.calm.duration });
        }

        if !self.args.whole_suite {
            let watched = Some((id.to_owned(), self.time_limit(id, SHORT_PATIENCE)));
            let setup = Setup { plan: Plan::CALM, selection: selection.clone(), watched, deadline: self.deadline };
            let alone = self.trials.run(&setup)?;
            let has_passed = alone.results.test(id).is_some_and(|test| test.status == Status::Passed);
            if has_passed && calls::have_same_effects(self.calm, &alone, id) {
                return Ok(Rerun { selection, flags, duration: alone.duration });
            }
        }

        let place = results.tests.iter().position(|test| test.id == id).expect("it ran in the calm run");
        let (earlier, later) = results.tests.split_at(place + 1);
        let duration = self.calm.duration.saturating_sub(later.iter().map(|test| test.duration).sum());
        Ok(Rerun { selection: Selection::of_tests(earlier), flags: format!("--whole-suite {}", flag(id)), duration })
    }

    fn time_limit(&self, test: &str, patience: Duration) -> Duration {
        patience + self.calm.results.test(test).map_or(Duration::ZERO, |test| 2 * test.duration)
    }

    fn setup(&self, experiment: &Experiment, rerun: &Rerun) -> Setup {
        let patience = if self.logbook.report.findings.has(Verdict::Hung, &experiment.site) {
            SHORT_PATIENCE
        } else if self.calm.results.runner.as_deref() == Some("pytest") {
            PYTHON_PATIENCE
        } else {
            PATIENCE
        };
        let blocks = experiment.faults.iter().map(|fault| fault.length).sum();
        let limit = self.time_limit(&experiment.test, patience.max(self.trials.time_to_expire(blocks)));

        let plan = Plan::exactly(experiment.faults.clone()).within(Scope::Test(experiment.test.clone()));
        let plan = plan.with_fee_history(self.calm.record.reads_fees());
        let watched = Some((experiment.test.clone(), limit));
        Setup { plan, selection: rerun.selection.clone(), watched, deadline: self.deadline }
    }

    /// Prints a line about a run, and adds it to the coverage, the findings and the report.
    fn keep(
        &mut self,
        experiment: &Experiment,
        rerun: &Rerun,
        trial: &Trial,
        judgment: Option<Judgment<'_>>,
    ) -> anyhow::Result<()> {
        let (label, report) = (experiment.label(), &mut self.logbook.report);
        let mut faulted = trial.record.events.iter().filter(|event| event.fault.is_some());
        let hit = faulted.nth(experiment.faults.len() - 1).filter(|_| trial.is_complete()).map(Site::of);
        if let Some(site) = &hit {
            self.judged += 1;
            report.coverage.at(site).note_tried(&label);
        }
        if hit.as_ref() != Some(&experiment.site) && self.args.inject.is_empty() {
            report.coverage.at(&experiment.site).note_not_reached(&label);
        }

        let name = format!("{label} at {}", hit.as_ref().unwrap_or(&experiment.site));
        let is_denied = self.args.deny_warnings && !trial.warnings.is_empty();
        let outcome = match &judgment {
            Some(judgment) if judgment.verdict.fails(self.args.strict) || !is_denied => judgment.verdict.name(),
            _ if is_denied => "warnings are denied",
            _ if hit.is_some() => "passed",
            _ => "not reached",
        };
        print_outcome(outcome, trial, &name);
        if hit.is_none() && judgment.is_none() && !is_denied {
            return Ok(());
        }

        let flags = format!("{} {}", rerun.flags, inject_flag(&experiment.faults));
        let mut cause = vec![format!("test     {}", experiment.test)];
        cause.extend(explain(&trial.record));
        if let Some(fix) = judgment.as_ref().and_then(|judgment| judgment.verdict.fix()) {
            cause.retain(|line| !line.starts_with("fix "));
            cause.push(format!("fix      {fix}"));
        }
        if is_denied {
            cause.extend(warning_lines(trial));
        }
        cause.push(self.args.repeat_line(&flags));

        let has_failed =
            is_denied || judgment.as_ref().is_some_and(|judgment| judgment.verdict.fails(self.args.strict));
        if let Some(judgment) = &judgment {
            cause.insert(1, format!("result   {}", judgment.detail));
            report.findings.add(finding_of(judgment, experiment, cause.clone(), self.args.strict));
        } else if is_denied {
            say(format_args!("  {}", cause.join("\n  ")));
        }
        self.logbook.keep(Run { failure: has_failed.then(|| outcome.to_owned()), ..Run::of(&name, trial, cause) })
    }
}

fn print_outcome(outcome: &str, trial: &Trial, name: &str) {
    say(format_args!("{outcome:<20} {:>5.1} s  {name}", trial.duration.as_secs_f64()));
}

fn finding_of(judgment: &Judgment<'_>, experiment: &Experiment, cause: Vec<String>, is_strict: bool) -> Finding {
    let site = Site::of(judgment.request);
    let caller = judgment.request.origin.as_ref().and_then(|origin| origin.entry.clone());
    Finding {
        verdict: judgment.verdict,
        is_note: !judgment.verdict.fails(is_strict),
        test: experiment.test.clone(),
        cause,
        faults: [experiment.label()].into(),
        callers: caller.into_iter().filter(|caller| *caller != site.line).collect(),
        site,
    }
}
