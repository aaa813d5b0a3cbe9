//! How a block's shreds reached a node.

use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};
use sundog_types::{RpcSlot, Slot};

/// Every arrival that a node recorded for a block.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShredsReport {
    pub slot: RpcSlot,
    pub ledger_slot: Option<Slot>,
    pub parent: Option<RpcSlot>,
    pub leader: String,
    pub first_unix_ms: u64,
    /// When the block was complete, in milliseconds after the first shred.
    pub complete_ms: Option<u32>,
    /// Whether the ledger has a duplicate block proof for the slot.
    pub two_versions: bool,
    pub arrivals: Vec<Arrival>,
    pub counts: BTreeMap<ArrivalPath, u32>,
    /// Arrivals beyond the number that is recorded for a slot.
    pub left_out: u32,
    /// How many data shreds are empty.
    #[serde(default)]
    pub padding_shreds: u64,
    /// Whether the leader sent its shreds to every node, without a tree.
    #[serde(default)]
    pub direct: bool,
}

/// A shred that arrived.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Arrival {
    /// In milliseconds after the slot's first shred.
    pub at_ms: u32,
    pub kind: ShredKind,
    pub index: u32,
    pub how: ArrivalPath,
    /// The node's layer in the shred's tree, if it came by Turbine. The root is in layer 0.
    pub layer: Option<u8>,
    /// An identity, or the address of a UDP sender.
    pub from: Option<String>,
}

/// How a node got a shred.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ArrivalPath {
    /// It made the shred as the leader.
    Own,
    /// It filled in an empty shred, which need not have been lost.
    Padding,
    Recovered,
    Repair,
    /// It read the shred from its ledger after a restart.
    #[default]
    Stored,
    Synced,
    Turbine,
}

/// A data shred or a coding shred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ShredKind {
    /// Carries a piece of the block.
    Data,
    /// Carries erasure codes, from which lost shreds are recovered.
    Code,
}

impl fmt::Display for ShredKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Data => "data",
            Self::Code => "code",
        })
    }
}

/// How a transaction's shred reached a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Delivery {
    pub at: u64,
    pub how: ArrivalPath,
    /// An identity, or the address of a UDP sender.
    pub from: Option<String>,
    pub layer: Option<u8>,
    /// The data shreds of its FEC set, by how they arrived.
    pub set: BTreeMap<ArrivalPath, u32>,
    /// The shreds of that set that had arrived before it, by sender.
    pub senders: BTreeMap<String, u32>,
}
