//! How fast clients may send over QUIC. It has no answer with which to refuse a transaction, so clients are read no
//! faster than the cluster executes, and flow control makes them wait before any work is spent.

use crate::backlog::LATE_PERCENT;
use std::time::Duration;

/// Transactions in a slot that are read while the cluster has time to spare, however empty its blocks were.
const AT_FIRST: u64 = 1_024;
/// The same if it has none.
const AT_LEAST: u64 = 512;

/// How many transactions are read in a slot if blocks held so many, and were confirmed with this delay in percent of a
/// slot. The more time there is to spare, the faster the load may grow; when blocks are late it shrinks.
pub(crate) fn per_slot(per_block: u64, delay_percent: u64) -> u64 {
    match LATE_PERCENT.checked_sub(delay_percent) {
        Some(spare) => {
            (per_block.max(AT_FIRST * spare / LATE_PERCENT) * (LATE_PERCENT + 2 * spare) / LATE_PERCENT).max(AT_LEAST)
        }
        None => (per_block * 3 * LATE_PERCENT / (2 * LATE_PERCENT + delay_percent)).max(AT_LEAST),
    }
}

/// How long confirmations take without load. Distant nodes make blocks late too, and less load does not mend that.
#[derive(Default)]
pub(crate) struct Baseline(Duration);

impl Baseline {
    /// The part of a confirmation's delay that is due to load. The baseline falls at once, and rises slowly and only
    /// while blocks hold little more than is read in any case.
    pub(crate) fn excess(&mut self, delay: Duration, per_block: u64) -> Duration {
        let rise = if per_block <= AT_LEAST * 5 / 4 { Duration::from_millis(4) } else { Duration::ZERO };
        self.0 = delay.min(self.0 + rise);
        delay - self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_grows_while_there_is_time_shrinks_when_blocks_are_late_and_never_stops() {
        let delays = [0, 10, LATE_PERCENT, 2 * LATE_PERCENT];
        assert_eq!(delays.map(|delay| per_slot(3_000, delay)), [9_000, 5_000, 3_000, 2_250]);
        assert!(delays.iter().all(|delay| per_slot(0, *delay) >= AT_LEAST));
    }

    #[test]
    fn a_slow_network_is_not_taken_for_load_nor_lasting_load_for_a_slow_network() {
        let mut baseline = Baseline::default();
        let mut settled =
            |ms, per_block| (0..100).fold(0, |_, _| baseline.excess(Duration::from_millis(ms), per_block).as_millis());
        assert_eq!(
            [settled(150, AT_LEAST), settled(250, 3_000), settled(10, 3_000), settled(250, 3_000)],
            [0, 100, 0, 240]
        );
    }
}
