//! What can be found wrong in a scenario without playing it.

use crate::{
    Action, CommandStep, Consensus, Identity, Operation, Restart, Rule, Scenario, Step,
    action::Signing,
    operation::binary_name,
    rule::{Fact, When},
};
use std::{collections::BTreeSet, ops::RangeInclusive};
use sundog_faults::{Act, FaultCommand, LinkFaults, Network, Refusal, Region, refuse};

/// The longest run. The simulator keeps all of its blocks.
pub(crate) const SLOTS_MAX: u64 = 100_000;

/// The path of a key, and what is wrong with it.
type Wrong = (String, Refusal);

fn at(path: &str, checked: Result<(), Refusal>) -> Result<(), Wrong> {
    checked.map_err(|why| (path.to_owned(), why))
}

fn demand(path: &str, holds: bool, why: &str) -> Result<(), Wrong> {
    at(path, if holds { Ok(()) } else { Err(Refusal(why.to_owned())) })
}

fn within(path: &str, value: impl Into<u64>, range: RangeInclusive<u64>) -> Result<(), Wrong> {
    let value = value.into();
    demand(
        path,
        range.contains(&value),
        &format!("{value} is out of range; use {} to {}", range.start(), range.end()),
    )
}

/// What the steps so far have brought about.
#[derive(Default)]
struct SoFar<'a> {
    nodes: usize,
    down: BTreeSet<usize>,
    transfers: BTreeSet<&'a str>,
    /// The names under which the user's command has been started.
    runs: BTreeSet<&'a str>,
    saves: BTreeSet<&'a str>,
    clients: BTreeSet<&'a str>,
    has_load: bool,
    has_regions: bool,
}

impl Scenario {
    /// Checks all that does not depend on a run.
    ///
    /// # Errors
    /// The path of the first wrong key, and why it is wrong.
    pub fn check(&self) -> Result<(), Wrong> {
        let (nodes, most) = (
            self.cluster.stakes.len(),
            if self.consensus.is_some() { 200 } else { 32 },
        );
        within("cluster.nodes", nodes as u64, 1..=most).and(within("step", self.nodes() as u64, 1..=most))?;
        let agree = self.cluster.nodes.is_none_or(|given| usize::from(given) == nodes);
        demand(
            "cluster.nodes",
            agree,
            "it does not match the number of stakes; remove one of the two",
        )?;
        self.cluster
            .stakes
            .iter()
            .try_for_each(|stake| within("cluster.stakes", *stake, 1..=100_000_000))?;
        within("cluster.slot-ms", self.cluster.slot_ms, 20..=10_000)?;
        within("cluster.slots-per-epoch", self.cluster.slots_per_epoch, 32..=1_000_000)?;
        if let Some(name) = &self.cluster.binary {
            at("cluster.binary", binary_name(name).map(drop).map_err(Refusal))?;
        }
        within("slots", self.slots.unwrap_or(1), 1..=SLOTS_MAX)?;
        within("sim.loss", self.sim.loss, 0..=90)?;
        demand(
            "sim.delay-ms",
            self.sim.delay_ms.is_sorted(),
            "put the minimum delay first",
        )?;
        let is_empty = self.steps.is_empty() && self.slots.is_none() && self.rules.end.is_empty();
        demand(
            "step",
            !is_empty,
            "the scenario is empty; add a [[step]], or set the number of `slots` to run",
        )?;
        let twins = self.consensus.iter().flat_map(|alone| alone.twin).count();
        let has_regions = !self.cluster.regions.is_empty();
        let mut so_far = SoFar {
            nodes: nodes + twins,
            has_load: self.load.is_some(),
            has_regions,
            ..SoFar::default()
        };
        let mut slot = 0;
        for (number, step) in self.steps.iter().enumerate() {
            let (path, next) = (format!("step.{number}"), step.at.map_or(slot, |at| at.0));
            demand(
                &format!("{path}.at"),
                next >= slot,
                "steps run in order; move this one up",
            )?;
            within(&format!("{path}.at"), next, 0..=SLOTS_MAX)?;
            so_far.step(&path, step)?;
            slot = next;
        }
        for node in self.cluster.settings.keys() {
            at(&format!("cluster.settings.node-{node}"), so_far.exists(*node))?;
        }
        if let (Some(real), Some(simulated)) = (self.needs_processes(), self.simulated()) {
            let why = format!("only the simulator supports `{simulated}`, and it cannot {real}; remove one of the two");
            demand("step", false, &why)?;
        }
        if let Some(load) = &self.load {
            within("load.rate", load.rate, 1..=1_000)?;
            at(
                "load.nodes",
                load.nodes.iter().try_for_each(|node| so_far.exists(*node)),
            )?;
        }
        for (number, rule) in self.rules.always.iter().enumerate() {
            at(&format!("rules.always.{number}"), so_far.rule(rule, "always"))?;
        }
        for (number, rule) in self.rules.end.iter().enumerate() {
            at(&format!("rules.end.{number}"), so_far.rule(rule, "end"))?;
        }
        self.consensus.iter().try_for_each(|alone| self.check_alone(alone))
    }

