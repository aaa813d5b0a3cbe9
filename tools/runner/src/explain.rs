//! Says what a fault meant: what the app asked, what it was told, what was true, and the usual fix.

use crate::{line::Line, warnings::short};
use sundog_gateway::read_service::ReadRefusal;
use sundog_gateway::{
    Fact,
    fault::{BLOCK_ENGINE, Fault, Kind},
    journal::{Event, Record},
};
use sundog_rpc::error::SLOT_SKIPPED;

/// The most faults that are explained.
const EXPLAINED_MAX: usize = 3;

/// [`fault_lines`] as they are printed.
pub(crate) fn explain(record: &Record) -> Vec<String> {
    fault_lines(record).into_iter().map(String::from).collect()
}

/// Labeled lines about the last faults of a run.
pub(crate) fn fault_lines(record: &Record) -> Vec<Line> {
    let faulted: Vec<_> = record
        .events
        .iter()
        .filter_map(|event| Some((event, event.fault.as_ref()?)))
        .collect();
    let left_out = faulted.len().saturating_sub(EXPLAINED_MAX);
    let mut lines = Vec::new();
    if left_out > 0 {
        lines.push(Line::Other(format!("({left_out} earlier faults are not shown)")));
    }

    for (event, fault) in &faulted[left_out..] {
        let subject = match &event.subject {
            Some(subject) => format!(" ({})", short(subject)),
            None => String::new(),
        };
        let member = match fault.member {
            Some(member) => format!(", member {member}: {}", event.method),
            None => String::new(),
        };
        lines.push(Line::Other(format!(
            "asked    {}{member}{subject}",
            fault.trigger.describe()
        )));
        lines.push(Line::Other(format!("told     {}", told(event, fault))));
        lines.push(Line::Other(format!("true     {}", truth(record, event, fault))));
        lines.push(Line::Fix(fix(event, fault.kind).to_owned()));
    }
    lines.extend(unplanned_skip(record).map(Line::Other));
    lines
}

/// A note if the app's last request met a skipped slot that no fault explains. A busy machine skips slots too, and the
/// app may have ended because of that.
fn unplanned_skip(record: &Record) -> Option<String> {
    let last = record.events.last()?;
    if last.error_code != Some(SLOT_SKIPPED) {
        return None;
    }

    let is_planned = record
        .faults()
        .iter()
        .any(|fault| matches!(fault.kind, Kind::Skip | Kind::Fork));
    if is_planned {
        return None;
    }
    Some(format!(
        "note     the last {} met a slot that the cluster skipped by itself; expect slots without blocks",
        last.method
    ))
}

/// What the app was told at a fault.
fn told(event: &Event, fault: &Fault) -> String {
    let is_accepted = event.facts.iter().any(|fact| {
        matches!(
            fact,
            Fact::Sent {
                is_acknowledged: true,
                ..
            }
        )
    });
    let response = match event.response.as_str() {
        _ if is_accepted => "accepted",
        "" => "subscribed",
        response => response,
    };
    if event.is_unanswered {
        return response.to_owned();
    }

    match fault.kind {
        Kind::Slow => format!("{response}, {} blocks late", fault.length),
        Kind::Fork => format!("{response}, and then processed"),
        Kind::Disconnect => format!("{response}, and its WebSocket closed"),
        Kind::Silence => format!("{response}, and then nothing more on its WebSocket"),
        Kind::StreamDrop => format!("{response}, and then the connection broke"),
        _ => response.to_owned(),
    }
}

