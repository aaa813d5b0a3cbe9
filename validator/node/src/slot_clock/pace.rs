//! How long a slot takes on this machine, which cannot tick faster than it hashes (protocol/poh.md#slow-hashing).

use crate::config::Config;
use std::time::Duration;
use sundog_reports::telemetry::{Cause, Hold};
use sundog_runtime::Bank;
use sundog_types::Slot;

/// The recorder normally hashes a slot's ticks in at most a twentieth of a slot. Its head start allows twice that time.
const USUAL_SPEEDUP: u32 = 20;
/// An earlier start covers at most this many missing slots.
const MISSING_SLOTS_MAX: u32 = 1_000;

#[derive(Clone, Copy)]
pub(crate) struct SlotTiming {
    /// The length of a slot by the chain's rules.
    nominal: Duration,
    /// How long this machine takes for a slot's hashes.
    hashing: Duration,
}

impl SlotTiming {
    pub(crate) fn of(slot: Slot, bank: &Bank, config: &Config) -> Self {
        let time = bank.slot_time(slot);
        Self {
            nominal: time.duration,
            hashing: config.timing.hash_time(time, config.ticks_per_slot),
        }
    }

    pub(super) const fn without_hashing(nominal: Duration) -> Self {
        Self {
            nominal,
            hashing: Duration::ZERO,
        }
    }

    pub(crate) fn slot_time(self) -> Duration {
        self.nominal.max(self.hashing)
    }

    /// Whether the hashes of missing slots take long enough to plan for.
    pub(crate) fn is_slow(self) -> bool {
        self.hashing * USUAL_SPEEDUP > self.nominal
    }

    /// How long before our slot the recorder starts, if the `missing` slots before it have no block.
    pub(crate) fn head_start(self, missing: u32) -> Duration {
        let per_missing_slot = (self.nominal / (USUAL_SPEEDUP / 2)).max(2 * self.hashing);
        self.slot_time() + per_missing_slot * missing.min(MISSING_SLOTS_MAX)
    }

    /// Reports hashing that makes slots at least a quarter longer.
    pub(super) fn diagnosis(self) -> Option<Hold> {
        if self.hashing < self.nominal + self.nominal / 4 || self.hashing.is_zero() {
            return None;
        }

        let hashing = self.hashing.as_millis();
        let nominal = self.nominal.as_millis();
        let text =
            format!("needs {hashing} ms for the hashes of a {nominal} ms slot, because its genesis asks for too many");
        Some(Hold::new(Cause::SlowSlots, text))
    }
}
