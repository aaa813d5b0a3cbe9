//! Injects faults into a running localnet's network, and halts its nodes.

use super::{
    control::LinkOrder,
    network::{Endpoint, Link, Network},
    node_process::signal,
    nodes::Localnet,
};
use anyhow::bail;
use std::time::{Duration, Instant};
use sundog_os::net::{
    client::Client,
    faults::{Flow, Treatment},
    scrape,
};

/// How long a node may take to apply new rules.
const FOLLOW_WAIT: Duration = Duration::from_secs(10);
/// How often a node is asked whether it has applied them.
const ASK_EVERY: Duration = Duration::from_millis(10);

impl Localnet<'_> {
    /// Splits the nodes into groups that cannot reach each other.
    pub fn partition(&mut self, groups: &[Vec<usize>]) -> anyhow::Result<String> {
        self.needs_faults()?;
        let mut network = self.cluster.network.clone();
        network.partition(groups, self.running.len())?;
        self.can_part(&network)?;
        self.cluster.network = network;
        self.spread_rules()?;
        let groups = self.cluster.network.partitioned(self.running.len()).unwrap_or_default();
        Ok(format!("partitioned: {groups}; `sundog localnet heal` ends it"))
    }

    /// Refuses a partition between two Agave nodes: the nodes themselves enforce it, and these cannot.
    fn can_part(&self, network: &Network) -> anyhow::Result<()> {
        let agave: Vec<usize> = (0..self.running.len()).filter(|node| self.is_agave(*node)).collect();
        match agave.windows(2).find(|pair| network.group_of(pair[0]) != network.group_of(pair[1])) {
            Some(pair) => bail!(
                "nodes {} and {} are both Agave's, and nobody can keep them apart; put them into one group",
                pair[0],
                pair[1]
            ),
            None => Ok(()),
        }
    }

    /// Mends every link.
    pub fn heal(&mut self) -> anyhow::Result<String> {
        self.needs_faults()?;
        self.cluster.network.heal();
        self.spread_rules()?;
        Ok("every node can reach every other again".into())
    }

    /// Sets what happens to the traffic on a link.
    pub fn link(&mut self, order: &LinkOrder) -> anyhow::Result<String> {
        self.needs_faults()?;
        let (a, b) = order.ends;
        for node in [a, b] {
            self.exists(node)?;
        }
        if a == b {
            bail!("node {a} has no link to itself; name two nodes");
        }
        order.treatment.validate()?;
        let only_block = Treatment { block: order.treatment.block, ..Treatment::default() };
        if order.protocols == [Flow::Sync] && order.treatment != only_block {
            bail!(
                "bulk sync runs over TCP, which lost and late packets do not affect; give it --block, or another --protocol"
            );
        }
        let agave: Vec<usize> = [a, b].into_iter().filter(|node| self.is_agave(*node)).collect();
        match agave[..] {
            [a, b] => bail!(
                "nodes {a} and {b} are both Agave's, and faults can only be set where Sundog runs; name another node"
            ),
            [node] if order.treatment != only_block && !(order.one_way && node == b) => bail!(
                "node {node} is Agave's, so that what it sends can only be blocked; give --block, or set the fault --one-way from the other node"
            ),
            _ => {}
        }
        let directions: &[(usize, usize)] = if order.one_way { &[(a, b)] } else { &[(a, b), (b, a)] };
        for (from, to) in directions.iter().copied() {
            let (protocols, treatment) = (order.protocols.clone(), order.treatment);
            self.cluster.network.treat(Link { from, to, protocols, treatment });
        }
        self.spread_rules()?;
        let links: Vec<String> = self.cluster.network.links.iter().map(|link| format!("link {link}")).collect();
        Ok(if links.is_empty() { "no link has faults".into() } else { links.join("\n") })
    }

    /// Halts a node's process, or lets it continue.
    pub fn halt(&mut self, node: usize, halt: bool) -> anyhow::Result<String> {
        self.exists(node)?;
        let Some(pid) = self.cluster.nodes[node].pid else {
            bail!("node {node} is not running; `sundog localnet restart {node}` starts it");
        };
        let paused = self.paused(node);
        match (halt, paused) {
            (true, true) => bail!("node {node} is already paused; `sundog localnet resume {node}` resumes it"),
            (false, false) => bail!("node {node} is not paused"),
            (true, false) => {
                signal(pid, "STOP")?;
                self.cluster.network.paused.push(node);
                Ok(format!("node {node} is paused; `sundog localnet resume {node}` resumes it"))
            }
            (false, true) => {
                // When it wakes, it finds the rules that it has missed.
                self.send_rules(node);
                self.wake(node)?;
                self.wait_for_rules(node)?;
                Ok(format!("node {node} has resumed"))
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
                signal(pid, "CONT")?;
            }
        }
        Ok(())
    }

    /// The rules that a node has to follow at this moment, as one line.
    pub fn rules(&self, node: usize) -> String {
        let endpoints: Vec<Endpoint> = (self.cluster.nodes.iter().zip(&self.running))
            .map(|(listed, running)| Endpoint {
                identity: listed.identity.clone(),
                addresses: running.addresses.clone(),
            })
            .collect();
        let rules = self.cluster.network.rules(node, self.order, &endpoints);
        serde_json::to_string(&rules).expect("rules serialise")
    }

    /// Sends every node that is not paused its rules, and waits until they are applied.
    pub fn spread_rules(&mut self) -> anyhow::Result<()> {
        self.order += 1;
        let awake: Vec<usize> = (0..self.running.len()).filter(|node| !self.paused(*node)).collect();
        awake.iter().for_each(|node| self.send_rules(*node));
        awake.iter().try_for_each(|node| self.wait_for_rules(*node))
    }

    /// Tells all nodes the addresses of one that has just started, if there are faults that depend on them.
    pub fn spread_addresses(&mut self) -> anyhow::Result<()> {
        let network = &self.cluster.network;
        if network.groups.is_empty() && network.links.is_empty() { Ok(()) } else { self.spread_rules() }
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
            self.check(node)?;
            std::thread::sleep(ASK_EVERY);
        }
        bail!(
            "node {node} has not applied the fault rules after {} s; see its log, or restart it",
            FOLLOW_WAIT.as_secs()
        )
    }

    fn needs_faults(&self) -> anyhow::Result<()> {
        if !self.faults {
            bail!("this localnet runs without fault injection; start it with `sundog localnet --faults`");
        }
        Ok(())
    }

    /// Checks that there is such a node.
    pub fn exists(&self, node: usize) -> anyhow::Result<()> {
        if node >= self.running.len() {
            bail!("there is no node {node}; nodes are 0 to {}", self.running.len() - 1);
        }
        Ok(())
    }
}
