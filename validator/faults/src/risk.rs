//! Tells which faults can halt a cluster beyond what `heal` repairs.

use crate::{Act, Fault, FaultCommand, File, Flaw, Network, NodeFault, Withheld};
use sundog_types::ConsensusKind;

impl Network {
    /// Under Alpenglow, a warning if `verb` gives Byzantine validators a fifth of the stake or more.
    #[must_use]
    pub fn byzantine_risk(&self, verb: &FaultCommand, stakes: &[u64]) -> Option<String> {
        let is_byzantine = |one: &NodeFault| one.fault.is_lie() || one.fault == Fault::Diverge;
        let mut after = self.clone();
        if !matches!(verb, FaultCommand::Fault(new) if is_byzantine(new)) || after.apply(verb, stakes.len()).is_err() {
            return None;
        }
        let lies = |node: &usize| after.faults.iter().any(|one| one.node == *node && is_byzantine(one));
        let byzantine: u128 = (0..stakes.len())
            .filter(lies)
            .map(|node| u128::from(stakes[node]))
            .sum();
        let total: u128 = stakes.iter().map(|stake| u128::from(*stake)).sum();
        let percent = byzantine * 100 / total.max(1);
        let limit = ConsensusKind::Alpenglow.byzantine_limit();
        limit.is_met(byzantine, total).then(|| {
            format!(
                "`{verb}` makes {percent} % of the stake Byzantine, and Alpenglow's guarantees hold only below {limit}"
            )
        })
    }

    /// Whether `verb` leaves no connected supermajority of voters. `stakes` is as for [`Self::halt_risk`].
    #[must_use]
    pub fn stops_rooting(&self, verb: &FaultCommand, stakes: &[(u64, bool)]) -> bool {
        let mut after = self.clone();
        if !verb.lasts() || after.apply(verb, stakes.len()).is_err() {
            return false;
        }
        let mut groups = std::collections::BTreeMap::<_, u128>::new();
        for (node, (stake, runs)) in stakes.iter().enumerate() {
            let is_stopped =
                matches!(verb, FaultCommand::Act(target, _) if *target == node) || after.has(node, Fault::FullDisk);
            if *runs && !is_stopped && !after.has(node, Fault::Withhold { what: Withheld::Votes }) {
                *groups.entry(after.group_of(node)).or_default() += u128::from(*stake);
            }
        }
        let total: u128 = stakes.iter().map(|(stake, _)| u128::from(*stake)).sum();
        !groups
            .values()
            .any(|stake| ConsensusKind::Tower.quorum().is_met(*stake, total))
    }

    /// A warning if `verb`, on top of these faults, can halt a cluster with these stakes for good. `stakes` pairs each
    /// node's stake with whether the node is running.
    #[must_use]
    pub fn halt_risk(&self, verb: &FaultCommand, stakes: &[(u64, bool)]) -> Option<String> {
        let mut after = self.clone();
        after.apply(verb, stakes.len()).ok()?;
        let total: u128 = stakes.iter().map(|(stake, _)| u128::from(*stake)).sum();
        let stake_of = |counts: &dyn Fn(usize) -> bool| -> u128 {
            (0..stakes.len())
                .filter(|node| counts(*node))
                .map(|node| u128::from(stakes[node].0))
                .sum()
        };
        let strays = |fault: &Fault| match fault {
            Fault::Spoil { how } => *how != Flaw::Erasure,
            fault => *fault == Fault::Diverge,
        };
        let why = match verb {
            FaultCommand::Fault(NodeFault {
                node: leader,
                fault: Fault::Equivocate { to },
            }) => {
                let every_other = (0..stakes.len()).filter(|node| node != leader).step_by(2).collect();
                let second = if to.is_empty() { &every_other } else { to };
                let side = |gets_second| stake_of(&|node| stakes[node].1 && second.contains(&node) == gets_second);
                if side(true).max(side(false)) * 100 <= total * 52 && stakes[*leader].0 > 0 {
                    "neither block can reach the 52 % of stake needed to be duplicate-confirmed"
                } else if u128::from(stakes[*leader].0) * 3 >= total {
                    "a third of the stake or more may stay locked on a duplicate block"
                } else {
                    return None;
                }
            }
            FaultCommand::Fault(new) if strays(&new.fault) => {
                let astray = stake_of(&|node| after.faults.iter().any(|one| one.node == node && strays(&one.fault)));
                (astray * 3 >= total)
                    .then_some("a third of the stake or more will vote for banks that the rest rejects")?
            }
            FaultCommand::Act(
                node,
                Act::Lose {
                    what: File::Tower | File::Votes,
                },
            ) if u128::from(stakes[*node].0) * 3 >= total => {
                "a third of the stake or more will refuse to vote without its tower"
            }
            _ => return None,
        };
        Some(format!("`{verb}` can halt the cluster permanently: {why}"))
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
