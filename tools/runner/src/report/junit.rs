//! A report as JUnit XML: one test case for each run.

use super::{Report, escape};
use sundog_terminal::junit;

pub(super) fn render(report: &Report) -> String {
    let mut cases = properties(report);
    for run in &report.runs {
        let mut content = String::new();
        if let Some(why) = &run.failure {
            content += &format!(r#"<failure message="{}">{}</failure>"#, escape(why), escape(&run.cause.join("\n")));
        }
        let warnings: String = run.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect();
        content += &format!("<system-out>{}{}</system-out>", escape(&warnings), escape(&run.output));
        cases += &junit::case("sundog", &escape(&run.name), Some(run.seconds), &content);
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

    let failures = report.runs.iter().filter(|run| run.failure.is_some()).count();
    let counts = [("tests", report.runs.len() + errors), ("failures", failures), ("errors", errors)];
    let seconds = report.runs.iter().fold(0.0, |sum, run| sum + run.seconds);
    junit::document(&junit::suite(&escape(&report.command), &counts, seconds, &cases))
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
