//! One run of the app, with the preload attached, on fresh clusters that follow a plan.
//!
//! The *preload* is our code inside the app's test runner, which reports tests and call sites. A *watched* test is one
//! that the run is made for: the runner enforces its time limit, and stops the app soon after the last watched test has
//! ended.
//!
//! The runner's slots are short, so 150 blocks last only seconds. A blockhash normally gets enough extra blocks to last
//! a minute. Under the faults that make an app wait for an expiry, it gets only the extra time that the app needs.

use crate::{
    TestArgs, app,
    attach::{
        Attachment, Settings,
        results::{ONLY_TEST, Results, Status, Test},
    },
    clusters::{Clusters, Difference, Lifetime, Speed, mainnet_blockhash_time},
    mentions,
    pace::SHORTEST_SLOT_MS,
    scratch::Scratch,
    transports::Transports,
    warnings::Warning,
};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_console::Interrupt;
use sundog_gateway::{
    fault::Kind,
    journal::{Event, Record},
    plan::Plan,
    scope::Scope,
};
use sundog_terminal::invocation::meant;

/// How long a blockhash lasts on the test validator: 150 blocks of 400 ms.
pub(crate) const BLOCKHASH_TIME: Duration = Duration::from_secs(60);
const BLOCKHASH_BLOCKS: u32 = 150;
/// A blockhash that the app fetched this many slots ago may have expired, since a finalized one is already 32 slots old
/// when the app gets it.
const OLD_BLOCKHASH_SLOTS: u64 = 110;
/// An app that sends its transactions within this time of fetching their blockhash is safe with 150 of the shortest
/// slots.
const HARMLESS_BLOCKHASH_AGE: Duration = Duration::from_secs(3);
/// The faults after which an app may wait for a blockhash to expire.
pub(crate) const AGING_FAULTS: [Kind; 9] = [
    Kind::Drop,
    Kind::Delay,
    Kind::Congestion,
    Kind::Fork,
    Kind::Disconnect,
    Kind::Silence,
    Kind::UnrootedTable,
    Kind::LostAuction,
    Kind::Unbundled,
];
/// How long the app may clean up after the watched test. A failed test often leaves a socket or a poll behind.
const CLEANUP_TIME: Duration = Duration::from_secs(5);
/// A watched test must start within twice the first run's time plus this margin, which covers waits for lagging nodes.
const START_MARGIN: Duration = Duration::from_secs(30);

/// What a run showed.
#[derive(Clone, Default)]
pub(crate) struct Trial {
    /// Why it failed. `None` if it passed.
    pub failure: Option<String>,
    pub record: Record,
    pub results: Results,
    pub warnings: Vec<Warning>,
    /// The end of the app's output.
    pub output: String,
    /// The time of the whole run, including the cluster's start and end.
    pub duration: Duration,
    /// The app's own time, without the attempts that had to be repeated.
    pub app_duration: Duration,
    /// Whether the cluster's stakes allow an abandoned block.
    pub can_fork: bool,
    /// Whether the app or its watched test exceeded its time limit.
    pub has_hung: bool,
    /// The watched test that exceeded its time limit.
    pub overdue: Option<String>,
    /// Whether the search's time ran out before the watched test ended.
    pub is_cut_short: bool,
}

impl Trial {
    /// Whether everything that a verdict rests on was recorded.
    pub(crate) const fn is_complete(&self) -> bool {
        self.record.is_complete && !self.results.has_overflowed
    }

    pub(crate) fn has_passed(&self, test: &str) -> bool {
        self.results
            .test(test)
            .is_some_and(|test| test.status == Status::Passed)
    }

    /// Whether a transaction that never landed had an old blockhash when it was first sent.
    fn has_lost_a_late_send(&self) -> bool {
        let mut seen = BTreeSet::new();
        for event in &self.record.events {
            let Some(sent) = event.transaction() else { continue };
            let is_first_send = seen.insert(&sent.signature);
            if is_first_send
                && !self.record.landed.contains_key(&sent.signature)
                && event.blockhash_age > OLD_BLOCKHASH_SLOTS
            {
                return true;
            }
        }
        false
    }

