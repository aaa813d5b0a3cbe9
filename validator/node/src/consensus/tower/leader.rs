//! Leading under Tower BFT: which block to build on, and whether to produce when the timeline reaches our slot.
//!
//! A block that was begun is finished, even if the tower would build on another by then: that costs only the rest of
//! its slot, and the block may still win. It is abandoned only when its parent has left the forks.

use super::{TowerBft, leader_rules::ROTATION_SLOTS, pace::Pace};
use crate::{
    consensus::{
        chain_view::ChainView,
        ports::{Effect, Out},
        slow_block_wait::ClockReading,
        slow_slots::Reason,
    },
    ports::Event,
    producer::ports::{Input as Produce, Progress},
    replay::Input as Replay,
    stalls::Passed,
};
use std::time::Duration;
use sundog_cheats::Timeline;
use sundog_types::{Slot, bounded::before};

impl TowerBft {
    /// Builds on `parent` from now on, or as soon as our block is done.
    pub(super) fn build_on(&mut self, parent: Slot, chain: &ChainView<'_>, out: &mut Out) {
        let producer = chain.producer;
        let is_freezing_other_block = producer.freezing().is_some_and(|block| block.slot != parent);
        if producer.block().is_some() || is_freezing_other_block {
            self.timeline.next_parent = Some(parent);
            return;
        }

        let Some(frozen) = chain.forks.get(parent) else { return };
        self.timeline.reset(frozen, chain, out);
        self.saved_time = Duration::ZERO;
        out.push(Effect::ClockMoved(self.clock_slot(chain.now, chain)));
        out.gulfstream(sundog_gulfstream::Input::Overtaken);
        self.try_lead(chain, out);
    }

    /// Restarts the timeline after the whole cluster has restarted. Only the first leader after the interrupted one
    /// begins at once, because several would fork.
    pub(super) fn resume(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        let parent = self.tip(chain);
        let mut leaders = (1..=ROTATION_SLOTS).filter_map(|ahead| chain.leaders.leader(parent.saturating_add(ahead)));
        let interrupted = leaders.next();
        let first = leaders.find(|leader| Some(*leader) != interrupted).or(interrupted);
        let we_lead_first = first == Some(chain.config.identity);
        self.timeline.resumed_from = if we_lead_first { Some(parent) } else { None };
        self.build_on(parent, chain, out);
    }

    /// Restarts the timeline if this machine hashes slowly, because the current plan was made before that was known.
    pub(super) fn follow_hash_rate(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        let tip = self.tip(chain);
        let Some(parent) = chain.forks.get(tip) else { return };
        let is_slow = Pace::after(&parent.bank, chain.config).is_slow();
        if is_slow && !chain.producer.is_busy() {
            self.build_on(tip, chain, out);
        }
    }

    /// Begins our block if its time has come, or skips the slot if something is in the way.
    pub(super) fn try_lead(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        if self.is_saving_slots(chain) {
            return;
        }
        let Some(slot) = self.timeline.due_slot(chain, out) else {
            return;
        };
        if self.timeline.catch_up(slot, &self.observed.cluster, chain, out) {
            tracing::info!(%slot, "skipped our leader slot: this node was late, and the cluster has moved on");
            self.timeline.plan(slot.next(), chain, out);
            return;
        }

        let is_early = self.timeline.resumed_from.take() == Some(self.tip(chain));
        if Some(slot) > chain.producer.last_begun() {
            match self.reason_to_skip(slot, chain) {
                Some(why) => tracing::info!(%slot, "skipped our leader slot: this node {why}"),
                None => {
                    // The cluster has just restarted, so the ticks of the skipped slots need not wait for the clock.
                    if is_early {
                        self.timeline.finish_slot(slot.saturating_sub(1), out);
                    }
                    self.timeline.begin(slot, chain, out);
                    return;
                }
            }
        }

        let parent = self.tip(chain);
        if let Some(last) = self.tower.newest_own(parent)
            && !self.tower.may_build(parent, slot)
        {
            out.counters().unpropagated += 1;
            out.event(Event::Unpropagated { slot, last });
        }
        self.timeline.plan(slot.next(), chain, out);
    }

