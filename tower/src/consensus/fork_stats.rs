//! What consensus needs to know about one frozen bank: Agave's `ForkStats`, as `collect_vote_lockouts` computes them.
//!
//! A frozen bank's vote accounts never change, so we read them once and never need the bank again.

use crate::lockouts::Lockouts;
use crate::ports::{Block, VoterState};
use crate::switch::Interval;
use std::collections::BTreeMap;
use std::sync::Arc;
use sundog_types::{Hash, Pubkey, Slot};

/// A summary of a frozen bank. Stakes are in lamports.
#[derive(Clone, Debug, Default)]
pub(super) struct ForkStats {
    pub(super) bank_hash: Hash,
    pub(super) block_id: Hash,
    pub(super) leader: Pubkey,
    pub(super) is_our_block: bool,
    /// The latest block that we produced on this fork, which may be this one.
    pub(super) latest_leader_slot: Option<Slot>,
    /// Counted from the block that we booted from, so only differences are meaningful.
    pub(super) block_height: u64,
    /// Each validator's stake, under its latest vote that has not expired by this slot.
    pub(super) voted_stakes: BTreeMap<Slot, u64>,
    /// Every lockout in the bank. Only fork tips keep them, because switch proofs look nowhere else.
    pub(super) lockout_intervals: Vec<Interval>,
    /// Stake by vote account. It changes only between epochs, so a block usually shares its parent's map.
    pub(super) stakes: Arc<BTreeMap<Pubkey, u64>>,
    pub(super) total_stake: u64,
    /// Our vote account, if we have one and it exists on this fork.
    pub(super) our_vote_state: Option<VoterState>,
}

impl ForkStats {
    pub(super) fn new(block: &Block, parent: &Self, vote_account: Option<Pubkey>) -> Self {
        let voters = || block.votes.iter().filter(|voter| voter.stake > 0);

        let mut voted_stakes = BTreeMap::<Slot, u64>::new();
        let mut lockout_intervals = Vec::with_capacity(voters().map(|voter| voter.lockouts.len()).sum());
        for voter in voters() {
            let mut lockouts = Lockouts::from_parts(&voter.lockouts, voter.root);
            lockout_intervals.extend(lockouts.votes().iter().map(|vote| Interval {
                start: vote.slot,
                end: vote.last_locked_out(),
                voter: voter.vote_account,
            }));

            // Simulate a vote for this block to pop expired lockouts, which no longer hold the voter to this fork.
            lockouts.vote(block.slot);
            if let Some(vote) = lockouts.nth_recent(1) {
                let stake = voted_stakes.entry(vote.slot).or_default();
                *stake = stake.saturating_add(voter.stake);
            }
        }

        let stakes = || voters().map(|voter| (voter.vote_account, voter.stake));
        let has_parent_stakes = stakes().count() == parent.stakes.len()
            && stakes().all(|(voter, stake)| parent.stakes.get(&voter) == Some(&stake));
        let stakes = if has_parent_stakes {
            Arc::clone(&parent.stakes)
        } else {
            Arc::new(stakes().collect())
        };

        let latest_leader_slot = if block.mine {
            Some(block.slot)
        } else {
            parent.latest_leader_slot
        };
        let our_vote_state = block
            .votes
            .iter()
            .find(|voter| Some(voter.vote_account) == vote_account);

        Self {
            bank_hash: block.hash,
            block_id: block.block_id,
            leader: block.leader,
            is_our_block: block.mine,
            latest_leader_slot,
            block_height: parent.block_height + 1,
            voted_stakes,
            lockout_intervals,
            stakes,
            total_stake: block.total_stake,
            our_vote_state: our_vote_state.cloned(),
        }
    }

    /// The stake that voted for the ancestor `slot` or its descendants. A bank only holds votes for its own fork, so
    /// every later slot is a descendant.
    pub(super) fn voted_stake(&self, slot: Slot) -> u64 {
        self.voted_stakes.range(slot..).map(|(_, stake)| stake).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{block, slot};

    #[test]
    fn a_vote_counts_for_its_ancestors_until_it_expires() {
        let mut block = block(6, 5);
        block.votes[1].lockouts = vec![(5, 1)];
        block.votes[2].lockouts = vec![(1, 3), (2, 1)];

        let stats = ForkStats::new(&block, &ForkStats::default(), None);
        assert_eq!([1, 2, 5].map(|voted| stats.voted_stake(slot(voted))), [38 + 51, 38, 38]);
    }
}