    /// One test's part of a run that it shared with others. Each of the `tests` gets an equal share of the duration.
    pub(crate) fn part(&self, test: &str, tests: usize) -> Self {
        let mut part = self.clone();
        if tests > 1 {
            let is_own = |event: &Event| {
                event
                    .origin
                    .as_ref()
                    .is_none_or(|origin| origin.test.as_deref() == Some(test))
            };
            part.record.events.retain(is_own);
            part.warnings
                .retain(|warning| part.record.events.iter().any(|event| event.began == warning.cause));
            part.has_hung = self.overdue.as_deref() == Some(test);
            part.duration /= tests as u32;
        }
        part
    }

    pub(crate) fn ensure_complete(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.is_complete(),
            "the run could not be checked: it had too many transactions or tests to record, or a node did not respond; \
             run fewer tests at once"
        );
        Ok(())
    }
}

/// The tests to run. By default, all of them.
#[derive(Clone, Default)]
pub(crate) struct Selection {
    names: Option<Vec<String>>,
    files: Option<Vec<String>>,
}

impl Selection {
    pub(crate) fn of(args: &TestArgs) -> Self {
        let is_limited = !args.test.is_empty() && !args.whole_suite;
        Self {
            names: if is_limited { Some(args.test.clone()) } else { None },
            files: None,
        }
    }

    pub(crate) fn of_tests<'a>(tests: impl IntoIterator<Item = &'a Test>) -> Self {
        let mut names = Vec::new();
        let mut files = Vec::new();
        for test in tests {
            names.push(test.id.clone());
            files.extend(test.file.clone());
        }
        files.dedup();
        Self {
            names: Some(names),
            files: if files.is_empty() { None } else { Some(files) },
        }
    }
}

/// What to run.
pub(crate) struct Setup {
    pub plan: Plan,
    pub selection: Selection,
    /// The tests that the run is for, and the time limits that replace their own.
    pub watched: Vec<(String, Duration)>,
    pub speed: Speed,
    /// When the search's time runs out.
    pub deadline: Option<Instant>,
}

/// Why the runner ended the app.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stop {
    /// All watched tests have ended.
    Done,
    /// The app or a watched test exceeded its time limit, or a watched test never started.
    Hung,
    /// The search's deadline passed.
    OutOfTime,
}

impl Setup {
    /// The tests that the user selected.
    pub(crate) fn of(args: &TestArgs, plan: Plan) -> Self {
        Self {
            plan,
            selection: Selection::of(args),
            watched: Vec::new(),
            speed: Speed::RealTime,
            deadline: None,
        }
    }

    /// The id of a watched test that is still running after its time limit.
    fn overdue(&self, results: &Results) -> Option<&String> {
        let exceeds = |test: &Test, limit: Duration| test.status == Status::Running && test.app_time() > limit;
        let found = self
            .watched
            .iter()
            .find(|(id, limit)| results.test(id).is_some_and(|test| exceeds(test, *limit)));
        found.map(|(id, _)| id)
    }

    /// Why the app must be stopped now, if it must. A run without watched tests is left to end by itself.
    fn reason_to_stop(&self, results: &Results, launched: Instant, start_limit: Duration) -> Option<Stop> {
        if self.watched.is_empty() {
            return None;
        }
        let is_past_deadline = self.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        let started: Vec<_> = self.watched.iter().filter_map(|(id, _)| results.test(id)).collect();
        let is_running = started.iter().any(|test| test.status == Status::Running);
        let last_change = started.iter().map(|test| test.since).max().unwrap_or(launched);
        let since_last_change = last_change.elapsed();

        let have_all_ended = !is_running && started.len() == self.watched.len();
        if have_all_ended {
            if is_past_deadline || since_last_change > CLEANUP_TIME {
                return Some(Stop::Done);
            }
            return None;
        }

        let is_slow_to_start = !is_running && since_last_change > start_limit;
        if self.overdue(results).is_some() || is_slow_to_start {
            Some(Stop::Hung)
        } else if is_past_deadline {
            Some(Stop::OutOfTime)
        } else {
            None
        }
    }
}

/// One worker of a search. It makes one run at a time, and keeps what those runs share.
pub(crate) struct Job<'a> {
    args: &'a TestArgs,
    interrupt: &'a Interrupt,
    clusters: Clusters<'a>,
    pub attachment: Attachment,
    /// Whether the whole command counts as one test.
    pub is_one_test: bool,
    /// The lines of the product's own HTTP transport. Set by the first run that reports tests.
    transports: Option<Transports>,
    /// The project's directory.
    root: PathBuf,
    /// The time that a blockhash gets on top of its 150 blocks under [`AGING_FAULTS`], because the app is slow to send
    /// after fetching one.
    extra_blockhash_time: Duration,
    /// How long a watched test may take to start. Its hooks have no timeouts, and may wait for a test that is skipped.
    start_limit: Option<Duration>,
    /// Dropped after the clusters, whose ledgers it holds.
    _scratch: Scratch,
}

