//! Roots: blocks that can never be reverted, according to this node's tower or to more than two thirds of the stake.

use super::Consensus;
use crate::commitment::supermajority_root;
use crate::ports::{Block, Effect};
use sundog_types::{Effects, Slot};

impl Consensus {
    /// Notes the newest root that more than two thirds of the stake have, according to the block's bank and this node's
    /// durable tower.
    pub(super) fn note_roots(&mut self, block: &Block) {
        let roots = block.votes.iter().filter_map(|voter| {
            let mut root = voter.root.map(Slot::new);
            if Some(voter.vote_account) == self.vote_account {
                root = root.max(self.durable_root);
            }
            Some((voter.stake, root?))
        });
        let Some(root) = supermajority_root(roots, block.total_stake) else { return };
        // A slot below this node's root is not in the tree, but it is an ancestor of this block too: the bank has it as
        // a root, on this very fork.
        if root > self.settled && (root <= self.forks.root() || self.forks.is_ancestor(root, block.slot)) {
            self.settled = root;
        }
    }

    /// Moves the root as far as the durable tower and the supermajority allow, and reports what is final.
    ///
    /// The root of this node's tower comes first. A root that more than two thirds of the stake have binds everybody
    /// else too: no other fork can ever be rooted, so a node that lags or does not vote follows it.
    pub(super) fn settle(&mut self, out: &mut Effects<Effect>) {
        for root in [self.durable_root, Some(self.settled)].into_iter().flatten() {
            if root > self.forks.root() && self.forks.contains(root) {
                self.set_root(root, out);
                out.push(Effect::Root { slot: root });
            }
        }
        let finalized = self.settled.min(self.forks.root());
        if finalized > self.finalized {
            self.finalized = finalized;
            out.push(Effect::Finalized { slot: finalized });
        }
    }

    fn set_root(&mut self, root: Slot, out: &mut Effects<Effect>) {
        self.abandon(root, out);
        let key = self.key_of(root).expect("asked for");
        let forks = &self.forks;
        let settled = |slot| slot == root || forks.is_ancestor(slot, root);
        self.tower.raise_root(root, |vote| settled(vote.slot));
        self.root_fork.advance(key, forks.ancestors(root));
        self.forks.set_root(root);
        self.choice.set_root(&key);
        if self.commitment.set_root(root) {
            self.forget_unstaked();
        }
        for slots in [&mut self.dead, &mut self.duplicates, &mut self.reported_versions] {
            *slots = slots.split_off(&root.next());
        }
        let forks = &self.forks;
        self.propagation.retain(|own| own > root && forks.contains(own));
        self.suspects.retain(|suspect| *suspect > root && forks.contains(*suspect));
        self.purged = self.purged.take().filter(|purged| purged.slot > root);
        self.newest_votes.retain(|_, (slot, _)| *slot >= root);
        self.confirmed = self.confirmed.max(root);
        self.metrics.roots += 1;
    }
}
