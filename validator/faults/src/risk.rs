//! Predicts the harm that a fault command can do to a cluster, so that the user can be warned.
//!
//! Each check applies the command to a copy of the faults in force, and weighs the affected nodes by their stake. A
//! command that the network would refuse carries no risk.

use crate::{Act, Fault, FaultCommand, File, Flaw, Network, NodeFault, Withheld};
use std::collections::BTreeMap;
use sundog_types::ConsensusKind;

/// One of two duplicate blocks is duplicate-confirmed once more than this share of the stake has voted for it.
const DUPLICATE_CONFIRMED_PERCENT: u128 = 52;

impl Network {
    /// Under Alpenglow, a warning if `verb` gives Byzantine validators a fifth of the stake or more.
    #[must_use]
    pub fn byzantine_risk(&self, verb: &FaultCommand, stakes: &[u64]) -> Option<String> {
        let FaultCommand::Fault(new) = verb else { return None };
        if !is_byzantine(&new.fault) {
            return None;
        }
        let after = self.with_applied(verb, stakes.len())?;

        // A Byzantine validator counts whether or not it is running.
        let cluster = Cluster::new(stakes.iter().map(|stake| (*stake, true)));
        let byzantine_stake = cluster.stake_where(|node| after.has_fault_where(node.index, is_byzantine));
        let limit = ConsensusKind::Alpenglow.byzantine_limit();
        if !limit.is_met(byzantine_stake, cluster.total_stake) {
            return None;
        }

        let percent = byzantine_stake * 100 / cluster.total_stake.max(1);
        Some(format!(
            "`{verb}` makes {percent} % of the stake Byzantine, and Alpenglow's guarantees hold only below {limit}"
        ))
    }

    /// Whether `verb` leaves no connected supermajority of voters. `stakes` is as for [`Self::halt_risk`].
    #[must_use]
    pub fn stops_rooting(&self, verb: &FaultCommand, stakes: &[(u64, bool)]) -> bool {
        if !verb.lasts() {
            return false;
        }
        let Some(after) = self.with_applied(verb, stakes.len()) else {
            return false;
        };

        let cluster = Cluster::new(stakes.iter().copied());
        let mut voting_stake_by_group = BTreeMap::<_, u128>::new();
        for node in &cluster.nodes {
            // Every action that lasts takes its target down: it kills, stops or pauses the node, or cuts its power.
            let is_taken_down = matches!(verb, FaultCommand::Act(target, _) if *target == node.index);
            let is_up = node.is_running && !is_taken_down && !after.has(node.index, Fault::FullDisk);
            let withholds_votes = after.has(node.index, Fault::Withhold { what: Withheld::Votes });
            if is_up && !withholds_votes {
                *voting_stake_by_group.entry(after.group_of(node.index)).or_default() += node.stake;
            }
        }

        let quorum = ConsensusKind::Tower.quorum();
        !voting_stake_by_group
            .values()
            .any(|stake| quorum.is_met(*stake, cluster.total_stake))
    }

    /// A warning if `verb`, on top of these faults, can halt a cluster with these stakes beyond what `heal` repairs.
    /// `stakes` pairs each node's stake with whether the node is running.
    #[must_use]
    pub fn halt_risk(&self, verb: &FaultCommand, stakes: &[(u64, bool)]) -> Option<String> {
        let after = self.with_applied(verb, stakes.len())?;
        let cluster = Cluster::new(stakes.iter().copied());

        let reason = match verb {
            FaultCommand::Fault(NodeFault {
                node: leader,
                fault: Fault::Equivocate { to },
            }) => cluster.equivocation_risk(*leader, to),
            FaultCommand::Fault(new) if votes_for_rejected_banks(&new.fault) => cluster.rejected_bank_risk(&after),
            FaultCommand::Act(
                node,
                Act::Lose {
                    what: File::Tower | File::Votes,
                },
            ) => cluster.lost_tower_risk(*node),
            _ => None,
        };
        reason.map(|reason| format!("`{verb}` can halt the cluster permanently: {reason}"))
    }

    /// A copy of these faults with `verb` applied. `None` if the command is refused.
    fn with_applied(&self, verb: &FaultCommand, nodes: usize) -> Option<Self> {
        let mut after = self.clone();
        after.apply(verb, nodes).ok()?;
        Some(after)
    }

    fn has_fault_where(&self, node: usize, predicate: impl Fn(&Fault) -> bool) -> bool {
        self.faults
            .iter()
            .any(|active| active.node == node && predicate(&active.fault))
    }
}

/// The nodes of a cluster and their stakes. Each `_risk` method returns the reason why the cluster can halt, if it can.
struct Cluster {
    nodes: Vec<Node>,
    total_stake: u128,
}

struct Node {
    index: usize,
    stake: u128,
    is_running: bool,
}

