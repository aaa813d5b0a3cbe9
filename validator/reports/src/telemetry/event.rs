//! Events with stable codes. Programs match the code, so the text may be reworded.

use crate::telemetry::Cause;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The kind of an event or a hold. Scenario files use these names, so they never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Code {
    /// The node voted on a different fork from its last vote.
    ForkSwitch,
    /// It cannot switch forks, because too little stake is locked out on other forks.
    SwitchThreshold,
    VotingResumed,
    SkipVote,
    /// Its block's parent is not in the previous slot.
    SlotsSkipped,
    LeaderSlotSkipped,
    DuplicateDetected,
    BlockDumped,
    DeadSlot,
    ConfirmedSlotAbandoned,
    CaughtUp,
    ClusterRestarted,
    GossipWarning,
    /// The localnet's machine is no longer overloaded.
    OverloadEnded,
    /// Something keeps the node from voting or leading.
    #[serde(untagged)]
    Hold(Cause),
}

impl Code {
    /// The code with this name, such as `fork_switch` or `lost_tower`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        serde_json::from_value(name.into()).ok()
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = serde_json::to_value(self).or(Err(fmt::Error))?;
        f.write_str(name.as_str().unwrap_or_default())
    }
}

/// Something that happened, in words. In JSON it is its text, and its code is a field of its [`crate::telemetry::Note`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Event {
    /// `None` if the event comes from a tool.
    #[serde(skip)]
    pub code: Option<Code>,
    /// Follows the node's name.
    pub text: String,
}

impl Event {
    /// An event without a code.
    #[must_use]
    pub fn plain(text: impl Into<String>) -> Self {
        Self {
            code: None,
            text: text.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_keep_their_names() {
        for (code, name) in [
            (Code::ForkSwitch, "fork_switch"),
            (Code::Hold(Cause::LostTower), "lost_tower"),
        ] {
            assert_eq!((code.to_string().as_str(), Code::from_name(name)), (name, Some(code)));
        }
        assert_eq!(["hold", "fork switch", ""].map(Code::from_name), [None; 3]);
    }
}
