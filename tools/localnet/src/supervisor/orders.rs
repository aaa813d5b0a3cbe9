//! Carries out the verbs on a localnet, and undoes them when their time is over.

use super::nodes::Localnet;
use crate::{
    Ledgers,
    events::{Code, Problem},
    staking::Registration,
};
use anyhow::{bail, ensure};
use solana_keypair::Keypair;
use std::time::Duration;
use sundog_faults::{Act, Fault, NodeFault, Order, Verb};
use sundog_platform::clock::unix_ms;
use sundog_storage::files;

impl Localnet<'_> {
    /// Carries out an order, and returns what was done.
    pub fn obey(&mut self, Order { verb, span }: &Order, ledgers: &dyn Ledgers) -> anyhow::Result<String> {
        self.can_do(verb)?;
        let time = span.map(|span| span.time(Duration::from_millis(self.plan.slot_ms)).as_millis() as u64);
        // Nothing is done that could not be ended.
        self.timers.clone().set(verb, time)?;
        let done = match verb {
            Verb::Partition(_) | Verb::Fault(_) | Verb::Link(_) | Verb::Heal => self.set_fault(verb)?,
            Verb::Act(node, act) => self.act(*node, *act)?,
            Verb::Add => {
                let node = self.add(None)?;
                format!("node-{node} was added as an unstaked node; its RPC is {}", self.cluster.nodes[node].rpc)
            }
            Verb::HardFork(slot) => {
                self.needs_own_nodes("it cannot roll back to the restart slot")?;
                self.hard_fork(ledgers, *slot)?
            }
        };
        self.timers.set(verb, time.map(|time| unix_ms() + time))?;
        self.list_timers();
        Ok(match (span, verb) {
            (Some(span), _) => format!("{done}; it will be undone in {span}"),
            (_, Verb::Partition(_) | Verb::Fault(_)) => format!("{done}; `sundog localnet heal` clears it"),
            (_, Verb::Act(node, Act::Pause)) => format!("{done}; `sundog localnet resume {node}` resumes it"),
            (_, Verb::Act(node, Act::Kill | Act::Stop)) => {
                format!("{done}; `sundog localnet restart {node}` brings it back")
            }
            (_, Verb::Heal) if self.gateway.is_some() => format!("{done}; the gateway's profile still applies"),
            _ => done,
        })
    }

    fn can_do(&self, verb: &Verb) -> anyhow::Result<()> {
        ensure!(
            !verb.is_simulated(),
            "only the simulator supports `{verb}`; put it in a file for `sundog scenario run`"
        );
        if let Verb::Fault(NodeFault { node, .. }) | Verb::Act(node, Act::Lose { .. }) = verb {
            self.needs_faults().and(self.exists(*node))?;
            ensure!(
                !self.is_agave(*node),
                "node-{node} runs Agave, which does not support this fault; choose another node"
            );
        }
        match verb.needs_down().filter(|node| self.running[*node].process.is_some()) {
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
        self.exists(node)?;
        match act {
            Act::Kill | Act::PowerCut { .. } | Act::Stop => {
                self.end(node, act != Act::Stop)?;
                let ended = if act == Act::Stop { "stopped" } else { "killed" };
                Ok(format!("node-{node} was {ended}"))
            }
            Act::Restart { vote_without_tower } => {
                self.running[node].votes_without_tower = vote_without_tower;
                self.restart(node).map(|()| format!("node-{node} has started and will catch up"))
            }
            Act::Pause | Act::Resume => self.halt(node, act == Act::Pause),
            Act::Lose { what } => self.lose(node, what),
        }
    }

    /// Starts a node, after stopping it if it runs.
    pub fn restart(&mut self, node: usize) -> anyhow::Result<()> {
        if self.running[node].process.is_some() {
            self.end(node, false)?;
        }
        self.start(&[node])?;
        // If it starts with a wrong byte, it has taken that for a torn write, and cut it off.
        self.cluster.network.undo(&Fault::Corrupt.of(node), self.running.len());
        self.spread_addresses()
    }

    /// Starts a new node, with a stake in SOL or without, and returns its number.
    pub fn add(&mut self, stake: Option<u64>) -> anyhow::Result<usize> {
        let node = self.running.len();
        Registration::prepare(self.layout, &self.cluster, stake)?;
        files::write_keypair(&self.layout.of_node(node, "identity.json"), &Keypair::new(), true)?;
        self.adopt();
        self.restart(node)?;
        Ok(node)
    }

    /// Ends what a verb has begun, as far as it still lasts.
    pub fn undo(&mut self, verb: &Verb) -> anyhow::Result<String> {
        if let Verb::Act(node, act) = *verb {
            self.exists(node)?;
            let lasts = if act == Act::Pause { self.paused(node) } else { self.running[node].process.is_none() };
            act.opposite().filter(|_| lasts).map(|opposite| self.act(node, opposite)).transpose()?;
        } else {
            let mut network = self.cluster.network.clone();
            network.undo(verb, self.running.len());
            self.set_network(network)?;
        }
        Ok(format!("`{verb}` was undone"))
    }

    /// Undoes the verbs whose time is over.
    pub fn end_what_is_due(&mut self) -> Vec<anyhow::Result<String>> {
        let due = self.timers.due(unix_ms());
        self.list_timers();
        due.iter().map(|verb| self.undo(verb)).collect()
    }

    fn list_timers(&mut self) {
        self.cluster.timers = self.timers.waiting().iter().map(|(end, verb)| (verb.to_string(), *end)).collect();
    }

    /// Stops all nodes, and leaves no fault or unflushed write in the directory.
    pub fn close(&mut self) -> anyhow::Result<()> {
        self.stop_nodes();
        for node in 0..self.running.len() {
            // A ledger that cannot be mended is refused at the next start, with the remedy.
            let _ = self.undo(&Fault::Corrupt.of(node));
        }
        super::power_cut::flush_stopped(self)
    }
}
