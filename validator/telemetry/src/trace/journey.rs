//! Merges the nodes' reports about a transaction into one list of steps.

use super::{
    Mechanism, Names, Step, Tone, counted, grouped,
    report::{BlockReport, Copies, Fate, Mark, MarkKind, NodeReport},
    shred_steps,
    vote_steps::Election,
};
use crate::{Answer, Member, Who};
use serde::{Deserialize as _, Serialize};
use serde_json::json;
use std::{cmp::Reverse, collections::BTreeMap};

/// A forward that arrives after this long, perhaps as a retry, gets a step of its own.
const LATE_MS: u64 = 2_000;

/// How far a transaction has come. Greater is further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Status {
    Unknown,
    /// Preflight refused it.
    Rejected,
    /// A node discarded it. A retry may still land it.
    Dropped,
    Pending,
    Processed,
    Confirmed,
    Finalized,
}

/// What all nodes recorded about a transaction.
#[derive(Debug, Serialize)]
pub struct Journey {
    pub status: Status,
    /// The outcome, or where the transaction stopped.
    pub summary: String,
    pub slot: Option<u64>,
    /// Gulf Stream's steps, and then those of each block that holds the transaction.
    pub steps: Vec<Step>,
    /// The members that gave no report.
    pub silent: Vec<String>,
    nodes: Vec<NodeReport>,
}

impl Journey {
    /// Merges the answers to [`crate::Question::Transaction`].
    #[must_use]
    pub fn new(answers: &[Answer], members: &[Member]) -> Self {
        let names = Names(members);
        let mut nodes = Vec::new();
        for Answer { node, facts } in answers {
            if let Ok(report) = NodeReport::deserialize(facts) {
                nodes.push(NodeReport { node: *node, name: names.of(*node).to_owned(), ..report });
            }
        }

        let blocks = blocks(&nodes);
        let landed = blocks.last().map(|(block, _)| *block).filter(|block| block.fate != Fate::Abandoned);
        let mut steps = forwarding_steps(&nodes, landed, names);
        let is_decided = landed.is_some_and(|block| block.fate >= Fate::Confirmed);
        let mut strays = Vec::new();
        for (block, copies) in &blocks {
            if is_decided && Some(block.slot) > landed.map(|block| block.slot) {
                strays.push(stray_step(block, copies, &nodes, names));
                continue;
            }
            steps.extend(entry_steps(block, copies, &nodes, names));
            let election = Election::new(block, copies, names);
            // The shreds and votes of a fork that lost would push those of the winner off the screen.
            if !is_decided || block.fate >= Fate::Confirmed {
                steps.extend(shred_steps::steps(block, copies, &nodes, names));
                steps.extend(election.votes());
            }
            steps.extend(election.decisions());
        }
        steps.append(&mut strays);
        let start = steps.iter().filter_map(|step| step.at).min().unwrap_or_default();
        steps.iter_mut().for_each(|step| step.ms = step.at.map(|at| at - start));

        let (status, summary) = landed.map_or_else(|| where_it_stopped(&nodes), outcome);
        let silent = members.iter().filter(|member| nodes.iter().all(|report| report.node != member.id));
        let silent = silent.map(|member| member.name.clone()).collect();
        Self { status, summary, slot: landed.map(|block| block.slot), steps, silent, nodes }
    }

    /// The steps under their headings, as the dashboard reads them.
    #[must_use]
    pub fn for_dashboard(&self) -> Vec<Answer> {
        let sections = self.steps.chunk_by(|one, next| one.mechanism == next.mechanism);
        let facts = sections.map(|steps| json!({"heading": steps[0].mechanism.heading(), "steps": steps})).collect();
        vec![Answer { node: Who::ALL, facts }]
    }
}

