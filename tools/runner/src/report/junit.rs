//! A report as JUnit XML: one test case for each run.

use super::{Report, escape};

pub(super) fn render(report: &Report) -> String {
    let mut cases = properties(report);
    for run in &report.runs {
        cases += &format!(r#"<testcase classname="sundog" name="{}" time="{:.3}">"#, escape(&run.name), run.seconds);
        if let Some(why) = &run.failure {
            cases += &format!(r#"<failure message="{}">{}</failure>"#, escape(why), escape(&run.cause.join("\n")));
        }
        let warnings: String = run.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect();
        cases += &format!("<system-out>{}{}</system-out></testcase>\n", escape(&warnings), escape(&run.output));
    }
    // The file of a killed command must not look like a pass.
    let mut errors = usize::from(!report.is_finished);
    if errors > 0 {
        cases +=
            "<testcase classname=\"sundog\" name=\"remaining runs\"><error message=\"did not finish\"/></testcase>\n";
    }
    if let Some(why) = report.shortfall() {
        errors += 1;
        cases += &format!("<testcase classname=\"sundog\" name=\"coverage\"><error message=\"{why}\"/></testcase>\n");
    }

    let (name, tests) = (escape(&report.command), report.runs.len() + errors);
    let failures = report.runs.iter().filter(|run| run.failure.is_some()).count();
    let seconds = report.runs.iter().fold(0.0, |sum, run| sum + run.seconds);
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n<testsuite name=\"{name}\" tests=\"{tests}\" \
         failures=\"{failures}\" errors=\"{errors}\" time=\"{seconds:.3}\">\n{cases}</testsuite>\n</testsuites>\n"
    )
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
