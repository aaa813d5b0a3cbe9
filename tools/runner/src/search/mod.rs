//! Searches a test suite for bugs. It first tries each fault with every shortcut that the suite tolerates. A result
//! that looks like a bug is a *lead*, and becomes a finding only if it repeats without shortcuts.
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
use calibration::Calibration;
use experiment::{Experiment, LAG_MAX};
use leads::{Lead, Leads};
use outcome::Outcome;
use planner::Planner;
use queue::Queue;
use std::time::{Duration, Instant};
use suite::Suite;
use sundog_gateway::{
    Profile,
    origin::{Role, names_test},
};
use sundog_reports::queries::text::counted;
use sundog_terminal::say;

/// The default budget is this many calm runs, and at least [`BUDGET_MIN`].
const CALM_RUNS: u32 = 10;
const BUDGET_MIN: Duration = Duration::from_secs(120);
/// The time that it takes to stop the app and its cluster.
const SHUTDOWN_TIME: Duration = Duration::from_secs(4);

pub(crate) struct Search<'a, 'b> {
    suite: Suite<'b>,
    reporter: &'b mut Reporter<'a>,
    planner: Planner<'b>,
    queue: Queue,
    /// The experiments of accepted findings, which wait while the others go first.
    deferred: Vec<Experiment>,
    /// The fault label and source location of each deferred experiment, until it has had a result.
    unchecked: Vec<(String, SourceLocation)>,
    leads: Leads,
    /// How many experiments reached their site and were judged.
    judged: usize,
    /// Whether we know which tests tolerate the shortcuts. Until then, a shortcut may be why a test fails.
    is_calibrated: bool,
    /// Whether every test passed the run like mainnet.
    passes_like_mainnet: bool,
    /// The last part of the budget. Until it begins, cheap runs go first, since a costly one would block a lone job.
    costly_time: Duration,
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
            unchecked: Vec::new(),
            leads: Leads::default(),
            judged: 0,
            is_calibrated: false,
            passes_like_mainnet: false,
            costly_time: Duration::ZERO,
        }
    }

    /// Plans and runs the experiments. The budget includes the calm run.
    pub(crate) fn run(mut self, job: &mut Job<'a>) -> anyhow::Result<()> {
        let Suite { args, calm, .. } = self.suite;
        let budget = args
            .budget
            .map_or(BUDGET_MIN.max(CALM_RUNS * calm.app_duration), Duration::from_secs);
        self.suite.deadline = Some(Instant::now() + budget.saturating_sub(calm.duration + SHUTDOWN_TIME));
        self.costly_time = budget * 2 / 5;

        let planned = self.plan()?;
        say(format_args!(
            "{} planned, for up to {} s",
            counted(planned, "run"),
            budget.as_secs()
        ));
        if planned == 0 {
            return Ok(());
        }

        let explored = self.explore(job);
        std::mem::take(&mut self.leads).close(&mut self.reporter.report);
        explored?;
        if !self.queue.is_empty() || !self.deferred.is_empty() {
            say("the time ran out; to try the rest, raise --budget or use --shard");
        }
        anyhow::ensure!(
            self.judged > 0,
            "no fault reached the product in time, so nothing was checked"
        );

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
        let is_judged = outcome.hit.is_some() || outcome.fails();
        outcome.record(self.reporter, true);
        anyhow::ensure!(
            is_judged,
            "the product did not notice the fault, so nothing was checked; run it again"
        );
        self.finish()
    }

    fn outcome(&self, experiment: &Experiment, trial: &Trial, flags: &str) -> Outcome {
        Outcome::of(&self.suite, experiment, trial, flags).with_accepted(&self.reporter.accepted)
    }

    fn plan(&mut self) -> anyhow::Result<usize> {
        let Suite { args, calm, .. } = self.suite;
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

        // The time between two tests varies far more than that between two requests.
        for experiment in &mut experiments {
            if experiment.after.is_some()
                && let Some(lag) = experiment.faults.last_mut()
            {
                lag.length = lag.length.max(LAG_MAX.min(2 * lag.length));
            }
        }

        let planned = experiments.len();
        self.enqueue(experiments);
        Ok(planned)
    }

    /// Queues experiments and lists them as untried, so that the coverage is right whenever the search ends.
    fn enqueue(&mut self, experiments: Vec<Experiment>) {
        let mut fresh = Vec::new();
        for experiment in experiments {
            let label = experiment.label();
            self.reporter.report.coverage.at(&experiment.site).note_planned(&label);
            if let Some(location) = self.accepted_location(&label, &experiment) {
                self.unchecked.push((label, location));
                self.deferred.push(experiment);
            } else {
                fresh.push(experiment);
            }
        }
        self.queue.extend(fresh);
        self.release_deferred(self.queue.is_empty());
    }

    /// The source location of the accepted finding that an experiment would repeat.
    fn accepted_location(&self, label: &str, experiment: &Experiment) -> Option<SourceLocation> {
        self.reporter
            .accepted
            .location_of(label, &experiment.site, &experiment.entries)
    }

    /// Accepted findings get their turn late but within the budget, because they may have become worse or been fixed.
    fn release_deferred(&mut self, is_idle: bool) {
        if is_idle || !self.suite.has_time_for(self.costly_time) {
            self.queue.extend(std::mem::take(&mut self.deferred));
        }
    }

    /// Tries the likeliest faults before it is known which shortcuts work.
    fn run_first_batch(&mut self, job: &mut Job<'a>, calibration: &mut Calibration<'a, 'b>) -> anyhow::Result<()> {
        let Some(batch) = Batch::pack(&mut self.queue, &self.suite, false) else {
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
        let deadline = self.suite.deadline;
        let overtime = Duration::from_secs(self.suite.args.reduce_seconds);
        loop {
            self.suite.deadline = deadline;
            self.release_deferred(self.queue.is_empty());

            // Only quick runs depend on the calibration, so it waits while a lead is due.
            if unfinished_calibration.is_some()
                && !self.queue.is_empty()
                && self.due_lead().is_none()
                && let Some(calibration) = unfinished_calibration.take()
            {
                other_jobs = calibration.finish(&mut self.suite, first)?;
                self.is_calibrated = true;
            }
            self.run_batches(other_jobs.iter_mut().chain([&mut *first]).collect())?;

            // A minor lead is chosen before the deadline is extended, so it must fit into the budget itself.
            let minor_lead = self.next_lead(true);

            // A search that has seen a bug must not lose it only because the machine was busy. Every lead decides the
            // exit code as long as there is no finding, or if the findings are to be accepted.
            let report = &self.reporter.report;
            let is_decisive = self.suite.args.acceptance.accept || report.unsettled_leads().is_some();
            if is_decisive || !report.findings.has_product_findings() {
                self.suite.deadline = deadline.map(|deadline| deadline + overtime);
            }

            let mut next = self.due_lead().or(minor_lead);
            if next.is_none() && is_decisive {
                next = self
                    .leads
                    .next_unlisted(&report.findings, |duration| self.suite.has_time_for(duration));
            }
            let Some(index) = next else {
                return Ok(());
            };
            let lead = self.leads.remove(index);
            self.confirm(first, lead)?;
        }
    }

    /// A lead that is worth stopping the quick runs for.
    fn due_lead(&self) -> Option<usize> {
        self.next_lead(false)
    }

    fn next_lead(&self, is_idle: bool) -> Option<usize> {
        self.leads.next(&self.reporter.report.findings, is_idle, |duration| {
            self.suite.has_time_for(duration)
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
        let is_costly_running = running.iter().any(|batch| batch.experiments[0].is_costly());
        let has_lead = self.due_lead().is_some();
        self.release_deferred(false);

        // A lead waits for every job, so cheap runs can go on for as long as a costly one holds it up.
        // Once two cheap runs are under way, a further job tries the costly faults from the start.
        let is_early = running.len() < 2 && self.suite.has_time_for(self.costly_time);
        let prefers_cheap = is_costly_running || (is_early && !has_lead);
        if prefers_cheap && let Some(batch) = Batch::pack(&mut self.queue, &self.suite, false) {
            return Some(batch);
        }
        if has_lead {
            return None;
        }

        if let Some(batch) = Batch::pack(&mut self.queue, &self.suite, true) {
            return Some(batch);
        }
        self.release_deferred(true);
        Batch::pack(&mut self.queue, &self.suite, true)
    }

    /// Records the results of a batch, and requeues the experiments that got none.
    ///
    /// The first experiment always gets a result, a miss or a longer lag, which is why the search terminates.
    fn review(&mut self, batch: &Batch, trial: &Trial) -> anyhow::Result<()> {
        for (index, experiment) in batch.experiments.iter().enumerate() {
            let status = trial.results.test(&experiment.test).map(|test| test.status);
            let part = trial.part(&experiment.test, batch.experiments.len());
            let has_other_test_hung = trial.has_hung && !part.has_hung;
            let is_stopped = trial.is_cut_short || has_other_test_hung;
            let is_unfinished = status.is_none() || (status == Some(Status::Running) && is_stopped);
            if is_unfinished && (index > 0 || trial.is_cut_short) {
                self.queue.put_back(experiment.clone());
                continue;
            }

            let outcome = self.outcome(experiment, &part, &self.suite.whole_suite_flags(&experiment.test));
            if (!outcome.fails() || part.has_hung)
                && let Some(longer) = experiment.with_longer_lag(&part.record)
            {
                self.queue.put_back(longer);
                continue;
            }

            // A shortcut or another test's fault can fail a test, so a verdict that rests on the test is tried again.
            let is_disturbed = !self.is_calibrated || batch.has_disturbed(experiment, trial, &self.suite);
            let is_doubtful = is_unfinished || outcome.hit.is_none() || (is_disturbed && outcome.is_from_test_result());
            if !is_doubtful || experiment.needs_real_time() {
                self.record_outcome(experiment, &part, outcome);
                continue;
            }

            // A test that fails without any fault probably needs an earlier test that this run left out.
            if status == Some(Status::Failed) && part.record.faults().is_empty() && !is_disturbed {
                self.suite.dependencies.depend_on_all_earlier(&experiment.test);
            }
            self.queue.put_back(Experiment {
                misses: experiment.misses + 1,
                ..experiment.clone()
            });
        }
        self.reporter.save()
    }

    /// Updates the coverage and the queue with the result of a quick run, and keeps a failure as a lead.
    fn record_outcome(&mut self, experiment: &Experiment, trial: &Trial, outcome: Outcome) {
        let label = experiment.label();
        if outcome.hit.as_ref() != Some(&experiment.site) {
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

        if outcome.hit.is_some() {
            self.judged += 1;
            self.queue
                .learn(experiment, outcome.finding.as_ref().map(|finding| finding.verdict));
        }

        // If the product coped with a fault on a send, its recovery code gets a second one.
        if outcome.finding.is_none() {
            let pairs = self.planner.plan_pairs(experiment, trial);
            self.enqueue(pairs);
        }

        if outcome.fails() {
            let duration = trial
                .results
                .test(&experiment.test)
                .map_or(Duration::ZERO, |test| test.app_time());
            let site = outcome.hit.as_ref().unwrap_or(&experiment.site).clone();
            let finding = outcome.bug().cloned();
            let run = self.reporter.report.runs.len();
            if self.suite.args.acceptance.accept {
                self.queue.favor(&site);
            }
            self.leads.add(Lead {
                experiment: experiment.clone(),
                finding,
                duration,
                site,
                run,
                misses: 0,
            });
        }
        outcome.record(self.reporter, false);
    }

    /// Reruns a lead alone and in real time.
    fn confirm(&mut self, job: &mut Job<'a>, lead: Lead) -> anyhow::Result<()> {
        show_progress(&lead.experiment.label());

        // The report still lists a lead after an error or Ctrl-C.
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

        let hit = if lead.experiment.were_faults_observed(&trial.record) {
            outcome.hit.as_ref()
        } else {
            None
        };
        self.leads
            .settle(lead, hit, outcome.bug().is_some(), &mut self.reporter.report);
        outcome.record(self.reporter, true);
        self.reporter.save()
    }

    /// Runs an experiment with as few other tests as possible. Also returns the flags that select those tests.
    fn rerun(&self, job: &mut Job<'a>, experiment: &Experiment) -> anyhow::Result<(Trial, String)> {
        let rerun = self.suite.isolate(experiment, job)?;
        let trial = self.run_alone(job, experiment, rerun.selection)?;
        Ok((trial, rerun.flags))
    }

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
