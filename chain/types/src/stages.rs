//! The stages that a transaction goes through at its leader, and histograms of the time in each.

use std::time::Duration;

crate::reasons! {
    /// Where a transaction waits. Votes are not counted.
    pub enum Stage {
        /// From its arrival until its signatures are checked. A node that forwards it counts this, too.
        Check = "check",
        /// Until the leader takes it for a block.
        Queue = "queue",
        /// Until it is executed and recorded.
        Execute = "execute",
        /// Until its block ends and is frozen.
        Block = "block",
        /// Until the others have received and executed the block, and two thirds of the stake have voted for it.
        Votes = "votes",
    }
}

/// The upper bounds of the buckets, microseconds. One more bucket takes all that is longer.
pub const BOUNDS_US: [u64; 20] = [
    250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 64_000, 100_000, 150_000, 200_000, 300_000, 400_000, 600_000,
    1_000_000, 2_000_000, 4_000_000, 16_000_000, 64_000_000,
];

/// How many times fell into each bucket.
pub type Counts = [u64; BOUNDS_US.len() + 1];

/// Times, counted in buckets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Histogram {
    pub counts: Counts,
    pub sum: Duration,
}

impl Histogram {
    /// Counts a time so often.
    pub fn note(&mut self, time: Duration, count: u32) {
        self.counts[BOUNDS_US.partition_point(|bound| u128::from(*bound) < time.as_micros())] += u64::from(count);
        self.sum = self.sum.saturating_add(time.saturating_mul(count));
    }
}

/// A histogram for each stage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stages([Histogram; Stage::COUNT]);

impl Stages {
    /// Counts so many transactions that spent this time in a stage.
    pub fn note(&mut self, stage: Stage, time: Duration, transactions: u32) {
        self.0[stage as usize].note(time, transactions);
    }

    /// The times in a stage.
    #[must_use]
    pub const fn of(&self, stage: Stage) -> &Histogram {
        &self.0[stage as usize]
    }
}

/// The median, if the times are spread evenly within their bucket. `None` if nothing was counted.
#[must_use]
pub fn median(counts: &Counts) -> Option<Duration> {
    let (mut left, mut lower) = (counts.iter().sum::<u64>() as f64 / 2.0, 0);
    for (count, upper) in counts.iter().map(|count| *count as f64).zip(BOUNDS_US) {
        if count > 0.0 && count >= left {
            return Some(Duration::from_micros(
                lower + ((upper - lower) as f64 * left / count) as u64,
            ));
        }
        (left, lower) = (left - count, upper);
    }
    (left > 0.0).then_some(Duration::from_micros(lower))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_read_from_the_buckets() {
        let mut stages = Stages::default();
        (1..=400).for_each(|ms| stages.note(Stage::Block, Duration::from_millis(ms), 3));
        stages.note(Stage::Votes, Duration::MAX, 2);
        let median = |stage| median(&stages.of(stage).counts);
        assert_eq!(median(Stage::Block), Some(Duration::from_millis(200)));
        assert_eq!(stages.of(Stage::Block).sum, Duration::from_millis(3 * 200 * 401));
        assert_eq!(
            (median(Stage::Check), median(Stage::Votes)),
            (None, Some(Duration::from_secs(64)))
        );
    }
}
