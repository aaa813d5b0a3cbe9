//! `sundog explain` without a signature: the transactions that went wrong lately.

use super::{
    output::Output,
    story::{self, Story},
};
use serde_json::json;
use std::{cmp::Reverse, collections::BTreeMap};
use sundog_console::nodes::Nodes;
use sundog_reports::queries::{
    failures::{FailureKind, FailureReport},
    query,
};
use sundog_server::dashboard::WorkspaceIdls;

/// The most failures that are listed, the newest.
const LISTED_MAX: usize = 30;
/// How Solana's SDK words an error that only the program can name.
const CUSTOM_ERROR: &str = "custom program error";

pub(super) fn list(nodes: &Nodes, idls: &mut WorkspaceIdls) -> anyhow::Result<Output> {
    let mut failures = newest(query::failures().ask(nodes)?.into_iter().flat_map(|reply| reply.facts));

    // Nodes do not have the workspace's IDLs, so a program's own error gets its name here.
    for failure in failures.iter_mut().filter(|failure| failure.why.contains(CUSTOM_ERROR)) {
        let story = Story::of(&story::ask(nodes, failure.signature.parse()?, idls)?);
        if let Some(line) = story.and_then(|story| story.error_line()) {
            failure.why = line;
        }
    }

    let mut lines = Vec::new();
    for FailureReport {
        kind, signature, why, ..
    } in &failures
    {
        let kind = match kind {
            FailureKind::Failed => "failed",
            FailureKind::Dropped => "dropped",
            FailureKind::Rejected => "rejected",
        };
        lines.push(format!("{kind:<8}  {signature}  {why}"));
    }
    if lines.is_empty() {
        lines.push("no transaction has failed, been dropped or been rejected lately".to_owned());
    }
    Ok(Output {
        json: json!(failures),
        lines,
        path: Vec::new(),
    })
}

/// One report for each transaction, newest first. Failing in a block says the most, and an expiry the least.
fn newest(replies: impl IntoIterator<Item = FailureReport>) -> Vec<FailureReport> {
    let rank = |reply: &FailureReport| (reply.kind == FailureKind::Failed, !reply.is_expiry, reply.at);
    let mut best = BTreeMap::new();
    for reply in replies {
        if best
            .get(&reply.signature)
            .is_none_or(|known| rank(&reply) > rank(known))
        {
            best.insert(reply.signature.clone(), reply);
        }
    }

    let mut failures = Vec::from_iter(best.into_values());
    failures.sort_by_key(|failure| Reverse(failure.at));
    failures.truncate(LISTED_MAX);
    failures
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_nodes_expiry_does_not_hide_another_nodes_reason() {
        let reports = [(1, "no funds", false), (2, "too old", true)].map(|(at, why, is_expiry)| FailureReport {
            at,
            kind: FailureKind::Dropped,
            signature: "s".into(),
            slot: None,
            why: why.into(),
            is_expiry,
        });
        assert!(matches!(&newest(reports)[..], [only] if only.why == "no funds"));
    }
}
