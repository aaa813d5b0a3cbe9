//! Puts Gulf Stream's record of a transaction into words: received, forwarded, executed or dropped.

use crate::explorer::{forks::Forks, mechanisms::gulfstream::leader_slot_at_forward};
use sundog_gulfstream::{Contest, DropReason, Mark, Outbid, Source, Step};
use sundog_reports::{
    queries::{
        NodeId,
        text::grouped,
        transaction::{Mark as TracedStep, MarkKind, Occurrence},
    },
    telemetry::Failure,
};

// How well a step explains why a transaction did not land. The client shows the step with the most blame as the cause.
// Among equals it takes the first, because the later ones come from retries.
const BLAME_WEAK: u8 = 1;
const BLAME_LIKELY: u8 = 2;
pub(crate) const BLAME_CERTAIN: u8 = 3;

/// The steps in order. One that was repeated, as in a retry, is listed once.
pub(super) fn list(marks: &[Mark], forks: &Forks<'_>) -> Vec<TracedStep> {
    let mut distinct: Vec<(&Step, TracedStep)> = Vec::new();
    for mark in marks {
        let traced = describe(mark, forks);
        match distinct.iter_mut().find(|(known, _)| **known == mark.step) {
            Some((_, first)) => first.repeats.push(Occurrence {
                at: traced.at,
                slot: traced.slot,
            }),
            None => distinct.push((&mark.step, traced)),
        }
    }

    // If the node then dropped it, having been outbid is the better explanation.
    let mut steps: Vec<TracedStep> = distinct.into_iter().map(|(_, traced)| traced).collect();
    if steps.iter().any(|step| step.blame > 0) {
        blame_outbids(&mut steps);
    }
    steps
}

fn blame_outbids(steps: &mut [TracedStep]) {
    for step in steps.iter_mut().filter(|step| step.kind == MarkKind::Outbid) {
        step.blame = BLAME_LIKELY;
    }
}

/// Ends the steps of a transaction that can no longer land. A leader notices the expiry only when it has room for it.
pub(super) fn add_expiry(steps: &mut Vec<TracedStep>, marks: &[Mark]) {
    blame_outbids(steps);
    if marks.iter().any(Mark::is_expiry) {
        return;
    }

    steps.push(TracedStep {
        // The time of the expiry is not recorded, so it gets that of the last step.
        at: marks.last().map_or(0, |mark| mark.unix_ms),
        kind: MarkKind::Dropped,
        words: "saw its blockhash expire before it landed".to_owned(),
        blame: BLAME_WEAK,
        ..TracedStep::default()
    });
}

/// Adds the step for a drop if it is missing. A busy node evicts its marks sooner than its failures.
pub(super) fn restore_drop(steps: &mut Vec<TracedStep>, marks: &[Mark], failure: &Failure) {
    let is_same = |mark: &Mark| match &mark.step {
        Step::Rejected(_, why) => why[..] == failure.why,
        Step::Dropped(why) => why.words() == failure.why,
        _ => false,
    };
    if !marks.iter().any(is_same) {
        let why = failure.why.trim_end_matches('.');
        let blame = if failure.is_expiry { BLAME_WEAK } else { BLAME_LIKELY };
        let words = format!("dropped it: {why}");
        steps.insert(
            0,
            TracedStep {
                at: failure.at,
                kind: MarkKind::Dropped,
                words,
                blame,
                ..TracedStep::default()
            },
        );
    }
}

fn describe(mark: &Mark, forks: &Forks<'_>) -> TracedStep {
    let step = |kind, words: &str| TracedStep {
        at: mark.unix_ms,
        kind,
        words: words.into(),
        ..TracedStep::default()
    };
    let received_from = |peer| TracedStep {
        peer: Some(NodeId::of(peer)),
        ..step(MarkKind::Received, "received it from")
    };

    match &mark.step {
        Step::Submitted => step(MarkKind::Submitted, "received it over RPC"),
        Step::Received(Source::Forwarded(peer)) => received_from(peer),
        Step::Received(Source::Staked { .. }) => step(MarkKind::Received, "received it from a staked client"),
        Step::Received(_) => step(MarkKind::Received, "received it from a client"),
        Step::Forwarded(leader) => {
            let slot = leader_slot_at_forward(forks.view, leader, mark.unix_ms).map(|slot| forks.number(slot));
            TracedStep {
                slot,
                peer: Some(NodeId::of(leader)),
                ..step(MarkKind::Forwarded, "forwarded it to the leader")
            }
        }
        Step::Held => step(MarkKind::Held, "queued it for its own block"),
        Step::Executed(slot) => {
            let number = forks.number(*slot);
            TracedStep {
                slot: Some(number),
                ..step(MarkKind::Executed, &format!("executed it in slot {number}"))
            }
        }
        Step::Rejected(_, why) => {
            let blame = if mark.is_expiry() { BLAME_LIKELY } else { BLAME_CERTAIN };
            let words = format!("could not include it in its block: {}", why.trim_end_matches('.'));
            TracedStep {
                blame,
                ..step(MarkKind::Dropped, &words)
            }
        }
        Step::Outbid(outbid) => TracedStep {
            // It stays queued for the next block, unless it lost its place in the queue.
            blame: if outbid.contest == Contest::Queue {
                BLAME_LIKELY
            } else {
                0
            },
            winning_price: Some(outbid.winning_price),
            ..step(MarkKind::Outbid, &outbid_words(outbid, forks))
        },
        Step::Dropped(DropReason::Duplicate) => step(MarkKind::Duplicate, "ignored a copy of it"),
        Step::Dropped(why) => {
            let is_incidental = matches!(
                why,
                DropReason::Expired | DropReason::Stale | DropReason::NotLeadingSoon
            );
            let blame = if is_incidental { BLAME_WEAK } else { BLAME_LIKELY };
            TracedStep {
                blame,
                ..step(MarkKind::Dropped, &format!("dropped it: {}", why.words()))
            }
        }
    }
}

fn outbid_words(outbid: &Outbid, forks: &Forks<'_>) -> String {
    let place = match outbid.contest {
        Contest::Queue => "in its full queue".to_owned(),
        Contest::Block(slot) => format!("for its full block in slot {}", forks.number(slot)),
        Contest::Account(slot, account) => format!("for the account {account} in slot {}", forks.number(slot)),
    };
    format!(
        "saw it outbid {place}: it pays {} micro-lamports per compute unit, and {} would have won",
        grouped(outbid.price),
        grouped(outbid.winning_price)
    )
}
