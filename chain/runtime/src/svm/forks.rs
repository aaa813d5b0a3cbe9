//! The banks that share a cache of compiled programs, and how their blocks are related.
//!
//! The cache tells versions of a program apart by their slots alone, and takes every slot up to its root for an
//! ancestor. A bank that it was pruned past would get programs that are too new, and could leave programs there that
//! the root's fork never had. So such a bank is *retired* first, and the cache is not pruned while one still uses it.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
};

/// The blocks from the cache's root on.
pub(crate) struct Forks {
    blocks: BTreeMap<u64, Block>,
    pub(super) root: u64,
    /// The node's root. The cache stays one move behind it, because readers at `finalized` still arrive for that bank.
    newest_root: u64,
    /// A root to which the cache could not be pruned. The banks in its way are retired, so their leases soon end.
    awaited: Option<u64>,
}

struct Block {
    /// `None` for the root.
    parent: Option<u64>,
    member: Weak<Member>,
}

/// A bank's right to use the shared cache.
#[derive(Default)]
pub(super) struct Member {
    is_retired: AtomicBool,
    leases: AtomicUsize,
}

/// Keeps the shared cache valid for a bank until it is dropped.
pub(super) struct Lease<'a>(&'a Member);

/// What became of a block that was offered to the forks.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Joined {
    New,
    /// It takes the slot of another version that nobody holds any more.
    Replacing,
    /// It cannot share the cache: its parent is retired, or another version of it is still held.
    Refused,
}

impl Member {
    /// `None` if the bank is retired.
    pub(super) fn lease(&self) -> Option<Lease<'_>> {
        // Retiring writes the flag and then reads the count. So at least one side sees the other.
        self.leases.fetch_add(1, SeqCst);
        let lease = Lease(self);
        (!self.is_retired.load(SeqCst)).then_some(lease)
    }

    /// Refuses new leases, and returns whether none is left.
    fn retire(&self) -> bool {
        self.is_retired.store(true, SeqCst);
        self.leases.load(SeqCst) == 0
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        self.0.leases.fetch_sub(1, SeqCst);
    }
}

impl Forks {
    pub(super) fn new(root: u64, member: &Arc<Member>) -> Self {
        let block = Block {
            parent: None,
            member: Arc::downgrade(member),
        };
        Self {
            blocks: BTreeMap::from([(root, block)]),
            root,
            newest_root: root,
            awaited: None,
        }
    }

    /// Adds a block on top of `parent`.
    pub(super) fn join(&mut self, slot: u64, member: &Arc<Member>, parent: (u64, &Member)) -> Joined {
        let (parent_slot, parent) = parent;
        let is_held = self
            .blocks
            .get(&slot)
            .is_some_and(|other| other.member.strong_count() > 0);
        if is_held || parent.is_retired.load(SeqCst) {
            return Joined::Refused;
        }

        let block = Block {
            parent: Some(parent_slot),
            member: Arc::downgrade(member),
        };
        match self.blocks.insert(slot, block) {
            Some(_) => Joined::Replacing,
            None => Joined::New,
        }
    }

    /// Notes the node's new root, and retires the banks that do not descend from the one before it. Returns the slot to
    /// which the cache may now be pruned, if any; call [`Self::set_root`] then.
    pub(super) fn retire_for(&mut self, newest_root: u64) -> Option<u64> {
        if newest_root <= self.newest_root {
            return None;
        }
        let root = std::mem::replace(&mut self.newest_root, newest_root);
        if self.retire_outside(root) {
            self.awaited = None;
            return Some(root);
        }

        // Overlapping simulations may hold some bank at every move, so the cache also takes the smaller steps.
        let awaited = *self.awaited.get_or_insert(root);
        if awaited == root || !self.retire_outside(awaited) {
            return None;
        }
        self.awaited.replace(root)
    }

    /// Retires the banks that do not descend from `root`, and returns whether none of them has a lease.
    fn retire_outside(&self, root: u64) -> bool {
        let kept = self.subtree(root);
        let mut is_unused = true;
        for (slot, block) in &self.blocks {
            if !kept.contains(slot)
                && let Some(member) = block.member.upgrade()
            {
                is_unused &= member.retire();
            }
        }
        is_unused
    }

    /// Forgets the blocks that do not descend from the slot to which the cache was pruned.
    pub(super) fn set_root(&mut self, root: u64) {
        let kept = self.subtree(root);
        self.blocks.retain(|slot, _| kept.contains(slot));
        self.blocks.entry(root).and_modify(|block| block.parent = None);
        self.root = root;
    }

    /// How two blocks are ordered, ancestors first. `None` if they are on different forks.
    pub(super) fn order(&self, a: u64, b: u64) -> Option<Ordering> {
        self.descends(a.max(b), a.min(b)).then(|| a.cmp(&b))
    }

    fn descends(&self, slot: u64, from: u64) -> bool {
        let mut at = slot;
        while at > from {
            match self.blocks.get(&at).and_then(|block| block.parent) {
                Some(parent) => at = parent,
                // Everything below the root that the cache still knows is an ancestor of all blocks.
                None => return from < self.root && at <= self.root,
            }
        }
        at == from
    }

    /// A slot and its descendants.
    fn subtree(&self, root: u64) -> BTreeSet<u64> {
        let mut subtree = BTreeSet::from([root]);
        // Slots ascend, so each parent is visited before its children.
        for (slot, block) in self.blocks.range(root..) {
            if block.parent.is_some_and(|parent| subtree.contains(&parent)) {
                subtree.insert(*slot);
            }
        }
        subtree
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_follows_the_root_although_each_move_finds_a_lease_in_its_way() {
        let members = Vec::from_iter((0..20).map(|_| Arc::<Member>::default()));
        let mut forks = Forks::new(0, &members[0]);
        for (parent, [older, member]) in (0..).zip(members.array_windows()) {
            assert_eq!(forks.join(parent + 1, member, (parent, older)), Joined::New);
        }
        assert_eq!(forks.retire_for(1), Some(0));

        for (oldest, member) in (0..18).zip(&members) {
            let _lease = member.lease().unwrap();
            if let Some(root) = forks.retire_for(oldest + 2) {
                forks.set_root(root);
            }
            assert_eq!(
                forks.root, oldest,
                "it is pruned up to the leased bank, and not past it"
            );
        }
    }
}
