//! Commands the PoH recorder, which runs on a thread of its own, and takes its ticks and entries.
//!
//! The recorder starts on a parent block shortly before our slot. It hashes the ticks of the skipped slots in between as
//! fast as it can, so that a slot after missing leaders still begins on time. Then it ticks at the pace of the slot clock,
//! through all of our consecutive slots.

use super::{
    ports::{Out, ProducerView},
    tick_queue::TickQueue,
};
use crate::{
    ports::Effect,
    replay::progress::Frozen,
    slot_clock::{Continuity, pace::SlotTiming},
};
use sundog_poh::{RecorderConfig, RecorderInput, Refusal};
use sundog_runtime::Bank;
use sundog_types::{Hash, Slot, TickHeight, schedule::LEADER_WINDOW_SLOTS};

/// The recorder's work from one start until it is stopped.
struct Run {
    parent: Slot,
    /// Our latest block on this run. The ticks that no block holds yet follow it, or else `parent`.
    block: Option<Slot>,
    /// The last slot that the recorder ticks through.
    last: Slot,
    /// The height of its latest tick.
    hashed: TickHeight,
    /// Whether the slot clock has waited since the start, so that the ticks come too early.
    is_ahead: bool,
}

/// A batch that waits for its entry.
#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) slot: Slot,
    pub(super) mixin: Hash,
    /// Why the recorder has refused it, if it has.
    pub(super) refusal: Option<Refusal>,
}

pub(crate) struct Recorder {
    config: RecorderConfig,
    /// Rises at every stop. What the recorder made before then is ignored.
    pub(crate) generation: u64,
    run: Option<Run>,
    pub(super) ticks: TickQueue,
    pub(super) request: Option<Request>,
    /// Numbers the requests.
    requests: u64,
}

impl Recorder {
    pub(super) fn new(config: RecorderConfig) -> Self {
        Self {
            config,
            generation: 0,
            run: None,
            ticks: TickQueue::default(),
            request: None,
            requests: 0,
        }
    }

    /// Whether a block on `parent` can go on with the hash chain that the recorder is making.
    pub(crate) fn continuity(&self, parent: &Frozen) -> Continuity {
        let Some(run) = &self.run else {
            return Continuity::Broken;
        };
        if !parent.mine || run.block != Some(parent.bank.slot()) {
            Continuity::Broken
        } else if run.is_ahead || self.ticks.has_diverged_from_recorder() {
            Continuity::OutOfStep
        } else {
            Continuity::InStep
        }
    }

    /// Whether the recorder has more than a slot's ticks to make before `slot`.
    pub(crate) fn is_late_for(&self, slot: Slot) -> bool {
        let needed = TickHeight::end_of(slot.saturating_sub(2), self.config.ticks_per_slot);
        self.run.as_ref().is_some_and(|run| run.hashed < needed)
    }

    pub(super) fn check_invariants(&self) {
        assert!(
            self.run.is_some() || self.ticks.is_empty(),
            "ticks of a stopped recorder remain"
        );
    }

    pub(super) const fn note_clock_waited(&mut self) {
        if let Some(run) = &mut self.run {
            run.is_ahead = true;
        }
    }

    /// Makes sure that the recorder ticks from `parent` through `slot`. If it starts for that, this returns the last of
    /// our slots that it will tick through.
    pub(super) fn prepare(
        &mut self,
        slot: Slot,
        parent: &Bank,
        view: &ProducerView<'_>,
        out: &mut Out,
    ) -> Option<Slot> {
        if let Some(run) = &self.run {
            let reaches_slot = run.block.unwrap_or(run.parent) == parent.slot() && slot <= run.last;
            // On a slow machine, keeping the hashes matters more than the timing of our ticks.
            let is_on_time = !run.is_ahead || view.clock.timing().is_slow();
            if reaches_slot && is_on_time {
                return None;
            }
            self.stop(out);
        }

        // A feature gate may have changed the slot time.
        let time = parent.slot_time(slot);
        let ticks_per_slot = self.config.ticks_per_slot;
        let slot_time = SlotTiming::of(slot, parent, view.config).slot_time();
        let config = RecorderConfig {
            ticks_per_slot,
            tick: slot_time / u32::try_from(ticks_per_slot).expect("a genesis has a few thousand at most"),
            hashes_per_tick: time.hashes_per_tick,
        };
        if self.config != config {
            self.config = config;
            out.external(Effect::Poh(RecorderInput::SetConfig(config)));
        }

        // The recorder keeps running through our consecutive slots, for at most two more windows.
        let mut last = slot;
        for _ in 0..2 * LEADER_WINDOW_SLOTS {
            let is_ours = view.leaders.leader(last.next()) == Some(view.config.identity);
            if !is_ours || parent.slot_time(last.next()) != time {
                break;
            }
            last = last.next();
        }

        let tick_height = TickHeight::end_of(parent.slot(), ticks_per_slot);
        self.run = Some(Run {
            parent: parent.slot(),
            block: None,
            last,
            hashed: tick_height,
            is_ahead: false,
        });
        out.external(Effect::Poh(RecorderInput::Start {
            generation: self.generation,
            tick_height,
            hash: parent.last_blockhash(),
            since: view.clock.anchor().at,
            until: TickHeight::end_of(last, ticks_per_slot),
        }));
        Some(last)
    }

    pub(super) fn stop(&mut self, out: &mut Out) {
        self.generation += 1;
        self.ticks = TickQueue::default();
        self.request = None;
        if self.run.take().is_some() {
            out.external(Effect::Poh(RecorderInput::Sleep));
        }
    }

    pub(super) fn begin_block(&mut self, slot: Slot, parent: &Bank) {
        let run = self
            .run
            .as_mut()
            .expect("the recorder is prepared before a block begins");
        run.block = Some(slot);
        self.request = None;

        let last_tick = TickHeight::end_of(slot, self.config.ticks_per_slot);
        let has_fixed_ticks = self.config.hashes_per_tick.is_some();
        self.ticks
            .begin_block(parent.last_blockhash(), last_tick, has_fixed_ticks);
    }

    /// Tells the recorder to make the remaining ticks of a slot at once.
    pub(super) fn finish_slot(&self, slot: Slot, out: &mut Out) {
        out.external(Effect::Poh(RecorderInput::Finish {
            generation: self.generation,
            slot,
        }));
    }

    /// Asks for the entry of an executed batch.
    pub(super) fn record(&mut self, slot: Slot, mixin: Hash, out: &mut Out) {
        self.requests += 1;
        out.external(Effect::Poh(RecorderInput::Record {
            generation: self.generation,
            id: self.requests,
            slot,
            mixins: vec![mixin],
        }));
        self.request = Some(Request {
            slot,
            mixin,
            refusal: None,
        });
    }

    /// Notes the recorder's progress. A batch that came before the ticks of the skipped slots were made is recorded now.
    pub(super) fn reached(&mut self, height: TickHeight, out: &mut Out) {
        if let Some(run) = &mut self.run {
            run.hashed = height;
        }
        if let Some(request) = self.request
            && request.refusal == Some(Refusal::SlotNotBegun)
            && height.next().slot(self.config.ticks_per_slot) >= request.slot
        {
            self.record(request.slot, request.mixin, out);
        }
    }
}
