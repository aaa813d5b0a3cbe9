//! Notices when the node's process did not run, because the machine was too busy or asleep.

use std::time::Duration;
use sundog_types::Now;

/// A timer that fires less late than this only shows the usual jitter of an operating system.
const STALL_MIN: Duration = Duration::from_millis(20);

/// How much of the time from `last` to `now` the node was stalled. `due` tells when it should have woken up.
pub(crate) fn between(last: Now, now: Now, due: impl FnOnce() -> Option<Now>) -> Duration {
    if now.since(last) < STALL_MIN {
        return Duration::ZERO;
    }
    let late = due().map_or(Duration::ZERO, |due| now.since(due.max(last)));
    if late < STALL_MIN { Duration::ZERO } else { late }
}
