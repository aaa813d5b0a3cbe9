//! How a scenario is serialized. A file has more keys than the public structs, which cannot gain fields.

use crate::{Cluster, Consensus, Load, NodeSettings, Protocol, Rule, Rules, Scenario, Settings, Sim, Step};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use sundog_faults::notation;

/// A scenario as a file spells it.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a scenario")]
pub(super) struct ScenarioFile {
    title: String,
    about: String,
    slots: Option<u32>,
    cluster: ClusterTable,
    sim: Sim,
    consensus: Option<Consensus>,
    load: Option<Load>,
    #[serde(rename = "step", alias = "steps")]
    steps: Vec<Step>,
    rules: Rules,
}

#[derive(Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case", expecting = "the table [cluster]")]
struct ClusterTable {
    nodes: Option<u8>,
    stakes: Vec<u64>,
    slot_ms: u64,
    slots_per_epoch: u64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    instant: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    settings: BTreeMap<NodeKey, BTreeMap<String, SettingValue>>,
}

/// A node as the name of a table: `node-2`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
struct NodeKey(usize);

impl TryFrom<String> for NodeKey {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        notation::node(&text).map(Self)
    }
}

impl From<NodeKey> for String {
    fn from(NodeKey(node): NodeKey) -> Self {
        format!("node-{node}")
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "a setting must be a whole number, true, false or a text")]
enum SettingValue {
    Number(u64),
    Switch(bool),
    Text(String),
}

impl SettingValue {
    fn of(text: String) -> Self {
        text.parse().map(Self::Number).or_else(|_| text.parse().map(Self::Switch)).unwrap_or(Self::Text(text))
    }

    fn into_text(self) -> String {
        match self {
            Self::Number(number) => number.to_string(),
            Self::Switch(switch) => switch.to_string(),
            Self::Text(text) => text,
        }
    }
}

impl ClusterTable {
    fn new(cluster: Cluster, instant: bool, by_node: NodeSettings) -> Self {
        let Cluster { nodes, stakes, slot_ms, slots_per_epoch } = cluster;
        let mut settings = BTreeMap::new();
        for (node, own) in by_node {
            settings.insert(NodeKey(node), own.into_iter().map(|(key, text)| (key, SettingValue::of(text))).collect());
        }
        Self { nodes, stakes, slot_ms, slots_per_epoch, instant, settings }
    }
}

impl Default for ClusterTable {
    fn default() -> Self {
        Self::new(Cluster::default(), false, NodeSettings::new())
    }
}

impl From<ScenarioFile> for Scenario {
    fn from(file: ScenarioFile) -> Self {
        let ScenarioFile { title, about, slots, cluster, sim, consensus, load, steps, rules } = file;
        let ClusterTable { nodes, stakes, slot_ms, slots_per_epoch, instant, settings } = cluster;
        let cluster = Cluster { nodes, stakes, slot_ms, slots_per_epoch };
        let mut scenario = Self { title, about, slots, cluster, sim, consensus, load, steps, rules };
        scenario.set_instant(instant);

        let mut by_node = NodeSettings::new();
        for (NodeKey(node), own) in settings {
            by_node.insert(node, own.into_iter().map(|(key, value)| (key, value.into_text())).collect());
        }
        scenario.set_node_settings(by_node);
        scenario
    }
}

impl From<Scenario> for ScenarioFile {
    fn from(scenario: Scenario) -> Self {
        let (instant, settings) = (scenario.is_instant(), scenario.node_settings());
        let Scenario { title, about, slots, cluster, sim, consensus, load, steps, rules } = scenario;
        let cluster = ClusterTable::new(cluster, instant, settings);
        Self { title, about, slots, cluster, sim, consensus, load, steps, rules }
    }
}

/// The `[rules]` table as a file spells it.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case", expecting = "the table [rules]")]
pub(super) struct RulesTable {
    always: Vec<Rule>,
    end: Vec<Rule>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    allow_halt: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    protocol: Option<Protocol>,
}

impl From<RulesTable> for Rules {
    fn from(RulesTable { always, end, allow_halt, protocol }: RulesTable) -> Self {
        let mut rules = Self { always, end };
        rules.set_settings(Settings { allow_halt, protocol, ..Settings::default() });
        rules
    }
}

impl From<Rules> for RulesTable {
    fn from(rules: Rules) -> Self {
        let Settings { allow_halt, protocol, .. } = rules.settings();
        Self { always: rules.always_rules().cloned().collect(), end: rules.end, allow_halt, protocol }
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
            assert_eq!(scenario.is_instant(), is_instant);
            assert_eq!(scenario.to_string().contains("instant"), is_instant);
            assert_eq!(scenario.to_string().parse(), Ok(scenario));
        }
        let error = "slots = 9\n[cluster]\ninstant = 1".parse::<Scenario>().unwrap_err();
        assert_eq!((error.line, &*error.key), (3, "instant"));
    }
}
