//! Leader timing under Tower BFT: when this node's slots begin, and how the PoH recorder paces them.
//!
//! ```text
//!   reset to a parent -> plan our next slot -> PoH ticks early -> begin -> ticks and records ... -> last tick
//! ```
//!
//! Slots follow the timeline of the block that they build on: after a reset at time `t` to a block of slot `R`, slot
//! `N` begins at `t + (N - R - 1) * slot`. The recorder hashes the ticks of the missing slots before that moment, fast,
//! so that a slot after missing leaders still begins on time.
//!
//! The timeline is postponed while the node is stalled or a block is slow, so a slow machine skips no slots. It never
//! runs ahead of the hashes either: slots take as long as their [`Pace`] says, and our slot waits for a late recorder.
//!
//! A block can cover only a limited number of skipped slots, and leaders are known for one epoch ahead. To survive a
//! longer gap, the timeline starts over at the slot after the parent, as often as needed and on all nodes alike. Each
//! such pass is a *lap*.

use super::entries::{Entries, MISSING_SLOTS_MAX, Request};
use super::leader_rules::{ROTATION_SLOTS, grace_half_slots};
use super::pace::Pace;
use crate::{
    consensus::{chain_view::ChainView, cluster_progress::reached_by_others, cluster_votes::ClusterVotes, ports::Out},
    ports::Effect,
    producer::ports::{Input as Produce, Tick},
    replay::progress::Frozen,
};
use std::time::Duration;
use sundog_poh::{RecorderConfig, RecorderEffect, RecorderInput};
use sundog_reports::telemetry::Hold;
use sundog_types::{Hash, Now, Slot, TickHeight, bounded::before, schedule::LEADER_WINDOW_SLOTS};

/// How far ahead the schedule is searched for our next slot.
const LOOKAHEAD_SLOTS: u64 = 2_048;
/// The most leader slots in a row that are skipped because they already have shreds. The next reset looks further.
const TAKEN_SLOTS_MAX: usize = 64;
/// After a whole cluster has restarted, the leader that goes first gives the others this long to find their peers.
const RESUME_WAIT: Duration = Duration::from_millis(50);

/// The parent of our next block, and its timeline.
#[derive(Clone, Copy)]
struct Reset {
    slot: Slot,
    /// When the slot after it begins.
    at: Now,
    /// Whether we produced the parent.
    mine: bool,
}

/// Our next slot.
#[derive(Clone, Copy)]
struct Plan {
    slot: Slot,
    /// When the slot after the parent begins, or began, on this timeline.
    since: Now,
    /// When the recorder must start in order to be ready.
    wake: Now,
    /// When the slot begins, after any grace period for the previous leader.
    start: Now,
    /// Whether `start` has passed, and the slot waits only for the recorder.
    is_due: bool,
}

pub(crate) struct Timeline {
    pub(super) slot_time: Duration,
    reset: Option<Reset>,
    /// A parent that the tower chose while we were producing. It applies once our block is done.
    pub(crate) next_parent: Option<Slot>,
    plan: Option<Plan>,
    pace: Pace,
    recorder: RecorderConfig,
    /// The height of the recorder's last tick, while it runs.
    hashed: TickHeight,
    /// Output of the recorder from an earlier generation is ignored.
    pub(crate) generation: u64,
    /// The last slot that the recorder ticks to, while it runs.
    ticking_to: Option<Slot>,
    /// Whether the timeline was postponed after the recorder started.
    is_recorder_ahead: bool,
    /// The total postponement since the last block of another leader.
    postponed: Duration,
    pub(super) entries: Entries,
    /// Our block that the recorder's chain runs through, so that the next block may use the ticks that follow.
    recorded_slot: Option<Slot>,
    /// The block that the whole cluster has restarted from, if we lead first. Cleared when our slot is due.
    pub(super) resumed_from: Option<Slot>,
}