impl Cluster {
    /// Takes each node's stake, and whether the node is running.
    fn new(stakes: impl Iterator<Item = (u64, bool)>) -> Self {
        let nodes: Vec<Node> = stakes
            .enumerate()
            .map(|(index, (stake, is_running))| Node {
                index,
                stake: stake.into(),
                is_running,
            })
            .collect();
        let total_stake = nodes.iter().map(|node| node.stake).sum();
        Self { nodes, total_stake }
    }

    /// The risk when `leader` sends a second block to the nodes in `to`, or to every second peer if `to` is empty.
    fn equivocation_risk(&self, leader: usize, to: &[usize]) -> Option<&'static str> {
        let second_block_receivers: Vec<usize> = if to.is_empty() {
            let peers = (0..self.nodes.len()).filter(|node| *node != leader);
            peers.step_by(2).collect()
        } else {
            to.to_vec()
        };
        let gets_second_block = |node: &Node| second_block_receivers.contains(&node.index);
        let first_block_stake = self.stake_where(|node| node.is_running && !gets_second_block(node));
        let second_block_stake = self.stake_where(|node| node.is_running && gets_second_block(node));
        let can_confirm_either =
            first_block_stake.max(second_block_stake) * 100 > self.total_stake * DUPLICATE_CONFIRMED_PERCENT;

        // An unstaked node has no leader slots, so it never produces the two blocks.
        let leader_stake = self.nodes[leader].stake;
        if leader_stake > 0 && !can_confirm_either {
            return Some("neither block can reach the 52 % of stake needed to be duplicate-confirmed");
        }
        if self.blocks_supermajority(leader_stake) {
            return Some("a third of the stake or more may stay locked on a duplicate block");
        }
        None
    }

    /// The risk from all nodes whose faults in `network` make them vote for banks that the others reject.
    fn rejected_bank_risk(&self, network: &Network) -> Option<&'static str> {
        let faulty_stake = self.stake_where(|node| network.has_fault_where(node.index, votes_for_rejected_banks));
        if self.blocks_supermajority(faulty_stake) {
            return Some("a third of the stake or more will vote for banks that the rest rejects");
        }
        None
    }

    /// The risk when a node loses its tower file, or the latest votes in it.
    fn lost_tower_risk(&self, node: usize) -> Option<&'static str> {
        if self.blocks_supermajority(self.nodes[node].stake) {
            return Some("a third of the stake or more will refuse to vote without its tower");
        }
        None
    }

    /// Whether `stake` is at least a third of the total, so that the rest cannot exceed two thirds.
    const fn blocks_supermajority(&self, stake: u128) -> bool {
        stake * 3 >= self.total_stake
    }

    fn stake_where(&self, predicate: impl Fn(&Node) -> bool) -> u128 {
        self.nodes
            .iter()
            .filter(|node| predicate(node))
            .map(|node| node.stake)
            .sum()
    }
}

/// Whether a node with this fault signs duplicate or invalid blocks, or computes divergent bank hashes.
fn is_byzantine(fault: &Fault) -> bool {
    fault.is_lie() || *fault == Fault::Diverge
}

/// Whether a node with this fault votes for banks that correct nodes reject.
fn votes_for_rejected_banks(fault: &Fault) -> bool {
    match fault {
        // Bad coding shreds leave the block's entries valid.
        Fault::Spoil { how } => *how != Flaw::Erasure,
        Fault::Diverge => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use crate::{Network, Order};

    /// Whether the last of these commands is warned about on the default localnet.
    fn warns(commands: &str) -> bool {
        let mut verbs: Vec<_> = commands
            .split("; ")
            .map(|line| line.parse::<Order>().unwrap().verb)
            .collect();
        let last = verbs.pop().unwrap();
        let mut network = Network::default();
        verbs.iter().for_each(|verb| network.apply(verb, 3).unwrap());
        network
            .halt_risk(&last, &[(1_000, true), (600, true), (400, true)])
            .is_some()
    }

    #[test]
    fn only_faults_that_outlast_heal_get_a_warning() {
        for risky in [
            "equivocate 0 --to 1,2",
            "equivocate 1",
            "spoil 0",
            "diverge 1; spoil 2",
            "lose 0 tower",
        ] {
            assert!(warns(risky), "{risky}");
        }
        for safe in [
            "equivocate 2 --to 1",
            "spoil 0 erasure",
            "diverge 1",
            "lose 0 ledger",
            "kill 0",
            "diverge 9",
        ] {
            assert!(!warns(safe), "{safe}");
        }
    }

    #[test]
    fn rooting_stops_when_a_third_of_the_stake_is_cut_off() {
        let stakes = [(1_000, true), (600, true), (400, false)];
        let stops = |line: &str| Network::default().stops_rooting(&line.parse::<Order>().unwrap().verb, &stakes);
        assert!(
            ["kill 1", "pause 0", "partition 1", "withhold 1 votes"]
                .into_iter()
                .all(stops)
        );
        assert!(
            !["partition 2", "restart 0", "skip 0", "heal", "kill 9"]
                .into_iter()
                .any(stops)
        );
    }
}