    /// Why we cannot lead `slot`, worded to follow "this node".
    fn reason_to_skip(&self, slot: Slot, chain: &ChainView<'_>) -> Option<String> {
        if let Some(why) = chain.producer.obstacle(slot, chain.turbine) {
            return Some(why.to_owned());
        }
        let obstacle = self.leader_obstacle(slot, chain, &Timeline::default())?;
        Some(obstacle.hold().to_string())
    }

    /// Postpones the timeline by the time that should not count against any leader.
    pub(super) fn postpone_clock(&mut self, passed: Passed, chain: &ChainView<'_>, out: &mut Out) {
        // Our own block can absorb a short stall. The leaders of a large localnet have several in every window.
        let stalled = if chain.is_producing() && passed.stalled <= self.slot_time() / 4 {
            Duration::ZERO
        } else {
            passed.stalled
        };
        let tip = self.tip(chain);
        let slot_end = &|slot| Some(self.timeline.slot_end(slot)?.after(stalled));
        let overdue = slot_end(tip.next()).map_or(Duration::ZERO, |end| chain.now.since(end));

        let delay = if overdue > self.slot_time() && self.is_saving_slots(chain) {
            self.saved_time += overdue;
            stalled + overdue
        } else if let Some(late) = self.timeline.hashing_delay(chain) {
            self.slow_block_wait.slow_slots.add(chain.now, Reason::Hashing, late);
            late
        } else {
            let last_due = self.clock_slot(before(chain.now, stalled), chain).saturating_sub(1);
            let clock = ClockReading {
                passed,
                tip,
                open: tip.next(),
                last_due,
                slot_time: self.slot_time(),
                slot_end,
            };
            stalled + self.slow_block_wait.hold(&clock, chain).unwrap_or_default()
        };

        if !delay.is_zero() {
            self.timeline.postpone(delay);
            out.push(Effect::ClockHeld(delay));
        }
    }

    /// Whether this node leads no slot for now, so that the leader schedule lasts until the cluster is back.
    pub(super) fn is_saving_slots(&self, chain: &ChainView<'_>) -> bool {
        !chain.producer.is_busy() && self.reserve.holds(self.tip(chain), self.votes(), chain)
    }

    /// Plans our next slot if none is planned, as after a dump.
    pub(super) fn replan(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        let Some(parent) = self.timeline.parent() else { return };
        if !chain.producer.is_busy() && !self.timeline.has_plan() && chain.forks.get(parent).is_some() {
            self.timeline.plan(parent.next(), chain, out);
            self.try_lead(chain, out);
        }
    }

    pub(super) fn our_block(&mut self, progress: Progress, chain: &ChainView<'_>, out: &mut Out) {
        match progress {
            Progress::Idle => self.timeline.pass_ticks(chain, out),
            Progress::Filled => self.timeline.entries.finish(out),
            Progress::EndEarly(slot) => self.timeline.finish_slot(slot, out),
            Progress::Shredded { slot, .. } => {
                if let Some(id) = chain.producer.broadcast().last_root(slot) {
                    out.replay(Replay::BlockId { slot, id });
                }
            }
            Progress::Frozen => out.produce(Produce::Complete { id: None }),
            Progress::Released(slot) => {
                if let Some(parent) = self.timeline.next_parent.take() {
                    self.build_on(parent, chain, out);
                } else if self.tip(chain) < slot && !self.timeline.has_plan() {
                    // The tower does not build on our block, whose ticks are used up, so the next one needs new ticks.
                    self.timeline.stop_recorder(out);
                    self.timeline.plan(slot.next(), chain, out);
                }
                self.try_lead(chain, out);
            }
            Progress::Abandoned => {
                self.timeline.abandon(out);
                if let Some(parent) = self.timeline.next_parent.take() {
                    self.build_on(parent, chain, out);
                }
            }
        }
    }
}
