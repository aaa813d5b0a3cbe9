//! Delays "ready" until the Clock sysvar of a resumed localnet shows the present.
//!
//! The clock jumps only once fresh votes have landed, two or three slots after a restart. A test that starts at once
//! would otherwise run its first transactions at the time of the last stop.

use solana_clock::Clock;
use solana_sdk_ids::sysvar;
use std::time::{Duration, Instant};
use sundog_cheats::clock::{LEDGER_CLOCK, Offset};
use sundog_client::Client;
use sundog_os::clock::unix_ms;
use sundog_rpc::Commitment;

/// The lag of a running chain's clock, apart from the age of its confirmed block.
const NORMAL_LAG: Duration = Duration::from_secs(3);
/// A clock that is still behind after both of these is skewed on purpose, or its chain has stalled.
const TIMEOUT: Duration = Duration::from_secs(15);
const TIMEOUT_SLOTS: u32 = 8;

/// Waits for the clock of a chain that follows the wall clock.
pub(crate) struct ClockWait {
    slot: Duration,
    since: Option<Instant>,
}

impl ClockWait {
    pub(crate) const fn new(slot: Duration) -> Self {
        Self { slot, since: None }
    }

    /// Whether every node's confirmed clock is current, or the wait has timed out.
    pub(crate) fn is_over(&mut self, clients: &[Client]) -> bool {
        let lags = clients.iter().map(|client| lag(client).unwrap_or(Duration::MAX));
        self.accepts(lags.max().unwrap_or_default(), Instant::now())
    }

    fn accepts(&mut self, lag: Duration, now: Instant) -> bool {
        let waited = now - *self.since.get_or_insert(now);
        lag <= NORMAL_LAG + self.slot * 2 || waited >= TIMEOUT.max(self.slot * TIMEOUT_SLOTS)
    }
}

fn lag(client: &Client) -> Option<Duration> {
    let seconds = ledger_clock(client, Commitment::Confirmed)?
        .unix_timestamp
        .cast_unsigned();
    Some(Duration::from_secs((unix_ms() / 1_000).saturating_sub(seconds)))
}

/// A node's Clock sysvar, as it would be without time travel.
pub(crate) fn ledger_clock(client: &Client, commitment: Commitment) -> Option<Clock> {
    let accounts = client.accounts(&[LEDGER_CLOCK, sysvar::clock::ID], commitment).ok()?;
    match accounts[0].as_ref().and_then(Offset::read) {
        Some(offset) => Some(offset.ledger),
        None => bincode::deserialize(&accounts[1].as_ref()?.data).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stale_clock_is_waited_for_until_it_catches_up_or_times_out() {
        let start = Instant::now();
        let seconds = Duration::from_secs;
        for (slot_ms, normal_lag, timeout) in [(400, 3, 15), (10_000, 23, 80)] {
            let mut wait = ClockWait::new(Duration::from_millis(slot_ms));
            assert!(!wait.accepts(seconds(normal_lag + 1), start));
            assert!(wait.accepts(seconds(normal_lag), start));
            assert!(!wait.accepts(seconds(3_600), start + seconds(timeout - 1)));
            assert!(wait.accepts(seconds(3_600), start + seconds(timeout)));
        }
    }
}
