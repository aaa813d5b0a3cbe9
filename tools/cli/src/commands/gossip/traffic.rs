//! The latest pushes, pulls and prunes between a localnet's nodes, as their receivers recorded them.

use serde::Serialize;
use std::{cmp::Reverse, collections::BTreeMap, fmt::Write as _};
use sundog_console::nodes::Nodes;
use sundog_os::clock::unix_ms;
use sundog_reports::{
    queries::{
        Reply, Unanswered,
        gossip::{GossipMessage, GossipReport, MessageKind},
        query,
        text::grouped,
    },
    telemetry::trace::Names,
};
use sundog_types::quote::printable;

/// Each kind of message with its heading, and how many of it a page lists at most.
const SECTIONS: [(MessageKind, &str, usize); 4] = [
    (MessageKind::Push, "Pushes spread new values", 8),
    (
        MessageKind::PullRequest,
        "Pull requests ask for what the pushes missed",
        3,
    ),
    (MessageKind::PullResponse, "Pull responses bring it", 3),
    (MessageKind::Prune, "Prunes turn off redundant paths", 3),
];
const NO_PRUNES: &str = "A node keeps two paths from each origin, so prunes take at least four nodes.";

/// The reports of all nodes together.
#[derive(Default, Serialize)]
pub(crate) struct Traffic {
    /// The messages of each kind that the running nodes have received since they started.
    totals: BTreeMap<MessageKind, u64>,
    /// Newest first.
    messages: Vec<Message>,
    #[serde(skip)]
    asked_at: u64,
}

#[derive(Serialize)]
struct Message {
    /// When it arrived, in milliseconds since the Unix epoch.
    at: u64,
    kind: MessageKind,
    from: String,
    to: String,
    text: String,
}

impl Traffic {
    /// Asks the running nodes. `spy` is this command's identity.
    pub(crate) fn ask(nodes: &Nodes, spy: &str) -> Result<Self, Unanswered> {
        let reports = query::gossip().ask(nodes)?;
        Ok(Self {
            asked_at: unix_ms(),
            ..Self::merge(reports, nodes.names(), spy)
        })
    }

    fn merge(reports: Vec<Reply<GossipReport>>, names: Names<'_>, spy: &str) -> Self {
        let mut all = Self::default();
        for Reply {
            node, facts: report, ..
        } in reports
        {
            for (kind, count) in report.totals {
                let total = all.totals.entry(kind).or_default();
                *total = total.saturating_add(count);
            }
            for GossipMessage { at, kind, from, text } in report.messages {
                let [from, text] = [&from, &text].map(|text| with_names(text, names, spy));
                all.messages.push(Message {
                    at,
                    kind,
                    from,
                    to: names.of(node).to_owned(),
                    text,
                });
            }
        }
        all.messages.sort_by_key(|message| Reverse(message.at));
        all
    }

    /// A section for each kind, in about this many lines. Each lists at least its newest message.
    pub(crate) fn page(&self, lines: usize) -> String {
        let rows = (lines.saturating_sub(1) / SECTIONS.len()).saturating_sub(1).max(1);
        let mut page = String::from("\n");
        for (kind, heading, most) in SECTIONS {
            let total = self.totals.get(&kind).copied().unwrap_or_default();
            let _ = writeln!(page, "{heading}: {} so far", grouped(total));

            let newest = self
                .messages
                .iter()
                .filter(|message| message.kind == kind)
                .take(most.min(rows));
            for Message { at, from, to, text, .. } in newest {
                let age = self.asked_at.saturating_sub(*at) as f64 / 1_000.0;
                let _ = writeln!(
                    page,
                    "{age:>6.1} s ago  {}",
                    printable(&format!("{from} → {to}: {text}"))
                );
            }
            if kind == MessageKind::Prune && total == 0 {
                let _ = writeln!(page, "   {NO_PRUNES}");
            }
        }
        page
    }
}

/// Replaces the identities in a text with their names.
fn with_names(text: &str, names: Names<'_>, spy: &str) -> String {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric();
    let mut named = String::new();
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        named.push_str(if word == spy {
            "this command"
        } else {
            names.of_identity(word)
        });
        named.push_str(&piece[word.len()..]);
    }
    named
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use sundog_reports::telemetry::Member;

    fn traffic() -> Traffic {
        let members = [0_u8, 1].map(|number| Member::new(&[number + 1; 32].into(), 1).numbered(number.into()));
        let report = |to: usize, at: u64, from: &str| {
            let text = format!("{}'s vote for slot 7 (new)", members[1 - to].identity);
            let message = json!({"at": at, "kind": "push", "from": from, "text": text});
            let report = json!({"totals": {"push": 600}, "messages": [message]});
            Reply {
                node: members[to].id,
                name: String::new(),
                facts: serde_json::from_value(report).unwrap(),
            }
        };
        let reports = vec![report(0, 500, &members[1].identity), report(1, 1_900, "SpyKey")];
        Traffic {
            asked_at: 2_000,
            ..Traffic::merge(reports, Names::new(&members), "SpyKey")
        }
    }

    #[test]
    fn the_messages_of_all_nodes_are_listed_newest_first_with_names() {
        let expected = "
Pushes spread new values: 1,200 so far
   0.1 s ago  this command → node-1: node-0's vote for slot 7 (new)
   1.5 s ago  node-1 → node-0: node-1's vote for slot 7 (new)
Pull requests ask for what the pushes missed: 0 so far
";
        let page = traffic().page(usize::MAX);
        assert!(page.starts_with(expected) && page.contains(NO_PRUNES), "{page}");
    }

    #[test]
    fn a_short_terminal_keeps_the_newest_of_each_kind() {
        let page = traffic().page(0);
        assert!(page.contains("0.1 s ago") && !page.contains("1.5 s ago"), "{page}");
    }
}
