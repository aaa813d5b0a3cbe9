//! Holds what looked like a bug in a quick run, until it has repeated alone and in real time.
//!
//! Such a result is a *lead*. A rerun *settles* a lead by confirming or refuting it, and is otherwise inconclusive.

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
/// After this many inconclusive reruns, a lead waits until everything else has been tried.
const PROMPT_RERUNS_MAX: u8 = 2;
/// After this many inconclusive reruns, a lead stays unsettled.
const RERUNS_MAX: u8 = 4;

pub(super) struct Lead {
    pub experiment: Experiment,
    /// `None` if the run only had warnings that are denied.
    pub finding: Option<Finding>,
    /// How long its test would have taken in real time.
    pub duration: Duration,
    /// Where its last fault hit.
    pub site: Site,
    /// The index of its run in the report.
    pub run_index: usize,
    /// How many reruns could not settle it, because their fault did not happen there or they could not be judged.
    pub inconclusive_reruns: u8,
}

/// Which leads are worth a rerun. Each choice includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Wanted {
    /// Those that are likely to be a new bug, for which the quick runs stop.
    Urgent,
    /// Those that no finding resembles.
    NewBug,
    /// Also a known bug at another line, or under another fault.
    Any,
}

/// Leads of one kind are likely to be real, or not, together.
#[derive(PartialEq, Eq)]
struct LeadKind {
    fault_label: String,
    verdict: Option<Verdict>,
}

impl Lead {
    fn kind(&self) -> LeadKind {
        LeadKind {
            fault_label: self.experiment.label(),
            verdict: self.finding.as_ref().map(|finding| finding.verdict),
        }
    }
}

/// There is at most one lead for each experiment.
#[derive(Default)]
pub(super) struct Leads {
    /// The unsettled leads, worst first. Among equals, the quickest to rerun is first.
    open: Vec<Lead>,
    /// The kind of each lead that did not repeat.
    refuted: Vec<LeadKind>,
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

    /// The index of the worst lead that is wanted, and whose duration `fits` into the remaining time.
    pub(crate) fn next(&self, findings: &Findings, wanted: Wanted, fits: impl Fn(Duration) -> bool) -> Option<usize> {
        self.open.iter().position(|lead| {
            let is_new = lead
                .finding
                .as_ref()
                .is_none_or(|finding| !findings.has_same_bug(finding));
            let is_wanted = match wanted {
                Wanted::Urgent => is_new && self.is_promising(lead),
                Wanted::NewBug => is_new,
                Wanted::Any => true,
            };
            is_wanted && lead.inconclusive_reruns < RERUNS_MAX && fits(lead.duration)
        })
    }

    /// Whether a rerun is likely to confirm a lead soon.
    fn is_promising(&self, lead: &Lead) -> bool {
        let is_credible = self.refuted.iter().filter(|kind| **kind == lead.kind()).count() < REFUTED_MAX;
        // Confirming a hang takes over a minute, and this one is the stock client's.
        let is_shared_hang = lead
            .finding
            .as_ref()
            .is_some_and(|finding| finding.is_client_weakness && finding.verdict == Verdict::Hung);
        is_credible && !is_shared_hang && lead.inconclusive_reruns < PROMPT_RERUNS_MAX
    }

    /// How many leads would get a rerun if there were time.
    pub(crate) fn waiting(&self) -> usize {
        self.open
            .iter()
            .filter(|lead| lead.inconclusive_reruns < RERUNS_MAX)
            .count()
    }

    pub(crate) fn remove(&mut self, index: usize) -> Lead {
        self.open.remove(index)
    }

    /// Records a lead's rerun. `hit_site` is where its last fault hit, if the app met its faults. Only a rerun that hit
    /// the lead's own site can refute it.
    pub(crate) fn settle(&mut self, lead: Lead, hit_site: Option<&Site>, has_repeated: bool, report: &mut Report) {
        let is_conclusive = match hit_site {
            Some(site) => *site == lead.site,
            None => has_repeated,
        };
        if !is_conclusive {
            self.add(Lead {
                inconclusive_reruns: lead.inconclusive_reruns + 1,
                ..lead
            });
            return;
        }

        report.mark(lead.run_index, State::Settled);
        if !has_repeated {
            self.refuted.push(lead.kind());
            if let Some(finding) = lead.finding {
                report
                    .findings
                    .add(finding.unrepeated("it did not happen again alone and in real time"));
            }
        }
    }

    /// Ends the search. An open lead's fault counts as untried. The lead is listed under the finding that is the same
    /// bug, or else becomes a note.
    pub(crate) fn close(self, report: &mut Report) {
        for lead in self.open {
            report.coverage.at(&lead.site).note_unsettled(&lead.experiment.label());
            let Some(finding) = lead.finding else { continue };
            if report.findings.add_likely(&finding) {
                report.mark(lead.run_index, State::Likely);
                continue;
            }

            let why = if lead.inconclusive_reruns > 0 {
                "no rerun reached its fault, so it may be real"
            } else {
                "no time was left to repeat it"
            };
            report.findings.add(finding.unrepeated(why));
        }
    }
}
