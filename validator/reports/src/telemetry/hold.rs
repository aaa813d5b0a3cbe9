//! Why a node does not vote or lead.

use serde::{Deserialize, Deserializer, Serialize};
use std::fmt;

/// [`Cause::SkippedSlots`] looks at this many slots.
pub const SKIP_WINDOW_SLOTS: u64 = 48;
/// What a hold for [`Cause::SlowSlots`] says if its own node is not the slow one.
pub const FOR_ANOTHER_NODE: &str = "for another node on this machine";

/// Something that keeps a node or a cluster from making progress. Root causes sort before their symptoms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    NoLeaderSchedule,
    StakeOffline,
    Partition,
    BankHashMismatch,
    DuplicateBlock,
    InvalidBlock,
    LostTower,
    /// The vote account has no stake, or its authorized voter's key is missing.
    VoteAccount,
    /// No peer has the blocks that the node needs next.
    Stranded,
    InjectedFault,
    /// A node without stake is down.
    NodeOffline,
    /// The node waits for peers, or replays its ledger.
    Starting,
    /// A lockout that expires soon enough to wait for it.
    Lockout,
    /// Alpenglow's timeouts have grown for lack of finality, and one of them is running.
    LongTimeout,
    /// The node cannot leave its fork: it lacks a switch proof, or waiting will not end its lockout.
    SplitVotes,
    VoteThreshold,
    Propagation,
    /// The machine has far more work than CPUs. It follows the causes that a node can prove, and precedes slowness.
    OverloadedMachine,
    Behind,
    /// Blocks are not being confirmed or finalized.
    NoProgress,
    /// Over a third of the recent slots have no block, and no fault explains that.
    SkippedSlots,
    /// A leader has had no room or time for transactions that have waited for long.
    TransactionsWaiting,
    /// The disk is nearly full.
    LowDiskSpace,
    /// Slots take far longer than they should, because the clock waits for slow work, stalls or hashing.
    SlowSlots,
}

impl Cause {
    /// Reads a cause's name. A node of a later build may know causes that this one does not.
    fn deserialize_any_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = serde_json::Value::deserialize(deserializer)?;
        Ok(serde_json::from_value(name).unwrap_or(Self::NoProgress))
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = serde_json::to_value(self).or(Err(fmt::Error))?;
        f.write_str(&name.as_str().unwrap_or_default().replace('_', " "))
    }
}

/// What a [`Hold`] keeps a node from doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Duty {
    Vote,
    Lead,
    GetLeaderSlots,
}

impl fmt::Display for Duty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Vote => "vote",
            Self::Lead => "lead",
            Self::GetLeaderSlots => "get new leader slots",
        })
    }
}

/// One reason why a node does not vote or lead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    #[serde(deserialize_with = "Cause::deserialize_any_name")]
    pub cause: Cause,
    /// What it keeps the node from doing. `None` for a problem of the cluster.
    pub duty: Option<Duty>,
    /// Follows the node's name, as in "does not vote for 12: ...".
    pub text: String,
}

impl Hold {
    /// A problem that keeps the node from no particular duty.
    #[must_use]
    pub const fn new(cause: Cause, text: String) -> Self {
        Self {
            cause,
            duty: None,
            text,
        }
    }

    /// A hold that keeps the node from a duty. `rest` follows the duty's name, as in " for 12: it is locked out".
    #[must_use]
    pub fn of_duty(duty: Duty, cause: Cause, rest: &str) -> Self {
        Self {
            cause,
            duty: Some(duty),
            text: format!("does not {duty}{rest}"),
        }
    }
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.text, self.cause)
    }
}
