//! A node whose version of a duplicate block attaches the cluster's fork to one that it can never replay.
//!
//! A ledger links blocks by slot, so everything above that version waits for its parent and is neither frozen nor dead.
//! Agave ignores the confirmation of such a slot (`on_duplicate_confirmed`), asks for ancestor hashes only about dead and
//! pruned slots (`manage_ancestor_requests`), and answers only for duplicate-confirmed ones (`run_ancestor_hashes`).

use super::{Checker, view::View};
use crate::tree::BlockId;

impl Checker {
    /// Whether a node's ledger leads from `tip` to a slot on an abandoned fork that is dead, or that nobody serves.
    pub(super) fn is_stranded(&self, view: &View, peers: &[View], tip: BlockId) -> bool {
        let replayed = |slot| self.tree.versions(slot).find(|block| view.replayed.contains(block));
        let is_suspect = |block| self.is_contested(block) || self.is_invalid(block);

        let mut slot = self.slot(tip);
        let mut ancestor = tip;
        while slot > self.slot(view.root) && replayed(slot).is_none() {
            let stored = view.stored_parents.get(&slot).copied();
            ancestor = self.tree.not_above(ancestor, slot);
            if self.slot(ancestor) == slot {
                slot = stored.unwrap_or(self.slot(self.tree[ancestor].parent));
                continue;
            }

            let Some(parent) = stored else {
                return peers.iter().all(|peer| !peer.stored_parents.contains_key(&slot));
            };
            if let Some(parent) = replayed(parent) {
                // Only a Byzantine leader can cause a dead block. Otherwise the node should have replayed it.
                let is_dead = is_suspect(parent) || self.tree.versions(slot).any(is_suspect);
                return is_dead
                    && !self
                        .tree
                        .versions(slot)
                        .any(|block| self.has_won(block, |votes| votes.behind));
            }
            slot = parent;
        }
        false
    }
}
