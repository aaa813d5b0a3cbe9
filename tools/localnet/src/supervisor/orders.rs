//! Carries out the verbs on a localnet, and undoes them when their time is over.

use super::{faults, hard_fork, launcher::Boot, localnet::Localnet};
use crate::{
    Ledgers,
    events::{Code, Problem},
};
use anyhow::{bail, ensure};
use std::time::Duration;
use sundog_faults::{Act, Fault, File, Network, NodeFault, Order, Verb};

impl Localnet {
    /// Carries out an order, and returns what was done.
    pub fn obey(&mut self, Order { verb, span }: &Order, ledgers: &dyn Ledgers) -> anyhow::Result<String> {
        self.can_do(verb)?;
        let time = span.map(|span| span.time(Duration::from_millis(self.registry.plan.slot_ms)).as_millis() as u64);
        // Nothing is done that could not be ended.
        self.faults.check_timer(verb, time)?;

        let done = match verb {
            Verb::Partition(_) | Verb::Fault(_) | Verb::Link(_) | Verb::Heal => self.set_fault(verb)?,
            Verb::Act(node, act) => self.act(*node, *act)?,
            Verb::Add => {
                let node = self.add(None)?;
                format!(
                    "node-{node} was added as an unstaked node; its RPC is {}",
                    self.registry.cluster.nodes[node].rpc
                )
            }
            Verb::HardFork(slot) => hard_fork::restart(self, ledgers, *slot)?.to_string(),
        };
        self.faults.set_timer(&mut self.registry, verb, time)?;

        Ok(match (span, verb) {
            (Some(span), _) => format!("{done}; it will be undone in {span}"),
            (_, Verb::Partition(_) | Verb::Fault(_)) => format!("{done}; `sundog localnet heal` clears it"),
            (_, Verb::Act(node, Act::Pause)) => format!("{done}; `sundog localnet resume {node}` resumes it"),
            (_, Verb::Act(node, Act::Kill | Act::Stop)) => {
                format!("{done}; `sundog localnet restart {node}` brings it back")
            }
            (_, Verb::Heal) if self.registry.gateway.is_some() => {
                format!("{done}; the gateway's profile still applies")
            }
            _ => done,
        })
    }

    fn can_do(&self, verb: &Verb) -> anyhow::Result<()> {
        ensure!(
            !verb.is_simulated(),
            "only the simulator supports `{verb}`; put it in a file for `sundog scenario run`"
        );
        if let Verb::Fault(NodeFault { node, .. }) | Verb::Act(node, Act::Lose { .. }) = verb {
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
        let Self { registry, processes, faults, .. } = self;
        registry.check_exists(node)?;
        let done = match act {
            Act::Kill | Act::PowerCut { .. } => processes.kill(registry, node).map(|()| "was killed"),
            Act::Stop => processes.stop(registry, node).map(|()| "was stopped"),
            Act::Restart { vote_without_tower } => {
                let boot = if vote_without_tower { Boot::VoteWithoutTower } else { Boot::Normal };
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
    fn set_fault(&mut self, verb: &Verb) -> anyhow::Result<String> {
        self.faults.check_enabled()?;
        let mut network = self.registry.cluster.network.clone();
        network.apply(verb, self.registry.count())?;
        let message = match verb {
            Verb::Partition(_) => {
                faults::check_partition(&self.registry, &network)?;
                format!("partitioned: {}", network.partitioned(self.registry.count()).unwrap_or_default())
            }
            Verb::Link(order) => {
                faults::check_link(&self.registry, order)?;
                let links: Vec<String> = network.links.iter().map(|link| format!("link {link}")).collect();
                if links.is_empty() { "no link has faults".into() } else { links.join("\n") }
            }
            Verb::Fault(fault) => fault.sentence(),
            _ if self.registry.cluster.network.faults.is_empty() => "all nodes can reach each other again".into(),
            _ => "all nodes can reach each other again, and all faults are cleared".into(),
        };
        self.set_network(network).map(|()| message)
    }

    /// Replaces all faults.
    fn set_network(&mut self, new: Network) -> anyhow::Result<()> {
        let old = &self.registry.cluster.network;
        let mut freed = Vec::new();
        for node in self.registry.nodes() {
            if old.has(node, Fault::Corrupt) != new.has(node, Fault::Corrupt) {
                self.damage.flip_byte(&self.registry, node, new.has(node, Fault::Corrupt))?;
            }
            if old.has(node, Fault::FullDisk) && !new.has(node, Fault::FullDisk) {
                freed.push(node);
            }
        }

        self.registry.cluster.network = new;
        for node in freed {
            // One that still runs may be ending at this moment.
            if self.registry.failed.contains(&node) || self.registry.is_running(node) {
                self.restart(node, Boot::Normal)?;
            }
        }
        self.spread_rules()
    }

    /// Ends what a verb has begun, as far as it still lasts.
    pub fn undo(&mut self, verb: &Verb) -> anyhow::Result<String> {
        if let Verb::Act(node, act) = *verb {
            self.registry.check_exists(node)?;
            let lasts = if act == Act::Pause { self.registry.is_paused(node) } else { !self.registry.is_running(node) };
            act.opposite().filter(|_| lasts).map(|opposite| self.act(node, opposite)).transpose()?;
        } else {
            let mut network = self.registry.cluster.network.clone();
            network.undo(verb, self.registry.count());
            self.set_network(network)?;
        }
        Ok(format!("`{verb}` was undone"))
    }

    /// Undoes the verbs whose time is over.
    pub fn end_what_is_due(&mut self) -> Vec<anyhow::Result<String>> {
        self.faults.take_due(&mut self.registry).iter().map(|verb| self.undo(verb)).collect()
    }
}
