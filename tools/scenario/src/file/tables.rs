//! How a scenario is serialized. A file has more keys than the public structs, which cannot gain fields.

use crate::{Cluster, Consensus, Load, Protocol, Rule, Rules, Scenario, Settings, Sim, Step};
use serde::{Deserialize, Serialize};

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
}

impl ClusterTable {
    fn new(cluster: Cluster, instant: bool) -> Self {
        let Cluster { nodes, stakes, slot_ms, slots_per_epoch } = cluster;
        Self { nodes, stakes, slot_ms, slots_per_epoch, instant }
    }
}

impl Default for ClusterTable {
    fn default() -> Self {
        Self::new(Cluster::default(), false)
    }
}

impl From<ScenarioFile> for Scenario {
    fn from(file: ScenarioFile) -> Self {
        let ScenarioFile { title, about, slots, cluster, sim, consensus, load, steps, rules } = file;
        let ClusterTable { nodes, stakes, slot_ms, slots_per_epoch, instant } = cluster;
        let cluster = Cluster { nodes, stakes, slot_ms, slots_per_epoch };
        let mut scenario = Self { title, about, slots, cluster, sim, consensus, load, steps, rules };
        scenario.set_instant(instant);
        scenario
    }
}

impl From<Scenario> for ScenarioFile {
    fn from(scenario: Scenario) -> Self {
        let instant = scenario.is_instant();
        let Scenario { title, about, slots, cluster, sim, consensus, load, steps, rules } = scenario;
        Self { title, about, slots, cluster: ClusterTable::new(cluster, instant), sim, consensus, load, steps, rules }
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
