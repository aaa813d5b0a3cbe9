//! Why a node does not vote or lead.

use crate::State;
use serde::{Deserialize, Serialize};
use std::fmt;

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
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = serde_json::to_value(self).or(Err(fmt::Error))?;
        f.write_str(&name.as_str().unwrap_or_default().replace('_', " "))
    }
}

/// One reason why a node does not vote or lead. [`State::why`] has one on each line, as `text (cause)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub cause: Cause,
    /// Follows the node's name, as in "does not vote for 12: ...".
    pub text: String,
}

impl Hold {
    /// The value of [`State::why`] for these holds.
    #[must_use]
    pub fn lines(holds: &[Self]) -> Option<String> {
        holds.iter().map(Self::to_string).reduce(|lines, line| format!("{lines}\n{line}"))
    }

    fn parse(line: &str) -> Option<Self> {
        let (text, cause) = line.strip_suffix(')')?.rsplit_once(" (")?;
        let cause = serde_json::from_value(cause.replace(' ', "_").into()).ok()?;
        Some(Self { cause, text: text.to_owned() })
    }
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.text, self.cause)
    }
}

impl State {
    /// Why the node does not vote or lead. Older nodes name no cause.
    pub fn holds(&self) -> impl Iterator<Item = Hold> {
        let hold = |line: &str| Hold::parse(line).unwrap_or(Hold { cause: Cause::NoProgress, text: line.to_owned() });
        self.why.iter().flat_map(|why| why.lines()).map(hold)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn holds_survive_a_round_trip(text in "[a-z ()]{0,20}") {
            let holds = [Cause::Lockout, Cause::BankHashMismatch].map(|cause| Hold { cause, text: text.clone() });
            let state = State { why: Hold::lines(&holds), ..State::default() };
            prop_assert_eq!(state.holds().collect::<Vec<_>>(), holds);
        }

        #[test]
        fn a_line_without_a_known_cause_is_kept_whole(text in "\\PC{1,30}( \\(see the log\\))?") {
            let state = State { why: Some(text.clone()), ..State::default() };
            prop_assert_eq!(state.holds().collect::<Vec<_>>(), [Hold { cause: Cause::NoProgress, text }]);
        }
    }
}
