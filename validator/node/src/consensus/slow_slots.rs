//! Sums up why the slot clock has recently stood still, for the cluster's diagnosis.

use std::{collections::VecDeque, time::Duration};
use sundog_cheats::Timeline;
use sundog_reports::telemetry::{Cause, Hold};
use sundog_types::{Now, Slot};

/// Slots are slow if the clock stood still for half of this many seconds.
const WINDOW_SECONDS: u64 = 10;

/// What the clock waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    Stall,
    Hashing,
    /// This node is producing or replaying the block.
    OwnWork(Slot),
    Leader(Slot),
    /// The allowance of separate hosts.
    LateStake,
}

impl Reason {
    fn is_same_kind(self, other: Self) -> bool {
        std::mem::discriminant(&self) == std::mem::discriminant(&other)
    }
}

struct Wait {
    second: u64,
    reason: Reason,
    time: Duration,
}

#[derive(Default)]
pub(super) struct SlowSlots {
    /// Oldest first. There is at most one for each kind of reason and each second of the window.
    waits: VecDeque<Wait>,
}

impl SlowSlots {
    pub(super) fn add(&mut self, now: Now, reason: Reason, time: Duration) {
        if time.is_zero() {
            return;
        }
        let second = second_of(now);
        while self
            .waits
            .front()
            .is_some_and(|wait| wait.second + WINDOW_SECONDS <= second)
        {
            self.waits.pop_front();
        }

        let is_mergeable = |wait: &Wait| wait.second == second && wait.reason.is_same_kind(reason);
        if let Some(wait) = self.waits.iter_mut().rfind(|wait| is_mergeable(wait)) {
            // The report names the slot of the latest wait.
            wait.reason = reason;
            wait.time += time;
        } else {
            self.waits.push_back(Wait { second, reason, time });
        }
    }

    /// Reports slow slots with the reason that cost the most time.
    pub(super) fn diagnosis(&self, now: Now, timeline: &Timeline) -> Option<Hold> {
        let recent = || {
            self.waits
                .iter()
                .filter(|wait| wait.second + WINDOW_SECONDS > second_of(now))
        };
        let total: Duration = recent().map(|wait| wait.time).sum();
        if total < Duration::from_secs(WINDOW_SECONDS) / 2 {
            return None;
        }

        let cost = |reason: &Reason| -> Duration {
            recent()
                .filter(|wait| wait.reason.is_same_kind(*reason))
                .map(|wait| wait.time)
                .sum()
        };
        let why = match recent().map(|wait| wait.reason).max_by_key(cost)? {
            Reason::Stall => "because its process got no CPU time".to_owned(),
            Reason::Hashing => "for its Proof of History to catch up".to_owned(),
            Reason::OwnWork(slot) => format!("for its own work on blocks, last on slot {}", timeline.rpc_slot(slot)),
            Reason::Leader(slot) => format!("for slow leaders, last for that of slot {}", timeline.rpc_slot(slot)),
            Reason::LateStake => "because over a third of the stake is late with its blocks".to_owned(),
        };
        let seconds = total.as_secs().min(WINDOW_SECONDS);
        let text = format!("waited {seconds} of the last {WINDOW_SECONDS} s {why}");
        Some(Hold::new(Cause::SlowSlots, text))
    }
}

const fn second_of(now: Now) -> u64 {
    now.mono_us / 1_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_for_half_of_the_window_are_reported_with_their_main_reason() {
        let at = |ms| Now::default().after(Duration::from_millis(ms));
        let text = |slow: &SlowSlots, ms| slow.diagnosis(at(ms), &Timeline::default()).map(|hold| hold.text);
        let mut slow = SlowSlots::default();
        for tenth in 1..=600 {
            slow.add(at(tenth * 100), Reason::Stall, Duration::from_millis(20));
            assert_eq!(text(&slow, tenth * 100), None);
        }
        for tenth in 601..=1_200 {
            slow.add(
                at(tenth * 100),
                Reason::Leader(Slot::new(tenth)),
                Duration::from_millis(60),
            );
            slow.add(at(tenth * 100), Reason::Stall, Duration::from_millis(20));
            assert!(slow.waits.len() as u64 <= 2 * WINDOW_SECONDS);
        }

        let expected = "waited 7 of the last 10 s for slow leaders, last for that of slot 1200";
        assert_eq!(text(&slow, 120_000).as_deref(), Some(expected));
        assert_eq!(text(&slow, 125_000), None);
    }
}
