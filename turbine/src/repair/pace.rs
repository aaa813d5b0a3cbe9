//! The timing of repair requests: the first goes out when the reference ticks show that a shred is overdue, and a retry
//! when the response is overdue (protocol/turbine.md#repair-timing).

use crate::config::TurbineConfig;
use std::time::Duration;
use sundog_types::Slot;

/// The shortest delay before a retry. It doubles with each attempt, up to [`DOUBLINGS_MAX`] times.
pub(crate) const RETRY_DELAY_MIN: Duration = Duration::from_millis(150);
const DOUBLINGS_MAX: u32 = 3;
/// The longest delay before an unanswered request is repeated.
pub(crate) const RETRY_DELAY_MAX: Duration = Duration::from_millis(1_500);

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

    /// The part of a slot that is overdue, `elapsed` after its first shred arrived. `None` if nothing is overdue yet.
    ///
    /// A leader sends a set when it is made, and all sets take about as long to arrive as the first one did. So a set
    /// with reference tick `t` should be here `t` ticks after the first shred of its slot. It is requested `patience`
    /// after that, when it is unlikely to be still in flight.
    pub(crate) fn due(&self, elapsed: Duration) -> Option<Due> {
        let overdue = elapsed.checked_sub(self.patience)?;
        let ticks = overdue.as_micros() as u64 / (self.tick.as_micros() as u64).max(1);
        if ticks >= self.ticks_per_slot {
            return Some(Due::All);
        }
        Some(Due::Ticks(ticks))
    }

    /// The requests that one slot gets in a tick before the other slots have had their turn. An eighth of the budget
    /// leaves room for others even if all four slots of a leader lack thousands of shreds.
    pub(crate) fn budget_per_slot(&self) -> usize {
        self.repair_budget.div_ceil(8)
    }
}

/// The delay before a slot's next round of requests, after this many earlier rounds in a row brought no shred.
pub(crate) fn slot_retry_delay(fruitless_rounds: u32) -> Duration {
    RETRY_DELAY_MIN * (1 << fruitless_rounds.min(DOUBLINGS_MAX))
}

/// The delay before we repeat a request that has had this many retries, and went to a peer with this timeout.
pub(crate) fn request_retry_delay(retries: u32, timeout: Duration) -> Duration {
    let delay = timeout.max(RETRY_DELAY_MIN) * (1 << retries.min(DOUBLINGS_MAX));
    delay.min(RETRY_DELAY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: TurbineConfig = TurbineConfig::new(7);

    fn ticks_due(after_ms: u64) -> Option<u64> {
        CONFIG.due(Duration::from_millis(after_ms)).map(|due| match due {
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
        assert_eq!(CONFIG.late_slots(), 3);
    }

    #[test]
    fn retry_delay_grows_with_attempts_and_peer_timeout() {
        let delays = |timeout| {
            [0, 1, 2, 3, 9].map(|attempts| request_retry_delay(attempts, Duration::from_millis(timeout)).as_millis())
        };
        assert_eq!(delays(20), [150, 300, 600, 1_200, 1_200]);
        assert_eq!(delays(400), [400, 800, 1_500, 1_500, 1_500]);
        assert_eq!(slot_retry_delay(40), slot_retry_delay(3));
    }
}
