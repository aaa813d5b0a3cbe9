//! Findings and notes, grouped by cause.

use super::coverage::Site;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What a fault did to a test, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Verdict {
    PaidTwice,
    FalseSuccess,
    FalseFailure,
    /// A bundle's separate tip landed without the rest of it.
    WastedTip,
    Hung,
    FailedOnValidData,
    /// A call reported a transport error or an expiry, and landed nothing.
    TruthfulError,
    /// The test failed, but the chain shows no mistake of the product.
    TestFailed,
    /// A call waited for a response for as long as the connection lasted.
    NoTimeout,
}

impl Verdict {
    pub const fn name(self) -> &'static str {
        match self {
            Self::PaidTwice => "paid twice",
            Self::FalseSuccess => "false success",
            Self::FalseFailure => "false failure",
            Self::WastedTip => "wasted tip",
            Self::Hung => "hung",
            Self::FailedOnValidData => "failed on valid data",
            Self::TruthfulError => "truthful error",
            Self::TestFailed => "test failed",
            Self::NoTimeout => "no timeout",
        }
    }

    /// The fix, if it is the same whatever the fault was.
    pub const fn fix(self) -> Option<&'static str> {
        match self {
            Self::PaidTwice => {
                Some("resend the same signed bytes; sign again only once a current node shows that they expired")
            }
            Self::FalseSuccess => Some("report success only once getSignatureStatuses shows `confirmed` and no `err`"),
            Self::FalseFailure => {
                Some("after a send, an error leaves the outcome unknown; poll the signature until it lands or expires")
            }
            Self::WastedTip => Some("put the tip into the transaction that it pays for"),
            _ => None,
        }
    }

    /// Whether it is a finding, which fails the command. Otherwise it is a note.
    pub fn fails(self, is_strict: bool) -> bool {
        self <= if is_strict { Self::TestFailed } else { Self::FailedOnValidData }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Finding {
    pub verdict: Verdict,
    pub is_note: bool,
    pub site: Site,
    pub test: String,
    /// Labeled lines about the first run that showed it, ending with the command that repeats it.
    pub cause: Vec<String>,
    /// Every fault that leads to it.
    pub faults: BTreeSet<String>,
    /// Every line where a test entered the product on the way to it.
    pub callers: BTreeSet<String>,
}

/// One for each verdict and line, worst first. There is at most one for each experiment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Findings(Vec<Finding>);

impl Findings {
    pub fn add(&mut self, finding: Finding) {
        match self.position(finding.verdict, &finding.site) {
            Some(index) => {
                self.0[index].faults.extend(finding.faults);
                self.0[index].callers.extend(finding.callers);
            }
            None => self.0.insert(self.0.partition_point(|known| known.verdict <= finding.verdict), finding),
        }
    }

    pub fn merge(&mut self, other: Self) {
        for finding in other.0 {
            self.add(finding);
        }
    }

    fn position(&self, verdict: Verdict, site: &Site) -> Option<usize> {
        self.0.iter().position(|known| known.verdict == verdict && known.site.line == site.line)
    }

    pub fn has(&self, verdict: Verdict, site: &Site) -> bool {
        self.position(verdict, site).is_some()
    }

    /// How many findings and notes are listed.
    pub fn counts(&self) -> (usize, usize) {
        let notes = self.0.iter().filter(|finding| finding.is_note).count();
        (self.groups().len(), notes)
    }

    /// Notes take a line each. Findings come last, where a terminal leaves them in view.
    pub fn lines(&self) -> Vec<String> {
        let listed = |texts: &BTreeSet<String>| Vec::from_iter(texts.iter().map(String::as_str)).join(", ");
        let mut lines = Vec::new();
        for note in self.0.iter().filter(|finding| finding.is_note) {
            lines.push(format!("note: {} at {} ({})", note.verdict.name(), note.site.line, listed(&note.faults)));
        }

        for (number, group) in (1..).zip(self.groups()) {
            let first = group[0];
            lines.push(String::new());
            lines.push(format!("{number}. {} at {}", first.verdict.name(), first.site.line));
            if !first.callers.is_empty() {
                lines.push(format!("  through  {}", listed(&first.callers)));
            }
            lines.push(format!("  faults   {}", listed(&first.faults)));
            lines.extend(first.cause.iter().map(|line| format!("  {line}")));
            for other in &group[1..] {
                lines.push(format!("  also at  {}, in {}", other.site.line, other.test));
            }
        }
        lines
    }

    /// A product often repeats one mistake on many lines, which then fail alike on the same method and fault.
    fn groups(&self) -> Vec<Vec<&Finding>> {
        let mut groups: Vec<Vec<&Finding>> = Vec::new();
        for finding in self.0.iter().filter(|finding| !finding.is_note) {
            let is_alike = |first: &Finding| {
                (first.verdict, &first.site.method) == (finding.verdict, &finding.site.method)
                    && !first.faults.is_disjoint(&finding.faults)
            };
            match groups.iter_mut().find(|group| is_alike(group[0])) {
                Some(group) => group.push(finding),
                None => groups.push(vec![finding]),
            }
        }
        groups
    }
}
