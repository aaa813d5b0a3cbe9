//! The nodes that may vote and lead in an epoch, and their stake.

use crate::Pubkey;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One vote account's part in an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteStake {
    /// The node that votes with it.
    pub node: Pubkey,
    /// The key that must sign its votes in this epoch.
    pub authorized_voter: Pubkey,
    /// Effective delegated stake, in lamports.
    pub stake: u64,
}

/// The stakes that apply in one epoch, fixed a whole epoch ahead (protocol/banks.md#stakes). Banks are stored with them,
/// so the order of all fields is a format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochStakes {
    /// By vote account. Accounts without stake are not listed.
    pub by_vote_account: BTreeMap<Pubkey, VoteStake>,
}

impl EpochStakes {
    /// The total stake of the epoch, in lamports.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.by_vote_account
            .values()
            .map(|v| v.stake)
            .fold(0, u64::saturating_add)
    }

    /// Stake of a vote account, 0 if it has none.
    #[must_use]
    pub fn of_vote_account(&self, vote_account: &Pubkey) -> u64 {
        self.by_vote_account.get(vote_account).map_or(0, |v| v.stake)
    }

    /// Stake of a node, summed over all its vote accounts; 0 if it has none.
    #[must_use]
    pub fn of_node(&self, node: &Pubkey) -> u64 {
        let own = self.by_vote_account.values().filter(|vote| vote.node == *node);
        own.map(|vote| vote.stake).fold(0, u64::saturating_add)
    }

    /// Stake by node identity, the weights that Turbine and gossip use.
    #[must_use]
    pub fn by_node(&self) -> BTreeMap<Pubkey, u64> {
        let mut nodes = BTreeMap::<Pubkey, u64>::new();
        for vote in self.by_vote_account.values() {
            let stake = nodes.entry(vote.node).or_default();
            *stake = stake.saturating_add(vote.stake);
        }
        nodes
    }
}
