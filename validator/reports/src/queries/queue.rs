//! Why the transactions in a leader's queue are not in a block yet.

use crate::queries::text::{counted, grouped};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A node's queue of transactions for its own blocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderQueue {
    pub waiting: usize,
    pub reason: QueueReason,
    /// How many slots remain until the node leads. `None` if it has no slot soon.
    pub leads_in_slots: Option<u64>,
}

/// What holds up a leader's queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum QueueReason {
    #[default]
    NotLeading,
    /// The leader is working through it.
    Executing,
    /// The rest of the slot is too short for the next transaction.
    NoTimeLeft,
    /// The block or an account has reached its cost limit.
    BlockFull,
    /// The other validators have yet to confirm earlier work.
    FollowersBehind,
    /// The block is so far from the root that it takes only votes.
    VoteOnly,
}

/// Follows "which", after the node's name.
impl fmt::Display for LeaderQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match (self.reason, self.leads_in_slots) {
            (QueueReason::NotLeading, None) => "has no leader slot soon",
            (QueueReason::NotLeading, Some(0)) => "has not begun its next block",
            (QueueReason::NotLeading, Some(slots)) => &format!("leads in {}", counted(grouped(slots), "slot")),
            (QueueReason::Executing, _) => "is executing its queue in order of price",
            (QueueReason::NoTimeLeft, _) => "has too little of its slot left for the next transaction",
            (QueueReason::BlockFull, _) => "has reached a compute unit limit of its block",
            (QueueReason::FollowersBehind, _) => "is waiting for the other validators to replay earlier blocks",
            (QueueReason::VoteOnly, _) => "takes only votes until the cluster roots a block again",
        };
        write!(
            f,
            "{why} ({} waiting)",
            counted(grouped(self.waiting as u64), "transaction")
        )
    }
}
