//! Fork choice by heaviest subtree: Agave's `HeaviestSubtreeForkChoice`.
//!
//! Each voter's latest vote adds its stake to the voted block and its ancestors. The best tip is found by following the
//! heaviest child from the root. Blocks are keyed by slot and bank hash, because a Byzantine leader can produce two for
//! one slot. A duplicate block is not followed until it is duplicate-confirmed (protocol/tower.md#fork-choice,
//! protocol/tower.md#duplicates).
//!
//! Moving a vote visits only the blocks from its old and its new block to their nearest common ancestor, however large
//! the tree is. A batch of votes visits each such block once. Finding the best tip visits every block on the way to it.

mod mark;
mod tree;

use indexmap::{IndexMap, map::Entry};
use sundog_types::{Hash, Pubkey, Slot};
use tree::{Id, Tree};

/// Invariant checks add up the stake of at most this many voters, so that large simulations stay fast.
const CHECKED_VOTERS_MAX: usize = 32;

/// A block: its slot and its bank hash. Among equal weights the smaller one wins.
pub type BlockKey = (Slot, Hash);

/// What the fork choice knows about a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockStatus {
    /// Stake of voters whose newest vote is this block, in lamports.
    pub stake_at: u64,
    /// Stake of voters whose newest vote is this block or a descendant, in lamports.
    pub stake_subtree: u64,
    /// Blocks on the longest chain from here, itself included.
    pub height: usize,
    /// The tip that the heaviest valid children lead to.
    pub best: BlockKey,
    /// The tip of the longest chain from here, valid or not.
    pub deepest: BlockKey,
    /// The block it is built on; none for the root.
    pub parent: Option<BlockKey>,
    /// The newest unconfirmed duplicate among itself and its ancestors.
    pub latest_invalid_ancestor: Option<Slot>,
    /// Whether it or a descendant is duplicate-confirmed.
    pub duplicate_confirmed: bool,
}

impl BlockStatus {
    /// Whether fork choice may follow it, because neither it nor an ancestor is an unconfirmed duplicate.
    #[must_use]
    pub fn is_candidate(&self) -> bool {
        self.latest_invalid_ancestor.is_none()
    }
}

/// A voter's newest vote and the stake that was counted for it.
#[derive(Clone, Copy, Debug)]
struct Voter {
    block: BlockKey,
    /// The block's node. It is `None` once the block has left the tree, and the vote then carries no stake.
    node: Option<Id>,
    stake: u64,
}

impl Voter {
    /// Records that the voted block has left the tree. The vote is kept, so that an older one cannot replace it.
    fn detach(&mut self) {
        self.node = None;
        self.stake = 0;
    }

    /// A later slot replaces the vote. Between two versions of one slot, the smaller hash wins.
    fn is_replaced_by(&self, (slot, hash): BlockKey) -> bool {
        let (voted_slot, voted_hash) = self.block;
        slot > voted_slot || (slot == voted_slot && hash < voted_hash)
    }
}

/// The tree of blocks with the stake behind each.
///
/// The owner bounds its size by removing leaves and unstaked voters. Stake is summed in lamports, of which there are
/// far fewer than 2^64.
#[derive(Clone, Debug)]
pub struct ForkChoice {
    root: Id,
    tree: Tree,
    voters: IndexMap<Pubkey, Voter>,
}

impl ForkChoice {
    /// A tree of one block, which counts as confirmed.
    #[must_use]
    pub fn new(root: BlockKey) -> Self {
        let (tree, root) = Tree::new(root);
        Self {
            root,
            tree,
            voters: IndexMap::new(),
        }
    }

    /// The root.
    #[must_use]
    pub fn root(&self) -> BlockKey {
        self.tree.at(self.root).key
    }

    /// The block that the heaviest valid children lead to from the root.
    #[must_use]
    pub fn best_overall(&self) -> BlockKey {
        self.tree.tip(self.root, |node| node.heaviest)
    }

    /// The tip of the longest chain, valid or not.
    #[must_use]
    pub fn deepest_overall(&self) -> BlockKey {
        self.tree.tip(self.root, |node| node.deepest)
    }

    /// The status of a block, if it is in the tree.
    #[must_use]
    pub fn get(&self, key: &BlockKey) -> Option<BlockStatus> {
        let id = self.tree.find(key)?;
        let best = self.tree.tip(id, |node| node.heaviest);
        let deepest = self.tree.tip(id, |node| node.deepest);
        Some(self.status(id, best, deepest))
    }

    /// Whether a block is in the tree, and it or a descendant is duplicate-confirmed. This is cheaper than
    /// [`Self::get`], which walks to the tips.
    #[must_use]
    pub fn is_confirmed(&self, key: &BlockKey) -> bool {
        self.tree
            .find(key)
            .is_some_and(|id| self.tree.at(id).is_duplicate_confirmed)
    }

    /// The stake of voters whose newest vote is this block or a descendant, in lamports.
    pub(crate) fn stake_voted_subtree(&self, key: &BlockKey) -> u64 {
        self.tree.find(key).map_or(0, |id| self.tree.at(id).stake_subtree)
    }

