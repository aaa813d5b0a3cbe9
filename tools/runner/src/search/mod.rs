//! Searches a test suite for bugs in the *product*, which is the code that the tests call.
//!
//! The *calm run*, which has no faults, shows the product's call sites. An *experiment* injects one or two faults at
//! one of them. It first gets a *quick run*, with every shortcut that the suite tolerates, such as a chain that
//! confirms at once. A result that looks like a bug is a *lead*, and becomes a finding only if it repeats without
//! shortcuts.
//!
//! This file schedules the runs. `pool` has the threads that carry them out.
//!
//! ```text
//!   planner --> queue --> batch --> pool --> judge --> leads --> alone, in real time --> findings
//!                 ^--------- what it learned ---'
//! ```

pub(crate) mod activity;
#[cfg(test)]
mod activity_tests;
mod batch;
mod budget;
mod calibration;
mod calls;
mod claim;
mod dependencies;
mod experiment;
pub(crate) mod judge;
#[cfg(test)]
mod lead_tests;
mod leads;
mod outcome;
mod planner;
mod pool;
mod queue;
mod selection;
mod suite;
#[cfg(test)]
mod tests;

use crate::{
    TestArgs,
    attach::results::Status,
    clusters::Speed,
    report::{acceptance, coverage::Site, source_location::SourceLocation},
    reporter::{Reporter, show_progress},
    trial::{Job, Selection, Setup, Trial},
};
use batch::Batch;
use budget::{Allowance, Budget, leads_beyond_budget};
use calibration::Calibration;
use experiment::{Experiment, LAG_MAX};
use leads::{Lead, Leads, Wanted};
use outcome::Outcome;
use planner::Planner;
use queue::Queue;
use std::time::Duration;
use suite::Suite;
use sundog_gateway::{
    Profile,
    origin::{Role, names_test},
};
use sundog_reports::queries::text::counted;
use sundog_terminal::say;

/// The budget cannot end a search that has judged nothing, until this many batches have failed to reach the product.
const FRUITLESS_BATCHES_MAX: usize = 8;
/// Once this many runs are under way, a further job takes costly experiments from the start of the search.
const CHEAP_JOBS: usize = 2;

/// The state of one search, from its plan to its report.
pub(crate) struct Search<'a, 'b> {
    suite: Suite<'b>,
    reporter: &'b mut Reporter<'a>,
    planner: Planner<'b>,
    queue: Queue,
    /// The experiments that would repeat a finding which the team has accepted. They wait while the others go first.
    deferred: Vec<Experiment>,
    /// The minor experiments that a search without `--budget` or `--accept` runs only to reach `--min-coverage`.
    left_out: Vec<Experiment>,
    /// The fault label and source location of each experiment at an accepted finding, until it has had a result.
    unchecked: Vec<(String, SourceLocation)>,
    leads: Leads,
    /// How many experiments reached their site and were judged.
    judged: usize,
    /// How many batches have been run.
    batches: usize,
    /// Whether we know which tests tolerate the shortcuts. Until then, a shortcut may be why a test fails.
    is_calibrated: bool,
    /// Whether every test passed a run without faults, but with mainnet's rent, consensus and blockhash lifetime.
    passes_like_mainnet: bool,
    budget: Budget,
}

impl<'a, 'b> Search<'a, 'b> {
    pub(crate) fn new(
        args: &'a TestArgs,
        profile: &'b Profile,
        reporter: &'b mut Reporter<'a>,
        calm: &'b Trial,
    ) -> Self {
        let planner = Planner::new(profile, calm.can_fork);
        Self {
            suite: Suite::new(args, calm),
            reporter,
            planner,
            queue: Queue::default(),
            deferred: Vec::new(),
            left_out: Vec::new(),
            unchecked: Vec::new(),
            leads: Leads::default(),
            judged: 0,
            batches: 0,
            is_calibrated: false,
            passes_like_mainnet: false,
            budget: Budget::new(args, calm),
        }
    }