    fn check_alone(&self, alone: &Consensus) -> Result<(), Wrong> {
        let (stakes, liars) = (&self.cluster.stakes, || alone.twin.iter().chain(&alone.free_voter));
        within("cluster.nodes", stakes.len() as u64, 2..=200)?;
        demand(
            "cluster.regions",
            self.cluster.regions.is_empty(),
            "regions need full validators; remove them, or [consensus]",
        )?;
        let lists = [&alone.leaders, &alone.equivocate, &alone.second_version_to];
        for node in liars().chain(lists.into_iter().flatten()) {
            within("consensus", *node as u64, 0..=stakes.len() as u64 - 1)?;
        }
        demand(
            "consensus.second-version-to",
            alone.second_version_to.is_empty() || !alone.equivocate.is_empty(),
            "no leader makes a second version; list one under `equivocate`",
        )?;
        demand(
            "consensus.leaders",
            !alone.leaders.is_empty(),
            "the leader schedule is empty; list the nodes in leader order",
        )?;
        let lying: u64 = liars().map(|liar| stakes[*liar]).sum();
        demand(
            "consensus",
            lying * 3 < stakes.iter().sum(),
            "safety is not guaranteed if a third of the stake is Byzantine; give the Byzantine validator less stake",
        )?;
        within("consensus.disk-ms", alone.disk_ms, 1..=399).and(within(
            "cluster.slot-ms",
            self.cluster.slot_ms,
            400..=400,
        ))?;
        let is_judged = |rule: &Rule| matches!(rule.fact, Fact::Invariant | Fact::Recovers);
        let is_bare = self.load.is_none()
            && self.slots.is_some()
            && self.rules.always.iter().chain(&self.rules.end).all(is_judged);
        demand(
            "consensus",
            is_bare,
            "this table needs `slots`, allows no load, and supports only the invariant checker's rules; remove it to \
             run full validators",
        )?;
        for (number, step) in self.steps.iter().enumerate() {
            let is_known = match step.verb() {
                Some(FaultCommand::Link(order)) if order.protocols.is_empty() => {
                    let only_delays = order.treatment
                        == LinkFaults {
                            delay_ms: order.treatment.delay_ms,
                            ..LinkFaults::default()
                        };
                    order.treatment.block || only_delays && order.one_way && order.ends.1.0.is_none()
                }
                Some(FaultCommand::Fault(order)) => order.fault == sundog_faults::Fault::Equivocate { to: Vec::new() },
                verb => matches!(verb, Some(FaultCommand::Partition(_) | FaultCommand::Act(_, Act::Kill))),
            };
            let is_timed = step.at.is_some() && step.after.is_none() && step.when.is_none() && step.expect.is_none();
            let why = "with [consensus], a step supports only `at`, `do` and `for`, and the commands partition, kill, \
                 equivocate N, link --block and link N all --one-way --delay";
            demand(&format!("step.{number}"), is_known && is_timed, why)?;
        }
        Ok(())
    }
}

impl<'a> SoFar<'a> {
    fn exists(&self, node: usize) -> Result<(), Refusal> {
        Network::default().apply(&FaultCommand::Act(node, Act::Kill), self.nodes)
    }

    fn has_run(&self, name: &str) -> Result<(), Refusal> {
        if !self.runs.contains(name) {
            refuse!("no run of your command is named `{name}` yet; add a `start {name}` step before this one");
        }
        Ok(())
    }

    fn step(&mut self, path: &str, step: &'a Step) -> Result<(), Wrong> {
        at(
            &format!("{path}.when"),
            step.when.iter().try_for_each(|rule| self.rule(rule, "when")),
        )?;
        at(
            &format!("{path}.do"),
            step.action.iter().try_for_each(|action| self.action(action)),
        )?;
        let starts_command = step
            .command()
            .is_some_and(|command| !matches!(command, CommandStep::Stop { .. }));
        let stops_nodes = step.operation() == Some(&Operation::Stop);
        let lasts =
            step.span.is_none() || step.verb().is_some_and(FaultCommand::lasts) || starts_command || stops_nodes;
        demand(
            &format!("{path}.for"),
            lasts,
            "this step does nothing that can be undone; remove `for`, or wait with `after`",
        )?;
        at(
            &format!("{path}.expect"),
            step.expect.iter().try_for_each(|rule| self.rule(rule, "expect")),
        )
    }

