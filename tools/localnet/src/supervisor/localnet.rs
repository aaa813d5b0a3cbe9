//! A running localnet: its parts, and the steps that involve several of them.

use super::{
    clients::Clients,
    damage::Damage,
    faults::Faults,
    identities,
    launcher::{self, Boot, Launcher, PORT_TAKEN},
    power_cut,
    processes::Processes,
    registry::Registry,
};
use crate::{Ledgers, directory::saves, spec::RunSpec, staking::Registration};
use anyhow::{Context as _, bail, ensure};
use solana_keypair::Keypair;
use std::time::{Duration, Instant};
use sundog_client::admin::SetIdentity;
use sundog_console::{Interrupt, events::Problem, orders::OrderTimers};
use sundog_faults::{Fault, Region};
use sundog_storage::{files, store::FjallStore};

/// How long a node may take to bind its sockets: opening a large ledger takes seconds, and fetching one minutes.
const BIND_WAIT: Duration = Duration::from_secs(300);
/// How often the nodes get other ports after another program has taken one.
const RELAUNCHES_MAX: usize = 16;

/// The localnet that this process runs.
pub(crate) struct Localnet {
    pub registry: Registry,
    pub launcher: Launcher,
    pub processes: Processes,
    pub faults: Faults,
    pub(super) clients: Clients,
    pub(super) timers: OrderTimers,
    pub damage: Damage,
    pub interrupt: Interrupt,
}

impl Localnet {
    /// No node is running yet.
    pub(crate) fn new(run: &RunSpec, registry: Registry, launcher: Launcher, interrupt: &Interrupt) -> Self {
        Self {
            timers: OrderTimers::new(registry.plan.slot_ms),
            registry,
            launcher,
            processes: Processes::default(),
            faults: Faults::new(run.has_faults),
            clients: Clients::default(),
            damage: Damage::default(),
            interrupt: interrupt.clone(),
        }
    }

    /// Repairs what the last run left unfinished. Identities come first, because they decide whose towers are reconciled.
    pub(crate) fn recover(&mut self, ledgers: &dyn Ledgers, notify: &dyn Fn(&str)) -> anyhow::Result<()> {
        identities::recover(&mut self.registry, notify)?;
        power_cut::recover(&self.registry, ledgers, notify)
    }

    /// Gives a running node another identity, and returns the report for the user.
    pub(super) fn set_identity(&mut self, node: usize, request: &SetIdentity) -> anyhow::Result<String> {
        let report = identities::set(&mut self.registry, node, request)?;
        self.damage.remember_tower(&self.registry, node)?;
        self.spread_addresses()?;
        Ok(report)
    }

    /// Starts nodes side by side, and waits until Sundog's have bound their ports.
    pub(crate) fn start(&mut self, nodes: impl IntoIterator<Item = usize>, boot: Boot) -> anyhow::Result<()> {
        let mut nodes = Vec::from_iter(nodes);
        // No node may start while only some ledgers are restored.
        saves::Store::new(&self.registry.layout).finish_restore()?;
        self.registry.refresh_identities(&nodes)?;

        // A node without a ledger needs an entrypoint that has one.
        nodes.sort_by_cached_key(|node| !FjallStore::is_at(&self.registry.layout.of_node(*node, "ledger")));
        for _ in 0..RELAUNCHES_MAX {
            match self.launch_all(&nodes, boot) {
                Err(exit) if !exit.is::<Problem>() && nodes.iter().any(|node| self.lost_port(*node)) => {}
                done => return done,
            }
            // All of them start over, because their entrypoint's port may now belong to another cluster.
            for node in &nodes {
                if self.registry.is_running(*node) {
                    self.processes.kill(&mut self.registry, *node)?;
                }
            }
        }
        bail!("other programs keep taking the nodes' ports; stop them, or start the localnet after them")
    }

    fn lost_port(&self, node: usize) -> bool {
        self.registry.cluster.failed.contains(&node) && self.registry.layout.of_node(node, PORT_TAKEN).exists()
    }

    fn launch_all(&mut self, nodes: &[usize], boot: Boot) -> anyhow::Result<()> {
        let (agave_nodes, sundog_nodes): (Vec<usize>, Vec<usize>) =
            nodes.iter().partition(|node| self.registry.is_agave(**node));
        for &node in &sundog_nodes {
            self.launch(node, boot)?;
        }
        if self.registry.plan.untried {
            power_cut::flush_new(&self.registry)?;
        }
        for &node in &sundog_nodes {
            self.wait_for_addresses(node)?;
        }

        // Agave exits if its entrypoint does not listen yet.
        for node in agave_nodes {
            self.launch(node, boot)?;
        }
        Ok(())
    }

