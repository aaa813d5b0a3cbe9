//! The gossip messages that a node received, put into words on request.
//!
//! The text names nodes by identity. A localnet's names are known only to the client, which substitutes them.

use crate::numbers;
use serde_json::{Value, json};
use sundog_gossip::{
    DropReason,
    machine::message_log::{Body, LoggedValue, Message},
};
use sundog_node::View;
use sundog_telemetry::Numbering;
use sundog_types::reasons::Reason as _;

/// The totals since the node started, and the newest `limit` messages of each kind up to the Unix time `until_ms`.
pub(super) fn describe(view: &View, until_ms: u64, limit: usize) -> Value {
    let log = view.activity().gossip();
    let numbering = numbers::numbering(view);
    let histories = [
        ("push", &log.pushes),
        ("pull_request", &log.pull_requests),
        ("pull_response", &log.pull_responses),
        ("prune", &log.prunes),
    ];

    let mut totals = json!({});
    let mut messages = Vec::new();
    for (kind, history) in histories {
        totals[kind] = history.total().into();
        let chosen = history.messages().filter(|message| message.at <= until_ms).take(limit);
        for Message { at, address, sender, body, .. } in chosen {
            let from = sender.map_or_else(|| address.to_string(), |sender| sender.to_string());
            messages.push(json!({"at": at, "kind": kind, "from": from, "text": body_text(body, &numbering)}));
        }
    }
    json!({"totals": totals, "messages": messages})
}

fn body_text(body: &Body, numbering: &Numbering) -> String {
    match body {
        Body::Push(values) | Body::PullResponse(values) => {
            Vec::from_iter(values.iter().map(|value| value_text(value, numbering))).join(", ")
        }
        Body::PullRequest(0) => "asks for missing values, and is sent none".to_owned(),
        Body::PullRequest(sent) => format!("asks for missing values, and is sent {sent}"),
        Body::Prune(origins) => {
            format!("stop relaying values from {}", Vec::from_iter(origins.iter().map(ToString::to_string)).join(", "))
        }
        _ => String::new(),
    }
}

/// A CRDS value and what the node did with it, such as "ORIGIN's vote for slot 7 (new)".
fn value_text(value: &LoggedValue, numbering: &Numbering) -> String {
    let slot = value.slot.map(|slot| format!(" for slot {}", numbering.number(slot))).unwrap_or_default();
    let outcome = match value.outcome {
        Ok(()) => "new".to_owned(),
        Err(DropReason::Duplicate) => "duplicate".to_owned(),
        Err(DropReason::Stale) => "outdated".to_owned(),
        Err(DropReason::OwnName) => "its own".to_owned(),
        Err(DropReason::Unproven) => "address not verified yet".to_owned(),
        Err(why) => format!("dropped: {}", why.name().replace('_', " ")),
    };
    format!("{}'s {}{slot} ({outcome})", value.origin, value.kind.name().replace('_', " "))
}
