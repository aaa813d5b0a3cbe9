//! What a run showed about one experiment, and how that enters the report.

use super::{
    experiment::Experiment,
    judge::{Judgment, judge},
    suite::Suite,
};
use crate::{
    args::inject_flag,
    explain::fault_lines,
    line::Line,
    logbook::{Logbook, warning_lines},
    report::{
        Run,
        coverage::Site,
        findings::{Finding, Verdict},
    },
    trial::Trial,
};
use sundog_terminal::say;

pub(super) struct Outcome {
    /// Where the last fault hit. `None` if a fault did not happen, or the run cannot be judged.
    pub hit: Option<Site>,
    pub finding: Option<Finding>,
    is_denied: bool,
    label: String,
    run: Run,
}

impl Outcome {
    /// `trial` has no faults but the experiment's, and `flags` select its tests.
    pub fn of(suite: &Suite<'_>, experiment: &Experiment, trial: &Trial, flags: &str) -> Self {
        let mut faulted = trial.record.events.iter().filter(|event| event.fault.is_some());
        let hit = faulted.nth(experiment.faults.len() - 1).filter(|_| trial.is_complete()).map(Site::of);
        let judgment = judge(suite.calm, trial, &experiment.test).filter(|_| trial.is_complete());
        let is_denied = suite.args.deny_warnings && !trial.warnings.is_empty();

        let mut cause = vec![Line::Other(format!("test     {}", experiment.test))];
        cause.extend(judgment.iter().map(|judgment| Line::Result(judgment.detail.clone())));
        cause.extend(fault_lines(&trial.record));
        if let Some(fix) = judgment.as_ref().and_then(|judgment| judgment.fix) {
            cause.retain(|line| !matches!(line, Line::Fix(_)));
            cause.push(Line::Fix(fix.to_owned()));
        }
        if is_denied {
            cause.extend(warning_lines(trial).into_iter().map(Line::Other));
        }
        cause.push(suite.args.repeat_line(&format!("{flags} {}", inject_flag(&experiment.faults))));

        let label = experiment.label();
        let name = format!("{label} at {}", hit.as_ref().unwrap_or(&experiment.site));
        let printed = cause.iter().map(Line::to_string).collect();
        let finding = judgment.map(|judgment| finding_of(&judgment, experiment, cause, suite.args.strict));
        Self { hit, finding, is_denied, label, run: Run { failure: None, ..Run::of(&name, trial, printed) } }
    }

    /// Its finding, unless that is only a note.
    pub fn bug(&self) -> Option<&Finding> {
        self.finding.as_ref().filter(|finding| !finding.is_note)
    }

    /// Whether the verdict comes from the test's result, as opposed to the chain and the call's.
    pub fn rests_on_test(&self) -> bool {
        let verdict = self.finding.as_ref().map(|finding| finding.verdict);
        matches!(verdict, Some(Verdict::FailedOnValidData | Verdict::Hung | Verdict::Unclear | Verdict::TestFailed))
    }

    pub fn fails(&self) -> bool {
        self.is_denied || self.bug().is_some()
    }

    fn name(&self) -> &'static str {
        match &self.finding {
            Some(finding) if !finding.is_note || !self.is_denied => finding.verdict.name(),
            _ if self.is_denied => "warnings are denied",
            _ if self.hit.is_some() => "passed",
            _ => "not reached",
        }
    }

    /// Prints a line, and adds it to the report. A failure counts only if it `is_confirmed`.
    pub fn keep(mut self, logbook: &mut Logbook<'_>, is_confirmed: bool) {
        let is_lead = self.fails() && !is_confirmed;
        let name = format!("{}{}", self.name(), if is_lead { "?" } else { "" });
        say(format_args!("{name:<21} {:>5.1} s  {}", self.run.seconds, self.run.name));

        let report = &mut logbook.report;
        match &self.hit {
            Some(site) => report.coverage.at(site).note_tried(&self.label),
            None if self.finding.is_none() && !self.is_denied => return,
            None => {}
        }
        if !is_lead {
            self.run.failure = self.fails().then_some(name);
            match self.finding {
                Some(finding) => report.findings.add(finding),
                None if self.is_denied => say(format_args!("  {}", self.run.cause.join("\n  "))),
                None => {}
            }
        }
        report.add(self.run);
    }
}

pub(super) fn finding_of(
    judgment: &Judgment<'_>,
    experiment: &Experiment,
    cause: Vec<Line>,
    is_strict: bool,
) -> Finding {
    let site = Site::of(judgment.request);
    let caller = judgment.request.origin.as_ref().and_then(|origin| origin.entry.clone());
    Finding {
        verdict: judgment.verdict,
        is_note: !judgment.verdict.fails(is_strict),
        is_shared: judgment.is_shared,
        test: experiment.test.clone(),
        cause,
        faults: [experiment.label()].into(),
        callers: caller.into_iter().filter(|caller| *caller != site.line).collect(),
        likely_sites: [].into(),
        site,
    }
}
