//! The operations that mark duplicate blocks, set the root, and remove leaves and voters.
//!
//! As in Agave, a block is *invalid* while it or one of its ancestors is a duplicate that is not duplicate-confirmed.

use super::{BlockKey, ForkChoice};
use sundog_types::Pubkey;

impl ForkChoice {
    /// Marks a block as an unconfirmed duplicate: neither it nor its descendants are followed. Its stake still counts
    /// for its ancestors. Returns `false` and changes nothing if the block is unknown or already confirmed.
    pub fn mark_invalid(&mut self, key: &BlockKey) -> bool {
        let Some(id) = self.tree.find(key) else { return false };
        if self.tree.at(id).is_duplicate_confirmed {
            return false;
        }

        let (slot, _) = *key;
        for descendant in self.tree.subtree(id) {
            let node = self.tree.at_mut(descendant);
            node.latest_invalid_ancestor = node.latest_invalid_ancestor.max(Some(slot));
            // All its children are invalid too, so none of them may be followed.
            node.heaviest = None;
        }

        if let Some(parent) = self.tree.at(id).parent {
            self.tree.select_best_children(parent);
            self.tree.reselect_invalid_ancestors(parent);
        }
        true
    }

    /// Marks a block and its ancestors as duplicate-confirmed, so that they are valid whatever duplicate proofs exist.
    /// Returns the newly confirmed blocks, from this one toward the root.
    pub fn mark_valid(&mut self, key: &BlockKey) -> Vec<BlockKey> {
        let Some(id) = self.tree.find(key) else {
            return Vec::new();
        };
        let path_to_root: Vec<_> = self.tree.path_to_root(id).collect();
        let ancestors = &path_to_root[1..];
        let mut affected = self.tree.subtree(id);
        affected.extend(ancestors);

        // A descendant stays invalid if a later duplicate block lies between this one and it.
        let (slot, _) = *key;
        for &id in &affected {
            let node = self.tree.at_mut(id);
            if node.latest_invalid_ancestor <= Some(slot) {
                node.latest_invalid_ancestor = None;
            }
        }

        let mut newly_confirmed = Vec::new();
        for &id in &path_to_root {
            let node = self.tree.at_mut(id);
            if !node.is_duplicate_confirmed {
                node.is_duplicate_confirmed = true;
                newly_confirmed.push(node.key);
            }
        }

        for id in affected {
            self.tree.select_best_children(id);
        }
        newly_confirmed
    }

    /// Makes a known block the root and removes every block that does not descend from it. Returns `false` and changes
    /// nothing if it is unknown.
    pub fn set_root(&mut self, root: &BlockKey) -> bool {
        let Some(id) = self.tree.find(root) else { return false };
        self.tree.set_root(id);
        self.root = id;

        for voter in self.voters.values_mut() {
            if voter.node.is_some() && self.tree.find(&voter.block).is_none() {
                voter.detach();
            }
        }
        true
    }

    /// Removes a block that nothing is built on, with the stake on it; the voters' newest votes stay the same. Returns
    /// `false` and changes nothing for the root, unknown blocks and blocks with children.
    pub fn remove_leaf(&mut self, key: &BlockKey) -> bool {
        let Some(leaf) = self.tree.find(key) else { return false };
        if !self.tree.remove_leaf(leaf) {
            return false;
        }

        for voter in self.voters.values_mut() {
            if voter.node == Some(leaf) {
                voter.detach();
            }
        }
        true
    }

    /// Removes the newest votes of voters for which `keep` is false, with the stake they put on blocks.
    pub fn retain_voters(&mut self, keep: impl Fn(&Pubkey) -> bool) {
        self.voters.retain(|account, voter| {
            let is_kept = keep(account);
            if !is_kept && let Some(node) = voter.node {
                self.tree.remove_stake(node, voter.stake);
            }
            is_kept
        });
        self.tree.propagate();
    }
}