impl Timeline {
    pub(super) fn new(recorder: RecorderConfig, slot_time: Duration) -> Self {
        Self {
            slot_time,
            reset: None,
            next_parent: None,
            plan: None,
            pace: Pace::default(),
            recorder,
            hashed: TickHeight::default(),
            generation: 0,
            ticking_to: None,
            is_recorder_ahead: false,
            postponed: Duration::ZERO,
            entries: Entries::default(),
            recorded_slot: None,
            resumed_from: None,
        }
    }

    pub(crate) fn parent(&self) -> Option<Slot> {
        self.reset.map(|reset| reset.slot)
    }

    pub(super) const fn has_plan(&self) -> bool {
        self.plan.is_some()
    }

    pub(super) fn poll_timeout(&self, chain: &ChainView<'_>) -> Option<Now> {
        if chain.is_producing() {
            return None;
        }
        let plan = self.plan?;
        if self.ticking_to.is_none() {
            return Some(plan.wake);
        }

        // A slot that waits only for the recorder needs no timer, because each tick wakes the node.
        if plan.is_due && self.is_hashing_late(plan) {
            return None;
        }
        Some(plan.start)
    }

    /// How long our slot has been waiting for the recorder.
    pub(super) fn hashing_delay(&self, chain: &ChainView<'_>) -> Option<Duration> {
        let plan = self.plan?;
        if plan.is_due && self.is_hashing_late(plan) {
            Some(chain.now.since(plan.start))
        } else {
            None
        }
    }

    pub(crate) fn slow_hashing(&self) -> Option<Hold> {
        self.pace.diagnosis()
    }

    pub(super) fn check_invariants(&self) {
        assert!(
            self.plan.is_none_or(|plan| Some(plan.slot) > self.parent()),
            "our next slot precedes its parent"
        );
        assert!(
            self.ticking_to.is_some() || !self.entries.has_ticks(),
            "ticks of a stopped recorder remain"
        );
    }

    /// The slot that the clock is in.
    pub(super) fn slot_at(&self, now: Now, chain: &ChainView<'_>) -> Slot {
        let Some(reset) = self.reset else {
            return chain.forks.root();
        };
        let reset = self.current_lap(reset, now, chain);
        let elapsed_slots = now.since(reset.at).as_micros() / self.slot_time.as_micros().max(1);
        let elapsed_slots = u64::try_from(elapsed_slots).unwrap_or(u64::MAX);
        reset.slot.next().saturating_add(elapsed_slots)
    }

    /// When the block of a slot after the parent is due.
    pub(super) fn slot_end(&self, slot: Slot) -> Option<Now> {
        let reset = self.reset?;
        let steps = u32::try_from(slot.since(reset.slot)?.get()).ok()?;
        Some(reset.at.after(self.slot_time * steps))
    }

    /// Moves every slot of this timeline later.
    pub(super) fn postpone(&mut self, delay: Duration) {
        let Some(reset) = &mut self.reset else { return };
        reset.at = reset.at.after(delay);
        if let Some(plan) = &mut self.plan {
            plan.since = plan.since.after(delay);
            plan.wake = plan.wake.after(delay);
            plan.start = plan.start.after(delay);
        }
        self.postponed += delay;
        self.is_recorder_ahead = self.ticking_to.is_some();
    }

    /// Undoes postponements if the other validators have passed our `slot` meanwhile, and returns whether it did. The
    /// cluster has not waited for this node, so a block in that slot would only be a fork.
    pub(super) fn catch_up(&mut self, slot: Slot, votes: &ClusterVotes, chain: &ChainView<'_>, out: &mut Out) -> bool {
        // A slow machine cannot catch up: by the time it had hashed up to a later slot, that slot would have passed too.
        if self.pace.is_slow() || self.postponed < self.slot_time {
            return false;
        }
        let slots_behind = reached_by_others(votes, chain).get().saturating_sub(slot.get());
        if slots_behind == 0 {
            return false;
        }

        let Some(reset) = &mut self.reset else { return false };
        let time_behind = self.slot_time * u32::try_from(slots_behind).unwrap_or(u32::MAX);
        let undone = self.postponed.min(time_behind);
        reset.at = before(reset.at, undone);
        self.postponed -= undone;
        self.stop_recorder(out);
        true
    }

