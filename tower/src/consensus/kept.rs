//! What is kept of an executed block.

use crate::lockouts::Lockouts;
use crate::ports::{Block, VoterState};
use crate::switch::Interval;
use std::collections::BTreeMap;
use std::sync::Arc;
use sundog_types::{Hash, Pubkey, Slot};

/// What later decisions need to know about a block.
#[derive(Clone, Debug, Default)]
pub(super) struct Kept {
    pub(super) hash: Hash,
    pub(super) block_id: Hash,
    pub(super) leader: Pubkey,
    pub(super) mine: bool,
    /// The newest own block among this one and its ancestors above the root at that time.
    pub(super) newest_own: Option<Slot>,
    /// How many blocks it is above the one that this node started from.
    pub(super) height: u64,
    /// Stake by each voter's newest vote that would still bind after a vote for this block.
    pub(super) weights: BTreeMap<Slot, u64>,
    /// The lockouts in the block's bank; kept only while nothing is built on the block.
    pub(super) intervals: Vec<Interval>,
    /// Stake by vote account; shared along a chain while it does not change.
    pub(super) stakes: Arc<BTreeMap<Pubkey, u64>>,
    pub(super) total: u64,
    /// This node's vote account, if the bank has it.
    pub(super) own: Option<VoterState>,
}

impl Kept {
    pub(super) fn new(block: &Block, parent: &Self, vote_account: Option<Pubkey>) -> Self {
        let voters = || block.votes.iter().filter(|voter| voter.stake > 0);
        let mut weights = BTreeMap::<Slot, u64>::new();
        let mut intervals = Vec::with_capacity(voters().map(|voter| voter.lockouts.len()).sum());
        for voter in voters() {
            let mut stack = Lockouts::from_parts(&voter.lockouts, voter.root);
            intervals.extend(stack.votes().iter().map(|vote| Interval {
                start: vote.slot,
                end: vote.last_locked_out(),
                voter: voter.vote_account,
            }));
            stack.vote(block.slot);
            if let Some(vote) = stack.nth_recent(1) {
                let weight = weights.entry(vote.slot).or_default();
                *weight = weight.saturating_add(voter.stake);
            }
        }
        let stakes = || voters().map(|voter| (voter.vote_account, voter.stake));
        let same = stakes().count() == parent.stakes.len()
            && stakes().all(|(voter, stake)| parent.stakes.get(&voter) == Some(&stake));
        Self {
            hash: block.hash,
            block_id: block.block_id,
            leader: block.leader,
            mine: block.mine,
            newest_own: if block.mine { Some(block.slot) } else { parent.newest_own },
            height: parent.height + 1,
            weights,
            intervals,
            stakes: if same { Arc::clone(&parent.stakes) } else { Arc::new(stakes().collect()) },
            total: block.total_stake,
            own: block.votes.iter().find(|voter| Some(voter.vote_account) == vote_account).cloned(),
        }
    }

    /// Stake that voted for `slot`, an ancestor of the block, or for a block above it. On this fork, a vote for a newer
    /// slot is a vote above it.
    pub(super) fn voted(&self, slot: Slot) -> u64 {
        self.weights.range(slot..).map(|(_, stake)| stake).sum()
    }
}
