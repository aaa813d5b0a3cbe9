//! The tree behind fork choice: blocks in a slab, linked by index, with the stake on each subtree.
//!
//! A node stores its heaviest valid child and its deepest child, but no tip. A change of stake therefore propagates
//! only as far as it changes a sum:
//!
//! ```text
//!            o           A vote moves from A to B. Its stake is subtracted from A upward
//!            |           and added from B upward. The two changes cancel out at X, so
//!            X           the rest of the tree is not visited.
//!          /   \
//!    -10  o     o  +10
//!         |     |
//!    -10  A     B  +10
//! ```
//!
//! A block is *invalid* while it or one of its ancestors is a duplicate that is not duplicate-confirmed.

use super::BlockKey;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::mem::take;
use sundog_types::Slot;

/// Invariant checks look at this many blocks below the newest one, where nearly all votes move.
const CHECKED_BLOCKS: usize = 3;

/// An index into the slab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id(u32);

impl Id {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

/// A block, its links and its stake.
#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    pub(super) key: BlockKey,
    pub(super) parent: Option<Id>,
    first_child: Option<Id>,
    next_sibling: Option<Id>,
    /// The valid child with the most stake on its subtree.
    pub(super) heaviest: Option<Id>,
    /// The child with the longest chain.
    pub(super) deepest: Option<Id>,
    /// The stake of the voters whose latest vote is for this block.
    pub(super) stake_at: u64,
    /// The stake of the voters whose latest vote is for this block or a descendant.
    pub(super) stake_subtree: u64,
    /// A change of stake that is not in `stake_subtree` yet. A loss is a wrapped negative number.
    pending: u64,
    /// The distance in blocks from the first root that the tree had. It is only used in comparisons.
    depth: u32,
    /// The number of blocks on the longest chain from here, including this one.
    pub(super) height: u32,
    /// The latest unconfirmed duplicate among this block and its ancestors.
    pub(super) latest_invalid_ancestor: Option<Slot>,
    /// Whether this block or a descendant is duplicate-confirmed.
    pub(super) is_duplicate_confirmed: bool,
    /// Whether [`Tree::propagate`] has yet to visit it.
    is_queued: bool,
    /// Whether `heaviest` and `deepest` may be outdated.
    needs_selection: bool,
}

/// The order in which children compete to be the heaviest. The smaller key wins a tie.
type Weight = (u64, Reverse<BlockKey>);
/// The order in which children compete to be the deepest: by height, and then as for [`Weight`].
type DepthRank = (u32, u64, Reverse<BlockKey>);

impl Node {
    fn is_invalid(&self) -> bool {
        self.latest_invalid_ancestor.is_some()
    }

    fn weight(&self) -> Weight {
        (self.stake_subtree, Reverse(self.key))
    }

    fn depth_rank(&self) -> DepthRank {
        (self.height, self.stake_subtree, Reverse(self.key))
    }
}

/// A slab of blocks, with an index by key.
#[derive(Clone, Debug, Default)]
pub(super) struct Tree {
    nodes: Vec<Node>,
    free: Vec<Id>,
    ids: BTreeMap<BlockKey, Id>,
    /// The blocks whose stake changed, with their depths. It is empty after [`Self::propagate`].
    queue: Vec<(u32, Id)>,
    /// The blocks at the depth that `propagate` is visiting. This buffer and the next are kept only to avoid
    /// allocations.
    level: Vec<Id>,
    /// The parents of those blocks.
    next_level: Vec<Id>,
}

impl Tree {
    pub(super) fn new(root: BlockKey) -> (Self, Id) {
        let mut this = Self::default();
        let id = this.allocate(root, None);
        (this, id)
    }

