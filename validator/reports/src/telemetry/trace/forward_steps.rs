//! How a transaction traveled to the leaders, and where it was dropped.

use sundog_types::compact::CompactSort;

use super::{
    Mechanism, Names, Step, Tone, counted,
    report::{Mark, MarkKind, NodeReport, Occurrence, marks},
};
use crate::queries::{NodeId, text::grouped};

/// A forward that arrives after this long gets a step of its own.
const LATE_MS: u64 = 2_000;
/// A node's first forwards leave together. One that leaves this much later is a retry, even to a new leader.
const RETRY_AFTER_MS: u64 = 100;
/// No working link takes this long to deliver a forward.
const CUT_OFF_MS: u64 = 1_500;

/// The steps up to the time `end`. Once the transaction is in a block, its other copies do not matter.
pub(super) fn steps(nodes: &[NodeReport], end: u64, names: Names<'_>) -> Vec<Step> {
    let mut shown = Vec::from_iter(marks(nodes).filter(|(_, mark)| mark.at <= end));
    shown.compact_sort_by_key(|(_, mark)| (mark.at, mark.slot));

    let mut steps = Vec::new();
    let mut best_blame = 0;
    for (report, mark) in shown {
        best_blame = best_blame.max(mark.blame);
        let peer = mark.peer.map(|peer| format!(" {}", names.of(peer))).unwrap_or_default();
        let text = format!("{} {}{peer}", report.name, mark.words);
        let mut step = Step::new(Mechanism::GulfStream, mark.at, report.node, text);
        let forwards = |from| occurrences(nodes, from, MarkKind::Forwarded, report.node);

        match (mark.kind, mark.peer) {
            (MarkKind::Duplicate, _) => continue,
            // These are part of the entry's step, and of the forward's.
            (MarkKind::Executed, _) if report.blocks.iter().any(|block| Some(block.slot) == mark.slot) => continue,
            (MarkKind::Received, Some(from))
                if forwards(from).iter().any(|sent| mark.at.abs_diff(sent.at) < LATE_MS) =>
            {
                continue;
            }
            (MarkKind::Held, _) if nodes.iter().any(|other| !forwards(other.node).is_empty()) => continue,
            (MarkKind::Forwarded, Some(leader)) => {
                steps.extend(
                    attempts(&step, report, leader, nodes)
                        .into_iter()
                        .filter(|step| step.at <= Some(end)),
                );
                continue;
            }
            (MarkKind::Submitted, _) => step.detail.extend(
                report
                    .bundle
                    .as_ref()
                    .map(|bundle| format!("in bundle {:.8}…", bundle.id)),
            ),
            // A node records when a bundle arrived, but not when it failed.
            (MarkKind::BundleFailed, _) => (step.at, step.tone) = (None, Tone::Bad),
            // That a doomed transaction also expired would only distract from the cause.
            _ if (1..best_blame).contains(&mark.blame) => continue,
            _ if mark.blame > 0 => step.tone = Tone::Bad,
            _ => {}
        }
        steps.push(step);
    }

    for report in nodes {
        let Some(rejection) = &report.rejection else { continue };
        let text = format!("{} {}", report.name, rejection.words());
        steps.push(Step {
            tone: Tone::Bad,
            ..Step::new(Mechanism::GulfStream, rejection.at, report.node, text)
        });
    }
    steps.compact_sort_by_key(|step| (step.at.is_none(), step.at, step.tone == Tone::Bad));
    steps
}

/// The name of a node that has been forwarding the transaction for a while, although no leader has received it. Only
/// leaders that report count, because the others may have it.
pub(super) fn cut_off(nodes: &[NodeReport]) -> Option<&str> {
    let mut holders = nodes.iter().filter(|report| !report.steps.is_empty());
    let sender = holders.next()?;
    if holders.next().is_some() {
        return None;
    }

    let mut times = Vec::new();
    for mark in sender.steps.iter().filter(|mark| mark.kind == MarkKind::Forwarded) {
        if nodes.iter().any(|leader| Some(leader.node) == mark.peer) {
            times.extend(mark.occurrences().map(|attempt| attempt.at));
        }
    }
    let tried_ms = times.iter().max()? - times.iter().min()?;
    (tried_ms >= CUT_OFF_MS).then_some(&sender.name)
}

fn occurrences(nodes: &[NodeReport], node: NodeId, kind: MarkKind, peer: NodeId) -> Vec<Occurrence> {
    let found =
        marks(nodes).filter(|(report, mark)| report.node == node && mark.kind == kind && mark.peer == Some(peer));
    found.flat_map(|(_, mark)| mark.occurrences()).collect()
}

/// The forwards to one leader that matter: the first, the first that arrived, and any that led to a second block.
fn attempts(first: &Step, sender: &NodeReport, leader: NodeId, nodes: &[NodeReport]) -> Vec<Step> {
    let sent = occurrences(nodes, sender.node, MarkKind::Forwarded, leader);
    let began = sender
        .steps
        .iter()
        .filter(|mark| mark.kind == MarkKind::Forwarded)
        .map(|mark| mark.at)
        .min();

    // All copies are alike, so an arrival is credited to the last attempt before it.
    let mut arrivals = vec![None; sent.len()];
    for arrival in occurrences(nodes, leader, MarkKind::Received, sender.node) {
        let attempt = sent.iter().rposition(|attempt| attempt.at <= arrival.at).unwrap_or(0);
        arrivals[attempt].get_or_insert(arrival.at);
    }
    let first_arrived = arrivals.iter().position(Option::is_some);
    let mut chosen = vec![Some(0), first_arrived];
    for execution in repeated_executions(nodes, leader) {
        chosen.push(
            arrivals
                .iter()
                .rposition(|arrival| arrival.is_some_and(|at| at <= execution.at)),
        );
    }

    let mut steps = Vec::new();
    for (index, attempt) in sent
        .iter()
        .enumerate()
        .filter(|(index, _)| chosen.contains(&Some(*index)))
    {
        let retry = index > 0 || began.is_some_and(|began| attempt.at.saturating_sub(began) >= RETRY_AFTER_MS);
        let mut step = Step {
            at: Some(attempt.at),
            retry,
            ..first.clone()
        };
        step.text.extend(attempt.slot.map(|slot| format!(" for slot {slot}")));
        if index > 0 {
            step.text += &format!(", as retry {index}");
        } else if retry {
            step.text += ", as a retry";
        }

        if let Some(at) = arrivals[index] {
            step.detail = format!("arrived (+{} ms)", grouped(at.saturating_sub(attempt.at)));
            step.nodes.push(leader);
        } else if first_arrived.is_some() {
            step.detail = "did not arrive before the next attempt".to_owned();
        } else if nodes.iter().any(|other| other.node == leader) {
            (step.detail, step.tone) = ("has not arrived".to_owned(), Tone::Waiting);
            if sent.len() > 1 {
                step.detail += &format!(" after {}", counted(sent.len() as u64, "attempt"));
            }
        }
        steps.push(step);
    }
    steps
}

/// The times that a leader executed the transaction although it was already in a block of another fork.
fn repeated_executions(nodes: &[NodeReport], leader: NodeId) -> Vec<&Mark> {
    let mut all = Vec::from_iter(marks(nodes).filter(|(_, mark)| mark.kind == MarkKind::Executed));
    all.compact_sort_by_key(|(_, mark)| mark.at);
    all.into_iter()
        .skip(1)
        .filter(|(report, _)| report.node == leader)
        .map(|(_, mark)| mark)
        .collect()
}
