//! Errors as a caller sees them: a code that programs match on, and a sentence for people.

use serde_json::{Value, json};
use sundog_cheats::Refusal;

/// A JSON-RPC error object (protocol/rpc.md#errors).
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{message} ({code})")]
pub struct RpcError {
    /// What programs match on.
    pub code: i64,
    /// What people read. Some clients match on it anyway, so the wording is Agave's.
    pub message: String,
    /// Details that programs can read.
    pub data: Option<Value>,
    /// The HTTP status of an answer that consists only of this error.
    pub http_status: u16,
}

/// The body is not JSON.
pub(crate) const PARSE_ERROR: i64 = -32_700;
/// The JSON is not a request.
pub(crate) const INVALID_REQUEST: i64 = -32_600;
/// There is no such method.
pub const METHOD_NOT_FOUND: i64 = -32_601;
/// The method cannot be called with these parameters.
pub const INVALID_PARAMS: i64 = -32_602;
/// The HTTP status at which the Rust and web3.js clients wait and retry by themselves. No error code makes them do so.
pub const TOO_MANY_REQUESTS: u16 = 429;
/// The node failed; the request was fine.
pub const INTERNAL_ERROR: i64 = -32_603;
/// The block is older than what the node keeps.
pub(crate) const BLOCK_CLEANED_UP: i64 = -32_001;
/// A transaction would fail.
pub const PREFLIGHT_FAILURE: i64 = -32_002;
/// The block is not there yet.
pub const BLOCK_NOT_AVAILABLE: i64 = -32_004;
/// The node does not keep up.
pub const NODE_UNHEALTHY: i64 = -32_005;
/// The slot has no block.
pub const SLOT_SKIPPED: i64 = -32_007;
/// The node has no snapshot.
pub const NO_SNAPSHOT: i64 = -32_008;
/// The scan would be too large, or a read has outlived its state.
pub(crate) const SCAN_ERROR: i64 = -32_012;
/// The caller does not know this transaction version.
pub(crate) const UNSUPPORTED_TRANSACTION_VERSION: i64 = -32_015;
/// The bank is older than the caller asked for.
pub(crate) const MIN_CONTEXT_SLOT_NOT_REACHED: i64 = -32_016;
/// The epoch's stake rewards are still being paid.
pub(crate) const EPOCH_REWARDS_PERIOD_ACTIVE: i64 = -32_017;
/// The `before` or `until` signature of an address's history is not known.
pub(crate) const FILTER_TRANSACTION_NOT_FOUND: i64 = -32_020;
/// The identity has no leader slot in the epoch.
pub(crate) const IDENTITY_NOT_SCHEDULED: i64 = -32_022;

impl RpcError {
    /// An error with nothing beyond its code and sentence.
    pub fn new(code: i64, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            data: None,
            http_status: 200,
        }
    }

    /// The same error with details.
    #[must_use]
    pub(crate) fn with_data(mut self, data: Value) -> Self {
        self.data = Some(data);
        self
    }

    /// The method cannot be called with these parameters.
    pub(crate) fn invalid_params(message: impl Into<String>) -> Self {
        Self::new(INVALID_PARAMS, message)
    }

    /// Too many of something in a list.
    #[must_use]
    pub(crate) fn too_many(max: usize) -> Self {
        Self::invalid_params(format!("Too many inputs provided; max {max}"))
    }

    /// The JSON is not a request.
    pub(crate) fn invalid_request(message: impl Into<String>) -> Self {
        Self::new(INVALID_REQUEST, message)
    }

    /// The node has no memory left for this answer.
    #[must_use]
    pub(crate) fn over_budget() -> Self {
        Self::internal("The response needs more memory than this node has available; request less data, or retry later")
    }

    /// The node failed; the request was fine.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(INTERNAL_ERROR, message)
    }

    /// There is no block in a slot yet.
    #[must_use]
    pub(crate) fn block_not_available(slot: u64) -> Self {
        Self::new(BLOCK_NOT_AVAILABLE, format!("Block not available for slot {slot}"))
    }

    /// There is no such method.
    #[must_use]
    pub(crate) fn method_not_found() -> Self {
        Self::new(METHOD_NOT_FOUND, "Method not found")
    }

    /// The node is this many slots behind, or does not know how many.
    #[must_use]
    pub(crate) fn unhealthy(behind: Option<u64>) -> Self {
        let message = match behind {
            Some(slots) => format!("Node is behind by {slots} slots"),
            None => "Node is unhealthy".to_owned(),
        };
        Self::new(NODE_UNHEALTHY, message).with_data(json!({ "numSlotsBehind": behind }))
    }

    /// The node has no room for this at the moment, but will soon. Programs read its code as "later, or another node".
    #[must_use]
    pub fn busy(message: impl Into<String>) -> Self {
        let error = Self::new(NODE_UNHEALTHY, message).with_data(json!({ "numSlotsBehind": null }));
        Self {
            http_status: TOO_MANY_REQUESTS,
            ..error
        }
    }

    /// The cluster has no leaders left.
    #[must_use]
    pub(crate) fn leaderless(leaderless: sundog_types::health::Leaderless) -> Self {
        Self::new(NODE_UNHEALTHY, leaderless.to_string()).with_data(json!({ "numSlotsBehind": null }))
    }

    /// The cluster is being restarted at a slot, and this many percent of the stake have joined.
    #[must_use]
    pub fn waiting(slot: u64, percent: u64) -> Self {
        let message = format!("Node is waiting at slot {slot} for a supermajority of the stake: {percent}% is online");
        Self::new(NODE_UNHEALTHY, message).with_data(json!({ "numSlotsBehind": null }))
    }

    /// The bank is only at `slot`.
    #[must_use]
    pub(crate) fn min_context_slot(slot: u64) -> Self {
        Self::new(
            MIN_CONTEXT_SLOT_NOT_REACHED,
            "Minimum context slot has not been reached",
        )
        .with_data(json!({ "contextSlot": slot }))
    }

    /// A transaction of a version that the caller did not say it knows.
    #[must_use]
    pub(crate) fn unsupported_version(version: u8) -> Self {
        Self::new(
            UNSUPPORTED_TRANSACTION_VERSION,
            format!(
                "Transaction version ({version}) is not supported by the requesting client. Please try the request \
                 again with the following configuration parameter: \"maxSupportedTransactionVersion\": {version}"
            ),
        )
    }

    /// The object on the wire.
    #[must_use]
    pub fn to_json(&self) -> Value {
        match &self.data {
            Some(data) => json!({ "code": self.code, "message": self.message, "data": data }),
            None => json!({ "code": self.code, "message": self.message }),
        }
    }
}

/// A bank's accounts are gone, because the chain has moved too far while they were read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("The node no longer keeps the state that this request was reading; retry, or request less data")]
pub struct Expired;

impl From<Expired> for RpcError {
    fn from(expired: Expired) -> Self {
        Self::new(SCAN_ERROR, expired.to_string())
    }
}

/// Why cheats did not take effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheatError {
    /// They are wrong, and nothing was sent.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The cluster or the fork's source failed.
    #[error("{0}")]
    Failed(String),
    /// Working them out took too long, and nothing was sent.
    #[error(transparent)]
    Expired(#[from] Expired),
}

impl From<CheatError> for RpcError {
    fn from(error: CheatError) -> Self {
        match error {
            CheatError::Refused(why) => Self::invalid_params(why.to_string()),
            CheatError::Failed(why) => Self::internal(why),
            CheatError::Expired(expired) => expired.into(),
        }
    }
}
