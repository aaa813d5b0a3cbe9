//! The table `[consensus]`: a scenario that the simulator plays with consensus alone. The search writes these.

use serde::{Deserialize, Serialize};

/// What the world of consensus alone needs besides stakes and steps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Consensus {
    /// Who leads each turn of four slots. The list repeats.
    pub leaders: Vec<usize>,
    /// The longest time until a tower is durable.
    pub disk_ms: u16,
    /// The leaders that now and then make two versions of a block.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub equivocate: Vec<usize>,
    /// The nodes that receive the second version. If any are listed, those leaders make two valid versions of every
    /// block and send both on time, so the split does not depend on the seed. Under Alpenglow, they also cast no votes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub second_version_to: Vec<usize>,
    /// A voter that runs a second machine with its key. That machine has the number after the last node.
    pub twin: Option<usize>,
    /// A voter that votes on every fork.
    pub free_voter: Option<usize>,
    pub without: Option<Without>,
}

/// A check that honest nodes can be made to skip.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Without {
    /// The switch threshold, which a validator must meet to switch forks.
    Switch,
    /// The lockouts of earlier votes.
    Lockout,
    /// The vote threshold: two thirds of the stake must back a vote deep in the tower.
    Threshold,
}
