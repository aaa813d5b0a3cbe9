//! A block without Proof of History, as under Alpenglow: it ends at a deadline, with a footer and a single tick.
//!
//! ```text
//!   header -> execute, record ... -> deadline -> seal -> freeze -> footer, tick -> block id
//! ```

use super::{
    BlockProducer,
    block::WorkingBlock,
    ports::{Effect, Out, ProducerView},
    tick_queue::{entry_hash, tick_hash},
};
use crate::job::Job;
use std::time::Duration;
use sundog_gulfstream::Gulfstream;
use sundog_types::{Hash, Now, alpenglow::Footer, machine::earliest};

impl BlockProducer {
    /// When our block ends, or may take a batch that is not full.
    pub(super) fn next_timer(&self, view: &ProducerView<'_>) -> Option<Now> {
        let block = self.block.as_ref().filter(|block| block.is_idle())?;
        let ends = block.timed.as_ref()?.ends;
        let next_batch = block.coalescing_since().map(|taken| taken.after(tick_time(view)));
        earliest(Some(ends), next_batch)
    }

    /// Takes the next batch, or asks for the footer if the block's time is over.
    pub(super) fn follow_timer(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = self.block.as_mut().filter(|block| block.is_idle()) else {
            return;
        };
        let Some(timed) = &block.timed else { return };

        // Certificates have moved the cluster past this slot.
        if view.clock.anchor().slot > block.slot {
            out.push(Effect::NeedsFooter);
            return;
        }
        if view.now.reached(timed.ends) {
            self.take_last_batch(view, pool, out);
            if self.block.as_ref().is_some_and(WorkingBlock::is_idle) {
                out.push(Effect::NeedsFooter);
            }
            return;
        }

        // There are no ticks, so the timer decides when a batch that is not full may be taken.
        let tick = tick_time(view);
        if let Some(taken) = block.coalescing_since()
            && view.now.reached(taken.after(tick))
        {
            let elapsed_ticks = view.now.since(block.began).div_duration_f64(tick) as u64;
            block.pass_tick(elapsed_ticks);
        }
        self.fill(view, pool, out);
    }

    /// Makes an entry of an executed batch, which takes a single hash.
    pub(super) fn record_at_once(
        &mut self,
        mixin: &Hash,
        view: &ProducerView<'_>,
        pool: &mut Gulfstream,
        out: &mut Out,
    ) {
        let Some(timed) = self.block.as_mut().and_then(|block| block.timed.as_mut()) else {
            return;
        };
        let hash = entry_hash(timed.last_hash, mixin);
        timed.last_hash = hash;
        self.commit_entry(1, hash, view, pool, out);
    }

    pub(super) fn seal(&mut self, footer: Box<Footer>, now: Now, pool: &mut Gulfstream, out: &mut Out) {
        let Some(timed) = self.block.as_ref().and_then(|block| block.timed.as_ref()) else {
            return;
        };
        let tick = tick_hash(timed.last_hash, 1);
        self.end(now, |bank| Job::Seal { bank, footer, tick }, pool, out);
    }
}

fn tick_time(view: &ProducerView<'_>) -> Duration {
    view.clock.slot_time() / u32::try_from(view.config.ticks_per_slot).expect("a genesis has a few thousand at most")
}
