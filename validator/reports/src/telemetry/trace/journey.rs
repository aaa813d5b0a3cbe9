//! Merges the nodes' reports about a transaction into one list of steps.

use super::{
    Fork, Names, Step, Tone, block_steps, forward_steps,
    report::{BlockReport, Copies, Fate, MarkKind, NodeReport, executed_at, marks},
};
use crate::{
    queries::{Answer, Facts as _, NodeId, Reply, queue::LeaderQueue, transaction::TransactionReport},
    telemetry::Member,
};
use serde::Serialize;
use serde_json::json;
use std::{cmp::Reverse, collections::BTreeMap};
use sundog_types::compact::CompactSort;

/// How far a transaction has come. Greater is further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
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
    #[serde(serialize_with = "super::report::serialize_paths")]
    nodes: Vec<NodeReport>,
}

impl Journey {
    /// Merges the answers to [`crate::queries::Question::Transaction`]. A member whose answer does not parse is
    /// listed as silent.
    #[must_use]
    pub fn new(answers: &[Answer], members: &[Member]) -> Self {
        let mut replies = Vec::new();
        for Answer { node, facts } in answers {
            replies.extend(TransactionReport::from_json(facts).map(|facts| Reply {
                node: *node,
                name: String::new(),
                facts,
            }));
        }
        Self::of(replies, members)
    }

    /// Merges the nodes' reports.
    #[must_use]
    pub fn of(mut nodes: Vec<Reply<TransactionReport>>, members: &[Member]) -> Self {
        let names = Names(members);
        for report in &mut nodes {
            report.name = names.of(report.node).to_owned();
        }

        let blocks = blocks(&nodes);
        let candidates = blocks
            .iter()
            .map(|(block, _)| *block)
            .filter(|block| block.fate != Fate::Abandoned);
        let landed = candidates.max_by_key(|block| block.fate);
        let is_purged = landed.is_none() && nodes.iter().any(|report| report.is_purged);
        let mut steps = if is_purged {
            Vec::new()
        } else {
            sections(&blocks, landed, &nodes, names)
        };
        let start = steps.iter().filter_map(|step| step.at).min().unwrap_or_default();
        steps.iter_mut().for_each(|step| step.ms = step.at.map(|at| at - start));

        let (status, summary) = match landed {
            Some(block) => outcome(block),
            None if is_purged => (
                Status::Unknown,
                "Its block has been purged, or undone by a network reset.".to_owned(),
            ),
            None => where_it_stopped(&nodes),
        };
        let silent = members
            .iter()
            .filter(|member| nodes.iter().all(|report| report.node != member.id));
        let silent = silent.map(|member| member.name.clone()).collect();
        Self {
            status,
            summary,
            slot: landed.map(|block| block.slot.get()),
            steps,
            silent,
            nodes,
        }
    }

    /// The steps under their headings, as the dashboard reads them.
    #[must_use]
    pub fn for_dashboard(&self) -> Vec<Answer> {
        let sections = self.steps.chunk_by(|one, next| one.heading() == next.heading());
        let facts = sections
            .map(|steps| json!({"heading": steps[0].heading(), "fork": steps[0].fork, "steps": steps}))
            .collect();
        vec![Answer {
            node: NodeId::ALL,
            facts,
        }]
    }
}

