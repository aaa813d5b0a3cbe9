//! The forks: the state of each slot's block, from the root on.
//!
//! ```text
//!   (absent) --first batch--> Replaying --last batch, all shreds--> Frozen --> rooted, or pruned
//!      ^                       |     |
//!      |           no capacity |     +--invalid--> Dead
//!      +--parent is frozen-- Deferred
//! ```

use super::progress::{Frozen, Replaying, Stage};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_runtime::Bank;
use sundog_types::{Hash, Slot};

/// The most slots that are tracked, far more than the cluster needs to move the root. When full, the highest slot that
/// is not frozen is evicted, and Turbine delivers it again.
pub(crate) const SLOTS_MAX: usize = 32_768;
/// The most frozen blocks. The cluster stops rooting long before: a validator votes no further than 512 slots from its
/// root, and each bank holds only what it changed.
pub(crate) const FROZEN_MAX: usize = 8_192;
/// This node stops leading this far below [`FROZEN_MAX`], which leaves space for the fork that finally moves the root.
pub(crate) const FROZEN_RESERVE: usize = 1_024;
/// The most bytes of batches that wait for their parent: one full block, or an hour of empty ones. When full, blocks
/// are deferred, the highest first.
pub(super) const WAITING_BYTES_MAX: usize = 32 << 20;
/// The invariant check visits every slot only up to this many, so that a long stall does not slow the simulator.
const RECOUNT_MAX: usize = 128;

pub(crate) enum Block {
    Replaying(Box<Replaying>),
    /// Only the ledger has the block. It is read back once its parent is frozen. The value is the parent's slot.
    Deferred(Slot),
    /// It can never become valid.
    Dead,
    Frozen(Frozen),
}

impl Block {
    const fn frozen(&self) -> Option<&Frozen> {
        if let Self::Frozen(frozen) = self {
            Some(frozen)
        } else {
            None
        }
    }
}

/// The totals that the capacities limit.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Usage {
    frozen: usize,
    deferred: usize,
    pub(super) waiting_bytes: usize,
}

impl Usage {
    /// Adds a block to its total, or subtracts it, as `change` does.
    fn count(&mut self, block: &Block, change: fn(&mut usize, usize)) {
        match block {
            Block::Frozen(_) => change(&mut self.frozen, 1),
            Block::Deferred(_) => change(&mut self.deferred, 1),
            Block::Replaying(replaying) => change(&mut self.waiting_bytes, replaying.waiting_bytes()),
            Block::Dead => {}
        }
    }
}

/// The slots from the root on.
pub struct BankForks {
    root: Slot,
    blocks: BTreeMap<Slot, Block>,
    pub(super) usage: Usage,
}

impl BankForks {
    pub(crate) fn new(root: Frozen) -> Self {
        let mut forks = Self {
            root: root.bank.slot(),
            blocks: BTreeMap::new(),
            usage: Usage::default(),
        };
        forks.set(forks.root, Block::Frozen(root));
        forks
    }

    /// The root's slot.
    #[must_use]
    pub const fn root(&self) -> Slot {
        self.root
    }

    /// The root's bank.
    #[must_use]
    pub fn root_bank(&self) -> &Arc<Bank> {
        &self.get(self.root).expect("the root is frozen").bank
    }

    /// The frozen block of `slot`.
    #[must_use]
    pub fn get(&self, slot: Slot) -> Option<&Frozen> {
        self.blocks.get(&slot).and_then(Block::frozen)
    }

    /// The slot of the newest frozen block.
    #[must_use]
    pub fn highest(&self) -> Slot {
        self.iter().next_back().map_or(self.root, |(slot, _)| slot)
    }

