//! The chain's clock: a stake-weighted median of the voters' timestamps, bounded by the pace of slots
//! (protocol/banks.md#clock).

use crate::rules::SlotTimes;
use std::{collections::BTreeMap, time::Duration};

/// How far the clock may fall behind the time that the epoch's slots so far should have taken, in percent of that time.
const DRIFT_FAST_PERCENT: u32 = 25;
/// How far the clock may run ahead of that time, in percent of it.
const DRIFT_SLOW_PERCENT: u32 = 150;
/// The largest lag, in seconds, that a clock which catches up leaves to the drift rule. The rule closes it in two
/// seconds, and a chain that never pauses keeps Solana's timestamps.
const LAG_SECONDS_MAX: i64 = 2;
/// How far, in seconds, such a clock may run ahead of the newest vote: enough for three skipped leader windows.
const LEAD_SECONDS_MAX: i64 = 5;

/// A voter's latest timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sample {
    /// The slot it voted for.
    pub(crate) slot: u64,
    /// The voter's Unix time then, in seconds.
    pub(crate) timestamp: i64,
    /// Its stake in the epoch.
    pub(crate) stake: u64,
}

/// Where and when the epoch began, and how long slots last.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EpochStart<'a> {
    pub(crate) slot: u64,
    pub(crate) timestamp: i64,
    pub(crate) times: &'a SlotTimes,
}

/// Estimates the Unix time at `slot`, in seconds. `None` if no voter with stake gave a timestamp.
pub(crate) fn estimate(slot: u64, samples: impl Iterator<Item = Sample>, start: EpochStart<'_>) -> Option<i64> {
    let by_time = stake_by_time(samples, |sample| {
        let since = start.times.elapsed(sample.slot, slot);
        sample.timestamp.saturating_add(seconds(since))
    });
    let total: u128 = by_time.values().sum();
    let median = first_above(by_time.into_iter(), total / 2)?;
    Some(bounded(median, slot, start))
}

/// Like [`estimate`], but falls back on the voters' own timestamps when a pause has taken the estimate far from them.
pub(crate) fn estimate_catching_up(
    slot: u64,
    samples: impl Iterator<Item = Sample> + Clone,
    start: EpochStart<'_>,
) -> Option<i64> {
    let drifting = estimate(slot, samples.clone(), start)?;
    let by_time = stake_by_time(samples, |sample| sample.timestamp);
    let newest = *by_time.keys().next_back()?;
    // A node that wakes up votes for an old slot at the present time. Adding the skipped slots counts the pause twice.
    if drifting.saturating_sub(newest) > LEAD_SECONDS_MAX {
        return Some(newest);
    }
    // A jump needs two thirds of the stake, because the clock never goes back and one skewed node can hold the median.
    let total: u128 = by_time.values().sum();
    let reached = first_above(by_time.into_iter().rev(), total * 2 / 3)?;
    Some(if reached.saturating_sub(drifting) > LAG_SECONDS_MAX {
        reached
    } else {
        drifting
    })
}

/// The median of the voters' own timestamps, for a chain whose slots do not measure time.
pub(crate) fn median(samples: impl Iterator<Item = Sample>) -> Option<i64> {
    let by_time = stake_by_time(samples, |sample| sample.timestamp);
    let total: u128 = by_time.values().sum();
    first_above(by_time.into_iter(), total / 2)
}

fn stake_by_time(samples: impl Iterator<Item = Sample>, time: impl Fn(Sample) -> i64) -> BTreeMap<i64, u128> {
    let mut by_time = BTreeMap::<i64, u128>::new();
    for sample in samples {
        *by_time.entry(time(sample)).or_default() += u128::from(sample.stake);
    }
    by_time
}

/// The first time at which the running sum of stake exceeds `threshold`.
fn first_above(mut stakes: impl Iterator<Item = (i64, u128)>, threshold: u128) -> Option<i64> {
    let mut sum = 0;
    stakes.find_map(|(time, stake)| {
        sum += stake;
        (sum > threshold).then_some(time)
    })
}

