//! The tree of executed blocks above the root, one per slot.

use std::cell::Cell;
use sundog_types::Slot;

/// The most blocks in the tree: an hour of 400 ms slots without a new root. Their banks take far more memory than the
/// tree. When full, the oldest leaf that is not needed is evicted; if there is none, the new block is dropped.
pub(crate) const MAX_BLOCKS: usize = 8_192;
/// A parent is usually among so many blocks before its child.
const NEAR: usize = 8;

/// A tree of blocks by slot, all of them descendants of its root.
///
/// Every decision walks along forks, and blocks mostly come in order. So they are in a sorted list, the root first.
#[derive(Clone, Debug)]
pub(crate) struct Forks<T> {
    nodes: Vec<Node<T>>,
}

/// A block in the tree, with the data that the tree's owner keeps with it.
#[derive(Clone, Debug)]
struct Node<T> {
    slot: Slot,
    /// The slot of the parent. That of the root is not in the tree.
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

    /// Where a slot is in the list, or where it would go.
    fn place(&self, slot: Slot) -> Result<usize, usize> {
        // Most questions are about the newest blocks, among which few slots are missing.
        let newest = self.nodes.len() - 1;
        let back = self.nodes[newest].slot.since(slot).ok_or(newest + 1)?.get();
        let first = newest.saturating_sub(usize::try_from(back).unwrap_or(usize::MAX));
        if self.nodes[first].slot == slot {
            return Ok(first);
        }
        self.nodes.binary_search_by_key(&slot, |node| node.slot)
    }

    /// Adds a block under a parent. Callers check first that the parent is known and older, and that the slot is free.
    pub(crate) fn insert(&mut self, slot: Slot, parent: Slot, block: T) {
        assert!(parent < slot, "a parent is older");
        let below = self.place(parent).expect("the parent is known");
        self.nodes[below].children += 1;
        let place = self.place(slot).expect_err("one block a slot");
        self.nodes.insert(
            place,
            Node {
                slot,
                parent,
                children: 0,
                block: Box::new(block),
            },
        );
    }

    pub(crate) fn get(&self, slot: Slot) -> Option<&T> {
        self.place(slot).ok().map(|place| &*self.nodes[place].block)
    }

    pub(crate) fn get_mut(&mut self, slot: Slot) -> Option<&mut T> {
        self.place(slot).ok().map(|place| &mut *self.nodes[place].block)
    }

    pub(crate) fn contains(&self, slot: Slot) -> bool {
        self.place(slot).is_ok()
    }

    /// The parent of a block within the tree.
    pub(crate) fn parent(&self, slot: Slot) -> Option<Slot> {
        self.place(slot)
            .ok()
            .filter(|place| *place > 0)
            .map(|place| self.nodes[place].parent)
    }

    /// [`Self::parent`] for walks down a fork: it looks first just below the block that it was asked about last.
    pub(crate) fn parents(&self) -> impl Fn(Slot) -> Option<Slot> + '_ {
        let last = Cell::new(0_usize);
        move |slot| {
            let near = (last.get().saturating_sub(NEAR)..last.get()).rfind(|place| self.nodes[*place].slot == slot);
            last.set(near.or_else(|| self.place(slot).ok()).filter(|place| *place > 0)?);
            Some(self.nodes[last.get()].parent)
        }
    }

    /// The ancestors of `slot` within the tree from parent to root; none if it is unknown.
    pub(crate) fn ancestors(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        // One pass downwards is faster than a search for each parent.
        let place = self.place(slot).unwrap_or_default();
        let (mut wanted, mut older) = (self.nodes[place].parent, self.nodes[..place].iter());
        std::iter::from_fn(move || {
            let parent = older.rfind(|node| node.slot == wanted)?;
            Some(std::mem::replace(&mut wanted, parent.parent))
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
        let place = self
            .place(slot)
            .ok()
            .filter(|place| *place > 0 && self.nodes[*place].children == 0)?;
        let node = self.nodes.remove(place);
        let below = self.place(node.parent).expect("it is there as long as its children");
        let parent = &mut self.nodes[below];
        parent.children -= 1;
        Some((*node.block, (parent.children == 0).then_some(&mut *parent.block)))
    }

    /// Makes a known block the root and removes everything that does not descend from it.
    pub(crate) fn set_root(&mut self, root: Slot) {
        assert!(self.contains(root), "the root is known");
        let mut kept = Vec::with_capacity(self.nodes.len());
        self.nodes.retain(|node| {
            let stays =
                node.slot == root || kept.last() == Some(&node.parent) || kept.binary_search(&node.parent).is_ok();
            kept.extend(stays.then_some(node.slot));
            stays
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
    fn blocks_are_found_in_whatever_order_they_come_and_are_asked_for() {
        let mut forks = Forks::new(s(3), 3);
        let links = (30..50)
            .map(|slot| (slot, 3))
            .chain([(90, 30), (9, 3), (91, 90), (10, 9), (60, 10)]);
        links
            .clone()
            .for_each(|(slot, parent)| forks.insert(s(slot), s(parent), slot));
        let parents = forks.parents();
        for slot in (0..100).rev().chain([60, 10, 9, 3, 91, 90, 30]) {
            let parent = links.clone().find(|link| link.0 == slot).map(|link| s(link.1));
            assert_eq!(
                (forks.parent(s(slot)), parents(s(slot))),
                (parent, parent),
                "slot {slot}"
            );
            assert_eq!(
                forks.get(s(slot)),
                Some(&slot).filter(|_| parent.is_some() || slot == 3)
            );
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
