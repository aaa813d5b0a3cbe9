//! How fast this machine hashes, and how many hashes a tick of a localnet takes.

use std::{
    sync::LazyLock,
    time::{Duration, Instant},
};
use sundog_types::Hash;

/// The part of a core that hashing may cost a leader, as a divisor. A node that catches up verifies the same hashes. At
/// a fiftieth, it has room to go at twenty times real time and to execute blocks meanwhile.
const PART_OF_A_CORE: u32 = 50;
/// Every validator of a localnet verifies every hash on the same machine. More than this many share the work of this many.
const VERIFIERS_MAX: u64 = 8;
/// How long a measurement takes.
const MEASURE: Duration = Duration::from_millis(20);
/// The number of measurements. The slowest counts, so that a leader keeps up when the machine is busy.
const ROUNDS: usize = 3;

/// Hashes per second of one chain on one core, as measured now.
pub(crate) fn hashes_per_second() -> u64 {
    (0..ROUNDS).map(|_| measure()).min().unwrap_or(1)
}

fn measure() -> u64 {
    let mut chain = sundog_poh::Chain::new(Hash::default(), None);
    let start = Instant::now();
    let mut done = 0;
    while start.elapsed() < MEASURE {
        chain.advance(1_000);
        done += 1_000;
    }
    let us = u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX).max(1);
    done * 1_000_000 / us
}

/// Hashes per tick, so that hashing costs a leader at most a fiftieth of a core. At least two, which is the minimum.
pub fn hashes_per_tick(tick: Duration) -> u64 {
    static MEASURED: LazyLock<u64> = LazyLock::new(hashes_per_second);
    hashes_per_tick_at(*MEASURED, tick)
}

/// The same for a localnet with this many validators.
pub(super) fn hashes_per_tick_among(validators: usize, tick: Duration) -> u64 {
    shared(hashes_per_tick(tick), validators)
}

fn shared(hashes: u64, validators: usize) -> u64 {
    (hashes * VERIFIERS_MAX / (validators as u64).max(VERIFIERS_MAX)).max(2)
}

fn hashes_per_tick_at(hashes_per_second: u64, tick: Duration) -> u64 {
    let us = u64::try_from(tick.as_micros()).unwrap_or(u64::MAX);
    (hashes_per_second.saturating_mul(us) / 1_000_000 / u64::from(PART_OF_A_CORE)).max(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tick_takes_at_least_two_hashes() {
        assert!(hashes_per_tick(Duration::from_nanos(1)) >= 2);
        assert_eq!(hashes_per_tick_at(200_000, Duration::from_millis(6)), 24);
        assert!(hashes_per_second() > 0);
    }

    #[test]
    fn a_large_localnet_verifies_as_many_hashes_as_one_of_eight() {
        assert_eq!(
            [1, 8, 16, 32].map(|validators| shared(4_000, validators)),
            [4_000, 4_000, 2_000, 1_000]
        );
        assert_eq!(shared(2, 32), 2);
    }
}