fn bounded(estimate: i64, slot: u64, start: EpochStart<'_>) -> i64 {
    let by_slots = start.times.elapsed(start.slot, slot);
    let by_votes = Duration::from_secs(estimate.cast_unsigned().saturating_sub(start.timestamp.cast_unsigned()));
    let fast = by_slots.saturating_mul(DRIFT_FAST_PERCENT) / 100;
    let slow = by_slots.saturating_mul(DRIFT_SLOW_PERCENT) / 100;
    if by_votes.saturating_sub(by_slots) > slow {
        start
            .timestamp
            .saturating_add(seconds(by_slots))
            .saturating_add(seconds(slow))
    } else if by_slots.saturating_sub(by_votes) > fast {
        start
            .timestamp
            .saturating_add(seconds(by_slots))
            .saturating_sub(seconds(fast))
    } else {
        estimate
    }
}

fn seconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_secs()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::rules::SlotTime;
    use std::sync::LazyLock;

    fn start() -> EpochStart<'static> {
        static TIMES: LazyLock<SlotTimes> =
            LazyLock::new(|| SlotTimes::constant(SlotTime::of_genesis(Duration::from_millis(400), None, 1.0)));
        EpochStart {
            slot: 0,
            timestamp: 1_000,
            times: &TIMES,
        }
    }

    fn at(slot: u64, samples: &[(u64, i64, u64)]) -> Option<i64> {
        let samples = samples
            .iter()
            .map(|&(slot, timestamp, stake)| Sample { slot, timestamp, stake });
        estimate(slot, samples, start())
    }

    #[test]
    fn nobody_with_stake_gives_no_time() {
        assert_eq!(at(10, &[]), None);
        assert_eq!(at(10, &[(1, 1_000, 0)]), None);
    }

    #[test]
    fn the_median_weighs_by_stake() {
        assert_eq!(
            at(100, &[(100, 1_039, 1), (100, 1_040, 3), (100, 1_050, 1)]),
            Some(1_040)
        );
    }

    #[test]
    fn catching_up_takes_a_real_lag_and_more_than_two_thirds_of_the_stake() {
        let caught_up = |timestamps: [i64; 3]| {
            let voters = timestamps.into_iter().zip([1_000, 600, 400]);
            estimate_catching_up(
                100,
                voters.map(|(timestamp, stake)| Sample {
                    slot: 100,
                    timestamp,
                    stake,
                }),
                start(),
            )
        };
        assert_eq!(caught_up([9_999, 1_040, 9_998]), Some(9_998));
        assert_eq!(
            caught_up([9_999, 1_040, 1_040]),
            Some(1_100),
            "one skewed node stays within the drift bound"
        );
        assert_eq!(caught_up([1_102; 3]), Some(1_100));
        assert_eq!(caught_up([1_103; 3]), Some(1_103));
    }

    #[test]
    fn a_pause_that_skipped_slots_is_not_counted_twice() {
        let after_vote_for = |slot| {
            estimate_catching_up(
                100,
                [Sample {
                    slot,
                    timestamp: 1_040,
                    stake: 1,
                }]
                .into_iter(),
                start(),
            )
        };
        assert_eq!(at(100, &[(0, 1_040, 1)]), Some(1_080), "Solana's rule overshoots");
        assert_eq!(after_vote_for(0), Some(1_040));
        assert_eq!(after_vote_for(95), Some(1_042), "a short gap is extrapolated as usual");
    }

    #[test]
    fn a_clock_too_fast_or_too_slow_is_bounded_by_the_slots() {
        assert_eq!(at(100, &[(100, 9_999, 1)]), Some(1_000 + 40 + 60));
        assert_eq!(at(100, &[(100, 1_000, 1)]), Some(1_000 + 40 - 10));
    }
}
