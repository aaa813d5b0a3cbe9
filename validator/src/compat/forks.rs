//! A tree of frozen banks. A node now keeps them in its `Slots`.

use std::collections::{BTreeMap, BTreeSet};
use sundog_node::Frozen;
use sundog_types::Slot;

/// The most banks in a tree. It refuses more.
pub const FROZEN_MAX: usize = 8_192;

const FROZEN_RESERVE: usize = 1_024;

/// The root bank and its frozen descendants.
pub struct Forks {
    root: Slot,
    frozen: BTreeMap<Slot, Frozen>,
}

impl Forks {
    /// A tree with only its root.
    pub fn new(root: Frozen) -> Self {
        let slot = root.bank.slot();
        Self { root: slot, frozen: BTreeMap::from([(slot, root)]) }
    }
    /// Whether only the reserve is left.
    pub fn is_nearly_full(&self) -> bool {
        self.frozen.len() + FROZEN_RESERVE >= FROZEN_MAX
    }
    /// The root's slot.
    pub const fn root(&self) -> Slot {
        self.root
    }
    /// The highest frozen slot.
    pub fn highest(&self) -> Slot {
        self.frozen.last_key_value().map_or(self.root, |(slot, _)| *slot)
    }
    /// The bank of a slot.
    pub fn get(&self, slot: Slot) -> Option<&Frozen> {
        self.frozen.get(&slot)
    }
    /// The bank of a slot, to change.
    pub fn get_mut(&mut self, slot: Slot) -> Option<&mut Frozen> {
        self.frozen.get_mut(&slot)
    }
    /// Adds a bank, unless the tree is full or lacks its parent.
    pub fn insert(&mut self, frozen: Frozen) -> bool {
        let slot = frozen.bank.slot();
        if slot <= self.root || self.frozen.len() >= FROZEN_MAX || !self.frozen.contains_key(&frozen.bank.parent_slot())
        {
            return false;
        }
        self.frozen.insert(slot, frozen);
        true
    }
    /// The slots after the root that lead to `slot`, in order.
    pub fn chain_to(&self, slot: Slot) -> Vec<Slot> {
        let mut chain = Vec::new();
        let mut at = slot;
        while at > self.root {
            let Some(frozen) = self.frozen.get(&at) else { return Vec::new() };
            chain.push(at);
            at = frozen.bank.parent_slot();
        }
        if at != self.root {
            return Vec::new();
        }
        chain.reverse();
        chain
    }
    /// Whether `slot` is `ancestor` or descends from it.
    pub fn descends(&self, slot: Slot, ancestor: Slot) -> bool {
        let mut at = slot;
        while at > ancestor {
            let Some(frozen) = self.frozen.get(&at) else { return false };
            at = frozen.bank.parent_slot();
        }
        at == ancestor
    }
    /// The highest slot on the fork of `tip` that is at most `slot`.
    pub fn ancestor_not_above(&self, tip: Slot, slot: Slot) -> Option<Slot> {
        let mut at = tip;
        while at > slot {
            at = self.frozen.get(&at)?.bank.parent_slot();
        }
        self.frozen.contains_key(&at).then_some(at)
    }
    /// Moves the root, and drops the other forks. Panics if the slot is not frozen.
    pub fn set_root(&mut self, root: Slot) {
        assert!(self.frozen.contains_key(&root), "the root {root} is a frozen block");
        let keep: Vec<Slot> = self.frozen.keys().copied().filter(|slot| self.descends(*slot, root)).collect();
        self.frozen.retain(|slot, _| keep.binary_search(slot).is_ok());
        self.root = root;
    }
    /// A slot and its descendants.
    pub fn subtree(&self, slot: Slot) -> BTreeSet<Slot> {
        let mut found = BTreeSet::new();
        for (at, frozen) in self.frozen.range(slot..) {
            if *at == slot || found.contains(&frozen.bank.parent_slot()) {
                found.insert(*at);
            } else if found.is_empty() {
                break;
            }
        }
        found
    }
    /// Removes a bank other than the root.
    pub fn remove(&mut self, slot: Slot) -> Option<Frozen> {
        if slot == self.root { None } else { self.frozen.remove(&slot) }
    }
    /// All banks, in slot order.
    pub fn iter(&self) -> impl Iterator<Item = (Slot, &Frozen)> {
        self.frozen.iter().map(|(slot, frozen)| (*slot, frozen))
    }
}
