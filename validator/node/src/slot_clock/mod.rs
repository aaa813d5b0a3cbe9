//! The slot clock: which slot it is, and when each later slot begins (protocol/poh.md#slow-blocks).
//!
//! The clock counts slots from a [`ClockAnchor`]. Consensus chooses that anchor: Tower BFT by building on a block, and
//! Alpenglow by entering a slot. From there the clock runs in real time, except while it has a [`Reason`] to wait. Waiting
//! moves the anchor, and with it every later slot, so a slow machine skips no slots.
//!
//! Nodes that share a machine all wait alike, while the [machine's clock](crate::machine_clock) is stopped. A node on its
//! own host waits for its own stalls, and as [`slow_blocks`] says.

pub(crate) mod lap;
pub(crate) mod late_leaders;
pub(crate) mod pace;
mod slow_blocks;
pub(crate) mod stalls;
#[cfg(test)]
mod tests;
pub(crate) mod view;
mod waits;

use lap::ClockAnchor;
use late_leaders::TimedBlock;
use pace::SlotTiming;
use slow_blocks::{Deadlines, SlowBlocks};
use stalls::Elapsed;
use std::time::Duration;
use sundog_cheats::Timeline;
use sundog_marks::Mark;
use sundog_reports::telemetry::Hold;
use sundog_runtime::Bank;
use sundog_types::{Now, Slot, bounded::before, schedule::Leaders};
use view::{ClockView, Expected, Stopped};
use waits::{Reason, RecentWaits, Wait};

/// The least [margin](SlotClock::margin), however short slots are. A node on a shared machine wakes up this often.
const MARGIN_MIN: Duration = Duration::from_millis(10);
/// How often a node reads a stopped machine clock, if that has stopped just before one of its timeouts.
const STOPPED_POLL: Duration = Duration::from_millis(2);

/// How the PoH recorder's hash chain relates to a new parent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Continuity {
    /// The parent is not the block that the recorder has just produced.
    Broken,
    /// It is that block, but the ticks that the recorder has made since are of no use.
    OutOfStep,
    /// It is that block, and the next one can use the recorder's ticks.
    InStep,
}

pub(crate) struct SlotClock {
    anchor: ClockAnchor,
    /// The slot at which the clock stays until consensus moves it. Without one, the clock runs in [laps](lap).
    limit: Option<Slot>,
    timing: SlotTiming,
    /// All waiting since the last block of another leader.
    waited: Duration,
    /// The waiting for [`Reason::Reserve`] since the last block.
    waited_for_reserve: Duration,
    slow_blocks: SlowBlocks,
    /// When the clock last waited for the machine's.
    stopped_at: Now,
    recent_waits: RecentWaits,
}

impl SlotClock {
    pub(crate) fn new(anchor: ClockAnchor, limit: Option<Slot>, slot_time: Duration) -> Self {
        Self {
            anchor,
            limit,
            timing: SlotTiming::without_hashing(slot_time),
            waited: Duration::ZERO,
            waited_for_reserve: Duration::ZERO,
            slow_blocks: SlowBlocks::default(),
            stopped_at: Now::default(),
            recent_waits: RecentWaits::default(),
        }
    }

    pub(crate) const fn anchor(&self) -> ClockAnchor {
        self.anchor
    }

    pub(crate) const fn timing(&self) -> SlotTiming {
        self.timing
    }

    /// The current length of a slot, which feature gates and slow hashing can change.
    pub(crate) fn slot_time(&self) -> Duration {
        self.timing.slot_time()
    }

    /// How late a block may be before anybody waits for it. Every block is frozen a little after its slot.
    pub(crate) fn margin(&self) -> Duration {
        MARGIN_MIN.max(self.slot_time() / 4)
    }

    /// When to wake up for a timeout that the clock may postpone.
    pub(crate) fn wakeup_for(&self, due: Now) -> Now {
        if due.reached(self.stopped_at) {
            due.max(self.stopped_at.after(STOPPED_POLL))
        } else {
            due
        }
    }

    /// The slot whose leader should be producing.
    pub(crate) fn slot_at(&self, now: Now, leaders: &Leaders) -> Slot {
        match self.limit {
            Some(limit) => self.anchor.slot_at(now, self.slot_time()).min(limit),
            None => self.current_lap(now, leaders).slot_at(now, self.slot_time()),
        }
    }

