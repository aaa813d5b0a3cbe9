//! Why a node does not vote or lead.

use serde::{Deserialize, Serialize};
use std::fmt;

/// [`Cause::SkippedSlots`] looks at this many slots.
pub const SKIP_WINDOW_SLOTS: u64 = 48;

/// Something that keeps a node or a cluster from making progress. Root causes sort before their symptoms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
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
    /// The node cannot leave its fork: it lacks a switch proof, or waiting will not end its lockout.
    SplitVotes,
    VoteThreshold,
    Propagation,
    Behind,
    /// Blocks are not being confirmed or finalized.
    NoProgress,
    /// The machine has far more work than CPUs. A diagnosis lists it among the root causes.
    OverloadedMachine,
    /// Over a third of the recent slots have no block, and no fault explains that.
    SkippedSlots,
    /// A leader has had no room or time for transactions that have waited for long.
    TransactionsWaiting,
    /// The disk is nearly full.
    LowDiskSpace,
    /// Slots take far longer than they should, because the clock waits for slow work, stalls or hashing.
    SlowSlots,
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = serde_json::to_value(self).or(Err(fmt::Error))?;
        f.write_str(&name.as_str().unwrap_or_default().replace('_', " "))
    }
}

/// What a [`Hold`] keeps a node from doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Duty {
    Vote,
    Lead,
    GetLeaderSlots,
}

impl Duty {
    pub(crate) const ALL: [Self; 3] = [Self::Vote, Self::Lead, Self::GetLeaderSlots];

    /// Nodes send these names, so they cannot change.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Vote => "vote",
            Self::Lead => "lead",
            Self::GetLeaderSlots => "get new leader slots",
        }
    }
}

impl fmt::Display for Duty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// One reason why a node does not vote or lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub cause: Cause,
    /// Follows the node's name, as in "does not vote for 12: ...".
    pub text: String,
}
