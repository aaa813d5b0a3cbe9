//! The slot clock that all hosts share.

use std::time::Duration;
use sundog_types::Slot;

/// Length of a slot.
pub(super) const SLOT: Duration = Duration::from_millis(400);

/// Counts slots. If blocks end early, a leader ends its slot once it sees the previous block confirmed, and the other hosts
/// follow its block.
pub(super) struct Pace {
    pub(super) ends_blocks_early: bool,
    /// The newest slot that each host has seen confirmed.
    pub(super) confirmed: Vec<Slot>,
    /// The time saved by slots that ended early.
    saved: Duration,
}

impl Pace {
    pub(super) fn new(ends_blocks_early: bool, hosts: usize) -> Self {
        Self {
            ends_blocks_early,
            confirmed: vec![Slot::ZERO; hosts],
            saved: Duration::ZERO,
        }
    }

    /// Notes how long the last slot took.
    pub(super) fn end_slot(&mut self, took: Duration) {
        self.saved += SLOT - took;
    }

    /// The slot after this much virtual time.
    pub(super) fn slot(&self, elapsed: Duration) -> u64 {
        ((elapsed + self.saved).as_micros() / SLOT.as_micros()) as u64
    }
}
