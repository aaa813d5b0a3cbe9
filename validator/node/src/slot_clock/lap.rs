//! Counts slots from an anchor, in laps.
//!
//! A block can cover only a limited number of skipped slots, and leaders are known for one epoch ahead. To survive a
//! longer gap, the clock starts over at its anchor's slot, as often as needed and on all nodes alike. Each such pass is
//! a *lap*.

use std::time::Duration;
use sundog_types::{Now, Slot, schedule::Leaders};

/// Within this many slots some leader is online, if more than a third of the stake is.
pub(crate) const ROTATION_SLOTS: u64 = 32;
/// The most skipped slots that a block covers: their ticks are entries of the block (48 bytes each, 64 a slot),
/// and must leave space for a full block's transactions among the slot's 32,768 data shreds.
pub(crate) const MISSING_SLOTS_MAX: u64 = 3_072;
// A block names its parent by a distance of 16 bits (protocol/turbine.md#headers).
const _: () = assert!(MISSING_SLOTS_MAX < 65_535);

/// A slot, and when it begins. Slot `N` begins `N - slot` slot times later.
#[derive(Clone, Copy)]
pub(crate) struct ClockAnchor {
    pub(crate) slot: Slot,
    pub(crate) at: Now,
}

impl ClockAnchor {
    pub(super) fn slot_at(self, now: Now, slot_time: Duration) -> Slot {
        let elapsed_slots = now.since(self.at).as_micros() / slot_time.as_micros().max(1);
        self.slot
            .saturating_add(u64::try_from(elapsed_slots).unwrap_or(u64::MAX))
    }

    pub(super) fn slot_end(self, slot: Slot, slot_time: Duration) -> Option<Now> {
        let slots = u32::try_from(slot.next().since(self.slot)?.get()).ok()?;
        Some(self.at.after(slot_time * slots))
    }

    /// The anchor of the lap that `now` falls into.
    pub(super) fn lap_at(self, now: Now, slot_time: Duration, leaders: &Leaders) -> Self {
        let lap = slot_time * self.slots_per_lap(leaders);
        let laps = now.since(self.at).as_micros() / lap.as_micros().max(1);
        Self {
            at: self.at.after(lap * u32::try_from(laps).unwrap_or(u32::MAX)),
            ..self
        }
    }

    pub(crate) fn next_lap(self, slot_time: Duration, leaders: &Leaders) -> Self {
        Self {
            at: self.at.after(slot_time * self.slots_per_lap(leaders)),
            ..self
        }
    }

    /// A lap uses at most half of the known leader schedule. The rest is left for moving the root, which extends the
    /// schedule.
    pub(crate) fn slots_per_lap(self, leaders: &Leaders) -> u32 {
        let scheduled = leaders.known_end().since(self.slot).map_or(0, |slots| slots.get());
        // If no leader is known, no block can follow, so the schedule sets no limit.
        let usable = if scheduled == 0 {
            u64::MAX
        } else {
            (scheduled / 2).max(scheduled.min(ROTATION_SLOTS))
        };
        u32::try_from(usable.min(MISSING_SLOTS_MAX + 1)).expect("a few thousand")
    }
}
