//! Notices when the node's process did not run, because the machine was too busy or asleep.

use std::time::Duration;
use sundog_types::Now;

/// A timer that fires less late than this only shows the usual jitter of an operating system.
const STALL_MIN: Duration = Duration::from_millis(20);

/// The time between two inputs.
#[derive(Clone, Copy)]
pub(crate) struct Elapsed {
    /// The node was working, or had nothing to do.
    pub(crate) running: Duration,
    /// It should have run, and did not.
    pub(crate) stalled: Duration,
}

impl Elapsed {
    /// `due` tells when the node should have woken up.
    pub(crate) fn between(last: Now, now: Now, due: impl FnOnce() -> Option<Now>) -> Self {
        let elapsed = now.since(last);
        // A stall cannot be longer than the gap, so most inputs need not compute the deadline.
        let due = if elapsed < STALL_MIN { None } else { due() };
        let stalled = due
            .map(|due| now.since(due.max(last)))
            .filter(|late| *late >= STALL_MIN)
            .unwrap_or_default();
        Self {
            running: elapsed - stalled,
            stalled,
        }
    }
}
