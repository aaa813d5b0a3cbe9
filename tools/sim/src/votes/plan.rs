//! A scenario in the terms of this world.

use crate::Network;
use std::collections::BTreeMap;
use sundog_faults::FaultCommand;
use sundog_scenario::{Scenario, Without};
use sundog_tower::Checks;
use sundog_types::compact::{CompactCollect, CompactSort};

/// Consecutive slots of one leader.
pub(super) const WINDOW: u64 = 4;

/// How a Byzantine voter misbehaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ByzantineBehavior {
    /// It runs two machines with one key, neither of which knows of the other.
    Twin,
    /// It votes for every block it sees, on each fork as if there were no other.
    Free,
}

/// One voter.
#[derive(Clone, Copy, Debug)]
pub(super) struct ValidatorSpec {
    pub(super) stake: u64,
    pub(super) behavior: Option<ByzantineBehavior>,
    /// Whether it sometimes equivocates.
    pub(super) forks: bool,
}

/// A change during the run.
#[derive(Clone, Debug)]
pub(super) enum Step {
    /// Only hosts with the same number can reach each other.
    Partition(BTreeMap<usize, usize>),
    /// Whether the way from the first host to the second is cut.
    Cut(usize, usize, bool),
    /// Whether a host signs duplicate blocks that spread as shreds.
    Equivocate(usize, bool),
    /// A host dies.
    Crash(usize),
    /// A host starts again.
    Start(usize),
    /// Everything a host sends takes this many milliseconds longer.
    Slow(usize, u64),
}

/// The whole run.
pub(super) struct Plan {
    /// The slot in which everything heals.
    pub(super) slots: u64,
    pub(super) checks: Checks,
    pub(super) torn_ledgers: bool,
    pub(super) validators: Vec<ValidatorSpec>,
    /// The validator of each host. A twin's second machine comes after all others.
    pub(super) hosts: Vec<usize>,
    pub(super) steps: BTreeMap<u64, Vec<Step>>,
    /// How messages are treated. Only blocks and votes are lost; hosts fetch them later.
    pub(super) network: Network,
    /// The longest time until a tower is durable, in milliseconds.
    pub(super) save_ms: u64,
    /// The hosts that receive every second version, if the scenario fixes the split.
    pub(super) second_version_to: Vec<usize>,
    /// The validator that leads each window.
    leaders: Vec<usize>,
    has_equivocate_step: bool,
}

impl Plan {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let alone = scenario.consensus.clone().unwrap_or_default();
        let behavior = |validator| {
            [
                (alone.twin, ByzantineBehavior::Twin),
                (alone.free_voter, ByzantineBehavior::Free),
            ]
            .into_iter()
            .find(|(byzantine, _)| *byzantine == Some(validator))
        };
        let validator = |(validator, stake): (usize, &u64)| ValidatorSpec {
            stake: *stake,
            behavior: behavior(validator).map(|(_, behavior)| behavior),
            forks: alone.equivocate.contains(&validator),
        };
        let hosts: Vec<usize> = (0..scenario.nodes()).chain(alone.twin).collect();
        let mut steps = BTreeMap::<u64, Vec<Step>>::new();
        for (step, command) in scenario.steps.iter().zip(scenario.verbs()) {
            let at = step.at.map_or(1, |at| at.0.max(1).into());
            steps
                .entry(at)
                .or_default()
                .extend(steps_of(command, hosts.len(), true));
            if let Some(span) = step.span {
                steps
                    .entry(at + span.slots(scenario.slot()).max(1))
                    .or_default()
                    .extend(steps_of(command, hosts.len(), false));
            }
        }
        // Within a slot: the network first, then host by host.
        let order = |step: &Step| match *step {
            Step::Partition(_) | Step::Cut(..) => None,
            Step::Crash(host) | Step::Start(host) => Some((host, 0)),
            Step::Slow(host, _) | Step::Equivocate(host, _) => Some((host, 1)),
        };
        steps.values_mut().for_each(|steps| steps.compact_sort_by_key(order));
        let [switch, lockout, threshold] =
            [Without::Switch, Without::Lockout, Without::Threshold].map(|check| alone.without != Some(check));
        Self {
            slots: scenario.slots.unwrap_or_default().into(),
            checks: Checks {
                switch,
                lockout,
                threshold,
                ..Checks::default()
            },
            torn_ledgers: false,
            validators: scenario.cluster.stakes.iter().enumerate().map(validator).collect(),
            hosts,
            steps,
            network: Network::of(&scenario.sim),
            save_ms: alone.disk_ms.into(),
            second_version_to: alone.second_version_to,
            leaders: alone.leaders,
            has_equivocate_step: scenario
                .verbs()
                .any(|command| matches!(command, FaultCommand::Fault(_))),
        }
    }

    /// Whether nobody misbehaves, in votes or in blocks.
    pub(super) fn is_honest(&self) -> bool {
        !self.has_equivocate_step
            && self
                .validators
                .iter()
                .all(|validator| validator.behavior.is_none() && !validator.forks)
    }

    /// The leader of a slot.
    pub(super) fn leader(&self, slot: u64) -> usize {
        self.leaders[(slot / WINDOW) as usize % self.leaders.len()]
    }
}

/// What a command does among so many hosts, when it begins or when it ends.
fn steps_of(command: &FaultCommand, hosts: usize, begins: bool) -> Vec<Step> {
    match command {
        FaultCommand::Partition(groups) => {
            let numbered = groups
                .iter()
                .zip(1..)
                .flat_map(|(hosts, group)| hosts.iter().map(move |host| (*host, group)));
            vec![Step::Partition(numbered.filter(|_| begins).collect_map())]
        }
        FaultCommand::Link(order) if order.treatment.block => order
            .links(hosts)
            .map(|link| Step::Cut(link.from, link.to, begins))
            .collect(),
        FaultCommand::Link(order) => order
            .links(hosts)
            .map(|link| Step::Slow(link.from, u64::from(begins) * u64::from(link.treatment.delay_ms)))
            .collect(),
        FaultCommand::Act(host, _) => vec![if begins { Step::Crash(*host) } else { Step::Start(*host) }],
        FaultCommand::Fault(fault) => vec![Step::Equivocate(fault.node, begins)],
        _ => Vec::new(),
    }
}
