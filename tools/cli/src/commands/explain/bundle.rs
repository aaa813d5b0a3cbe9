//! `sundog explain` for a bundle. Only the node that accepted it knows it, so every node is asked.

use super::output::Output;
use serde_json::json;
use sundog_client::{Client, RequestError};
use sundog_console::nodes::Nodes;
use sundog_reports::queries::Unanswered;
use sundog_rpc::{
    block_engine::{BundleReport, BundleStatus},
    error::METHOD_NOT_FOUND,
};

/// The hexadecimal digits of a bundle id.
const ID_DIGITS: usize = 64;

/// The error for an id that [`find`] does not find.
pub(super) const UNKNOWN: &str = "no node knows this bundle; a node remembers the last 4,096 that it accepted until it \
                                  restarts, and --url must be its JSON-RPC URL";

/// The bundle id in what was pasted, which may be an explorer's link.
pub(super) fn id_in(pasted: &str) -> Option<String> {
    let mut words = pasted.split(|c: char| !c.is_ascii_alphanumeric());
    let id = words.find(|word| word.len() == ID_DIGITS && word.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
    Some(id.to_ascii_lowercase())
}

/// The bundle with this id or signature. If it was sent to several nodes, the one that got furthest counts.
pub(super) fn find(nodes: &Nodes, key: &str) -> Result<Option<BundleReport>, Unanswered> {
    Ok(nodes
        .call(|client| ask(client, key))?
        .into_iter()
        .flatten()
        .max_by_key(|report| report.status))
}

/// One node's report, with the slot numbers of RPC. A network reset undoes the bundles that had landed.
fn ask(client: &Client, key: &str) -> Result<Option<BundleReport>, RequestError> {
    let report: Option<BundleReport> = match client.request("sundog_getBundle", &json!([key])) {
        Err(error) if error.code() == Some(METHOD_NOT_FOUND) => None,
        result => result?,
    };
    let Some(mut report) = report else { return Ok(None) };

    if let Some(slot) = report.landed_slot {
        let Some(number) = client.numbering()?.reachable(slot) else {
            return Ok(None);
        };
        report.landed_slot = Some(number);
    }
    Ok(Some(report))
}

fn lines(report: &BundleReport) -> Vec<String> {
    let why = report.why.as_deref().unwrap_or_default();
    let outcome = match (report.landed_slot, report.status) {
        (Some(slot), _) => format!("landed in slot {slot}"),
        (None, BundleStatus::Pending) => format!("has not landed yet: {why}"),
        (None, _) => format!("did not land: {why}"),
    };

    let mut lines = vec![format!("bundle {}", report.bundle_id), outcome];
    if let Some(tip) = report.tip_lamports {
        lines.push(format!("  tip            {tip} lamports"));
    }
    for (number, signature) in (1..).zip(&report.transactions) {
        lines.push(format!("  transaction {number}  {signature}"));
    }
    lines
}

/// Adds a transaction's bundle to its own explanation. A node may remember a bundle for longer than its trace.
pub(super) fn beside(own: Option<Output>, report: Option<BundleReport>) -> Option<Output> {
    let Some(report) = report else { return own };
    let mut output = own.unwrap_or_default();
    if !output.lines.is_empty() {
        output.lines.push(String::new());
    }
    output.lines.extend(lines(&report));
    output.json["bundle"] = json!(report);
    Some(output)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_found_in_a_link_but_not_in_a_longer_word() {
        assert_eq!(
            id_in(&format!("http://localhost/bundle/{}", "AB".repeat(32))),
            Some("ab".repeat(32))
        );
        assert_eq!(id_in(&"ab".repeat(44)), None);
    }

    #[test]
    fn a_transaction_that_no_node_traced_is_explained_by_its_bundle() {
        let report = json!({ "bundle_id": "ab", "status": "Failed", "why": "it expired", "transactions": ["5x"] });
        let report: BundleReport = serde_json::from_value(report).unwrap();
        let Output { json: facts, lines, .. } = beside(None, Some(report.clone())).expect("the bundle is known");
        assert_eq!(lines, ["bundle ab", "did not land: it expired", "  transaction 1  5x"]);
        assert_eq!(facts, json!({ "bundle": report }));
    }
}
