//! The executions whose state a node retains for the debugger.

use serde::{Deserialize, Serialize};
use sundog_types::RpcSlot;

/// A page of executions, oldest first.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Executions {
    pub executions: Vec<Execution>,
    /// Whether the chain's rules allow tracing.
    pub is_supported: Option<bool>,
}

/// One execution of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Execution {
    /// Its ID on this node.
    pub id: u64,
    pub signature: Option<String>,
    pub message_hash: String,
    pub kind: ExecutionKind,
    pub slot: RpcSlot,
    pub parent_hash: String,
    pub error: Option<String>,
    pub units: u64,
}

/// Why a transaction was executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExecutionKind {
    Block,
    Simulation,
}

/// The state that an execution saw.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordingReport {
    /// In base64, or `None` if it was evicted.
    pub recording: Option<String>,
}

/// What last changed an account, if the node can still tell.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WriterReport {
    pub writer: Option<LastWrite>,
}

/// A change to an account.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LastWrite {
    pub slot: RpcSlot,
    /// `None` for a cheatcode, the genesis or the runtime.
    pub signature: Option<String>,
}
