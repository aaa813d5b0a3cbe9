//! Leader timing under Tower BFT: when this node's slots begin, and how the PoH recorder paces them.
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

use crate::{Effect, Event, Job, Node, leading::ROUNDS_SLOTS, windows};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use sundog_poh::{RecorderConfig, RecorderEffect, RecorderInput};
use sundog_runtime::{Bank, rules::SlotTime};
use sundog_types::{Hash, Now, Slot, TickHeight, schedule::LEADER_WINDOW_SLOTS};

/// How far ahead the schedule is searched for the next own slot.
const LOOKAHEAD_SLOTS: u64 = 2_048;
/// The most missing slots that a block makes up for: their ticks are entries of the block (48 bytes each, 64 a slot),
/// and must leave room for a full block's transactions among the slot's 32,768 data shreds.
pub(crate) const MISSING_SLOTS_MAX: u64 = 3_072;
/// The most ticks kept that belong to no block yet: those of the missing slots and of the windows after them.
const TICKS_MAX: usize = 64 * (MISSING_SLOTS_MAX + 4 * LEADER_WINDOW_SLOTS) as usize;
// A block names its parent by a distance of 16 bits (protocol/shreds.md#headers).
const _: () = assert!(MISSING_SLOTS_MAX < 65_535);
/// The most own slots in a row that are passed over because shreds of them are held. After that many, the next reset
/// looks again.
const HELD_SLOTS_MAX: usize = 64;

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

/// A tick of the recorder that no block holds yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tick {
    pub(super) height: TickHeight,
    pub(super) num_hashes: u64,
    pub(super) hash: Hash,
}

/// The leader's timeline, and the state of its recorder.
#[derive(Default)]
pub(super) struct Timeline {
    pub(super) generation: u64,
    /// The block to build on.
    pub(super) reset: Option<Reset>,
    /// A reset that came while a block was being made; it applies once that block is done.
    pub(super) later: Option<Slot>,
    /// The last slot that the recorder ticks to, while it runs.
    ticking: Option<Slot>,
    ticks: VecDeque<Tick>,
    planned: Option<Planned>,
    /// The own block that the recorder's chain runs through, so that the next block may use the ticks that follow.
    carried: Option<Slot>,
}

impl Timeline {
    /// When there is something to do.
    pub(super) fn poll_timeout(&self) -> Option<Now> {
        self.planned.map(|p| if self.ticking.is_some() { p.start } else { p.wake })
    }
}

