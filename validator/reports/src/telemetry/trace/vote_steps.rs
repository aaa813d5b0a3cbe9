//! The votes on a transaction's block, and what they decided.

use crate::queries::votes::{Reached, SeenVote};
use sundog_types::compact::CompactSort;

use super::{
    Mechanism, Names, Step, Tone,
    report::{BlockReport, Copies, Fate, protocol},
};
use crate::queries::{
    NodeId,
    text::grouped,
    votes::{BlockVotes, Milestone, Route, VoteKind},
};
use std::collections::BTreeMap;

/// The nodes' records of the votes on one block.
pub(super) struct Election<'a> {
    block: &'a BlockReport,
    logs: Vec<(NodeId, &'a BlockVotes)>,
    names: Names<'a>,
}

impl<'a> Election<'a> {
    pub(super) fn new(block: &'a BlockReport, copies: &Copies<'a>, names: Names<'a>) -> Self {
        let logs = copies
            .iter()
            .filter_map(|(node, copy)| Some((*node, copy.consensus.as_ref()?)))
            .collect();
        Self { block, logs, names }
    }

    /// One step for each vote, with how it reached the other nodes.
    pub(super) fn votes(&self) -> Vec<Step> {
        let mut sightings = BTreeMap::<(VoteKind, NodeId), Vec<(NodeId, &SeenVote)>>::new();
        for (node, log) in &self.logs {
            for vote in &log.votes {
                sightings
                    .entry((vote.kind, vote.voter))
                    .or_default()
                    .push((*node, vote));
            }
        }
        let is_direct = sightings
            .values()
            .flatten()
            .any(|(_, vote)| vote.route == Route::Direct);
        let mechanism = if is_direct || self.block.has_certificates {
            Mechanism::Votes
        } else {
            Mechanism::Gossip
        };

        let mut steps = Vec::new();
        for mut seen in sightings.into_values() {
            seen.compact_sort_by_key(|(_, vote)| (vote.route != Route::Own, vote.at));
            let (node, first) = seen[0];
            let verb = match first.kind {
                VoteKind::Notarize => "to notarize",
                VoteKind::NotarizeFallback => "as a fallback to notarize",
                VoteKind::Skip => "to skip",
                VoteKind::Finalize => "to finalize",
                _ => "for",
            };
            let voter = self.names.of(first.voter);
            let text = format!(
                "{voter} ({}) voted {verb} slot {}",
                percent(first.stake_percent),
                first.slot
            );
            let nodes = seen.iter().map(|(node, _)| *node).collect();
            steps.push(Step {
                detail: self.arrivals(&seen),
                nodes,
                ..Step::new(mechanism, first.at, node, text)
            });
        }
        steps.compact_sort_by_key(|step| step.at);
        steps
    }

    fn arrivals(&self, seen: &[(NodeId, &SeenVote)]) -> String {
        let (_, first) = seen[0];
        let mut parts = Vec::new();
        for (route, how) in [
            (Route::Direct, "directly"),
            (Route::Gossip, "by gossip"),
            (Route::Block, "in a block"),
        ] {
            let arrived = seen
                .iter()
                .filter(|(_, vote)| vote.route == route && vote.slot == first.slot);
            let (nodes, times): (Vec<NodeId>, Vec<u64>) = arrived.map(|(node, vote)| (*node, vote.at)).unzip();
            let Some(last) = times.last() else { continue };

            // Only the voter knows when it voted.
            let delay =
                (first.route == Route::Own).then(|| format!(" (+{} ms)", grouped(last.saturating_sub(first.at))));
            parts.push(format!(
                "{} {how}{}",
                self.names.list(&nodes),
                delay.unwrap_or_default()
            ));
        }
        if parts.is_empty() {
            String::new()
        } else {
            format!("reached {}", parts.join(", "))
        }
    }