    /// Plans and runs the experiments. The budget includes the calm run.
    pub(crate) fn run(mut self, job: &mut Job<'a>) -> anyhow::Result<()> {
        let args = self.suite.args;
        let planned = self.plan()?;
        let runs = counted(planned, "run");
        match self.budget.length {
            Some(_) if args.budget.is_none() => say(format_args!("{runs} planned")),
            Some(length) => say(format_args!("{runs} planned, with a budget of {} s", length.as_secs())),
            None => say(format_args!("{runs} planned, and --accept makes them all")),
        }
        if planned == 0 {
            return Ok(());
        }

        let explored = self.explore(job);
        let runs_left = self.queue.waiting().len() + self.deferred.len() + self.leads.waiting();
        self.reporter.report.runs_left = Some(runs_left + self.left_out.len());
        std::mem::take(&mut self.leads).close(&mut self.reporter.report);
        explored?;
        if runs_left > 0 {
            say("the time ran out; to try the rest, raise --budget or use --shard");
        } else if !self.left_out.is_empty() {
            let runs = counted(self.left_out.len(), "run");
            say(format_args!(
                "left out {runs} with minor faults; to try those too, pass --budget SECONDS"
            ));
        }
        anyhow::ensure!(self.judged > 0, "no fault reached the product, so nothing was checked");

        // The tests that --test leaves out may still have the bug.
        if args.test.is_empty() {
            acceptance::note_fixed(
                &mut self.reporter.report,
                &self.reporter.accepted,
                &self.unchecked,
                self.passes_like_mainnet,
            );
        }
        self.finish()
    }

    fn finish(self) -> anyhow::Result<()> {
        if self.suite.args.acceptance.accept {
            acceptance::accept_all(&mut self.reporter.report, &mut self.reporter.accepted)?;
        }
        self.reporter.save()
    }

    /// Runs the one experiment of `--test NAME --inject FAULTS`.
    pub(crate) fn repeat(self, job: &mut Job<'a>, test: &str) -> anyhow::Result<()> {
        let args = self.suite.args;
        let experiment = Experiment {
            test: test.to_owned(),
            faults: args.inject.clone(),
            ..Experiment::default()
        };
        let trial = self.run_alone(job, &experiment, Selection::of(args))?;
        trial.ensure_complete()?;
        anyhow::ensure!(
            trial.record.faults().len() >= experiment.faults.len(),
            "a fault did not happen: the product made no such request in that test, or the cluster did not allow it"
        );

        let outcome = self.outcome(&experiment, &trial, &args.test_flags());
        let is_judged = outcome.hit_site.is_some() || outcome.fails();
        outcome.record(self.reporter, true);
        anyhow::ensure!(
            is_judged,
            "the product did not notice the fault, so nothing was checked; run it again"
        );
        self.finish()
    }

    /// Judges a run, and excuses its finding if the team has accepted that.
    fn outcome(&self, experiment: &Experiment, trial: &Trial, flags: &str) -> Outcome {
        Outcome::of(&self.suite, experiment, trial, flags).with_accepted(&self.reporter.accepted)
    }

    /// Queues this shard's experiments, and returns their number.
    fn plan(&mut self) -> anyhow::Result<usize> {
        let Suite { args, calm, .. } = self.suite;

        // The coverage lists every site, even one at which no fault is planned.
        for event in &calm.record.events {
            if event.origin.as_ref().is_some_and(|origin| origin.role != Role::Test) {
                self.reporter.report.coverage.at(&Site::of(event));
            }
        }

        let is_wanted = |id: &str| args.test.is_empty() || args.test.iter().any(|name| names_test(name, id));
        let mut experiments = self.planner.plan(calm, is_wanted);
        anyhow::ensure!(
            !experiments.is_empty(),
            "no passing test reaches product code that the profile's faults apply to, so nothing was checked; \
             name the code to test with --product PATH"
        );
        // Each shard has its own calm run, whose timing changes the plan's order but not its sites.
        if let Some(shard) = args.shard {
            experiments.retain(|experiment| shard.owns((&experiment.site, experiment.label())));
        }

        // A stale read that must miss an earlier test's write gets twice the lag, because the time between two tests
        // varies far more than the time between two requests.
        for experiment in &mut experiments {
            if experiment.earlier_writer.is_some()
                && let Some(stale) = experiment.faults.last_mut()
            {
                stale.length = stale.length.max(LAG_MAX.min(2 * stale.length));
            }
        }

        self.note_planned(&experiments);
        if args.budget.is_none() && !args.acceptance.accept {
            self.left_out = selection::leave_out(&mut experiments);
        }
        let planned = experiments.len();
        self.enqueue(experiments);
        Ok(planned)
    }

    /// Lists experiments as untried, so that the coverage is right whenever the search ends.
    fn note_planned(&mut self, experiments: &[Experiment]) {
        for experiment in experiments {
            let label = experiment.label();
            self.reporter.report.coverage.at(&experiment.site).note_planned(&label);
            if let Some(location) = self.accepted_location(&label, experiment) {
                self.unchecked.push((label, location));
            }
        }
    }

