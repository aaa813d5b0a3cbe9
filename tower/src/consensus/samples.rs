//! A small cluster for the parts' tests. We are validator 0.

use super::progress_map::ProgressMap;
use crate::{Block, Tower, VoterState, commitment::Commitment, fork_choice::BlockKey, tower::Ballot};
use std::sync::Arc;
use sundog_types::stakes::{EpochStakes, VoteStake};
use sundog_types::{Hash, Now, Pubkey, Slot, sign::Identity};

/// In percent. Validator 1 is exactly at the switch threshold, and validator 3 tips it over.
const STAKES: [u64; 4] = [10, 38, 51, 1];

pub(super) const T0: Now = Now { mono_us: 0, unix_ms: 0 };

/// A bank hash that none of our blocks has.
pub(super) const OTHER_HASH: Hash = Hash::new_from_array([0xEE; 32]);

pub(super) fn slot(number: u64) -> Slot {
    Slot::new(number)
}

pub(super) fn key(number: u64) -> BlockKey {
    let mut hash = [1; 32];
    hash[..8].copy_from_slice(&number.to_le_bytes());
    (slot(number), Hash::new_from_array(hash))
}

pub(super) fn account(validator: u8) -> Pubkey {
    Pubkey::new_from_array([validator + 1; 32])
}

pub(super) fn signer() -> Arc<Identity> {
    Arc::new(Identity::new(solana_keypair::Keypair::new_from_array([7; 32])))
}

fn stakes() -> Arc<EpochStakes> {
    let entry = |(node, stake)| {
        let vote_stake = VoteStake {
            node,
            authorized_voter: node,
            stake,
        };
        (node, vote_stake)
    };
    Arc::new(EpochStakes {
        by_vote_account: (0..).map(account).zip(STAKES).map(entry).collect(),
    })
}

pub(super) fn commitment() -> Commitment {
    let mut commitment = Commitment::new(Slot::ZERO);
    commitment.set_electorate(Slot::ZERO, &stakes());
    commitment
}

/// Another leader's block, in which nobody has voted. Its block ID equals its bank hash.
pub(super) fn block(number: u64, parent: u64) -> Block {
    let (slot, hash) = key(number);
    let (parent, parent_hash) = key(parent);
    let voter = |(vote_account, stake)| VoterState {
        vote_account,
        stake,
        lockouts: vec![],
        root: None,
        last_timestamp: 0,
    };
    Block {
        slot,
        parent,
        parent_hash,
        hash,
        block_id: hash,
        leader: Pubkey::default(),
        mine: false,
        is_hot_spare: false,
        votes: (0..).map(account).zip(STAKES).map(voter).collect(),
        total_stake: 100,
        epoch_stakes: stakes(),
    }
}

/// A tree rooted at slot 0, from pairs of slot and parent.
pub(super) fn progress(blocks: &[(u64, u64)]) -> ProgressMap {
    let mut progress = ProgressMap::new(key(0));
    for &(number, parent) in blocks {
        progress.insert(T0, &block(number, parent), Some(account(0)));
    }
    progress
}

/// A single fork from slot 0 to `tip`.
pub(super) fn chain(tip: u64) -> ProgressMap {
    let blocks: Vec<_> = (1..=tip).zip(0..).collect();
    progress(&blocks)
}

pub(super) fn tower(votes: &[u64]) -> Tower {
    let mut tower = Tower::new(Slot::ZERO);
    for (slot, hash) in votes.iter().copied().map(key) {
        let ballot = Ballot {
            slot,
            hash,
            block_id: hash,
            switch: false,
        };
        tower.cast(account(0), ballot, 0);
    }
    tower
}