    /// The slot that the clock would be in if it had no limit, and had not waited for [`Reason::Reserve`]. RPC clients
    /// measure a halt against it.
    pub(crate) fn elapsed_slot(&self, now: Now, leaders: &Leaders) -> Slot {
        if self.limit.is_some() {
            return self.anchor.slot_at(now, self.slot_time());
        }
        self.slot_at(now, leaders)
            .saturating_add(self.slots_waited_for_reserve())
    }

    pub(crate) fn slots_waited_for_reserve(&self) -> u64 {
        self.waited_for_reserve.div_duration_f64(self.slot_time()) as u64
    }

    /// When the block of a slot is due. `None` for a slot before the anchor.
    pub(crate) fn slot_end(&self, slot: Slot) -> Option<Now> {
        self.anchor.slot_end(slot, self.slot_time())
    }

    pub(crate) fn current_lap(&self, now: Now, leaders: &Leaders) -> ClockAnchor {
        self.anchor.lap_at(now, self.slot_time(), leaders)
    }

    /// Whether the clock has waited long enough to be a slot behind the other validators, and could make that up. A
    /// machine that hashes slowly cannot: by the time it had hashed up to a later slot, that slot would have passed too.
    pub(crate) fn can_catch_up(&self) -> bool {
        !self.timing.is_slow() && self.waited >= self.slot_time()
    }

    /// Why slots take much longer than they should, if they do.
    pub(crate) fn diagnosis(&self, now: Now, timeline: &Timeline) -> Option<Hold> {
        self.timing
            .diagnosis()
            .or_else(|| self.recent_waits.diagnosis(now, timeline))
    }

    /// Starts at the slot after `parent`. That slot begins now, unless the recorder has just produced `parent`. Then it
    /// begins on schedule, or sooner if the recorder is out of step or the policy discards the time that was saved.
    pub(crate) fn start_after(&mut self, parent: &Bank, is_ours: bool, continuity: Continuity, view: &ClockView<'_>) {
        let scheduled = self.slot_end(parent.slot()).unwrap_or(view.now);
        let at = match continuity {
            Continuity::Broken => view.now,
            Continuity::InStep if !view.config.policies.production.discards_saved_time => scheduled,
            Continuity::InStep | Continuity::OutOfStep => scheduled.min(view.now),
        };

        self.anchor = ClockAnchor {
            slot: parent.slot().next(),
            at,
        };
        self.timing = SlotTiming::of(self.anchor.slot, parent, view.config);
        self.waited_for_reserve = Duration::ZERO;
        if !is_ours {
            self.waited = Duration::ZERO;
        }
    }

    /// Starts at `anchor`, and runs no further than `limit`.
    pub(crate) const fn start_at(&mut self, anchor: ClockAnchor, limit: Slot, slot_time: Duration) {
        self.anchor = anchor;
        self.limit = Some(limit);
        self.timing = SlotTiming::without_hashing(slot_time);
    }

    /// Lets the anchor's slot begin again at another time.
    pub(crate) const fn restart(&mut self, at: Now) {
        self.anchor.at = at;
    }

    /// Takes back up to this many slots of waiting, because the other validators have not waited.
    pub(crate) fn catch_up(&mut self, slots_behind: u64) {
        let time_behind = self.slot_time() * u32::try_from(slots_behind).unwrap_or(u32::MAX);
        let undone = self.waited.min(time_behind);
        self.anchor.at = before(self.anchor.at, undone);
        self.waited -= undone;
    }

    pub(crate) fn note_block(&mut self, block: &TimedBlock<'_>, view: &ClockView<'_>) {
        if !view.config.timing.shares_machine {
            self.slow_blocks.note_block(block, self.timing.slot_time(), view);
        }
    }

    /// Accounts for the time since the last input. Returns how much of it the clock has waited, which counts against no
    /// leader.
    pub(crate) fn advance(
        &mut self,
        passed: Elapsed,
        stopped: Stopped,
        expected: &Expected<'_>,
        view: &ClockView<'_>,
    ) -> Duration {
        let delay = if view.config.timing.shares_machine {
            let stood_still = self.wait_for_machine(passed, stopped, expected, view.now);
            let reserve = self.wait_for_reserve(stood_still, expected, view.now);
            stood_still + reserve.map_or(Duration::ZERO, |wait| wait.time)
        } else {
            self.wait_on_own_host(passed, expected, view)
        };

        self.anchor.at = self.anchor.at.after(delay);
        self.waited += delay;
        // A slot that certificates have opened has begun, however long the node has waited.
        if self.limit.is_some() {
            self.anchor.at = self.anchor.at.min(view.now);
        }
        delay
    }

