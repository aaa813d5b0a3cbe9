//! Blocks that contain only votes, and the rule by which a vote lands. This does not use the vote program's code: where
//! two independent versions agree, both are more likely to be right.

use super::checker::stack::{is_tower, last_locked_out};
use crate::tree::{BlockId, Tree};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use sundog_tower::VoterState;
use sundog_types::{Hash, Pubkey, Slot, vote::VoteOnWire};

/// A vote can land only if the block it is for is at most this many blocks below. Banks remember no more.
const MAX_LANDING_BLOCKS: usize = 512;

/// Every block that was ever made. The first is the genesis block.
pub(super) type Chain = Tree<Made>;

/// What is in a block.
pub(super) struct Made {
    /// The node that made it.
    pub(super) leader: usize,
    /// The towers of all voters after this block, in the voters' order.
    pub(super) voters: Arc<Vec<VoterState>>,
    /// Whether the block can be executed.
    pub(super) sound: bool,
}

/// A vote that a node sent.
#[derive(Debug)]
pub(super) struct CastVote {
    pub(super) voter: usize,
    pub(super) vote: VoteOnWire,
    pub(super) block: BlockId,
    /// The vote's number, in the order of sending.
    pub(super) number: u32,
}

/// A block to make, apart from the votes in it.
#[derive(Clone, Copy)]
pub(super) struct Draft {
    pub(super) slot: Slot,
    pub(super) parent: BlockId,
    pub(super) leader: usize,
    /// Which version of its block this is.
    pub(super) version: u8,
    /// Whether the block can be executed.
    pub(super) sound: bool,
}

impl Chain {
    /// The genesis block, with voters that have not voted.
    pub(super) fn of(voters: impl Iterator<Item = (Pubkey, u64)>) -> Self {
        let state = |(vote_account, stake)| {
            let (lockouts, root, last_timestamp) = (Vec::new(), None, 0);
            VoterState {
                vote_account,
                stake,
                lockouts,
                root,
                last_timestamp,
            }
        };
        let voters = Arc::new(voters.map(state).collect());
        Self::new(
            (Slot::ZERO, Hash::new_from_array([1; 32])),
            Made {
                leader: 0,
                voters,
                sound: true,
            },
        )
    }

    /// Makes a block with each voter's newest vote that may land in it, of those by voter, newest last. Its bank hash is
    /// the hash of its content.
    pub(super) fn make(&mut self, draft: Draft, votes: &[Vec<Arc<CastVote>>]) -> BlockId {
        let parent = &self[draft.parent];
        let mut voters = Arc::clone(&parent.notes.voters);
        let mut hash = Sha256::new();
        hash.update(parent.hash);
        hash.update(draft.slot.get().to_le_bytes());
        hash.update([draft.version, u8::from(draft.sound)]);
        for (voter, votes) in votes.iter().enumerate() {
            let state = &parent.notes.voters[voter];
            let Some(cast_vote) = votes
                .iter()
                .rev()
                .find(|cast_vote| self.lands(cast_vote, draft.parent, state))
            else {
                continue;
            };
            let state = &mut Arc::make_mut(&mut voters)[voter];
            state.lockouts.clone_from(&cast_vote.vote.slots);
            state.root = cast_vote.vote.root;
            state.last_timestamp = cast_vote.vote.timestamp.unwrap_or(state.last_timestamp);
            hash.update(cast_vote.number.to_le_bytes());
        }
        let key = (draft.slot, Hash::new_from_array(hash.finalize().into()));
        self.add(
            key,
            draft.parent,
            Made {
                leader: draft.leader,
                voters,
                sound: draft.sound,
            },
        )
    }

    /// Whether a vote may land in a block built on `parent`, given the voter's on-chain `state`
    /// (protocol/tower.md#instructions): it must be newer, be for this fork, and break no lockout that landed before.
    fn lands(&self, cast_vote: &CastVote, parent: BlockId, state: &VoterState) -> bool {
        let vote = &cast_vote.vote;
        let recorded = state.lockouts.last().map(|(slot, _)| *slot);
        if vote.last_slot() <= recorded || vote.root < state.root || !self.stands_on(cast_vote, parent) {
            return false;
        }
        let root = vote.root.unwrap_or(0);
        if !is_tower(&vote.slots) || vote.slots.iter().any(|(slot, _)| *slot <= root) {
            return false;
        }
        state
            .lockouts
            .iter()
            .filter(|(slot, _)| *slot > root)
            .all(
                |&(old, old_count)| match vote.slots.iter().find(|(slot, _)| *slot >= old) {
                    Some(&(slot, count)) if slot == old => count >= old_count,
                    next => next.is_some_and(|(slot, _)| last_locked_out(old, old_count) < *slot),
                },
            )
    }

    /// Whether every slot of the vote is on the fork of `tip`, and the last one is for the right version of its block.
    fn stands_on(&self, cast_vote: &CastVote, tip: BlockId) -> bool {
        let mut at = tip;
        let mut left = MAX_LANDING_BLOCKS;
        let slots = cast_vote
            .vote
            .slots
            .iter()
            .rev()
            .map(|(slot, _)| *slot)
            .chain(cast_vote.vote.root);
        for (index, slot) in slots.enumerate() {
            while self[at].slot.get() > slot && left > 0 {
                at = self[at].parent;
                left -= 1;
            }
            // Slots older than the bank remembers were checked when they first landed.
            if left == 0 && index > 0 {
                return true;
            }
            if self[at].slot.get() != slot || (index == 0 && at != cast_vote.block) {
                return false;
            }
        }
        true
    }
}