    fn action(&mut self, action: &'a Action) -> Result<(), Refusal> {
        let verb = match action {
            Action::Order(order) if order.span.is_some() => refuse!("the duration is set twice; remove --for or `for`"),
            Action::Order(order) => &order.verb,
            Action::Command(CommandStep::Stop { name }) => return self.has_run(name),
            Action::Command(step) => {
                self.runs.insert(step.name());
                return Ok(());
            }
            Action::Operation(operation) => return self.operation(operation),
            Action::Cheat(cheating) => {
                self.transfers.insert(crate::cheating::NAME);
                return cheating.payload().map(drop);
            }
            Action::Sign(Signing { name, node, .. }) | Action::Send { name, node, .. } => {
                self.transfers.insert(name);
                return self.exists(*node);
            }
        };
        Network::default().apply(verb, self.nodes)?;
        if let Some(node) = verb.needs_down().filter(|node| !self.down.contains(node)) {
            refuse!("node-{node} must be down first; add a `stop {node}` step before this one");
        }
        match verb {
            FaultCommand::OuterLink(order) => {
                if let Some(name) = order.client().filter(|name| !self.clients.contains(name)) {
                    refuse!("`{name}` is neither a node nor a client; add a `client {name}` step before this one");
                }
            }
            FaultCommand::Add(region) => self.add_node(*region)?,
            FaultCommand::Act(node, Act::Kill | Act::Stop | Act::PowerCut { .. }) => self.down.extend([node]),
            _ => {}
        }
        Ok(())
    }

    fn check_region(&self, region: Option<Region>) -> Result<(), Refusal> {
        if region.is_some() && !self.has_regions {
            refuse!("the cluster has no regions; list some under `cluster.regions`");
        }
        Ok(())
    }

    fn add_node(&mut self, region: Option<Region>) -> Result<(), Refusal> {
        self.check_region(region)?;
        self.nodes += 1;
        Ok(())
    }

    fn operation(&mut self, operation: &'a Operation) -> Result<(), Refusal> {
        match operation {
            Operation::Restart(Restart { node: Some(node), .. }) | Operation::Logs { node, .. } => {
                self.exists(*node)?
            }
            Operation::SetIdentity { node, identity, .. } => {
                self.exists(*node)?;
                if let Identity::Of(owner) = identity {
                    self.exists(*owner)?;
                }
            }
            Operation::Add { region, .. } => self.add_node(*region)?,
            Operation::Client { name, region } => {
                self.check_region(*region)?;
                self.clients.insert(name);
            }
            Operation::Stop => self.down.extend(0..self.nodes),
            Operation::Save { name } => self.saves.extend([name.as_str()]),
            Operation::Restore { name } if !self.saves.contains(name.as_str()) => {
                refuse!("there is no save named `{name}` yet; add a `save {name}` step before this one")
            }
            _ => {}
        }
        Ok(())
    }

    fn rule(&self, rule: &Rule, key: &str) -> Result<(), Refusal> {
        let (is_always, is_change) = (key == "always", rule.fact.is_change());
        match (&rule.fact, rule.when) {
            (Fact::Recovers, when) if key != "end" || when != When::Unsaid || rule.is_denied || rule.node.is_some() => {
                refuse!(
                    "this rule heals all faults, and lockouts determine its deadline; put it under `end`, with no \
                     modifiers"
                )
            }
            (Fact::Transfer(name, _), _) if !self.transfers.contains(&**name) => {
                refuse!("there is no transfer named `{name}` yet; add a `send {name}` step before this one")
            }
            (Fact::Run(name, _), _) if !self.runs.contains(&**name) => self.has_run(name),
            (Fact::Run(..), _) if rule.node.is_some() => refuse!("your command runs on no node; remove `on`"),
            (Fact::LoadLands { .. } | Fact::ScansConsistent, _) if !self.has_load => {
                refuse!("there are no transfers; add [load] with a `rate`")
            }
            (_, When::For(_)) if is_always => refuse!("a rule under `always` never ends; remove `for`"),
            (_, When::Unsaid) if is_always && is_change && !rule.is_denied => {
                refuse!("specify how often, as in `{rule} within 20 slots`")
            }
            (_, when)
                if is_change
                    && rule.is_denied
                    && (matches!(when, When::Within(_)) || when == When::Unsaid && !is_always) =>
            {
                refuse!("this is true immediately; specify how long it must hold, as in `for 20 slots`")
            }
            (_, When::For(_)) if is_change && !rule.is_denied => {
                refuse!("this starts out false; use `within` instead of `for`")
            }
            _ => rule.node.iter().try_for_each(|node| self.exists(*node)),
        }
    }
}