impl<'a> Job<'a> {
    pub(crate) fn new(args: &'a TestArgs, interrupt: &'a Interrupt) -> anyhow::Result<Self> {
        let scratch = Scratch::new()?;
        let clusters = Clusters::new(&args.localnet, args.rpc_port, interrupt, scratch.path())?;
        let attachment = Attachment::unpack(scratch.path())?;
        let root = meant(Path::new(".")).canonicalize()?;
        Ok(Self {
            args,
            interrupt,
            clusters,
            attachment,
            is_one_test: args.test == [ONLY_TEST],
            transports: None,
            root,
            extra_blockhash_time: Duration::ZERO,
            start_limit: None,
            _scratch: scratch,
        })
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.interrupt.is_asked()
    }

    pub(crate) const fn can_have_siblings(&self) -> bool {
        !self.clusters.has_own_validators()
    }

    /// A further job, which knows what this one has learned.
    pub(crate) fn sibling(&self) -> anyhow::Result<Self> {
        let scratch = Scratch::new()?;
        Ok(Self {
            clusters: self.clusters.sibling(&self.args.localnet, scratch.path())?,
            attachment: Attachment::unpack(scratch.path())?,
            transports: self.transports.clone(),
            root: self.root.clone(),
            _scratch: scratch,
            ..*self
        })
    }

    /// How long it can take until a fault of this many blocks is over and a blockhash's expiry is finalized.
    pub(crate) fn time_to_expire(&self, blocks: u32) -> Duration {
        self.extra_blockhash_time + self.clusters.slot_time() * (blocks + 2 * BLOCKHASH_BLOCKS)
    }

    /// How long a blockhash must last under a plan. An app that waits for an expiry would take a minute in each run, so
    /// the faults that cause such a wait get a shorter lifetime.
    fn lifetime(&self, plan: &Plan) -> Lifetime {
        if has_aging_fault(plan) {
            Lifetime {
                blocks: BLOCKHASH_BLOCKS.into(),
                time: self.extra_blockhash_time,
            }
        } else {
            Lifetime {
                blocks: 0,
                time: BLOCKHASH_TIME,
            }
        }
    }

    /// Makes a run on clusters that have these of mainnet's differences.
    pub(crate) fn run(&mut self, setup: &Setup, differences: &[Difference]) -> anyhow::Result<Trial> {
        self.clusters.differences = differences.to_vec();
        let trial = self.run_with_lifetime_retry(setup);
        self.clusters.differences.clear();
        trial
    }

    /// Repeats a run that may have lost a transaction to a shortened blockhash lifetime. The repeat and all later runs
    /// get mainnet's lifetime.
    fn run_with_lifetime_retry(&mut self, setup: &Setup) -> anyhow::Result<Trial> {
        let trial = self.run_once(setup)?;
        let is_instant = setup.speed == Speed::Instant;
        let slot_time = if is_instant {
            Duration::from_millis(SHORTEST_SLOT_MS)
        } else {
            self.clusters.slot_time()
        };
        let shortfall = mainnet_blockhash_time()?.saturating_sub(slot_time * BLOCKHASH_BLOCKS);
        let was_shorter_than_mainnet =
            has_aging_fault(&setup.plan) && !setup.plan.needs_mainnet_pace() && self.extra_blockhash_time < shortfall;
        if !was_shorter_than_mainnet || !trial.has_lost_a_late_send() {
            return Ok(trial);
        }

        self.extra_blockhash_time = shortfall;
        let watched = setup
            .watched
            .iter()
            .map(|(id, limit)| (id.clone(), *limit + shortfall))
            .collect();
        self.run_once(&Setup {
            plan: setup.plan.clone(),
            selection: setup.selection.clone(),
            watched,
            ..*setup
        })
    }