    /// The part of the machine's stopped time during which the next block was overdue. A chain whose blocks come on time
    /// need not slow down for a node that is late with other work.
    fn wait_for_machine(&mut self, passed: Elapsed, stopped: Stopped, expected: &Expected<'_>, now: Now) -> Duration {
        if stopped.time.is_zero() {
            return Duration::ZERO;
        }
        let due = match expected.timeouts {
            // A leader that has not begun still needs a whole slot, which the timeout's margin may not cover.
            _ if expected.lacks_header => None,
            Some(timeouts) => timeouts.slot_end(expected.open),
            None => self.slot_end(expected.open),
        };
        // If the open slot has timed out already, the later slots of its window may not have.
        let overdue = due.map_or(Duration::MAX, |due| now.since(due.after(self.margin())));
        let time = stopped.time.min(overdue).min(passed.running + passed.stalled);
        if time.is_zero() {
            return time;
        }

        Mark::MachineClockStopped.hit();
        let reason = match stopped.own_work {
            _ if passed.stalled >= time / 2 => Reason::Stall,
            Some(slot) => Reason::OwnWork(slot),
            None => Reason::OtherNode(expected.open),
        };
        self.recent_waits.add(now, Wait { reason, time });
        self.stopped_at = now;
        time
    }

    fn wait_on_own_host(&mut self, passed: Elapsed, expected: &Expected<'_>, view: &ClockView<'_>) -> Duration {
        // A PoH leader's block can absorb a short stall.
        let is_absorbed =
            expected.timeouts.is_none() && view.producing.is_some() && passed.stalled <= self.slot_time() / 4;
        let stalled = if is_absorbed { Duration::ZERO } else { passed.stalled };

        // The first reason that applies is the only one, because they all cover the same time.
        let wait = self
            .wait_for_reserve(stalled, expected, view.now)
            .or_else(|| wait_for_hashes(expected, view.now))
            .or_else(|| self.wait_for_slow_block(passed, stalled, expected, view));
        let Some(wait) = wait else { return stalled };

        self.recent_waits.add(view.now, wait);
        match wait.reason {
            // It lasts up to now, so it includes any stall.
            Reason::Hashing => wait.time,
            _ => stalled + wait.time,
        }
    }

    /// Sets the clock back to the end of the open slot, once it is a whole slot past that.
    fn wait_for_reserve(&mut self, stalled: Duration, expected: &Expected<'_>, now: Now) -> Option<Wait> {
        if !expected.is_saving_slots {
            return None;
        }
        let overdue = now.since(self.slot_end(expected.open)?.after(stalled));
        if overdue <= self.slot_time() {
            return None;
        }

        self.waited_for_reserve += overdue;
        Some(Wait {
            reason: Reason::Reserve,
            time: overdue,
        })
    }

    /// Records any stall, and returns how long the clock has waited for an overdue block besides.
    fn wait_for_slow_block(
        &mut self,
        passed: Elapsed,
        stalled: Duration,
        expected: &Expected<'_>,
        view: &ClockView<'_>,
    ) -> Option<Wait> {
        let stall = Wait {
            reason: Reason::Stall,
            time: passed.stalled,
        };
        self.recent_waits.add(view.now, stall);
        if view.config.restrictions.is_slowed {
            return None;
        }

        let mut last_due = expected.open;
        if expected.timeouts.is_none() {
            last_due = self.slot_at(before(view.now, stalled), view.leaders).saturating_sub(1);
        }

        let anchor = self.anchor;
        let slot_time = self.slot_time();
        let slot_end = |slot: Slot| {
            let end = match expected.timeouts {
                Some(timeouts) => timeouts.slot_end(slot)?,
                None => anchor.slot_end(slot, slot_time)?,
            };
            Some(end.after(stalled))
        };
        let deadlines = Deadlines {
            open: expected.open,
            last_due,
            slot_time,
            slot_end: &slot_end,
        };
        self.slow_blocks.wait(passed.running, &deadlines, view)
    }
}

/// Sets the clock back to the start of our slot, while the PoH recorder is still making the ticks before it.
fn wait_for_hashes(expected: &Expected<'_>, now: Now) -> Option<Wait> {
    Some(Wait {
        reason: Reason::Hashing,
        time: now.since(expected.awaits_hashes_since?),
    })
}