    /// A block and its ancestors, up to the root; nothing if it is unknown.
    pub fn line(&self, key: &BlockKey) -> impl Iterator<Item = BlockKey> + '_ {
        self.tree
            .find(key)
            .into_iter()
            .flat_map(|id| self.tree.path_to_root(id))
            .map(|id| self.tree.at(id).key)
    }

    fn status(&self, id: Id, best: BlockKey, deepest: BlockKey) -> BlockStatus {
        let node = self.tree.at(id);
        BlockStatus {
            stake_at: node.stake_at,
            stake_subtree: node.stake_subtree,
            height: node.height as usize,
            best,
            deepest,
            parent: node.parent.map(|parent| self.tree.at(parent).key),
            latest_invalid_ancestor: node.latest_invalid_ancestor,
            duplicate_confirmed: node.is_duplicate_confirmed,
        }
    }

    /// How many blocks the tree holds.
    #[must_use]
    pub fn len(&self) -> usize {
        self.tree.len()
    }

    /// Always `false`: there is always a root.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.tree.len() == 0
    }

    /// Every block with what is known about it, in order of slot and hash.
    pub fn iter(&self) -> impl Iterator<Item = (BlockKey, BlockStatus)> + '_ {
        // Parents come before their children, so going backwards, a child's tip is known before its parent needs it.
        let mut tips = vec![(self.root(), self.root()); self.tree.slab_len()];
        for id in self.tree.subtree(self.root).into_iter().rev() {
            let node = self.tree.at(id);
            let best = node.heaviest.map_or(node.key, |child| tips[child.index()].0);
            let deepest = node.deepest.map_or(node.key, |child| tips[child.index()].1);
            tips[id.index()] = (best, deepest);
        }

        self.tree.ids().map(move |id| {
            let (best, deepest) = tips[id.index()];
            (self.tree.at(id).key, self.status(id, best, deepest))
        })
    }

    /// The newest vote of every voter, and the stake that counts for it: none once its block is gone.
    pub fn latest_votes(&self) -> impl Iterator<Item = (&Pubkey, BlockKey, u64)> + '_ {
        self.voters.iter().map(|(key, voter)| (key, voter.block, voter.stake))
    }

    /// Adds a frozen block as a child of `parent`. Returns `false` and changes nothing if the block is known or its
    /// parent is unknown.
    pub fn add(&mut self, key: BlockKey, parent: BlockKey) -> bool {
        let Some(parent) = self.tree.find(&parent) else {
            return false;
        };
        if self.tree.find(&key).is_some() {
            return false;
        }
        self.tree.insert(key, parent);
        true
    }

    /// Moves voters to their newest votes. A vote counts if its block is in the tree and newer than the voter's last
    /// one, or for a smaller hash of the same slot. `stake_of` is called with the voter and the slot voted for; the
    /// stake that it returns is taken back when the voter moves on.
    pub fn vote(
        &mut self,
        votes: impl IntoIterator<Item = (Pubkey, BlockKey)>,
        stake_of: impl Fn(&Pubkey, Slot) -> u64,
    ) {
        for (voter, block) in votes {
            let entry = self.voters.entry(voter);
            let previous = match &entry {
                Entry::Occupied(known) => Some(known.get()),
                Entry::Vacant(_) => None,
            };
            if previous.is_some_and(|previous| !previous.is_replaced_by(block)) {
                continue;
            }
            let Some(node) = self.tree.find(&block) else {
                continue;
            };

            let (slot, _) = block;
            let new_stake = stake_of(&voter, slot);

            // Subtract the stake that the previous vote was counted with, because it may have changed with the epoch.
            if let Some(previous) = previous
                && let Some(old) = previous.node
            {
                let stake = previous.stake;
                self.tree.shift(old, stake.wrapping_neg());
            }

            self.tree.add_stake(node, new_stake);
            entry.insert_entry(Voter {
                block,
                node: Some(node),
                stake: new_stake,
            });
        }
        self.tree.propagate();
    }

    /// Counts the latest votes for a block that was removed and has been added again. [`Self::vote`] would ignore
    /// them, because they are not new.
    pub(crate) fn restore_votes(&mut self, block: BlockKey, stake_of: impl Fn(&Pubkey) -> u64) {
        let Some(node) = self.tree.find(&block) else { return };
        for (account, voter) in &mut self.voters {
            if voter.node.is_none() && voter.block == block {
                voter.stake = stake_of(account);
                voter.node = Some(node);
                self.tree.add_stake(node, voter.stake);
            }
        }
        self.tree.propagate();
    }

    pub(crate) fn check_invariants(&self) {
        self.tree.check_invariants(self.root);
        if self.voters.len() <= CHECKED_VOTERS_MAX {
            let voted = self.voters.values().map(|voter| voter.stake).fold(0, u64::wrapping_add);
            assert_eq!(
                self.tree.at(self.root).stake_subtree,
                voted,
                "tower: each voter's stake must count once"
            );
        }
    }
}
