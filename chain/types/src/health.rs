//! Whether a node keeps up with its cluster.

use crate::Slot;

/// Whether the node keeps up with its cluster (protocol/rpc.md#health).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// It keeps up.
    Ok,
    /// It is this many slots behind.
    Behind(u64),
    /// Nothing has been confirmed yet that it could compare its own slot with.
    Unknown,
    /// The cluster is being restarted, and the node waits for more of the stake to join.
    Waiting {
        /// The slot that the cluster restarts at.
        slot: u64,
        /// The share of the stake that has joined, in percent.
        percent: u64,
    },
    /// Nobody can make another block.
    Leaderless(Leaderless),
}

/// A cluster that used up the slots whose leaders are known. Only a new root makes further leaders known, and that
/// takes more blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "No leader is known from slot {from} on, because nothing was rooted after slot {root}; do a coordinated cluster \
     restart (`sundog localnet restart --hard-fork`, docs/guides/restart.md), or start over with --reset"
)]
pub struct Leaderless {
    /// The first slot without a known leader.
    pub from: Slot,
    pub root: Slot,
}
