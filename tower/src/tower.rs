//! Our tower, and whether it allows the next vote.

use crate::lockouts::{Lockout, Lockouts};
use crate::threshold;
use sundog_types::{Hash, Pubkey, Slot, vote::VoteOnWire};

/// Why the tower abstained. Every variant is a normal outcome, not a fault. Stakes are in lamports, `total` is all of
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Abstain {
    /// The block is not newer than the last vote, or than the root if there is none.
    NotNewer { last: Slot },
    /// Our vote for slot `by`, which is not an ancestor of this block, locks us out through slot `until`.
    LockedOut { by: Slot, until: Slot },
    /// Too little stake supports our vote for `slot`, which this vote would push to the threshold depth.
    Threshold { slot: Slot, stake: u64, total: u64 },
    /// Too little stake is locked out of the last vote's fork to leave it.
    Switch { stake: u64, total: u64 },
    /// The last vote is for an unconfirmed duplicate block or its descendant, and this block is an ancestor of it.
    Rollback { duplicate: Slot },
    /// Too little stake has our latest block on this fork, in slot `own` (protocol/tower.md#propagation).
    Propagation { own: Slot, stake: u64, total: u64 },
    /// The operator permits voting although earlier votes were lost, but their shallow lockouts may last through slot
    /// `until`.
    Waiting { until: Slot },
    /// More than a third of the stake voted for another bank hash for the block of `slot`: see
    /// [`crate::Effect::Diverged`].
    Diverged { slot: Slot },
    /// There is no tower file, and votes from an earlier run may still be discovered.
    Listening,
    /// The ledger is still being replayed, and may hold votes of ours that are newer than the tower.
    Reexecuting,
    /// We saw votes from our account that the tower lacks, the newest for slot `last`. The tower file was lost or is
    /// outdated, or a duplicate instance is voting.
    Forgotten { last: Slot },
}

impl Abstain {
    /// The names of all kinds.
    pub const NAMES: [&str; 11] = [
        "not_newer",
        "locked_out",
        "threshold",
        "switch",
        "rollback",
        "propagation",
        "waiting",
        "diverged",
        "listening",
        "recalling",
        "forgotten",
    ];

    /// The kind's name in metrics and logs.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::NotNewer { .. } => "not_newer",
            Self::LockedOut { .. } => "locked_out",
            Self::Threshold { .. } => "threshold",
            Self::Switch { .. } => "switch",
            Self::Rollback { .. } => "rollback",
            Self::Propagation { .. } => "propagation",
            Self::Waiting { .. } => "waiting",
            Self::Diverged { .. } => "diverged",
            Self::Listening => "listening",
            Self::Reexecuting => "recalling",
            Self::Forgotten { .. } => "forgotten",
        }
    }
}

/// What a vote is cast for.
#[derive(Clone, Copy, Debug)]
pub struct Ballot {
    pub slot: Slot,
    /// The block's bank hash.
    pub hash: Hash,
    /// The block ID, or zero for a block that we produced.
    pub block_id: Hash,
    /// Whether the vote leaves the fork of the last one.
    pub switch: bool,
}

/// A voter's tower: its lockouts and its last vote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tower {
    lockouts: Lockouts,
    last_vote: Option<VoteOnWire>,
    last_timestamp: i64,
}

impl Tower {
    /// A tower without votes above `root`.
    #[must_use]
    pub fn new(root: Slot) -> Self {
        Self {
            lockouts: Lockouts::new(Some(root)),
            last_vote: None,
            last_timestamp: 0,
        }
    }

    /// A tower read from a file or an account. `last_vote` is dropped if it is not the stack's newest.
    #[must_use]
    pub fn restore(lockouts: Lockouts, last_vote: Option<VoteOnWire>, last_timestamp: i64) -> Self {
        let newest = lockouts.last_voted().map(Slot::get);
        let last_vote = last_vote.filter(|vote| newest.is_some() && vote.last_slot() == newest);
        Self {
            lockouts,
            last_vote,
            last_timestamp,
        }
    }

    /// The stack of lockouts.
    #[must_use]
    pub fn lockouts(&self) -> &Lockouts {
        &self.lockouts
    }

    /// The last vote as it was sent. It may be unknown after we adopt the tower in our vote account, which has no
    /// hashes.
    #[must_use]
    pub fn last_vote(&self) -> Option<&VoteOnWire> {
        self.last_vote.as_ref()
    }

