//! Findings and notes, grouped by cause.
//!
//! A *finding* is a bug in the product, which is the code under test, and fails the command. A *note* is a milder
//! result, which is only shown. [`Finding`] holds either.

use super::{
    cause::Cause,
    coverage::{Site, listed},
};
use crate::line::Line;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What a fault did to a test, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Verdict {
    PaidTwice,
    FalseSuccess,
    /// A bundle's separate tip landed without the rest of it.
    WastedTip,
    FalseFailure,
    FailedOnValidData,
    Hung,
    /// Only the meaning of a result or of a message could decide.
    Unclear,
    /// A call reported a transport error or an expiry, and landed nothing.
    TruthfulError,
    /// The test failed, but the chain shows no mistake of the product.
    TestFailed,
    /// A call waited for a response for as long as the connection lasted.
    NoTimeout,
    /// It looked like a finding once.
    NotRepeated,
}

impl Verdict {
    pub(crate) const fn name(self) -> &'static str {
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
            Self::Unclear => "unclear",
            Self::NotRepeated => "not repeated",
        }
    }

    /// Whether it is a finding, which fails the command. Otherwise it is a note.
    pub(crate) fn fails(self, is_strict: bool) -> bool {
        let mildest_finding = if is_strict { Self::TestFailed } else { Self::Hung };
        self <= mildest_finding
    }
}

/// One verdict at one line of the product, with all the faults that lead to it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Finding {
    pub verdict: Verdict,
    /// Whether it is only a note. That follows from the verdict and from `--strict`.
    pub is_note: bool,
    /// Whether the weakness is in a stock client, such as web3.js, so that every app has it unless it works around it.
    #[serde(default, rename = "is_shared")]
    pub is_client_weakness: bool,
    pub site: Site,
    /// Whether a note comes with a fix, because the product can do better than it did.
    #[serde(default)]
    pub has_advice: bool,
    /// Whether a note is printed with the product's own error or result, because that is about a transaction that
    /// landed.
    #[serde(default, rename = "is_quoted")]
    pub quotes_product: bool,
    /// The explanation, from the first run that showed it.
    #[serde(flatten, with = "super::cause::stored")]
    pub cause: Cause,
    /// Every fault that leads to it.
    pub faults: BTreeSet<String>,
    /// Every line where a test entered the product on the way to it.
    pub callers: BTreeSet<String>,
    /// Where and under which fault a quick run showed the same bug, which no rerun has confirmed. Each is written as
    /// `pay.js:7 (drop)`.
    #[serde(default)]
    pub likely_sites: BTreeSet<String>,
}

/// Orders findings worst first. The fields are compared in turn, and `false` comes before `true`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    is_note: bool,
    is_client_weakness: bool,
    verdict: Verdict,
}

impl Finding {
    pub(crate) fn new(verdict: Verdict, site: Site, fault: &str, cause: Cause, is_strict: bool) -> Self {
        Self {
            verdict,
            is_note: !verdict.fails(is_strict),
            is_client_weakness: false,
            has_advice: false,
            quotes_product: false,
            site,
            cause,
            faults: [fault.to_owned()].into(),
            callers: BTreeSet::new(),
            likely_sites: BTreeSet::new(),
        }
    }

    pub(crate) const fn rank(&self) -> Rank {
        Rank {
            is_note: self.is_note,
            is_client_weakness: self.is_client_weakness,
            verdict: self.verdict,
        }
    }

    /// Turns a finding that no rerun confirmed into a note.
    pub(crate) fn unrepeated(mut self, why: &str) -> Self {
        self.cause.result = Some(format!("one run showed `{}`, but {why}", self.verdict.name()));
        Self {
            verdict: Verdict::NotRepeated,
            is_note: true,
            is_client_weakness: false,
            has_advice: false,
            ..self
        }
    }

    /// Whether both belong in one entry of the report: the same bug, or the same kind of note, on the same line.
    fn is_duplicate_of(&self, other: &Self) -> bool {
        if self.site.line != other.site.line || self.rank() != other.rank() {
            return false;
        }
        if !self.is_note {
            return self.is_same_bug_as(other);
        }

        let has_same_fixes = self.cause.fixes == other.cause.fixes;
        if self.verdict == Verdict::NotRepeated {
            // Its result names the verdict that it may really have.
            return has_same_fixes && self.cause.result == other.cause.result;
        }
        self.has_advice == other.has_advice
            && self.quotes_product == other.quotes_product
            && (has_same_fixes || !self.has_advice)
    }

    /// Whether both seem to be one mistake, on whichever lines. A product often repeats a mistake on many lines, which
    /// then get the same verdict and need the same fix.
    fn is_same_bug_as(&self, other: &Self) -> bool {
        self.rank() == other.rank() && self.cause.fixes == other.cause.fixes
    }
}