    /// Starts the timeline of a new parent, and plans our next slot on it.
    pub(super) fn reset(&mut self, parent: &Frozen, chain: &ChainView<'_>, out: &mut Out) {
        let slot = parent.bank.slot();
        // After our own block the old timeline continues, and so does the recorder if it is still in step.
        let continues = parent.mine && self.ticking_to.is_some() && self.recorded_slot == Some(slot);
        let is_in_step = continues && !self.is_recorder_ahead && !self.entries.has_run_over;
        let mut at = if continues {
            self.slot_end(slot).expect("our block had a parent")
        } else {
            chain.now
        };
        if !is_in_step || chain.config.policies.production.discards_saved_time {
            at = at.min(chain.now);
        }

        if !is_in_step {
            self.stop_recorder(out);
        }
        if !parent.mine {
            self.postponed = Duration::ZERO;
        }

        self.pace = Pace::after(&parent.bank, chain.config);
        self.slot_time = self.pace.slot_time();
        self.reset = Some(Reset {
            slot,
            at,
            mine: parent.mine,
        });
        self.next_parent = None;
        self.plan(slot.next(), chain, out);
    }

    /// Plans our first slot at or after `from`. A recorder that would not reach the end of that slot is stopped, and
    /// started again later.
    pub(super) fn plan(&mut self, from: Slot, chain: &ChainView<'_>, out: &mut Out) {
        self.plan = if chain.cluster.wait.is_some() {
            None
        } else {
            self.next_plan(from, chain)
        };
        let Some(plan) = self.plan else { return };

        let is_other_lap = Some(plan.since) != self.reset.map(|reset| reset.at);
        let ends_too_early = Some(plan.slot) > self.ticking_to;
        if is_other_lap || ends_too_early {
            self.stop_recorder(out);
        }
    }

    /// Starts the recorder when it is time, and returns the planned slot once that has begun.
    pub(super) fn due_slot(&mut self, chain: &ChainView<'_>, out: &mut Out) -> Option<Slot> {
        if chain.is_producing() {
            return None;
        }
        let plan = self.plan?;

        // A recorder that started before a postponement would tick too early, so it starts again. On a slow machine,
        // keeping the hashes matters more than the timing of our ticks.
        if self.is_recorder_ahead && chain.now.reached(plan.start) && !plan.is_due && !self.pace.is_slow() {
            self.stop_recorder(out);
        }
        if self.ticking_to.is_none() && chain.now.reached(plan.wake) {
            self.start_recorder(plan, chain, out);
        }

        if !chain.now.reached(plan.start) {
            return None;
        }
        if self.is_hashing_late(plan) {
            if let Some(plan) = &mut self.plan {
                plan.is_due = true;
            }
            return None;
        }
        Some(plan.slot)
    }

    pub(super) fn begin(&mut self, slot: Slot, chain: &ChainView<'_>, out: &mut Out) {
        self.plan = None;
        let Some(Frozen { bank, .. }) = self.parent().and_then(|parent| chain.forks.get(parent)) else {
            return;
        };

        let scheduled_end = self.slot_end(slot).unwrap_or(chain.now);
        let ends = scheduled_end.min(chain.now.after(self.slot_time));
        out.produce(Produce::Begin {
            slot,
            parent: bank.slot(),
            ends,
        });

        self.recorded_slot = Some(slot);
        let last_tick = TickHeight::end_of(slot, self.recorder.ticks_per_slot);
        let has_fixed_ticks = self.recorder.hashes_per_tick.is_some();
        self.entries.begin(bank.last_blockhash(), last_tick, has_fixed_ticks);
        self.entries.release_ticks(out);
    }

    /// Gives our block its ticks. They also go out during a long batch, and show the others that the block has begun.
    pub(super) fn pass_ticks(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        if chain.producer.block().is_some() {
            self.entries.release_ticks(out);
        }
    }

    pub(super) fn record(&mut self, id: u64, slot: Slot, mixin: Hash, out: &mut Out) {
        let request = Request {
            generation: self.generation,
            id,
            slot,
            mixin,
        };
        self.entries.request(request, out);
    }

