//! Looks things up in the nodes' reports about a transaction.

use super::Mechanism;
use crate::queries::NodeId;
pub(super) use crate::queries::transaction::{BlockReport, Fate, Mark, MarkKind, Occurrence};
use crate::queries::{Reply, transaction::TransactionReport};
use serde::Serializer;
use serde_json::json;
use std::collections::BTreeMap;
use sundog_types::RpcSlot;

pub(super) type NodeReport = Reply<TransactionReport>;

pub(super) fn marks(nodes: &[NodeReport]) -> impl Iterator<Item = (&NodeReport, &Mark)> {
    nodes
        .iter()
        .flat_map(|report| report.steps.iter().map(move |mark| (report, mark)))
}

pub(super) fn executed_at(nodes: &[NodeReport], slot: RpcSlot) -> Option<u64> {
    marks(nodes)
        .find(|(_, mark)| mark.kind == MarkKind::Executed && mark.slot == Some(slot))
        .map(|(_, mark)| mark.at)
}

/// Every report of one slot's block, by node.
pub(super) type Copies<'a> = BTreeMap<NodeId, &'a BlockReport>;

pub(super) const fn ordering(block: &BlockReport) -> Mechanism {
    if block.has_certificates {
        Mechanism::Entries
    } else {
        Mechanism::Poh
    }
}

pub(super) const fn protocol(block: &BlockReport) -> Mechanism {
    if block.has_certificates {
        Mechanism::Alpenglow
    } else {
        Mechanism::Tower
    }
}

/// The `nodes` of `sundog trace --json`. They leave out the execution, which is the same on every node.
pub(super) fn serialize_paths<S: Serializer>(nodes: &[NodeReport], serializer: S) -> Result<S::Ok, S::Error> {
    let block = |block: &BlockReport| {
        json!({
            "slot": block.slot, "leader": block.leader, "fate": block.fate, "error": block.error,
            "has_certificates": block.has_certificates, "poh": block.poh, "shred": block.shred,
            "fec_set": block.fec_set, "turbine": block.turbine, "consensus": block.consensus,
        })
    };
    serializer.collect_seq(nodes.iter().map(|Reply { node, name, facts }| {
        let blocks = Vec::from_iter(facts.blocks.iter().map(block));
        json!({"node": node, "name": name, "blocks": blocks, "bundle": facts.bundle, "queue": facts.queue})
    }))
}
