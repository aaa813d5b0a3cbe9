//! A node's settings.

use crate::{policies::Policies, timing::Timing};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_runtime::Bank;
use sundog_types::{Now, Pubkey, Slot, sign::Sign};

pub(crate) struct Config {
    pub(crate) identity: Pubkey,
    /// The identity's key, which pays for vote transactions.
    pub(crate) key: Arc<Keypair>,
    /// Signs everything that is not a transaction.
    pub(crate) signer: Arc<dyn Sign>,
    /// `None` if the node follows without voting.
    pub(crate) voter: Option<Voter>,
    pub(crate) ticks_per_slot: u64,
    /// Identifies the chain (protocol/turbine.md#shred-version).
    pub(crate) shred_version: u16,
    /// The slot of the genesis block.
    pub(crate) first_slot: Slot,
    /// When the genesis was created, in milliseconds since the Unix epoch.
    pub(crate) genesis_ms: u64,
    pub(crate) started: Now,
    pub(crate) policies: Policies,
    pub(crate) timing: Timing,
    /// The node reports that it is behind once its confirmed slot trails the cluster's by more than this.
    pub(crate) health_distance_slots: u64,
    /// Whether the node leads even if none of its votes has landed.
    pub(crate) leads_without_vote: bool,
    pub(crate) restrictions: Restrictions,
}

/// Duties that a node leaves undone. A [`Saboteur`](crate::Saboteur) sets these for the faults that no change to the
/// node's packets can imitate.
#[derive(Clone, Copy, Debug, Default)]
pub struct Restrictions {
    pub(crate) skips_leader_slots: bool,
    /// Its tower still advances.
    pub(crate) withholds_tower_votes: bool,
    /// Its Tower BFT votes name no block id, like those of older releases.
    pub(crate) omits_block_ids: bool,
    /// It is slow on purpose, so no clock waits for its work, and it misses its slots.
    pub(crate) is_slowed: bool,
}

impl Config {
    pub(crate) fn vote_account(&self) -> Option<Pubkey> {
        self.voter.as_ref().map(|voter| voter.account)
    }

    /// Whether this bank gives our vote account to another validator.
    pub(crate) fn is_hot_spare(&self, bank: &Bank) -> bool {
        self.voter
            .as_ref()
            .is_some_and(|voter| is_hot_spare(&self.identity, voter, bank))
    }

    /// The account that this node votes with on this bank.
    pub(crate) fn active_vote_account(&self, bank: &Bank) -> Option<Pubkey> {
        if self.is_hot_spare(bank) {
            None
        } else {
            self.vote_account()
        }
    }
}

/// A vote account, and the keys that may vote for it.
#[derive(Clone)]
pub struct Voter {
    pub account: Pubkey,
    /// The vote account names one of them for each epoch.
    pub keys: Vec<Arc<Keypair>>,
}

impl Voter {
    /// The key of the authorized voter in this bank's epoch, or that voter's address if its key is missing.
    pub(crate) fn key(&self, bank: &Bank) -> Result<&Arc<Keypair>, Pubkey> {
        let authorized = bank.authorized_voter(&self.account).unwrap_or_default();
        self.keys
            .iter()
            .find(|key| key.pubkey() == authorized)
            .ok_or(authorized)
    }
}

/// Whether the vote account belongs to another validator. A hot spare has the account's keys, but must not use them.
pub(crate) fn is_hot_spare(identity: &Pubkey, voter: &Voter, bank: &Bank) -> bool {
    // After a vote account changes its validator, the old one keeps its duties for the epochs that are already fixed.
    let stakes = bank.current_epoch_stakes();
    let is_on_duty = stakes
        .by_vote_account
        .get(&voter.account)
        .is_some_and(|staked| staked.node == *identity);
    if is_on_duty {
        return false;
    }
    bank.validator_identity(&voter.account)
        .is_some_and(|named| named != *identity)
}