    /// Tells the recorder to make the remaining ticks of a slot at once.
    pub(super) fn finish_slot(&self, slot: Slot, out: &mut Out) {
        out.external(Effect::Poh(RecorderInput::Finish {
            generation: self.generation,
            slot,
        }));
    }

    pub(super) fn handle_poh(&mut self, effect: RecorderEffect, chain: &ChainView<'_>, out: &mut Out) {
        match effect {
            RecorderEffect::Tick {
                generation,
                height,
                num_hashes,
                hash,
            } if generation == self.generation => {
                self.hashed = height;
                self.entries.add_tick(Tick {
                    height,
                    num_hashes,
                    hash,
                });
                self.entries.retry_at(height, chain, out);
                self.pass_ticks(chain, out);
            }
            RecorderEffect::Recorded {
                generation, entries, ..
            } if generation == self.generation => {
                let (num_hashes, hash) = *entries.first().expect("one entry for one mixin");
                self.entries.recorded(num_hashes, hash, out);
            }
            RecorderEffect::Refused { generation, why, .. } if generation == self.generation => {
                self.entries.refused(why, out);
            }
            // The recorder was reset after it made these.
            RecorderEffect::Tick { .. } | RecorderEffect::Recorded { .. } | RecorderEffect::Refused { .. } => {}
        }
    }

    pub(super) fn abandon(&mut self, out: &mut Out) {
        self.plan = None;
        self.stop_recorder(out);
    }

    pub(super) fn stop_recorder(&mut self, out: &mut Out) {
        self.generation += 1;
        self.entries = Entries::default();
        self.is_recorder_ahead = false;
        self.recorded_slot = None;
        if self.ticking_to.take().is_some() {
            out.external(Effect::Poh(RecorderInput::Sleep));
        }
    }

    /// Whether the recorder has more than a slot's ticks to make before our slot. After a restart of the whole cluster,
    /// it is told to make them only when the slot begins.
    fn is_hashing_late(&self, plan: Plan) -> bool {
        let needed = TickHeight::end_of(plan.slot.saturating_sub(2), self.recorder.ticks_per_slot);
        let is_late = self.ticking_to.is_some() && self.hashed < needed;
        is_late && self.resumed_from.is_none()
    }

    fn start_recorder(&mut self, plan: Plan, chain: &ChainView<'_>, out: &mut Out) {
        let Some(reset) = self.reset else { return };
        let Some(Frozen { bank, .. }) = chain.forks.get(reset.slot) else {
            // Another fork was rooted, and the reset to it will make a new plan.
            self.plan = None;
            return;
        };

        // A feature gate may have changed the slot time.
        let time = bank.slot_time(plan.slot);
        let ticks_per_slot = self.recorder.ticks_per_slot;
        let slot_time = Pace::of(plan.slot, bank, chain.config).slot_time();
        let tick = slot_time / u32::try_from(ticks_per_slot).expect("a genesis has a few thousand at most");
        let config = RecorderConfig {
            ticks_per_slot,
            tick,
            hashes_per_tick: time.hashes_per_tick,
        };
        if self.recorder != config {
            self.recorder = config;
            out.external(Effect::Poh(RecorderInput::Pace(config)));
        }

        // The recorder keeps running through our consecutive slots, for at most two more windows.
        let following = (1..=2 * LEADER_WINDOW_SLOTS).map(|next| plan.slot.saturating_add(next));
        let ours = following.take_while(|slot| chain.is_leader(*slot) && bank.slot_time(*slot) == time);
        let last = ours.last().unwrap_or(plan.slot);
        out.produce(Produce::MarkLed(last));

        self.reset = Some(Reset {
            at: plan.since,
            ..reset
        });
        self.ticking_to = Some(last);
        self.hashed = TickHeight::end_of(reset.slot, ticks_per_slot);
        out.external(Effect::Poh(RecorderInput::Start {
            generation: self.generation,
            tick_height: self.hashed,
            hash: bank.last_blockhash(),
            since: plan.since,
            until: TickHeight::end_of(last, ticks_per_slot),
        }));
    }

