//! A tree of blocks, which all descend from the first.

use std::{
    collections::BTreeMap,
    iter,
    ops::{Index, IndexMut},
};
use sundog_types::{Hash, Slot};

/// A block: its slot and its bank hash.
pub(crate) type BlockKey = (Slot, Hash);
/// The number of a block, in the order in which they were added. That of the first is 0.
pub(crate) type BlockId = usize;

/// A block of a tree, and what its owner notes about it.
#[derive(Clone, Debug)]
pub(crate) struct Block<T> {
    pub slot: Slot,
    pub hash: Hash,
    /// The first block is its own parent.
    pub parent: BlockId,
    pub notes: T,
    children: Vec<BlockId>,
}

/// A tree of blocks.
#[derive(Clone, Debug)]
pub(crate) struct Tree<T> {
    blocks: Vec<Block<T>>,
    numbers: BTreeMap<BlockKey, BlockId>,
}

impl<T> Tree<T> {
    /// A tree of one block.
    pub(crate) fn new(first: BlockKey, notes: T) -> Self {
        let mut tree = Self {
            blocks: Vec::new(),
            numbers: BTreeMap::new(),
        };
        tree.add(first, 0, notes);
        tree
    }

    /// Adds a block.
    pub(crate) fn add(&mut self, (slot, hash): BlockKey, parent: BlockId, notes: T) -> BlockId {
        let block = self.blocks.len();
        if let Some(parent) = self.blocks.get_mut(parent) {
            parent.children.push(block);
        }
        self.blocks.push(Block {
            slot,
            hash,
            parent,
            notes,
            children: Vec::new(),
        });
        self.numbers.insert((slot, hash), block);
        block
    }

    /// The numbers of all blocks.
    pub(crate) fn all(&self) -> std::ops::Range<BlockId> {
        0..self.blocks.len()
    }

    /// The number of a block.
    pub(crate) fn find(&self, key: BlockKey) -> Option<BlockId> {
        self.numbers.get(&key).copied()
    }

    /// The slot and the hash of a block.
    pub(crate) fn key(&self, block: BlockId) -> BlockKey {
        (self[block].slot, self[block].hash)
    }

    /// Every version of a slot's block.
    pub(crate) fn versions(&self, slot: Slot) -> impl Iterator<Item = BlockId> + '_ {
        let all = (slot, Hash::default())..=(slot, Hash::new_from_array([u8::MAX; 32]));
        self.numbers.range(all).map(|(_, block)| *block)
    }

    /// The blocks that are built on a block.
    pub(crate) fn children(&self, parent: BlockId) -> impl Iterator<Item = BlockId> + '_ {
        self[parent].children.iter().copied()
    }

    /// A block and its ancestors, newest first.
    pub(crate) fn line(&self, block: BlockId) -> impl Iterator<Item = BlockId> + '_ {
        iter::successors(
            Some(block),
            |block| if *block == 0 { None } else { Some(self[*block].parent) },
        )
    }

    /// The newest block with a slot of at most `slot`, among the block and its ancestors.
    pub(crate) fn not_above(&self, block: BlockId, slot: Slot) -> BlockId {
        self.line(block).find(|block| self[*block].slot <= slot).unwrap_or(0)
    }

    /// Whether `block` is `ancestor` or descends from it.
    pub(crate) fn descends(&self, block: BlockId, ancestor: BlockId) -> bool {
        self.not_above(block, self[ancestor].slot) == ancestor
    }

    /// Whether one of two blocks descends from the other.
    pub(crate) fn one_line(&self, a: BlockId, b: BlockId) -> bool {
        self.descends(a, b) || self.descends(b, a)
    }

    /// The newest common ancestor of two blocks.
    pub(crate) fn fork_point(&self, mut a: BlockId, mut b: BlockId) -> BlockId {
        while a != b {
            let newer = if self[a].slot >= self[b].slot { &mut a } else { &mut b };
            *newer = self[*newer].parent;
        }
        a
    }
}

impl<T> Index<BlockId> for Tree<T> {
    type Output = Block<T>;

    fn index(&self, block: BlockId) -> &Block<T> {
        &self.blocks[block]
    }
}

impl<T> IndexMut<BlockId> for Tree<T> {
    fn index_mut(&mut self, block: BlockId) -> &mut Block<T> {
        &mut self.blocks[block]
    }
}
