//! Finds our next leader slot on the slot clock, and when it begins.
//!
//! If no block arrives for a long time, the clock starts over at the slot after the parent. Each such pass is a *lap*.

use super::leader_rules::grace_half_slots;
use crate::{consensus::chain_view::ChainView, slot_clock::lap::ClockAnchor};
use std::time::Duration;
use sundog_types::{Now, Slot};

/// How far ahead the schedule is searched for our next slot.
const LOOKAHEAD_SLOTS: u64 = 2_048;
/// The most leader slots in a row that are skipped because they already have shreds. The next parent looks further.
const TAKEN_SLOTS_MAX: usize = 64;
/// After a whole cluster has restarted, the leader that goes first gives the others this long to find their peers.
const RESUME_WAIT: Duration = Duration::from_millis(50);

/// The block that our next one builds on.
#[derive(Clone, Copy)]
pub(super) struct Parent {
    pub(super) slot: Slot,
    pub(super) is_ours: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Planned,
    /// The producer has been told that the slot is near.
    Prepared,
    /// The slot's time has come, and it waits only for the producer.
    Due,
}

/// Our next slot.
#[derive(Clone, Copy)]
pub(super) struct Plan {
    pub(super) slot: Slot,
    /// When the slot's lap of the clock begins.
    pub(super) lap: Now,
    /// When the producer must prepare in order to be ready.
    pub(super) prepare: Now,
    /// When the slot begins, after any grace period for the previous leader.
    pub(super) start: Now,
    pub(super) stage: Stage,
}

impl Plan {
    /// Our first slot at or after `from` in this lap, or else our first in the next lap.
    pub(super) fn first_from(from: Slot, parent: Parent, chain: &ChainView<'_>) -> Option<Self> {
        let this_lap = chain.clock.current_lap(chain.now, chain.leaders);
        let next_lap = this_lap.next_lap(chain.clock.slot_time(), chain.leaders);
        Self::in_lap(this_lap, from, parent, chain).or_else(|| Self::in_lap(next_lap, next_lap.slot, parent, chain))
    }

    /// The same slot, for the leader that goes first after a restart of the whole cluster.
    pub(super) fn without_waiting(self) -> Self {
        let start = self.lap.after(self.start.since(self.lap).min(RESUME_WAIT));
        Self {
            prepare: start,
            start,
            ..self
        }
    }

    pub(super) fn postpone(&mut self, delay: Duration) {
        self.lap = self.lap.after(delay);
        self.prepare = self.prepare.after(delay);
        self.start = self.start.after(delay);
    }

    /// Our first slot at or after `from`, unless the lap ends before it.
    fn in_lap(lap: ClockAnchor, from: Slot, parent: Parent, chain: &ChainView<'_>) -> Option<Self> {
        let slot_time = chain.clock.slot_time();
        let last_led = chain.producer.last_led().unwrap_or_default();
        let first = next_free_slot(parent.slot.max(last_led).next(), chain)?;

        // Skip our slots that the previous leader's grace period covers, and those that the clock has passed.
        let halves = grace_half_slots(
            chain.leaders,
            &chain.config.identity,
            parent.slot,
            parent.is_ours,
            first,
        );
        let mut not_before = from.max(first.saturating_add(u64::from(halves / 2)));
        if chain.now.since(lap.at) > slot_time {
            not_before = not_before.max(chain.clock_slot());
        }
        let slot = next_free_slot(not_before, chain)?;

        let slots_into_lap = |slot: Slot| u32::try_from(slot.get().saturating_sub(lap.slot.get())).unwrap_or(u32::MAX);
        if slots_into_lap(slot) >= lap.slots_per_lap(chain.leaders) {
            return None;
        }

        let start_of = |slot| lap.at.after(slot_time.saturating_mul(slots_into_lap(slot)));
        let grace_ends = start_of(first).after(slot_time * halves / 2);
        let head_start = chain.clock.timing().head_start(slots_into_lap(slot));
        Some(Self {
            slot,
            lap: lap.at,
            prepare: lap.at.after(start_of(slot).since(lap.at).saturating_sub(head_start)),
            start: start_of(slot).max(grace_ends),
            stage: Stage::Planned,
        })
    }
}

/// Our first slot from `from` on that has no shreds. An earlier run or a duplicate instance may have produced some.
fn next_free_slot(mut from: Slot, chain: &ChainView<'_>) -> Option<Slot> {
    for _ in 0..TAKEN_SLOTS_MAX {
        let slot = chain
            .leaders
            .next_slot_of(&chain.config.identity, from, LOOKAHEAD_SLOTS)?;
        if chain.turbine.slot_status(slot).is_none() {
            return Some(slot);
        }
        from = slot.next();
    }
    None
}
