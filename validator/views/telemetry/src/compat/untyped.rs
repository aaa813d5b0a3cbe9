//! Released functions that edit an answer as untyped JSON.

use crate::{
    Answer, NodeId,
    explanation::{Explanation, Idls},
};
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::cmp::Reverse;
use sundog_types::compact::CompactSort;

/// Puts the best-informed answer about a block's entries first, and lists in each the nodes that rejected the block.
///
/// A leader never replays its own block, so a rejection outranks its word. A confirmation outranks a rejection, which
/// then came from a node that holds a duplicate block or a wrong state.
pub fn rank_poh_answers(answers: &mut [Answer]) {
    let rejected_by: Vec<NodeId> =
        answers.iter().filter(|answer| answer.facts["is_dead"] == true).map(|answer| answer.node).collect();
    for facts in answers.iter_mut().filter_map(|answer| answer.facts.as_object_mut()) {
        facts.insert("rejected_by".to_owned(), json!(rejected_by));
    }

    answers.compact_sort_by_key(|Answer { facts, .. }| {
        let is_confirmed = facts["standing"] == "confirmed" || facts["standing"] == "finalized";
        let invalid = &facts["invalid"];
        let is_abandoned = facts["standing"] == "rolled-back";
        Reverse((is_confirmed, invalid.is_object(), invalid["entry"].is_u64(), facts["hashes"].as_u64(), is_abandoned))
    });
}

impl Idls {
    /// Adds names to the explanations in a node's answer about a transaction.
    pub fn annotate_answer(&self, Answer { facts, .. }: &mut Answer) {
        let annotate = |holder: &mut Value| {
            let Some(value) = holder.get_mut("explanation") else { return };
            if let Ok(mut explanation) = Explanation::deserialize(&*value) {
                self.annotate(&mut explanation);
                *value = serde_json::to_value(explanation).expect("an explanation serializes");
            }
        };
        facts.get_mut("blocks").and_then(Value::as_array_mut).into_iter().flatten().for_each(annotate);
        facts.get_mut("rejection").into_iter().for_each(annotate);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejection_outranks_the_leader_but_not_a_confirmation() {
        for (standing, best) in [("processed", NodeId(2)), ("confirmed", NodeId(1))] {
            let mut answers = [
                Answer { node: NodeId(1), facts: json!({"standing": standing, "hashes": 64}) },
                Answer { node: NodeId(2), facts: json!({"is_dead": true, "invalid": {"why": "no"}, "hashes": 8}) },
                Answer { node: NodeId(3), facts: json!("malformed") },
            ];
            rank_poh_answers(&mut answers);
            assert_eq!((answers[0].node, &answers[0].facts["rejected_by"]), (best, &json!([2])));
        }
    }
}
