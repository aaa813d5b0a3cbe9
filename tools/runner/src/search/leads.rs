//! Holds what looked like a bug in a quick run, until it has repeated alone and in real time.

use super::experiment::Experiment;
use crate::report::{
    Report,
    checks::State,
    coverage::Site,
    findings::{Finding, Findings, Verdict},
};
use std::time::Duration;

/// After this many leads of one kind did not repeat, the others wait until everything else has been tried.
const REFUTED_MAX: usize = 2;
/// After this many reruns that missed its fault, a lead waits until everything else has been tried.
const PROMPT_MISSES: u8 = 2;
/// After this many reruns that missed its fault, a lead stays unsettled.
const MISSES_MAX: u8 = 4;

pub(super) struct Lead {
    pub experiment: Experiment,
    /// `None` if the run only had warnings that are denied.
    pub finding: Option<Finding>,
    /// How long its test would have taken in real time.
    pub duration: Duration,
    /// Where its last fault hit.
    pub site: Site,
    /// The index of its run in the report.
    pub run: usize,
    /// How many reruns could not settle it, because their fault did not happen there or they could not be judged.
    pub misses: u8,
}

impl Lead {
    fn kind(&self) -> (String, Option<Verdict>) {
        (
            self.experiment.label(),
            self.finding.as_ref().map(|finding| finding.verdict),
        )
    }
}

/// There is at most one lead for each experiment.
#[derive(Default)]
pub(super) struct Leads {
    open: Vec<Lead>,
    /// The fault label and verdict of each lead that did not repeat.
    refuted: Vec<(String, Option<Verdict>)>,
}

impl Leads {
    pub(crate) fn add(&mut self, lead: Lead) {
        self.open.push(lead);
        self.open.sort_by_key(|lead| {
            (
                lead.finding.is_none(),
                lead.finding.as_ref().map(Finding::rank),
                lead.duration,
            )
        });
    }

    /// The worst lead that may be a new bug. If the search `is_idle`, a known bug at a new line qualifies too.
    pub(crate) fn next(&self, findings: &Findings, is_idle: bool, fits: impl Fn(Duration) -> bool) -> Option<usize> {
        let misses_max = if is_idle { MISSES_MAX } else { PROMPT_MISSES };
        self.open.iter().position(|lead| {
            let is_credible = self.refuted.iter().filter(|kind| **kind == lead.kind()).count() < REFUTED_MAX;
            let is_wanted = match &lead.finding {
                Some(finding) if is_idle => !findings.has(finding),
                // It would take over a minute to confirm what every caller of that client has.
                Some(finding) if finding.is_shared && finding.verdict == Verdict::Hung => false,
                Some(finding) => is_credible && !findings.has_alike(finding),
                None => is_credible || is_idle,
            };
            is_wanted && lead.misses < misses_max && fits(lead.duration)
        })
    }

    /// The worst lead that would stay unsettled, because it resembles no finding.
    pub(crate) fn next_unlisted(&self, findings: &Findings, fits: impl Fn(Duration) -> bool) -> Option<usize> {
        self.open.iter().position(|lead| {
            let is_listed = lead.finding.as_ref().is_some_and(|finding| findings.has_alike(finding));
            !is_listed && lead.misses < MISSES_MAX && fits(lead.duration)
        })
    }

    pub(crate) fn remove(&mut self, index: usize) -> Lead {
        self.open.remove(index)
    }

    /// Records a lead's rerun, whose last fault `hit` a site or none. Only a hit at the lead's site can refute it.
    pub(crate) fn settle(&mut self, lead: Lead, hit: Option<&Site>, has_repeated: bool, report: &mut Report) {
        let is_conclusive = match hit {
            Some(site) => *site == lead.site,
            None => has_repeated,
        };
        if !is_conclusive {
            self.add(Lead {
                misses: lead.misses + 1,
                ..lead
            });
            return;
        }

        report.mark(lead.run, State::Settled);
        if !has_repeated {
            self.refuted.push(lead.kind());
            if let Some(finding) = lead.finding {
                report
                    .findings
                    .add(finding.unrepeated("it did not happen again alone and in real time"));
            }
        }
    }

    /// Lists the open leads beside the findings that they resemble, or else as notes, whose faults count as untried.
    pub(crate) fn close(self, report: &mut Report) {
        let mut unsettled = Vec::new();
        for lead in self.open {
            if let Some(finding) = &lead.finding
                && report.findings.add_likely_site(finding)
            {
                report.mark(lead.run, State::Likely);
                report.coverage.at(&lead.site).note_tried(&lead.experiment.label());
            } else {
                unsettled.push(lead);
            }
        }

        for lead in unsettled {
            report.coverage.at(&lead.site).note_unsettled(&lead.experiment.label());
            let why = if lead.misses > 0 {
                "no rerun reached its fault, so it may be real"
            } else {
                "no time was left to repeat it"
            };
            if let Some(finding) = lead.finding {
                report.findings.add(finding.unrepeated(why));
            }
        }
    }
}
