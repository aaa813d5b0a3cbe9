//! What methods remember from one call to the next, to save work. No response depends on it.

use super::{cheats::signatures::QuietSpans, leader_schedule::WrittenSchedules};

#[derive(Debug, Default)]
pub(crate) struct Memos {
    pub(super) schedules: WrittenSchedules,
    pub(super) quiet_spans: QuietSpans,
}