    fn enqueue(&mut self, experiments: Vec<Experiment>) {
        let mut immediate = Vec::new();
        for experiment in experiments {
            if self.accepted_location(&experiment.label(), &experiment).is_some() {
                self.deferred.push(experiment);
            } else {
                immediate.push(experiment);
            }
        }
        self.queue.extend(immediate);
        self.release_deferred(self.queue.is_empty());
    }

    /// The source location of the accepted finding that an experiment would repeat.
    fn accepted_location(&self, label: &str, experiment: &Experiment) -> Option<SourceLocation> {
        self.reporter
            .accepted
            .location_of(label, &experiment.site, &experiment.entries)
    }

    /// Queues the deferred experiments if the search `is_idle`, or if the budget's last part has begun. They must run
    /// at some point, because an accepted finding may have become worse or been fixed.
    fn release_deferred(&mut self, is_idle: bool) {
        if is_idle || !self.suite.allowance.has_time_for(self.budget.costly_time()) {
            self.queue.extend(std::mem::take(&mut self.deferred));
        }
    }

    /// Tries the likeliest faults before it is known which shortcuts work.
    fn run_first_batch(&mut self, job: &mut Job<'a>, calibration: &mut Calibration<'a, 'b>) -> anyhow::Result<()> {
        let Some(batch) = self.pack_cheap() else {
            return Ok(());
        };
        show_progress(&batch.experiments[0].label());
        let setup = batch.setup(&self.suite, job);
        let trial = calibration.run_beside_calm_run(&self.suite, job, &setup)?;
        self.review(&batch, &trial)
    }

    /// Alternates between quick runs on all jobs and the rerun of one lead, until the work or the time runs out.
    fn explore(&mut self, first: &mut Job<'a>) -> anyhow::Result<()> {
        let mut calibration = Calibration::new(&self.suite, first)?;
        self.run_first_batch(first, &mut calibration)?;
        for breakage in calibration.try_mainnet(&self.suite, first)? {
            Outcome::of_breakage(&self.suite, breakage)
                .with_accepted(&self.reporter.accepted)
                .record(self.reporter, true);
        }
        self.passes_like_mainnet = calibration.passes_like_mainnet;

        let mut unfinished_calibration = Some(calibration);
        let mut other_jobs = Vec::new();
        loop {
            self.update_allowance();
            self.release_deferred(self.queue.is_empty());

            // Only quick runs depend on the calibration, so it waits while a lead is due.
            if self.queue.waiting().iter().any(|next| self.suite.can_start(next))
                && self.due_lead().is_none()
                && let Some(calibration) = unfinished_calibration.take()
            {
                other_jobs = calibration.finish(&mut self.suite, first)?;
                self.is_calibrated = true;
            }
            self.run_batches(other_jobs.iter_mut().chain([&mut *first]).collect())?;

            if let Some(index) = self.choose_lead() {
                let lead = self.leads.remove(index);
                self.confirm(first, lead)?;
            } else if !self.left_out.is_empty() && self.reporter.report.coverage_shortfall().is_some() {
                let rest = std::mem::take(&mut self.left_out);
                self.enqueue(rest);
            } else {
                return Ok(());
            }
        }
    }

    /// Applies the budget to what the search has found so far.
    fn update_allowance(&mut self) {
        // A search that checks nothing exits with 2, which a slow start must not cause.
        let is_starting = self.judged == 0 && self.batches < FRUITLESS_BATCHES_MAX;
        self.suite.allowance = if is_starting {
            Allowance::default()
        } else {
            self.budget.allowance(&self.reporter.report)
        };
    }

    /// Chooses the lead to rerun once the quick runs have stopped, and lifts the deadline if the result depends on it.
    fn choose_lead(&mut self) -> Option<usize> {
        let report = &self.reporter.report;
        let will_accept = self.suite.args.acceptance.accept && self.queue.is_empty() && self.deferred.is_empty();
        let needed = leads_beyond_budget(report, will_accept);

        for wanted in [Wanted::Urgent, Wanted::NewBug, Wanted::Any] {
            if needed >= Some(wanted)
                && let Some(index) = self.leads.next(&report.findings, wanted, |_| true)
            {
                self.suite.allowance = Allowance::default();
                return Some(index);
            }
            if let Some(index) = self.lead_in_time(wanted) {
                return Some(index);
            }
        }
        None
    }

