//! Waits for a cluster of full validators to recover once its faults are over (tools/sim/README.md, "Recovery").

use super::{World, host::Host};
use crate::recovery::{LONGEST_SLOTS, LOOKED_SLOTS, Recovery, STALLS_MAX_SLOTS};
use crate::votes::halt::HaltWatch;
use std::time::Duration;

/// We wait at least this many slots for a new root. Two sides that have both rooted nothing are kept apart by at most
/// 2^8 slots of lockout, since deeper lockouts have two thirds of the stake behind them.
const WAIT_SLOTS_MIN: u64 = 640;

impl World {
    /// Call this when the faults are over. It runs until every running node has a newer root than any node has now.
    pub fn recover(&mut self) -> Recovery {
        let healed_at = self.engine.now();
        let root = self.hosts.iter().map(Host::root).max().unwrap_or_default();
        let lockout = self.slots_until(self.checkers.tower.locked_out_until());
        let mut recovery = Recovery {
            root,
            slots: None,
            promised: lockout,
            promised_since: lockout,
        };
        let mut watch = HaltWatch::default();
        self.checkers.permitted_halt = None;

        for round in 1.. {
            let round_end = self.config.slot * LOOKED_SLOTS * round;
            let time_left = round_end.saturating_sub(self.engine.now().since(healed_at));
            let has_recovered = self.run_until(time_left, |world| world.rooted_everywhere() > root);
            let elapsed = slots_in(self.engine.now().since(healed_at), self.config.slot);
            if has_recovered || self.violation().is_some() {
                recovery.slots = has_recovered.then_some(elapsed);
                break;
            }

            // New lockouts on conflicting forks extend the deadline, and so does a stall that the protocol permits.
            let lockout = self.slots_until(self.checkers.tower.conflicting_until());
            if lockout > 0 {
                recovery.promised_since = recovery.promised_since.max((elapsed + lockout).min(LONGEST_SLOTS));
            }
            self.checkers.forecast_halt(&self.hosts, &mut watch, elapsed);
            if watch.is_stalled() {
                recovery.promised_since = recovery.promised_since.max(elapsed.min(STALLS_MAX_SLOTS));
            }

            if elapsed >= WAIT_SLOTS_MIN && (watch.halt().is_some() || elapsed > recovery.explained()) {
                self.checkers.permitted_halt = watch.halt();
                break;
            }
        }
        recovery
    }

    /// The number of slots until the slowest running node has passed the end of a lockout.
    fn slots_until(&self, lockout_end: u64) -> u64 {
        // A node that was down for long resumes where it stopped, so its fork still has to pass the slots in between.
        let reached = |host: &Host| {
            host.clock_slot(self.engine.now())
                .max(host.observed.voted.last().copied())
        };
        let slowest = self
            .hosts
            .iter()
            .filter(|host| host.is_up())
            .filter_map(reached)
            .min()
            .unwrap_or_default();

        // A longer lockout is on the supermajority's fork, so nobody waits for it to expire.
        lockout_end
            .min(self.clock_slot().get() + LONGEST_SLOTS)
            .saturating_sub(slowest.get())
    }
}

/// The number of slots in a period of time, rounded up.
fn slots_in(time: Duration, slot: Duration) -> u64 {
    u64::try_from(time.as_micros().div_ceil(slot.as_micros())).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partial_slot_counts_as_a_whole_one() {
        let slot = Duration::from_millis(400);
        assert_eq!(
            [0, 1, 400, 401].map(|ms| slots_in(Duration::from_millis(ms), slot)),
            [0, 1, 1, 2]
        );
    }
}
