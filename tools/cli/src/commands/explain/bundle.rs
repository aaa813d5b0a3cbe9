//! `sundog explain` for a bundle. Only the node that accepted it knows it, so every node is asked.

use super::text;
use serde_json::{Value, json};
use sundog_net::{client::Client, page::fetch_numbering};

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
pub(super) fn find(rpc_urls: &[String], key: &str) -> Option<Value> {
    let reports = rpc_urls.iter().filter_map(|url| ask(&Client::new(url), key));
    reports.max_by_key(|report| (report["status"] == "Landed", report["status"] == "Pending"))
}

/// One node's report, with the slot numbers of RPC. A network reset undoes the bundles that had landed.
fn ask(client: &Client, key: &str) -> Option<Value> {
    let mut report = client.call("sundog_getBundle", &json!([key])).ok().filter(Value::is_object)?;
    let numbering = fetch_numbering(client);
    if let Some(slot) = report["landed_slot"].as_u64() {
        report["landed_slot"] = numbering.reachable(slot)?.into();
    }
    report["why"] = report["why"].as_str().map(|why| numbering.message(why)).into();
    Some(report)
}

pub(super) fn lines(report: &Value) -> Vec<String> {
    let outcome = match text(&report["status"]) {
        "Landed" => format!("landed in slot {}", report["landed_slot"]),
        "Pending" => format!("has not landed yet: {}", text(&report["why"])),
        _ => format!("did not land: {}", text(&report["why"])),
    };

    let mut lines = vec![format!("bundle {}", text(&report["bundle_id"])), outcome];
    if let Some(tip) = report["tip_lamports"].as_u64() {
        lines.push(format!("  tip            {tip} lamports"));
    }
    for (number, signature) in (1..).zip(report["transactions"].as_array().into_iter().flatten()) {
        lines.push(format!("  transaction {number}  {}", text(signature)));
    }
    lines
}

/// Adds a transaction's bundle to its own explanation. A node may remember a bundle for longer than its trace.
pub(super) fn beside(
    own: anyhow::Result<(Value, Vec<String>)>,
    report: Option<Value>,
) -> anyhow::Result<(Value, Vec<String>)> {
    let Some(report) = report else { return own };
    let (mut facts, mut all) = own.unwrap_or_default();
    if !all.is_empty() {
        all.push(String::new());
    }
    all.extend(lines(&report));
    facts["bundle"] = report;
    Ok((facts, all))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_found_in_a_link_but_not_in_a_longer_word() {
        assert_eq!(id_in(&format!("http://localhost/bundle/{}", "AB".repeat(32))), Some("ab".repeat(32)));
        assert_eq!(id_in(&"ab".repeat(44)), None);
    }

    #[test]
    fn a_transaction_that_no_node_traced_is_explained_by_its_bundle() {
        let report = json!({ "bundle_id": "ab", "status": "Failed", "why": "it expired", "transactions": ["5x"] });
        let (facts, lines) =
            beside(Err(anyhow::anyhow!("unknown")), Some(report.clone())).expect("the bundle is known");
        assert_eq!(lines, ["bundle ab", "did not land: it expired", "  transaction 1  5x"]);
        assert_eq!(facts, json!({ "bundle": report }));
    }
}
