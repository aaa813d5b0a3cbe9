//! A seed's scenario for full validators under Alpenglow.

use super::ChaosConfig;
use std::collections::BTreeSet;
use sundog_faults::{FaultCommand, Order};
use sundog_scenario::{Action, Protocol, Scenario};

/// Tower BFT's scenario for the seed, without the faults that would make a fifth of the stake Byzantine. Beyond that
/// bound Alpenglow guarantees nothing: a leader with 40 % gets its own invalid block certified.
#[must_use]
pub fn alpenglow_scenario(config: &ChaosConfig) -> Scenario {
    let mut scenario = super::scenario(config);
    scenario.rules.protocol = Some(Protocol::Alpenglow);
    let stakes = scenario.cluster.stakes.clone();
    let mut byzantine = BTreeSet::new();
    scenario.steps.retain(|step| {
        let Some(Action::Order(Order {
            verb: FaultCommand::Fault(one),
            ..
        })) = &step.action
        else {
            return true;
        };
        if !one.fault.is_lie() || byzantine.contains(&one.node) {
            return true;
        }
        let stake: u64 = byzantine.iter().chain([&one.node]).map(|node| stakes[*node]).sum();
        stake * 5 < stakes.iter().sum() && byzantine.insert(one.node)
    });
    scenario
}
