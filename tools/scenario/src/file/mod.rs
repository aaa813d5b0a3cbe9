//! What a scenario file holds. docs/reference/scenarios.md describes each key.

mod node_settings;

use crate::{Action, CommandStep, Consensus, Operation, Protocol, Rule};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt, str::FromStr, time::Duration};
use sundog_faults::{FaultCommand, Order, Refusal, Region, Span, in_words};
use sundog_types::ConsensusKind;

pub(crate) use node_settings::NodeSettings;

/// A cluster, what happens to it, and what must hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a scenario")]
pub struct Scenario {
    pub title: String,
    pub about: String,
    /// The slot at which the rules of the end are checked. Without it: when all steps and their times are over.
    pub slots: Option<u32>,
    pub cluster: Cluster,
    pub sim: Sim,
    pub consensus: Option<Consensus>,
    pub load: Option<Load>,
    #[serde(rename = "step", alias = "steps")]
    pub steps: Vec<Step>,
    pub rules: Rules,
}

/// The validators and their timing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    default,
    deny_unknown_fields,
    rename_all = "kebab-case",
    expecting = "the table [cluster]"
)]
pub struct Cluster {
    /// Stands for the usual stakes. Reading a file turns it into those.
    pub nodes: Option<u8>,
    /// In SOL.
    pub stakes: Vec<u64>,
    pub slot_ms: u64,
    pub slots_per_epoch: u64,
    /// Whether leaders end their blocks early while transactions await finality, as with `localnet --instant`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub instant: bool,
    /// The regions that the nodes take in turn, as with `localnet --regions`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<Region>,
    /// The name of the build that all nodes start with. The command line gives its path.
    pub binary: Option<String>,
    #[serde(with = "node_settings", skip_serializing_if = "NodeSettings::is_empty")]
    pub settings: NodeSettings,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            nodes: None,
            stakes: Vec::new(),
            slot_ms: 100,
            slots_per_epoch: 8_192,
            instant: false,
            regions: Vec::new(),
            binary: None,
            settings: NodeSettings::new(),
        }
    }
}

/// The simulator's network while nothing is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Sim {
    pub seed: u64,
    /// The least and the greatest delay.
    pub delay_ms: [u16; 2],
    /// In percent.
    pub loss: u8,
}

impl Default for Sim {
    fn default() -> Self {
        Self {
            seed: 1,
            delay_ms: [1, 10],
            loss: 0,
        }
    }
}

/// Transfers that a client sends by RPC while the steps are taken.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Load {
    /// Transfers a second.
    pub rate: u16,
    /// The nodes that get them in turn. None: all.
    #[serde(default)]
    pub nodes: Vec<usize>,
}

/// Its parts are taken in the order in which they stand here.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Step {
    pub at: Option<At>,
    pub after: Option<Span>,
    pub when: Option<Rule>,
    #[serde(rename = "do")]
    pub action: Option<Action>,
    #[serde(rename = "for")]
    pub span: Option<Span>,
    pub expect: Option<Rule>,
}

/// A node that a step adds.
pub(crate) struct AddedNode {
    /// The region that the step names.
    pub region: Option<Region>,
}

/// What must hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(
    default,
    deny_unknown_fields,
    rename_all = "kebab-case",
    expecting = "the table [rules]"
)]
pub struct Rules {
    pub always: Vec<Rule>,
    pub end: Vec<Rule>,
    /// Whether the run may end with a halted cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_halt: bool,
    /// The only protocol that the scenario applies to.
    pub protocol: Option<Protocol>,
}

/// A slot, written as `slot 40`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct At(pub u32);

impl FromStr for At {
    type Err = Refusal;

    fn from_str(text: &str) -> Result<Self, Refusal> {
        let slot = text
            .to_lowercase()
            .trim()
            .trim_start_matches("slot")
            .trim()
            .replace('_', "")
            .parse();
        slot.map(Self).map_err(|_| {
            Refusal(format!(
                "`{text}` is not a slot; write \"slot 40\", or use `after` for a time"
            ))
        })
    }
}

impl fmt::Display for At {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "slot {}", self.0)
    }
}

in_words!(At, "slot 40");

impl Step {
    /// A verb at a slot, for so many slots.
    #[must_use]
    pub fn timed(at: u64, verb: FaultCommand, slots: Option<u64>) -> Self {
        let action = Some(Action::Order(Order { verb, span: None }));
        let span = slots.map(|slots| Span::Slots(slots as u32));
        Self {
            at: Some(At(at as u32)),
            action,
            span,
            ..Self::default()
        }
    }

    /// What it does to the cluster.
    #[must_use]
    pub const fn verb(&self) -> Option<&FaultCommand> {
        if let Some(Action::Order(order)) = &self.action {
            Some(&order.verb)
        } else {
            None
        }
    }

    /// Its `sundog localnet` command, if that is neither a fault nor a cheat.
    #[must_use]
    pub const fn operation(&self) -> Option<&Operation> {
        if let Some(Action::Operation(operation)) = &self.action {
            Some(operation)
        } else {
            None
        }
    }

    /// The node that it adds, if any.
    pub(crate) const fn added_node(&self) -> Option<AddedNode> {
        match (self.verb(), self.operation()) {
            (Some(FaultCommand::Add(region)), _) | (_, Some(Operation::Add { region, .. })) => {
                Some(AddedNode { region: *region })
            }
            _ => None,
        }
    }