    /// The index of a lead that is worth stopping the quick runs for.
    fn due_lead(&self) -> Option<usize> {
        self.lead_in_time(Wanted::Urgent)
    }

    /// The index of the worst wanted lead that fits into the remaining time.
    fn lead_in_time(&self, wanted: Wanted) -> Option<usize> {
        self.leads.next(&self.reporter.report.findings, wanted, |duration| {
            self.suite.allowance.has_time_for(duration)
        })
    }

    /// Keeps the jobs busy until a lead is due or nothing is left. All of them are idle when it returns.
    fn run_batches(&mut self, jobs: Vec<&mut Job<'a>>) -> anyhow::Result<()> {
        pool::with_pool(jobs, |pool| {
            loop {
                while pool.has_idle_job()
                    && let Some(batch) = self.next_batch(&pool.running_batches())
                {
                    show_progress(&batch.experiments[0].label());
                    pool.start(batch, &self.suite);
                }

                let Some((batch, trial)) = pool.wait() else {
                    return Ok(());
                };
                self.review(&batch, &trial?)?;
            }
        })
    }

    /// Chooses the batch for an idle job, while the other jobs are busy with `running`.
    fn next_batch(&mut self, running: &[&Batch]) -> Option<Batch> {
        self.update_allowance();
        let is_costly_running = running.iter().any(|batch| batch.experiments[0].is_costly());
        let has_lead = self.due_lead().is_some();
        self.release_deferred(false);

        let is_early = running.len() < CHEAP_JOBS && self.suite.allowance.has_time_for(self.budget.costly_time());
        // A lead's rerun waits until every job is idle, so cheap runs can go on while a costly one holds it up.
        let prefers_cheap = is_costly_running || (is_early && !has_lead);
        if prefers_cheap && let Some(batch) = self.pack_cheap() {
            return Some(batch);
        }
        if has_lead {
            return None;
        }

        if let Some(batch) = self.pack_any() {
            return Some(batch);
        }
        self.release_deferred(true);
        self.pack_any()
    }

    fn pack_cheap(&mut self) -> Option<Batch> {
        Batch::pack(&mut self.queue, &self.suite, false)
    }

    fn pack_any(&mut self) -> Option<Batch> {
        Batch::pack(&mut self.queue, &self.suite, true)
    }

    /// Records the results of a batch, and requeues the experiments that got none.
    ///
    /// The search terminates because, until the time runs out, the first experiment always makes progress: it gets a
    /// result or a longer lag, or uses up one of its attempts.
    fn review(&mut self, batch: &Batch, trial: &Trial) -> anyhow::Result<()> {
        self.batches += 1;
        for index in 0..batch.experiments.len() {
            self.review_experiment(batch, index, trial);
        }
        self.reporter.save()
    }

    fn review_experiment(&mut self, batch: &Batch, index: usize, trial: &Trial) {
        let experiment = &batch.experiments[index];
        let status = trial.results.test(&experiment.test).map(|test| test.status);
        let own_trial = trial.part(&experiment.test, batch.experiments.len());

        // A test that got no chance to finish does not use up an attempt.
        let has_other_test_hung = trial.has_hung && !own_trial.has_hung;
        let is_stopped = trial.is_cut_short || has_other_test_hung;
        let is_unfinished = status.is_none() || (status == Some(Status::Running) && is_stopped);
        if is_unfinished && (index > 0 || trial.is_cut_short) {
            self.queue.put_back(experiment.clone());
            return;
        }

        // A stale read that already showed the write has checked nothing, so it is repeated with a longer lag.
        let outcome = self.outcome(experiment, &own_trial, &self.suite.whole_suite_flags(&experiment.test));
        if (!outcome.fails() || own_trial.has_hung)
            && let Some(longer) = experiment.with_longer_lag(&own_trial.record)
        {
            self.queue.put_back(longer);
            return;
        }

        // A shortcut or another test's fault can fail a test, so a verdict that rests on the test is tried again.
        let is_disturbed = !self.is_calibrated || batch.has_disturbed(experiment, trial, &self.suite);
        let is_inconclusive =
            is_unfinished || outcome.hit_site.is_none() || (is_disturbed && outcome.is_from_test_result());
        let is_last_attempt = experiment.needs_real_time();
        if !is_inconclusive || is_last_attempt {
            self.record_outcome(experiment, &own_trial, outcome);
            return;
        }

        // A test that fails without any fault probably needs an earlier test that this run left out.
        if status == Some(Status::Failed) && own_trial.record.faults().is_empty() && !is_disturbed {
            self.suite.dependencies.depend_on_all_earlier(&experiment.test);
        }
        self.queue.put_back(Experiment {
            inconclusive_runs: experiment.inconclusive_runs + 1,
            ..experiment.clone()
        });
    }

