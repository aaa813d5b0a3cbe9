//! Estimates how far a node's clock is from the console's, as NTP does: the quickest round trip is the most symmetric.

use std::collections::VecDeque;

/// Round trips that are kept. The oldest is dropped, so a clock that was set is followed within this many.
const SAMPLES_MAX: usize = 8;
/// An estimate replaces the offset in use if they differ by more than its error could explain, or by more than this.
const TOLERANCE_MAX_MS: u64 = 5;

#[derive(Clone, Copy)]
struct Sample {
    round_trip_ms: u64,
    offset_ms: i64,
}

#[derive(Default)]
pub(super) struct ClockOffset {
    samples: VecDeque<Sample>,
    offset_ms: i64,
}

impl ClockOffset {
    /// Takes a node's reading of its clock, which it made between two readings of ours.
    pub(super) fn observe(&mut self, sent_ms: u64, theirs_ms: u64, received_ms: u64) {
        // Our own clock may have been set meanwhile.
        let Some(round_trip_ms) = received_ms.checked_sub(sent_ms) else {
            return;
        };
        let Some(offset_ms) = theirs_ms.checked_signed_diff(sent_ms + round_trip_ms / 2) else {
            return;
        };
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back(Sample {
            round_trip_ms,
            offset_ms,
        });

        // An offset that followed every sample would reorder events that are a millisecond apart.
        let best = self
            .samples
            .iter()
            .rev()
            .min_by_key(|sample| sample.round_trip_ms)
            .expect("one was just added");
        if best.offset_ms.abs_diff(self.offset_ms) > 1 + (best.round_trip_ms / 2).min(TOLERANCE_MAX_MS) {
            self.offset_ms = best.offset_ms;
        }
    }

    /// How far the node's clock is ahead.
    pub(super) const fn ms(&self) -> i64 {
        self.offset_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn observe(clock: &mut ClockOffset, offset_ms: i64, there_ms: u64, back_ms: u64) -> i64 {
        let sent = 1_000_000;
        clock.observe(
            sent,
            (sent + there_ms).saturating_add_signed(offset_ms),
            sent + there_ms + back_ms,
        );
        clock.ms()
    }

    #[test]
    fn the_quickest_round_trip_decides_and_noise_changes_nothing() {
        let mut clock = ClockOffset::default();
        assert_eq!(observe(&mut clock, 0, 3, 0), 0);

        let mut clock = ClockOffset::default();
        assert_eq!(observe(&mut clock, -4_000, 300, 100), -3_900);
        assert_eq!(observe(&mut clock, -4_000, 100, 100), -4_000);
        assert_eq!(observe(&mut clock, -4_000, 900, 100), -4_000);
    }

    #[test]
    fn a_clock_that_was_set_is_followed_once_its_old_samples_are_dropped() {
        let mut clock = ClockOffset::default();
        observe(&mut clock, 500, 1, 1);
        let later = Vec::from_iter((0..SAMPLES_MAX).map(|_| observe(&mut clock, 0, 2, 2)));
        assert_eq!(
            (&later[SAMPLES_MAX - 2..], clock.samples.len()),
            (&[500, 0][..], SAMPLES_MAX)
        );
    }
}
