//! Whether a block is on the fork that won.

use serde::{Deserialize, Serialize};
use sundog_types::RpcSlot;

/// A block's commitment, or why it has none. Greater is more certain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// A later block was confirmed without it.
    RolledBack,
    /// The node has executed it, but builds on another fork.
    OtherFork,
    Processed,
    Confirmed,
    Finalized,
}

/// An abandoned fork, and the one that won. Slots are ascending.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostFork {
    /// The last block that both have.
    pub base: RpcSlot,
    /// The blocks from there to the one that was asked about.
    pub lost: Vec<RpcSlot>,
    /// The first confirmed blocks after the base.
    pub won: Vec<RpcSlot>,
}
