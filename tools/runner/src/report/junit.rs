//! A report as JUnit XML: one test case for each fault and site, and for each other run.

use super::{Report, Run, without_controls};
use quick_junit::{NonSuccessKind, Property, TestCase, TestCaseStatus, TestSuite};
use std::{collections::BTreeMap, time::Duration};

pub(super) fn render(report: &Report) -> String {
    let mut suite = TestSuite::new(without_controls(&report.command));
    suite.set_time(duration(report.runs.iter().map(|run| run.seconds).sum()));
    suite.add_properties(coverage(report));
    for (run, seconds) in decisive_runs(report) {
        suite.add_test_case(case_of(run, seconds));
    }

    // The file of a killed command must not look like a pass.
    let unfinished = if report.is_finished {
        None
    } else {
        Some("did not finish".to_owned())
    };
    let errors = [
        ("remaining runs", unfinished),
        ("coverage", report.coverage_shortfall()),
        ("unsettled runs", report.unsettled_leads()),
    ];
    for (name, why) in errors {
        let Some(why) = why else { continue };
        let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
        status.set_message(without_controls(&why));
        suite.add_test_case(case(name, status));
    }

    quick_junit::Report::unnamed()
        .add_test_suite(suite)
        .to_string()
        .expect("writing to memory does not fail")
}

fn case(name: &str, status: TestCaseStatus) -> TestCase {
    let mut case = TestCase::new(without_controls(name), status);
    case.set_classname("sundog");
    case
}

fn case_of(run: &Run, seconds: f64) -> TestCase {
    let (mut status, why) = match (&run.failure, run.skip_reason()) {
        (Some(why), _) => (TestCaseStatus::non_success(NonSuccessKind::Failure), Some(why.clone())),
        (None, Some(why)) => (TestCaseStatus::skipped(), Some(why)),
        (None, None) => (TestCaseStatus::success(), None),
    };
    if let Some(why) = why {
        status
            .set_message(without_controls(&why))
            .set_description(without_controls(&run.cause.join("\n")));
    }

    let warnings: String = run
        .warnings
        .iter()
        .map(|warning| format!("warning: {warning}\n"))
        .collect();
    let mut case = case(&run.name, status);
    case.set_time(duration(seconds))
        .set_system_out(without_controls(&(warnings + &run.output)));
    case
}

/// Returns zero for a number that is no valid duration, which a stored report may hold.
fn duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}

/// The worst run of each fault and site, with the total seconds of all its runs. They must share one test case, because
/// some CI systems show only the first of several with the same name.
fn decisive_runs(report: &Report) -> Vec<(&Run, f64)> {
    // A failure is worse than a skip, which is worse than a pass.
    let severity = |run: &Run| (run.failure.is_some(), run.skip_reason().is_some());
    let mut decisive: Vec<(&Run, f64)> = Vec::new();
    let mut indexes = BTreeMap::new();
    for run in &report.runs {
        let index = if run.check.is_some() {
            *indexes.entry(&run.name).or_insert(decisive.len())
        } else {
            decisive.len()
        };
        if index == decisive.len() {
            decisive.push((run, 0.0));
        }
        let (worst, seconds) = &mut decisive[index];
        *seconds += run.seconds;
        if severity(run) >= severity(worst) {
            *worst = run;
        }
    }
    decisive
}

/// The coverage of a planned search.
fn coverage(report: &Report) -> Vec<Property> {
    let (tried, planned) = report.coverage.totals();
    if planned == 0 {
        return Vec::new();
    }
    let values = [
        ("faults_tried", tried),
        ("faults_planned", planned),
        ("coverage_percent", report.coverage.percent()),
    ];
    values
        .map(|(name, value)| Property::new(name, value.to_string()))
        .into()
}
