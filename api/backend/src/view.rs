//! Picks banks and forks out of the node's published view.
//!
//! The processed bank is the one that the node builds on. While the node is locked out on a losing fork, that bank does
//! not descend from the confirmed one.

use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_node::View;
use sundog_rpc::Commitment;
use sundog_runtime::Bank;
use sundog_types::Slot;

/// The newest bank with this commitment.
pub fn bank_at(view: &View, commitment: Commitment) -> &Arc<Bank> {
    match commitment {
        Commitment::Processed => &view.processed,
        Commitment::Confirmed => &view.confirmed,
        Commitment::Finalized => &view.finalized,
    }
}

/// The commitment of the newest bank that includes every confirmed block.
pub(crate) fn winning_level(view: &View) -> Commitment {
    if view.builds_on_confirmed() {
        Commitment::Processed
    } else {
        Commitment::Confirmed
    }
}

/// The slots from just above the finalized bank to the bank of this commitment.
pub(crate) fn fork_at(view: &View, level: Commitment) -> &[Slot] {
    match level {
        Commitment::Processed => &view.fork,
        Commitment::Confirmed => &view.confirmed_fork,
        Commitment::Finalized => &[],
    }
}

/// How apps number the blocks after time travel.
pub fn timeline(view: &View) -> Arc<Timeline> {
    view.timeline()
}
