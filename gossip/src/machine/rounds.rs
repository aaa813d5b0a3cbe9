//! The timers of the gossip loop, which Agave keeps as local variables of `ClusterInfo::gossip`.
//!
//! Each timer restarts when its work runs, so a node that was suspended does not make up for missed rounds in a burst.
//!
//! In a *fast start*, rounds run far more often until every staked node is known. Test clusters use it to start sooner.

use crate::config::GossipConfig;
use std::time::Duration;
use sundog_types::Now;

/// Purging visits every origin, and timeouts are many seconds long, so it does not run in every round.
const PURGE_INTERVAL: Duration = Duration::from_secs(1);

/// The round interval during a fast start. Discovery takes several rounds, and the first block waits for it.
const FAST_ROUND_INTERVAL: Duration = Duration::from_millis(5);

/// The longest fast start, so that a staked node that is down cannot hold up the rest.
const FAST_START_MAX: Duration = Duration::from_millis(400);

/// When the next round, refresh and purge are due.
pub(super) struct Rounds {
    round_interval: Duration,
    refresh_interval: Duration,
    started: Now,
    is_starting_fast: bool,
    next_round: Now,
    next_refresh: Now,
    next_purge: Now,
}

/// What one round has to do besides pushing and pulling.
pub(super) struct Round {
    /// Our contact info and the active set are due for a refresh.
    pub(super) should_refresh: bool,
    /// Expired values and pings are due for removal.
    pub(super) should_purge: bool,
    pub(super) is_starting_fast: bool,
}

impl Rounds {
    pub(super) const fn new(config: &GossipConfig, now: Now) -> Self {
        Self {
            round_interval: config.round_every,
            refresh_interval: config.refresh_every,
            started: now,
            is_starting_fast: false,
            next_round: now,
            next_refresh: now,
            next_purge: now,
        }
    }

    pub(super) const fn set_fast_start(&mut self, is_fast: bool) {
        self.is_starting_fast = is_fast;
    }

    pub(super) fn next_round(&self) -> Now {
        self.next_round
    }

    /// Starts a round and schedules the next.
    pub(super) fn start(&mut self, now: Now, is_missing_staked_nodes: impl FnOnce() -> bool) -> Round {
        if self.is_starting_fast {
            self.is_starting_fast = now.since(self.started) < FAST_START_MAX && is_missing_staked_nodes();
        }
        let interval = if self.is_starting_fast {
            FAST_ROUND_INTERVAL
        } else {
            self.round_interval
        };
        self.next_round = now.after(interval);

        let should_refresh = now.reached(self.next_refresh);
        if should_refresh {
            self.next_refresh = now.after(self.refresh_interval);
        }

        let should_purge = now.reached(self.next_purge);
        if should_purge {
            self.next_purge = now.after(PURGE_INTERVAL);
        }
        Round {
            should_refresh,
            should_purge,
            is_starting_fast: self.is_starting_fast,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{cluster_info::tests::config, table::tests::START};

    #[test]
    fn a_fast_start_ends_when_all_staked_nodes_are_known_or_time_is_up() {
        for (elapsed_ms, is_missing, interval_ms) in [(399, true, 5), (399, false, 100), (400, true, 100)] {
            let mut rounds = Rounds {
                is_starting_fast: true,
                ..Rounds::new(&config(1), START)
            };
            let now = START.after(Duration::from_millis(elapsed_ms));
            rounds.start(now, || is_missing);
            assert_eq!(rounds.next_round.since(now).as_millis(), interval_ms);
        }
    }

    #[test]
    fn missed_work_runs_only_once() {
        let mut rounds = Rounds::new(&config(1), START);
        let late = rounds.start(START.after(Duration::from_secs(60)), || false);
        let next = rounds.start(rounds.next_round, || false);
        assert!(late.should_refresh && late.should_purge);
        assert!(!next.should_refresh && !next.should_purge);
    }
}
