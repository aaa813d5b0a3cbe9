//! Making blocks: when this node's slots begin.
//!
//! ```text
//!  Reset(block) -> plan the next own slot -> PoH ticks early -> begin -> execute, record, commit ... -> last tick -> freeze
//!                                                               `own_block.rs`   entries -> `broadcast.rs`
//! ```
//!
//! A block that was begun is finished, even if the tower would build on another by then: that costs only the rest of
//! its slot, and the block may still win. It is given up only when the root has left its fork.
//!
//! Slots follow the timeline of the block that they build on: after a reset at time `t` to a block of slot `R`, slot
//! `N` begins at `t + (N - R - 1) * slot`. The recorder hashes the ticks of the missing slots before that moment, fast,
//! so that a slot after missing leaders still begins on time.
//!
//! A block can make up for a limited number of missing slots, and leaders are known for one epoch ahead. A cluster that
//! stood still for longer, for example because all its processes were halted, goes on all the same: the timeline starts
//! over at the slot after the block that is built on, as often as needed, and on all nodes alike.

use super::{
    Effect, Event, Node,
    broadcast::Broadcast,
    own_block::{OwnBlock, Tick},
    windows,
};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use sundog_poh::{RecorderConfig, RecorderEffect, RecorderInput};
use sundog_runtime::{Bank, rules::SlotTime};
use sundog_types::{Effects, Now, Slot, TickHeight, health::Leaderless, schedule::LEADER_WINDOW_SLOTS};

/// How far ahead the schedule is searched for the next own slot.
const LOOKAHEAD_SLOTS: u64 = 2_048;
/// The most missing slots that a block makes up for: their ticks are entries of the block (48 bytes each, 64 a slot),
/// and must leave room for a full block's transactions among the slot's 32,768 data shreds.
pub(super) const MISSING_SLOTS_MAX: u64 = 3_072;
/// Within this many slots some leader is online, if more than a third of the stake is.
const ROUNDS_SLOTS: u64 = 32;
/// The most ticks kept that belong to no block yet: those of the missing slots and of the windows after them.
const TICKS_MAX: usize = 64 * (MISSING_SLOTS_MAX + 4 * LEADER_WINDOW_SLOTS) as usize;
// A block names its parent by a distance of 16 bits (protocol/shreds.md#headers).
const _: () = assert!(MISSING_SLOTS_MAX < 65_535);
/// The most own slots in a row that are passed over because shreds of them are held. After that many, the next reset
/// looks again.
const HELD_SLOTS_MAX: usize = 64;
/// How many slots ahead Gulf Stream knows the leaders: it holds transactions for 20
/// (protocol/transport.md#leaders-ahead).
pub(super) const UPCOMING_SLOTS: u64 = 32;

/// The block that the next own slot builds on, and its timeline.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reset {
    pub(super) slot: Slot,
    /// When the slot after it begins.
    pub(super) at: Now,
    mine: bool,
}

impl Reset {
    /// This reset as of `now`, with a timeline that starts over every `reach` slots.
    fn turned(self, now: Now, slot: Duration, reach: u32) -> Self {
        let turn = slot * reach;
        let turns = now.since(self.at).as_micros() / turn.as_micros().max(1);
        Self { at: self.at.after(turn * u32::try_from(turns).unwrap_or(u32::MAX)), ..self }
    }
}

/// A planned slot of this node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Planned {
    slot: Slot,
    /// When the slot after the block built on begins, or began, on this timeline.
    since: Now,
    /// When it begins.
    start: Now,
    /// When the recorder must start to be ready by then.
    wake: Now,
}

/// A node's state as a leader.
#[derive(Default)]
pub(super) struct Leading {
    pub(super) generation: u64,
    /// The block to build on.
    pub(super) reset: Option<Reset>,
    /// A reset that came while a block was being made; it applies once that block is done.
    pub(super) later: Option<Slot>,
    /// The last slot that the recorder ticks to, while it runs.
    ticking: Option<Slot>,
    pub(super) ticks: VecDeque<Tick>,
    pub(super) planned: Option<Planned>,
    pub(super) block: Option<OwnBlock>,
    /// The last own slot begun in this run.
    pub(super) begun: Option<Slot>,
    /// The own block that the recorder's chain runs through, so that the next block may use the ticks that follow.
    carried: Option<Slot>,
    /// No slot up to here may be led: it may have been led already, before a restart.
    pub(super) led_before: Option<Slot>,
    /// Own slots up to here are durably marked as led.
    pub(super) marked: Option<Slot>,
    marking: Option<Slot>,
    /// The own block that is being frozen.
    pub(super) freezing: Option<OwnBlock>,
    pub(super) broadcast: Broadcast,
    /// Set while the cluster has no leaders left.
    pub(super) leaderless: Option<Leaderless>,
}

