//! The tree of replayed blocks above the root, one per slot.

use std::cell::Cell;
use sundog_types::Slot;

/// The most blocks in the tree: an hour of 400 ms slots without a new root. Their banks take far more memory than the
/// tree. When full, the oldest leaf that is not needed is evicted; if there is none, the new block is dropped.
pub(crate) const MAX_BLOCKS: usize = 8_192;
/// How many entries before a block [`Forks::parents`] scans for its parent. The parent is usually that close.
const PARENT_SCAN_LEN: usize = 8;

/// A tree of blocks by slot, all of them descendants of its root.
///
/// Every decision walks along forks, and blocks mostly arrive in order, so they are kept in a list sorted by slot.
#[derive(Clone, Debug)]
pub(crate) struct Forks<T> {
    nodes: Vec<Node<T>>,
}

/// A block in the tree, with the data that the tree's owner keeps with it.
#[derive(Clone, Debug)]
struct Node<T> {
    slot: Slot,
    /// The parent's slot. The root's parent is not in the tree.
    parent: Slot,
    /// How many blocks are built on it.
    children: usize,
    block: Box<T>,
}

impl<T> Forks<T> {
    /// A tree of one block.
    pub(crate) fn new(root: Slot, block: T) -> Self {
        Self {
            nodes: vec![Node {
                slot: root,
                parent: root,
                children: 0,
                block: Box::new(block),
            }],
        }
    }

    pub(crate) fn root(&self) -> Slot {
        self.nodes[0].slot
    }

