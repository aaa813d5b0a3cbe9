//! `gateway` in `cluster.json`: where the gateway of `--conditions` listens, and which nodes it keeps behind.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A running gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayInfo {
    pub rpc: String,
    pub websocket: String,
    /// The profile's name or file.
    pub conditions: String,
    /// How many slots the profile keeps a node behind, by the node's number. A node is absent while it catches up.
    pub lags: BTreeMap<usize, u8>,
}

impl GatewayInfo {
    /// A line for the banner and for `status`.
    pub fn summary(&self) -> String {
        let mut line = format!("the RPC and WebSocket URLs have `{}` conditions", self.conditions);
        let lags = Vec::from_iter(
            self.lags
                .iter()
                .map(|(node, slots)| format!("node-{node} ({slots} slots behind)")),
        );
        if !lags.is_empty() {
            line += &format!("; stale reads come from {}", lags.join(", "));
        }
        line
    }
}
