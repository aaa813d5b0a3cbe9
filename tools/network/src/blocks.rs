//! Every block of a run, and when each node received, replayed, confirmed and finalized it.

use crate::calendar::{Ms, NEVER};
use std::{collections::BTreeMap, iter};
use sundog_types::{Hash, Slot};

#[derive(Clone, Copy)]
pub(crate) enum Stage {
    Received,
    Replayed,
    Confirmed,
    Finalized,
}

pub(crate) struct Block {
    pub(crate) parent: Slot,
    pub(crate) leader: usize,
    /// When the leader sends its last FEC set.
    pub(crate) ends: Ms,
    pub(crate) children: Vec<Slot>,
    /// By node: the FEC sets that it lacks.
    pub(crate) missing_sets: Vec<u32>,
    /// By node: whether it used a repaired shred.
    pub(crate) repaired: Vec<bool>,
    times: Vec<[Ms; 4]>,
}

impl Block {
    pub(crate) fn time(&self, node: usize, stage: Stage) -> Ms {
        self.times[node][stage as usize]
    }

    pub(crate) fn has(&self, node: usize, stage: Stage) -> bool {
        self.time(node, stage) != NEVER
    }

    pub(crate) fn mark(&mut self, node: usize, stage: Stage, now: Ms) {
        self.times[node][stage as usize] = now;
    }
}

/// Leaders are honest, so a slot has at most one block.
pub(crate) struct Blocks {
    pub(crate) by_slot: BTreeMap<Slot, Block>,
    nodes: usize,
    sets: u32,
}

impl Blocks {
    /// Starts with the genesis block, which is final everywhere.
    pub(crate) fn new(nodes: usize, sets: u32) -> Self {
        let mut blocks = Self {
            by_slot: BTreeMap::new(),
            nodes,
            sets,
        };
        blocks.add(Slot::ZERO, Slot::ZERO, 0, 0);
        blocks.get_mut(Slot::ZERO).times.fill([0; 4]);
        blocks
    }

    pub(crate) fn add(&mut self, slot: Slot, parent: Slot, leader: usize, ends: Ms) {
        if let Some(parent) = self.by_slot.get_mut(&parent) {
            parent.children.push(slot);
        }
        let block = Block {
            parent,
            leader,
            ends,
            children: Vec::new(),
            missing_sets: vec![self.sets; self.nodes],
            repaired: vec![false; self.nodes],
            times: vec![[NEVER; 4]; self.nodes],
        };
        assert!(
            self.by_slot.insert(slot, block).is_none(),
            "a leader produces slot {slot} once"
        );
    }

    pub(crate) fn get(&self, slot: Slot) -> &Block {
        &self.by_slot[&slot]
    }

    pub(crate) fn get_mut(&mut self, slot: Slot) -> &mut Block {
        self.by_slot.get_mut(&slot).expect("the block was produced")
    }

    pub(crate) fn newest(&self) -> Slot {
        self.by_slot.keys().next_back().copied().unwrap_or_default()
    }

    /// A block and its ancestors, newest first, without genesis.
    pub(crate) fn fork(&self, tip: Slot) -> impl Iterator<Item = Slot> {
        iter::successors(Some(tip), |slot| Some(self.get(*slot).parent)).take_while(|slot| *slot > Slot::ZERO)
    }

    pub(crate) fn is_on_fork(&self, slot: Slot, tip: Slot) -> bool {
        self.fork(tip).find(|ancestor| *ancestor <= slot) == Some(slot)
    }

    /// Marks a block, and those of its ancestors that had not reached the stage.
    pub(crate) fn mark_fork(&mut self, node: usize, tip: Slot, stage: Stage, now: Ms) {
        let mut block = self.get_mut(tip);
        while !block.has(node, stage) {
            block.mark(node, stage, now);
            let parent = block.parent;
            block = self.get_mut(parent);
        }
    }
}

/// Stands in for a block's bank hash and block ID.
pub(crate) fn hash_of(slot: Slot) -> Hash {
    let mut bytes = [1; 32];
    bytes[..8].copy_from_slice(&slot.get().to_le_bytes());
    Hash::new_from_array(bytes)
}