    /// The frozen blocks, by slot.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (Slot, &Frozen)> {
        self.blocks
            .iter()
            .filter_map(|(slot, block)| Some((*slot, block.frozen()?)))
    }

    /// The slots from just above the root to `slot`, ascending; empty if `slot` does not descend from the root.
    #[must_use]
    pub fn chain_to(&self, slot: Slot) -> Vec<Slot> {
        let parent = |slot: &Slot| self.get(*slot).map(|frozen| frozen.bank.parent_slot());
        let above = std::iter::successors(Some(slot), parent).take_while(|slot| *slot > self.root);
        let mut chain: Vec<Slot> = above.collect();

        // The walk also ends at a block that is not frozen, or on a fork that branched off below the root.
        let base = match chain.last() {
            Some(lowest) => parent(lowest),
            None => Some(slot),
        };
        if base != Some(self.root) {
            return Vec::new();
        }
        chain.reverse();
        chain
    }

    /// The bank of the [highest](Self::highest) frozen block.
    pub(crate) fn newest_bank(&self) -> &Arc<Bank> {
        &self.get(self.highest()).expect("the root is frozen").bank
    }

    /// The state of a slot, frozen or not. [`Self::get`] returns only frozen blocks.
    pub(crate) fn block(&self, slot: Slot) -> Option<&Block> {
        self.blocks.get(&slot)
    }

    /// The blocks in later slots, ascending, in any state and on any fork.
    pub(crate) fn above(&self, slot: Slot) -> impl Iterator<Item = (Slot, &Block)> {
        self.blocks.range(slot.next()..).map(|(slot, block)| (*slot, block))
    }

    /// The Merkle root of a frozen block's last FEC set.
    pub(crate) fn block_id(&self, slot: Slot) -> Option<Hash> {
        self.get(slot)?.block_id
    }

    pub(crate) fn is_dead(&self, slot: Slot) -> bool {
        matches!(self.block(slot), Some(Block::Dead))
    }

    /// Whether a slot is above the root, and neither frozen nor dead.
    pub(crate) fn lacks(&self, slot: Slot) -> bool {
        slot > self.root && !matches!(self.block(slot), Some(Block::Frozen(_) | Block::Dead))
    }

    /// Whether this node must stop leading until the root moves.
    pub(crate) const fn is_nearly_full(&self) -> bool {
        self.usage.frozen + FROZEN_RESERVE >= FROZEN_MAX
    }

    /// The highest frozen ancestor of `tip`, or `tip` itself, that is not above `slot`.
    pub(crate) fn ancestor_not_above(&self, tip: Slot, slot: Slot) -> Option<Slot> {
        let mut ancestor = tip;
        while ancestor > slot {
            ancestor = self.get(ancestor)?.bank.parent_slot();
        }
        if self.get(ancestor).is_some() {
            Some(ancestor)
        } else {
            None
        }
    }

    /// A frozen block and its descendants; empty if the block is not frozen.
    pub(crate) fn subtree(&self, slot: Slot) -> BTreeSet<Slot> {
        let mut subtree = BTreeSet::new();
        if self.get(slot).is_some() {
            subtree.insert(slot);
        }

        // Slots ascend, so each parent is visited before its children.
        for (candidate, block) in self.above(slot) {
            if let Some(frozen) = block.frozen()
                && subtree.contains(&frozen.bank.parent_slot())
            {
                subtree.insert(candidate);
            }
        }
        subtree
    }

    /// The deferred blocks whose parent is frozen.
    pub(super) fn resumable(&self) -> Vec<Slot> {
        if self.usage.deferred == 0 {
            return Vec::new();
        }
        let is_ready = |block: &Block| matches!(block, Block::Deferred(parent) if self.get(*parent).is_some());
        self.blocks
            .iter()
            .filter(|(_, block)| is_ready(block))
            .map(|(slot, _)| *slot)
            .collect()
    }

    /// Changes a block that is being replayed. Returns `None` if there is none.
    pub(super) fn update<T>(&mut self, slot: Slot, change: impl FnOnce(&mut Replaying) -> T) -> Option<T> {
        let Block::Replaying(replaying) = self.blocks.get_mut(&slot)? else {
            return None;
        };
        self.usage.waiting_bytes -= replaying.waiting_bytes();
        let result = change(replaying);
        self.usage.waiting_bytes += replaying.waiting_bytes();
        Some(result)
    }

    pub(super) fn set_block_id(&mut self, slot: Slot, block_id: Hash) {
        if let Some(Block::Frozen(frozen)) = self.blocks.get_mut(&slot) {
            frozen.block_id = Some(block_id);
            frozen.bank.set_block_id(block_id);
        }
    }

    /// Replaces the state of a slot. At [`SLOTS_MAX`], this evicts the highest slot that is not frozen.
    pub(crate) fn set(&mut self, slot: Slot, block: Block) {
        self.remove(slot);
        if self.blocks.len() >= SLOTS_MAX
            && let Some((&highest, _)) = self.blocks.iter().rfind(|(_, block)| block.frozen().is_none())
        {
            self.remove(highest);
        }
        self.usage.count(&block, |total, amount| *total += amount);
        self.blocks.insert(slot, block);
    }

    /// The caller also removes the descendants of a frozen block.
    pub(super) fn remove(&mut self, slot: Slot) -> Option<Block> {
        let block = self.blocks.remove(&slot)?;
        self.usage.count(&block, |total, amount| *total -= amount);
        Some(block)
    }

    /// Adds a frozen block. Returns false if it is not above the root, lacks its parent, or exceeds the capacity.
    pub(crate) fn insert(&mut self, frozen: Frozen) -> bool {
        let slot = frozen.bank.slot();
        let fits = slot > self.root && self.usage.frozen < FROZEN_MAX && self.get(frozen.bank.parent_slot()).is_some();
        if fits {
            self.set(slot, Block::Frozen(frozen));
        }
        fits
    }

    /// Defers blocks that wait for their parent until the remaining batches fit.
    pub(super) fn limit_waiting_bytes(&mut self) {
        while self.usage.waiting_bytes > WAITING_BYTES_MAX {
            let highest = self.blocks.iter().rev().find_map(|(slot, block)| match block {
                Block::Replaying(block) if matches!(block.stage, Stage::AwaitingParent) => Some((*slot, block.parent)),
                _ => None,
            });
            let Some((slot, parent)) = highest else { return };
            self.set(slot, Block::Deferred(parent));
        }
    }

    /// Moves the root to a frozen block, and prunes every block that cannot descend from it.
    pub(crate) fn set_root(&mut self, root: Slot) {
        assert!(self.get(root).is_some(), "the root {root} is a frozen block");
        self.root = root;

        // Slots ascend, so a frozen block loses its parent before it is visited, and is pruned in the same pass.
        let slots: Vec<Slot> = self.blocks.keys().copied().filter(|slot| *slot != root).collect();
        for slot in slots {
            let is_pruned = match &self.blocks[&slot] {
                _ if slot < root => true,
                Block::Frozen(frozen) => self.get(frozen.bank.parent_slot()).is_none(),
                Block::Replaying(replaying) => replaying.parent < root,
                Block::Deferred(parent) => *parent < root,
                Block::Dead => false,
            };
            if is_pruned {
                self.remove(slot);
            }
        }
    }

    pub(super) fn check_invariants(&self) {
        assert!(self.get(self.root).is_some(), "the root {} is not frozen", self.root);
        assert!(
            self.blocks.len() <= SLOTS_MAX && self.usage.frozen <= FROZEN_MAX,
            "the forks exceed their capacity"
        );
        if self.blocks.len() > RECOUNT_MAX {
            return;
        }

        let mut usage = Usage::default();
        let mut last_frozen = None;
        for (slot, block) in &self.blocks {
            usage.count(block, |total, amount| *total += amount);
            let Some(frozen) = block.frozen() else { continue };

            // Most blocks extend the one before them, which spares the lookup.
            let parent = frozen.bank.parent_slot();
            let has_parent = last_frozen == Some(parent) || self.get(parent).is_some();
            last_frozen = Some(*slot);
            assert!(
                has_parent || *slot == self.root,
                "the frozen block {slot} has no parent"
            );
        }
        assert_eq!(usage, self.usage, "the totals of the forks are wrong");
    }
}
