//! The transactions that went wrong on a node.

use serde::{Deserialize, Serialize};
use sundog_types::RpcSlot;

pub use crate::compat::is_worded_as_expiry;

/// How a transaction went wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FailureKind {
    /// It is in a block, with an error.
    Failed,
    /// The node gave up on it.
    Dropped,
    /// The RPC's preflight refused it.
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
}

/// A [`FailureReport`], with what that released type has no field for.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FailureReply {
    #[serde(flatten)]
    pub report: FailureReport,
    /// Older nodes do not send it.
    is_expiry: Option<bool>,
}

impl FailureReply {
    /// The reply about a failure.
    #[must_use]
    pub const fn new(report: FailureReport, is_expiry: bool) -> Self {
        Self { report, is_expiry: Some(is_expiry) }
    }

    /// Whether it only says that the blockhash is too old, in which case an earlier reason says more.
    #[must_use]
    pub fn is_expiry(&self) -> bool {
        self.is_expiry.unwrap_or_else(|| is_worded_as_expiry(&self.report.why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_wording_decides_an_expiry_only_in_the_reply_of_an_older_node() {
        let mut json = json!({"at": 1, "kind": "dropped", "signature": "s", "slot": 7, "why": "Blockhash not found"});
        assert!(FailureReply::deserialize(&json).unwrap().is_expiry());

        json["is_expiry"] = false.into();
        let reply = FailureReply::deserialize(&json).unwrap();
        assert!(!reply.is_expiry());
        assert_eq!(json!(reply), json);
        assert_eq!(FailureReport::deserialize(&json).unwrap().slot, Some(RpcSlot::new(7)));
    }
}
