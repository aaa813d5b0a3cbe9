//! Decides what a search may still do, so that a slow machine reaches the same exit code as a fast one.
//!
//! The default budget applies only once the search has a finding, and so is certain to fail. No budget cuts off the
//! rerun of a *lead*, which is a result that looks like a bug, while that can decide the exit code.

use super::{experiment::Experiment, leads::Wanted};
use crate::{TestArgs, report::Report, trial::Trial};
use std::time::{Duration, Instant};

/// The default budget is the time of this many calm runs, and at least [`DEFAULT_MIN`].
const DEFAULT_CALM_RUNS: u32 = 10;
const DEFAULT_MIN: Duration = Duration::from_secs(120);
/// The time that it takes to stop the app and its cluster.
const SHUTDOWN_TIME: Duration = Duration::from_secs(4);

/// The time for a whole search, including its calm run.
#[derive(Clone, Copy, Default)]
pub(super) struct Budget {
    /// `None` if the whole plan must run.
    pub length: Option<Duration>,
    end: Option<Instant>,
    /// Whether the user has set no `--budget`, and so has not asked for any time limit.
    is_default: bool,
}

/// What the budget allows at one point of the search. The default allows everything.
#[derive(Clone, Copy, Default)]
pub(super) struct Allowance {
    deadline: Option<Instant>,
    /// Whether the essential experiments run even after the deadline.
    exempts_essentials: bool,
}

impl Budget {
    /// The budget of a search whose calm run has just ended.
    pub(super) fn new(args: &TestArgs, calm: &Trial) -> Self {
        let length = match args.budget {
            Some(seconds) => Some(Duration::from_secs(seconds)),
            // A fault that `--accept` left out could fail a later search of the same code.
            None if args.acceptance.accept => None,
            None => Some(DEFAULT_MIN.max(DEFAULT_CALM_RUNS * calm.app_duration)),
        };
        Self {
            length,
            end: length.map(|length| Instant::now() + length.saturating_sub(calm.duration + SHUTDOWN_TIME)),
            is_default: args.budget.is_none(),
        }
    }

    /// The length of its last part, which is for costly runs. Until that begins, cheap runs go first, since a costly
    /// one would block a lone job.
    pub(super) fn costly_time(&self) -> Duration {
        self.length.unwrap_or_default() * 2 / 5
    }

    /// What a search with this report may do.
    pub(super) fn allowance(&self, report: &Report) -> Allowance {
        let (findings, _) = report.findings.counts();
        let has_findings = findings > 0;
        // A stock client's weakness already fails the command, but the search goes on for the product's own bugs.
        let may_overrun = self.is_default && !report.findings.has_product_findings();
        if may_overrun && (!has_findings || report.coverage_shortfall().is_some()) {
            return Allowance::default();
        }
        Allowance {
            deadline: self.end,
            exempts_essentials: may_overrun,
        }
    }
}

/// The leads that are rerun however long that takes. `will_accept` says whether `--accept` has tried its whole plan.
pub(super) fn leads_beyond_budget(report: &Report, will_accept: bool) -> Option<Wanted> {
    if will_accept || report.unsettled_leads().is_some() {
        Some(Wanted::Any)
    } else if report.findings.has_product_findings() {
        None
    } else {
        // A stock client's weakness already fails the command, but it must not hide the product's own bug.
        Some(Wanted::Urgent)
    }
}

impl Allowance {
    pub(super) fn has_time_for(&self, duration: Duration) -> bool {
        self.deadline
            .is_none_or(|deadline| Instant::now() + duration < deadline)
    }

    /// When an experiment's run is cut short, if ever.
    pub(super) fn deadline_for(&self, experiment: &Experiment) -> Option<Instant> {
        if self.exempts_essentials && experiment.is_essential() {
            None
        } else {
            self.deadline
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        report::coverage::Site,
        search::{
            experiment::Priority,
            tests::{PAYS, lead},
        },
    };
    use sundog_terminal::invocation::parse;

    /// Whether a search with these flags would cut short an essential experiment, and a minor one.
    fn limits(flags: &str, report: &Report) -> [bool; 2] {
        let args = parse(flags.split_whitespace().chain(["--", "test"])).expect("valid");
        let allowance = Budget::new(&args, &Trial::default()).allowance(report);
        [Priority::UnknownOutcome, Priority::Lengthy].map(|priority| {
            let experiment = Experiment {
                priority,
                ..Experiment::default()
            };
            allowance.deadline_for(&experiment).is_some()
        })
    }

    fn report_with(faulted: &str) -> Report {
        let mut report = Report::default();
        report.findings.add(lead(PAYS, faulted).finding.expect(faulted));
        report
    }

    #[test]
    fn accept_has_no_time_limit_unless_the_user_sets_one() {
        let found = report_with("pay 5 gateway-timeout, throw, crash");
        assert_eq!(limits("--accept", &found), [false, false]);
        assert_eq!(limits("--accept --budget 9", &found), [true, true]);
    }

    #[test]
    fn the_default_budget_cuts_nothing_while_the_search_may_pass() {
        assert_eq!(limits("", &Report::default()), [false, false]);
        assert_eq!(limits("--budget 9", &Report::default()), [true, true]);
    }

    #[test]
    fn the_default_budget_spares_the_essential_faults_until_the_product_has_a_finding() {
        let shared = report_with("pay 5 gateway-timeout stock, throw passed-on, crash");
        assert_eq!(limits("", &shared), [false, true]);
        assert_eq!(leads_beyond_budget(&shared, false), Some(Wanted::Urgent));

        let own = report_with("pay 5 gateway-timeout, throw, crash");
        assert_eq!(limits("", &own), [true, true]);
        assert_eq!(leads_beyond_budget(&own, false), None);
        assert_eq!(leads_beyond_budget(&own, true), Some(Wanted::Any));
    }

    #[test]
    fn the_default_budget_lasts_until_the_minimum_coverage_is_reached() {
        let mut report = Report {
            min_coverage: Some(50),
            ..report_with("pay 5 gateway-timeout stock, throw passed-on, crash")
        };
        report.coverage.at(&Site::default()).note_planned("hang");
        assert_eq!(limits("", &report), [false, false]);
        assert_eq!(limits("--budget 9", &report), [true, true]);

        report.coverage.at(&Site::default()).note_tried("drop");
        assert_eq!(limits("", &report), [false, true]);
    }
}
