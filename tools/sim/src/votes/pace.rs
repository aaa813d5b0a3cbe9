//! The slot clock that all hosts share.

use super::world::SLOT;
use std::time::Duration;
use sundog_types::Slot;

/// Counts slots. With instant slots, a leader ends its slot once it sees the previous block confirmed, and the other hosts
/// follow its block.
pub(super) struct Pace {
    pub(super) is_instant: bool,
    /// The newest slot that each host has seen confirmed.
    pub(super) confirmed: Vec<Slot>,
    /// The time saved by slots that ended early.
    saved: Duration,
}

impl Pace {
    pub(super) fn new(is_instant: bool, hosts: usize) -> Self {
        Self { is_instant, confirmed: vec![Slot::ZERO; hosts], saved: Duration::ZERO }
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
