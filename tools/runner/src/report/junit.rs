//! A report as JUnit XML: one test case for each fault and site, and for each other run.

use super::{Report, Run, escape};
use std::collections::BTreeMap;
use sundog_terminal::junit;

pub(super) fn render(report: &Report) -> String {
    let mut cases = properties(report);
    let decisive = decisive_runs(report);
    for (run, seconds) in &decisive {
        let mut content = String::new();
        if let Some(why) = &run.failure {
            content += &format!(r#"<failure message="{}">{}</failure>"#, escape(why), escape(&run.cause.join("\n")));
        }
        if let Some(why) = run.excuse() {
            content += &format!(r#"<skipped message="{}">{}</skipped>"#, escape(&why), escape(&run.cause.join("\n")));
        }
        let warnings: String = run.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect();
        content += &format!("<system-out>{}{}</system-out>", escape(&warnings), escape(&run.output));
        cases += &junit::case("sundog", &escape(&run.name), Some(*seconds), &content);
    }

    // The file of a killed command must not look like a pass.
    let mut errors = usize::from(!report.is_finished);
    if errors > 0 {
        cases += &junit::case("sundog", "remaining runs", None, r#"<error message="did not finish"/>"#);
    }
    if let Some(why) = report.shortfall() {
        errors += 1;
        cases += &junit::case("sundog", "coverage", None, &format!(r#"<error message="{why}"/>"#));
    }
    if let Some(why) = report.doubt() {
        errors += 1;
        cases += &junit::case("sundog", "unsettled runs", None, &format!(r#"<error message="{}"/>"#, escape(&why)));
    }

    let failures = decisive.iter().filter(|(run, _)| run.failure.is_some()).count();
    let skipped = decisive.iter().filter(|(run, _)| run.excuse().is_some()).count();
    let mut counts = vec![("tests", decisive.len() + errors), ("failures", failures), ("errors", errors)];
    counts.extend((skipped > 0).then_some(("skipped", skipped)));
    let seconds = report.runs.iter().fold(0.0, |sum, run| sum + run.seconds);
    junit::document(&junit::suite(&escape(&report.command), &counts, seconds, &cases))
}

/// The worst run of each fault and site, with the time of them all. Some CI systems show only the first of equal names.
fn decisive_runs(report: &Report) -> Vec<(&Run, f64)> {
    let weight = |run: &Run| (run.failure.is_some(), run.excuse().is_some());
    let mut decisive: Vec<(&Run, f64)> = Vec::new();
    let mut indexes = BTreeMap::new();
    for run in &report.runs {
        let index =
            if run.check.is_some() { *indexes.entry(&run.name).or_insert(decisive.len()) } else { decisive.len() };
        if index == decisive.len() {
            decisive.push((run, 0.0));
        }
        let (worst, seconds) = &mut decisive[index];
        *seconds += run.seconds;
        if weight(run) >= weight(worst) {
            *worst = run;
        }
    }
    decisive
}

/// The coverage of a planned search.
fn properties(report: &Report) -> String {
    let (tried, planned) = report.coverage.totals();
    if planned == 0 {
        return String::new();
    }
    let values =
        [("faults_tried", tried), ("faults_planned", planned), ("coverage_percent", report.coverage.percent())];
    let elements = values.map(|(name, value)| format!(r#"<property name="{name}" value="{value}"/>"#));
    format!("<properties>{}</properties>\n", elements.concat())
}
