//! Decides when to pull (protocol/gossip.md#pull).
//!
//! Both sides of a pull go through their whole tables, and on a healthy network they find nothing. So a node pulls
//! rarely while pushes keep arriving and pulls bring nothing new, and at the full rate as soon as either changes.

use crate::config::{GossipConfig, JOINING_PERIOD};
use std::time::Duration;
use sundog_types::{Now, StakeThreshold};

/// The interval while pulls do not help.
const IDLE_INTERVAL: Duration = Duration::from_secs(4);
/// How long pulls must have brought nothing before they become rare.
const USELESS_FOR: Duration = Duration::from_secs(8);
/// A validator that has been silent for this long may have lost its relayers.
const SILENT_AFTER: Duration = Duration::from_secs(1);
/// A validator that stays silent for this long despite our pulls is offline.
const OFFLINE_AFTER: Duration = Duration::from_secs(10);

/// Sets the rate of pulls from peers.
pub(crate) struct PullSchedule {
    interval: Duration,
    /// The shorter interval of our first few seconds, when nearly every value is missing.
    joining_interval: Duration,
    started: Now,
    next_check: Now,
    last_pull: Now,
    /// When there was last a sign that pushes miss something.
    last_useful: Now,
}

impl PullSchedule {
    pub(super) const fn new(config: &GossipConfig, now: Now) -> Self {
        Self {
            interval: config.pull_every,
            joining_interval: config.pull_every_young,
            started: now,
            next_check: now,
            last_pull: now,
            last_useful: now,
        }
    }

    pub(super) fn is_joining(&self, now: Now) -> bool {
        now.since(self.started) < JOINING_PERIOD
    }

    /// Records a sign that pushes miss values, such as a pull that fetched a new one.
    pub(crate) const fn note_useful(&mut self, now: Now) {
        self.last_useful = now;
    }

    /// Whether to pull now. If so, the pull counts as sent.
    pub(super) fn start_pull_if_due(&mut self, now: Now, are_pushes_arriving: impl FnOnce() -> bool) -> bool {
        if !now.reached(self.next_check) {
            return false;
        }
        let interval = if self.is_joining(now) {
            self.joining_interval
        } else {
            self.interval
        };
        self.next_check = now.after(interval);

        let is_useless = now.since(self.last_useful) >= USELESS_FOR;
        if is_useless && now.since(self.last_pull) < IDLE_INTERVAL && are_pushes_arriving() {
            return false;
        }
        self.last_pull = now;
        true
    }
}

/// Whether a supermajority's values keep arriving, and no validator has just gone silent. Each item is how long a
/// staked node has been silent, and its stake.
pub(super) fn are_pushes_arriving(staked: impl Iterator<Item = (Duration, u64)>) -> bool {
    let mut heard = 0;
    let mut total = 0;
    for (silence, stake) in staked {
        total += u128::from(stake);
        if silence < SILENT_AFTER {
            heard += u128::from(stake);
        } else if silence < OFFLINE_AFTER {
            return false;
        }
    }
    StakeThreshold::OverTwoThirds.is_met(heard, total)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{cluster_info::tests::config, table::tests::START};
    use std::ops::Range;

    fn at(second: u64) -> Now {
        START.after(Duration::from_secs(second))
    }

    fn pulls(pace: &mut PullSchedule, seconds: Range<u64>, are_pushes_arriving: bool) -> usize {
        let rounds =
            (seconds.start * 10..seconds.end * 10).map(|round| START.after(Duration::from_millis(100 * round)));
        rounds
            .filter(|now| pace.start_pull_if_due(*now, || are_pushes_arriving))
            .count()
    }

    #[test]
    fn pulls_are_rare_only_while_they_bring_nothing_and_pushes_arrive() {
        let mut pace = PullSchedule::new(&config(1), START);
        assert_eq!(pulls(&mut pace, 0..5, true), 25);
        assert_eq!(pulls(&mut pace, 5..8, true), 6);
        assert_eq!(pulls(&mut pace, 8..28, true), 5);
        assert_eq!(pulls(&mut pace, 28..30, false), 4);
        assert_eq!(pulls(&mut pace, 30..38, true), 2);

        pace.note_useful(at(38));
        assert_eq!(pulls(&mut pace, 38..46, true), 16);
    }

    #[test]
    fn pushes_arrive_if_a_supermajority_is_heard_and_the_rest_is_long_gone() {
        let arrive =
            |seconds: &[u64]| are_pushes_arriving(seconds.iter().map(|silent| (Duration::from_secs(*silent), 5)));
        assert!(arrive(&[0, 0, 0, 0]) && arrive(&[0, 0, 0, 10]));
        assert!(!arrive(&[0, 0, 0, 1]), "one has just fallen silent");
        assert!(!arrive(&[0, 0, 10]) && !arrive(&[]));
    }
}
