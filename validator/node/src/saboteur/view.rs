//! What the saboteur may read of the node.

use crate::{config::Config, replay::bank_forks::BankForks, roots::schedules::Schedules};
use sundog_types::{Now, Slot, peer::Peer};

pub(crate) struct NodeView<'a> {
    pub(crate) config: &'a Config,
    pub(crate) forks: &'a BankForks,
    pub(crate) schedules: &'a Schedules,
    /// All nodes in gossip, including this one.
    pub(crate) peers: &'a [Peer],
}

/// Where consensus stands. Only floods and congestion need this, so it is not computed for every input.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    pub(crate) now: Now,
    /// The block that the node would build on.
    pub(crate) tip: Slot,
    /// The slot whose leader should be producing.
    pub(crate) clock_slot: Slot,
}
