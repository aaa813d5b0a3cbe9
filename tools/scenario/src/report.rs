//! What came of a run.

use crate::Measures;
use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};
use serde::Serialize;
use std::{fmt, time::Duration};
use sundog_types::quote::printable;

/// A broken rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Broken {
    pub rule: String,
    pub why: String,
}

impl Broken {
    /// This rule is broken for this reason.
    pub fn new(rule: impl ToString, why: impl ToString) -> Self {
        Self {
            rule: rule.to_string(),
            why: why.to_string(),
        }
    }

    /// This rule could not be checked at any moment, so it did not hold.
    pub(crate) fn unchecked(rule: impl ToString, why: &str) -> Self {
        Self::new(rule, format!("it was never checked: {why}"))
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`: {}", self.rule, self.why)
    }
}

/// What came of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    Held,
    Broken,
    /// The run ended before, or the stage cannot tell.
    Unchecked,
}

/// A rule with its verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Check {
    pub rule: String,
    pub verdict: Verdict,
}

/// What became of the load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Transfers {
    pub accepted: u64,
    pub refused: u64,
    /// Of the accepted, those that were confirmed.
    pub landed: u64,
    pub expired: u64,
}

/// What came of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Report {
    pub name: String,
    /// `sim` or `localnet`.
    pub on: &'static str,
    pub seed: Option<u64>,
    /// The hash of a simulated history.
    pub history: Option<String>,
    /// The slot in which the run ended.
    pub slot: u64,
    /// By the stage's clock.
    pub seconds: f64,
    pub broken: Option<Broken>,
    pub rules: Vec<Check>,
    pub transfers: Transfers,
    /// What was done and seen, by slot.
    pub log: Vec<(u64, String)>,
    /// `--compare` prints these in a format of its own.
    #[serde(skip)]
    pub measures: Measures,
}

impl Report {
    /// The signatures of the transactions that steps sent.
    #[must_use]
    pub fn signatures(&self) -> Vec<sundog_types::Signature> {
        self.log
            .iter()
            .flat_map(|(_, line)| line.split([' ', ',']).filter_map(|word| word.parse().ok()))
            .collect()
    }

    /// Ends with this rule broken.
    pub fn fail(&mut self, broken: Broken) {
        self.note(&broken.rule, Verdict::Broken);
        self.broken = Some(broken);
    }

    /// Gives a rule its verdict.
    pub fn note(&mut self, rule: &str, verdict: Verdict) {
        match self
            .rules
            .iter_mut()
            .find(|check| check.rule == rule && check.verdict == Verdict::Unchecked)
        {
            Some(check) => check.verdict = verdict,
            None => self.rules.push(Check {
                rule: rule.to_owned(),
                verdict,
            }),
        }
    }

    /// How many rules have this verdict.
    #[must_use]
    pub fn count(&self, verdict: Verdict) -> usize {
        self.rules.iter().filter(|check| check.verdict == verdict).count()
    }
}

/// Reports as JUnit XML: a suite for each scenario, a case for each rule.
#[must_use]
pub fn junit(reports: &[Report]) -> String {
    let mut document = quick_junit::Report::unnamed();
    document.add_test_suites(reports.iter().map(junit_suite));
    document.to_string().expect("writing to memory does not fail")
}

fn junit_suite(report: &Report) -> TestSuite {
    let name = printable(&format!("{} on {}", report.name, report.on));
    let mut suite = TestSuite::new(&name);
    for (number, check) in (1..).zip(&report.rules) {
        let status = match (check.verdict, &report.broken) {
            (Verdict::Held, _) => TestCaseStatus::success(),
            (Verdict::Broken, Some(broken)) => {
                let mut failure = TestCaseStatus::non_success(NonSuccessKind::Failure);
                failure.set_message(format!("slot {}: {}", report.slot, printable(&broken.why)));
                failure
            }
            _ => TestCaseStatus::skipped(),
        };
        let mut case = TestCase::new(format!("{number}. {}", printable(&check.rule)), status);
        case.set_classname(&name);
        suite.add_test_case(case);
    }

    let log = Vec::from_iter(
        report
            .log
            .iter()
            .map(|(slot, line)| format!("slot {slot}: {}", printable(line))),
    );
    suite
        .set_time(Duration::from_secs_f64(report.seconds))
        .set_system_out(log.join("\n"));
    suite
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text_in_junit() {
        let mut report = Report {
            name: "<a>".into(),
            on: "sim",
            ..Report::default()
        };
        report.fail(Broken::new("rpc p99 < 2 ms", "\"&\u{1b}"));
        let xml = junit(&[report]);
        assert!(
            xml.contains(r#"<testcase name="1. rpc p99 &lt; 2 ms" classname="&lt;a&gt; on sim">"#),
            "{xml}"
        );
        assert!(xml.contains(r#"<failure message="slot 0: &quot;&amp; "/>"#), "{xml}");
    }
}