    /// The slots of all blocks, ascending.
    pub(crate) fn slots(&self) -> impl DoubleEndedIterator<Item = Slot> + '_ {
        self.nodes.iter().map(|node| node.slot)
    }

    /// How many blocks there are, the root included.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// The index of a slot in the list, or else the index to insert it at.
    fn search(&self, slot: Slot) -> Result<usize, usize> {
        let newest = self.nodes.len() - 1;
        let Some(distance) = self.nodes[newest].slot.since(slot) else {
            return Err(newest + 1);
        };

        // Most lookups are for recent blocks. If no slot was skipped since, the distance in slots gives the index.
        let guess = newest.saturating_sub(usize::try_from(distance.get()).unwrap_or(usize::MAX));
        if self.nodes[guess].slot == slot {
            return Ok(guess);
        }
        self.nodes.binary_search_by_key(&slot, |node| node.slot)
    }

    /// Adds a block under a parent. Callers check first that the parent is known and older, and that the slot is free.
    pub(crate) fn insert(&mut self, slot: Slot, parent: Slot, block: T) {
        assert!(parent < slot, "a parent is older");
        let parent_index = self.search(parent).expect("the parent is known");
        self.nodes[parent_index].children += 1;

        let index = self.search(slot).expect_err("one block a slot");
        self.nodes.insert(
            index,
            Node {
                slot,
                parent,
                children: 0,
                block: Box::new(block),
            },
        );
    }

    pub(crate) fn get(&self, slot: Slot) -> Option<&T> {
        let index = self.search(slot).ok()?;
        Some(&self.nodes[index].block)
    }

    pub(crate) fn get_mut(&mut self, slot: Slot) -> Option<&mut T> {
        let index = self.search(slot).ok()?;
        Some(&mut self.nodes[index].block)
    }

    pub(crate) fn contains(&self, slot: Slot) -> bool {
        self.search(slot).is_ok()
    }

    /// The parent of a block within the tree.
    pub(crate) fn parent(&self, slot: Slot) -> Option<Slot> {
        let index = self.search(slot).ok()?;
        if index == 0 {
            return None;
        }
        Some(self.nodes[index].parent)
    }

    /// A faster [`Self::parent`] for walking down a fork. It looks just before its previous result first.
    pub(crate) fn parents(&self) -> impl Fn(Slot) -> Option<Slot> + '_ {
        let last_index = Cell::new(0_usize);
        move |slot| {
            let mut nearby = last_index.get().saturating_sub(PARENT_SCAN_LEN)..last_index.get();
            let index = match nearby.rfind(|index| self.nodes[*index].slot == slot) {
                Some(index) => index,
                None => self.search(slot).ok()?,
            };
            if index == 0 {
                return None;
            }

            last_index.set(index);
            Some(self.nodes[index].parent)
        }
    }

    /// The ancestors of `slot` within the tree, from its parent to the root. An unknown slot has none.
    pub(crate) fn ancestors(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        // One backward pass is faster than a search for each parent. For an unknown slot, index 0 leaves it empty.
        let index = self.search(slot).unwrap_or_default();
        let mut next_ancestor = self.nodes[index].parent;
        let mut older = self.nodes[..index].iter();
        std::iter::from_fn(move || {
            let ancestor = older.rfind(|node| node.slot == next_ancestor)?;
            next_ancestor = ancestor.parent;
            Some(ancestor.slot)
        })
    }

    /// Whether `old` is a strict ancestor of `new` within the tree.
    pub(crate) fn is_ancestor(&self, old: Slot, new: Slot) -> bool {
        old < new && self.ancestors(new).find(|slot| *slot <= old) == Some(old)
    }

    /// Whether `slot` is `tip` or one of its ancestors.
    pub(crate) fn is_on_fork(&self, slot: Slot, tip: Slot) -> bool {
        slot == tip || self.is_ancestor(slot, tip)
    }

    /// Blocks that nothing is built on, ascending.
    pub(crate) fn leaves(&self) -> impl Iterator<Item = (Slot, &T)> + '_ {
        self.nodes
            .iter()
            .filter(|node| node.children == 0)
            .map(|node| (node.slot, &*node.block))
    }

    /// Removes a leaf that is not the root. Returns it, and its parent if that is a leaf now.
    pub(crate) fn remove_leaf(&mut self, slot: Slot) -> Option<(T, Option<&mut T>)> {
        let index = self.search(slot).ok()?;
        if index == 0 || self.nodes[index].children > 0 {
            return None;
        }
        let node = self.nodes.remove(index);

        let parent_index = self.search(node.parent).expect("it is there as long as its children");
        let parent = &mut self.nodes[parent_index];
        parent.children -= 1;
        let new_leaf = if parent.children == 0 {
            Some(&mut *parent.block)
        } else {
            None
        };
        Some((*node.block, new_leaf))
    }

    /// Makes a known block the root and removes everything that does not descend from it.
    pub(crate) fn set_root(&mut self, root: Slot) {
        assert!(self.contains(root), "the root is known");

        // Parents come before their children, so one pass finds every descendant, and `kept` stays sorted.
        let mut kept = Vec::with_capacity(self.nodes.len());
        self.nodes.retain(|node| {
            let is_kept =
                node.slot == root || kept.last() == Some(&node.parent) || kept.binary_search(&node.parent).is_ok();
            if is_kept {
                kept.push(node.slot);
            }
            is_kept
        });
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
    fn lookups_work_for_any_order_of_insertion_and_access() {
        let mut forks = Forks::new(s(3), 3);
        let links = (30..50)
            .map(|slot| (slot, 3))
            .chain([(90, 30), (9, 3), (91, 90), (10, 9), (60, 10)]);
        for (slot, parent) in links.clone() {
            forks.insert(s(slot), s(parent), slot);
        }

        let parents = forks.parents();
        for slot in (0..100).rev().chain([60, 10, 9, 3, 91, 90, 30]) {
            let parent = links.clone().find(|link| link.0 == slot).map(|link| s(link.1));
            assert_eq!(
                (forks.parent(s(slot)), parents(s(slot))),
                (parent, parent),
                "slot {slot}"
            );
            let is_in_tree = parent.is_some() || slot == 3;
            let expected = if is_in_tree { Some(&slot) } else { None };
            assert_eq!(forks.get(s(slot)), expected);
        }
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