    /// Stores a new leaf, and links it as its parent's first child.
    fn allocate(&mut self, key: BlockKey, parent: Option<Id>) -> Id {
        let mut node = Node {
            key,
            parent,
            height: 1,
            is_duplicate_confirmed: parent.is_none(),
            ..Node::default()
        };
        if let Some(parent) = parent {
            let parent = self.at(parent);
            node.next_sibling = parent.first_child;
            node.depth = parent.depth + 1;
            node.latest_invalid_ancestor = parent.latest_invalid_ancestor;
        }

        let id = match self.free.pop() {
            Some(id) => {
                self.nodes[id.index()] = node;
                id
            }
            None => {
                self.nodes.push(node);
                Id(u32::try_from(self.nodes.len() - 1).expect("fewer blocks than 2^32"))
            }
        };

        self.ids.insert(key, id);
        if let Some(parent) = parent {
            self.at_mut(parent).first_child = Some(id);
        }
        id
    }

    pub(super) fn at(&self, id: Id) -> &Node {
        &self.nodes[id.index()]
    }

    pub(super) fn at_mut(&mut self, id: Id) -> &mut Node {
        &mut self.nodes[id.index()]
    }

    pub(super) fn find(&self, key: &BlockKey) -> Option<Id> {
        self.ids.get(key).copied()
    }

    pub(super) fn len(&self) -> usize {
        self.ids.len()
    }

    /// The length of the slab: every [`Id::index`] is smaller.
    pub(super) fn slab_len(&self) -> usize {
        self.nodes.len()
    }