/// Each block that holds the transaction, as the best-informed node and all others report it. The oldest is first.
fn blocks(nodes: &[NodeReport]) -> Vec<(&BlockReport, Copies<'_>)> {
    let mut by_slot = BTreeMap::<_, (&BlockReport, Copies<'_>)>::new();
    for report in nodes {
        for block in &report.blocks {
            let (best, copies) = by_slot.entry(block.slot).or_insert((block, Copies::new()));
            copies.insert(report.node, block);
            if (block.fate, block.poh.is_some()) > (best.fate, best.poh.is_some()) {
                *best = block;
            }
        }
    }
    by_slot.into_values().collect()
}

/// All steps. One block is told by mechanism. Several forks are told one by one, each with the retries that led to it.
fn sections(
    blocks: &[(&BlockReport, Copies<'_>)],
    landed: Option<&BlockReport>,
    nodes: &[NodeReport],
    names: Names<'_>,
) -> Vec<Step> {
    let end = landed
        .and_then(|block| executed_at(nodes, block.slot))
        .unwrap_or(u64::MAX);
    let mut forwards = forward_steps::steps(nodes, end, names);
    let winner = landed
        .filter(|block| block.fate >= Fate::Confirmed)
        .map(|block| block.slot);
    if let ([(block, copies)], Some(_)) = (blocks, landed) {
        return [forwards, block_steps::steps(block, copies, winner, nodes, names)].concat();
    }

    let mut steps = Vec::new();
    for (index, (block, copies)) in blocks.iter().enumerate() {
        let executed = executed_at(nodes, block.slot).unwrap_or(u64::MAX);
        let count = forwards
            .iter()
            .take_while(|step| step.at.unwrap_or(u64::MAX) <= executed)
            .count();
        let mut section: Vec<Step> = forwards.drain(..count).collect();
        if index == 0 {
            steps.append(&mut section);
        }

        section.extend(block_steps::steps(block, copies, winner, nodes, names));
        let fork = Some(Fork {
            slot: block.slot.get(),
            outcome: block_steps::fork_outcome(block, winner),
        });
        steps.extend(in_time_order(section).map(|step| Step { fork, ..step }));
    }
    steps.append(&mut forwards);
    steps
}

/// A step without a time stays behind those before it, and one that is still awaited comes last.
fn in_time_order(steps: Vec<Step>) -> impl Iterator<Item = Step> {
    let mut latest = 0;
    let mut timed = Vec::new();
    for step in steps {
        latest = latest.max(step.at.unwrap_or(0));
        timed.push((
            step.at
                .unwrap_or(if step.tone == Tone::Waiting { u64::MAX } else { latest }),
            step,
        ));
    }
    timed.compact_sort_by_key(|(at, _)| *at);
    timed.into_iter().map(|(_, step)| step)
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
    let newest = |kind| {
        marks(nodes)
            .filter(|(_, mark)| mark.kind == kind)
            .max_by_key(|(_, mark)| mark.at)
    };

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

    if let Some(slot) = nodes
        .iter()
        .flat_map(|report| &report.blocks)
        .map(|block| block.slot)
        .max()
    {
        (
            Status::Pending,
            format!("It was rolled back with slot {slot}, and has not landed again."),
        )
    } else if let Some((report, mark)) = newest(MarkKind::Executed) {
        (
            Status::Pending,
            format!("{} {}, but that block is not complete.", report.name, mark.words),
        )
    } else if let Some(why) = nodes.iter().find_map(|report| report.bundle.as_ref()?.why.as_ref()) {
        (Status::Pending, format!("Its bundle has not landed yet: {why}."))
    } else if let Some((name, queue)) = next_queue(nodes) {
        (Status::Pending, format!("It is queued at {name}, which {queue}."))
    } else if let Some((report, _)) = newest(MarkKind::Held) {
        (
            Status::Pending,
            format!("It is queued at {}, which has not put it in a block.", report.name),
        )
    } else if let Some((report, _)) = newest(MarkKind::Forwarded) {
        stopped(Status::Pending, report, "forwarded it, but no leader has taken it")
    } else {
        stopped(Status::Pending, first, "has not forwarded it to any leader")
    }
}

/// Of the nodes that hold the transaction, the one that leads first.
fn next_queue(nodes: &[NodeReport]) -> Option<(&str, LeaderQueue)> {
    let holders = marks(nodes).filter(|(_, mark)| mark.kind == MarkKind::Held);
    let queues = holders.filter_map(|(report, _)| Some((report.name.as_str(), report.queue?)));
    queues.min_by_key(|(_, queue)| queue.leads_in_slots.unwrap_or(u64::MAX))
}
