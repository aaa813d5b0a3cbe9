//! `instant = true` under `[cluster]`.
//!
//! A new field would break programs that build a [`Cluster`], so the setting is kept as a marker among the rules.

use crate::{Cluster, Consensus, Load, Rule, Rules, Scenario, Sim, Step};
use serde::{Deserialize, Serialize};

const MARKER: &str = "slots are instant";

impl Scenario {
    /// Whether leaders end their blocks early while transactions await finality, as with `localnet --instant`.
    #[must_use]
    pub fn is_instant(&self) -> bool {
        self.rules.always.contains(&Rule::invariant(MARKER))
    }

    /// Sets [`Self::is_instant`].
    pub fn set_instant(&mut self, is_instant: bool) {
        let marker = Rule::invariant(MARKER);
        self.rules.always.retain(|rule| *rule != marker);
        self.rules.always.extend(is_instant.then_some(marker));
    }
}

/// A scenario as a file spells it.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a scenario")]
pub(crate) struct ScenarioFile {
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
    fn from(mut scenario: Scenario) -> Self {
        let instant = scenario.is_instant();
        scenario.set_instant(false);
        let Scenario { title, about, slots, cluster, sim, consensus, load, steps, rules } = scenario;
        Self { title, about, slots, cluster: ClusterTable::new(cluster, instant), sim, consensus, load, steps, rules }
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