    /// Every block, in order of the keys.
    pub(super) fn ids(&self) -> impl Iterator<Item = Id> + '_ {
        self.ids.values().copied()
    }

    fn children(&self, id: Id) -> impl Iterator<Item = Id> + '_ {
        std::iter::successors(self.at(id).first_child, |&child| self.at(child).next_sibling)
    }

    /// The block and its descendants, parents before children.
    pub(super) fn subtree(&self, id: Id) -> Vec<Id> {
        let mut all = vec![id];
        let mut next = 0;
        while let Some(&id) = all.get(next) {
            all.extend(self.children(id));
            next += 1;
        }
        all
    }

    /// The block and its ancestors, up to the root.
    pub(super) fn path_to_root(&self, id: Id) -> impl Iterator<Item = Id> + '_ {
        std::iter::successors(Some(id), |&id| self.at(id).parent)
    }

    /// The block at which following `next` ends.
    pub(super) fn tip(&self, id: Id, next: impl Fn(&Node) -> Option<Id>) -> BlockKey {
        let tip = std::iter::successors(Some(id), |&id| next(self.at(id))).last();
        self.at(tip.unwrap_or(id)).key
    }

    /// Adds a block under a parent.
    pub(super) fn insert(&mut self, key: BlockKey, parent: Id) {
        let id = self.allocate(key, Some(parent));

        // The new block has no stake, so it can only win a tie, or replace an invalid sibling. Every child of an
        // invalid block is invalid, so there the newest always wins, but the walk from the root never gets that far.
        let is_heaviest = match self.at(parent).heaviest {
            Some(rival) => {
                let rival = self.at(rival);
                rival.is_invalid() || rival.weight() < (0, Reverse(key))
            }
            None => true,
        };
        if is_heaviest {
            self.at_mut(parent).heaviest = Some(id);
        }

        self.raise_heights(id);
    }

    /// Updates the height and the deepest child of a new leaf's ancestors, as far up as they change.
    fn raise_heights(&mut self, leaf: Id) {
        let mut child = leaf;
        while let Some(parent) = self.at(child).parent {
            if let Some(rival) = self.at(parent).deepest
                && rival != child
                && self.at(rival).depth_rank() > self.at(child).depth_rank()
            {
                return;
            }

            let child_height = self.at(child).height;
            let parent_node = self.at_mut(parent);
            parent_node.deepest = Some(child);
            if parent_node.height > child_height {
                return;
            }
            parent_node.height = child_height + 1;
            child = parent;
        }
    }

    /// Removes a leaf and the stake on it. Returns `false` for the root, and for a block with children.
    pub(super) fn remove_leaf(&mut self, id: Id) -> bool {
        let leaf = self.at(id);
        let Some(parent) = leaf.parent else { return false };
        if leaf.first_child.is_some() {
            return false;
        }
        let key = leaf.key;
        let stake = leaf.stake_subtree;
        let next_sibling = leaf.next_sibling;

        let previous_sibling = self
            .children(parent)
            .find(|&child| self.at(child).next_sibling == Some(id));
        match previous_sibling {
            Some(previous) => self.at_mut(previous).next_sibling = next_sibling,
            None => self.at_mut(parent).first_child = next_sibling,
        }
        self.ids.remove(&key);
        self.free.push(id);

        self.lower_heights(parent);
        self.queue_change(parent, stake.wrapping_neg());
        self.propagate();
        true
    }

    /// Updates the best children and the height of a block that lost a child, and of its ancestors while they change.
    fn lower_heights(&mut self, first: Id) {
        let mut next = Some(first);
        while let Some(id) = next {
            self.select_best_children(id);
            let height = self.at(id).deepest.map_or(1, |child| self.at(child).height + 1);
            if height == self.at(id).height {
                break;
            }
            self.at_mut(id).height = height;
            next = self.at(id).parent;
        }
    }

    /// Makes a block the root, and removes every block that does not descend from it.
    pub(super) fn set_root(&mut self, root: Id) {
        let mut is_kept = vec![false; self.nodes.len()];
        for id in self.subtree(root) {
            is_kept[id.index()] = true;
        }
        self.ids.retain(|_, id| {
            if !is_kept[id.index()] {
                self.free.push(*id);
            }
            is_kept[id.index()]
        });

        let node = self.at_mut(root);
        node.parent = None;
        node.next_sibling = None;
    }

    /// Recomputes a block's heaviest and deepest child from all its children.
    pub(super) fn select_best_children(&mut self, id: Id) {
        let heaviest = self
            .children(id)
            .filter(|&child| !self.at(child).is_invalid())
            .max_by_key(|&child| self.at(child).weight());
        let deepest = self.children(id).max_by_key(|&child| self.at(child).depth_rank());

        let node = self.at_mut(id);
        node.heaviest = heaviest;
        node.deepest = deepest;
    }

    /// Counts a vote's stake for a block. [`Self::propagate`] must follow.
    pub(super) fn add_stake(&mut self, id: Id, stake: u64) {
        self.shift(id, stake);
    }

    /// Undoes [`Self::add_stake`]. [`Self::propagate`] must follow.
    pub(super) fn remove_stake(&mut self, id: Id, stake: u64) {
        self.shift(id, stake.wrapping_neg());
    }

    /// Adds `change` to the stake that voted for exactly this block. A loss is a wrapped negative number.
    /// [`Self::propagate`] must follow.
    pub(super) fn shift(&mut self, id: Id, change: u64) {
        let node = self.at_mut(id);
        node.stake_at = node.stake_at.wrapping_add(change);
        self.queue_change(id, change);
    }

    /// Queues a change to the subtree stake of a block and its ancestors. [`Self::propagate`] must follow.
    fn queue_change(&mut self, id: Id, change: u64) {
        let node = &mut self.nodes[id.index()];
        node.pending = node.pending.wrapping_add(change);
        if !node.is_queued {
            node.is_queued = true;
            self.queue.push((node.depth, id));
        }
    }

    /// Makes the invalid ancestors of a block choose their best children again, although no stake has moved.
    pub(super) fn reselect_invalid_ancestors(&mut self, id: Id) {
        // A change of zero travels up only as far as the parents are invalid: see `apply_pending`.
        self.queue_change(id, 0);
        self.propagate();
    }

    /// Propagates the queued changes toward the root.
    ///
    /// It goes level by level from the deepest, so a block is visited once, after the changes of all its children have
    /// been added up.
    pub(super) fn propagate(&mut self) {
        let mut queue = take(&mut self.queue);
        let mut level = take(&mut self.level);
        let mut next_level = take(&mut self.next_level);

        // When the changes cancel out, the inner loop ends, and the outer one jumps to the next queued depth.
        queue.sort_unstable();
        while let Some(&(mut depth, _)) = queue.last() {
            loop {
                while let Some((_, id)) = queue.pop_if(|(queued_depth, _)| *queued_depth == depth) {
                    level.push(id);
                }
                if level.is_empty() {
                    break;
                }

                for id in level.drain(..) {
                    if let Some(parent) = self.apply_pending(id) {
                        next_level.push(parent);
                    }
                }
                std::mem::swap(&mut level, &mut next_level);
                // This wraps only past the first root, where no block is left to visit.
                depth = depth.wrapping_sub(1);
            }
        }

        self.queue = queue;
        self.level = level;
        self.next_level = next_level;
    }

    /// Applies the pending stake of a block whose children have none, and adds it to the parent's. Returns the parent
    /// if it needs a visit and is not queued yet.
    fn apply_pending(&mut self, id: Id) -> Option<Id> {
        let node = self.at_mut(id);
        node.is_queued = false;
        let change = take(&mut node.pending);
        let stake_before = node.stake_subtree;
        node.stake_subtree = stake_before.wrapping_add(change);
        let has_grown = node.stake_subtree > stake_before;
        if take(&mut node.needs_selection) {
            self.select_best_children(id);
        }

        let parent = self.at(id).parent?;
        if self.at(parent).is_invalid() {
            // Any update below an invalid block replaces the heaviest child that `insert` set there.
            self.at_mut(parent).needs_selection = true;
        } else if change != 0 {
            self.on_child_stake_changed(parent, id, has_grown);
        } else {
            return None;
        }

        let parent_node = self.at_mut(parent);
        parent_node.pending = parent_node.pending.wrapping_add(change);
        if parent_node.is_queued {
            return None;
        }
        parent_node.is_queued = true;
        Some(parent)
    }

    /// Updates the parent's heaviest and deepest child after the stake of its child `id` changed.
    fn on_child_stake_changed(&mut self, parent: Id, id: Id, has_grown: bool) {
        let parent_node = self.at(parent);

        // If the best child lost stake, any sibling may have overtaken it. A loss of another child changes nothing.
        if !has_grown {
            if parent_node.heaviest == Some(id) || parent_node.deepest == Some(id) {
                self.at_mut(parent).needs_selection = true;
            }
            return;
        }

        // A child that gained stake only has to beat the current best.
        let child = self.at(id);
        let beats_weight = |rival: Id| self.at(rival).weight() < child.weight();
        let beats_depth = |rival: Id| self.at(rival).depth_rank() < child.depth_rank();
        let is_heavier = !child.is_invalid() && parent_node.heaviest.is_none_or(beats_weight);
        let is_deeper = parent_node.deepest.is_none_or(beats_depth);

        let parent_node = self.at_mut(parent);
        if is_heavier {
            parent_node.heaviest = Some(id);
        }
        if is_deeper {
            parent_node.deepest = Some(id);
        }
    }

    /// Checks the root, the newest block and its nearest ancestors.
    pub(super) fn check_invariants(&self, root: Id) {
        assert!(
            self.queue.is_empty(),
            "tower: every change of stake must be carried to the root"
        );
        assert_eq!(
            self.ids.len() + self.free.len(),
            self.nodes.len(),
            "tower: a slab entry is used or free"
        );

        self.check_block(root);
        let (_, newest) = self.ids.last_key_value().expect("there is always a root");
        for id in self.path_to_root(*newest).take(1 + CHECKED_BLOCKS) {
            self.check_block(id);
        }
    }

    fn check_block(&self, id: Id) {
        let block = self.at(id);
        let mut stake = block.stake_at;
        let mut height = 1;
        for child_id in self.children(id) {
            let child = self.at(child_id);
            stake = stake.wrapping_add(child.stake_subtree);
            height = height.max(child.height + 1);
            if !child.is_invalid() && block.heaviest != Some(child_id) {
                let is_lighter = block
                    .heaviest
                    .is_some_and(|heaviest| child.weight() < self.at(heaviest).weight());
                assert!(is_lighter, "tower: slot {} must follow its heaviest child", block.key.0);
            }
        }

        assert_eq!(
            block.stake_subtree, stake,
            "tower: the weight of slot {} must be its subtree's",
            block.key.0
        );
        assert_eq!(
            block.height, height,
            "tower: the height of slot {} must be its longest chain's",
            block.key.0
        );
    }
}
