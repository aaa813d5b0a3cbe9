//! Collects what is wrong with a cluster.

use super::{Finding, Progress};
use crate::telemetry::{Cause, FOR_ANOTHER_NODE, Glance, Hold, SKIP_WINDOW_SLOTS};
use std::collections::BTreeMap;
use sundog_types::{ConsensusKind, compact::CompactSort};

/// The most findings of a diagnosis: two for each node of the largest localnet. Symptoms are dropped first.
pub(super) const FINDINGS_MAX: usize = 128;
/// The most nodes that one finding names.
const NAMED_MAX: usize = 4;
/// A validator known only by its votes is delinquent at this distance, as in Agave's `getVoteAccounts`.
const DELINQUENT_SLOTS: u64 = 128;

impl Glance {
    pub(super) fn nodes(&self) -> std::ops::Range<usize> {
        0..self.about.members.len()
    }

    /// Tower BFT is assumed until a vote shows the protocol.
    fn consensus(&self) -> ConsensusKind {
        self.protocol.unwrap_or_default()
    }

    fn stake(&self, nodes: impl IntoIterator<Item = usize>) -> u128 {
        nodes
            .into_iter()
            .map(|node| u128::from(self.about.members[node].stake))
            .sum()
    }

    fn percent(&self, stake: u128) -> u128 {
        stake * 100 / self.stake(self.nodes()).max(1)
    }

    fn trouble(&self, node: usize) -> Option<&str> {
        self.row(node).state.as_ref()?.trouble.as_deref()
    }

    pub(super) fn responds(&self, node: usize) -> bool {
        self.runs(node) && self.trouble(node) != Some("silent")
    }

    /// The most running stake on one side of the partition.
    fn connected_stake(&self) -> u128 {
        let mut groups = BTreeMap::<_, u128>::new();
        for node in self.nodes().filter(|node| self.runs(*node)) {
            *groups.entry(self.network.groups.get(node)).or_default() += self.stake([node]);
        }
        groups.into_values().max().unwrap_or_default()
    }

    /// Whether a halt is certain, so that there is no need to wait for it to show.
    pub(super) fn cannot_confirm(&self) -> bool {
        let total = self.stake(self.nodes());
        total > 0 && !self.consensus().quorum().is_met(self.connected_stake(), total)
    }

    pub(super) fn findings(&self, progress: &Progress, is_halted: bool) -> Vec<Finding> {
        let general = |cause, text| Finding {
            cause,
            node: None,
            text,
        };
        let mut found = Vec::from_iter(self.offline(progress));
        if let Some(groups) = self.network.partition() {
            let percent = self.percent(self.connected_stake());
            found.push(general(
                Cause::Partition,
                format!("{groups}, with at most {percent} % of the stake on one side"),
            ));
        }
        for link in &self.network.links {
            let cause = if link.blocked {
                Cause::Partition
            } else {
                Cause::InjectedFault
            };
            found.push(general(
                cause,
                format!("link from node-{} to node-{}: {}", link.from, link.to, link.fault),
            ));
        }
        found.extend(
            self.network
                .faults
                .iter()
                .map(|fault| general(Cause::InjectedFault, fault.clone())),
        );
        for node in self.nodes().filter(|node| self.responds(*node)) {
            let name = &self.about.members[node].name;
            let finding = |Hold { cause, text, .. }| Finding {
                cause,
                node: Some(node),
                text: format!("{name} {text}"),
            };
            found.extend(self.problems(node, is_halted).into_iter().map(finding));
        }

        // Every node sees the same skipped slots, and they are no news during or just after a fault.
        let skips = found
            .iter()
            .find(|finding| finding.cause == Cause::SkippedSlots)
            .cloned();
        found.retain(|finding| finding.cause != Cause::SkippedSlots);
        let is_explained = found.iter().any(|finding| finding.cause <= Cause::InjectedFault);
        found.extend(skips.filter(|_| !is_explained && !is_halted && progress.calm_slots >= SKIP_WINDOW_SLOTS));

        // Nodes wait for each other, so one reason is enough. It comes from a node that is slow itself, if any says so.
        let slow = found.iter().filter(|finding| finding.cause == Cause::SlowSlots);
        let slow = slow
            .min_by_key(|finding| finding.text.contains(FOR_ANOTHER_NODE))
            .cloned();
        found.retain(|finding| finding.cause != Cause::SlowSlots);
        found.extend(slow);

        if self.progress.is_empty() {
            found.push(general(Cause::Starting, "no node has reported yet".to_owned()));
        } else if is_halted && found.iter().all(|finding| finding.cause == Cause::SlowSlots) {
            let needed = self.consensus().quorum();
            found.push(general(
                Cause::NoProgress,
                format!("no block gets votes from {needed} of the stake"),
            ));
        } else if !is_halted && !progress.finalizes() {
            let slot = self.numbering.number(progress.finalized);
            found.push(general(
                Cause::NoProgress,
                format!("nothing was finalized after slot {slot}"),
            ));
        }
        // A cluster that keeps up is healthy, however busy its machine is.
        if let Some(text) = self.overload.clone().filter(|_| !found.is_empty()) {
            found.push(general(Cause::OverloadedMachine, text));
        }
        found.compact_sort_by_key(|finding| finding.cause);
        found.truncate(FINDINGS_MAX);
        found
    }

