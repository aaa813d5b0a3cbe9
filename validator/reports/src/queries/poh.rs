//! A block's Proof of History, and whose report counts when its leader and the other nodes disagree.

use crate::queries::{NodeId, entries::PohSlot, forks::Standing};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use sundog_types::{RpcSlot, Slot};

/// A block that a node has executed or rejected.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PohReport {
    /// Whether this node rejected it.
    #[serde(default)]
    pub is_dead: bool,
    #[serde(flatten)]
    pub block: PohBlock,
}

/// A block's entries, and whether it is valid. This is the output of `sundog poh --json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PohBlock {
    pub slot: RpcSlot,
    pub parent: RpcSlot,
    pub leader: Option<String>,
    /// Whether the hashes measure time, which they do not under Alpenglow.
    pub keeps_time: bool,
    pub ledger_slot: Option<Slot>,
    pub skipped_slots: Option<u64>,
    /// `None` for a dead block.
    pub standing: Option<Standing>,
    pub invalid: Option<Invalid>,
    #[serde(default)]
    pub rejected_by: Vec<NodeId>,
    /// Whether the rest of the block is missing.
    #[serde(default)]
    pub is_partial: bool,
    #[serde(flatten)]
    pub chain: PohSlot,
}

/// Why a block can never be confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invalid {
    pub why: String,
    /// The index of the entry at fault, if the flaw lies in one entry.
    pub entry: Option<u64>,
}

impl Invalid {
    /// A reason, and the index of the entry at fault.
    #[must_use]
    pub fn new(why: String, entry: Option<usize>) -> Self {
        Self {
            why,
            entry: entry.map(|index| index as u64),
        }
    }
}

/// Puts the best-informed report first, and lists in each the nodes that rejected the block.
///
/// A leader never replays its own block, so a rejection outranks its word. A confirmation outranks a rejection, which
/// then came from a node that holds a duplicate block or a wrong state.
pub fn rank(reports: &mut [(NodeId, PohReport)]) {
    let rejected_by = Vec::from_iter(
        reports
            .iter()
            .filter(|(_, report)| report.is_dead)
            .map(|(node, _)| *node),
    );
    for (_, report) in reports.iter_mut() {
        report.block.rejected_by.clone_from(&rejected_by);
    }

    reports.sort_by_key(|(_, PohReport { block, .. })| {
        let is_confirmed = block.standing >= Some(Standing::Confirmed);
        let names_entry = block.invalid.as_ref().map(|invalid| invalid.entry.is_some());
        Reverse((
            is_confirmed,
            names_entry,
            block.chain.hashes,
            block.standing == Some(Standing::RolledBack),
        ))
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_rejection_outranks_the_leader_but_not_a_confirmation() {
        let report = |standing: Option<&str>| {
            let mut facts = json!(PohSlot::default());
            (facts["slot"], facts["parent"], facts["keeps_time"]) = (json!(8), json!(7), json!(true));
            (facts["standing"], facts["is_dead"]) = (json!(standing), json!(standing.is_none()));
            facts["invalid"] = json!(standing.is_none().then(|| Invalid::new("no".to_owned(), None)));
            serde_json::from_value(facts).unwrap()
        };
        for (standing, best) in [("processed", NodeId(2)), ("confirmed", NodeId(1))] {
            let mut reports = [(NodeId(1), report(Some(standing))), (NodeId(2), report(None))];
            rank(&mut reports);
            assert_eq!(
                (reports[0].0, &reports[0].1.block.rejected_by[..]),
                (best, &[NodeId(2)][..])
            );
        }
    }
}
