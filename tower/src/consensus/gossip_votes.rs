//! Each validator's latest gossip vote for a bank that we have frozen: Agave's `max_gossip_frozen_votes`.
//!
//! During a partition, votes may have no block to land in, so switch proofs count these too. A vote for an unknown
//! block proves nothing, and must not replace an older vote until we have replayed that block.

use super::progress_map::ProgressMap;
use crate::fork_choice::BlockKey;
use std::collections::BTreeMap;
use sundog_types::{Pubkey, Slot};

/// One vote for each staked vote account.
#[derive(Default)]
pub(super) struct LatestGossipVotes(BTreeMap<Pubkey, BlockKey>);

impl LatestGossipVotes {
    pub(super) fn record(&mut self, voter: Pubkey, block: BlockKey) {
        let latest = self.0.entry(voter).or_insert(block);
        *latest = block.max(*latest);
    }

    pub(super) fn of(&self, voter: &Pubkey) -> Option<BlockKey> {
        self.0.get(voter).copied()
    }

    pub(super) fn has_voted_after(&self, voter: &Pubkey, slot: Slot) -> bool {
        self.0.get(voter).is_some_and(|(voted, _)| *voted > slot)
    }

    /// The votes whose blocks have not been pruned or purged since.
    pub(super) fn in_tree(&self, progress: &ProgressMap) -> BTreeMap<Pubkey, Slot> {
        self.0
            .iter()
            .filter(|(_, block)| progress.key_of(block.0) == Some(**block))
            .map(|(voter, (slot, _))| (*voter, *slot))
            .collect()
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&Pubkey, Slot) -> bool) {
        self.0.retain(|voter, (slot, _)| keep(voter, *slot));
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{OTHER_HASH, account, chain, key, slot};

    #[test]
    fn only_the_latest_vote_counts_and_only_for_our_version() {
        let mut votes = LatestGossipVotes::default();
        votes.record(account(1), key(2));
        votes.record(account(1), key(1));
        votes.record(account(2), (slot(2), OTHER_HASH));
        assert_eq!(votes.in_tree(&chain(2)), [(account(1), slot(2))].into());
    }
}