    fn offline(&self, progress: &Progress) -> Option<Finding> {
        let absence = |node: usize| {
            let row = self.row(node);
            let last_vote = row.vote.as_ref().map_or(0, |vote| vote.block.0);
            let is_delinquent = self.stake([node]) > 0 && progress.clock.saturating_sub(last_vote) > DELINQUENT_SLOTS;
            match row.state {
                _ if self.network.down.contains(&node) => Some((node, "is down")),
                _ if self.network.paused.contains(&node) => Some((node, "is paused")),
                Some(_) if !self.responds(node) => Some((node, "is not responding")),
                None if is_delinquent => Some((node, "is delinquent")),
                _ => None,
            }
        };
        let absent: Vec<(usize, &str)> = self.nodes().filter_map(absence).collect();
        let named = absent
            .iter()
            .take(NAMED_MAX)
            .map(|(node, how)| format!("{} {how}", self.about.members[*node].name));
        let more = (absent.len() > NAMED_MAX).then(|| format!("and {} more", absent.len() - NAMED_MAX));
        let list = named.chain(more).reduce(|list, next| format!("{list}, {next}"))?;
        let stake = self.stake(absent.iter().map(|(node, _)| *node));
        let cause = if stake > 0 {
            Cause::StakeOffline
        } else {
            Cause::NodeOffline
        };
        Some(Finding {
            cause,
            node: None,
            text: format!("{list} ({} % of the stake)", self.percent(stake)),
        })
    }

    /// An Alpenglow node cannot tell stake that is offline from stake that is out of reach. If every validator responds, the
    /// stake is offline only if it stays silent long after all faults have ended.
    fn is_silence_a_symptom(&self) -> bool {
        let all_respond = self
            .nodes()
            .all(|node| self.responds(node) && self.row(node).state.is_some());
        self.consensus().sends_votes_directly() && all_respond && (self.has_faults() || !self.is_idle())
    }

    fn problems(&self, node: usize, is_halted: bool) -> Vec<Hold> {
        let mut holds: Vec<Hold> = self
            .row(node)
            .state
            .iter()
            .flat_map(|state| state.holds.clone())
            .collect();
        if self.is_silence_a_symptom() {
            for hold in holds.iter_mut().filter(|hold| hold.cause == Cause::StakeOffline) {
                hold.cause = Cause::NoProgress;
            }
        }
        let (cause, text) = match self.trouble(node) {
            Some("stranded") => (Cause::Stranded, "needs blocks that no peer still has"),
            Some("catching up") => (Cause::Behind, "is catching up"),
            // In a halt, votes run ahead of confirmations, so every node looks behind.
            Some("behind" | "unhealthy") if !is_halted => (Cause::Behind, "is behind the cluster's votes"),
            Some("starting") if !is_halted => (Cause::Starting, "has not seen a confirmed block yet"),
            _ => return holds,
        };
        if holds.iter().all(|hold| hold.cause != cause) {
            holds.push(Hold::new(cause, text.to_owned()));
        }
        holds
    }
}
