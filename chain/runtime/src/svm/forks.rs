//! The parent relation between blocks, which the cache of compiled programs needs.

use solana_program_runtime::loaded_programs::{BlockRelation, ForkGraph};
use std::collections::BTreeMap;

/// The parent of each slot, for the program cache.
#[derive(Default)]
pub(crate) struct Forks {
    pub(super) parents: BTreeMap<u64, u64>,
    pub(super) root: u64,
}

impl ForkGraph for Forks {
    fn relationship(&self, a: u64, b: u64) -> BlockRelation {
        match a.cmp(&b) {
            std::cmp::Ordering::Equal => BlockRelation::Equal,
            std::cmp::Ordering::Less if self.descends(b, a) => BlockRelation::Ancestor,
            std::cmp::Ordering::Greater if self.descends(a, b) => BlockRelation::Descendant,
            _ => BlockRelation::Unrelated,
        }
    }
}

impl Forks {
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
