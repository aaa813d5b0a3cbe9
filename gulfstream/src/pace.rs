//! How fast clients may send over QUIC. It has no answer with which to refuse a transaction, so clients are read no
//! faster than the cluster executes, and flow control makes them wait before any work is spent.

use crate::backlog::LATE_PERCENT;

/// Transactions in a slot that are read while the cluster has time to spare, however empty its blocks were.
const AT_FIRST: u64 = 1_024;
/// The same if it has none. A slow network makes blocks late too, and less load does not mend that.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_grows_while_there_is_time_shrinks_when_blocks_are_late_and_never_stops() {
        let delays = [0, 10, LATE_PERCENT, 2 * LATE_PERCENT];
        assert_eq!(delays.map(|delay| per_slot(3_000, delay)), [9_000, 5_000, 3_000, 2_250]);
        assert!(delays.iter().all(|delay| per_slot(0, *delay) >= AT_LEAST));
    }
}
