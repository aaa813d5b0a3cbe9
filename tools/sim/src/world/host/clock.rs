//! The clocks of one host, which may be wrong.
//!
//! There are three kinds of time. *World* time is the simulator's. *Local* time is what the host's clocks show, and
//! differs by an offset. *PoH* time is what its recorder sees, and runs faster or slower to model another hash rate.

use sundog_types::Now;

/// How a host's clocks differ from the world's time, and how fast its recorder hashes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    /// How far its monotonic clock is ahead, in microseconds. This clock never runs backwards.
    ahead_us: u64,
    /// The error of its wall clock, in milliseconds.
    pub(crate) wall_error_ms: i64,
    /// The recorder's speed, in percent of the normal speed.
    pub(crate) poh_percent: u32,
    /// The local time at which the recorder started. PoH time drifts away from there.
    pub(super) poh_since: Now,
}

impl Default for Clock {
    fn default() -> Self {
        Self {
            ahead_us: 0,
            wall_error_ms: 0,
            poh_percent: 100,
            poh_since: Now { mono_us: 0, unix_ms: 0 },
        }
    }
}

impl Clock {
    /// Sets the error of the wall clock. Moving it forward also moves the monotonic clock, as on a machine that slept.
    pub(crate) fn skew(&mut self, ms: i64) {
        let forward_ms = u64::try_from(ms.saturating_sub(self.wall_error_ms)).unwrap_or_default();
        self.ahead_us = self.ahead_us.saturating_add(forward_ms.saturating_mul(1_000));
        self.wall_error_ms = ms;
    }

    /// Converts world time to local time.
    pub(crate) fn read(&self, world: Now) -> Now {
        Now {
            mono_us: world.mono_us.saturating_add(self.ahead_us),
            unix_ms: world.unix_ms.saturating_add_signed(self.wall_error_ms),
        }
    }

    /// Converts a local deadline to world time. Timers use only the monotonic clock.
    pub(super) fn world_time(&self, due: Now) -> Now {
        Now {
            mono_us: due.mono_us.saturating_sub(self.ahead_us),
            ..due
        }
    }

    /// Converts local time to PoH time.
    pub(super) fn poh_time(&self, local: Now) -> Now {
        let elapsed_us = local.mono_us.saturating_sub(self.poh_since.mono_us);
        let scaled_us = elapsed_us.saturating_mul(self.poh_percent.into()) / 100;
        Now {
            mono_us: local.mono_us.min(self.poh_since.mono_us).saturating_add(scaled_us),
            ..local
        }
    }

    /// Converts a PoH deadline to local time. It rounds up, so that the recorder never wakes too early.
    pub(super) fn poh_due(&self, due: Now) -> Now {
        let elapsed_us = due.mono_us.saturating_sub(self.poh_since.mono_us);
        let scaled_us = elapsed_us.saturating_mul(100).div_ceil(self.poh_percent.into());
        Now {
            mono_us: due.mono_us.min(self.poh_since.mono_us).saturating_add(scaled_us),
            ..due
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(mono_us: u64) -> Now {
        Now {
            mono_us,
            unix_ms: 5_000 + mono_us / 1_000,
        }
    }

    #[test]
    fn a_wall_clock_may_be_set_either_way_and_the_monotonic_one_never_runs_back() {
        let mut clock = Clock::default();
        clock.skew(-2_000);
        assert_eq!(
            clock.read(at(1_000)),
            Now {
                mono_us: 1_000,
                unix_ms: 3_001
            }
        );
        clock.skew(2_000);
        assert_eq!(
            clock.read(at(1_000)),
            Now {
                mono_us: 4_001_000,
                unix_ms: 7_001
            }
        );
        clock.skew(0);
        assert_eq!(
            clock.read(at(1_000)),
            Now {
                mono_us: 4_001_000,
                unix_ms: 5_001
            }
        );
        assert_eq!(clock.world_time(at(4_001_500)).mono_us, 1_500);
    }

    #[test]
    fn a_fast_poh_clock_runs_ahead_and_wakes_the_recorder_earlier() {
        let mut clock = Clock {
            poh_since: at(1_000),
            ..Clock::default()
        };
        assert_eq!(clock.poh_time(at(1_100)).mono_us, 1_100, "nothing is wrong yet");
        clock.poh_percent = 110;
        assert_eq!(clock.poh_time(at(2_000)).mono_us, 2_100);
        assert_eq!(clock.poh_time(at(500)).mono_us, 500, "before its start");
        for due in 1_000..2_000 {
            let woken = clock.poh_due(at(due));
            assert!(clock.poh_time(woken).mono_us >= due && woken.mono_us <= due);
        }
    }
}
