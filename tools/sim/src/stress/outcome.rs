//! The rules of the stress search, and the results of a run.

use crate::votes::Cause;
use serde::Serialize;
use std::{collections::BTreeMap, fmt};
use sundog_marks::Marks;

/// What load and slow hosts must not break. `tools/sim/README.md` has the limits of each rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rule {
    Safety,
    Finality,
    Landing,
    Skips,
    Latency,
    Processed,
    VoteBatches,
    Delay,
    Readiness,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Safety => "no node fails or violates an invariant",
            Self::Finality => "finality returns",
            Self::Landing => "accepted transactions land, or expire for a stated reason",
            Self::Skips => "an evenly slow cluster keeps its slots",
            Self::Latency => "a better-paying transfer overtakes the load",
            Self::Processed => "`processed` includes the last vote",
            Self::VoteBatches => "votes have their own batches",
            Self::Delay => "a minority delays confirmation no longer than if it were dead",
            Self::Readiness => "a node that is far behind does not report itself ready",
        })
    }
}

/// A broken rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub rule: Rule,
    /// What happened instead.
    pub detail: String,
    #[serde(skip)]
    cause: Cause,
}

impl Finding {
    /// A finding whose cause is the wording of its detail.
    pub(super) fn new(rule: Rule, detail: String) -> Self {
        Self {
            rule,
            cause: Cause::of_message(&detail),
            detail,
        }
    }

    pub(super) fn caused_by(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }

    /// Whether the two break the same rule for the same cause, and so show the same bug.
    #[must_use]
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.rule == other.rule && self.cause == other.cause
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "broke \"{}\": {}", self.rule, self.detail)
    }
}

/// The results of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct StressOutcome {
    pub seed: u64,
    pub network_seed: u64,
    /// The slots that were rooted since the disruptions began, and how many of them have no block.
    pub slots: u64,
    pub skipped: u64,
    /// The transactions that RPC accepted, and how many of them were confirmed.
    pub accepted: usize,
    pub landed: usize,
    /// The longest time that a better-paying transfer took to be confirmed.
    pub transfer_ms_max: u64,
    /// How often a node fetched a new state, because its peers no longer had the blocks that it needed.
    pub state_syncs: u32,
    /// At most one for each rule.
    pub violations: Vec<Finding>,
    /// A hash of the run's history, to show that a seed always gives the same one.
    pub history: String,
    /// The most by which the plan's minority delayed a confirmation beyond what its death could.
    pub minority_excess_ms: u64,
    /// The rare paths of the run's protocol, and whether it reached each.
    pub paths: BTreeMap<String, bool>,
    /// The rare branches that any node took.
    pub marks: Marks,
}