    /// The reset as of `now`, on a timeline that starts over after every [`slots_per_lap`].
    fn current_lap(&self, reset: Reset, now: Now, chain: &ChainView<'_>) -> Reset {
        let lap = self.slot_time * slots_per_lap(reset.slot, chain);
        let laps = now.since(reset.at).as_micros() / lap.as_micros().max(1);
        Reset {
            at: reset.at.after(lap * u32::try_from(laps).unwrap_or(u32::MAX)),
            ..reset
        }
    }

    /// Our next slot at or after `from` in this lap, or else our first in the next lap.
    fn next_plan(&self, from: Slot, chain: &ChainView<'_>) -> Option<Plan> {
        let this_lap = self.current_lap(self.reset?, chain.now, chain);
        let next_lap = Reset {
            at: this_lap.at.after(self.slot_time * slots_per_lap(this_lap.slot, chain)),
            ..this_lap
        };
        self.plan_in(this_lap, from, chain)
            .or_else(|| self.plan_in(next_lap, next_lap.slot.next(), chain))
    }

    /// Plans our first slot at or after `from`, unless that slot lies beyond this lap.
    fn plan_in(&self, lap: Reset, from: Slot, chain: &ChainView<'_>) -> Option<Plan> {
        let last_led = chain.producer.last_led().unwrap_or_default();
        let first = next_free_slot(lap.slot.max(last_led).next(), chain)?;

        // Skip our slots that the previous leader's grace period covers, and those that the clock has passed.
        let halves = grace_half_slots(chain.leaders, &chain.config.identity, lap.slot, lap.mine, first);
        let mut not_before = from.max(first.saturating_add(u64::from(halves / 2)));
        if chain.now.since(lap.at) > self.slot_time {
            not_before = not_before.max(self.slot_at(chain.now, chain));
        }
        let slot = next_free_slot(not_before, chain)?;

        let missing = |slot: Slot| u32::try_from(slot.get().saturating_sub(lap.slot.next().get())).unwrap_or(u32::MAX);
        if missing(slot) >= slots_per_lap(lap.slot, chain) {
            return None;
        }

        let begins = |slot| lap.at.after(self.slot_time.saturating_mul(missing(slot)));
        let start = begins(slot).max(begins(first).after(self.slot_time * halves / 2));
        if self.resumed_from == Some(lap.slot) {
            let start = lap.at.after(start.since(lap.at).min(RESUME_WAIT));
            return Some(Plan {
                slot,
                since: lap.at,
                wake: start,
                start,
                is_due: false,
            });
        }

        let head_start = self.pace.head_start(missing(slot));
        let wake = lap.at.after(begins(slot).since(lap.at).saturating_sub(head_start));
        Some(Plan {
            slot,
            since: lap.at,
            wake,
            start,
            is_due: false,
        })
    }
}

/// The length of a lap: how many slots after `parent` the next block may come.
///
/// A block can cover only a limited number of skipped slots. A lap also uses only half of the known leader schedule. The
/// rest is left for moving the root, which extends the schedule.
fn slots_per_lap(parent: Slot, chain: &ChainView<'_>) -> u32 {
    let scheduled = chain
        .leaders
        .known_end()
        .since(parent.next())
        .map_or(0, |slots| slots.get());
    // If no leader is known after the parent, no block can follow, so the schedule sets no limit.
    let usable = if scheduled == 0 {
        u64::MAX
    } else {
        (scheduled / 2).max(scheduled.min(ROTATION_SLOTS))
    };
    u32::try_from(usable.min(MISSING_SLOTS_MAX + 1)).expect("a few thousand")
}

/// Our first slot from `from` on that has no shreds. An earlier run or a duplicate instance may have produced some.
fn next_free_slot(from: Slot, chain: &ChainView<'_>) -> Option<Slot> {
    let next = |from| {
        chain
            .leaders
            .next_slot_of(&chain.config.identity, from, LOOKAHEAD_SLOTS)
    };
    let ours = std::iter::successors(next(from), |slot| next(slot.next()));
    ours.take(TAKEN_SLOTS_MAX)
        .find(|slot| chain.turbine.slot_status(*slot).is_none())
}
