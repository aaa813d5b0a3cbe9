//! Votes that wait for our blocks: Agave's `VoteStorage`.
//!
//! Votes pay no priority fee, so they would lose to any flood of transactions. We store them apart and order them by
//! stake, which is what moves fork choice.

use crate::{DropReason, VerifiedTransaction};
use std::collections::BTreeMap;
use sundog_types::{
    Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    vote::parse_vote,
};

/// Voters whose vote is held: more than any cluster has had. When full, the voter with the least stake is evicted.
pub const VOTERS_MAX: usize = 4_096;

/// A vote's position in the queue. The greatest goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The stake of the voter's node when the vote arrived.
    stake: u64,
    voter: Pubkey,
}

/// One vote for each voter. Each vote carries the whole tower, so only the latest matters.
pub(crate) struct VoteStorage {
    /// Each vote, with the last slot that it votes for.
    ranked: BoundedMap<Rank, (Slot, VerifiedTransaction)>,
    by_voter: BTreeMap<Pubkey, Rank>,
}

impl VoteStorage {
    pub(crate) const fn new() -> Self {
        Self {
            ranked: BoundedMap::new(VOTERS_MAX, Evict::Lowest),
            by_voter: BTreeMap::new(),
        }
    }

    /// Stores a vote, and returns whether another voter's was evicted for it. `stake` is the stake of its fee payer,
    /// which is the voter's node.
    ///
    /// # Errors
    /// If it is not a vote, if we hold a newer one from its voter, or if the storage is full of higher-ranked votes.
    pub(crate) fn insert(&mut self, stake: u64, vote: VerifiedTransaction) -> Result<bool, DropReason> {
        let parsed = parse_vote(vote.transaction()).ok_or(DropReason::NotAVote)?;
        if !vote.is_vote() {
            return Err(DropReason::NotAVote);
        }
        let slot = Slot::new(parsed.last_slot);

        // Key by the fee payer, which has signed. Anyone can name another validator's vote account.
        let voter = vote.payer();
        if let Some(rank) = self.by_voter.get(&voter) {
            // A vote for the same slot is a refreshed one, with a newer blockhash.
            if self.ranked.get(rank).is_some_and(|(held_slot, _)| *held_slot > slot) {
                return Err(DropReason::OldVote);
            }
            self.ranked.remove(rank);
            self.by_voter.remove(&voter);
        }

        let rank = Rank { stake, voter };
        self.by_voter.insert(voter, rank);
        let Some((evicted, _)) = self.ranked.insert(rank, (slot, vote)) else {
            return Ok(false);
        };
        self.by_voter.remove(&evicted.voter);
        if evicted == rank {
            Err(DropReason::VotesFull)
        } else {
            Ok(true)
        }
    }

    /// Removes votes by descending stake, until the next one would exceed `bytes_left`.
    pub(crate) fn drain(&mut self, mut bytes_left: usize) -> impl Iterator<Item = VerifiedTransaction> {
        std::iter::from_fn(move || {
            let vote = self.pop(bytes_left)?;
            bytes_left -= vote.packet().len();
            Some(vote)
        })
    }

    /// The vote with the most stake behind it, if it is no larger than `bytes_max`.
    fn pop(&mut self, bytes_max: usize) -> Option<VerifiedTransaction> {
        let (rank, (_, vote)) = self.ranked.last_key_value()?;
        if vote.packet().len() > bytes_max {
            return None;
        }
        let rank = *rank;
        self.by_voter.remove(&rank.voter);
        self.ranked.remove(&rank).map(|(_, vote)| vote)
    }

    pub(crate) fn check_invariants(&self) {
        assert_eq!(self.by_voter.len(), self.len(), "each voter has one buffered vote");
    }

    /// How many are held.
    pub(crate) fn len(&self) -> usize {
        self.ranked.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;

    #[test]
    fn a_full_storage_evicts_the_voter_with_the_least_stake() {
        let mut votes = VoteStorage::new();
        for voter in 0..VOTERS_MAX as u64 {
            assert_eq!(votes.insert(10, samples::unsigned_vote(voter, 1)), Ok(false));
        }
        let newcomer = samples::unsigned_vote(u64::MAX, 1);
        assert_eq!(votes.insert(9, newcomer.clone()), Err(DropReason::VotesFull));
        assert_eq!(votes.insert(11, newcomer.clone()), Ok(true));
        assert_eq!((votes.len(), votes.by_voter.len()), (VOTERS_MAX, VOTERS_MAX));
        assert_eq!(votes.pop(9_999), Some(newcomer));
    }

    #[test]
    fn a_refreshed_vote_for_the_same_slot_is_accepted() {
        let mut votes = VoteStorage::new();
        assert_eq!(votes.insert(1, samples::unsigned_vote(1, 5)), Ok(false));
        assert_eq!(votes.insert(1, samples::unsigned_vote(1, 5)), Ok(false));
        assert_eq!(votes.insert(1, samples::unsigned_vote(1, 4)), Err(DropReason::OldVote));
        assert_eq!(votes.len(), 1);
    }
}
