//! Says what a fault meant: what the app asked, what it was told, what was true, and the usual fix.

use crate::warnings::short;
use sundog_gateway::{
    Fact,
    fault::{Fault, Kind},
    journal::{Event, Record},
};

/// The most faults that are explained.
const EXPLAINED_MAX: usize = 3;

/// Labeled lines about the last faults of a run.
pub(crate) fn explain(record: &Record) -> Vec<String> {
    let faulted: Vec<_> = record.events.iter().filter_map(|event| Some((event, event.fault.as_ref()?))).collect();
    let left_out = faulted.len().saturating_sub(EXPLAINED_MAX);
    let mut lines = Vec::from_iter((left_out > 0).then(|| format!("({left_out} earlier faults are not shown)")));
    for (event, fault) in &faulted[left_out..] {
        let subject = event.subject.as_deref().map(|subject| format!(" ({})", short(subject))).unwrap_or_default();
        lines.push(format!("asked    {}{subject}", fault.trigger.describe()));
        lines.push(format!("told     {}", told(event, fault)));
        lines.push(format!("true     {}", truth(record, event, fault)));
        lines.push(format!("fix      {}", fix(fault.kind)));
    }
    lines
}

fn told(event: &Event, fault: &Fault) -> String {
    let is_accepted = event.facts.iter().any(|fact| matches!(fact, Fact::Sent { is_acknowledged: true, .. }));
    let response = match event.response.as_str() {
        _ if is_accepted => "accepted",
        "" => "subscribed",
        response => response,
    };
    match fault.kind {
        Kind::Slow => format!("{response}, {} blocks late", fault.length),
        Kind::Fork => format!("{response}, and then processed"),
        Kind::Disconnect => format!("{response}, and its WebSocket closed"),
        _ => response.to_owned(),
    }
}

/// What really happened at a fault.
pub(crate) fn truth(record: &Record, event: &Event, fault: &Fault) -> String {
    let (length, detail) = (fault.length, event.detail.as_deref().unwrap_or_default());
    let what = match fault.kind {
        Kind::RateLimit | Kind::BadGateway => "the request never reached a node".to_owned(),
        Kind::Slow | Kind::LostResponse => "the request took effect".to_owned(),
        Kind::Stale if detail.is_empty() => format!("that node was {length} slots behind"),
        Kind::Stale => format!("that node was {length} slots behind; a current one said {detail}"),
        Kind::Disconnect => format!("nothing was delivered for {length} blocks"),
        Kind::Drop => "this send and the node's retries reached no leader".to_owned(),
        Kind::Delay => format!("this send was held up for {length} blocks on its way to the leaders"),
        Kind::Congestion => {
            format!("competing bids used all compute units of account {} for up to {length} blocks", short(detail))
        }
        Kind::Skip => format!("{detail} skipped its leader slots for {length} slots"),
        Kind::Fork => format!("the cluster abandoned that block, {detail}"),
        _ => detail.to_owned(),
    };
    let Some(Fact::Sent { transaction, .. }) = event.facts.first() else { return what };
    let was_lost = matches!(fault.kind, Kind::Drop | Kind::RateLimit | Kind::BadGateway);
    let subject = if was_lost { "another send of it" } else { "the transaction" };
    match record.landed.get(&transaction.signature) {
        Some(landing) if landing.succeeded => format!("{what}; {subject} landed in slot {}", landing.slot),
        Some(landing) => format!("{what}; {subject} failed in slot {}", landing.slot),
        None => format!("{what}; the transaction did not land"),
    }
}

const fn fix(kind: Kind) -> &'static str {
    match kind {
        Kind::RateLimit => "wait for Retry-After and ask again; an error is not an empty result",
        Kind::BadGateway => "retry with backoff; an error is not an empty result",
        Kind::Slow => "a timeout leaves the outcome unknown; allow more time, and repeat the same request",
        Kind::LostResponse => "resend the same signed bytes; sign again only after the blockhash has expired",
        Kind::Stale => "pass minContextSlot, or compare context.slot with the newest slot you saw, and retry",
        Kind::Disconnect => "resubscribe, then fetch what you missed over HTTP",
        Kind::Drop => "resend the same signed bytes until they are confirmed or the blockhash expires",
        Kind::Delay => "wait until the block height passes lastValidBlockHeight before you give up or sign again",
        Kind::Congestion => "set a compute unit price from getRecentPrioritizationFees for the accounts you write",
        Kind::Skip => "expect slots without blocks, and measure expiry in block height",
        Kind::Fork => "wait for `confirmed` before you act on a result",
        _ => "retry",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{record, sent};

    #[test]
    fn a_lost_response_is_explained_with_what_the_chain_says() {
        let mut record = record(&[sent("signature", false)], &[("signature", 88)]);
        let event = &mut record.events[0];
        (event.fault, event.subject) = ("lost-response@sendTransaction:3".parse().ok(), Some("signature".into()));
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
