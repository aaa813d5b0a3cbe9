//! The reasons for which the slot clock waits, and a summary of its recent waits for the cluster's diagnosis.

use std::{collections::VecDeque, time::Duration};
use sundog_cheats::Timeline;
use sundog_reports::telemetry::{Cause, FOR_ANOTHER_NODE, Hold};
use sundog_types::{Now, Slot};

/// Slots are slow if the clock stood still for half of this many seconds.
const WINDOW_SECONDS: u64 = 10;

/// What the clock waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// The node's process did not run.
    Stall,
    /// The leader schedule is nearly used up, and too little stake has the last blocks (protocol/banks.md#the-reserve).
    Reserve,
    /// Our slot is due, but the PoH recorder has not made the ticks before it (protocol/poh.md#slow-hashing).
    Hashing,
    /// This node is producing or replaying the block of this slot.
    OwnWork(Slot),
    /// Another node on this machine is overdue with its work, while the block of this slot is expected.
    OtherNode(Slot),
    /// Over a third of the stake has been late, so every window gets extra time.
    LateStake,
}

impl Reason {
    fn is_same_kind(self, other: Self) -> bool {
        std::mem::discriminant(&self) == std::mem::discriminant(&other)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Wait {
    pub(super) reason: Reason,
    pub(super) time: Duration,
}

/// The waits of one kind within a second.
struct Sum {
    second: u64,
    reason: Reason,
    time: Duration,
}

#[derive(Default)]
pub(super) struct RecentWaits {
    /// Oldest first. There is at most one for each kind of reason and each second of the window.
    waits: VecDeque<Sum>,
}

impl RecentWaits {
    pub(super) fn add(&mut self, now: Now, Wait { reason, time }: Wait) {
        // The reserve makes no slot slow: it halts the chain, and consensus reports that.
        if time.is_zero() || reason == Reason::Reserve {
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

        let is_mergeable = |wait: &Sum| wait.second == second && wait.reason.is_same_kind(reason);
        if let Some(wait) = self.waits.iter_mut().rfind(|wait| is_mergeable(wait)) {
            // The report names the slot of the latest wait.
            wait.reason = reason;
            wait.time += time;
        } else {
            self.waits.push_back(Sum { second, reason, time });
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
            Reason::Reserve => return None,
            Reason::Hashing => "for its Proof of History to catch up".to_owned(),
            Reason::OwnWork(slot) => format!("for its own work on blocks, last on slot {}", timeline.rpc_slot(slot)),
            Reason::OtherNode(slot) => format!("{FOR_ANOTHER_NODE}, last in slot {}", timeline.rpc_slot(slot)),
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
        let text = |slow: &RecentWaits, ms| slow.diagnosis(at(ms), &Timeline::default()).map(|hold| hold.text);
        let wait = |reason, ms| Wait {
            reason,
            time: Duration::from_millis(ms),
        };
        let mut slow = RecentWaits::default();
        for tenth in 1..=600 {
            slow.add(at(tenth * 100), wait(Reason::Stall, 20));
            assert_eq!(text(&slow, tenth * 100), None);
        }
        for tenth in 601..=1_200 {
            slow.add(at(tenth * 100), wait(Reason::OtherNode(Slot::new(tenth)), 60));
            slow.add(at(tenth * 100), wait(Reason::Stall, 20));
            assert!(slow.waits.len() as u64 <= 2 * WINDOW_SECONDS);
        }

        let expected = "waited 7 of the last 10 s for another node on this machine, last in slot 1200";
        assert_eq!(text(&slow, 120_000).as_deref(), Some(expected));
        assert_eq!(text(&slow, 125_000), None);
    }
}
