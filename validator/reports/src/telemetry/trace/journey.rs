//! Merges the nodes' reports about a transaction into one list of steps.

use super::{
    Fork, Names, Outcome, Step, Tone, block_steps, forward_steps,
    report::{BlockReport, Copies, Fate, MarkKind, NodeReport, executed_at, marks},
};
use crate::{
    queries::{Answer, Facts as _, Reply, queue::LeaderQueue, transaction::TransactionReport},
    telemetry::Member,
};
use serde::Serialize;
use std::collections::BTreeMap;
use sundog_types::compact::CompactSort;

/// How far a transaction has come. Greater is further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    Unknown,
    /// RPC refused it.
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
    pub(super) nodes: Vec<NodeReport>,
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
        let outcome = Outcome::of(&nodes);
        let landed = match outcome {
            Outcome::Landed(block) => Some(block),
            _ => None,
        };
        let mut steps = match outcome {
            Outcome::Purged => Vec::new(),
            _ => sections(&blocks, landed, &nodes, names),
        };
        let start = steps.iter().filter_map(|step| step.at).min().unwrap_or_default();
        steps.iter_mut().for_each(|step| step.ms = step.at.map(|at| at - start));

        let (status, summary) = summarize(outcome, &nodes);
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

fn summarize(outcome: Outcome<'_>, nodes: &[NodeReport]) -> (Status, String) {
    match outcome {
        Outcome::Landed(block) => summarize_block(block),
        Outcome::Purged => (
            Status::Unknown,
            "Its block has been purged, or undone by a network reset.".to_owned(),
        ),
        Outcome::Dropped((name, mark)) | Outcome::RolledBack(_, Some((name, mark))) => {
            (Status::Dropped, stopped(name, &mark.words))
        }
        // Without any step, no node is retrying it.
        Outcome::RolledBack(block, None) if marks(nodes).next().is_none() => {
            (Status::Dropped, format!("It was rolled back with slot {}.", block.slot))
        }
        Outcome::RolledBack(block, None) => (
            Status::Pending,
            format!("It was rolled back with slot {}, and has not landed again.", block.slot),
        ),
        Outcome::Rejected((name, rejection)) => (Status::Rejected, stopped(name, &rejection.words())),
        Outcome::Pending => (Status::Pending, where_it_waits(nodes)),
        Outcome::Unknown => (Status::Unknown, "No node has a record of it.".to_owned()),
    }
}

fn stopped(name: &str, why: &str) -> String {
    format!("It stopped at {name}, which {why}.")
}

fn summarize_block(block: &BlockReport) -> (Status, String) {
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

/// Where a pending transaction is.
pub(super) fn where_it_waits(nodes: &[NodeReport]) -> String {
    let newest = |kind| {
        marks(nodes)
            .filter(|(_, mark)| mark.kind == kind)
            .max_by_key(|(_, mark)| mark.at)
    };

    if let Some((report, mark)) = newest(MarkKind::Executed) {
        format!("{} {}, but that block is not complete.", report.name, mark.words)
    } else if let Some(why) = nodes.iter().find_map(|report| report.bundle.as_ref()?.why.as_ref()) {
        format!("Its bundle has not landed yet: {why}.")
    } else if let Some((name, mark)) = Outcome::latest_outbid(nodes) {
        format!("It waits for a later block, because {name} {}.", mark.words)
    } else if let Some(name) = forward_steps::cut_off(nodes) {
        stopped(name, "cannot reach a leader: none of its forwards has arrived")
    } else if let Some((name, queue)) = next_queue(nodes) {
        format!("It is queued at {name}, which {queue}.")
    } else if let Some((report, _)) = newest(MarkKind::Held) {
        format!("It is queued at {}, which has not put it in a block.", report.name)
    } else if let Some((report, _)) = newest(MarkKind::Forwarded) {
        stopped(&report.name, "forwarded it, but no leader has taken it")
    } else {
        let first = marks(nodes).min_by_key(|(_, mark)| mark.at);
        let name = first.map_or("a node", |(report, _)| &report.name);
        stopped(name, "has not forwarded it to any leader")
    }
}

/// Of the nodes that hold the transaction, the one that leads first.
fn next_queue(nodes: &[NodeReport]) -> Option<(&str, LeaderQueue)> {
    let holders = marks(nodes).filter(|(_, mark)| mark.kind == MarkKind::Held);
    let queues = holders.filter_map(|(report, _)| Some((report.name.as_str(), report.queue?)));
    queues.min_by_key(|(_, queue)| queue.leads_in_slots.unwrap_or(u64::MAX))
}
