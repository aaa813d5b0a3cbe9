//! How the shred that holds a transaction reached each node.

use super::{
    Mechanism, Names, Step, Tone, counted,
    report::{BlockReport, Copies, NodeReport},
    step::ordinal,
};
use crate::queries::{
    NodeId,
    shreds::{ArrivalPath, Delivery},
};
use sundog_types::{compact::CompactSort, shred::SHREDS_PER_KIND};

pub(super) fn steps(block: &BlockReport, copies: &Copies<'_>, reports: &[NodeReport], names: Names<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut missing = Vec::new();
    for NodeReport { node, name, facts } in reports.iter().filter(|report| Some(report.node) != block.leader) {
        match copies.get(node).map(|copy| &copy.turbine) {
            Some(Some(delivery)) => steps.push(arrival(*node, delivery, copies, names)),
            Some(None) => {
                let text = format!("{name} has the block, but no record of how this shred arrived");
                steps.push(Step::new(Mechanism::Turbine, None, *node, text));
            }
            None if facts.dead_slots.contains(&block.slot) => {}
            None => missing.push(*node),
        }
    }
    steps.compact_sort_by_key(|step| (step.at.is_none(), step.at, step.text.len()));

    if let (Some(shred), Some(set), Some(leader)) = (block.shred, block.fec_set, block.leader) {
        let sent = copies
            .get(&leader)
            .and_then(|copy| copy.turbine.as_ref())
            .filter(|sent| sent.how == ArrivalPath::Own);
        let set = ordinal(set / SHREDS_PER_KIND as u32 + 1);
        let text = format!(
            "it was broadcast in data shred {shred} of slot {}, in the block's {set} FEC set",
            block.slot
        );
        steps.insert(0, Step::new(Mechanism::Turbine, sent.map(|sent| sent.at), leader, text));
    }
    if !missing.is_empty() {
        let verb = if missing.len() == 1 { "has" } else { "have" };
        let text = format!("{} {verb} not replayed slot {}", names.list(&missing), block.slot);
        steps.push(Step {
            tone: Tone::Waiting,
            nodes: missing,
            ..Step::new(Mechanism::Turbine, None, NodeId::ALL, text)
        });
    }
    steps
}

fn arrival(node: NodeId, delivery: &Delivery, copies: &Copies<'_>, names: Names<'_>) -> Step {
    let name = names.of(node);
    let sender = delivery
        .from
        .as_deref()
        .map_or("a peer", |from| names.of_identity(from));
    let text = match delivery.how {
        ArrivalPath::Turbine => format!("{name} received it: {}", path(node, copies, names).join(" → ")),
        ArrivalPath::Recovered => format!("{name} recovered it from {}", other_shreds(delivery, names)),
        ArrivalPath::Repair => format!("{name} repaired it from {sender}"),
        ArrivalPath::Synced => format!("{name} fetched it from {sender} while catching up"),
        _ => format!("{name} read it from its ledger after a restart"),
    };

    let mut counts = Vec::new();
    for (how, verb) in [
        (ArrivalPath::Recovered, "recovered"),
        (ArrivalPath::Repair, "repaired"),
        (ArrivalPath::Padding, "of padding filled in"),
    ] {
        counts.extend(delivery.set.get(&how).map(|count| format!("{count} {verb}")));
    }
    let mut step = Step::new(Mechanism::Turbine, delivery.at, node, text);
    if !counts.is_empty() {
        step.detail = format!("in this set: {}", counts.join(", "));
    }
    step
}

/// Follows the senders back from `node`, until one of them did not get the shred through the tree.
fn path<'a>(node: NodeId, copies: &Copies<'a>, names: Names<'a>) -> Vec<&'a str> {
    let mut path = vec![names.of(node)];
    let mut copy = copies.get(&node);
    while let Some(Delivery {
        how, from: Some(from), ..
    }) = copy.and_then(|copy| copy.turbine.as_ref())
        && *how == ArrivalPath::Turbine
        && path.len() <= copies.len()
    {
        path.insert(0, names.of_identity(from));
        copy = from
            .parse()
            .ok()
            .and_then(|identity| copies.get(&NodeId::of(&identity)));
    }
    path
}

fn other_shreds(delivery: &Delivery, names: Names<'_>) -> String {
    let mut senders: Vec<&str> = delivery
        .senders
        .keys()
        .map(|sender| names.of_identity(sender))
        .collect();
    senders.compact_sort();
    let senders = if matches!(senders.len(), 1 | 2) {
        senders.join(" and ")
    } else {
        format!("{} nodes", senders.len())
    };

    let count = delivery.senders.values().copied().map(u64::from).sum();
    // Empty shreds are known without being sent, and so count toward the 32 that recovery takes.
    let has_used_padding = count < SHREDS_PER_KIND as u64 && delivery.set.contains_key(&ArrivalPath::Padding);
    let padding = if has_used_padding {
        ", and the set's padding"
    } else {
        ""
    };
    format!("{} sent by {senders}{padding}", counted(count, "shred"))
}