impl Leading {
    /// The state after a start. `led`: the last slot that may have been led before it, if any.
    pub(super) fn after(led: Option<Slot>) -> Self {
        Self { led_before: led, marked: led, ..Self::default() }
    }

    /// Whether this run of the node made the block of `slot`.
    pub(super) fn made(&self, slot: Slot) -> bool {
        self.begun.is_some_and(|begun| slot <= begun) && self.led_before.is_none_or(|led| slot > led)
    }

    /// When there is something to do.
    pub(super) fn poll_timeout(&self) -> Option<Now> {
        if self.block.is_some() || self.freezing.is_some() {
            return None;
        }
        self.planned.map(|p| if self.ticking.is_some() { p.start } else { p.wake })
    }
}

impl Node {
    /// The slot that the clock is in, by the timeline of the block built on.
    #[must_use]
    pub fn clock_slot(&self, now: Now) -> Slot {
        let Some(reset) = self.leading.reset else { return self.slots.root() };
        let reset = reset.turned(now, self.config.slot, self.reach(reset.slot));
        let elapsed = now.since(reset.at).as_micros() / self.config.slot.as_micros().max(1);
        reset.slot.next().saturating_add(u64::try_from(elapsed).unwrap_or(u64::MAX))
    }

    /// How many slots after `block` the next block may come. It can make up for a limited number of missing slots. And
    /// only half of the slots whose leaders are known are used: the rest is left for moving the root, which makes
    /// further leaders known.
    fn reach(&self, block: Slot) -> u32 {
        let led = self.cluster.leaders.known_end().since(block.next()).map_or(0, |slots| slots.get());
        let led = (led / 2).max(led.min(ROUNDS_SLOTS));
        // If nobody is known to lead after it, nothing follows, whatever the time.
        let led = if led == 0 { u64::MAX } else { led };
        u32::try_from(led.min(MISSING_SLOTS_MAX + 1)).expect("a few thousand")
    }

    /// Reports a chain that stands still at the end of the known schedule. If others vote beyond that end, this node is
    /// only behind.
    pub(super) fn check_leaders(&mut self) {
        let from = self.cluster.leaders.known_end();
        let patience = self.config.slot * ROUNDS_SLOTS as u32;
        let ended = self.slots.record(self.slots.highest()).and_then(|record| record.ended);
        let stands = self.now.since(ended.unwrap_or(self.startup.started)) > patience;
        let at_end = self.slots.highest().saturating_add(ROUNDS_SLOTS) >= from && self.voted_beyond(1) < Some(from);
        let found = (stands && at_end).then_some(Leaderless { from, root: self.roots.tower });
        if std::mem::replace(&mut self.leading.leaderless, found) != found {
            self.out.extend(found.map(|found| Effect::Event(Event::Leaderless(found))));
        }
    }

    /// Builds on `slot` from now on.
    pub(super) fn lead_reset(&mut self, slot: Slot) {
        if self.leading.block.is_some() || self.leading.freezing.as_ref().is_some_and(|freezing| freezing.slot != slot)
        {
            self.leading.later = Some(slot);
            return;
        }
        let Some(frozen) = self.slots.get(slot) else { return };
        let mine = frozen.mine;
        let slot_time = frozen.bank.slot_time(slot.next()).duration;
        let continues = mine && self.leading.ticking.is_some() && self.leading.carried == Some(slot);
        self.leading.later = None;
        let at = if continues {
            let before = self.leading.reset.expect("a block was made on a reset");
            let steps = slot.since(before.slot).map_or(0, |d| u32::try_from(d.get()).unwrap_or(u32::MAX));
            before.at.after(self.config.slot * steps)
        } else {
            self.sleep_recorder();
            self.now
        };
        self.config.slot = slot_time;
        self.leading.reset = Some(Reset { slot, at, mine });
        self.plan(slot.next());
        self.tell_upcoming();
        self.lead_timeout();
    }

    pub(super) fn sleep_recorder(&mut self) {
        self.leading.generation += 1;
        self.leading.ticks.clear();
        self.leading.carried = None;
        if self.leading.ticking.take().is_some() {
            self.out.push(Effect::Poh(RecorderInput::Sleep));
        }
    }

    /// Plans the first own slot at or after `from` on the present reset. A recorder that would stop before the end of
    /// that slot is put to sleep; it is started again later, to run to that slot's last tick.
    pub(super) fn plan(&mut self, from: Slot) {
        self.leading.planned = self.next_own(from).filter(|_| self.startup.wait.is_none());
        let since = self.leading.reset.map(|reset| reset.at);
        let other_time = self.leading.planned.is_some_and(|planned| Some(planned.since) != since);
        if other_time || self.leading.planned.map(|p| p.slot) > self.leading.ticking {
            self.sleep_recorder();
        }
    }

