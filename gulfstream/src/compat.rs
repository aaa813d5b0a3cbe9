//! Released items that Sundog itself no longer uses.

use crate::{DropReason, ForwardingPolicy, Gulfstream, Metrics};
use std::time::Duration;

/// The released name of [`crate::VOTERS_MAX`].
#[deprecated(note = "use `VOTERS_MAX`")]
pub const BALLOTS_MAX: usize = crate::VOTERS_MAX;

/// How long a transaction was held; see [`crate::HELD_SLOTS`].
#[deprecated(note = "it has no effect; see `HELD_SLOTS`")]
pub const HELD_FOR: Duration = Duration::from_secs(60);

/// How many transactions were retried at once; see [`crate::SUBMISSIONS_MAX`].
#[deprecated(note = "it has no effect; see `SUBMISSIONS_MAX`")]
pub const RETRIES_MAX: usize = 10_000;

/// How often a transaction was resent; see [`crate::RETRY_SLOTS`].
#[deprecated(note = "it has no effect; see `RETRY_SLOTS`")]
pub const RETRY_EVERY: Duration = Duration::from_secs(2);

/// How long a packet counted as a duplicate; see [`crate::SEEN_SLOTS`].
#[deprecated(note = "it has no effect; see `SEEN_SLOTS`")]
pub const SEEN_FOR: Duration = Duration::from_secs(2);

#[doc(hidden)]
impl Gulfstream {
    /// Selects a [`ForwardingPolicy`] by whether blocks may end early.
    #[must_use]
    pub fn with_instant_slots(self, is_instant: bool) -> Self {
        self.with_forwarding(if is_instant { ForwardingPolicy::ALL_LEADERS } else { ForwardingPolicy::NEXT_LEADERS })
    }

    /// Takes transactions strictly by price and ignores resends, like the releases that wrote recordings up to version 3.
    pub const fn replay_v3_recording(&mut self) {
        self.transactions.promotes_overdue = false;
        self.retry_pool.allows_resends = false;
    }
}

#[doc(hidden)]
impl Metrics {
    /// How many packets were dropped for a reason.
    pub fn dropped(&self, why: DropReason) -> u64 {
        self.dropped[why]
    }
}
