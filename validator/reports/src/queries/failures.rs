//! The transactions that went wrong on a node.

use serde::{Deserialize, Serialize};
use sundog_types::RpcSlot;

/// How a transaction went wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FailureKind {
    /// It is in a block, with an error.
    Failed,
    /// The node gave up on it.
    Dropped,
    /// `sendTransaction` refused it.
    Rejected,
}

/// A transaction that went wrong.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailureReport {
    pub at: u64,
    pub kind: FailureKind,
    pub signature: String,
    /// The slot of its block, if it has one.
    pub slot: Option<RpcSlot>,
    pub why: String,
    /// Whether it only says that the blockhash is too old, in which case an earlier reason says more.
    pub is_expiry: bool,
}