    /// Plans the next own slot if none is planned, for example after a block was given up.
    pub(super) fn lead_again(&mut self) {
        let idle = self.leading.block.is_none() && self.leading.freezing.is_none() && self.leading.planned.is_none();
        let reset = self.leading.reset.map(|reset| reset.slot).filter(|slot| self.slots.get(*slot).is_some());
        if let Some(reset) = reset.filter(|_| idle) {
            self.plan(reset.next());
            self.lead_timeout();
        }
    }

    /// The first own slot from `from` on that nobody has made a block in: another instance with this identity may have,
    /// or an earlier run.
    fn next_free(&self, from: Slot) -> Option<Slot> {
        let own = |from| self.cluster.leaders.next_slot_of(&self.config.identity, from, LOOKAHEAD_SLOTS);
        let slots = std::iter::successors(own(from), |slot| own(slot.next()));
        slots.take(HELD_SLOTS_MAX).find(|slot| self.turbine.slot_status(*slot).is_none())
    }

    /// The next own slot at or after `from`, or if there is none on the present timeline, the first on the next.
    fn next_own(&self, from: Slot) -> Option<Planned> {
        let reset = self.leading.reset?;
        let reach = self.reach(reset.slot);
        let present = reset.turned(self.now, self.config.slot, reach);
        let next = Reset { at: present.at.after(self.config.slot * reach), ..present };
        self.next_own_on(from, (present, reach)).or_else(|| self.next_own_on(reset.slot.next(), (next, reach)))
    }

    fn next_own_on(&self, from: Slot, (reset, reach): (Reset, u32)) -> Option<Planned> {
        let made = self.leading.begun.max(self.leading.led_before);
        let first = self.next_free(made.map_or(reset.slot.next(), |made| reset.slot.max(made).next()))?;
        let halves =
            windows::grace_halves(&self.cluster.leaders, &self.config.identity, (reset.slot, reset.mine), first);
        let not_before = from.max(first.saturating_add(u64::from(halves / 2)));
        let not_before = if self.now.since(reset.at) > self.config.slot {
            not_before.max(self.clock_slot(self.now))
        } else {
            not_before
        };
        let slot = self.next_free(not_before)?;
        let missing = |slot: Slot| slot.since(reset.slot).map_or(0, |d| d.get().saturating_sub(1));
        let begins = |slot| {
            let missing = u32::try_from(missing(slot)).unwrap_or(u32::MAX);
            reset.at.after(self.config.slot.saturating_mul(missing))
        };
        let missing = u32::try_from(missing(slot)).ok().filter(|missing| *missing < reach)?;
        let start = begins(slot).max(begins(first).after(self.config.slot * halves / 2));
        // One slot, and a tenth of the missing ones: the recorder makes late ticks twenty times as fast as they fall due.
        let early = self.config.slot + self.config.slot / 10 * missing.min(1_000);
        let wake_after = begins(slot).since(reset.at).saturating_sub(early);
        Some(Planned { slot, since: reset.at, start, wake: reset.at.after(wake_after) })
    }

    /// Starts the recorder, or begins a slot, if it is time.
    pub(super) fn lead_timeout(&mut self) {
        if self.leading.block.is_some() || self.leading.freezing.is_some() {
            return;
        }
        let Some(planned) = self.leading.planned else { return };
        if self.leading.ticking.is_none() && self.now.reached(planned.wake) {
            self.start_recorder(planned);
        }
        if !self.now.reached(planned.start) {
            return;
        }
        if self.may_begin(planned) {
            return self.begin(planned);
        }
        let (slot, parent) = (planned.slot, self.leading.reset.map_or(Slot::ZERO, |reset| reset.slot));
        if let Some(last) = self.consensus.newest_own(parent).filter(|_| !self.consensus.may_build(parent, slot)) {
            self.counters.unpropagated += 1;
            self.out.push(Effect::Event(Event::Unpropagated { slot, last }));
        }
        self.plan(planned.slot.next());
    }

    fn start_recorder(&mut self, planned: Planned) {
        let Some(reset) = self.leading.reset else { return };
        let Some(frozen) = self.slots.get(reset.slot) else {
            // Another fork was rooted: the reset to it makes a new plan.
            self.leading.planned = None;
            return;
        };
        let hash = frozen.bank.last_blockhash();
        let bank = Arc::clone(&frozen.bank);
        let time = bank.slot_time(planned.slot);
        self.pace_recorder(time);
        // The recorder runs on through the own slots that follow, two windows at most.
        let next = (1..=2 * LEADER_WINDOW_SLOTS).map(|next| planned.slot.saturating_add(next));
        let is_own = |slot: &Slot| {
            self.cluster.leaders.leader(*slot) == Some(self.config.identity) && bank.slot_time(*slot) == time
        };
        let last = next.take_while(is_own).last().unwrap_or(planned.slot);
        self.mark_led(last);
        self.leading.reset = Some(Reset { at: planned.since, ..reset });
        self.leading.ticking = Some(last);
        self.out.push(Effect::Poh(RecorderInput::Start {
            generation: self.leading.generation,
            tick_height: TickHeight::end_of(reset.slot, self.config.ticks_per_slot),
            hash,
            since: planned.since,
            until: TickHeight::end_of(last, self.config.ticks_per_slot),
        }));
    }

