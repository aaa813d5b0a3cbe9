//! Injects faults into a running localnet, and halts its nodes.

use super::{
    node_process::signal,
    nodes::{Localnet, node_down},
};
use crate::events::{Code, Problem};
use anyhow::bail;
use std::time::{Duration, Instant};
use sundog_faults::{Diversion, Endpoint, Fault, LinkOrder, Network, Verb};
use sundog_net::{client::Client, scrape};
use sundog_platform::kernel::process::Signal;

/// How long a node may take to apply new rules.
const FOLLOW_WAIT: Duration = Duration::from_secs(10);
/// How often a node is asked whether it has applied them.
const ASK_EVERY: Duration = Duration::from_millis(10);

impl Localnet<'_> {
    /// Carries out `heal`, or a verb that it ends. Returns what is wrong now.
    pub fn set_fault(&mut self, verb: &Verb) -> anyhow::Result<String> {
        self.needs_faults()?;
        let mut network = self.cluster.network.clone();
        network.apply(verb, self.running.len())?;
        let message = match verb {
            Verb::Partition(_) => {
                self.can_part(&network)?;
                format!("partitioned: {}", network.partitioned(self.running.len()).unwrap_or_default())
            }
            Verb::Link(order) => {
                self.can_treat(order)?;
                let links: Vec<String> = network.links.iter().map(|link| format!("link {link}")).collect();
                if links.is_empty() { "no link has faults".into() } else { links.join("\n") }
            }
            Verb::Fault(fault) => fault.sentence(),
            _ if self.cluster.network.faults.is_empty() => "all nodes can reach each other again".into(),
            _ => "all nodes can reach each other again, and all faults are cleared".into(),
        };
        self.set_network(network).map(|()| message)
    }

    /// Makes these the faults.
    pub fn set_network(&mut self, network: Network) -> anyhow::Result<()> {
        let (nodes, old) = (0..self.running.len(), self.cluster.network.clone());
        for node in nodes.clone().filter(|node| old.has(*node, Fault::Corrupt) != network.has(*node, Fault::Corrupt)) {
            self.flip_byte(node, network.has(node, Fault::Corrupt))?;
        }
        let freed: Vec<usize> =
            nodes.filter(|node| old.has(*node, Fault::FullDisk) && !network.has(*node, Fault::FullDisk)).collect();
        self.cluster.network = network;
        for node in freed {
            // One that still runs may be ending at this moment.
            if self.running[node].failed || self.running[node].process.is_some() {
                self.restart(node)?;
            }
        }
        self.spread_rules()
    }

    /// Refuses what only the sender can do, if that is an Agave node.
    fn can_treat(&self, order: &LinkOrder) -> anyhow::Result<()> {
        for link in order.links(self.running.len()).filter(|link| self.is_agave(link.from)) {
            let (node, other) = (link.from, link.to);
            if self.is_agave(other) {
                bail!(
                    "nodes {node} and {other} both run Agave, and faults can only be injected on Sundog nodes; choose \
                     another node"
                );
            }
            if !order.only_blocks() {
                bail!(
                    Problem::new(Code::InvalidArgument)
                        .text(format!("node-{node} runs Agave, so its outgoing traffic can only be blocked; pass "))
                        .flag("--block")
                        .text(", or set the fault ")
                        .flag("--one-way")
                        .text(" from the other node")
                );
            }
        }
        Ok(())
    }

    /// Refuses a partition between two Agave nodes: the nodes themselves enforce it, and these cannot.
    fn can_part(&self, network: &Network) -> anyhow::Result<()> {
        let agave: Vec<usize> = (0..self.running.len()).filter(|node| self.is_agave(*node)).collect();
        match agave.windows(2).find(|pair| network.group_of(pair[0]) != network.group_of(pair[1])) {
            Some(pair) => bail!(
                "nodes {} and {} both run Agave and cannot be partitioned from each other; put them in the same group",
                pair[0],
                pair[1]
            ),
            None => Ok(()),
        }
    }

    /// Halts a node's process, or lets it continue.
    pub fn halt(&mut self, node: usize, halt: bool) -> anyhow::Result<String> {
        self.exists(node)?;
        let Some(pid) = self.cluster.nodes[node].pid else {
            bail!(node_down(node));
        };
        let paused = self.paused(node);
        match (halt, paused) {
            (true, true) => bail!(
                Problem::new(Code::NodePaused)
                    .text(format!("node-{node} is already paused; "))
                    .command(&[&"resume", &node])
                    .fixes_it()
                    .text(" resumes it")
            ),
            (false, false) => bail!(Problem::new(Code::NodeRunning).text(format!("node-{node} is not paused"))),
            (true, false) => {
                signal(pid, Signal::STOP)?;
                self.cluster.network.paused.push(node);
                Ok(format!("node-{node} is paused"))
            }
            (false, true) => {
                // When it wakes, it finds the rules that it has missed.
                self.send_rules(node);
                self.wake(node)?;
                self.wait_for_rules(node)?;
                Ok(format!("node-{node} has resumed"))
            }
        }
    }

    /// Whether a node's process is halted.
    pub fn paused(&self, node: usize) -> bool {
        self.cluster.network.paused.contains(&node)
    }

    /// Lets a halted process continue, so that it can receive requests.
    pub fn wake(&mut self, node: usize) -> anyhow::Result<()> {
        if self.paused(node) {
            self.cluster.network.paused.retain(|paused| *paused != node);
            if let Some(pid) = self.cluster.nodes[node].pid {
                signal(pid, Signal::CONT)?;
            }
        }
        Ok(())
    }

    /// How many slots `--conditions` keeps a node behind at this moment.
    pub fn profile_lag(&self, node: usize) -> Option<u8> {
        self.gateway.as_ref()?.lags.get(&node).copied()
    }

    /// The rules that a node has to follow at this moment, as one line.
    pub fn rules(&self, node: usize) -> String {
        let endpoints: Vec<Endpoint> = (self.cluster.nodes.iter().zip(&self.running))
            .map(|(listed, running)| Endpoint {
                identity: listed.identity.clone(),
                addresses: running.addresses.clone(),
            })
            .collect();
        let mut rules = self.cluster.network.rules(node, self.order, &endpoints);
        // The user's own `lag` takes precedence while it lasts.
        if let Some(slots) = self.profile_lag(node).filter(|_| rules.conduct.lag().is_none()) {
            rules.conduct.faults.push(Fault::Lag { slots });
        }
        serde_json::to_string(&rules).expect("rules serialise")
    }

    /// Sends every node that is not paused its rules, and waits until they are applied.
    pub fn spread_rules(&mut self) -> anyhow::Result<()> {
        self.order += 1;
        let awake: Vec<usize> = (0..self.running.len()).filter(|node| !self.paused(*node)).collect();
        awake.iter().for_each(|node| self.send_rules(*node));
        awake.iter().try_for_each(|node| self.wait_for_rules(*node))
    }

    /// Gives a node a diversion, and waits until it has it.
    pub fn divert(&mut self, node: usize, diversion: Diversion) -> anyhow::Result<String> {
        self.needs_faults().and(self.exists(node))?;
        let takes_orders = !self.is_agave(node) && !self.paused(node);
        let Some(process) = self.running[node].process.as_mut().filter(|_| takes_orders) else {
            bail!("node-{node} is down, is paused or runs Agave, so it cannot divert a transaction");
        };
        process.tell(&(serde_json::to_string(&diversion)? + "\n"));
        // A node reads its lines in order, so the number of the next rules acknowledges the diversion.
        self.order += 1;
        self.send_rules(node);
        self.wait_for_rules(node).map(|()| format!("node-{node} has the order"))
    }

    /// Tells all nodes the addresses of one that has just started, if there are faults that depend on them.
    pub fn spread_addresses(&mut self) -> anyhow::Result<()> {
        if self.cluster.network.is_whole() { Ok(()) } else { self.spread_rules() }
    }

    fn send_rules(&mut self, node: usize) {
        let line = self.rules(node) + "\n";
        if self.faults
            && !self.is_agave(node)
            && let Some(process) = &mut self.running[node].process
        {
            process.tell(&line);
        }
    }

    fn wait_for_rules(&mut self, node: usize) -> anyhow::Result<()> {
        if !self.faults || self.running[node].process.is_none() || self.is_agave(node) {
            return Ok(());
        }
        let url = self.cluster.nodes[node].metrics.clone();
        let client = Client::patient(&url, FOLLOW_WAIT);
        let deadline = Instant::now() + FOLLOW_WAIT;
        while Instant::now() < deadline {
            let page = client.get(&url).unwrap_or_default();
            if scrape::value(&page, "fault_order").is_some_and(|order| order >= self.order) {
                return Ok(());
            }
            // That a node has ended is among the news. It gets the rules with its next start.
            if self.check(node).is_err() {
                return Ok(());
            }
            std::thread::sleep(ASK_EVERY);
        }
        bail!(
            "node-{node} has not applied the fault rules after {} s; see its log, or restart it",
            FOLLOW_WAIT.as_secs()
        )
    }

    pub fn needs_faults(&self) -> anyhow::Result<()> {
        if !self.faults {
            let problem = Problem::new(Code::FaultsOff).text("fault injection is off on this localnet; start it with ");
            bail!(problem.flag_as("--faults", "`sundog localnet --faults`").fixes_it());
        }
        Ok(())
    }

    /// Checks that there is such a node.
    pub fn exists(&self, node: usize) -> anyhow::Result<()> {
        if node >= self.running.len() {
            let text = format!("there is no node {node}; nodes are 0 to {}", self.running.len() - 1);
            bail!(Problem::new(Code::NoSuchNode).text(text));
        }
        Ok(())
    }
}