/// What really happened at a fault.
pub(crate) fn truth(record: &Record, event: &Event, fault: &Fault) -> String {
    let length = fault.length;
    let detail = event.detail.as_deref().unwrap_or_default();
    let what = match fault.kind {
        // These faults get their detail once they have taken effect.
        Kind::Congestion | Kind::Skip | Kind::Fork | Kind::Strangers | Kind::FrontRun | Kind::FailOnChain
            if detail.is_empty() =>
        {
            "the app ended while this request was held up".to_owned()
        }
        Kind::ReadService => "the provider serves reads from a separate service, which always refuses this".to_owned(),
        kind if kind.is_refusal() => "the request never reached a node".to_owned(),
        Kind::Slow | Kind::LostResponse | Kind::GatewayTimeout => "the request took effect".to_owned(),
        Kind::Stale if detail.is_empty() => format!("that node was {length} slots behind"),
        Kind::Stale => format!("that node was {length} slots behind; a current one said {detail}"),
        Kind::Disconnect => format!("nothing was delivered for {length} blocks"),
        Kind::Drop => "this send and the node's retries reached no leader".to_owned(),
        Kind::LostAuction => "the bundle lost its auction".to_owned(),
        Kind::Unbundled => "the bundle failed, and a stranger rebroadcast the transaction with its tip".to_owned(),
        Kind::Delay => format!("this send was held up for {length} blocks on its way to the leaders"),
        Kind::Congestion => {
            format!(
                "competing bids used all compute units of account {} for up to {length} blocks",
                short(detail)
            )
        }
        Kind::Skip => format!("{detail} skipped its leader slots for {length} slots"),
        Kind::Fork => format!("the cluster abandoned that block, {detail}"),
        Kind::Silence => "the WebSocket stayed open but was dead; a new one would have worked".to_owned(),
        Kind::StreamDrop => {
            format!(
                "the Yellowstone stream dropped at slot {}, and the chain went on",
                event.ended.slot
            )
        }
        Kind::Strangers => {
            format!(
                "a stranger sent {} versioned transactions, a failed transfer and dust",
                short(detail)
            )
        }
        Kind::FrontRun => format!("a stranger {detail} between preflight and execution"),
        Kind::FailOnChain => format!("its accounts changed after preflight, which caused {detail}"),
        Kind::UnrootedTable if detail.is_empty() => {
            "from then on, leaders discarded transactions whose lookup tables were not rooted".to_owned()
        }
        Kind::UnrootedTable => format!("leaders discarded it until lookup table {} was rooted", short(detail)),
        _ => detail.to_owned(),
    };

    // For a send, add what became of its transaction.
    let Some(transaction) = event.transaction() else {
        return what;
    };
    let was_lost = matches!(fault.kind, Kind::Drop | Kind::LostAuction) || fault.kind.is_refusal();
    let sent = if event.bundle_index.is_some() {
        "its first transaction"
    } else {
        "the transaction"
    };
    let subject = if was_lost { "another send of it" } else { sent };
    match record.landed.get(&transaction.signature) {
        Some(landing) if landing.succeeded => format!("{what}; {subject} landed in slot {}", landing.slot),
        Some(landing) => format!("{what}; {subject} failed in slot {}", landing.slot),
        None => format!("{what}; {sent} did not land"),
    }
}

/// The usual fix, in terms of what the event's method offers.
pub(crate) fn fix(event: &Event, kind: Kind) -> &'static str {
    let is_on_member = event.fault.as_ref().is_some_and(|fault| fault.member.is_some());
    match kind {
        Kind::RateLimit if is_on_member => "check each reply of a batch for an error, and repeat the calls that failed",
        Kind::RateLimit if BLOCK_ENGINE.contains(&event.method.as_str()) => {
            "back off and ask again; Jito allows one request a second, status polls included"
        }
        Kind::LostAuction => "a bundle id is only a receipt; poll its status, and resend the same signed bytes",
        Kind::Unbundled => "tip inside the transaction that matters, and check its signature even if the bundle failed",
        Kind::Quota => "check the HTTP status before the body, which has no id; back off, or use another provider",
        Kind::ReadService => event.read_refusal.unwrap_or(ReadRefusal::Processed).fix(),
        Kind::Hang => "give every request a timeout, and then repeat the same request",
        Kind::RateLimit => "wait for Retry-After and ask again; an error is not an empty result",
        Kind::BadGateway => "retry with backoff; an error is not an empty result",
        Kind::Slow => "a timeout leaves the outcome unknown; allow more time, and repeat the same request",
        Kind::LostResponse | Kind::GatewayTimeout => {
            "resend the same signed bytes; sign again only after the blockhash has expired"
        }
        Kind::Stale => stale_fix(&event.method),
        Kind::Disconnect => "resubscribe, then fetch what you missed over HTTP",
        Kind::Drop => "resend the same signed bytes until they are confirmed or the blockhash expires",
        Kind::Delay => "wait until the block height passes lastValidBlockHeight before you give up or sign again",
        Kind::Congestion => "set a compute unit price from getRecentPrioritizationFees for the accounts you write",
        Kind::Skip if event.transaction().is_none() => {
            "expect slots without blocks; getBlocks lists those that have one"
        }
        Kind::Skip => "expect slots without blocks, and measure expiry in block height",
        Kind::Fork => "wait for `confirmed` before you act on a result",
        Kind::Silence => "replace a WebSocket that stays quiet or misses a pong, and poll over HTTP as well",
        Kind::StreamDrop => "subscribe again with from_slot set to the last slot you saw, and ignore duplicates",
        Kind::Strangers => {
            "pass maxSupportedTransactionVersion: 1, with a client that reads version 1, and check `err` and amounts"
        }
        Kind::FailOnChain => "a confirmed transaction may have failed; read the `err` of its status or notification",
        Kind::FrontRun if event.was_prefunded => {
            "check the status's `err`; then use a new address, or transfer, allocate and assign in place of create"
        }
        Kind::FrontRun => "check the status's `err`, and create token accounts with CreateIdempotent",
        Kind::UnrootedTable => {
            "wait until the table's last extension is finalized, or resend until the blockhash expires"
        }
    }
}

