//! The one verdict on a cluster that `status`, `--wait`, both live views and scenario reports show.

mod findings;
mod progress;
mod remedy;
#[cfg(test)]
mod tests;

pub(crate) use progress::Progress;

use crate::telemetry::{Cause, Glance};
use serde::{Deserialize, Serialize};
use std::fmt;
use sundog_types::ConsensusKind;

/// How well a cluster works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Condition {
    /// Blocks are being confirmed, and no node has a problem.
    Healthy,
    /// Blocks are being confirmed in spite of a problem.
    Degraded,
    /// Blocks are not being confirmed.
    Halted,
}

/// A problem of the cluster or of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub cause: Cause,
    /// The node's index, if the problem is one node's.
    pub node: Option<usize>,
    pub text: String,
}

/// The state of a cluster, its causes, and the fix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosis {
    pub state: Condition,
    /// The last confirmed slot of a halted cluster, or the slot at which a degraded one stopped being healthy.
    pub since_slot: Option<u64>,
    /// Root causes first.
    pub causes: Vec<Finding>,
    /// Commands to run in this order. Empty if the cluster may recover by itself, or is no localnet.
    pub fix: Vec<String>,
    /// The command that ends a halt if the offline stake never comes back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix_if_gone: Option<String>,
    /// The nodes that those commands restart one by one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    restarted_nodes: Vec<usize>,
    /// Whether the cluster is degraded only because its nodes are starting. People are shown "starting" instead.
    #[serde(default)]
    pub starting: bool,
    /// `None` until a vote has shown it.
    #[serde(default)]
    pub protocol: Option<ConsensusKind>,
}

impl Diagnosis {
    /// Whether any finding has this cause.
    #[must_use]
    pub fn has(&self, cause: Cause) -> bool {
        self.causes.iter().any(|finding| finding.cause == cause)
    }

    /// Whether the fix has a command that restarts this node.
    #[must_use]
    pub fn restarts(&self, node: usize) -> bool {
        self.restarted_nodes.contains(&node)
    }

    /// Adds a problem that the nodes cannot see. The cluster is then at best degraded.
    pub fn add(&mut self, cause: Cause, text: String) {
        self.causes.push(Finding {
            cause,
            node: None,
            text,
        });
        self.starting = false;
        if self.state == Condition::Healthy {
            self.state = Condition::Degraded;
        }
    }

    /// The state and since when, as in "halted since slot 41".
    #[must_use]
    pub fn headline(&self) -> String {
        let state = match self.state {
            Condition::Healthy => "healthy",
            Condition::Degraded if self.starting => return "starting".to_owned(),
            Condition::Degraded => "degraded",
            Condition::Halted => "halted",
        };
        self.since_slot
            .map_or_else(|| state.to_owned(), |slot| format!("{state} since slot {slot}"))
    }

    /// The fix as a line of text.
    #[must_use]
    pub fn advice(&self) -> Option<String> {
        let commands: Vec<String> = self.fix.iter().map(|command| format!("`{command}`")).collect();
        let advice = match (commands.is_empty(), self.state) {
            (false, _) => format!("fix: {}", commands.join(", then ")),
            (true, Condition::Halted) => "it may still recover by itself".to_owned(),
            (true, _) => return None,
        };
        Some(match &self.fix_if_gone {
            Some(command) => format!("{advice}; if that stake is gone for good: `{command}`"),
            None => advice,
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.cause, self.text)
    }
}

/// One line with the first cause. The alternate form, `{:#}`, has a line for every cause.
impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if f.alternate() { "\n  " } else { "; " };
        let shown = if f.alternate() { usize::MAX } else { 1 };
        write!(f, "the cluster is {}", self.headline())?;
        let mut details = self
            .causes
            .iter()
            .take(shown)
            .map(Finding::to_string)
            .chain(self.advice());
        details.try_for_each(|detail| write!(f, "{separator}{detail}"))
    }
}

impl Glance {
    /// Diagnoses the cluster from the notes taken so far.
    #[must_use]
    pub fn diagnosis(&self) -> Diagnosis {
        let mut diagnosis = self.diagnose();
        diagnosis.since_slot = diagnosis.since_slot.map(|slot| self.numbering.number(slot));
        diagnosis
    }

    /// The diagnosis, dated by a ledger slot.
    fn diagnose(&self) -> Diagnosis {
        let progress = self.best_progress();
        let is_halted = progress.has_stopped() || self.cannot_confirm();
        let causes = self.findings(&progress, is_halted);
        let mut diagnosis = Diagnosis {
            state: Condition::Healthy,
            since_slot: None,
            causes,
            fix: Vec::new(),
            fix_if_gone: None,
            restarted_nodes: Vec::new(),
            starting: false,
            protocol: self.protocol,
        };
        if is_halted {
            diagnosis.state = Condition::Halted;
            diagnosis.since_slot = Some(progress.confirmed);
        } else if !diagnosis.causes.is_empty() {
            diagnosis.state = Condition::Degraded;
            diagnosis.since_slot = Some(self.unhealthy_since.unwrap_or(progress.clock));
            let is_normal = |finding: &Finding| matches!(finding.cause, Cause::Starting | Cause::OverloadedMachine);
            diagnosis.starting = !self.has_started && diagnosis.causes.iter().all(is_normal);
        }

        let remedies = self.remedy(&diagnosis);
        diagnosis.fix = remedies.iter().map(ToString::to_string).collect();
        diagnosis.fix_if_gone = self.remedy_if_gone(&diagnosis, &remedies);
        diagnosis.restarted_nodes = remedies.iter().filter_map(|remedy| remedy.restarted_node()).collect();
        diagnosis
    }

    /// The progress of the running node that has confirmed the most. Each node is timed by its own clock, because the
    /// notes of different nodes arrive seconds apart.
    fn best_progress(&self) -> Progress {
        let members = self.about.members.iter().enumerate();
        let all = members.filter_map(|(node, member)| Some((self.responds(node), self.progress.get(&member.id)?)));
        let best = all.max_by_key(|(responds, progress)| (*responds, progress.confirmed, progress.unconfirmed_slots));
        best.map(|(_, progress)| *progress).unwrap_or_default()
    }

    /// Remembers when the cluster stopped being healthy.
    pub(crate) fn track_health(&mut self) {
        self.unhealthy_since = self.diagnose().since_slot;
        self.has_started |= self.unhealthy_since.is_none() && self.progress.len() == self.about.members.len();
    }
}
