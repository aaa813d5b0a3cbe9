//! Why this node does not vote or lead, for the log and the cluster's diagnosis (docs/reference/diagnosis.md).

use crate::OnlineStake;
use sundog_cheats::Timeline;
use sundog_telemetry::{Cause, Hold};
use sundog_types::RpcSlot;

/// What an obstacle keeps the node from doing.
#[derive(Clone, Copy)]
pub(crate) enum Duty {
    Vote,
    VoteFor(RpcSlot),
    Lead,
    GetLeaderSlots,
}

#[derive(Clone)]
pub(crate) struct Obstacle {
    pub(crate) cause: Cause,
    duty: Option<Duty>,
    why: String,
}

impl Obstacle {
    pub(super) fn to(duty: Duty, cause: Cause, why: impl Into<String>) -> Self {
        Self { cause, duty: Some(duty), why: why.into() }
    }

    /// A problem of the cluster. `what` follows the node's name, as in "sees 40 % of the stake offline".
    pub(super) const fn observed(cause: Cause, what: String) -> Self {
        Self { cause, duty: None, why: what }
    }

    pub(crate) fn hold(&self) -> Hold {
        self.worded("does not")
    }

    /// Whether the two need only one line in the log. Most reasons change with every slot, but each problem with the vote
    /// account has its own remedy.
    pub(crate) fn repeats(&self, earlier: &Self) -> bool {
        self.cause == earlier.cause && (self.cause != Cause::VoteAccount || self.why == earlier.why)
    }

    /// Operators alert on "does not vote", which in the log means a lost tower. So the log says "cannot".
    pub(crate) fn log(&self) {
        tracing::info!("this node {}", self.worded("cannot"));
    }

    fn worded(&self, negation: &str) -> Hold {
        let why = &self.why;
        let text = match self.duty {
            Some(Duty::Vote) => format!("{negation} vote: {why}"),
            Some(Duty::VoteFor(slot)) => format!("{negation} vote for {slot}: {why}"),
            Some(Duty::Lead) => format!("{negation} lead: {why}"),
            Some(Duty::GetLeaderSlots) => format!("{negation} get new leader slots: {why}"),
            None => why.clone(),
        };
        Hold { cause: self.cause, text }
    }
}

/// Which stake a restarted node is waiting for.
pub(super) fn waiting_for(online_stake: &OnlineStake, timeline: &Timeline) -> String {
    OnlineStake { slot: timeline.number(online_stake.slot), ..online_stake.clone() }.to_string()
}
