//! The search of a test suite. It screens faults with every shortcut that the suite bears, and reports only what then
//! repeats without any.
//!
//! ```text
//!   planner --> queue --> batch --> jobs --> judge --> leads --> alone, in real time --> findings
//!                 ^--------- what it learned ---'
//! ```

mod batch;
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
mod queue;
mod rehearsal;
pub(crate) mod story;
#[cfg(test)]
mod story_tests;
mod suite;
#[cfg(test)]
mod tests;

use crate::{
    TestArgs,
    attach::results::Status,
    clusters::Speed,
    logbook::{Logbook, show_progress},
    report::{acceptance, coverage::Site, place::Place},
    trial::{Selection, Setup, Trial, Trials},
};
use batch::Batch;
use experiment::{Experiment, LAG_MAX};
use leads::{Lead, Leads};
use outcome::Outcome;
use planner::Planner;
use queue::Queue;
use rehearsal::Rehearsal;
use std::{
    thread::ScopedJoinHandle,
    time::{Duration, Instant},
};
use suite::Suite;
use sundog_gateway::{
    Profile,
    origin::{Role, names_test},
};
use sundog_queries::text::counted;
use sundog_terminal::say;

/// The default budget is this many calm runs, and at least [`BUDGET_MIN`].
const CALM_RUNS: u32 = 10;
const BUDGET_MIN: Duration = Duration::from_secs(120);
/// What it takes to stop the app and its cluster.
const SHUTDOWN: Duration = Duration::from_secs(4);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(crate) struct Search<'a, 'b> {
    suite: Suite<'b>,
    logbook: &'b mut Logbook<'a>,
    planner: Planner<'b>,
    queue: Queue,
    /// The experiments of accepted findings, which wait while the others go first.
    deferred: Vec<Experiment>,
    /// The fault and place of each of those, until it has had a result.
    unchecked: Vec<(String, Place)>,
    leads: Leads,
    /// How many experiments reached their site and were judged.
    judged: usize,
    /// Until then, a test may fail only because of a shortcut.
    is_rehearsed: bool,
    /// Whether every test passed the run like mainnet.
    bears_mainnet: bool,
    /// A costly run holds up a single job, so cheap ones go first there until only this much time is left.
    costly_time: Duration,
}

impl<'a, 'b> Search<'a, 'b> {
    pub(crate) fn new(args: &'a TestArgs, profile: &'b Profile, logbook: &'b mut Logbook<'a>, calm: &'b Trial) -> Self {
        let planner = Planner::new(profile, calm.can_fork);
        Self {
            suite: Suite::new(args, calm),
            logbook,
            planner,
            queue: Queue::default(),
            deferred: Vec::new(),
            unchecked: Vec::new(),
            leads: Leads::default(),
            judged: 0,
            is_rehearsed: false,
            bears_mainnet: false,
            costly_time: Duration::ZERO,
        }
    }

