//! The gossip messages that a node received, put into words on request.

use crate::explorer::numbers;
use sundog_gossip::{
    DropReason,
    machine::message_log::{Body, LoggedValue, Message},
};
use sundog_node::View;
use sundog_reports::queries::{
    Numbering,
    gossip::{GossipMessage, GossipReport, MessageKind},
};
use sundog_types::reasons::Reason as _;

/// The totals since the node started, and the newest `limit` messages of each kind up to the Unix time `until_ms`.
pub(super) fn describe(view: &View, until_ms: u64, limit: usize) -> GossipReport {
    let log = view.activity.gossip();
    let numbering = numbers::numbering(view);
    let histories = [
        (MessageKind::Push, &log.pushes),
        (MessageKind::PullRequest, &log.pull_requests),
        (MessageKind::PullResponse, &log.pull_responses),
        (MessageKind::Prune, &log.prunes),
    ];

    let mut report = GossipReport::default();
    for (kind, history) in histories {
        report.totals.insert(kind, history.total());
        let chosen = history.messages().filter(|message| message.at <= until_ms).take(limit);
        for Message {
            at,
            address,
            sender,
            body,
            ..
        } in chosen
        {
            let from = sender.map_or_else(|| address.to_string(), |sender| sender.to_string());
            report.messages.push(GossipMessage {
                at: *at,
                kind,
                from,
                text: body_text(body, &numbering),
            });
        }
    }
    report
}

fn body_text(body: &Body, numbering: &Numbering) -> String {
    match body {
        Body::Push(values) | Body::PullResponse(values) => {
            Vec::from_iter(values.iter().map(|value| value_text(value, numbering))).join(", ")
        }
        Body::PullRequest(0) => "asks for missing values, and is sent none".to_owned(),
        Body::PullRequest(sent) => format!("asks for missing values, and is sent {sent}"),
        Body::Prune(origins) => {
            format!(
                "stop relaying values from {}",
                Vec::from_iter(origins.iter().map(ToString::to_string)).join(", ")
            )
        }
    }
}

/// A CRDS value and what the node did with it, such as "ORIGIN's vote for slot 7 (new)".
fn value_text(value: &LoggedValue, numbering: &Numbering) -> String {
    let slot = value
        .slot
        .map(|slot| format!(" for slot {}", numbering.number(slot)))
        .unwrap_or_default();
    let outcome = match value.outcome {
        Ok(()) => "new".to_owned(),
        Err(DropReason::Duplicate) => "duplicate".to_owned(),
        Err(DropReason::Stale) => "outdated".to_owned(),
        Err(DropReason::OwnName) => "its own".to_owned(),
        Err(DropReason::Unproven) => "address not verified yet".to_owned(),
        Err(why) => format!("dropped: {}", why.name().replace('_', " ")),
    };
    format!(
        "{}'s {}{slot} ({outcome})",
        value.origin,
        value.kind.name().replace('_', " ")
    )
}
