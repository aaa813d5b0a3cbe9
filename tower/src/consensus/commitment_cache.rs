//! The highest slot at each commitment level: Agave's `BlockCommitmentCache` (protocol/tower.md#levels).
//!
//! Votes arrive out of order, but clients must never see a level move backward. Every slot here only rises.

use crate::{Block, Effect, commitment::supermajority_root, fork_choice::BlockKey, fork_tree::Forks};
use sundog_types::{Effects, Pubkey, Slot};

/// What the cluster has confirmed and finalized.
pub(super) struct BlockCommitmentCache {
    confirmed: Slot,
    /// The highest slot that more than two thirds of the stake have rooted.
    supermajority_root: Slot,
    finalized: Slot,
}

impl BlockCommitmentCache {
    pub(super) fn new(root: Slot) -> Self {
        Self {
            confirmed: root,
            supermajority_root: root,
            finalized: root,
        }
    }

    pub(super) fn supermajority_root(&self) -> Slot {
        self.supermajority_root
    }

    /// Reports an optimistically confirmed block, unless a later one is already confirmed.
    pub(super) fn confirm(&mut self, (slot, hash): BlockKey, out: &mut Effects<Effect>) {
        if slot > self.confirmed {
            self.confirmed = slot;
            out.push(Effect::Confirmed { slot, hash });
        }
    }

    /// Updates the supermajority root from the vote accounts in a new bank. `ours` is our vote account with the root of
    /// our saved tower, which is usually ahead of the account.
    pub(super) fn aggregate<T>(&mut self, block: &Block, forks: &Forks<T>, ours: Option<(Pubkey, Slot)>) {
        let roots = block.votes.iter().filter_map(|voter| {
            let mut root = voter.root.map(Slot::new);
            if let Some((our_account, saved_root)) = ours
                && our_account == voter.vote_account
            {
                root = root.max(Some(saved_root));
            }
            Some((voter.stake, root?))
        });
        let Some(root) = supermajority_root(roots, block.total_stake) else {
            return;
        };

        // A slot below our root has left the tree, but it must be an ancestor, because this fork's bank has it as a
        // root.
        if root > self.supermajority_root && (root <= forks.root() || forks.is_ancestor(root, block.slot)) {
            self.supermajority_root = root;
        }
    }

    /// Reports the highest slot that both we and a supermajority have rooted, if it has risen.
    pub(super) fn finalize(&mut self, our_root: Slot, out: &mut Effects<Effect>) {
        // A root implies confirmation, even if we missed the votes.
        self.confirmed = self.confirmed.max(our_root);

        let slot = self.supermajority_root.min(our_root);
        if slot > self.finalized {
            self.finalized = slot;
            out.push(Effect::Finalized { slot });
        }
    }

    pub(super) fn check_invariants(&self, root: Slot) {
        assert!(
            self.finalized <= root.min(self.supermajority_root),
            "tower: only a rooted block may be finalized"
        );
        assert!(root <= self.confirmed, "tower: the root must be confirmed");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{account, block, chain, key, slot};

    #[test]
    fn the_confirmed_slot_never_moves_backward() {
        let mut cache = BlockCommitmentCache::new(slot(0));
        let mut out = Vec::new();
        for block in [2, 1, 2].map(key) {
            cache.confirm(block, &mut out);
        }
        assert_eq!(
            out,
            [Effect::Confirmed {
                slot: slot(2),
                hash: key(2).1
            }]
        );
    }

    #[test]
    fn a_slot_is_finalized_once_both_we_and_a_supermajority_have_rooted_it() {
        let mut cache = BlockCommitmentCache::new(slot(0));
        let mut out = Vec::new();
        let mut tip = block(5, 4);
        tip.votes[2].root = Some(4);
        cache.aggregate(&tip, chain(5).forks(), Some((account(1), slot(2))));

        for our_root in [0, 1, 3, 4].map(slot) {
            cache.finalize(our_root, &mut out);
            cache.check_invariants(our_root);
        }
        assert_eq!(out, [1, 2].map(|finalized| Effect::Finalized { slot: slot(finalized) }));
    }
}