impl Node {
    /// The slot that the clock is in, by the timeline of the block built on.
    pub(super) fn timeline_slot(&self, now: Now) -> Slot {
        let Some(reset) = self.tower.timeline.reset else { return self.slots.root() };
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

    /// Builds on `slot` from now on.
    pub(super) fn lead_reset(&mut self, slot: Slot) {
        if self.leading.block.is_some() || self.leading.freezing.as_ref().is_some_and(|freezing| freezing.slot != slot)
        {
            self.tower.timeline.later = Some(slot);
            return;
        }
        let Some(frozen) = self.slots.get(slot) else { return };
        let mine = frozen.mine;
        let slot_time = frozen.bank.slot_time(slot.next()).duration;
        let continues = mine && self.tower.timeline.ticking.is_some() && self.tower.timeline.carried == Some(slot);
        self.tower.timeline.later = None;
        let at = if continues {
            let before = self.tower.timeline.reset.expect("a block was made on a reset");
            let steps = slot.since(before.slot).map_or(0, |d| u32::try_from(d.get()).unwrap_or(u32::MAX));
            let on_time = before.at.after(self.config.slot * steps);
            if self.is_instant() { on_time.min(self.now) } else { on_time }
        } else {
            self.sleep_recorder();
            self.now
        };
        self.config.slot = slot_time;
        self.tower.timeline.reset = Some(Reset { slot, at, mine });
        self.plan(slot.next());
        self.tell_upcoming();
        if !self.config.replays_v2_recording {
            self.gulf(sundog_gulfstream::Input::Overtaken);
        }
        self.lead_timeout();
    }

    pub(super) fn sleep_recorder(&mut self) {
        self.tower.timeline.generation += 1;
        self.tower.timeline.ticks.clear();
        self.tower.timeline.carried = None;
        if self.tower.timeline.ticking.take().is_some() {
            self.out.push(Effect::Poh(RecorderInput::Sleep));
        }
    }

    /// Plans the first own slot at or after `from` on the present reset. A recorder that would stop before the end of
    /// that slot is put to sleep; it is started again later, to run to that slot's last tick.
    pub(super) fn plan(&mut self, from: Slot) {
        self.tower.timeline.planned = self.next_own(from).filter(|_| self.startup.wait.is_none());
        let since = self.tower.timeline.reset.map(|reset| reset.at);
        let other_time = self.tower.timeline.planned.is_some_and(|planned| Some(planned.since) != since);
        if other_time || self.tower.timeline.planned.map(|p| p.slot) > self.tower.timeline.ticking {
            self.sleep_recorder();
        }
    }

    /// Plans the next own slot if none is planned, for example after a block was given up.
    pub(super) fn lead_again(&mut self) {
        let idle = !self.leading.is_busy() && self.tower.timeline.planned.is_none();
        let reset = self.tower.timeline.reset.map(|reset| reset.slot).filter(|slot| self.slots.get(*slot).is_some());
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
        let reset = self.tower.timeline.reset?;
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
        if self.leading.is_busy() {
            return;
        }
        let Some(planned) = self.tower.timeline.planned else { return };
        if self.tower.timeline.ticking.is_none() && self.now.reached(planned.wake) {
            self.start_recorder(planned);
        }
        if !self.now.reached(planned.start) {
            return;
        }
        if self.may_begin(planned) {
            return self.begin(planned);
        }
        let (slot, parent) = (planned.slot, self.tower.timeline.reset.map_or(Slot::ZERO, |reset| reset.slot));
        if let Some(last) =
            self.tower.consensus.newest_own(parent).filter(|_| !self.tower.consensus.may_build(parent, slot))
        {
            self.counters.unpropagated += 1;
            self.out.push(Effect::Event(Event::Unpropagated { slot, last }));
        }
        self.plan(planned.slot.next());
    }

    fn start_recorder(&mut self, planned: Planned) {
        let Some(reset) = self.tower.timeline.reset else { return };
        let Some(frozen) = self.slots.get(reset.slot) else {
            // Another fork was rooted: the reset to it makes a new plan.
            self.tower.timeline.planned = None;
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
        self.tower.timeline.reset = Some(Reset { at: planned.since, ..reset });
        self.tower.timeline.ticking = Some(last);
        self.out.push(Effect::Poh(RecorderInput::Start {
            generation: self.tower.timeline.generation,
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

    fn may_begin(&self, planned: Planned) -> bool {
        let slot = planned.slot;
        if self.tower.timeline.reset.is_none() || self.leading.begun.is_some_and(|begun| slot <= begun) {
            return false;
        }
        let hold = || self.leader_hold(slot).map(|hold| hold.to_string());
        let Some(why) = self.cannot_lead(slot).map(str::to_owned).or_else(hold) else { return true };
        tracing::info!(%slot, "skipped our leader slot: this node {why}");
        false
    }

    fn begin(&mut self, planned: Planned) {
        self.tower.timeline.planned = None;
        let Some(reset) = self.tower.timeline.reset else { return };
        if self.slots.get(reset.slot).is_some() {
            self.tower.timeline.carried = Some(planned.slot);
            self.begin_block(planned.slot, reset.slot);
            self.absorb_ticks();
        }
    }

    /// Puts ticks into the block, up to its last one.
    pub(super) fn absorb_ticks(&mut self) {
        let Some(block) = self.leading.block.as_ref().filter(|block| block.has_bank()) else { return };
        let end = TickHeight::end_of(block.slot, self.config.ticks_per_slot);
        while let Some(tick) = self.tower.timeline.ticks.pop_front_if(|tick| tick.height <= end) {
            self.add_tick(tick.height, tick.num_hashes, tick.hash);
        }
        self.broadcast_pump();
        if self.leading.block.as_ref().is_some_and(|block| block.is_over() && block.is_idle()) {
            self.freeze_block(Job::Freeze);
        } else {
            self.produce();
        }
    }

    /// Takes the frozen bank of our block, and goes on with the next slot.
    pub(super) fn lead_frozen(&mut self, bank: Box<Bank>) {
        let slot = bank.slot();
        self.complete_own_block(bank);
        if let Some(later) = self.tower.timeline.later.take() {
            self.lead_reset(later);
        } else if self.tower.timeline.reset.is_some_and(|r| r.slot < slot) && self.tower.timeline.planned.is_none() {
            // The own block is not built on: its ticks are used up, and the next block needs others.
            self.sleep_recorder();
            self.plan(slot.next());
        }
        self.lead_timeout();
    }

    /// Drops the ticks of an abandoned block, and follows the reset that waited for it.
    pub(super) fn lead_abandoned(&mut self) {
        self.tower.timeline.planned = None;
        self.sleep_recorder();
        if let Some(later) = self.tower.timeline.later.take() {
            self.lead_reset(later);
        }
    }

    /// Handles the recorder's output.
    pub(crate) fn lead_poh(&mut self, effect: RecorderEffect) {
        match effect {
            RecorderEffect::Tick { generation, height, num_hashes, hash }
                if generation == self.tower.timeline.generation =>
            {
                if self.tower.timeline.ticks.len() < TICKS_MAX {
                    self.tower.timeline.ticks.push_back(Tick { height, num_hashes, hash });
                }
                self.absorb_ticks();
            }
            RecorderEffect::Recorded { generation, id, entries } if generation == self.tower.timeline.generation => {
                self.recorded(id, &entries);
            }
            RecorderEffect::Refused { generation, id, .. } if generation == self.tower.timeline.generation => {
                self.refused(id)
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Frozen, own_block::tests::in_the_middle};
    use sundog_types::Pubkey;

    /// A frozen block of another leader, with nothing in it.
    fn sibling(node: &Node, parent: Slot, slot: Slot) -> Frozen {
        let parent = &node.slots.get(parent).expect("it is frozen").bank;
        let mut bank = Bank::child(parent, slot, Pubkey::new_from_array([5; 32]));
        while bank.tick_height() < bank.max_tick_height() {
            bank.register_tick(&Hash::new_from_array([4; 32]));
        }
        bank.freeze();
        Frozen { bank: Arc::new(bank), mine: false, block_id: None, transactions: 0 }
    }

    #[test]
    fn a_block_on_a_fork_that_the_root_has_left_is_ended_and_the_node_leads_on_the_other_fork() {
        let (mut rig, slot) = in_the_middle();
        let node = &mut rig.node;
        let parent = node.leading.block.as_ref().expect("it is made").parent;
        let grandparent = node.slots.get(parent).expect("it is frozen").bank.parent_slot();
        let other = slot.saturating_add(2);
        assert!(node.slots.insert(sibling(node, grandparent, other)));
        node.lead_reset(other);
        assert!(
            node.leading.block.is_some() && node.tower.timeline.later == Some(other),
            "a reset alone lets it go on"
        );
        node.slots.set_root(other);
        node.lead_rooted();
        let next = node.leading.block.as_ref().map(|block| block.parent);
        assert!(next.is_none_or(|parent| parent == other) && node.leading.freezing.is_none());
        assert_eq!(node.tower.timeline.reset.map(|reset| reset.slot), Some(other));
        let died = |effect: &Effect| matches!(effect, Effect::Event(Event::Dead { slot: dead, .. }) if *dead == slot);
        assert!(node.out.iter().any(died), "it says so");
        rig.settle();
        let ended = rig.node.disk.ledger.highest_data_shred(slot).expect("memory").expect("it was sent");
        let end = sundog_types::shred::View::read(&ended).expect("it was made here").flags();
        assert_eq!(end, 0xc0 | 63, "nobody waits for more of it");
        rig.node.lead_rooted();
        assert!(!rig.node.out.iter().any(died), "it is given up once");
    }

    /// With several forks the tower may choose another block for a moment. When it returns, the recorder has already
    /// started afresh on that one.
    #[test]
    fn a_node_that_leaves_its_own_block_and_returns_to_it_goes_on_with_ticks_that_follow_it() {
        let (mut rig, slot) = in_the_middle();
        let (ticks_per_slot, block) = (rig.node.config.ticks_per_slot, rig.node.leading.block.as_ref());
        let (parent, bank) = block.map(|block| (block.parent, block.bank.as_ref())).expect("it is made");
        let mut height = bank.expect("it was chosen so").tick_height();
        while height < TickHeight::end_of(slot, ticks_per_slot) {
            height = height.next();
            let (generation, hash) = (rig.node.tower.timeline.generation, Hash::new_from_array([1; 32]));
            rig.node.lead_poh(RecorderEffect::Tick { generation, height, num_hashes: 8, hash });
        }
        rig.settle();
        assert!(rig.node.slots.get(slot).is_some() && rig.node.leading.block.is_none(), "it is frozen");
        let mut starts = |on: Slot| {
            rig.node.lead_reset(on);
            let started = rig.node.out.drain(..).filter_map(|effect| match effect {
                Effect::Poh(RecorderInput::Start { tick_height, .. }) => Some(tick_height),
                _ => None,
            });
            started.last()
        };
        assert_eq!(starts(slot), None, "the chain goes through it");
        assert_eq!(starts(parent), Some(TickHeight::end_of(parent, ticks_per_slot)));
        assert_eq!(starts(slot), Some(TickHeight::end_of(slot, ticks_per_slot)));
    }
}
