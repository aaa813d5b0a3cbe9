//! What the slot clock reads of the node.

use crate::config::Config;
use std::time::Duration;
use sundog_types::{Now, Slot, schedule::Leaders};

pub(crate) struct ClockView<'a> {
    pub(crate) now: Now,
    pub(crate) config: &'a Config,
    /// The last slot that consensus has rooted.
    pub(crate) root: Slot,
    pub(crate) leaders: &'a Leaders,
    /// The slot of our last block, while it is in production or holds up the next one.
    pub(crate) producing: Option<Slot>,
}

/// A block that this node is producing or replaying.
pub(crate) struct OwnWork {
    pub(crate) slot: Slot,
    pub(crate) overdue_from: Now,
}

/// What the [machine's clock](crate::machine_clock) has done since the last input.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stopped {
    /// How long it was stopped.
    pub(crate) time: Duration,
    /// The block for which this node has stopped it, if it has.
    pub(crate) own_work: Option<Slot>,
}

/// The block that consensus expects next.
pub(crate) struct Expected<'a> {
    /// The first slot after the tip that can still get a block.
    pub(crate) open: Slot,
    /// The protocol's own timeouts. Without them, a block is due when its slot ends.
    pub(crate) timeouts: Option<&'a dyn Timeouts>,
    /// Whether its leader has yet to send the header that begins it. Only Alpenglow's blocks have one.
    pub(crate) lacks_header: bool,
    /// Whether the block is overdue because leaders are holding back, to keep the leader schedule from running out.
    pub(crate) is_saving_slots: bool,
    /// When our slot was due, if it waits only for the PoH recorder.
    pub(crate) awaits_hashes_since: Option<Now>,
}

pub(crate) trait Timeouts {
    /// When a slot's block is due, unless that no longer matters.
    fn slot_end(&self, slot: Slot) -> Option<Now>;
}
