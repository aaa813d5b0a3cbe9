//! Converts the times in a node's reply to the console's clock, so that the replies of several hosts can be merged.

use serde_json::Value;

/// Where the replies of `sundog_reports::queries` have times. `*` is each item of a list. Accounts and instructions can
/// have fields with the same names, so the whole path counts.
const TIMES: &[&str] = &[
    "*.at",
    "first_unix_ms",
    "forwards.*.at",
    "messages.*.at",
    "steps.*.at",
    "steps.*.repeats.*.at",
    "rejection.at",
    "blocks.*.left_at",
    "blocks.*.turbine.at",
    "blocks.*.consensus.frozen_at",
    "blocks.*.consensus.overtaken_at",
    "blocks.*.consensus.votes.*.at",
    "blocks.*.consensus.milestones.*.at",
];

/// A time of a node whose clock is `offset_ms` ahead. 0 stands for an unknown time, and stays.
pub const fn time(unix_ms: u64, offset_ms: i64) -> u64 {
    if unix_ms == 0 {
        0
    } else {
        unix_ms.saturating_add_signed(offset_ms.saturating_neg())
    }
}

/// The same for all times in a reply.
pub(crate) fn reply(facts: &mut Value, offset_ms: i64) {
    for path in TIMES.iter().filter(|_| offset_ms != 0) {
        shift(facts, path, offset_ms);
    }
}

fn shift(value: &mut Value, path: &str, offset_ms: i64) {
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    match (step, value) {
        ("", value) => {
            *value = value
                .as_u64()
                .map_or_else(|| value.take(), |at| time(at, offset_ms).into())
        }
        ("*", Value::Array(items)) => items.iter_mut().for_each(|item| shift(item, rest, offset_ms)),
        (name, Value::Object(fields)) => fields
            .get_mut(name)
            .into_iter()
            .for_each(|field| shift(field, rest, offset_ms)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use sundog_reports::queries::{Facts as _, transaction::TransactionReport};

    /// A report in which every time is `at`, and so is a slot.
    fn report(at: u64) -> Value {
        let vote = json!({"at": at, "voter": 1, "stake_percent": 5.0, "slot": 9_000, "kind": "tower", "route": "own"});
        let milestone = json!({"at": at, "milestone": "rooted", "slot": 9_000, "votes": 1});
        let consensus = json!({"frozen_at": at, "overtaken_at": at, "votes": [vote], "milestones": [milestone]});
        let report = json!({
            "steps": [{"at": at, "repeats": [{"at": at}]}],
            "rejection": {"at": at},
            "blocks": [{"left_at": at, "turbine": {"at": at}, "consensus": consensus}, {"turbine": {"at": 0}}],
        });
        TransactionReport::from_json(&report).unwrap().to_json()
    }

    #[test]
    fn every_time_of_a_report_moves_and_nothing_else() {
        for (offset_ms, expected) in [(4_000, 5_000), (-250, 9_250)] {
            let mut facts = report(9_000);
            reply(&mut facts, offset_ms);
            assert_eq!(facts, report(expected));
        }

        let mut account = json!({"decoded": {"at": 9_000, "steps": [{"at": 9_000}]}});
        reply(&mut account, 4_000);
        assert_eq!(account, json!({"decoded": {"at": 9_000, "steps": [{"at": 9_000}]}}));
    }
}
