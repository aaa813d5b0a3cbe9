//! Paces TPU clients, so that together they send no faster than the node allows.

use std::time::Duration;
use tokio::{sync::Mutex, time::Instant};

/// The bucket holds the tokens of this much idle time.
const BURST: Duration = Duration::from_millis(100);
/// The longest that a client waits, however many others are sending. Clients give up after two seconds.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// How often a waiting client checks the rate again. A node lowers the rate sharply while its queue drains, and must not
/// sit idle afterward.
const RECHECK_INTERVAL: Duration = Duration::from_millis(10);

/// A token bucket whose rate may change at any time.
pub(super) struct Throttle {
    /// Clients queue for the lock in order, so only the first one wakes up to check the rate.
    balance: Mutex<Balance>,
}

struct Balance {
    /// Negative while more transactions were read than allowed.
    transactions: f64,
    updated: Instant,
}

impl Throttle {
    pub(super) fn new() -> Self {
        Self {
            balance: Mutex::new(Balance {
                transactions: 0.0,
                updated: Instant::now(),
            }),
        }
    }

    /// Takes a token for each transaction that was read, and waits until the balance is no longer negative. `interval`
    /// returns the current time per transaction.
    pub(super) async fn consume(&self, transactions: u32, interval: impl Fn() -> Duration) {
        let repay = async {
            let mut balance = self.balance.lock().await;
            balance.refill(Instant::now(), interval());

            // A debt that is still there belongs to a client that timed out, and is forgiven.
            balance.transactions = balance.transactions.max(0.0) - f64::from(transactions);
            while balance.transactions < 0.0 {
                let due = interval().mul_f64(-balance.transactions);
                tokio::time::sleep(due.min(RECHECK_INTERVAL)).await;
                balance.refill(Instant::now(), interval());
            }
        };
        let _ = tokio::time::timeout(WAIT_MAX, repay).await;
    }
}

impl Balance {
    fn refill(&mut self, now: Instant, interval: Duration) {
        let interval = interval.max(Duration::from_nanos(1));
        let earned = (now - self.updated).div_duration_f64(interval);
        self.transactions = (self.transactions + earned).min(BURST.div_duration_f64(interval));
        self.updated = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_throttle_refills_at_the_current_rate_up_to_one_burst() {
        let start = Instant::now();
        let mut balance = Balance {
            transactions: -64.0,
            updated: start,
        };
        let mut after = |ms, interval_ms| {
            balance.refill(start + Duration::from_millis(ms), Duration::from_millis(interval_ms));
            balance.transactions
        };
        assert_eq!(
            [after(100, 10), after(154, 1), after(60_000, 1), after(60_000, 10)],
            [-54.0, 0.0, 100.0, 10.0]
        );
    }
}
