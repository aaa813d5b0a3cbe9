//! The transactions that reached a node lately, and what it knows of their fate. [`super::senders`] merges them.

use serde::{Deserialize, Serialize};
use sundog_types::RpcSlot;

/// The most transactions that a node reports: about 6 MB of JSON.
pub const ARRIVALS_MAX: usize = 100_000;

/// A node's newest transactions, other than votes and those in bundles.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Arrivals {
    /// The node's current slot.
    pub slot: RpcSlot,
    /// Set if older transactions are missing: the first slot of which none is.
    pub first_slot: Option<RpcSlot>,
    /// The addresses and reasons that the transactions refer to by index.
    pub words: Vec<String>,
    pub transactions: Vec<Arrival>,
}

/// One transaction. Its fields have short names in JSON, because there are so many.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Arrival {
    /// The same on every node.
    #[serde(rename = "i")]
    pub id: u64,
    /// The slot in which it arrived.
    #[serde(rename = "s")]
    pub slot: RpcSlot,
    /// The word for the identity of its QUIC connection, or else `rpc` or `udp`.
    #[serde(rename = "c")]
    pub sender: usize,
    #[serde(rename = "p")]
    pub payer: usize,
    /// Whether the sender is a node that only passed it on.
    #[serde(rename = "f", skip_serializing_if = "std::ops::Not::not")]
    pub is_forwarded: bool,
    #[serde(rename = "e")]
    pub end: End,
}

/// How far a transaction has come on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    /// It is in the confirmed block of this slot, whether or not it succeeded there.
    Landed(RpcSlot),
    /// The node may still land it.
    #[default]
    Waiting,
    /// The node has given up on it, or passed it on. Another may still land it.
    Left(Loss),
    /// Its blockhash has expired.
    Expired(Loss),
}

/// Why a node did not land a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// The word for the reason's code.
    #[serde(rename = "r")]
    pub reason: usize,
    /// The word for the identity of the node that lost it, or that never got it.
    #[serde(rename = "l")]
    pub leader: usize,
    /// How well it explains the loss. Among the nodes' reasons, the highest counts.
    #[serde(rename = "b")]
    pub blame: u8,
    /// If it was outbid, the compute unit price that would have won, in micro-lamports.
    #[serde(rename = "w", default, skip_serializing_if = "Option::is_none")]
    pub winning_price: Option<u64>,
}