    /// The newest timestamp that a vote carried, in seconds since the Unix epoch; 0 before any.
    #[must_use]
    pub fn last_timestamp(&self) -> i64 {
        self.last_timestamp
    }

    /// Raises the root, and removes the votes at or below it that `is_settled` finds on the root's fork.
    pub fn raise_root(&mut self, root: Slot, is_settled: impl Fn(&Lockout) -> bool) {
        self.lockouts.raise_root(root, is_settled);
        if self.lockouts.last_voted().is_none() {
            self.last_vote = None;
        }
    }

    /// Whether a vote for `slot` respects every lockout.
    ///
    /// # Errors
    /// The lockout that it would violate.
    pub fn allows(&self, slot: Slot, is_ancestor: impl Fn(Slot) -> bool) -> Result<(), Abstain> {
        if !self.lockouts.is_recent(slot) {
            let last = self.lockouts.last_voted().or(self.lockouts.root()).unwrap_or(slot);
            return Err(Abstain::NotNewer { last });
        }
        match self.lockouts.conflicting_lockout(slot, is_ancestor) {
            Some(vote) => Err(Abstain::LockedOut {
                by: vote.slot,
                until: vote.last_locked_out(),
            }),
            None => Ok(()),
        }
    }

    /// Checks the vote threshold for a vote for `slot`. `voted` returns the stake that voted for an ancestor of `slot`
    /// or for that ancestor's descendants.
    ///
    /// # Errors
    /// The vote that has too little support.
    pub fn supported(&self, slot: Slot, voted: impl Fn(Slot) -> u64, total: u64) -> Result<(), Abstain> {
        let failed = threshold::failures(&self.lockouts, slot, |slot| Some(voted(slot)), total);
        match failed.into_iter().find(threshold::Failed::forbids) {
            Some(failed) => Err(Abstain::Threshold {
                slot: failed.slot,
                stake: failed.stake,
                total,
            }),
            None => Ok(()),
        }
    }

    /// Like [`Self::supported`], but at the depth of [`threshold::SHORT_CHECK`].
    pub(crate) fn supported_early(&self, slot: Slot, voted: impl Fn(Slot) -> u64, total: u64) -> Result<(), Abstain> {
        let checks = [threshold::SHORT_CHECK];
        match threshold::failures_of(&checks, &self.lockouts, slot, |slot| Some(voted(slot)), total).pop() {
            Some(failed) => Err(Abstain::Threshold {
                slot: failed.slot,
                stake: failed.stake,
                total,
            }),
            None => Ok(()),
        }
    }

    /// Casts a vote at `seconds` since the Unix epoch. The vote carries no timestamp if the clock went backwards.
    ///
    /// # Panics
    /// If the ballot is not newer than the last vote: callers check [`Self::allows`] first.
    pub fn cast(&mut self, vote_account: Pubkey, ballot: Ballot, seconds: i64) -> VoteOnWire {
        assert!(self.lockouts.is_recent(ballot.slot), "a vote is newer than the last");

        // The votes that `raise_root` kept at or below the root have expired or are on this fork. The vote program
        // rejects a tower that lists them.
        self.lockouts.drop_rooted();
        self.lockouts.vote(ballot.slot);

        let mut timestamp = None;
        if seconds >= self.last_timestamp {
            timestamp = Some(seconds);
            self.last_timestamp = seconds;
        }

        let vote = VoteOnWire {
            vote_account,
            slots: self.lockouts.to_parts(),
            root: self.lockouts.root().map(Slot::get),
            hash: ballot.hash,
            block_id: ballot.block_id,
            timestamp,
            switch: ballot.switch,
        };
        self.last_vote = Some(vote.clone());
        vote
    }

    /// The last vote again, with a timestamp one second later.
    pub fn refresh(&mut self) -> Option<VoteOnWire> {
        let vote = self.last_vote.as_mut()?;
        let seconds = vote.timestamp.unwrap_or(self.last_timestamp).saturating_add(1);
        vote.timestamp = Some(seconds);
        // The switch proof was for leaving the previous fork; a repeated vote leaves none.
        vote.switch = false;
        self.last_timestamp = seconds;
        Some(vote.clone())
    }
}
