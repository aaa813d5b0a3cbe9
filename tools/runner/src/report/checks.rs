//! What became of each fault at each site, and how accepted findings change that.

use super::{
    Report,
    accepted::{Accepted, is_mainnets},
    findings::Verdict,
    place::Place,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use sundog_terminal::{say, text::counted};

/// The failure of a run that has nothing else against it.
pub(crate) const DENIED: &str = "warnings are denied";

/// What one run of a planned search checked.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Check {
    pub fault: String,
    /// Where the last fault hit.
    pub place: Place,
    /// The verdict, which may be only a note, and the line that it blames.
    pub verdict: Option<(Verdict, String)>,
    pub is_denied: bool,
    pub state: State,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    /// It passed or failed, or a later run took its place.
    #[default]
    Settled,
    /// It looked like a bug, and no run has confirmed or refuted that.
    Lead,
    /// A lead that was not repeated, because it resembles a confirmed finding.
    Likely,
    /// With the team's reason.
    Accepted(String),
}

impl Check {
    /// Why it has neither passed nor failed.
    pub fn excuse(&self) -> Option<String> {
        let verdict = self.verdict.as_ref().map_or(DENIED, |(verdict, _)| verdict.name());
        match &self.state {
            State::Settled => None,
            State::Lead | State::Likely => Some(format!("not repeated: {verdict}")),
            State::Accepted(reason) if reason.is_empty() => Some(format!("accepted: {verdict}")),
            State::Accepted(reason) => Some(format!("accepted: {verdict} ({reason})")),
        }
    }

    /// Accepts its verdict if an entry covers it, and returns whether one does.
    pub fn accept(&mut self, accepted: &Accepted) -> bool {
        let entry =
            self.verdict.as_ref().and_then(|(verdict, _)| accepted.covering(*verdict, &self.fault, &self.place));
        let Some(entry) = entry else { return false };
        self.state = State::Accepted(Vec::from_iter(entry.reason.split_whitespace()).join(" "));
        true
    }
}

/// Writes the findings to the file, with the leads that are listed under them, and accepts them in the report.
pub(crate) fn accept_all(report: &mut Report, accepted: &mut Accepted) -> anyhow::Result<()> {
    let mut found = Vec::new();
    for run in &report.runs {
        if let Some(check) = &run.check
            && let Some((verdict, _)) = &check.verdict
            && (check.state == State::Likely || run.failure.as_deref() == Some(verdict.name()))
        {
            found.push((*verdict, check.fault.as_str(), &check.place));
        }
    }
    found.sort_by_key(|(verdict, fault, place)| (&place.file, &place.function, *verdict, *fault));

    // Nobody should accept a finding without having seen it.
    report.findings.bug_lines().iter().for_each(say);
    let (added, path) = (accepted.append(found)?, accepted.path.display());
    if added == 0 {
        say(format_args!("there is no new finding to add to {path}"));
    } else {
        say(format_args!("\nadded {} to {path}; write down the reasons, and commit it", counted(added, "finding")));
    }
    honor(report, accepted);
    Ok(())
}

/// Takes the findings that the file covers out of a finished report.
pub(crate) fn honor(report: &mut Report, accepted: &Accepted) {
    let (mut excused, mut standing) = (Vec::new(), Vec::new());
    for run in &mut report.runs {
        let Some(check) = &mut run.check else { continue };
        let Some((verdict, line)) = check.verdict.clone() else { continue };
        if run.failure.as_deref() == Some(verdict.name()) {
            if check.accept(accepted) {
                run.failure = check.is_denied.then(|| DENIED.to_owned());
                excused.push((verdict, line, check.fault.clone()));
            } else {
                standing.push((verdict, line, check.fault.clone()));
            }
        } else if check.state != State::Settled {
            check.accept(accepted);
        }
    }

    // One finding can stem from the same fault at several sites.
    for (verdict, line, fault) in excused.iter().filter(|excused| !standing.contains(excused)) {
        report.findings.withdraw(*verdict, line, fault);
    }
}

/// Reports the entries whose line is gone, or whose fault no longer does harm. `untried` has runs still to be made.
pub(crate) fn note_fixed(report: &mut Report, accepted: &Accepted, untried: &[(String, Place)], bears_mainnet: bool) {
    let checks = Vec::from_iter(report.runs.iter().filter_map(|run| run.check.as_ref()));
    for entry in &accepted.entries {
        let place = entry.place();
        let is_harmless = |(verdict, _): &(Verdict, String)| *verdict != entry.verdict && !verdict.fails(false);
        for fault in &entry.faults {
            let runs = Vec::from_iter(checks.iter().filter(|check| check.fault == *fault && check.place == place));
            let was_tried = !runs.is_empty() || bears_mainnet && is_mainnets(fault);
            if untried.iter().any(|(label, at)| label == fault && *at == place)
                || !runs.iter().all(|check| check.verdict.as_ref().is_none_or(is_harmless))
                || !was_tried && !place.is_gone()
            {
                continue;
            }
            let label = if was_tried { "fixed" } else { "line gone" };
            let (verdict, path) = (entry.verdict.name(), accepted.path.display());
            let Place { file, code, .. } = &place;
            report
                .fixed
                .insert(format!("{label}: {verdict} under {fault} at `{code}` in {file}; remove it from {path}"));
        }
    }
}

/// One line for each accepted fault and site, and for each lead that was listed under a finding that is now accepted.
pub(super) fn excused_lines(report: &Report) -> BTreeSet<String> {
    let is_listed =
        |(verdict, _): &(Verdict, String)| report.runs.iter().any(|run| run.failure.as_deref() == Some(verdict.name()));
    let mut lines = BTreeSet::new();
    for run in &report.runs {
        if let Some(check) = &run.check
            && (matches!(check.state, State::Accepted(_))
                || check.state == State::Likely && !check.verdict.iter().any(is_listed))
        {
            lines.extend(check.excuse().map(|excuse| format!("{excuse}, under {}", run.name)));
        }
    }
    lines
}
