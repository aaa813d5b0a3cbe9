//! Keeps the clock of an overloaded node from waiting, so that the node misses its slots.
//!
//! A node takes slow work for a sign that the whole machine is busy, so it waits and asks the others to wait. A node that
//! is told that it alone is overloaded does neither, because Solana skips such a validator.

use super::stalls::Elapsed;
use std::time::Duration;

#[derive(Default)]
pub(super) struct Overload {
    is_on: bool,
    /// The node's running time when the overload last ended.
    ended_at: Duration,
}

impl Overload {
    pub(super) const fn set(&mut self, is_on: bool, running_time: Duration) {
        if self.is_on {
            self.ended_at = running_time;
        }
        self.is_on = is_on;
    }

    pub(super) const fn is_on(&self) -> bool {
        self.is_on
    }

    /// The time that the clock may spend waiting for a slow block. Real stalls still hold the clock.
    pub(super) const fn filter(&self, passed: Elapsed) -> Elapsed {
        if self.is_on {
            Elapsed {
                running: Duration::ZERO,
                ..passed
            }
        } else {
            passed
        }
    }

    /// Whether a job that has just finished was slowed. Its time then says nothing about the other nodes.
    pub(super) fn has_slowed(&self, took: Duration, running_time: Duration) -> bool {
        self.is_on || running_time.saturating_sub(took) < self.ended_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_counts_as_slowed_if_it_began_before_the_overload_ended() {
        let seconds = Duration::from_secs;
        let mut overload = Overload::default();
        overload.set(false, seconds(2));
        assert!(!overload.has_slowed(seconds(3), seconds(3)));

        overload.set(true, seconds(4));
        assert!(overload.has_slowed(seconds(1), seconds(6)));

        overload.set(false, seconds(10));
        assert_eq!(
            [1, 3].map(|took| overload.has_slowed(seconds(took), seconds(12))),
            [false, true]
        );
    }
}
