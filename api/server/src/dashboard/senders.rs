//! Serves `/watch/senders` and `/watch/payers`: the report on the senders, merged from all nodes.

use super::Site;
use serde_json::json;
use sundog_reports::queries::{
    Answer, Facts as _, Gathered, NodeId, Question, Unanswered,
    arrivals::Arrivals,
    senders::{Grouping, SenderReport},
};

/// An open page asks every few seconds, so it gets fewer transactions and rows than `sundog gulfstream`.
const TRANSACTIONS_MAX: usize = 5_000;
const ROWS_MAX: usize = 20;

/// The report as one answer.
pub(super) fn read(site: &dyn Site, by: Grouping) -> Result<Gathered, Unanswered> {
    let Gathered { answers, silent } = site.ask(Question::Arrivals(TRANSACTIONS_MAX))?;
    let nodes: Vec<Arrivals> = answers
        .iter()
        .filter_map(|answer| Arrivals::from_json(&answer.facts).ok())
        .collect();
    if nodes.is_empty() {
        return Err(Unanswered(silent));
    }

    let mut report = SenderReport::of(&nodes, by, None);
    report.rows.truncate(ROWS_MAX);
    let answer = Answer {
        node: NodeId::ALL,
        facts: json!(report),
    };
    Ok(Gathered {
        answers: vec![answer],
        silent,
    })
}