    /// What consensus has made of the block.
    pub(super) fn decisions(&self) -> Vec<Step> {
        let BlockReport {
            slot,
            fate,
            has_certificates,
            ..
        } = *self.block;
        let mechanism = protocol(self.block);
        let nodes: Vec<NodeId> = self.logs.iter().map(|(node, _)| *node).collect();
        let step = |at, tone, text| Step {
            tone,
            nodes: nodes.clone(),
            ..Step::new(mechanism, at, NodeId::ALL, text)
        };
        if fate == Fate::Abandoned {
            let at = self.logs.iter().filter_map(|(_, log)| log.overtaken_at).min();
            return vec![step(
                at,
                Tone::Bad,
                format!("another fork was confirmed, and slot {slot} abandoned"),
            )];
        }
        if self.logs.is_empty() {
            return vec![step(
                None,
                Tone::Plain,
                format!("no node still has a record of the votes on slot {slot}"),
            )];
        }

        let levels: &[&[Milestone]] = if has_certificates {
            &[
                &[Milestone::FastCertificate, Milestone::SlowCertificate],
                &[Milestone::Rooted],
            ]
        } else {
            &[&[Milestone::Confirmed], &[Milestone::Rooted], &[Milestone::Finalized]]
        };
        let mut steps: Vec<Step> = levels
            .iter()
            .filter_map(|level| self.first_to_reach(mechanism, level))
            .collect();
        if steps.is_empty() && fate == Fate::Open {
            let kind = if has_certificates {
                VoteKind::Notarize
            } else {
                VoteKind::Tower
            };
            let most = self
                .logs
                .iter()
                .map(|(_, log)| stake(&log.votes, kind))
                .fold(0.0, f64::max);
            steps.push(step(
                None,
                Tone::Waiting,
                format!("slot {slot} has votes from {} of the stake", percent(most)),
            ));
        }
        steps
    }

    fn first_to_reach(&self, mechanism: Mechanism, level: &[Milestone]) -> Option<Step> {
        let mut all: Vec<(NodeId, &BlockVotes, &Reached)> = Vec::new();
        for (node, log) in &self.logs {
            let reached = log.milestones.iter().find(|reached| level.contains(&reached.milestone));
            all.extend(reached.map(|reached| (*node, *log, reached)));
        }
        let &(node, log, reached) = all.iter().min_by_key(|(.., reached)| reached.at)?;

        let name = self.names.of(node);
        let votes = log.votes.get(..reached.votes).unwrap_or_default();
        let count = |kind, noun| format!("{name} had {noun} from {} of the stake", percent(stake(votes, kind)));
        let (state, mut detail) = match reached.milestone {
            Milestone::Confirmed => ("confirmed", count(VoteKind::Tower, "votes")),
            Milestone::Rooted => ("rooted", format!("first by {name}")),
            Milestone::Finalized => ("finalized", "over 2/3 of the stake has rooted it".to_owned()),
            _ if reached.slot != self.block.slot.get() => ("finalized", format!("first by {name}")),
            Milestone::FastCertificate => ("finalized in one round", count(VoteKind::Notarize, "notarize votes")),
            _ => ("finalized in two rounds", count(VoteKind::Finalize, "finalize votes")),
        };
        if reached.slot != self.block.slot.get() {
            detail += &format!(", through the later slot {}", reached.slot);
        }

        let (tone, suffix) = if self.block.error.is_some() {
            (Tone::Bad, ", and so is the failure")
        } else {
            (Tone::Good, "")
        };
        let text = format!("slot {} is {state}{suffix}", self.block.slot);
        let nodes = all.iter().map(|(node, ..)| *node).collect();
        Some(Step {
            detail,
            tone,
            nodes,
            ..Step::new(mechanism, reached.at, node, text)
        })
    }
}

fn stake(votes: &[SeenVote], kind: VoteKind) -> f64 {
    votes
        .iter()
        .filter(|vote| vote.kind == kind)
        .fold(0.0, |sum, vote| sum + vote.stake_percent)
}

fn percent(share: f64) -> String {
    format!("{}%", (share * 10.0).round() / 10.0)
}
