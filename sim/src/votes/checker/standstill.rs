//! The halts that the protocol permits (docs/chaos.md).

use super::{
    Checker, Promise,
    forecast::{Forecast, WaitOut},
    stack::last_bound,
    view::View,
};
use crate::tree::BlockId;
use std::fmt;
use sundog_tower::Consensus;

/// Why the rules let no voter continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Standstill {
    /// No fork has two thirds of the stake, and no voter sees the 38 % on other forks that it needs to leave its own.
    Divided,
    /// The votes are divided among versions of a block, none of which has 52 %.
    Versions,
    /// Voters off the heaviest fork are bound by lockouts of more than 512 slots, which liars helped to deepen.
    Bound,
}

impl fmt::Display for Standstill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Divided => "the stake is split across forks, and too little of it can get a switch proof",
            Self::Versions => {
                "validators voted on a duplicate block that is not duplicate-confirmed, and cannot switch"
            }
            Self::Bound => "lockouts of more than 512 slots keep validators off the heaviest fork",
        })
    }
}

impl Checker {
    /// Why the protocol halts the cluster, if it does: no fork would reach two thirds of the stake even if every honest
    /// validator led, and voted on the fresh blocks whenever it may. Assumes that all votes have landed.
    #[must_use]
    pub fn standstill(&self) -> Option<Standstill> {
        self.halt(|_| None)
    }

    /// As [`Self::standstill`], but starts from the blocks and votes that each running node has received.
    pub(crate) fn halt<'a>(&self, node: impl Fn(usize) -> Option<&'a Consensus>) -> Option<Standstill> {
        let view =
            |voter| node(voter).map_or_else(|| self.inferred_view(voter), |node| self.observed_view(voter, node));
        let views: Vec<View> = self.honest().map(view).collect();
        let recovers = |wait_out| Forecast::new(self, views.clone(), wait_out).recovers();
        if recovers(WaitOut::Short) {
            None
        } else if recovers(WaitOut::All) {
            Some(Standstill::Bound)
        } else if self.is_split_by_duplicate(&views) {
            Some(Standstill::Versions)
        } else {
            Some(Standstill::Divided)
        }
    }

    /// Whether a last vote rests on a duplicate block that some validator lacks or excludes from fork choice.
    fn is_split_by_duplicate(&self, views: &[View]) -> bool {
        let rejects = |view: &View, block: BlockId| {
            self.slot(block) > self.slot(view.root)
                && (view.excluded.contains(&block) || !view.replayed.contains(&block))
        };
        let voted = self.honest().filter_map(|voter| self.voted(voter)).flat_map(|block| self.tree.line(block));
        voted
            .filter(|block| self.is_contested(*block) && !self.is_invalid(*block))
            .any(|block| views.iter().any(|view| rejects(view, block)))
    }

    pub(super) fn honest(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.voters.len()).filter(|voter| self.voters[*voter].honest)
    }

    /// Whether the leader signed anything that conflicts with this block.
    pub(super) fn is_contested(&self, block: BlockId) -> bool {
        self.tree[block].notes.is_disputed || self.others(block).next().is_some()
    }

    /// Whether only its leader accepts the block.
    pub(super) fn is_invalid(&self, block: BlockId) -> bool {
        self.invalid_slots.contains(&self.slot(block))
    }

    /// The last slot at which the longest lockout that keeps voters apart still binds. Only votes above the newest
    /// common block count: the newest that all have voted for, directly or through a descendant. 0 if there is no such
    /// lockout.
    pub(crate) fn bound_until(&self) -> u64 {
        let votes = self.newest.iter().flatten();
        let common = votes.clone().map(|vote| vote.block).reduce(|a, b| self.tree.fork_point(a, b)).unwrap_or(0);
        votes.map(|vote| self.locked_above(vote, common)).max().unwrap_or_default()
    }

    /// As [`Self::bound_until`], but only for votes on conflicting forks: no lockout holds up a voter that merely lags.
    pub(crate) fn conflicting_until(&self) -> u64 {
        let votes = || self.newest.iter().flatten();
        let until = |vote: &Promise| {
            let rivals = votes().filter(|other| !self.tree.one_line(vote.block, other.block));
            let common = rivals.map(|other| self.tree.fork_point(vote.block, other.block)).min()?;
            Some(self.locked_above(vote, common))
        };
        votes().filter_map(until).max().unwrap_or_default()
    }

    fn locked_above(&self, vote: &Promise, ancestor: BlockId) -> u64 {
        let above = vote.stack.iter().filter(|(slot, _)| *slot > self.slot(ancestor).get());
        above.map(|&(slot, count)| last_bound(slot, count)).max().unwrap_or_default()
    }
}