    /// Tells the recorder if a feature gate has changed the slot time.
    fn pace_recorder(&mut self, time: SlotTime) {
        let ticks_per_slot = self.config.ticks_per_slot;
        let tick = time.duration / u32::try_from(ticks_per_slot).expect("a genesis has a few thousand at most");
        let pace = RecorderConfig { ticks_per_slot, tick, hashes_per_tick: time.hashes_per_tick };
        if std::mem::replace(&mut self.config.pace, pace) != pace {
            self.out.push(Effect::Poh(RecorderInput::Pace(pace)));
        }
    }

    /// Marks the slots up to `last` as led, durably, before any shred of them leaves.
    fn mark_led(&mut self, last: Slot) {
        if self.leading.marked.max(self.leading.marking).is_some_and(|marked| marked >= last) {
            return;
        }
        self.leading.marking = Some(last);
        let mut batch = sundog_types::store::Batch::default();
        sundog_ledger::put_led(&mut batch, last);
        let durable = Some(self.disk.expect(super::memory::Awaited::Led(last)));
        self.out.push(Effect::Write { batch, durable });
    }

    /// Marks only those slots as led that were begun, so that the node may lead the others after its next start.
    pub(super) fn return_slots(&self, out: &mut Effects<Effect>) {
        let led = self.leading.begun.max(self.leading.led_before).unwrap_or_default();
        if self.leading.marked.max(self.leading.marking).is_some_and(|marked| marked > led) {
            let mut batch = sundog_types::store::Batch::default();
            sundog_ledger::put_led(&mut batch, led);
            out.push(Effect::Write { batch, durable: None });
        }
    }

    fn may_begin(&self, planned: Planned) -> bool {
        let slot = planned.slot;
        if self.leading.reset.is_none() || self.leading.begun.is_some_and(|begun| slot <= begun) {
            return false;
        }
        let why = if self.config.omits.slots {
            "has an injected fault".to_owned()
        } else if self.leading.broadcast.is_behind() {
            "is still broadcasting two earlier blocks".to_owned()
        } else if self.turbine.slot_status(slot).is_some() {
            "already has shreds for the slot".to_owned()
        } else if let Some(hold) = self.leader_hold(slot) {
            hold.to_string()
        } else {
            return true;
        };
        tracing::info!(%slot, "skipped our leader slot: this node {why}");
        false
    }

    fn begin(&mut self, planned: Planned) {
        self.leading.planned = None;
        let Some(reset) = self.leading.reset else { return };
        let Some(parent) = self.slots.get(reset.slot) else { return };
        let slot = planned.slot;
        let bank = Box::new(Bank::child(&parent.bank, slot, self.config.identity));
        self.leading.begun = Some(slot);
        self.leading.carried = Some(slot);
        self.leading.block = Some(OwnBlock::new(self.now, reset.slot, bank));
        self.broadcast_open(slot, reset.slot);
        let root = self.roots.tower;
        self.out.push(Effect::Event(Event::BankCreated { slot, parent: reset.slot, root }));
        self.out.push(Effect::Event(Event::SlotStarted { slot, leader: self.config.identity, mine: true }));
        self.gulf(sundog_gulfstream::Input::Leading { slot: Some(slot) });
        self.absorb_ticks();
    }

    /// Handles the recorder's output.
    pub(super) fn lead_poh(&mut self, effect: RecorderEffect) {
        match effect {
            RecorderEffect::Tick { generation, height, num_hashes, hash } if generation == self.leading.generation => {
                if self.leading.ticks.len() < TICKS_MAX {
                    self.leading.ticks.push_back(Tick { height, num_hashes, hash });
                }
                self.absorb_ticks();
            }
            RecorderEffect::Recorded { generation, id, entries } if generation == self.leading.generation => {
                self.recorded(id, &entries);
            }
            RecorderEffect::Refused { generation, id, .. } if generation == self.leading.generation => self.refused(id),
            _ => {}
        }
    }

    /// Sends what has waited for the own slots up to `slot` to be durably marked as led.
    pub(super) fn lead_marked(&mut self, slot: Slot) {
        self.leading.marked = self.leading.marked.max(Some(slot));
        self.broadcast_pump();
    }
}
