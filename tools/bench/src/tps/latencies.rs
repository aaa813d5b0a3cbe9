//! Confirmation times, in memory that does not grow with their number.

use std::time::Duration;

/// A longer time counts as this one.
const MS_MAX: usize = 600_000;

/// How many transactions took each whole number of milliseconds.
#[derive(Clone, Default)]
pub(crate) struct Latencies(Vec<usize>);

impl Latencies {
    pub(crate) fn add(&mut self, latency: Duration) {
        let ms = latency.as_millis().min(MS_MAX as u128) as usize;
        self.0.resize(self.0.len().max(ms + 1), 0);
        self.0[ms] += 1;
    }

    pub(crate) fn count(&self) -> usize {
        self.0.iter().sum()
    }

    /// A percentile below 100, or 0 if there are no times.
    pub(crate) fn percentile_ms(&self, percent: usize) -> u64 {
        self.ms_at_rank(self.count() * percent / 100).unwrap_or(0)
    }

    /// The time that has this many shorter ones before it, if there are enough.
    pub(crate) fn ms_at_rank(&self, rank: usize) -> Option<u64> {
        let mut seen = 0;
        for (ms, count) in (0..).zip(&self.0) {
            seen += count;
            if seen > rank {
                return Some(ms);
            }
        }
        None
    }

    /// The times that were added after an earlier copy was taken.
    pub(crate) fn since(&self, earlier: &Self) -> Self {
        let mut added = self.clone();
        for (count, before) in added.0.iter_mut().zip(&earlier.0) {
            *count -= before;
        }
        added
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_exact_up_to_the_longest_time() {
        let mut latencies = Latencies::default();
        for ms in (0..200).rev() {
            latencies.add(Duration::from_millis(ms));
        }
        assert_eq!(
            [0, 50, 99].map(|percent| latencies.percentile_ms(percent)),
            [0, 100, 198]
        );

        let earlier = latencies.clone();
        latencies.add(Duration::MAX);
        let added = latencies.since(&earlier);
        assert_eq!((added.count(), added.percentile_ms(50)), (1, MS_MAX as u64));
    }
}
