//! Whether enough stake is bound to other forks for this node to leave its own.
//!
//! Leaving is safe when more than 38 % of the stake cannot return to the fork being left: then no supermajority can
//! still form on it (protocol/votes.md#switching).

use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Pubkey, Slot};

/// Share of stake that must be locked out of the last vote's fork, exclusive.
pub const THRESHOLD: f64 = 0.38;

/// A vote as recorded in a block's bank: the slot voted for and the last slot at which it binds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    pub start: Slot,
    pub end: Slot,
    pub voter: Pubkey,
}

/// The result of [`check`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Switch {
    /// The candidate descends from the last vote, or there is no last vote: the node stays on its fork.
    SameFork,
    /// Enough stake is locked out of the fork that would be left.
    Proven,
    /// Too little stake is locked out of it: so much of the total, in lamports.
    Failed { stake: u64, total: u64 },
    /// The last vote is for or above an unconfirmed duplicate block, the newest of them in this slot, and the candidate is
    /// an ancestor of that vote: build there, but do not vote.
    Rollback { duplicate: Slot },
}

/// A question to [`check`].
pub struct Question<'a> {
    /// The parent of every known block above the root.
    pub parents: &'a dyn Fn(Slot) -> Option<Slot>,
    /// This node's root.
    pub root: Slot,
    pub last_vote: Slot,
    /// Whether its block is known, in the version that was voted for. Otherwise (restored after a restart) nothing is
    /// known about its fork, and every known fork counts as a different one.
    pub known: bool,
    /// If that block was thrown away because peers said so, the ancestors that were not: that much of its fork is still
    /// known.
    pub purged: Option<&'a BTreeSet<Slot>>,
    /// The block to switch to.
    pub candidate: Slot,
    /// The newest unconfirmed duplicate among the last vote's block and its ancestors.
    pub duplicate: Option<Slot>,
    /// The tips: executed blocks that no executed block is built on, with the lockouts in their banks.
    pub tips: Vec<(Slot, &'a [Interval])>,
    /// The newest votes seen outside of blocks, as far as they are for known blocks.
    pub heard: &'a BTreeMap<Pubkey, Slot>,
    /// Stake of each vote account in the candidate's bank, in lamports.
    pub stakes: &'a BTreeMap<Pubkey, u64>,
    /// All stake in the candidate's bank, in lamports.
    pub total: u64,
}

impl Question<'_> {
    /// Ancestors of a known slot; empty for an unknown one.
    fn ancestors(&self, slot: Slot) -> Line {
        Line(std::iter::successors((self.parents)(slot), |&slot| (self.parents)(slot)).collect())
    }
}

/// The slots of a fork, newest first.
struct Line(Vec<Slot>);

impl Line {
    fn contains(&self, slot: &Slot) -> bool {
        self.0.binary_search_by(|other| slot.cmp(other)).is_ok()
    }
}

/// Checks whether the last vote's fork may be left for the candidate.
#[must_use]
pub fn check(question: &Question<'_>) -> Switch {
    let last = question.last_vote;
    let purged = || Line(question.purged.into_iter().flatten().rev().copied().collect());
    let under_last = if question.known { question.ancestors(last) } else { purged() };
    let under_candidate = question.ancestors(question.candidate);
    if let Some(duplicate) = question.duplicate
        && under_last.contains(&question.candidate)
    {
        return Switch::Rollback { duplicate };
    }
    if question.known && (question.candidate == last || under_candidate.contains(&last)) {
        return Switch::SameFork;
    }
    // Answers are cached by block: many voters vote for few blocks.
    let mut asked = BTreeMap::new();
    let counts_at = |block: Slot| {
        // The newest block that its fork shares with the last vote's.
        let is_last = |slot: &Slot| question.known && *slot == last;
        let mut line = std::iter::successors(Some(block), |&slot| (question.parents)(slot));
        match line.find(|slot| is_last(slot) || *slot != block && under_last.contains(slot)) {
            Some(shared) => !is_last(&shared) && under_candidate.contains(&shared),
            None => under_last.0.is_empty(),
        }
    };
    let mut counts_at = |block: Slot| *asked.entry(block).or_insert_with(|| counts_at(block));
    let mut counted = BTreeSet::new();
    let mut stake = 0_u64;
    let mut count = |voter: &Pubkey| {
        if counted.insert(*voter) {
            stake = stake.saturating_add(question.stakes.get(voter).copied().unwrap_or(0));
        }
        stake as f64 / question.total as f64 > THRESHOLD
    };
    for (tip, intervals) in &question.tips {
        if *tip <= question.root || !counts_at(*tip) {
            continue;
        }
        for vote in *intervals {
            let elsewhere = || vote.start > question.root && !under_last.contains(&vote.start);
            if vote.end >= last && elsewhere() && count(&vote.voter) {
                return Switch::Proven;
            }
        }
    }
    for (voter, &slot) in question.heard {
        if slot > last && counts_at(slot) && count(voter) {
            return Switch::Proven;
        }
    }
    Switch::Failed { stake, total: question.total }
}
