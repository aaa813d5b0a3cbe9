//! Keeps a host's PoH recorder from making ticks faster than the host hashes.
//!
//! The recorder makes whatever is due at once, in no virtual time. So it is shown a time that trails the real one by the
//! work that it has yet to do.

use std::time::Duration;
use sundog_poh::RecorderConfig;
use sundog_types::Now;

#[derive(Default)]
pub(super) struct Hashing {
    /// The time between two ticks, and the number of hashes in each.
    tick: Duration,
    hashes_per_tick: u32,
    /// `None` while hashing is free.
    run: Option<Run>,
}

/// The recorder's work since its last start.
#[derive(Clone, Copy)]
struct Run {
    /// When the first tick began to fall due, and when the work on it began.
    since: Now,
    started: Now,
    tick_work: Duration,
}

impl Hashing {
    pub(super) fn set_pace(&mut self, pace: RecorderConfig) {
        self.tick = pace.tick;
        self.hashes_per_tick = u32::try_from(pace.hashes_per_tick.unwrap_or_default()).unwrap_or(u32::MAX);
    }

    pub(super) fn start(&mut self, since: Now, now: Now, hash_time: Duration) {
        let tick_work = hash_time * self.hashes_per_tick;
        self.run = (!tick_work.is_zero()).then_some(Run {
            since,
            started: now,
            tick_work,
        });
    }

    /// The time up to which the recorder has hashed by `now`.
    pub(super) fn reached(&self, now: Now) -> Now {
        let Some(run) = self.run else { return now };
        let covered_us = now.since(run.started).as_micros() * self.tick.as_nanos() / run.tick_work.as_nanos();
        now.min(run.since.after(Duration::from_micros(covered_us as u64)))
    }

    /// When the hashes that are due at `due` are made. It rounds up, so that the recorder never wakes too early.
    pub(super) fn done(&self, due: Now) -> Now {
        let Some(run) = self.run else { return due };
        let work_us = (due.since(run.since).as_micros() * run.tick_work.as_nanos()).div_ceil(self.tick.as_nanos());
        due.max(run.started.after(Duration::from_micros(work_us as u64)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tick_is_done_when_it_is_both_due_and_hashed() {
        let at = |ms| Now::default().after(Duration::from_millis(ms));
        let mut hashing = Hashing::default();
        hashing.set_pace(RecorderConfig {
            ticks_per_slot: 64,
            tick: Duration::from_millis(8),
            hashes_per_tick: Some(4),
        });
        hashing.start(at(0), at(100), Duration::from_millis(1));

        assert_eq!(
            [8, 80, 400].map(|due| hashing.done(at(due))),
            [at(104), at(140), at(400)]
        );
        assert_eq!(
            [104, 140, 400].map(|now| hashing.reached(at(now))),
            [at(8), at(80), at(400)]
        );
    }
}
