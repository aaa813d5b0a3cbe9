//! Holds what looked like a bug in a quick run, until it has repeated alone and in real time.

use super::experiment::Experiment;
use crate::report::findings::{Finding, Findings, Verdict};
use std::time::Duration;

/// After this many leads of one kind did not repeat, the others wait until everything else has been tried.
const REFUTALS_MAX: usize = 2;

pub(super) struct Lead {
    pub experiment: Experiment,
    /// `None` if the run only had warnings that are denied.
    pub finding: Option<Finding>,
    /// How long its test would have taken in real time.
    pub duration: Duration,
}

impl Lead {
    fn kind(&self) -> (String, Option<Verdict>) {
        (self.experiment.label(), self.finding.as_ref().map(|finding| finding.verdict))
    }
}

/// There is at most one lead for each experiment.
#[derive(Default)]
pub(super) struct Leads {
    open: Vec<Lead>,
    /// Those that were rerun without becoming a finding.
    fruitless: Vec<(String, Option<Verdict>)>,
}

impl Leads {
    pub fn add(&mut self, lead: Lead) {
        self.open.push(lead);
        self.open.sort_by_key(|lead| (lead.finding.is_none(), lead.finding.as_ref().map(Finding::rank), lead.duration));
    }

    /// The worst lead that promises a new bug. With nothing else to do, one that promises a new line will do.
    pub fn next(&self, findings: &Findings, is_idle: bool, fits: impl Fn(Duration) -> bool) -> Option<usize> {
        self.open.iter().position(|lead| {
            let is_credible = self.fruitless.iter().filter(|kind| **kind == lead.kind()).count() < REFUTALS_MAX;
            let is_wanted = match &lead.finding {
                Some(finding) if is_idle => !findings.has(finding),
                // It would take over a minute to confirm what every caller of that client has.
                Some(finding) if finding.is_shared && finding.verdict == Verdict::Hung => false,
                Some(finding) => is_credible && !findings.has_alike(finding),
                None => is_credible || is_idle,
            };
            is_wanted && fits(lead.duration)
        })
    }

    pub fn remove(&mut self, index: usize) -> Lead {
        self.open.remove(index)
    }

    pub fn refute(&mut self, lead: Lead, findings: &mut Findings) {
        self.fruitless.push(lead.kind());
        if let Some(finding) = lead.finding {
            findings.add(finding.unrepeated("it did not happen again alone and in real time"));
        }
    }

    /// Lists the open leads beside the findings that they resemble, or else as notes.
    pub fn close(self, findings: &mut Findings) {
        for finding in self.open.into_iter().filter_map(|lead| lead.finding) {
            if !findings.add_likely_site(&finding) {
                findings.add(finding.unrepeated("no time was left to repeat it"));
            }
        }
    }
}