    /// Updates the coverage and the queue with the result of a quick run, and keeps a failure as a lead.
    fn record_outcome(&mut self, experiment: &Experiment, trial: &Trial, outcome: Outcome) {
        let label = experiment.label();
        if outcome.hit_site.as_ref() != Some(&experiment.site) {
            self.reporter
                .report
                .coverage
                .at(&experiment.site)
                .note_not_reached(&label);
        } else if let Some(location) = self.accepted_location(&label, experiment)
            && let Some(index) = self
                .unchecked
                .iter()
                .position(|(fault, at)| *fault == label && *at == location)
        {
            self.unchecked.swap_remove(index);
        }

        if outcome.hit_site.is_some() {
            self.judged += 1;
            self.queue
                .learn(experiment, outcome.finding.as_ref().map(|finding| finding.verdict));
        }

        self.plan_recovery(experiment, trial, &outcome);

        if outcome.fails() {
            let duration = trial
                .results
                .test(&experiment.test)
                .map_or(Duration::ZERO, |test| test.app_time());
            let site = outcome.hit_site.as_ref().unwrap_or(&experiment.site).clone();
            let finding = outcome.bug().cloned();
            let run_index = self.reporter.report.runs.len();
            self.leads.add(Lead {
                experiment: experiment.clone(),
                finding,
                duration,
                site,
                run_index,
                inconclusive_reruns: 0,
            });
        }
        outcome.record(self.reporter, false);
    }

    /// If the product coped with a fault on a send, its recovery code gets a second one.
    fn plan_recovery(&mut self, experiment: &Experiment, trial: &Trial, outcome: &Outcome) {
        if outcome.finding.is_none() {
            let pairs = self.planner.plan_pairs(experiment, trial);
            self.note_planned(&pairs);
            self.enqueue(pairs);
        }
    }

    /// Reruns a lead alone and in real time.
    fn confirm(&mut self, job: &mut Job<'a>, lead: Lead) -> anyhow::Result<()> {
        show_progress(&lead.experiment.label());

        // The lead is put back after an error or Ctrl-C, so that the report still lists it.
        let (trial, flags) = match self.rerun(job, &lead.experiment) {
            Ok(rerun) => rerun,
            Err(error) => {
                self.leads.add(lead);
                return Err(error);
            }
        };
        if trial.is_cut_short {
            self.leads.add(lead);
            return Ok(());
        }

        let outcome = self.outcome(&lead.experiment, &trial, &flags);
        if !outcome.fails()
            && let Some(experiment) = lead.experiment.with_longer_lag(&trial.record)
        {
            self.leads.add(Lead { experiment, ..lead });
            return Ok(());
        }

        // The plan must not depend on whether the product coped in the quick run, or only now.
        self.plan_recovery(&lead.experiment, &trial, &outcome);

        let hit_site = if lead.experiment.were_faults_observed(&trial.record) {
            outcome.hit_site.as_ref()
        } else {
            None
        };
        self.leads
            .settle(lead, hit_site, outcome.bug().is_some(), &mut self.reporter.report);
        outcome.record(self.reporter, true);
        self.reporter.save()
    }

    /// Runs an experiment with as few other tests as possible. Also returns the flags that select those tests.
    fn rerun(&self, job: &mut Job<'a>, experiment: &Experiment) -> anyhow::Result<(Trial, String)> {
        let rerun = self.suite.isolate(experiment, job)?;
        let trial = self.run_alone(job, experiment, rerun.selection)?;
        Ok((trial, rerun.flags))
    }

    /// Runs one experiment in real time, with only the selected tests.
    fn run_alone(&self, job: &mut Job<'a>, experiment: &Experiment, selection: Selection) -> anyhow::Result<Trial> {
        let batch = Batch {
            experiments: vec![experiment.clone()],
            speed: Speed::RealTime,
        };
        let setup = Setup {
            selection,
            ..batch.setup(&self.suite, job)
        };
        job.run(&setup, &[])
    }
}
