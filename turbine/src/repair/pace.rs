//! When repair makes requests: first when the ticks say that a shred is overdue, and again when the answer is overdue
//! (protocol/repair.md#when).

use crate::config::TurbineConfig;
use std::time::Duration;
use sundog_types::Slot;

/// Minimum time before the same request is repeated. Doubles with each attempt, at most three times.
pub(crate) const PAUSE: Duration = Duration::from_millis(150);
const PAUSE_DOUBLED_MAX: u32 = 3;
/// Maximum time before an unanswered request is repeated.
pub(crate) const PAUSE_MAX: Duration = Duration::from_millis(1_500);

/// How much of a slot should have arrived by now.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(crate) enum Due {
    /// What the leader sent within this many ticks of the slot's start.
    Ticks(u64),
    All,
}

impl TurbineConfig {
    /// Whether all of a slot is overdue, no matter when its first shred arrived.
    pub(crate) fn is_late(&self, slot: Slot, tip: Slot) -> bool {
        slot.saturating_add(self.late_slots()) <= tip
    }

    /// How many slots behind the clock a slot must be for all of it to be overdue.
    pub(crate) fn late_slots(&self) -> u64 {
        let slot_us = (self.tick.as_micros() as u64)
            .saturating_mul(self.ticks_per_slot)
            .max(1);
        2 + (self.patience.as_micros() as u64).div_ceil(slot_us)
    }

    /// What is overdue of a slot when this much time has passed since its first shred arrived. `None`: nothing yet.
    ///
    /// A leader sends a set when it is made, and all sets take about as long to arrive as the first one did. So a set
    /// with reference tick `t` should be here `t` ticks after the first shred of its slot. It is requested `patience`
    /// after that, when it is hardly still on its way.
    pub(crate) fn due(&self, elapsed: Duration) -> Option<Due> {
        let overdue = elapsed.checked_sub(self.patience)?;
        let ticks = overdue.as_micros() as u64 / (self.tick.as_micros() as u64).max(1);
        Some(if ticks >= self.ticks_per_slot {
            Due::All
        } else {
            Due::Ticks(ticks)
        })
    }

    /// How much of a tick's budget one slot may use before the other slots had their turn: an eighth. So a slot with
    /// thousands of missing shreds, or four such slots of one leader, do not keep the others waiting.
    pub(crate) fn share(&self) -> usize {
        self.repair_budget.div_ceil(8)
    }
}

/// How long a slot rests after `attempts` rounds of requests in a row, counted from 0, that brought no new shred.
pub(crate) fn pause(attempts: u32) -> Duration {
    PAUSE * (1 << attempts.min(PAUSE_DOUBLED_MAX))
}

/// How long a request rests after attempt number `attempts`, counted from 0, at a peer with this timeout.
pub(crate) fn rest(attempts: u32, timeout: Duration) -> Duration {
    (timeout.max(PAUSE) * (1 << attempts.min(PAUSE_DOUBLED_MAX))).min(PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PACE: TurbineConfig = TurbineConfig::new(7);

    fn ticks_due(after_ms: u64) -> Option<u64> {
        PACE.due(Duration::from_millis(after_ms)).map(|due| match due {
            Due::Ticks(ticks) => ticks,
            Due::All => u64::MAX,
        })
    }

    #[test]
    fn a_tick_is_overdue_a_quarter_of_a_second_after_its_time() {
        assert_eq!(ticks_due(249), None);
        assert_eq!(ticks_due(250), Some(0));
        assert_eq!(ticks_due(250 + 62), Some(9));
        assert_eq!(ticks_due(250 + 63), Some(10));
        assert_eq!(ticks_due(250 + 399), Some(63));
        assert_eq!(ticks_due(250 + 400), Some(u64::MAX));
        assert_eq!(PACE.late_slots(), 3);
    }

    #[test]
    fn requests_rest_longer_with_every_attempt_and_at_slow_peers() {
        let rests =
            |timeout| [0, 1, 2, 3, 9].map(|attempts| rest(attempts, Duration::from_millis(timeout)).as_millis());
        assert_eq!(rests(20), [150, 300, 600, 1_200, 1_200]);
        assert_eq!(rests(400), [400, 800, 1_500, 1_500, 1_500]);
        assert_eq!(pause(40), pause(3));
    }
}
