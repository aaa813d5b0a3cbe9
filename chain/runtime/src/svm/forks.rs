//! The parent relation between blocks, which the cache of compiled programs needs.

use std::{cmp::Ordering, collections::BTreeMap};

/// The parent of each slot, for the program cache.
#[derive(Default)]
pub(crate) struct Forks {
    pub(super) parents: BTreeMap<u64, u64>,
    pub(super) root: u64,
}

impl Forks {
    /// How two blocks are ordered, ancestors first. `None` if they are on different forks.
    pub(super) fn order(&self, a: u64, b: u64) -> Option<Ordering> {
        self.descends(a.max(b), a.min(b)).then(|| a.cmp(&b))
    }

    fn descends(&self, slot: u64, from: u64) -> bool {
        let mut at = slot;
        while at > from {
            match self.parents.get(&at) {
                Some(parent) => at = *parent,
                // Everything below the root that the cache still knows is an ancestor of all blocks.
                None => return from < self.root && at <= self.root,
            }
        }
        at == from
    }
}
