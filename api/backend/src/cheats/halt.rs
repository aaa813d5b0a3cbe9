//! Decides when a cheat should stop waiting for a cluster that has halted.
//!
//! Time alone does not show a halt. On a busy machine the slot clock waits for slow nodes, and a single slot can take many
//! seconds. So the clock must also have moved on.

use std::time::{Duration, Instant};
use sundog_node::machine_clock::WAIT_MAX;
use sundog_types::Slot;

/// The cluster counts as halted once it has confirmed nothing for both this time and this many slots.
const HALT_TIME: Duration = Duration::from_secs(10);
const HALT_SLOTS: u64 = 25;
/// A cluster that confirms blocks but roots none for so many of those periods is halted too.
const ROOTLESS_PERIODS: u32 = 6;
/// A clock that stands still for this long is not waiting for one slow node.
const FROZEN_TIME: Duration = WAIT_MAX.saturating_mul(2);

/// What a node reports at one moment.
#[derive(Clone, Copy)]
pub(super) struct Slots {
    pub(super) clock: Slot,
    pub(super) confirmed: Slot,
    pub(super) finalized: Slot,
}

#[derive(Default)]
pub(super) struct HaltDetector {
    /// The slots by which the clock has advanced since the first check.
    elapsed_slots: u64,
    clock: LastChange,
    confirmed: LastChange,
    finalized: LastChange,
}

/// A slot, and when it was first reported.
#[derive(Default)]
struct LastChange {
    slot: Slot,
    at: Option<Instant>,
    elapsed_slots: u64,
}

impl HaltDetector {
    /// Fails with a message for the client if the cluster has halted.
    pub(super) fn check(&mut self, now: Instant, slots: Slots) -> Result<(), String> {
        // Only steps forward count, because a new parent or a new lap sets the clock back.
        if self.clock.at.is_some() {
            self.elapsed_slots += slots.clock.get().saturating_sub(self.clock.slot.get());
        }
        let is_frozen = self.clock.update(now, slots.clock, self.elapsed_slots) > FROZEN_TIME;

        let levels = [
            ("confirmed", &mut self.confirmed, slots.confirmed, 1),
            ("finalized", &mut self.finalized, slots.finalized, ROOTLESS_PERIODS),
        ];
        for (level, last, slot, periods) in levels {
            let waited = last.update(now, slot, self.elapsed_slots);
            let waited_slots = self.elapsed_slots - last.elapsed_slots;
            if waited > HALT_TIME * periods && (waited_slots >= HALT_SLOTS * u64::from(periods) || is_frozen) {
                return Err(format!(
                    "The cluster is halted, or this node is cut off: it has {level} no block for {} s. The cheat may \
                     still take effect after a recovery; `sundog localnet status` names the cause",
                    waited.as_secs()
                ));
            }
        }
        Ok(())
    }
}

impl LastChange {
    /// Takes the slot that is reported now, and returns for how long it has been the same.
    fn update(&mut self, now: Instant, slot: Slot, elapsed_slots: u64) -> Duration {
        match self.at {
            Some(at) if slot == self.slot => now - at,
            _ => {
                *self = Self {
                    slot,
                    at: Some(now),
                    elapsed_slots,
                };
                Duration::ZERO
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second in which a halt is reported, given the clock and the confirmed slot in each. Nothing is finalized.
    fn halts_at(slots_in_second: impl Fn(u64) -> (u64, u64)) -> Option<u64> {
        let start = Instant::now();
        let mut detector = HaltDetector::default();
        (0..300).find(|second| {
            let (clock, confirmed) = slots_in_second(*second);
            let slots = Slots {
                clock: Slot::new(1_000 + clock),
                confirmed: Slot::new(confirmed),
                finalized: Slot::ZERO,
            };
            detector.check(start + Duration::from_secs(*second), slots).is_err()
        })
    }

    #[test]
    fn a_halt_takes_both_time_and_slots() {
        assert_eq!(halts_at(|second| (second * 20, 0)), Some(11));
        assert_eq!(halts_at(|second| (second, 0)), Some(25));
        assert_eq!(halts_at(|second| (second * 20, second)), Some(61));
    }

    #[test]
    fn a_slow_machine_that_confirms_every_fourth_slot_has_not_halted() {
        assert_eq!(halts_at(|second| (second / 5, second / 20)), None);
    }

    #[test]
    fn a_clock_that_runs_in_laps_or_stands_still_does_not_hide_a_halt() {
        assert_eq!(halts_at(|second| (second % 10, 0)), Some(27));
        assert_eq!(halts_at(|_| (0, 0)), Some(61));
    }
}