/// The fix for a stale read. Only some methods take `minContextSlot`, and only some return a context.
fn stale_fix(method: &str) -> &'static str {
    match method {
        "getAccountInfo"
        | "getBalance"
        | "getMultipleAccounts"
        | "getTokenAccountsByOwner"
        | "getTokenAccountsByDelegate"
        | "getLatestBlockhash"
        | "isBlockhashValid"
        | "getFeeForMessage"
        | "simulateTransaction" => {
            "pass minContextSlot, or compare context.slot with the newest slot you saw, and retry"
        }
        "getSlot"
        | "getBlockHeight"
        | "getEpochInfo"
        | "getSlotLeader"
        | "getTransactionCount"
        | "getProgramAccounts"
        | "getSignaturesForAddress"
        | "getInflationReward" => "pass the newest slot you saw as minContextSlot, and retry",
        "getSignatureStatuses"
        | "getTokenAccountBalance"
        | "getTokenSupply"
        | "getTokenLargestAccounts"
        | "getSupply"
        | "getLargestAccounts"
        | "getBlockProduction" => "compare context.slot with the newest slot you saw, and retry if it is older",
        "sendTransaction" => "pass minContextSlot, and resend the same signed bytes if the node is behind",
        "getBlock" | "getBlockTime" => {
            "retry a block that is not available; its slot was skipped only if getBlocks lists a later one without it"
        }
        "getBlocks" | "getBlocksWithLimit" => "trust the list only up to its last slot, and ask again for the rest",
        "getTransaction" => "null can mean that the node is behind; retry until a confirmed transaction is found",
        _ => "expect an answer from a node that is behind, and ask again",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{record, sent};

    #[test]
    fn a_skipped_slot_that_no_fault_caused_is_named() {
        let mut record = record(&[sent("signature", true)], &[]);
        record.events[0].error_code = Some(-32_007);
        assert!(explain(&record)[0].contains("skipped by itself"));
        record.events[0].fault = "skip-16@sendTransaction:1".parse().ok();
        assert_eq!(unplanned_skip(&record), None);
    }

    #[test]
    fn the_fix_for_a_stale_read_names_only_what_its_method_has() {
        let named = |method| ["minContextSlot", "context.slot"].map(|word| stale_fix(method).contains(word));
        assert_eq!(
            ["getBlock", "getTransaction", "getVoteAccounts"].map(named),
            [[false, false]; 3]
        );
        assert_eq!(
            ["getBalance", "getSlot", "getSignatureStatuses"].map(named),
            [[true, true], [true, false], [false, true]]
        );
    }

    #[test]
    fn a_rate_limited_member_is_named_and_has_no_header_to_wait_for() {
        let mut record = record(&[sent("signature", false)], &[]);
        let event = &mut record.events[0];
        event.fault = "rate-limit@batch:0.1/2".parse().ok();
        event.method = "sendTransaction".into();
        let lines = explain(&record);
        assert_eq!(lines[0], "asked    batch #1, member 2: sendTransaction");
        assert!(lines[3].contains("each reply of a batch"), "{}", lines[3]);
    }

    #[test]
    fn a_lost_response_is_explained_with_what_the_chain_says() {
        let mut record = record(&[sent("signature", false)], &[("signature", 88)]);
        let event = &mut record.events[0];
        event.fault = "lost-response@sendTransaction:3".parse().ok();
        event.subject = Some("signature".into());
        event.response = "nothing".into();
        let expected = [
            "asked    sendTransaction #3 (signatur…)",
            "told     nothing",
            "true     the request took effect; the transaction landed in slot 88",
        ];
        assert_eq!(explain(&record)[..3], expected);
        record.events = vec![record.events[0].clone(); 9];
        assert_eq!(explain(&record).len(), 1 + 4 * EXPLAINED_MAX);
    }
}
