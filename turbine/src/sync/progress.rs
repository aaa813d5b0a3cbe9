//! Measures the speed of a sync, and estimates the time that is left.

use std::{fmt, time::Duration};
use sundog_types::{Now, Slot};

pub(crate) const REPORT_EVERY: Duration = Duration::from_secs(1);
/// The weight of the newest sample in the rate's moving average, per mille. The rate adapts within about five seconds.
const SAMPLE_WEIGHT: u64 = 300;

/// A progress report for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The last slot that was replayed.
    pub at: Slot,
    /// The slot to reach, which is the highest root among the peers.
    pub target: Slot,
    /// Slots replayed per second, times 1,000, smoothed.
    pub milli_slots_per_second: u64,
    /// Time to the target at this rate. `None`: nothing has moved yet.
    pub left: Option<Duration>,
}

impl Progress {
    /// How many slots are left to the target.
    #[must_use]
    pub fn slots_left(&self) -> u64 {
        self.target.get().saturating_sub(self.at.get())
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rate = self.milli_slots_per_second;
        write!(f, "slot {} of {}, {} to go", self.at, self.target, self.slots_left())?;
        write!(f, ", {}.{} slots/s", rate / 1_000, rate % 1_000 / 100)?;
        match self.left {
            Some(left) => write!(f, ", {} s left", left.as_secs()),
            None => f.write_str(", waiting for blocks"),
        }
    }
}

/// Measures how fast replay advances.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Meter {
    last_report: Now,
    /// The highest replayed slot at any report so far.
    last_slot: Slot,
    /// The moving average, in thousandths of a slot per second.
    rate: Option<u64>,
}

impl Meter {
    pub(crate) fn new(now: Now, at: Slot) -> Self {
        Self {
            last_report: now,
            last_slot: at,
            rate: None,
        }
    }

    /// When the next report is due.
    pub(crate) fn due(&self) -> Now {
        self.last_report.after(REPORT_EVERY)
    }

    /// A report, if a second has passed since the last one.
    pub(crate) fn report(&mut self, now: Now, at: Slot, target: Slot) -> Option<Progress> {
        if !now.reached(self.due()) {
            return None;
        }

        let elapsed_us = u64::try_from(now.since(self.last_report).as_micros()).unwrap_or(u64::MAX);
        let slots = at.get().saturating_sub(self.last_slot.get());
        let sample = slots.saturating_mul(1_000_000_000) / elapsed_us.max(1);
        let rate = match self.rate {
            Some(average) => (average * (1_000 - SAMPLE_WEIGHT) + sample.saturating_mul(SAMPLE_WEIGHT)) / 1_000,
            None => sample,
        };

        self.last_report = now;
        self.last_slot = at.max(self.last_slot);
        self.rate = Some(rate);

        // There is no estimate while the rate is zero.
        let slots_left = target.get().saturating_sub(at.get());
        let ms_left = slots_left.saturating_mul(1_000_000).checked_div(rate);
        Some(Progress {
            at,
            target,
            milli_slots_per_second: rate,
            left: ms_left.map(Duration::from_millis),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_comes_once_a_second_with_rate_and_time_left() {
        let start = Now { mono_us: 5, unix_ms: 0 };
        let mut meter = Meter::new(start, Slot::new(100));
        let target = Slot::new(1_100);
        assert_eq!(
            meter.report(start.after(Duration::from_millis(999)), Slot::new(150), target),
            None
        );
        let first = meter
            .report(start.after(Duration::from_secs(1)), Slot::new(200), target)
            .unwrap();
        assert_eq!(
            (first.milli_slots_per_second, first.left),
            (100_000, Some(Duration::from_secs(9)))
        );
        assert_eq!(
            first.to_string(),
            "slot 200 of 1100, 900 to go, 100.0 slots/s, 9 s left"
        );
        let second = meter
            .report(start.after(Duration::from_secs(2)), Slot::new(200), target)
            .unwrap();
        assert_eq!(second.milli_slots_per_second, 70_000);
    }

    #[test]
    fn zero_rate_gives_no_time_estimate() {
        let start = Now { mono_us: 0, unix_ms: 0 };
        let mut meter = Meter::new(start, Slot::ZERO);
        let report = meter
            .report(start.after(Duration::from_secs(3)), Slot::ZERO, Slot::new(9))
            .unwrap();
        assert_eq!(report.left, None);
        assert!(report.to_string().ends_with("waiting for blocks"));
    }

    #[test]
    fn huge_target_does_not_overflow() {
        let start = Now { mono_us: 0, unix_ms: 0 };
        let mut meter = Meter::new(start, Slot::ZERO);
        let report = meter.report(
            start.after(Duration::from_secs(1)),
            Slot::new(u64::MAX / 2),
            Slot::new(u64::MAX),
        );
        assert!(report.unwrap().left.is_some());
    }
}
