//! Passes the recorder's ticks and entries to our block, and keeps the block open for a batch that outlasts its slot.
//!
//! The recorder ticks by the clock, and refuses a batch once the slot's last tick is made. That tick is therefore held
//! back until the block is idle. A late batch takes the first of its hashes, and the tick is made again from the rest. The
//! block has the usual number of ticks and hashes, and only arrives later (protocol/poh.md#slow-blocks).

use crate::{
    consensus::{chain_view::ChainView, ports::Out},
    ports::Effect,
    producer::ports::{Input as Produce, Tick},
};
use std::collections::VecDeque;
use sundog_poh::{Chain, RecorderInput, Refusal};
use sundog_types::{Hash, Slot, TickHeight, entry::Entry, schedule::LEADER_WINDOW_SLOTS};

/// The most skipped slots that a block covers: their ticks are entries of the block (48 bytes each, 64 a slot),
/// and must leave space for a full block's transactions among the slot's 32,768 data shreds.
pub(crate) const MISSING_SLOTS_MAX: u64 = 3_072;
/// The most ticks that wait for a block: those of the missing slots and of the windows after them.
const TICKS_MAX: usize = 64 * (MISSING_SLOTS_MAX + 4 * LEADER_WINDOW_SLOTS) as usize;
// A block names its parent by a distance of 16 bits (protocol/shreds.md#headers).
const _: () = assert!(MISSING_SLOTS_MAX < 65_535);

/// A request for the entry of an executed batch.
#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) generation: u64,
    pub(super) id: u64,
    pub(super) slot: Slot,
    pub(super) mixin: Hash,
}

#[derive(Default)]
pub(super) struct Entries {
    /// Ticks that no block holds yet.
    ticks: VecDeque<Tick>,
    /// The hash of our block's last entry.
    last_hash: Hash,
    /// The height of our block's last tick.
    end: TickHeight,
    /// Whether every tick must have the same number of hashes, so that an entry uses one up.
    has_fixed_ticks: bool,
    /// The batch that is waiting for its entry.
    request: Option<Request>,
    /// Why the recorder refused that request, if it has.
    refusal: Option<Refusal>,
    /// Whether the block has left the recorder's chain, so that the next block cannot use the ticks that follow.
    pub(super) has_run_over: bool,
}

impl Entries {
    pub(super) fn has_ticks(&self) -> bool {
        !self.ticks.is_empty()
    }

    /// Starts on a block that continues the hash chain from `blockhash`, up to the tick at height `end`.
    pub(super) fn begin(&mut self, blockhash: Hash, end: TickHeight, has_fixed_ticks: bool) {
        let ticks = std::mem::take(&mut self.ticks);
        *self = Self {
            ticks,
            last_hash: blockhash,
            end,
            has_fixed_ticks,
            ..Self::default()
        };
    }

    pub(super) fn add_tick(&mut self, tick: Tick) {
        if self.ticks.len() < TICKS_MAX {
            self.ticks.push_back(tick);
        }
    }

    /// Gives our block all its ticks but the last, and tells the block if its time is up.
    pub(super) fn release_ticks(&mut self, out: &mut Out) {
        out.produce(self.take_ticks(self.end.saturating_sub(1)));

        // The last tick remains in the queue, and shows that the slot is over.
        if !self.has_ticks() {
            return;
        }
        match self.request {
            Some(request) if self.refusal.is_some() => self.record_late(&request.mixin, out),
            // The recorder has not responded yet.
            Some(_) => {}
            None => out.produce(Produce::TimeUp),
        }
    }

    /// Asks again for an entry that came too early, once the recorder has made up the ticks before our slot.
    pub(super) fn retry_at(&mut self, height: TickHeight, chain: &ChainView<'_>, out: &mut Out) {
        if self.refusal == Some(Refusal::SlotNotBegun)
            && let Some(request) = self.request
            && height.next().slot(chain.config.ticks_per_slot) >= request.slot
        {
            self.request(request, out);
        }
    }

    pub(super) fn request(&mut self, request: Request, out: &mut Out) {
        let Request {
            generation,
            id,
            slot,
            mixin,
        } = request;
        out.external(Effect::Poh(RecorderInput::Record {
            generation,
            id,
            slot,
            mixins: vec![mixin],
        }));
        self.request = Some(request);
        self.refusal = None;
    }

    pub(super) fn recorded(&mut self, num_hashes: u64, hash: Hash, out: &mut Out) {
        self.request = None;
        self.last_hash = hash;
        out.produce(Produce::Recorded { num_hashes, hash });
    }

    pub(super) fn refused(&mut self, why: Refusal, out: &mut Out) {
        let is_untimely = matches!(why, Refusal::SlotOver | Refusal::SlotNotBegun);
        if is_untimely {
            self.refusal = Some(why);
            self.release_ticks(out);
        } else {
            self.give_up(out);
        }
    }

    /// Ends our block with the tick that was held back.
    pub(super) fn finish(&mut self, out: &mut Out) {
        out.produce(self.take_ticks(self.end));
    }

    /// Records a batch that outlasted its slot, and recomputes the last tick to follow it.
    fn record_late(&mut self, mixin: &Hash, out: &mut Out) {
        let tick = self.ticks.front_mut().expect("the last tick is held back");
        let num_hashes = if self.has_fixed_ticks { tick.num_hashes - 1 } else { 1 };
        // Earlier batches have used up the tick. This batch goes first in the next block.
        if num_hashes == 0 {
            return self.give_up(out);
        }

        let entry = Chain::new(self.last_hash, None)
            .record(mixin)
            .expect("a chain without ticks takes everything");
        let tick_entry = Entry {
            num_hashes,
            ..Entry::default()
        };
        tick.num_hashes = num_hashes;
        tick.hash = sundog_poh::next_hash(entry.hash, &tick_entry);
        self.has_run_over = true;
        self.recorded(entry.num_hashes, entry.hash, out);
    }

    fn give_up(&mut self, out: &mut Out) {
        self.request = None;
        out.produce(Produce::Refused);
    }

    fn take_ticks(&mut self, last: TickHeight) -> Produce {
        let mut ticks = Vec::new();
        while let Some(tick) = self.ticks.pop_front_if(|tick| tick.height <= last) {
            self.last_hash = tick.hash;
            ticks.push(tick);
        }
        Produce::Ticks(ticks)
    }
}
