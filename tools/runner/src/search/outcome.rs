//! What a run showed about one experiment, and how that enters the report.

use super::{
    calibration::Breakage,
    experiment::Experiment,
    judge::{Judgment, judge},
    suite::Suite,
};
use crate::{
    args::inject_flag,
    explain::fault_lines,
    report::{
        Run, acceptance,
        accepted::Accepted,
        cause::Cause,
        checks::{Check, DENIED, State},
        coverage::Site,
        findings::{Finding, Verdict},
        source_location::{SourceLocation, caller_names},
    },
    reporter::{Reporter, warning_lines},
    trial::Trial,
};
use sundog_gateway::{fault::Kind, journal::Record};
use sundog_terminal::say;

/// The judged result of one experiment, which is one or two faults in one test.
pub(super) struct Outcome {
    /// Where the last fault hit. `None` if the app did not meet a fault, or the run cannot be judged.
    pub hit_site: Option<Site>,
    /// It may be only a note, or be accepted. See [`Self::bug`].
    pub finding: Option<Finding>,
    /// The report's record of what was checked, which `record` attaches to `run`.
    check: Check,
    run: Run,
}

impl Outcome {
    /// Judges an experiment. `trial` has no faults but the experiment's, and `flags` select its tests in the command
    /// that repeats it.
    pub(crate) fn of(suite: &Suite<'_>, experiment: &Experiment, trial: &Trial, flags: &str) -> Self {
        // A run with a gap in its record gives neither a verdict nor coverage.
        let mut judgment = None;
        let mut last_faulted = None;
        if trial.is_complete() {
            judgment = judge(suite.calm, trial, &experiment.test);
            if judgment.is_some() || experiment.were_faults_observed(&trial.record) {
                let mut faulted = trial.record.events.iter().filter(|event| event.fault.is_some());
                last_faulted = faulted.nth(experiment.faults.len() - 1);
            }
        }

        let hit_site = last_faulted.map(Site::of);
        let requests = last_faulted
            .into_iter()
            .chain(judgment.as_ref().map(|judgment| judgment.request));
        let callers = caller_names(requests.filter_map(|request| request.origin.as_ref()?.entry.as_deref()));
        let is_denied = suite.args.deny_warnings && !trial.warnings.is_empty();

        let repeat = suite
            .args
            .repeat_line(&format!("{flags} {}", inject_flag(&experiment.faults)));
        let mut cause = Cause::new(&experiment.test, fault_lines(&trial.record).into_iter().chain([repeat]));
        if is_denied {
            cause.story.extend(warning_lines(trial));
        }
        let finding = judgment.map(|judgment| {
            let finding = finding_of(&judgment, experiment, cause.clone(), suite.args.strict);
            advise_resending(finding, &judgment, &trial.record)
        });

        let site = hit_site.as_ref().unwrap_or(&experiment.site);
        let verdict = finding
            .as_ref()
            .map(|finding| (finding.verdict, finding.site.line.clone()));
        let check = Check {
            fault: experiment.label(),
            place: SourceLocation::of(site),
            callers,
            verdict,
            is_denied,
            ..Check::default()
        };
        let printed = finding.as_ref().map_or(&cause, |finding| &finding.cause).lines();
        let run = Run {
            failure: None,
            ..Run::of(&format!("{} at {site}", check.fault), trial, printed)
        };
        Self {
            hit_site,
            finding,
            check,
            run,
        }
    }

    /// The outcome of a test that one of mainnet's differences broke. That is not a planned fault, so it adds nothing
    /// to the coverage.
    pub(crate) fn of_breakage(suite: &Suite<'_>, breakage: Breakage) -> Self {
        let Breakage {
            label,
            site,
            verdict,
            cause,
            trial,
        } = breakage;
        let check = Check {
            fault: label.to_owned(),
            place: SourceLocation::of(&site),
            verdict: Some((verdict, site.line.clone())),
            ..Check::default()
        };
        let run = Run {
            failure: None,
            ..Run::of(&format!("{label} at {site}"), &trial, cause.lines())
        };
        let finding = Finding {
            has_advice: true,
            ..Finding::new(verdict, site, label, cause, suite.args.strict)
        };
        Self {
            hit_site: None,
            finding: Some(finding),
            check,
            run,
        }
    }

    /// Excuses its finding if the team has accepted it.
    pub(crate) fn with_accepted(mut self, accepted: &Accepted) -> Self {
        if self.bug().is_some() {
            acceptance::accept(&mut self.check, accepted);
        }
        self
    }

