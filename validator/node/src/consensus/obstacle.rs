//! Why this node does not vote or lead, for the log and the cluster's diagnosis (docs/reference/diagnosis.md).

use crate::OnlineStake;
use sundog_cheats::Timeline;
use sundog_reports::telemetry::{Cause, Duty, Hold};
use sundog_types::RpcSlot;

#[derive(Clone)]
pub(crate) struct Obstacle {
    pub(crate) cause: Cause,
    duty: Option<Duty>,
    /// The slot that the node would have voted for.
    slot: Option<RpcSlot>,
    why: String,
}

impl Obstacle {
    /// An obstacle to one of this node's duties, such as voting or leading.
    pub(super) fn to(duty: Duty, cause: Cause, why: impl Into<String>) -> Self {
        Self {
            cause,
            duty: Some(duty),
            slot: None,
            why: why.into(),
        }
    }

    pub(super) fn to_vote_for(slot: RpcSlot, cause: Cause, why: impl Into<String>) -> Self {
        Self {
            slot: Some(slot),
            ..Self::to(Duty::Vote, cause, why)
        }
    }

    /// A problem of the cluster. `what` follows the node's name, as in "sees 40 % of the stake offline".
    pub(super) const fn observed(cause: Cause, what: String) -> Self {
        Self {
            cause,
            duty: None,
            slot: None,
            why: what,
        }
    }

    /// This obstacle as an entry of the cluster's diagnosis.
    pub(crate) fn diagnosis(&self) -> Hold {
        match self.duty {
            Some(duty) => Hold::of_duty(duty, self.cause, &self.after_duty()),
            None => Hold::new(self.cause, self.why.clone()),
        }
    }

    /// Whether the two need only one line in the log. Most reasons change with every slot, but each problem with the vote
    /// account has its own remedy.
    pub(crate) fn repeats(&self, earlier: &Self) -> bool {
        self.cause == earlier.cause && (self.cause != Cause::VoteAccount || self.why == earlier.why)
    }

    /// Operators alert on "does not vote", which in the log means a lost tower. So the log says "cannot".
    pub(crate) fn log(&self) {
        let cause = self.cause;
        match self.duty {
            Some(duty) => tracing::info!("this node cannot {duty}{} ({cause})", self.after_duty()),
            None => tracing::info!("this node {}", self.diagnosis()),
        }
    }

    fn after_duty(&self) -> String {
        match self.slot {
            Some(slot) => format!(" for {slot}: {}", self.why),
            None => format!(": {}", self.why),
        }
    }
}

/// Which stake a restarted node is waiting for.
pub(super) fn waiting_for(online_stake: &OnlineStake, timeline: &Timeline) -> String {
    let renumbered = OnlineStake {
        slot: timeline.number(online_stake.slot),
        ..online_stake.clone()
    };
    renumbered.to_string()
}
