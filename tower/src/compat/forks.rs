//! A tree of blocks by slot.

use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Slot, compact::CompactCollect};

/// The most blocks that consensus tracks. A caller of [`Forks::insert`] enforces its own limit.
pub const MAX_BLOCKS: usize = crate::fork_tree::MAX_BLOCKS;

/// A block and its links.
#[derive(Clone, Debug)]
pub struct Node<T> {
    pub parent: Slot,
    pub children: BTreeSet<Slot>,
    pub block: T,
}

/// A root and its descendants, with one block for each slot.
#[derive(Clone, Debug)]
pub struct Forks<T> {
    root: Slot,
    nodes: BTreeMap<Slot, Node<T>>,
}

impl<T> Forks<T> {
    /// A tree with only its root.
    pub fn new(root: Slot, block: T) -> Self {
        let node = Node { parent: root, children: BTreeSet::new(), block };
        Self { root, nodes: [(root, node)].into_iter().collect_map() }
    }
    /// The root's slot.
    pub fn root(&self) -> Slot {
        self.root
    }
    /// The highest slot.
    pub fn highest(&self) -> Slot {
        self.nodes.last_key_value().map_or(self.root, |(slot, _)| *slot)
    }
    /// The number of blocks, including the root.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }
    /// Always false, because the root stays.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }
    /// Adds a block. Panics unless the slot is new and the parent is an older, known block.
    pub fn insert(&mut self, slot: Slot, parent: Slot, block: T) {
        assert!(parent < slot, "a parent is older");
        self.nodes.get_mut(&parent).expect("the parent is known").children.insert(slot);
        let node = Node { parent, children: BTreeSet::new(), block };
        assert!(self.nodes.insert(slot, node).is_none(), "one block a slot");
    }
    /// The block of a slot.
    pub fn get(&self, slot: Slot) -> Option<&T> {
        self.nodes.get(&slot).map(|node| &node.block)
    }
    /// The block of a slot, to change.
    pub fn get_mut(&mut self, slot: Slot) -> Option<&mut T> {
        self.nodes.get_mut(&slot).map(|node| &mut node.block)
    }
    /// Whether a slot has a block.
    pub fn contains(&self, slot: Slot) -> bool {
        self.nodes.contains_key(&slot)
    }
    /// The ancestors of a slot, from its parent to the root.
    pub fn ancestors(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        let above = |slot: Slot| {
            let node = self.nodes.get(&slot)?;
            (slot != self.root).then_some(node.parent)
        };
        std::iter::successors(above(slot), move |&slot| above(slot))
    }
    /// Whether `new` descends from `old`.
    pub fn is_ancestor(&self, old: Slot, new: Slot) -> bool {
        old < new && self.ancestors(new).take_while(|&slot| slot >= old).any(|slot| slot == old)
    }
    /// Whether a slot has a block without children.
    pub fn is_leaf(&self, slot: Slot) -> bool {
        self.nodes.get(&slot).is_some_and(|node| node.children.is_empty())
    }
    /// The blocks without children.
    pub fn leaves(&self) -> impl Iterator<Item = (Slot, &T)> + '_ {
        self.nodes.iter().filter(|(_, n)| n.children.is_empty()).map(|(&slot, n)| (slot, &n.block))
    }
    /// All blocks, in slot order.
    pub fn iter(&self) -> impl Iterator<Item = (Slot, &Node<T>)> + '_ {
        self.nodes.iter().map(|(&slot, node)| (slot, node))
    }
    /// Removes a block without children, unless it is the root.
    pub fn remove_leaf(&mut self, slot: Slot) -> Option<T> {
        let node = self.nodes.get(&slot)?;
        if slot == self.root || !node.children.is_empty() {
            return None;
        }
        let node = self.nodes.remove(&slot)?;
        if let Some(parent) = self.nodes.get_mut(&node.parent) {
            parent.children.remove(&slot);
        }
        Some(node.block)
    }
    /// Moves the root, and drops the blocks that do not descend from it.
    pub fn set_root(&mut self, root: Slot) {
        assert!(self.contains(root), "the root is known");
        let mut kept = BTreeMap::new();
        let mut open = vec![root];
        while let Some(slot) = open.pop() {
            let node = self.nodes.remove(&slot).expect("children are known");
            open.extend(&node.children);
            kept.insert(slot, node);
        }
        kept.get_mut(&root).expect("kept").parent = root;
        self.root = root;
        self.nodes = kept;
    }
}
