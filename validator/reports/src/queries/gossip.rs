//! The gossip messages that a node received.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The totals since the node started, and its newest messages of each kind.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct GossipReport {
    pub totals: BTreeMap<MessageKind, u64>,
    pub messages: Vec<GossipMessage>,
}

/// A message. It names nodes by identity, because only the client knows a localnet's names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GossipMessage {
    pub at: u64,
    pub kind: MessageKind,
    pub from: String,
    pub text: String,
}

/// The kinds of message that a node records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MessageKind {
    Prune,
    PullRequest,
    PullResponse,
    Push,
}
