//! A block that the PoH recorder paces: its ticks and entries come from the recorder, and it ends with its last tick.

use super::{
    BlockProducer,
    block::WorkingBlock,
    ports::{Out, ProducerView},
    tick_queue::Tick,
};
use crate::job::Job;
use sundog_gulfstream::Gulfstream;
use sundog_poh::{RecorderEffect, Refusal};

impl BlockProducer {
    pub(super) fn handle_poh(
        &mut self,
        output: RecorderEffect,
        view: &ProducerView<'_>,
        pool: &mut Gulfstream,
        out: &mut Out,
    ) {
        let current = self.recorder.generation;
        match output {
            RecorderEffect::Tick {
                generation,
                height,
                num_hashes,
                hash,
            } if generation == current => {
                let tick = Tick {
                    height,
                    num_hashes,
                    hash,
                };
                self.recorder.ticks.push(tick, view.config.ticks_per_slot);
                self.recorder.reached(height, out);
                self.follow_ticks(view, pool, out);
            }
            RecorderEffect::Recorded {
                generation, entries, ..
            } if generation == current => {
                let (num_hashes, hash) = *entries.first().expect("one entry for one mixin");
                self.recorder.request = None;
                self.recorder.ticks.note_entry(hash);
                self.commit_entry(num_hashes, hash, view, pool, out);
            }
            RecorderEffect::Refused { generation, why, .. } if generation == current => {
                let is_untimely = matches!(why, Refusal::SlotOver | Refusal::SlotNotBegun);
                if is_untimely && let Some(request) = &mut self.recorder.request {
                    request.refusal = Some(why);
                    self.follow_ticks(view, pool, out);
                } else {
                    self.cancel_batch(view, pool, out);
                }
            }
            // The recorder was stopped after it made these.
            RecorderEffect::Tick { .. } | RecorderEffect::Recorded { .. } | RecorderEffect::Refused { .. } => {}
        }
    }

    /// Adds the ticks so far to our block, and then takes a batch or ends the block. Ticks also go out during a long batch,
    /// and show the others that the block has begun.
    pub(super) fn follow_ticks(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        if self.block.is_none() {
            return;
        }
        while let Some(tick) = self.recorder.ticks.pop() {
            self.add_tick(&tick, view);
        }
        self.flush(view, out);
        self.fill(view, pool, out);

        // The last tick remains in the queue, and shows that the slot is over.
        let is_slot_over = !self.recorder.ticks.is_empty();
        if !is_slot_over {
            return;
        }
        match self.recorder.request.take_if(|request| request.refusal.is_some()) {
            // The recorder refused our batch, so we try to record it ahead of the last tick ourselves.
            Some(late) => match self.recorder.ticks.record_late(&late.mixin) {
                Some(hash) => self.commit_entry(1, hash, view, pool, out),
                None => self.cancel_batch(view, pool, out),
            },
            // No batch is waiting for its entry.
            None if self.recorder.request.is_none() => self.end_after_last_batch(view, pool, out),
            // The recorder has not responded yet.
            None => {}
        }
    }

    fn end_after_last_batch(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        self.take_last_batch(view, pool, out);
        if !self.block.as_ref().is_some_and(WorkingBlock::is_idle) {
            return;
        }

        let tick = self.recorder.ticks.pop_last().expect("the slot is over");
        self.add_tick(&tick, view);
        self.flush(view, out);
        self.end(view.now, Job::Freeze, pool, out);
    }

    /// Gives a batch without an entry back to Gulf Stream. It goes first at the next tick, or in the next block.
    fn cancel_batch(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        self.recorder.request = None;
        if let Some(block) = &mut self.block
            && block.cancel_batch(pool)
        {
            self.follow_ticks(view, pool, out);
        }
    }

    fn add_tick(&mut self, tick: &Tick, view: &ProducerView<'_>) {
        let block = self.block.as_mut().expect("ticks are added to a block in production");
        let entry = block.add_tick(tick, view.config.ticks_per_slot);
        self.broadcast.push(view.now, entry, block.ticks, block.has_last_tick);
    }
}