    /// What it does with the user's command.
    #[must_use]
    pub const fn command(&self) -> Option<&CommandStep> {
        if let Some(Action::Command(step)) = &self.action {
            Some(step)
        } else {
            None
        }
    }
}

impl Scenario {
    /// The protocol that it runs under.
    #[must_use]
    pub fn consensus_kind(&self) -> ConsensusKind {
        self.rules.protocol.map_or(ConsensusKind::Tower, ConsensusKind::from)
    }

    /// Whether it runs under Alpenglow instead of Tower BFT.
    #[must_use]
    pub fn is_alpenglow(&self) -> bool {
        self.rules.protocol == Some(Protocol::Alpenglow)
    }

    /// The only protocol that it applies to. A `[consensus]` table describes Tower BFT unless the file says otherwise.
    #[must_use]
    pub fn only_under(&self) -> Option<Protocol> {
        self.rules.protocol.or(self.consensus.as_ref().map(|_| Protocol::Tower))
    }

    /// The length of a slot.
    #[must_use]
    pub const fn slot(&self) -> Duration {
        Duration::from_millis(self.cluster.slot_ms)
    }

    /// What its steps do to the cluster.
    pub fn verbs(&self) -> impl Iterator<Item = &FaultCommand> {
        self.steps.iter().filter_map(Step::verb)
    }

    /// Its `sundog localnet` commands that are neither faults nor cheats.
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.steps.iter().filter_map(Step::operation)
    }

    /// The names of the builds that its nodes run.
    pub fn binaries(&self) -> impl Iterator<Item = &String> {
        let of_steps = self
            .operations()
            .filter_map(|operation| operation.setup()?.binary.as_ref());
        self.cluster.binary.iter().chain(of_steps)
    }

    /// Whether its chain needs cheatcodes.
    #[must_use]
    pub fn cheats(&self) -> bool {
        self.steps.iter().any(|step| {
            matches!(
                step.action,
                Some(Action::Cheat(_) | Action::Operation(Operation::ExportSnapshot { .. }))
            )
        })
    }

    /// Whether any of its steps runs the user's command.
    #[must_use]
    pub fn runs_command(&self) -> bool {
        self.steps.iter().any(|step| step.command().is_some())
    }

    /// What in it the simulator cannot do, if anything. The words follow "cannot".
    #[must_use]
    pub fn needs_processes(&self) -> Option<String> {
        if self.runs_command() {
            return Some("run your command".to_owned());
        }
        if !self.cluster.settings.is_empty() {
            return Some("give settings to single nodes".to_owned());
        }
        if self.cluster.binary.is_some() {
            return Some("run another build".to_owned());
        }
        if let Some(link) = self.verbs().find(|verb| matches!(verb, FaultCommand::OuterLink(_))) {
            return Some(format!("run `{link}`"));
        }
        let operation = self.operations().find(|operation| !operation.is_portable())?;
        Some(format!("run `{operation}`"))
    }

    /// The stake of all nodes that equivocate or make invalid blocks at some point, in the unit of `cluster.stakes`.
    #[must_use]
    pub fn byzantine_stake(&self) -> u64 {
        let mut nodes = BTreeSet::new();
        if let Some(consensus) = &self.consensus {
            nodes.extend(
                consensus
                    .equivocate
                    .iter()
                    .chain(&consensus.twin)
                    .chain(&consensus.free_voter),
            );
        }
        for verb in self.verbs() {
            if let FaultCommand::Fault(order) = verb
                && order.fault.is_lie()
            {
                nodes.insert(order.node);
            }
        }
        nodes.into_iter().filter_map(|node| self.cluster.stakes.get(node)).sum()
    }

    /// Its nodes, with those that are added.
    #[must_use]
    pub fn nodes(&self) -> usize {
        self.cluster.stakes.len() + self.steps.iter().filter_map(Step::added_node).count()
    }

    /// The region of each node, with those that are added. Empty if the cluster has none.
    #[must_use]
    pub fn regions(&self) -> Vec<Region> {
        let mut chosen = vec![None; self.cluster.stakes.len()];
        chosen.extend(self.steps.iter().filter_map(Step::added_node).map(|added| added.region));

        let in_turn = |node| Region::in_turn(&self.cluster.regions, node);
        chosen
            .into_iter()
            .enumerate()
            .filter_map(|(node, region)| region.or(in_turn(node)))
            .collect()
    }

    /// What in it a localnet cannot do, if anything.
    #[must_use]
    pub fn simulated(&self) -> Option<String> {
        let verb = self.verbs().find(|verb| verb.is_simulated()).map(ToString::to_string);
        self.consensus.as_ref().map(|_| "[consensus]".to_owned()).or(verb)
    }
}

/// As a file.
impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&toml::to_string(self).or(Err(fmt::Error))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instant_is_off_by_default_and_survives_a_round_trip() {
        for (line, is_instant) in [("", false), ("instant = false", false), ("instant = true", true)] {
            let file = format!("slots = 9\n[cluster]\n{line}\n[rules]\nallow-halt = true\nprotocol = 'alpenglow'");
            let scenario: Scenario = file.parse().unwrap();
            assert_eq!(scenario.cluster.instant, is_instant);
            assert_eq!(scenario.to_string().contains("instant"), is_instant);
            assert_eq!(scenario.to_string().parse(), Ok(scenario));
        }
        let error = "slots = 9\n[cluster]\ninstant = 1".parse::<Scenario>().unwrap_err();
        assert_eq!((error.line, &*error.key), (3, "instant"));
    }
}
