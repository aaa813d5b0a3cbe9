//! The tree of executed blocks above the root, one per slot.

use std::collections::{BTreeMap, BTreeSet};
use sundog_types::Slot;

/// The most blocks in the tree: an hour of 400 ms slots without a new root. Their banks take far more memory than the
/// tree. When full, the oldest leaf that is not needed is evicted; if there is none, the new block is dropped.
pub(crate) const MAX_BLOCKS: usize = 8_192;

/// A tree of blocks by slot, all of them descendants of its root.
#[derive(Clone, Debug)]
pub(crate) struct Forks<T> {
    root: Slot,
    nodes: BTreeMap<Slot, Node<T>>,
}

/// A block in the tree, with the data that the tree's owner keeps with it.
#[derive(Clone, Debug)]
struct Node<T> {
    /// The slot of the parent. That of the root is not in the tree.
    parent: Slot,
    /// How many blocks are built on it.
    children: usize,
    block: T,
}

impl<T> Forks<T> {
    /// A tree of one block.
    pub(crate) fn new(root: Slot, block: T) -> Self {
        Self { root, nodes: BTreeMap::from([(root, Node { parent: root, children: 0, block })]) }
    }

    pub(crate) fn root(&self) -> Slot {
        self.root
    }

    /// The slots of all blocks, ascending.
    pub(crate) fn slots(&self) -> impl DoubleEndedIterator<Item = Slot> + '_ {
        self.nodes.keys().copied()
    }

    /// How many blocks there are, the root included.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Adds a block under a parent. Callers check first that the parent is known and older, and that the slot is free.
    pub(crate) fn insert(&mut self, slot: Slot, parent: Slot, block: T) {
        assert!(parent < slot, "a parent is older");
        self.nodes.get_mut(&parent).expect("the parent is known").children += 1;
        assert!(self.nodes.insert(slot, Node { parent, children: 0, block }).is_none(), "one block a slot");
    }

    pub(crate) fn get(&self, slot: Slot) -> Option<&T> {
        self.nodes.get(&slot).map(|node| &node.block)
    }

    pub(crate) fn get_mut(&mut self, slot: Slot) -> Option<&mut T> {
        self.nodes.get_mut(&slot).map(|node| &mut node.block)
    }

    pub(crate) fn contains(&self, slot: Slot) -> bool {
        self.nodes.contains_key(&slot)
    }

    /// The parent of a block within the tree.
    pub(crate) fn parent(&self, slot: Slot) -> Option<Slot> {
        self.nodes.get(&slot).filter(|_| slot != self.root).map(|node| node.parent)
    }

    /// The ancestors of `slot` within the tree from parent to root; none if it is unknown.
    pub(crate) fn ancestors(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        // One pass downwards is faster than a search for each parent.
        let mut wanted = self.parent(slot);
        self.nodes
            .range(..=wanted.unwrap_or_default())
            .rev()
            .filter_map(move |(slot, node)| if Some(*slot) == wanted { wanted.replace(node.parent) } else { None })
    }

    /// Whether `old` is a strict ancestor of `new` within the tree.
    pub(crate) fn is_ancestor(&self, old: Slot, new: Slot) -> bool {
        old < new && self.ancestors(new).take_while(|&slot| slot >= old).any(|slot| slot == old)
    }

    /// Blocks that nothing is built on, ascending.
    pub(crate) fn leaves(&self) -> impl Iterator<Item = (Slot, &T)> + '_ {
        self.nodes.iter().filter(|(_, node)| node.children == 0).map(|(&slot, node)| (slot, &node.block))
    }

    /// Removes a leaf that is not the root. Returns it, and its parent if that is a leaf now.
    pub(crate) fn remove_leaf(&mut self, slot: Slot) -> Option<(T, Option<&mut T>)> {
        let is_leaf = |node: &&Node<T>| node.children == 0;
        self.nodes.get(&slot).filter(is_leaf).filter(|_| slot != self.root)?;
        let node = self.nodes.remove(&slot)?;
        let parent = self.nodes.get_mut(&node.parent).expect("it is there as long as its children");
        parent.children -= 1;
        Some((node.block, (parent.children == 0).then_some(&mut parent.block)))
    }

    /// Makes a known block the root and removes everything that does not descend from it.
    pub(crate) fn set_root(&mut self, root: Slot) {
        assert!(self.contains(root), "the root is known");
        let mut kept = BTreeSet::from([root]);
        self.nodes.retain(|slot, node| *slot == root || (kept.contains(&node.parent) && kept.insert(*slot)));
        self.root = root;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn s(slot: u64) -> Slot {
        Slot::new(slot)
    }

    /// 0 - 1 - 2 - 4, and 3 on 1.
    fn tree() -> Forks<()> {
        let mut forks = Forks::new(s(0), ());
        for (slot, parent) in [(1, 0), (2, 1), (3, 1), (4, 2)] {
            forks.insert(s(slot), s(parent), ());
        }
        forks
    }

    #[test]
    fn ancestors_go_from_parent_to_root() {
        assert_eq!(tree().ancestors(s(4)).collect::<Vec<_>>(), [s(2), s(1), s(0)]);
        assert_eq!(tree().ancestors(s(9)).count(), 0);
        assert!(tree().is_ancestor(s(1), s(3)) && !tree().is_ancestor(s(2), s(3)));
        assert!(!tree().is_ancestor(s(3), s(3)));
    }

    #[test]
    fn a_new_root_forgets_the_other_forks() {
        let mut forks = tree();
        forks.set_root(s(2));
        assert_eq!(forks.slots().collect::<Vec<_>>(), [s(2), s(4)]);
        assert_eq!(forks.ancestors(s(4)).collect::<Vec<_>>(), [s(2)]);
    }

    #[test]
    fn only_leaves_can_be_removed() {
        let mut forks = tree();
        assert!(forks.remove_leaf(s(2)).is_none() && forks.remove_leaf(s(0)).is_none());
        assert!(forks.remove_leaf(s(4)).is_some());
        assert_eq!(forks.leaves().map(|(slot, ())| slot).collect::<Vec<_>>(), [s(2), s(3)]);
    }
}
