//! One run of the app, with the preload attached, on fresh clusters that follow a plan.

use crate::{
    TestArgs, app,
    attach::{
        Attachment, Settings,
        results::{Results, Status, Test},
    },
    clusters::{Clusters, Lifetime},
    scratch::Scratch,
    warnings::Warning,
};
use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_gateway::{fault::Kind, journal::Record, plan::Plan, scope::Scope};
use sundog_localnet::Interrupt;
use sundog_terminal::invocation::meant;

/// How long a blockhash lasts on the test validator: 150 blocks of 400 ms.
const BLOCKHASH_TIME: Duration = Duration::from_secs(60);
const BLOCKHASH_BLOCKS: u32 = 150;
/// An app that holds a blockhash for less than this is safe with 150 of the shortest slots.
const BRIEF_HOLD: Duration = Duration::from_secs(3);
/// The faults after which an app may wait for a blockhash to expire.
const AGING_FAULTS: [Kind; 9] = [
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
/// On top of twice the calm run, for the waits for lagging nodes.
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
    /// Including the cluster's start and end.
    pub duration: Duration,
    /// The app's own time, without the attempts that had to be repeated.
    pub app_duration: Duration,
    /// Whether the cluster's stakes allow an abandoned block.
    pub can_fork: bool,
    /// Whether the app or its watched test exceeded its time limit.
    pub has_hung: bool,
    /// Whether the search's time ran out before the watched test ended.
    pub is_cut_short: bool,
}

impl Trial {
    /// Whether everything that a verdict rests on was recorded.
    pub const fn is_complete(&self) -> bool {
        self.record.is_complete && !self.results.has_overflowed
    }

    pub fn ensure_complete(&self) -> anyhow::Result<()> {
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
    pub fn of(args: &TestArgs) -> Self {
        let is_limited = !args.test.is_empty() && !args.whole_suite;
        Self { names: is_limited.then(|| args.test.clone()), files: None }
    }

    pub fn of_tests<'a>(tests: impl IntoIterator<Item = &'a Test>) -> Self {
        let (mut names, mut files) = (Vec::new(), Vec::new());
        for test in tests {
            names.push(test.id.clone());
            files.extend(test.file.clone());
        }
        files.dedup();
        Self { names: Some(names), files: (!files.is_empty()).then_some(files) }
    }
}

/// What to run.
pub(crate) struct Setup {
    pub plan: Plan,
    pub selection: Selection,
    /// The test that the run is for, and the time limit that replaces its own.
    pub watched: Option<(String, Duration)>,
    pub deadline: Option<Instant>,
}

/// Why the runner ended the app.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stop {
    Done,
    Hung,
    OutOfTime,
}

impl Setup {
    /// The tests that the user selected.
    pub fn of(args: &TestArgs, plan: Plan) -> Self {
        Self { plan, selection: Selection::of(args), watched: None, deadline: None }
    }

    fn reason_to_stop(&self, results: &Results, is_start_overdue: bool) -> Option<Stop> {
        let is_late = self.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        let (id, limit) = self.watched.as_ref()?;
        match results.test(id) {
            Some(test) if test.status != Status::Running => {
                (is_late || test.since.elapsed() > CLEANUP_TIME).then_some(Stop::Done)
            }
            Some(test) if test.since.elapsed() > *limit => Some(Stop::Hung),
            None if is_start_overdue => Some(Stop::Hung),
            _ => is_late.then_some(Stop::OutOfTime),
        }
    }
}

/// What all runs of a command share.
pub(crate) struct Trials<'a> {
    args: &'a TestArgs,
    interrupt: &'a Interrupt,
    clusters: Clusters<'a>,
    pub attachment: Attachment,
    root: PathBuf,
    /// How long the app held a blockhash in the calm run, unless that was brief.
    blockhash_held: Duration,
    /// How long a watched test may take to start. Its hooks have no timeouts, and may wait for a test that is skipped.
    start_limit: Option<Duration>,
    /// Dropped after the clusters, whose ledgers it holds.
    _scratch: Scratch,
}

impl<'a> Trials<'a> {
    pub fn new(args: &'a TestArgs, interrupt: &'a Interrupt) -> anyhow::Result<Self> {
        let scratch = Scratch::new()?;
        let clusters = Clusters::new(args, interrupt, scratch.path())?;
        let attachment = Attachment::unpack(scratch.path())?;
        let root = meant(Path::new(".")).canonicalize()?;
        Ok(Self {
            args,
            interrupt,
            clusters,
            attachment,
            root,
            blockhash_held: Duration::ZERO,
            start_limit: None,
            _scratch: scratch,
        })
    }

    /// How long it can take until a fault of this many blocks is over and a blockhash's expiry is finalized.
    pub fn time_to_expire(&self, blocks: u32) -> Duration {
        self.blockhash_held + self.clusters.slot_time() * (blocks + 2 * BLOCKHASH_BLOCKS)
    }

    /// An app that waits for an expiry would take a minute in each run, so such faults age blockhashes faster.
    fn lifetime(&self, plan: &Plan) -> Lifetime {
        if plan.kinds().iter().any(|kind| AGING_FAULTS.contains(kind)) {
            Lifetime { blocks: BLOCKHASH_BLOCKS.into(), time: self.blockhash_held }
        } else {
            Lifetime { blocks: 0, time: BLOCKHASH_TIME }
        }
    }

    pub fn run(&mut self, setup: &Setup) -> anyhow::Result<Trial> {
        let (started, timeout) = (Instant::now(), Duration::from_secs(self.args.timeout));
        let settings = Settings {
            root: &self.root,
            product: &self.args.product,
            tests: setup.selection.names.as_deref(),
            files: setup.selection.files.as_deref(),
            lift_timeouts: *setup.plan.scope() != Scope::Everything || setup.watched.is_some(),
        };

        let (mut results, mut stop, mut app_duration) = (Results::default(), None, Duration::ZERO);
        let hosted = self.clusters.host(&setup.plan, self.lifetime(&setup.plan), &mut |environment, is_void| {
            let (events, launched) = (self.attachment.begin(&settings)?, Instant::now());
            let environment = [environment, &self.attachment.environment()].concat();
            (results, stop) = (Results::default(), None);
            let ending = app::run(&self.args.command, &environment, timeout, self.interrupt, &mut || {
                // The last read reports a lasting error.
                let _ = results.read(&events);
                stop = setup.reason_to_stop(&results, launched.elapsed() > self.start_limit.unwrap_or(timeout));
                stop.is_some() || is_void()
            })?;

            app_duration = launched.elapsed();
            stop = stop.or((app_duration >= timeout).then_some(Stop::Hung));
            // An interrupted runner marks its open tests as failed, which would hide a hang.
            if stop.is_none() {
                results.read(&events)?;
            }
            Ok(ending)
        })?;

        self.start_limit.get_or_insert(2 * started.elapsed() + START_MARGIN);
        if setup.plan.kinds().is_empty() && hosted.record.blockhash_held > BRIEF_HOLD {
            self.blockhash_held = self.blockhash_held.max(hosted.record.blockhash_held);
        }
        let is_denied = self.args.deny_warnings && !hosted.warnings.is_empty();
        Ok(Trial {
            failure: hosted.ending.failure.or(is_denied.then(|| "warnings are denied".to_owned())),
            record: hosted.record,
            results,
            warnings: hosted.warnings,
            output: hosted.ending.output,
            duration: started.elapsed(),
            app_duration,
            can_fork: hosted.can_fork,
            has_hung: stop == Some(Stop::Hung),
            is_cut_short: stop == Some(Stop::OutOfTime),
        })
    }
}
