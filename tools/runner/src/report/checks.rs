//! What became of each fault at each site.

use super::{findings::Verdict, source_location::SourceLocation};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The failure of a run that fails only because of `--deny-warnings`.
pub(crate) const DENIED: &str = "warnings are denied";

/// What one run of a planned search checked.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Check {
    /// The names of its faults, such as `drop+stale`.
    pub fault: String,
    /// Where the last fault hit.
    pub place: SourceLocation,
    /// The product functions that the test called to reach `place`, and to reach the line that the verdict blames.
    #[serde(default)]
    pub callers: BTreeSet<String>,
    /// The verdict, which may be only a note, and the line that it blames.
    pub verdict: Option<(Verdict, String)>,
    /// Whether that verdict is confirmed, and fails the command.
    #[serde(default)]
    pub is_finding: bool,
    /// Whether the run had warnings under `--deny-warnings`.
    pub is_denied: bool,
    pub state: State,
}

/// Whether a check's result is final.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    /// It passed or failed, or a later run took its place.
    #[default]
    Settled,
    /// It looked like a bug, and no run has confirmed or refuted that.
    Lead,
    /// A lead that got no conclusive rerun, and is listed under a confirmed finding that seems to be the same bug.
    Likely,
    /// The team has accepted the finding, for this reason.
    Accepted(String),
}

impl Check {
    /// Why it has neither passed nor failed.
    pub(crate) fn skip_reason(&self) -> Option<String> {
        let verdict = self.verdict.as_ref().map_or(DENIED, |(verdict, _)| verdict.name());
        match &self.state {
            State::Settled => None,
            State::Lead | State::Likely => Some(format!("not repeated: {verdict}")),
            State::Accepted(reason) if reason.is_empty() => Some(format!("accepted: {verdict}")),
            State::Accepted(reason) => Some(format!("accepted: {verdict} ({reason})")),
        }
    }

    /// Whether it looked like a bug, and was neither confirmed, refuted nor accepted.
    pub(crate) const fn is_open(&self) -> bool {
        matches!(self.state, State::Lead | State::Likely)
    }
}
