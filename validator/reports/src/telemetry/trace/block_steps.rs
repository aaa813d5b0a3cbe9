//! What happened to one block that holds a transaction.

use super::{
    ForkOutcome, Names, Step, Tone, counted,
    report::{BlockReport, Copies, Fate, NodeReport, executed_at, ordering, protocol},
    shred_steps,
    vote_steps::Election,
};
use crate::queries::{NodeId, text::grouped};
use sundog_types::RpcSlot;

/// The block's steps, by mechanism. `winner` is the confirmed slot that holds the transaction, if there is one.
pub(super) fn steps(
    block: &BlockReport,
    copies: &Copies<'_>,
    winner: Option<RpcSlot>,
    nodes: &[NodeReport],
    names: Names<'_>,
) -> Vec<Step> {
    let has_lost = winner.is_some_and(|slot| slot != block.slot);
    if has_lost && block.fate != Fate::Abandoned {
        return vec![stray_step(block, copies, nodes, names)];
    }

    let election = Election::new(block, copies, names);
    let mut steps = entry_steps(block, copies, nodes, names);
    steps.extend(rejection_step(block, nodes, names));
    // The shreds and votes of a fork that lost would push those of the winner off the screen.
    if !has_lost {
        steps.extend(shred_steps::steps(block, copies, nodes, names));
        steps.extend(election.votes());
    }
    steps.extend(election.decisions());
    steps
}

pub(super) fn fork_outcome(block: &BlockReport, winner: Option<RpcSlot>) -> ForkOutcome {
    match winner {
        Some(slot) if slot == block.slot => ForkOutcome::Won,
        None if block.fate == Fate::Open => ForkOutcome::Open,
        _ => ForkOutcome::Lost,
    }
}

fn rejection_step(block: &BlockReport, nodes: &[NodeReport], names: Names<'_>) -> Option<Step> {
    let rejecting = nodes.iter().filter(|report| report.dead_slots.contains(&block.slot));
    let nodes: Vec<NodeId> = rejecting.map(|report| report.node).collect();
    let text = format!("{} rejected slot {} as invalid", names.list(&nodes), block.slot);
    let step = Step::new(ordering(block), None, *nodes.first()?, text);
    Some(Step {
        tone: Tone::Bad,
        nodes,
        ..step
    })
}

fn entry_steps(block: &BlockReport, copies: &Copies<'_>, nodes: &[NodeReport], names: Names<'_>) -> Vec<Step> {
    let mechanism = ordering(block);
    let step = |at, text| Step {
        nodes: copies.keys().copied().collect(),
        ..Step::new(mechanism, at, NodeId::ALL, text)
    };
    let leader = block.leader.map_or("its leader", |leader| names.of(leader));
    let mut executed = step(
        executed_at(nodes, block.slot),
        format!("{leader} executed it in slot {}", block.slot),
    );
    if block.error.is_some() {
        executed.text += ", where it failed";
        executed.tone = Tone::Bad;
    }
    let Some(poh) = &block.poh else { return vec![executed] };

    let entry = &poh.entry;
    executed.detail = format!("entry {}", entry.index);
    if !block.has_certificates {
        let [count, total] = [entry.hash_count, poh.block_hashes].map(grouped);
        let tick = entry.tick.saturating_add(1);
        executed.detail += &format!(", tick {tick} of {}, hash {count} of {total}", poh.block_ticks);
    }
    let hashes = counted(entry.num_hashes, "hash");
    let mixed = counted(entry.transactions.saturating_add(entry.votes), "transaction");
    let link = format!(
        "{:.8}… → {hashes}, mixing in {mixed} → {:.8}…",
        poh.previous_hash, entry.hash
    );
    vec![executed, step(None, link)]
}

/// A leader that lacked the confirmed block executed the transaction too.
fn stray_step(block: &BlockReport, copies: &Copies<'_>, nodes: &[NodeReport], names: Names<'_>) -> Step {
    let leader = block.leader.map_or("another leader", |leader| names.of(leader));
    let text = format!("{leader} also put it in slot {}, on a fork that lost", block.slot);
    let step = Step::new(protocol(block), executed_at(nodes, block.slot), NodeId::ALL, text);
    Step {
        nodes: copies.keys().copied().collect(),
        ..step
    }
}
