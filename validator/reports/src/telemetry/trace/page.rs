//! A transaction's page on the dashboard. The script only draws it.

use super::{
    Fork, Journey, Outcome, Step, forward_steps,
    journey::where_it_waits,
    report::{Fate, NodeReport},
};
use crate::queries::{
    Answer, NodeId,
    explanation::{Explanation, InstructionDetails},
    transaction::TransactionReport,
};
use serde::Serialize;
use serde_json::json;
use sundog_types::RpcSlot;

/// All that the nodes know about a transaction.
#[derive(Serialize)]
struct TransactionPage<'a> {
    outcome: Verdict<'a>,
    sections: Vec<Section<'a>>,
    nodes: Vec<NodeView<'a>>,
}

/// What one node knows, and the outcome as far as it can tell.
#[derive(Serialize)]
struct NodeView<'a> {
    node: NodeId,
    facts: &'a TransactionReport,
    outcome: Verdict<'a>,
}

/// The steps under one heading.
#[derive(Serialize)]
struct Section<'a> {
    heading: [String; 2],
    fork: Option<Fork>,
    steps: &'a [Step],
}

/// An [`Outcome`] in words, with the execution that decided it.
#[derive(Default, Serialize)]
struct Verdict<'a> {
    kind: VerdictKind,
    summary: String,
    slot: Option<RpcSlot>,
    explanation: Option<&'a Explanation>,
    details: &'a [InstructionDetails],
}

#[derive(Default, Serialize)]
#[serde(rename_all = "kebab-case")]
enum VerdictKind {
    Succeeded,
    /// It ran without an error, in a block that is not confirmed.
    Processed,
    Failed,
    RolledBack,
    Rejected,
    Dropped,
    Pending,
    /// It is pending, and its forwards do not arrive.
    Stuck,
    #[default]
    Unknown,
}

impl Journey {
    /// The answer to `/watch/trace/SIGNATURE`.
    #[must_use]
    pub fn for_dashboard(&self) -> Vec<Answer> {
        let mut sections = Vec::new();
        for steps in self.steps.chunk_by(|one, next| one.heading() == next.heading()) {
            sections.push(Section {
                heading: steps[0].heading(),
                fork: steps[0].fork,
                steps,
            });
        }

        let mut nodes = Vec::new();
        for report in &self.nodes {
            let unknown = format!("{} has no record of it.", report.name);
            nodes.push(NodeView {
                node: report.node,
                facts: &report.facts,
                outcome: verdict(std::slice::from_ref(report), unknown),
            });
        }

        let page = TransactionPage {
            outcome: verdict(&self.nodes, self.why_unknown()),
            sections,
            nodes,
        };
        vec![Answer {
            node: NodeId::ALL,
            facts: json!(page),
        }]
    }

    fn why_unknown(&self) -> String {
        let others = "It may not have arrived yet, or been forgotten: \
                      a node loses its record of rejected and dropped transactions when it restarts.";
        if self.silent.is_empty() {
            format!("No node has a record of it. {others}")
        } else {
            let silent = self.silent.join(", ");
            format!("The nodes that answer have no record of it, but {silent} may have one. {others}")
        }
    }
}

fn verdict(nodes: &[NodeReport], unknown: String) -> Verdict<'_> {
    let said = |kind, summary: String| Verdict {
        kind,
        summary,
        ..Verdict::default()
    };

    let (block, kind, summary) = match Outcome::of(nodes) {
        Outcome::Landed(block) => {
            let (kind, state) = match block.fate {
                Fate::Finalized => (VerdictKind::Succeeded, "finalized"),
                Fate::Confirmed => (VerdictKind::Succeeded, "confirmed"),
                Fate::Open | Fate::Abandoned => (VerdictKind::Processed, "not confirmed yet"),
            };
            let place = format!("It is in slot {}, which is {state}.", block.slot);
            if block.error.is_some() {
                let effect = "It paid its fee, and its instructions had no effect.";
                (block, VerdictKind::Failed, format!("{place} {effect}"))
            } else {
                (block, kind, place)
            }
        }
        Outcome::RolledBack(block, dropped) => {
            let retry = match dropped {
                Some((name, mark)) => format!("Since then, {name} {}.", mark.words),
                None => "A retry can land it for as long as its blockhash or nonce is valid.".to_owned(),
            };
            let summary = format!("Its block, slot {}, was abandoned. {retry}", block.slot);
            (block, VerdictKind::RolledBack, summary)
        }
        Outcome::Rejected((name, rejection)) => {
            let summary = format!("{name} {}, so it was not forwarded and paid no fee.", rejection.words());
            return Verdict {
                explanation: rejection.explanation.as_ref(),
                details: &rejection.details,
                ..said(VerdictKind::Rejected, summary)
            };
        }
        Outcome::Dropped((name, mark)) => {
            return said(
                VerdictKind::Dropped,
                format!("It has not landed: {name} {}.", mark.words),
            );
        }
        Outcome::Pending if forward_steps::cut_off(nodes).is_some() => {
            return said(VerdictKind::Stuck, where_it_waits(nodes));
        }
        Outcome::Pending => return said(VerdictKind::Pending, where_it_waits(nodes)),
        Outcome::Purged => {
            let summary = "Its block has been purged, or was undone by a network reset.";
            return said(VerdictKind::Unknown, summary.to_owned());
        }
        Outcome::Unknown => return said(VerdictKind::Unknown, unknown),
    };
    Verdict {
        slot: Some(block.slot),
        explanation: block.explanation.as_ref(),
        details: &block.details,
        ..said(kind, summary)
    }
}
