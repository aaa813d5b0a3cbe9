//! The switch threshold: whether we may vote on a fork that does not contain our last vote.
//!
//! Optimistic confirmation takes more than two thirds of the stake. If more than 38% is locked out of our fork, it
//! cannot be confirmed unless over 4.6% breaks the rules, so leaving it is safe (protocol/tower.md#switching).

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use sundog_types::{Pubkey, Slot};

/// Share of stake that must be locked out of the last vote's fork, exclusive: Agave's `SWITCH_FORK_THRESHOLD`.
pub const THRESHOLD: f64 = 0.38;

/// A lockout in a bank, from the voted slot to the last slot that it covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    pub start: Slot,
    pub end: Slot,
    pub voter: Pubkey,
}

/// The result of [`check`]: Agave's `SwitchForkDecision`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Switch {
    /// The candidate descends from the last vote, or there is no last vote: the node stays on its fork.
    SameFork,
    /// Enough stake is locked out of the fork that would be left.
    Proven,
    /// Too little stake is locked out of it. Both amounts are in lamports.
    Failed { stake: u64, total: u64 },
    /// The last vote is for an unconfirmed duplicate block or its descendant, and the candidate is an ancestor of that
    /// vote. We build on the candidate but do not vote. `duplicate` is the newest such block.
    Rollback { duplicate: Slot },
}

/// The arguments of [`check`].
pub struct Question<'a> {
    /// The parent of every known block above the root.
    pub parents: &'a dyn Fn(Slot) -> Option<Slot>,
    /// This node's root.
    pub root: Slot,
    pub last_vote: Slot,
    /// Whether we have the last vote's block, in the version that we voted for. Otherwise its fork is given by
    /// `purged`. If that is missing too, as after a restart, every fork counts as a different one.
    pub known: bool,
    /// If that block was purged, its surviving ancestors.
    pub purged: Option<&'a BTreeSet<Slot>>,
    /// The block to switch to.
    pub candidate: Slot,
    /// The newest unconfirmed duplicate among the last vote's block and its ancestors.
    pub duplicate: Option<Slot>,
    /// The tip of each fork, with the lockouts in its bank.
    pub tips: Vec<(Slot, &'a [Interval])>,
    /// Each validator's latest gossip vote for a block in the tree.
    pub heard: &'a BTreeMap<Pubkey, Slot>,
    /// Stake of each vote account in the candidate's bank, in lamports.
    pub stakes: &'a BTreeMap<Pubkey, u64>,
    /// All stake in the candidate's bank, in lamports.
    pub total: u64,
}

/// Checks whether more than [`THRESHOLD`] of the stake is locked out of our last vote's fork, so that we may leave it
/// for the candidate: Agave's `check_switch_threshold`.
#[must_use]
pub fn check(query: &Question<'_>) -> Switch {
    let Question {
        root,
        last_vote,
        candidate,
        stakes,
        total,
        ..
    } = *query;
    let mut ancestors = Ancestors::new(query);

    // Fork choice only falls back to an ancestor of our vote when it has excluded a duplicate block in between.
    if let Some(duplicate) = query.duplicate
        && ancestors.of_last_vote.contains(candidate)
    {
        return Switch::Rollback { duplicate };
    }
    if query.known && (candidate == last_vote || ancestors.of_candidate.contains(last_vote)) {
        return Switch::SameFork;
    }

    // Each validator counts once, however many of its votes qualify.
    let mut counted = BTreeSet::new();
    let mut locked_out_stake = 0_u64;
    let mut completes_proof = |voter: &Pubkey| {
        if counted.insert(*voter) {
            locked_out_stake = locked_out_stake.saturating_add(stakes.get(voter).copied().unwrap_or(0));
        }
        locked_out_stake as f64 / total as f64 > THRESHOLD
    };

    // A landed vote counts if it is for another fork, and its lockout reaches our last vote.
    for &(tip, lockouts) in &query.tips {
        if tip <= root || !ancestors.is_valid_switching_proof_vote(tip) {
            continue;
        }
        for lockout in lockouts.iter().filter(|lockout| lockout.end >= last_vote) {
            let is_on_other_fork = lockout.start > root && !ancestors.of_last_vote.contains(lockout.start);
            if is_on_other_fork && completes_proof(&lockout.voter) {
                return Switch::Proven;
            }
        }
    }

    // Votes may have no block to land in during a partition, so later gossip votes count too.
    for (voter, &slot) in query.heard {
        if slot > last_vote && ancestors.is_valid_switching_proof_vote(slot) && completes_proof(voter) {
            return Switch::Proven;
        }
    }

    Switch::Failed {
        stake: locked_out_stake,
        total,
    }
}

/// The ancestors of the last vote and of the candidate.
struct Ancestors<'a> {
    query: &'a Question<'a>,
    of_last_vote: Fork,
    of_candidate: Fork,
    /// The results of [`Self::is_valid_switching_proof_vote`], because many validators vote for the same few blocks.
    is_valid: BTreeMap<Slot, bool>,
}

impl<'a> Ancestors<'a> {
    fn new(query: &'a Question<'a>) -> Self {
        let parent_of = query.parents;
        let ancestors_of = |slot| Fork(successors(parent_of(slot), |&slot| parent_of(slot)).collect());

        let of_last_vote = if query.known {
            ancestors_of(query.last_vote)
        } else {
            Fork(query.purged.into_iter().flatten().rev().copied().collect())
        };
        Self {
            query,
            of_last_vote,
            of_candidate: ancestors_of(query.candidate),
            is_valid: BTreeMap::new(),
        }
    }

    /// Whether `block` branches off our fork no later than the candidate does. A vote on a later branch still supports
    /// some of the blocks that we would abandon.
    fn is_valid_switching_proof_vote(&mut self, block: Slot) -> bool {
        *self.is_valid.entry(block).or_insert_with(|| {
            for slot in successors(Some(block), |&slot| (self.query.parents)(slot)) {
                if self.query.known && slot == self.query.last_vote {
                    return false;
                }
                if slot != block && self.of_last_vote.contains(slot) {
                    return self.of_candidate.contains(slot);
                }
            }

            // If we know nothing about our last vote's fork, as after a restart, every fork counts as a different one.
            self.of_last_vote.0.is_empty()
        })
    }
}

/// Slots in descending order.
struct Fork(Vec<Slot>);

impl Fork {
    fn contains(&self, slot: Slot) -> bool {
        self.0.binary_search_by(|other| slot.cmp(other)).is_ok()
    }
}
