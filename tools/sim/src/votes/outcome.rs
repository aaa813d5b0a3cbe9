//! The results of a run.

use super::{
    checker::{HaltCause, Violation},
    plan::ByzantineBehavior,
};
use serde::{Serialize, Serializer};

/// The results of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct VotesOutcome {
    pub seed: u64,
    /// Stakes of the voters, in lamports.
    pub stakes: Vec<u64>,
    /// Byzantine stake, in lamports.
    pub lying: u64,
    /// How that stake misbehaves.
    pub lie: Option<ByzantineBehavior>,
    /// Slots that passed in all.
    pub slots: u64,
    /// Blocks made, including second versions.
    pub blocks: u64,
    /// Votes sent, including repeats.
    pub votes: u64,
    /// Votes that switched to another fork.
    pub switches: u64,
    /// How many times a host learned of a duplicate block.
    pub duplicates: u64,
    /// How many times a host replaced its version of a block with the cluster's.
    pub replaced: u64,
    /// How many times a host died.
    pub crashes: u64,
    /// Confirmed blocks that were left behind.
    pub abandoned: u64,
    /// The hosts' roots at the end.
    pub roots: Vec<u64>,
    /// Slots after the faults until every honest host had a new root. `None` if that never happened.
    pub recovered_in: Option<u64>,
    /// Slots that recovery was allowed to take.
    pub allowed: Option<u64>,
    /// Whether recovery took longer than allowed or never came.
    pub late: bool,
    /// Why the cluster halted, if it did.
    pub standstill: Option<HaltCause>,
    /// The first rule that was broken.
    #[serde(serialize_with = "sentence")]
    pub violation: Option<Violation>,
    /// A hash of the run's history, to show that a seed always gives the same one.
    pub history: u64,
}

impl VotesOutcome {
    /// Whether the run ended in a halt that the protocol permits.
    #[must_use]
    pub const fn halted(&self) -> bool {
        self.standstill.is_some()
    }
}

fn sentence<S: Serializer>(violation: &Option<Violation>, serializer: S) -> Result<S::Ok, S::Error> {
    violation.as_ref().map(ToString::to_string).serialize(serializer)
}
