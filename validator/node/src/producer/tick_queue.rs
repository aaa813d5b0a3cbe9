//! Holds the recorder's ticks until our block takes them, and keeps the block open for a batch that outlasts its slot.
//!
//! The recorder ticks by the clock, and refuses a batch once the slot's last tick is made. That tick is therefore held
//! back until the block is idle. A late batch takes the first of its hashes, and the tick is made again from the rest. The
//! block has the usual number of ticks and hashes, and only arrives later (protocol/poh.md#slow-blocks).

use crate::slot_clock::lap::MISSING_SLOTS_MAX;
use std::collections::VecDeque;
use sundog_marks::Mark;
use sundog_poh::Chain;
use sundog_types::{Hash, TickHeight, entry::Entry, schedule::LEADER_WINDOW_SLOTS};

/// The most slots whose ticks wait for a block: the missing ones, and the windows after them. One start of the recorder
/// makes no more, so only a faulty recorder loses ticks.
const SLOTS_MAX: u64 = MISSING_SLOTS_MAX + 4 * LEADER_WINDOW_SLOTS;

pub(super) struct Tick {
    pub(super) height: TickHeight,
    pub(super) num_hashes: u64,
    pub(super) hash: Hash,
}

#[derive(Default)]
pub(super) struct TickQueue {
    ticks: VecDeque<Tick>,
    /// The hash of our block's last entry.
    last_hash: Hash,
    /// The height of our block's last tick.
    end: TickHeight,
    /// Whether every tick must have the same number of hashes, so that an entry uses one up.
    has_fixed_ticks: bool,
    has_late_batch: bool,
}

impl TickQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.ticks.is_empty()
    }

    /// Whether our block ends on another hash than the recorder's, so that the next block cannot use the ticks that follow.
    pub(super) const fn has_diverged_from_recorder(&self) -> bool {
        self.has_late_batch
    }

    /// Starts on a block that continues the hash chain from `blockhash`, up to the tick at height `end`.
    pub(super) const fn begin_block(&mut self, blockhash: Hash, end: TickHeight, has_fixed_ticks: bool) {
        self.last_hash = blockhash;
        self.end = end;
        self.has_fixed_ticks = has_fixed_ticks;
        self.has_late_batch = false;
    }

    pub(super) fn push(&mut self, tick: Tick, ticks_per_slot: u64) {
        if (self.ticks.len() as u64) < SLOTS_MAX * ticks_per_slot {
            self.ticks.push_back(tick);
        }
    }

    /// The next tick of our block, unless it is the last.
    pub(super) fn pop(&mut self) -> Option<Tick> {
        self.pop_through(self.end.saturating_sub(1))
    }

    /// The tick that ends our block.
    pub(super) fn pop_last(&mut self) -> Option<Tick> {
        self.pop_through(self.end)
    }

    /// Notes the hash of an entry that the recorder has made.
    pub(super) const fn note_entry(&mut self, hash: Hash) {
        self.last_hash = hash;
    }

    /// Records a batch that outlasted its slot, and recomputes the last tick to follow it. Returns the hash of its entry,
    /// or `None` if earlier batches have used up the tick.
    pub(super) fn record_late(&mut self, mixin: &Hash) -> Option<Hash> {
        let tick = self.ticks.front_mut().expect("the last tick is held back");
        let num_hashes = if self.has_fixed_ticks { tick.num_hashes - 1 } else { 1 };
        if num_hashes == 0 {
            return None;
        }

        Mark::LateBatchRecorded.hit();
        self.last_hash = entry_hash(self.last_hash, mixin);
        self.has_late_batch = true;
        tick.num_hashes = num_hashes;
        tick.hash = tick_hash(self.last_hash, num_hashes);
        Some(self.last_hash)
    }

    fn pop_through(&mut self, height: TickHeight) -> Option<Tick> {
        let tick = self.ticks.pop_front_if(|tick| tick.height <= height)?;
        self.last_hash = tick.hash;
        Some(tick)
    }
}

/// The hash of an entry that takes a single hash.
pub(super) fn entry_hash(previous: Hash, mixin: &Hash) -> Hash {
    let entry = Chain::new(previous, None).record(mixin);
    entry.expect("a chain without ticks takes everything").hash
}

pub(super) fn tick_hash(previous: Hash, num_hashes: u64) -> Hash {
    let tick = Entry {
        num_hashes,
        ..Entry::default()
    };
    sundog_poh::next_hash(previous, &tick)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_holds_the_same_number_of_slots_however_many_ticks_they_have() {
        let ticks_per_slot = 100;
        let mut queue = TickQueue::default();
        let mut height = TickHeight::default();
        for _ in 0..=SLOTS_MAX * ticks_per_slot {
            height = height.next();
            queue.push(
                Tick {
                    height,
                    num_hashes: 1,
                    hash: Hash::default(),
                },
                ticks_per_slot,
            );
        }
        assert_eq!(queue.ticks.len() as u64, SLOTS_MAX * ticks_per_slot);
        assert_eq!(queue.ticks.back().map(|tick| tick.height.next()), Some(height));
    }
}
