//! What a node sends on a WebSocket.

use serde::Deserialize;
use serde_json::Value;

/// A notification if it has `params`, and otherwise the response to a call.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct NodeMessage {
    pub id: Value,
    /// For a subscribe call, the subscription.
    pub result: Value,
    pub method: String,
    pub params: Option<Notification>,
}

#[derive(Deserialize)]
pub(crate) struct Notification {
    pub subscription: u64,
    /// Its shape depends on what the app subscribed to.
    #[serde(default)]
    pub result: Value,
}
