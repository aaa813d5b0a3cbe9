//! Carries out the verbs on a localnet, and undoes them when their time is over.

use super::{clients, faults, hard_fork, launcher::Boot, localnet::Localnet, setups};
use crate::Ledgers;
use anyhow::{bail, ensure};
use sundog_console::{
    cluster::setup::SetupChange,
    events::{Code, Problem},
    orders,
};
use sundog_faults::{Act, Fault, FaultCommand, File, Network, NodeFault, Order};

impl Localnet {
    /// Carries out an order, and returns what was done.
    pub(crate) fn obey(&mut self, order: &Order, ledgers: &dyn Ledgers) -> anyhow::Result<String> {
        let verb = &order.verb;
        self.can_do(verb)?;
        self.timers.check(order)?;

        let done = match verb {
            FaultCommand::Partition(_)
            | FaultCommand::Fault(_)
            | FaultCommand::Link(_)
            | FaultCommand::OuterLink(_)
            | FaultCommand::Heal => self.set_fault(verb)?,
            FaultCommand::Act(node, act) => self.act(*node, *act)?,
            FaultCommand::Add(region) => {
                let node = self.add(None, *region)?;
                format!(
                    "node-{node} was added as an unstaked node; its RPC is {}",
                    self.registry.cluster.nodes[node].rpc
                )
            }
            FaultCommand::HardFork(order) => hard_fork::restart(self, ledgers, *order)?.to_string(),
        };
        self.timers.set(&mut self.registry.cluster, order)?;

        if *verb == FaultCommand::Heal && self.registry.cluster.gateway.is_some() {
            return Ok(format!("{done}; the gateway's profile still applies"));
        }
        Ok(orders::with_ending(done, order))
    }

    /// Carries out `restart` with another build or other settings.
    pub(crate) fn restart_with(
        &mut self,
        node: usize,
        vote_without_tower: bool,
        change: &SetupChange,
    ) -> anyhow::Result<String> {
        let boot = if vote_without_tower {
            Boot::VoteWithoutTower
        } else {
            Boot::Normal
        };
        let done = setups::restart(self, node, boot, change)?;
        // As after any restart, an earlier `kill --for` has nothing left to undo.
        self.timers.set(
            &mut self.registry.cluster,
            &Order {
                verb: FaultCommand::Act(node, Act::RESTART),
                span: None,
            },
        )?;
        Ok(done)
    }

    fn can_do(&self, verb: &FaultCommand) -> anyhow::Result<()> {
        orders::check_is_real(verb)?;
        if let FaultCommand::Fault(NodeFault { node, .. }) | FaultCommand::Act(node, Act::Lose { .. }) = verb {
            self.faults.check_enabled().and(self.registry.check_exists(*node))?;
            ensure!(
                !self.registry.is_agave(*node),
                "node-{node} runs Agave, which does not support this fault; choose another node"
            );
        }
        match verb.needs_down().filter(|node| self.registry.is_running(*node)) {
            Some(node) => bail!(
                Problem::new(Code::NodeRunning)
                    .text(format!("node-{node} must be down first; "))
                    .command(&[&"stop", &node])
                    .fixes_it()
                    .text(" stops it")
            ),
            None => Ok(()),
        }
    }

    fn act(&mut self, node: usize, act: Act) -> anyhow::Result<String> {
        let Self {
            registry,
            processes,
            faults,
            ..
        } = self;
        registry.check_exists(node)?;
        let done = match act {
            Act::Kill | Act::PowerCut { .. } => processes.kill(registry, node).map(|()| "was killed"),
            Act::Stop => processes.stop(registry, node).map(|()| "was stopped"),
            Act::Restart { vote_without_tower } => {
                let boot = if vote_without_tower {
                    Boot::VoteWithoutTower
                } else {
                    Boot::Normal
                };
                self.restart(node, boot).map(|()| "has started and will catch up")
            }

            Act::Pause if registry.is_paused(node) => {
                let problem = Problem::new(Code::NodePaused).text(format!("node-{node} is already paused; "));
                bail!(problem.command(&[&"resume", &node]).fixes_it().text(" resumes it"))
            }
            Act::Pause => processes.set_paused(registry, node, true).map(|()| "is paused"),
            Act::Resume if registry.cluster.awake(node).is_some() => {
                bail!(Problem::new(Code::NodeRunning).text(format!("node-{node} is not paused")))
            }
            Act::Resume => faults.resume(registry, processes, node).map(|()| "has resumed"),

            Act::Lose { what } => {
                if what == File::Ledger {
                    self.undo(&Fault::Corrupt.of(node))?;
                }
                return self.damage.lose(&self.registry, node, what);
            }
        };
        Ok(format!("node-{node} {}", done?))
    }

    /// Carries out `heal`, or a verb that it ends. Returns what is wrong now.
    fn set_fault(&mut self, verb: &FaultCommand) -> anyhow::Result<String> {
        self.faults.check_enabled()?;
        let (network, message) = orders::changed_network(&self.registry.cluster, verb)?;
        match verb {
            FaultCommand::Partition(_) => faults::check_partition(&self.registry, &network)?,
            FaultCommand::Link(order) => faults::check_link(&self.registry, order)?,
            FaultCommand::OuterLink(order) => clients::check_link(&self.registry, order)?,
            _ => {}
        }
        self.set_network(network).map(|()| message)
    }

    /// Replaces all faults.
    fn set_network(&mut self, new: Network) -> anyhow::Result<()> {
        let old = &self.registry.cluster.network;
        let mut freed = Vec::new();
        for node in self.registry.nodes() {
            if old.has(node, Fault::Corrupt) != new.has(node, Fault::Corrupt) {
                self.damage
                    .flip_byte(&self.registry, node, new.has(node, Fault::Corrupt))?;
            }
            if old.has(node, Fault::FullDisk) && !new.has(node, Fault::FullDisk) {
                freed.push(node);
            }
        }

        self.registry.cluster.network = new;
        for node in freed {
            // One that still runs may be ending at this moment.
            if self.registry.cluster.failed.contains(&node) || self.registry.is_running(node) {
                self.restart(node, Boot::Normal)?;
            }
        }
        self.spread_rules()
    }

    /// Ends what a verb has begun, as far as it still lasts.
    pub(crate) fn undo(&mut self, verb: &FaultCommand) -> anyhow::Result<String> {
        if let FaultCommand::Act(node, act) = *verb {
            self.registry.check_exists(node)?;
            let lasts = if act == Act::Pause {
                self.registry.is_paused(node)
            } else {
                !self.registry.is_running(node)
            };
            act.opposite()
                .filter(|_| lasts)
                .map(|opposite| self.act(node, opposite))
                .transpose()?;
        } else {
            let mut network = self.registry.cluster.network.clone();
            network.undo(verb, self.registry.count());
            self.set_network(network)?;
        }
        Ok(format!("`{verb}` was undone"))
    }

    /// Undoes the verbs whose time is over.
    pub(crate) fn end_what_is_due(&mut self) -> Vec<anyhow::Result<String>> {
        self.timers
            .take_due(&mut self.registry.cluster)
            .iter()
            .map(|verb| self.undo(verb))
            .collect()
    }
}