    fn launch(&mut self, node: usize, boot: Boot) -> anyhow::Result<()> {
        self.damage.remember_tower(&self.registry, node)?;
        let rules = self.faults.rules(&self.registry, node);
        let process = self.launcher.launch(&mut self.registry, node, boot, rules)?;
        self.processes.insert(&mut self.registry, node, process);
        Ok(())
    }

    fn wait_for_addresses(&mut self, node: usize) -> anyhow::Result<()> {
        let log = self.registry.layout.of_node(node, "validator.log");
        let deadline = Instant::now() + BIND_WAIT;
        loop {
            if let Some(addresses) = launcher::bound_addresses(&self.registry, node) {
                self.registry.cluster.nodes[node].bound(&addresses);
                self.registry.senders[node] = addresses.between_nodes().to_vec();
                return Ok(());
            }

            self.processes.check(&mut self.registry, node)?;
            ensure!(!self.interrupt.is_asked(), "node-{node} was interrupted during startup");
            let seconds = BIND_WAIT.as_secs();
            ensure!(
                Instant::now() < deadline,
                "node-{node} did not bind its sockets within {seconds} s; see {}",
                log.display()
            );
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Fails if any of these nodes could not be started again.
    pub(super) fn check_startable(&mut self, nodes: impl IntoIterator<Item = usize>) -> anyhow::Result<()> {
        for node in nodes {
            self.launcher
                .check(&self.registry, node)
                .context("nothing was changed")?;
        }
        Ok(())
    }

    /// Fails while a node without a ledger could not join. It cannot replay a block that removed stake, so it needs a
    /// state from after that block, with its checkpoint.
    fn check_joinable(&self) -> anyhow::Result<()> {
        let Registry { layout, plan, .. } = &self.registry;
        let Some(destake) = plan.destakes.iter().filter(|slot| plan.hard_forks.contains(slot)).max() else {
            return Ok(());
        };

        let mut roots = layout.roots().into_iter();
        if !roots.any(|root| root.slot.get() >= *destake && !root.checkpoints().is_empty()) {
            bail!(
                "a node without a ledger cannot join yet, because the nodes serve no state from after stake was \
                 removed; try again once about 300 blocks have followed that restart"
            );
        }
        Ok(())
    }

    /// Starts a node, after stopping it if it runs.
    pub(crate) fn restart(&mut self, node: usize, boot: Boot) -> anyhow::Result<()> {
        if !FjallStore::is_at(&self.registry.layout.of_node(node, "ledger")) {
            self.check_joinable()?;
        }
        if self.registry.is_running(node) {
            self.check_startable([node])?;
            self.processes.stop(&mut self.registry, node)?;
        }
        self.start([node], boot)?;

        // If it starts with a wrong byte, it has taken that for a torn write, and cut it off.
        let count = self.registry.count();
        self.registry.cluster.network.undo(&Fault::Corrupt.of(node), count);
        self.spread_addresses()
    }

    /// Starts a new node, with a stake in SOL or without, and returns its number.
    pub(crate) fn add(&mut self, stake: Option<u64>, region: Option<Region>) -> anyhow::Result<usize> {
        self.check_joinable()?;
        self.registry.place_next(region)?;
        let Registry { layout, cluster, .. } = &self.registry;
        let node = self.registry.count();
        Registration::prepare(layout, cluster, stake)?;
        files::write_keypair(&layout.of_node(node, "identity.json"), &Keypair::new(), true)?;

        self.registry.adopt();
        self.restart(node, Boot::Normal)?;
        Ok(node)
    }

    /// Gives every node and every client's relay its fault rules, and waits until they apply.
    pub(crate) fn spread_rules(&mut self) -> anyhow::Result<()> {
        self.clients.update(&mut self.registry.cluster)?;
        self.faults.spread(&mut self.registry, &mut self.processes)
    }

    /// Tells the relays the addresses of the nodes that have just started, and the other nodes too if faults or regions
    /// depend on them.
    pub(crate) fn spread_addresses(&mut self) -> anyhow::Result<()> {
        if self.registry.cluster.network.is_whole() && self.registry.plan.regions.is_empty() {
            self.clients.update(&mut self.registry.cluster)
        } else {
            self.spread_rules()
        }
    }

    /// Stops all nodes, and leaves no fault or unflushed write in the directory.
    pub(crate) fn close(&mut self) -> anyhow::Result<()> {
        self.processes.stop_all(&mut self.registry);
        for node in self.registry.nodes() {
            // A ledger that cannot be restored is refused at the next start, with the remedy.
            let _ = self.undo(&Fault::Corrupt.of(node));
        }
        power_cut::flush_stopped(&self.registry, self.launcher.fork_cache.as_deref())
    }
}