    /// Plans and runs the experiments. The budget includes the calm run.
    pub(crate) fn run(mut self, trials: &mut Trials<'a>) -> anyhow::Result<()> {
        let Suite { args, calm, .. } = self.suite;
        let budget = args
            .budget
            .map_or(BUDGET_MIN.max(CALM_RUNS * calm.app_duration), Duration::from_secs);
        self.suite.deadline = Some(Instant::now() + budget.saturating_sub(calm.duration + SHUTDOWN));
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

        let explored = self.explore(trials);
        std::mem::take(&mut self.leads).close(&mut self.logbook.report);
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
                &mut self.logbook.report,
                &self.logbook.accepted,
                &self.unchecked,
                self.bears_mainnet,
            );
        }
        self.finish()
    }

    fn finish(self) -> anyhow::Result<()> {
        if self.suite.args.acceptance.accept {
            acceptance::accept_all(&mut self.logbook.report, &mut self.logbook.accepted)?;
        }
        self.logbook.save()
    }

    /// Runs the one experiment of `--test NAME --inject FAULTS`.
    pub(crate) fn repeat(self, trials: &mut Trials<'a>, test: &str) -> anyhow::Result<()> {
        let args = self.suite.args;
        let experiment = Experiment {
            test: test.to_owned(),
            faults: args.inject.clone(),
            ..Experiment::default()
        };
        let trial = self.run_alone(trials, &experiment, Selection::of(args))?;
        trial.ensure_complete()?;
        anyhow::ensure!(
            trial.record.faults().len() >= experiment.faults.len(),
            "a fault did not happen: the product made no such request in that test, or the cluster did not allow it"
        );

        let outcome = self.outcome(&experiment, &trial, &args.test_flags());
        let is_judged = outcome.hit.is_some() || outcome.fails();
        outcome.keep(self.logbook, true);
        anyhow::ensure!(
            is_judged,
            "the product did not notice the fault, so nothing was checked; run it again"
        );
        self.finish()
    }

    fn outcome(&self, experiment: &Experiment, trial: &Trial, flags: &str) -> Outcome {
        Outcome::of(&self.suite, experiment, trial, flags).honoring(&self.logbook.accepted)
    }

    fn plan(&mut self) -> anyhow::Result<usize> {
        let Suite { args, calm, .. } = self.suite;
        for event in &calm.record.events {
            if event.origin.as_ref().is_some_and(|origin| origin.role != Role::Test) {
                self.logbook.report.coverage.at(&Site::of(event));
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
        for experiment in experiments.iter_mut().filter(|experiment| experiment.after.is_some()) {
            if let Some(lag) = experiment.faults.last_mut() {
                lag.length = lag.length.max(LAG_MAX.min(2 * lag.length));
            }
        }

        let planned = experiments.len();
        self.enqueue(experiments);
        Ok(planned)
    }

    /// Also lists them as untried, so that the coverage is right whenever the search ends.
    fn enqueue(&mut self, experiments: Vec<Experiment>) {
        let mut fresh = Vec::new();
        for experiment in experiments {
            let label = experiment.label();
            self.logbook.report.coverage.at(&experiment.site).note_planned(&label);
            if let Some(place) = self
                .logbook
                .accepted
                .place_of(&label, &experiment.site, &experiment.entries)
            {
                self.unchecked.push((label, place));
                self.deferred.push(experiment);
            } else {
                fresh.push(experiment);
            }
        }
        self.queue.extend(fresh);
        self.release_deferred(self.queue.is_empty());
    }

    /// Accepted findings get their turn late but within the budget, because they may have become worse or been fixed.
    fn release_deferred(&mut self, is_idle: bool) {
        if is_idle || !self.suite.has_time_for(self.costly_time) {
            self.queue.extend(std::mem::take(&mut self.deferred));
        }
    }

    /// Tries the likeliest faults before it is known which shortcuts work.
    fn open(&mut self, job: &mut Trials<'a>, rehearsal: &mut Rehearsal<'a, 'b>) -> anyhow::Result<()> {
        let Some(batch) = Batch::pack(&mut self.queue, &self.suite, false) else {
            return Ok(());
        };
        show_progress(&batch.experiments[0].label());
        let setup = batch.setup(&self.suite, job);
        let trial = rehearsal.accompany(&self.suite, job, &setup)?;
        self.review(&batch, &trial)
    }

    fn explore(&mut self, first: &mut Trials<'a>) -> anyhow::Result<()> {
        let mut rehearsal = Rehearsal::new(&self.suite, first)?;
        self.open(first, &mut rehearsal)?;
        for breakage in rehearsal.try_mainnet(&self.suite, first)? {
            Outcome::of_breakage(&self.suite, breakage)
                .honoring(&self.logbook.accepted)
                .keep(self.logbook, true);
        }
        self.bears_mainnet = rehearsal.bears_mainnet;

        let (mut rehearsal, mut others) = (Some(rehearsal), Vec::new());
        let deadline = self.suite.deadline;
        let overtime = Duration::from_secs(self.suite.args.reduce_seconds);
        loop {
            self.suite.deadline = deadline;
            self.release_deferred(self.queue.is_empty());
            if let Some(rehearsal) = rehearsal.take_if(|_| !self.queue.is_empty() && self.next_lead(false).is_none()) {
                others = rehearsal.finish(&mut self.suite, first)?;
                self.is_rehearsed = true;
            }
            self.screen(others.iter_mut().chain([&mut *first]).collect())?;
            let minor_lead = self.next_lead(true);

            // A search that has seen a bug must not lose it only because the machine was busy. Every lead decides the
            // exit code as long as there is no finding, or if the findings are to be accepted.
            let report = &self.logbook.report;
            let is_decisive = self.suite.args.acceptance.accept || report.doubt().is_some();
            if is_decisive || !report.findings.has_products_own() {
                self.suite.deadline = deadline.map(|deadline| deadline + overtime);
            }
            let unlisted = self
                .leads
                .next_unlisted(&report.findings, |duration| self.suite.has_time_for(duration));
            let Some(index) = self
                .next_lead(false)
                .or(minor_lead)
                .or(unlisted.filter(|_| is_decisive))
            else {
                return Ok(());
            };
            let lead = self.leads.remove(index);
            self.confirm(first, lead)?;
        }
    }

    fn next_lead(&self, is_idle: bool) -> Option<usize> {
        self.leads.next(&self.logbook.report.findings, is_idle, |duration| {
            self.suite.has_time_for(duration)
        })
    }

    /// Keeps the jobs busy until a lead is due or nothing is left. All of them are idle when it returns.
    fn screen(&mut self, mut idle: Vec<&mut Trials<'a>>) -> anyhow::Result<()> {
        std::thread::scope(|scope| {
            let mut running: Vec<(Batch, ScopedJoinHandle<'_, _>)> = Vec::new();
            loop {
                while !idle.is_empty()
                    && let Some(batch) = self.next_batch(&Vec::from_iter(running.iter().map(|(batch, _)| batch)))
                    && let Some(job) = idle.pop()
                {
                    show_progress(&batch.experiments[0].label());
                    let setup = batch.setup(&self.suite, job);
                    running.push((batch, scope.spawn(move || (job.run(&setup, &[]), job))));
                }
                if running.is_empty() {
                    return Ok(());
                }

                let (batch, thread) = loop {
                    match running.iter().position(|(_, thread)| thread.is_finished()) {
                        Some(index) => break running.remove(index),
                        None => std::thread::sleep(POLL_INTERVAL),
                    }
                };
                let (trial, job) = thread.join().expect("a job does not panic");
                idle.push(job);
                self.review(&batch, &trial?)?;
            }
        })
    }

    fn next_batch(&mut self, running: &[&Batch]) -> Option<Batch> {
        // A lead waits for every job, and cheap runs can go on for as long as a costly one holds it up.
        let is_held_up = running.iter().any(|batch| batch.experiments[0].is_costly());
        let has_lead = self.next_lead(false).is_some();

        self.release_deferred(false);

        // Beside two cheap runs, one job tries the costly kinds from the start.
        let is_early = running.len() < 2 && self.suite.has_time_for(self.costly_time);
        let cheap = if is_held_up || is_early && !has_lead {
            Batch::pack(&mut self.queue, &self.suite, false)
        } else {
            None
        };
        if cheap.is_some() || has_lead {
            return cheap;
        }
        Batch::pack(&mut self.queue, &self.suite, true).or_else(|| {
            self.release_deferred(true);
            Batch::pack(&mut self.queue, &self.suite, true)
        })
    }

    /// Takes in what a batch showed. Its first experiment always gets a result, a miss or a longer lag, so the search ends.
    fn review(&mut self, batch: &Batch, trial: &Trial) -> anyhow::Result<()> {
        for (index, experiment) in batch.experiments.iter().enumerate() {
            let status = trial.results.test(&experiment.test).map(|test| test.status);
            let part = trial.part(&experiment.test, batch.experiments.len());
            let is_stopped = trial.is_cut_short || trial.has_hung && !part.has_hung;
            let is_unfinished = status.is_none() || status == Some(Status::Running) && is_stopped;
            if is_unfinished && (index > 0 || trial.is_cut_short) {
                self.queue.put_back(experiment.clone());
                continue;
            }

            let outcome = self.outcome(experiment, &part, &self.suite.whole_suite_flags(&experiment.test));
            if let Some(longer) = experiment
                .with_longer_lag(&part.record)
                .filter(|_| !outcome.fails() || part.has_hung)
            {
                self.queue.put_back(longer);
                continue;
            }

            let is_disturbed = !self.is_rehearsed || batch.has_disturbed(experiment, trial, &self.suite);
            let is_doubtful = is_unfinished || outcome.hit.is_none() || is_disturbed && outcome.rests_on_test();
            if !is_doubtful || experiment.needs_real_time() {
                self.accept(experiment, &part, outcome);
                continue;
            }

            if status == Some(Status::Failed) && part.record.faults().is_empty() && !is_disturbed {
                self.suite.dependencies.entangle(&experiment.test);
            }
            self.queue.put_back(Experiment {
                misses: experiment.misses + 1,
                ..experiment.clone()
            });
        }
        self.logbook.save()
    }

    fn accept(&mut self, experiment: &Experiment, trial: &Trial, outcome: Outcome) {
        if outcome.hit.as_ref() != Some(&experiment.site) {
            self.logbook
                .report
                .coverage
                .at(&experiment.site)
                .note_not_reached(&experiment.label());
        } else if let Some(place) =
            self.logbook
                .accepted
                .place_of(&experiment.label(), &experiment.site, &experiment.entries)
            && let Some(index) = self
                .unchecked
                .iter()
                .position(|(label, at)| *label == experiment.label() && *at == place)
        {
            self.unchecked.swap_remove(index);
        }
        if outcome.hit.is_some() {
            self.judged += 1;
            self.queue
                .learn(experiment, outcome.finding.as_ref().map(|finding| finding.verdict));
        }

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
            let (finding, run) = (outcome.bug().cloned(), self.logbook.report.runs.len());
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
        outcome.keep(self.logbook, false);
    }

    fn confirm(&mut self, trials: &mut Trials<'a>, lead: Lead) -> anyhow::Result<()> {
        show_progress(&lead.experiment.label());
        let rerun = self
            .suite
            .isolate(&lead.experiment, trials)
            .and_then(|rerun| Ok((self.run_alone(trials, &lead.experiment, rerun.selection)?, rerun.flags)));
        // The report still lists a lead after an error or Ctrl-C.
        let (trial, flags) = match rerun {
            Ok((trial, flags)) if !trial.is_cut_short => (trial, flags),
            unfinished => {
                self.leads.add(lead);
                return unfinished.map(drop);
            }
        };

        let outcome = self.outcome(&lead.experiment, &trial, &flags);
        if let Some(experiment) = lead
            .experiment
            .with_longer_lag(&trial.record)
            .filter(|_| !outcome.fails())
        {
            self.leads.add(Lead { experiment, ..lead });
            return Ok(());
        }
        let hit = outcome.hit.as_ref().filter(|_| lead.experiment.was_met(&trial.record));
        self.leads
            .settle(lead, hit, outcome.bug().is_some(), &mut self.logbook.report);
        outcome.keep(self.logbook, true);
        self.logbook.save()
    }

    fn run_alone(
        &self,
        trials: &mut Trials<'a>,
        experiment: &Experiment,
        selection: Selection,
    ) -> anyhow::Result<Trial> {
        let batch = Batch {
            experiments: vec![experiment.clone()],
            speed: Speed::RealTime,
        };
        trials.run(
            &Setup {
                selection,
                ..batch.setup(&self.suite, trials)
            },
            &[],
        )
    }
}