    fn is_accepted(&self) -> bool {
        matches!(self.check.state, State::Accepted(_))
    }

    /// Its finding, unless that is only a note or is accepted.
    pub(crate) fn bug(&self) -> Option<&Finding> {
        self.finding
            .as_ref()
            .filter(|finding| !finding.is_note && !self.is_accepted())
    }

    /// Whether the verdict rests on the test's result, as opposed to the chain and the call's result.
    pub(crate) fn is_from_test_result(&self) -> bool {
        let verdict = self.finding.as_ref().map(|finding| finding.verdict);
        matches!(
            verdict,
            Some(Verdict::FailedOnValidData | Verdict::Hung | Verdict::Unclear | Verdict::TestFailed)
        )
    }

    /// Whether it fails the command once confirmed, because of a bug or of `--deny-warnings`.
    pub(crate) fn fails(&self) -> bool {
        self.check.is_denied || self.bug().is_some()
    }

    fn name(&self) -> &'static str {
        if self.check.is_denied && self.bug().is_none() {
            return DENIED;
        }
        match &self.finding {
            Some(_) if self.is_accepted() => "accepted",
            Some(finding) => finding.verdict.name(),
            None if self.hit_site.is_some() => "passed",
            None => "not reached",
        }
    }

    /// Prints a line, and adds the run to the report. A failure that is not yet confirmed is recorded as a lead.
    pub(crate) fn record(mut self, reporter: &mut Reporter<'_>, is_confirmed: bool) {
        let is_lead = self.fails() && !is_confirmed;
        let name = format!("{}{}", self.name(), if is_lead { "?" } else { "" });
        say(format_args!(
            "{name:<21} {:>5.1} s  {}",
            self.run.seconds, self.run.name
        ));

        let report = &mut reporter.report;
        let has_nothing_to_report = self.hit_site.is_none() && self.finding.is_none() && !self.check.is_denied;
        if has_nothing_to_report {
            return;
        }

        // A lead's fault counts as tried only once the lead is settled.
        if !is_lead && let Some(site) = &self.hit_site {
            report.coverage.at(site).note_tried(&self.check.fault);
        }

        if is_lead {
            self.check.state = State::Lead;
        } else {
            self.run.failure = if self.fails() { Some(name) } else { None };
            self.check.is_finding = self.bug().is_some();
            let is_accepted = self.is_accepted();
            match self.finding {
                Some(finding) if !is_accepted => report.findings.add(finding),
                // Somebody who repeats an accepted finding wants to see it.
                _ if is_confirmed && (is_accepted || self.check.is_denied) => {
                    say(format_args!("  {}", self.run.cause.join("\n  ")))
                }
                _ => {}
            }
        }
        report.add(Run {
            check: Some(self.check),
            ..self.run
        });
    }
}

/// Adds advice to the note of a call that sent a dropped transaction only once. The call's error is truthful, but
/// sending the transaction again would have landed it.
pub(super) fn advise_resending(mut finding: Finding, judgment: &Judgment<'_>, record: &Record) -> Finding {
    let Some(lost) = judgment.cause.transaction() else {
        return finding;
    };
    let is_dropped = judgment
        .cause
        .fault
        .as_ref()
        .is_some_and(|fault| fault.kind == Kind::Drop);
    let sends = record
        .events
        .iter()
        .filter(|event| event.transaction().is_some_and(|sent| sent.signature == lost.signature));
    if finding.verdict == Verdict::TruthfulError
        && is_dropped
        && sends.count() == 1
        && !record.landed.contains_key(&lost.signature)
    {
        finding.has_advice = true;
        finding.cause.result = Some(format!(
            "the transaction was lost, and sent only once; {}",
            judgment.detail
        ));
    }
    finding
}

/// Builds the finding or note for a judgment. The judgment's own fix replaces the usual ones in `cause`.
pub(super) fn finding_of(
    judgment: &Judgment<'_>,
    experiment: &Experiment,
    mut cause: Cause,
    is_strict: bool,
) -> Finding {
    cause.result = Some(judgment.detail.clone());
    if let Some(fix) = judgment.fix {
        cause.fixes = vec![fix.to_owned()];
    }

    let site = Site::of(judgment.request);
    let caller = judgment.request.origin.as_ref().and_then(|origin| origin.entry.clone());
    let callers = caller.into_iter().filter(|caller| *caller != site.line).collect();
    let finding = Finding::new(judgment.verdict, site, &experiment.label(), cause, is_strict);
    Finding {
        is_client_weakness: judgment.is_client_weakness,
        quotes_product: judgment.quotes_product,
        callers,
        ..finding
    }
}
