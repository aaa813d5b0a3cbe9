//! The fault rules of a localnet's nodes, which they read from standard input.

use super::{processes::Processes, registry::Registry};
use anyhow::{bail, ensure};
use std::time::{Duration, Instant};
use sundog_client::{Client, scrape};
use sundog_console::events::{Code, Problem};
use sundog_faults::{Diversion, Endpoint, Fault, LinkOrder, Network};

/// How long a node may take to apply new rules.
const FOLLOW_WAIT: Duration = Duration::from_secs(10);
/// How often a node is asked whether it has applied them.
const ASK_EVERY: Duration = Duration::from_millis(10);

pub(crate) struct Faults {
    /// Whether the nodes accept fault rules.
    is_enabled: bool,
    /// The number of the latest rules. A node reports it once they apply.
    order: u64,
}

impl Faults {
    pub(crate) fn new(is_enabled: bool) -> Self {
        Self { is_enabled, order: 0 }
    }

    pub(crate) fn check_enabled(&self) -> anyhow::Result<()> {
        let problem =
            Problem::new(Code::FaultsOff).text("fault injection is off on this localnet; stop it, and start it with ");
        ensure!(
            self.is_enabled,
            problem.flag_as("--faults", "`sundog localnet --faults`").fixes_it()
        );
        Ok(())
    }

    /// The rules that a node has to follow at this moment, as one line. `None` if it takes no rules.
    pub(crate) fn rules(&self, registry: &Registry, node: usize) -> Option<String> {
        if !self.is_enabled || registry.is_agave(node) {
            return None;
        }
        let mut endpoints = Vec::new();
        for (listed, addresses) in registry.cluster.nodes.iter().zip(&registry.senders) {
            endpoints.push(Endpoint {
                identity: listed.identity.clone(),
                addresses: addresses.clone(),
                region: listed.region,
            });
        }

        let mut rules = registry.cluster.network.rules(node, self.order, &endpoints);
        // The user's own `lag` takes precedence while it lasts.
        if let Some(slots) = registry.profile_lag(node).filter(|_| rules.conduct.lag().is_none()) {
            rules.conduct.faults.push(Fault::Lag { slots });
        }
        Some(serde_json::to_string(&rules).expect("rules serialize"))
    }

    /// Sends every node that is not paused its rules, and waits until they are applied.
    pub(crate) fn spread(&mut self, registry: &mut Registry, processes: &mut Processes) -> anyhow::Result<()> {
        self.order += 1;
        let awake = Vec::from_iter(registry.nodes().filter(|node| !registry.is_paused(*node)));
        awake.iter().for_each(|node| self.send(registry, processes, *node));
        awake
            .iter()
            .try_for_each(|node| self.wait_for(registry, processes, *node))
    }

    /// Lets a paused node continue under the rules that it has missed.
    pub(crate) fn resume(&self, registry: &mut Registry, processes: &mut Processes, node: usize) -> anyhow::Result<()> {
        self.send(registry, processes, node);
        processes.set_paused(registry, node, false)?;
        self.wait_for(registry, processes, node)
    }

    /// Gives a node a diversion, and waits until it has it.
    pub(crate) fn divert(
        &mut self,
        registry: &mut Registry,
        processes: &mut Processes,
        node: usize,
        diversion: Diversion,
    ) -> anyhow::Result<String> {
        self.check_enabled().and(registry.check_exists(node))?;
        ensure!(
            registry.cluster.awake(node).is_some() && !registry.is_agave(node),
            "node-{node} is down, is paused or runs Agave, so it cannot divert a transaction"
        );
        processes.tell(node, &serde_json::to_string(&diversion)?);

        // A node reads its lines in order, so the number of the next rules acknowledges the diversion.
        self.order += 1;
        self.send(registry, processes, node);
        self.wait_for(registry, processes, node)
            .map(|()| format!("node-{node} has the order"))
    }

    fn send(&self, registry: &Registry, processes: &mut Processes, node: usize) {
        if let Some(rules) = self.rules(registry, node) {
            processes.tell(node, &rules);
        }
    }

    fn wait_for(&self, registry: &mut Registry, processes: &mut Processes, node: usize) -> anyhow::Result<()> {
        if !self.is_enabled || !registry.is_running(node) || registry.is_agave(node) {
            return Ok(());
        }

        let url = registry.cluster.nodes[node].metrics.clone();
        let client = Client::with_timeout(&url, FOLLOW_WAIT);
        let deadline = Instant::now() + FOLLOW_WAIT;
        while Instant::now() < deadline {
            let page = client.get(&url).unwrap_or_default();
            let has_applied = scrape::value(&page, "fault_order").is_some_and(|order| order >= self.order);
            // A node that has exited is reported elsewhere, and gets the rules with its next start.
            if has_applied || processes.check(registry, node).is_err() {
                return Ok(());
            }
            std::thread::sleep(ASK_EVERY);
        }
        let seconds = FOLLOW_WAIT.as_secs();
        bail!("node-{node} has not applied the fault rules after {seconds} s; see its log, or restart it")
    }
}

/// Refuses what only the sender can do, if that is an Agave node.
pub(crate) fn check_link(registry: &Registry, order: &LinkOrder) -> anyhow::Result<()> {
    for link in order
        .links(registry.count())
        .filter(|link| registry.is_agave(link.from))
    {
        let (node, other) = (link.from, link.to);
        if registry.is_agave(other) {
            bail!(
                "nodes {node} and {other} both run Agave, and faults can only be injected on Sundog nodes; choose \
                 another node"
            );
        }
        if !order.only_blocks() {
            bail!(
                Problem::new(Code::InvalidArgument)
                    .text(format!(
                        "node-{node} runs Agave, so its outgoing traffic can only be blocked; pass "
                    ))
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
pub(crate) fn check_partition(registry: &Registry, network: &Network) -> anyhow::Result<()> {
    let agave: Vec<usize> = registry.nodes().filter(|node| registry.is_agave(*node)).collect();
    match agave
        .windows(2)
        .find(|pair| network.group_of(pair[0]) != network.group_of(pair[1]))
    {
        Some(pair) => bail!(
            "nodes {} and {} both run Agave and cannot be partitioned from each other; put them in the same group",
            pair[0],
            pair[1]
        ),
        None => Ok(()),
    }
}