    fn run_once(&mut self, setup: &Setup) -> anyhow::Result<Trial> {
        let started = Instant::now();
        let timeout = Duration::from_secs(self.args.timeout);
        let is_quick = setup.speed != Speed::RealTime;
        let redirects = self.clusters.redirects.clone();
        let settings = Settings {
            root: &self.root,
            product: &self.args.product,
            tests: setup.selection.names.as_deref(),
            files: setup.selection.files.as_deref(),
            lift_timeouts: *setup.plan.scope() != Scope::Everything || !setup.watched.is_empty(),
            only_test: if self.is_one_test { Some(ONLY_TEST) } else { None },
            skips_time: is_quick,
            leaves_dead_socket: !setup.watched.is_empty() && setup.plan.kinds().contains(&Kind::Silence),
            redirects: &redirects,
        };

        // `host` may run the app several times, and only the last attempt counts.
        let mut results = Results::default();
        let mut stop = None;
        let mut app_duration = Duration::ZERO;
        let mut overdue = None;
        let lifetime = self.lifetime(&setup.plan);
        let mut hosted = self
            .clusters
            .host(&setup.plan, lifetime, setup.speed, &mut |environment, must_repeat| {
                let events = self.attachment.begin(&settings)?;
                let launched = Instant::now();
                let environment = [environment, &self.attachment.environment(is_quick)].concat();
                results = Results::default();
                stop = None;
                if self.is_one_test {
                    results.start_only_test();
                }

                let launch = app::Launch {
                    words: &self.args.command,
                    environment: &environment,
                    limit: timeout,
                };
                let mut should_stop = || {
                    // If an error persists, the final read below reports it.
                    let _ = results.read(&events);
                    stop = setup.reason_to_stop(&results, launched, self.start_limit.unwrap_or(timeout));
                    stop.is_some() || must_repeat()
                };
                let ending = app::run(&launch, self.interrupt, &mut should_stop, None)?;

                app_duration = launched.elapsed();
                if stop.is_none() && app_duration >= timeout {
                    stop = Some(Stop::Hung);
                }
                overdue = setup.overdue(&results).cloned();
                // A test runner that we interrupted marks its open tests as failed, which would hide a hang.
                if stop.is_none() {
                    results.read(&events)?;
                    if self.is_one_test {
                        results.end_only_test(ending.failure.clone(), app_duration);
                    }
                }
                Ok(ending)
            })?;

        // Later runs use what this one has shown about the app.
        self.start_limit.get_or_insert(2 * started.elapsed() + START_MARGIN);
        if setup.plan.kinds().is_empty() && hosted.record.blockhash_held > HARMLESS_BLOCKHASH_AGE {
            self.extra_blockhash_time = self.extra_blockhash_time.max(hosted.record.blockhash_held);
        }
        if !results.tests.is_empty() {
            mentions::attribute_subscriptions(&mut hosted.record.events);
            self.transports
                .get_or_insert_with(|| Transports::of(&hosted.record))
                .lift_sites(&mut hosted.record);
        }

        let mut failure = hosted.ending.failure;
        if failure.is_none() && self.args.deny_warnings && !hosted.warnings.is_empty() {
            failure = Some("warnings are denied".to_owned());
        }
        Ok(Trial {
            failure,
            record: hosted.record,
            results,
            warnings: hosted.warnings,
            output: hosted.ending.output,
            duration: started.elapsed(),
            app_duration,
            can_fork: hosted.can_fork,
            has_hung: stop == Some(Stop::Hung),
            overdue,
            is_cut_short: stop == Some(Stop::OutOfTime),
        })
    }
}

fn has_aging_fault(plan: &Plan) -> bool {
    plan.kinds().iter().any(|kind| AGING_FAULTS.contains(kind))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{record, sent};

    /// The app sends these transactions, the last of them with a blockhash of this age.
    fn needs_repeat(sends: [&str; 2], age: u64, landed: &[(&str, u64)]) -> bool {
        let mut record = record(&sends.map(|signature| sent(signature, true)), landed);
        record.events[1].blockhash_age = age;
        Trial {
            record,
            ..Trial::default()
        }
        .has_lost_a_late_send()
    }

    #[test]
    fn a_run_is_repeated_only_if_a_first_send_with_an_old_blockhash_was_lost() {
        assert!(needs_repeat(["first", "copy"], 240, &[("first", 3)]));
        assert!(!needs_repeat(["first", "copy"], 240, &[("copy", 245)]));
        assert!(!needs_repeat(["first", "copy"], 20, &[]));
        assert!(!needs_repeat(["first", "first"], 240, &[]));
    }
}
