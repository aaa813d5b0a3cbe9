//! The part of a node's answer about a transaction that a journey is made from. Older nodes lack some fields.

use super::{BlockVotes, Mechanism, PohPosition};
use crate::Who;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct NodeReport {
    pub node: Who,
    pub name: String,
    #[serde(skip_serializing)]
    pub steps: Vec<Mark>,
    pub blocks: Vec<BlockReport>,
    #[serde(skip_serializing)]
    pub rejection: Option<Rejection>,
    /// Only the node that accepted a bundle reports it.
    pub bundle: Option<Bundle>,
    pub queue: Option<super::queue::LeaderQueue>,
    /// The recent slots whose blocks the node found invalid.
    #[serde(skip_serializing)]
    pub dead_slots: Vec<u64>,
    /// Whether the transaction was in a block that has been purged, or undone by a network reset.
    #[serde(skip_serializing)]
    pub is_purged: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Bundle {
    pub id: String,
    pub status: String,
    pub why: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Rejection {
    pub at: u64,
}

/// Something that Gulf Stream or the leader did with the transaction.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Mark {
    pub at: u64,
    pub kind: MarkKind,
    pub words: String,
    pub peer: Option<Who>,
    /// The slot in which it was executed, or the next slot of the leader that it was forwarded to.
    pub slot: Option<u64>,
    pub blame: u8,
    pub repeats: Vec<Occurrence>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct Occurrence {
    pub at: u64,
    pub slot: Option<u64>,
}

impl Mark {
    /// Every time that it happened, oldest first.
    pub(super) fn occurrences(&self) -> impl Iterator<Item = Occurrence> {
        std::iter::once(Occurrence { at: self.at, slot: self.slot }).chain(self.repeats.iter().copied())
    }
}

pub(super) fn marks(nodes: &[NodeReport]) -> impl Iterator<Item = (&NodeReport, &Mark)> {
    nodes.iter().flat_map(|report| report.steps.iter().map(move |mark| (report, mark)))
}

pub(super) fn executed_at(nodes: &[NodeReport], slot: u64) -> Option<u64> {
    marks(nodes).find(|(_, mark)| mark.kind == MarkKind::Executed && mark.slot == Some(slot)).map(|(_, mark)| mark.at)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum MarkKind {
    Submitted,
    Received,
    Forwarded,
    Held,
    Executed,
    Duplicate,
    BundleFailed,
    #[default]
    #[serde(other)]
    Other,
}

/// A block that holds the transaction.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct BlockReport {
    pub slot: u64,
    pub leader: Option<Who>,
    pub fate: Fate,
    pub error: Option<String>,
    pub has_certificates: bool,
    pub poh: Option<PohPosition>,
    /// The data shred in which the transaction begins.
    pub shred: Option<u32>,
    pub fec_set: Option<u32>,
    pub turbine: Option<Delivery>,
    pub consensus: Option<BlockVotes>,
}

impl BlockReport {
    pub(super) const fn ordering(&self) -> Mechanism {
        if self.has_certificates { Mechanism::Entries } else { Mechanism::Poh }
    }

    pub(super) const fn protocol(&self) -> Mechanism {
        if self.has_certificates { Mechanism::Alpenglow } else { Mechanism::Tower }
    }
}

/// If nodes disagree, the greater one is the later knowledge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Fate {
    #[default]
    Open,
    Abandoned,
    Confirmed,
    Finalized,
}

/// How the transaction's shred reached a node.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Delivery {
    pub at: u64,
    pub how: String,
    /// An identity, or the address of a UDP sender.
    pub from: Option<String>,
    pub layer: Option<u8>,
    /// The data shreds of its FEC set, by how they arrived.
    pub set: BTreeMap<String, u32>,
    /// The shreds of that set that had arrived before it, by sender.
    pub senders: BTreeMap<String, u32>,
}

/// Every report of one slot's block, by node.
pub(super) type Copies<'a> = BTreeMap<Who, &'a BlockReport>;
