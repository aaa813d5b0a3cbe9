//! How accepted findings change a report.
//!
//! A team *accepts* a finding with an entry in `sundog-accepted.toml`, after which it no longer fails the command. A
//! *check* is the report's record of one run's fault, site and verdict.

use super::{
    Report,
    accepted::{Accepted, is_mainnet_difference},
    checks::{Check, DENIED, State},
    findings::Verdict,
    source_location::{SourceLocation, is_caller_gone},
};
use std::collections::BTreeSet;
use sundog_reports::queries::text::counted;
use sundog_terminal::say;

/// Accepts a check's verdict if an entry covers it, and returns whether one does.
pub(crate) fn accept(check: &mut Check, accepted: &Accepted) -> bool {
    let Some(entry) = accepted.covering(check) else {
        return false;
    };
    let words: Vec<&str> = entry.reason.split_whitespace().collect();
    check.state = State::Accepted(words.join(" "));
    check.is_finding = false;
    true
}

/// Writes the confirmed findings to the file, and accepts them in the report. A lead stays open, and a run that was left
/// out becomes a [shortfall](Report::coverage_shortfall), so either fails the command.
pub(crate) fn accept_all(report: &mut Report, accepted: &mut Accepted) -> anyhow::Result<()> {
    let mut found: Vec<_> = report.checks().filter(|check| check.is_finding).collect();
    found.sort_by_key(|check| {
        (
            &check.place.file,
            &check.place.function,
            &check.verdict,
            &check.callers,
            &check.fault,
        )
    });

    // Nobody should accept a finding without having seen it.
    report.findings.bug_lines().iter().for_each(say);
    let added = accepted.append(&found)?;
    let path = accepted.path.display();
    if added == 0 {
        say(format_args!("there is no new finding to add to {path}"));
    } else {
        say(format_args!(
            "\nadded {} to {path}; write down the reasons, and commit it",
            counted(added, "finding")
        ));
    }

    report.needs_whole_plan = true;
    apply_accepted(report, accepted);
    Ok(())
}

/// Takes the findings that the file covers out of a finished report.
pub(crate) fn apply_accepted(report: &mut Report, accepted: &Accepted) {
    // Both lists hold the verdict, line and fault that identify a fault of a finding.
    let mut excused = Vec::new();
    let mut still_failing = Vec::new();
    for run in &mut report.runs {
        let Some(check) = &mut run.check else { continue };
        let Some((verdict, line)) = check.verdict.clone() else {
            continue;
        };
        if check.is_finding {
            if accept(check, accepted) {
                run.failure = if check.is_denied { Some(DENIED.to_owned()) } else { None };
                excused.push((verdict, line, check.fault.clone()));
            } else {
                still_failing.push((verdict, line, check.fault.clone()));
            }
        } else if check.state != State::Settled {
            accept(check, accepted);
        }
    }

    // One finding can stem from the same fault at several sites, so it keeps that fault unless all are excused.
    for (verdict, line, fault) in excused.iter().filter(|excused| !still_failing.contains(excused)) {
        report.findings.withdraw(*verdict, line, fault);
    }
}

/// Reports the entries whose line is gone, or whose fault no longer does harm.
///
/// The faults and locations in `untried` still lack a run, so nothing is said about them. `passes_like_mainnet` says
/// whether every test passed with mainnet's rent, consensus and blockhash lifetime.
pub(crate) fn note_fixed(
    report: &mut Report,
    accepted: &Accepted,
    untried: &[(String, SourceLocation)],
    passes_like_mainnet: bool,
) {
    let checks: Vec<_> = report.runs.iter().filter_map(|run| run.check.as_ref()).collect();
    for entry in &accepted.entries {
        let location = entry.place();
        let is_gone = || location.is_gone() || entry.callers.iter().any(|caller| is_caller_gone(caller));
        let is_harmless = |(verdict, _): &(Verdict, String)| *verdict != entry.verdict && !verdict.fails(false);
        for fault in &entry.faults {
            if untried.iter().any(|(label, at)| label == fault && *at == location) {
                continue;
            }
            let runs: Vec<_> = checks
                .iter()
                .filter(|check| check.fault == *fault && entry.is_about(check))
                .collect();
            if !runs.iter().all(|check| check.verdict.as_ref().is_none_or(is_harmless)) {
                continue;
            }

            // A run like mainnet that passes leaves no check in the report.
            let was_tried = !runs.is_empty() || (passes_like_mainnet && is_mainnet_difference(fault));
            if !was_tried && !is_gone() {
                continue;
            }

            let label = if was_tried { "fixed" } else { "line gone" };
            let verdict = entry.verdict.name();
            let path = accepted.path.display();
            let SourceLocation { file, code, .. } = &location;
            report.fixed.insert(format!(
                "{label}: {verdict} under {fault} at `{code}` in {file}; remove it from {path}"
            ));
        }
    }
}

/// One line for each accepted fault and site, and for each lead that was listed under a finding that is now accepted.
pub(super) fn excused_lines(report: &Report) -> BTreeSet<String> {
    let findings = report.checks().filter(|check| check.is_finding);
    let found: BTreeSet<_> = findings.filter_map(|check| Some(check.verdict.as_ref()?.0)).collect();
    let is_listed = |(verdict, _): &(Verdict, String)| found.contains(verdict);
    let mut lines = BTreeSet::new();
    for run in &report.runs {
        let Some(check) = &run.check else { continue };
        let is_shown = match check.state {
            State::Accepted(_) => true,
            State::Likely => !check.verdict.iter().any(is_listed),
            State::Settled | State::Lead => false,
        };
        if is_shown {
            lines.extend(
                check
                    .skip_reason()
                    .map(|skip_reason| format!("{skip_reason}, under {}", run.name)),
            );
        }
    }
    lines
}