/// Each block that holds the transaction, as the best-informed node and all others report it. The best block is last.
fn blocks(nodes: &[NodeReport]) -> Vec<(&BlockReport, Copies<'_>)> {
    let mut by_slot = BTreeMap::<u64, (&BlockReport, Copies<'_>)>::new();
    for report in nodes {
        for block in &report.blocks {
            let (best, copies) = by_slot.entry(block.slot).or_insert((block, Copies::new()));
            copies.insert(report.node, block);
            if (block.fate, block.poh.is_some()) > (best.fate, best.poh.is_some()) {
                *best = block;
            }
        }
    }
    let mut blocks: Vec<_> = by_slot.into_values().collect();
    blocks.sort_by_key(|(block, _)| (block.fate != Fate::Abandoned, block.fate));
    blocks
}

fn marks(nodes: &[NodeReport]) -> impl Iterator<Item = (&NodeReport, &Mark)> {
    nodes.iter().flat_map(|report| report.steps.iter().map(move |mark| (report, mark)))
}

fn find_mark(nodes: &[NodeReport], node: Who, kind: MarkKind, peer: Who) -> Option<&Mark> {
    let report = nodes.iter().find(|report| report.node == node)?;
    report.steps.iter().find(|mark| mark.kind == kind && mark.peer == Some(peer))
}

fn executed_at(nodes: &[NodeReport], slot: u64) -> Option<u64> {
    marks(nodes).find(|(_, mark)| mark.kind == MarkKind::Executed && mark.slot == Some(slot)).map(|(_, mark)| mark.at)
}

fn forwarding_steps(nodes: &[NodeReport], landed: Option<&BlockReport>, names: Names<'_>) -> Vec<Step> {
    // While it is in a block, what becomes of its other copies does not matter.
    let end = landed.and_then(|block| executed_at(nodes, block.slot));
    let mut shown = Vec::from_iter(marks(nodes).filter(|(_, mark)| end.is_none_or(|end| mark.at <= end)));
    shown.sort_by_key(|(_, mark)| (mark.at, mark.slot));

    let mut steps = Vec::new();
    let mut best_blame = 0;
    for (report, mark) in shown {
        best_blame = best_blame.max(mark.blame);
        let peer = mark.peer.map(|peer| format!(" {}", names.of(peer))).unwrap_or_default();
        let text = format!("{} {}{peer}", report.name, mark.words);
        let mut step = Step::new(Mechanism::GulfStream, mark.at, report.node, text);
        let forward = |from| find_mark(nodes, from, MarkKind::Forwarded, report.node);

        match (mark.kind, mark.peer) {
            (MarkKind::Duplicate, _) => continue,
            // These are part of the entry's step, and of the forward's.
            (MarkKind::Executed, _) if report.blocks.iter().any(|block| Some(block.slot) == mark.slot) => continue,
            (MarkKind::Received, Some(from))
                if forward(from).is_some_and(|sent| mark.at.abs_diff(sent.at) < LATE_MS) =>
            {
                continue;
            }
            (MarkKind::Held, _) if nodes.iter().any(|other| forward(other.node).is_some()) => continue,
            (MarkKind::Forwarded, Some(leader)) => {
                step.text.extend(mark.slot.map(|slot| format!(" for slot {slot}")));
                if let Some(arrival) = find_mark(nodes, leader, MarkKind::Received, report.node) {
                    step.detail = format!("arrived (+{} ms)", grouped(arrival.at.saturating_sub(mark.at)));
                    step.nodes.push(leader);
                } else if nodes.iter().any(|other| other.node == leader) {
                    (step.detail, step.tone) = ("has not arrived".to_owned(), Tone::Waiting);
                }
            }
            // That a doomed transaction also expired would only distract from the cause.
            _ if (1..best_blame).contains(&mark.blame) => continue,
            _ if mark.blame > 0 => step.tone = Tone::Bad,
            _ => {}
        }
        steps.push(step);
    }

    for report in nodes {
        let Some(rejection) = &report.rejection else { continue };
        let text = format!("{} rejected it in preflight", report.name);
        steps.push(Step { tone: Tone::Bad, ..Step::new(Mechanism::GulfStream, rejection.at, report.node, text) });
    }
    steps.sort_by_key(|step| (step.at, step.tone == Tone::Bad));
    steps
}

fn entry_steps(block: &BlockReport, copies: &Copies<'_>, nodes: &[NodeReport], names: Names<'_>) -> Vec<Step> {
    let mechanism = if block.has_certificates { Mechanism::Entries } else { Mechanism::Poh };
    let step = |at, text| Step { nodes: copies.keys().copied().collect(), ..Step::new(mechanism, at, Who::ALL, text) };
    let leader = block.leader.map_or("its leader", |leader| names.of(leader));
    let mut executed = step(executed_at(nodes, block.slot), format!("{leader} executed it in slot {}", block.slot));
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
    let link = format!("{:.8}… → {hashes}, mixing in {mixed} → {:.8}…", poh.previous_hash, entry.hash);
    vec![executed, step(None, link)]
}

/// A later leader, which lacked the confirmed block, executed the transaction too.
fn stray_step(block: &BlockReport, copies: &Copies<'_>, nodes: &[NodeReport], names: Names<'_>) -> Step {
    let leader = block.leader.map_or("another leader", |leader| names.of(leader));
    let text = format!("{leader} also put it in slot {}, on a fork that lost", block.slot);
    let step = Step::new(block.protocol(), executed_at(nodes, block.slot), Who::ALL, text);
    Step { nodes: copies.keys().copied().collect(), ..step }
}

fn outcome(block: &BlockReport) -> (Status, String) {
    let (status, state) = match block.fate {
        Fate::Finalized => (Status::Finalized, "finalized"),
        Fate::Confirmed => (Status::Confirmed, "confirmed"),
        Fate::Open | Fate::Abandoned => (Status::Processed, "not confirmed"),
    };
    let summary = match &block.error {
        None => format!("It succeeded in slot {}, which is {state}.", block.slot),
        Some(_) => format!("It failed in slot {}, which is {state}.", block.slot),
    };
    (status, summary)
}

fn where_it_stopped(nodes: &[NodeReport]) -> (Status, String) {
    let stopped =
        |status, report: &NodeReport, why: &str| (status, format!("It stopped at {}, which {why}.", report.name));
    let newest = |kind| marks(nodes).filter(|(_, mark)| mark.kind == kind).max_by_key(|(_, mark)| mark.at);

    // Among equally good reasons, the later ones come from retries.
    let cause = marks(nodes).max_by_key(|(_, mark)| (mark.blame, Reverse(mark.at)));
    let Some((first, cause)) = cause else {
        if let Some(report) = nodes.iter().find(|report| report.rejection.is_some()) {
            return stopped(Status::Rejected, report, "rejected it in preflight");
        }
        return match nodes.iter().flat_map(|report| &report.blocks).next() {
            Some(block) => (Status::Dropped, format!("It was rolled back with slot {}.", block.slot)),
            None => (Status::Unknown, "No node has a record of it.".to_owned()),
        };
    };
    if cause.blame > 0 {
        return stopped(Status::Dropped, first, &cause.words);
    }

    if let Some(slot) = nodes.iter().flat_map(|report| &report.blocks).map(|block| block.slot).max() {
        (Status::Pending, format!("It was rolled back with slot {slot}, and has not landed again."))
    } else if let Some((report, mark)) = newest(MarkKind::Executed) {
        (Status::Pending, format!("{} {}, but that block is not complete.", report.name, mark.words))
    } else if let Some((report, _)) = newest(MarkKind::Held) {
        (Status::Pending, format!("It is queued at {}, which has not put it in a block.", report.name))
    } else if let Some((report, _)) = newest(MarkKind::Forwarded) {
        stopped(Status::Pending, report, "forwarded it, but no leader has taken it")
    } else {
        stopped(Status::Pending, first, "has not forwarded it to any leader")
    }
}