/// The findings and notes, worst first and without duplicates. Each experiment adds at most one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Findings(Vec<Finding>);

impl Findings {
    /// Inserts a finding, or merges it into its duplicate.
    pub(crate) fn add(&mut self, finding: Finding) {
        match self.0.iter().position(|known| known.is_duplicate_of(&finding)) {
            Some(index) => {
                self.0[index].faults.extend(finding.faults);
                self.0[index].callers.extend(finding.callers);
                self.0[index].likely_sites.extend(finding.likely_sites);
            }
            None => {
                let index = self.0.partition_point(|known| known.rank() <= finding.rank());
                self.0.insert(index, finding);
            }
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for finding in other.0 {
            self.add(finding);
        }
    }

    /// Removes one fault from a finding, and removes the finding if that was its last.
    pub(crate) fn withdraw(&mut self, verdict: Verdict, line: &str, fault: &str) {
        for known in self
            .0
            .iter_mut()
            .filter(|known| known.verdict == verdict && known.site.line == line)
        {
            known.faults.remove(fault);
        }
        self.0.retain(|known| !known.faults.is_empty());
    }

    /// Whether any finding goes beyond the weaknesses of a stock client.
    pub(crate) fn has_product_findings(&self) -> bool {
        self.0.iter().any(|known| !known.is_note && !known.is_client_weakness)
    }

    /// Whether the same bug is listed, at any line.
    pub(crate) fn has_same_bug(&self, finding: &Finding) -> bool {
        self.0
            .iter()
            .any(|known| !known.is_note && known.is_same_bug_as(finding))
    }

    /// Mentions an unconfirmed finding's line and fault under the same bug. Returns false if that bug is not listed.
    pub(crate) fn add_likely(&mut self, finding: &Finding) -> bool {
        let Some(known) = self.0.iter_mut().find(|known| known.is_same_bug_as(finding)) else {
            return false;
        };
        known
            .likely_sites
            .insert(format!("{} ({})", finding.site.line, listed(&finding.faults)));
        true
    }

    /// The number of bugs, however many lines each has, and the number of notes.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let notes = self.0.iter().filter(|finding| finding.is_note).count();
        (self.groups().len(), notes)
    }

    /// The text to print. Brief notes come first, and findings last, where a terminal leaves them in view.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for note in self.0.iter().filter(|finding| finding.is_note) {
            lines.push(format!(
                "note: {} at {} ({})",
                note.verdict.name(),
                note.site.line,
                listed(&note.faults)
            ));
            if note.has_advice || note.quotes_product || matches!(note.verdict, Verdict::Unclear | Verdict::NotRepeated)
            {
                let mut shown = Vec::new();
                shown.extend(note.cause.result.clone().map(Line::Result));
                if note.has_advice {
                    shown.extend(note.cause.fixes.last().cloned().map(Line::Fix));
                }
                shown.push(Line::Repeat(note.cause.repeat.clone()));
                lines.extend(shown.iter().map(|line| format!("  {line}")));
            }
        }
        lines.extend(self.bug_lines());
        lines
    }

    /// The text to print for the findings, without the notes.
    pub(crate) fn bug_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (number, group) in (1..).zip(self.groups()) {
            let first = group[0];
            lines.push(String::new());
            lines.push(format!("{number}. {} at {}", first.verdict.name(), first.site.line));
            if first.is_client_weakness {
                lines.push(
                    "  shared   every caller of the stock client has this weakness, unless it works around it"
                        .to_owned(),
                );
            }
            if !first.callers.is_empty() {
                lines.push(format!("  through  {}", listed(&first.callers)));
            }
            lines.push(format!("  faults   {}", listed(&first.faults)));
            lines.extend(first.cause.lines().iter().map(|line| format!("  {line}")));
            for other in &group[1..] {
                lines.push(format!("  also at  {}, in {}", other.site.line, other.cause.test));
            }
            let likely = BTreeSet::from_iter(group.iter().flat_map(|finding| finding.likely_sites.clone()));
            if !likely.is_empty() {
                lines.push(format!("  likely   {}; seen once, not repeated", listed(&likely)));
            }
        }
        lines
    }

    /// The findings, grouped by the bug that they seem to share.
    fn groups(&self) -> Vec<Vec<&Finding>> {
        let mut groups: Vec<Vec<&Finding>> = Vec::new();
        for finding in self.0.iter().filter(|finding| !finding.is_note) {
            match groups.iter_mut().find(|group| finding.is_same_bug_as(group[0])) {
                Some(group) => group.push(finding),
                None => groups.push(vec![finding]),
            }
        }
        groups
    }
}
