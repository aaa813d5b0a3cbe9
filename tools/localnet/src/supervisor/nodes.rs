//! The nodes of a running localnet: starting, stopping and checking on them.

use super::{
    agave, identities,
    interrupt::Interrupt,
    node_process::NodeProcess,
    ports::{self, Ports},
    power_cut,
};
use crate::{
    Cluster, ClusterNode, Layout,
    directory::{
        Claim,
        gateway::{ClusterFile, GatewayInfo},
        roster::{self, Roster},
        saves,
    },
    events::{self, Code, Problem},
    genesis::plan::Plan,
};
use anyhow::{Context as _, bail};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};
use sundog_net::bound::Bound;
use sundog_runtime::genesis::ChainSettings;
use sundog_storage::{files, store::FjallStore, unflushed};
use sundog_types::Hash;

/// Bulk sync connections that a node accepts from the one address that all nodes share: as many as it accepts in total.
const SYNC_CONNECTIONS: usize = 64;
/// Up to this slot, executing all blocks takes a new node only seconds.
const REPLAYED_SLOTS_MAX: u64 = 2_000;
/// The file in which a node tells the addresses that it has bound.
const BOUND: &str = "addresses.json";
/// How long a node may take to bind its sockets: opening a large ledger takes seconds, and fetching one minutes.
const BIND_WAIT: Duration = Duration::from_secs(300);

/// The addresses of a node, as text, as this machine reaches them: a node that listens on all of the machine's addresses
/// is reached on the one for itself.
fn reached(addresses: &str) -> String {
    addresses.replace("\"0.0.0.0:", "\"127.0.0.1:").replace("\"[::]:", "\"[::1]:")
}

/// A node of the localnet, whether it runs or not.
#[derive(Default)]
pub struct Running {
    /// Its process, while it runs.
    pub process: Option<NodeProcess>,
    /// The addresses that it sends packets to other nodes from, or sent them from when it last ran.
    pub addresses: Vec<SocketAddr>,
    /// Whether it ended without being asked to.
    pub failed: bool,
    /// Whether its next start lets it vote without a tower file.
    pub votes_without_tower: bool,
    /// The file in which `corrupt` has flipped a byte, and a hash of it since.
    pub corrupted: Option<(PathBuf, u64)>,
    /// Its tower file as it was at its last start.
    pub old_tower: Option<Vec<u8>>,
}

/// The localnet that this process runs.
pub struct Localnet<'a> {
    claim: &'a Claim<'a>,
    pub layout: &'a Layout,
    /// The program's file, looked up at the start: once another build has replaced it, the system reports a path that
    /// does not exist.
    program: PathBuf,
    pub ports: Ports,
    pub plan: Plan,
    /// The active stake in SOL of each validator that was added, by the node that it was created with.
    pub added_stakes: BTreeMap<usize, u64>,
    /// The execution settings in the genesis.
    pub settings: ChainSettings,
    /// The slot and bank hash of the restart that newly started nodes wait for, if there is one.
    pub wait: Option<(u64, Hash)>,
    /// Whether the nodes have fault injection.
    pub faults: bool,
    /// When faults end, in milliseconds since the Unix epoch.
    pub timers: sundog_faults::Timers,
    /// How much of its inputs each node keeps.
    pub record_mib: Option<u32>,
    /// Where the nodes get the accounts of a fork.
    pub fork_source: Option<String>,
    /// The file that caches those accounts.
    pub fork_cache: Option<PathBuf>,
    /// The address on which the nodes listen, if it was given.
    pub bind: Option<IpAddr>,
    /// Number of the latest fault rules that nodes were given.
    pub order: u64,
    /// What other programs can read about it.
    pub cluster: Cluster,
    /// The gateway of `--conditions`.
    pub gateway: Option<GatewayInfo>,
    pub running: Vec<Running>,
    /// What happened by itself and was not reported yet.
    news: Vec<String>,
    pub interrupt: Interrupt,
}

/// The error of a command that needs a running node.
pub fn node_down(node: usize) -> Problem {
    let problem = Problem::new(Code::NodeDown).text(format!("node-{node} is not running; "));
    problem.command(&[&"restart", &node]).fixes_it().text(" starts it")
}

impl<'a> Localnet<'a> {
    /// The nodes of a plan and those that were added later; none is running yet.
    pub fn new(claim: &'a Claim<'a>, ports: Ports, plan: Plan, interrupt: &Interrupt) -> anyhow::Result<Self> {
        let layout = claim.layout;
        let genesis = files::read_genesis(&layout.genesis())?;
        let genesis_hash = genesis.hash().to_string();
        let cluster = Cluster { genesis_hash, faucet: "faucet.json".into(), ..Cluster::default() };
        let program = std::env::current_exe().context("cannot locate this executable")?;
        let ((running, news, timers, record_mib), interrupt) = (Default::default(), interrupt.clone());
        let (wait, order, faults, bind) = (None, 0, false, None);
        let mut localnet = Self {
            claim,
            layout,
            program,
            ports,
            plan,
            added_stakes: BTreeMap::new(),
            settings: ChainSettings::of(&genesis)?,
            wait,
            faults,
            timers,
            record_mib,
            fork_source: None,
            fork_cache: None,
            bind,
            order,
            cluster,
            gateway: None,
            running,
            news,
            interrupt,
        };
        for _ in 0..localnet.plan.stakes.len() {
            localnet.adopt();
        }
        while layout.of_node(localnet.running.len(), "identity.json").exists() {
            localnet.adopt();
        }
        identities::refresh(&mut localnet, &[])?;
        Ok(localnet)
    }

    /// Adds a node to the list, without its keys and stake.
    pub fn adopt(&mut self) {
        let node = self.running.len();
        let name = Layout::node_name(node);
        let is_agave = self.is_agave(node);
        self.cluster.nodes.push(ClusterNode {
            client: is_agave.then(|| agave::CLIENT.to_owned()),
            log: format!("{name}/validator.log"),
            ledger: format!("{name}/{}", if is_agave { agave::CLIENT } else { "ledger" }),
            name,
            ..ClusterNode::default()
        });
        self.running.push(Running::default());
    }

    /// Starts nodes side by side and waits for their addresses. Those that choose them themselves are not waited for.
    pub fn start(&mut self, nodes: &[usize]) -> anyhow::Result<()> {
        // No node may start while only some ledgers are restored.
        saves::Store::new(self.layout).finish_restore()?;
        identities::refresh(self, nodes)?;
        // A node without a ledger needs an entrypoint that has one.
        let mut nodes = nodes.to_vec();
        nodes.sort_by_cached_key(|node| !FjallStore::is_at(&self.layout.of_node(*node, "ledger")));
        for node in &nodes {
            if self.is_agave(*node) {
                self.start_agave(*node)?;
            } else {
                self.start_own(*node)?;
            }
        }
        if self.plan.untried {
            power_cut::flush_new(self)?;
        }
        nodes.iter().try_for_each(|node| if self.is_agave(*node) { Ok(()) } else { self.wait_for_addresses(*node) })
    }

    fn start_own(&mut self, node: usize) -> anyhow::Result<()> {
        let _ = std::fs::remove_file(self.layout.of_node(node, BOUND));
        self.running[node].old_tower = self.tower_file(node)?.load().ok().flatten();
        let log = self.layout.of_node(node, "validator.log");
        let process = NodeProcess::start(&mut self.command(node)?, &log, self.claim.share()?)?;
        self.runs(node, process);
        // Nodes that start beside it find it there.
        let host = self.bind.filter(|host| !host.is_unspecified()).unwrap_or(Ipv4Addr::LOCALHOST.into());
        self.cluster.nodes[node].gossip = SocketAddr::from((host, self.ports.gossip(node)?)).to_string();
        Ok(())
    }

    fn wait_for_addresses(&mut self, node: usize) -> anyhow::Result<()> {
        let bound = self.layout.of_node(node, BOUND);
        let deadline = Instant::now() + BIND_WAIT;
        loop {
            if let Some(addresses) = std::fs::read_to_string(&bound)
                .ok()
                .and_then(|text| serde_json::from_str::<Bound>(&reached(&text)).ok())
            {
                self.cluster.nodes[node].bound(&addresses);
                self.running[node].addresses = addresses.between_nodes().to_vec();
                return Ok(());
            }
            self.check(node)?;
            if self.interrupt.is_asked() {
                bail!("node-{node} was interrupted during startup");
            }
            if Instant::now() > deadline {
                let seconds = BIND_WAIT.as_secs();
                let log = self.layout.of_node(node, "validator.log");
                bail!("node-{node} did not bind its sockets within {seconds} s; see {}", log.display());
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    fn runs(&mut self, node: usize, process: NodeProcess) {
        (self.cluster.nodes[node].pid, self.cluster.nodes[node].ended) = (Some(process.pid()), None);
        (self.running[node].process, self.running[node].failed) = (Some(process), false);
    }

    fn start_agave(&mut self, node: usize) -> anyhow::Result<()> {
        let (mut command, ports) = self.agave_command(node)?;
        let log = self.layout.of_node(node, "validator.log");
        let process = NodeProcess::start(&mut command, &log, self.claim.share()?)?.ended_by_signal()?;
        self.runs(node, process);
        let at = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        self.running[node].addresses = (ports.others.0..=ports.others.1).chain([ports.gossip]).map(at).collect();
        let listed = &mut self.cluster.nodes[node];
        listed.gossip = at(ports.gossip).to_string();
        (listed.rpc, listed.websocket) = (format!("http://{}", at(ports.rpc)), format!("ws://{}", at(ports.rpc + 1)));
        // It is asked for the others once it answers.
        (listed.tpu, listed.tvu_quic) = Default::default();
        Ok(())
    }

    /// The command line that starts a node. It names one entrypoint and no other peer.
    fn command(&mut self, node: usize) -> anyhow::Result<Command> {
        let file = |name: &str| self.layout.of_node(node, name);
        let mut command = Command::new(&self.program);
        // The localnet outlives a failed node, whose error must not read as its own.
        command.env_remove(events::VARIABLE);
        command.args(["validator", "--stop-with-stdin", "--log"]).arg(file("validator.log"));
        command.arg("--identity").arg(roster::identity_file(self.layout, node));
        command.arg("--ledger").arg(file("ledger")).arg("--genesis").arg(self.genesis_of(node)?);
        // Else a node without a ledger would begin one of another chain.
        command.arg("--expected-genesis-hash").arg(&self.cluster.genesis_hash);
        command.arg("--faucet").arg(self.layout.faucet());
        let roster = Roster::read(self.layout, self.running.len())?;
        if let Some(vote_account) = roster.vote_account(&roster.current[node]) {
            command.arg("--vote-account").arg(vote_account);
        }
        if let Some(entrypoint) = self.cluster.entrypoint(node) {
            command.arg("--entrypoint").arg(&entrypoint.gossip);
        }
        // All nodes share one address.
        command.arg("--sync-connections-per-address").arg(SYNC_CONNECTIONS.to_string());
        // They also share one machine: data that survives the end of a process is as safe as the cluster itself.
        command.args(["--wait-for-disk", "false"]);
        for slot in &self.plan.hard_forks {
            command.arg("--hard-fork").arg(slot.to_string());
        }
        if let Some(shreds) = self.plan.limit_ledger_size {
            command.arg("--limit-ledger-size").arg(shreds.to_string());
        }
        command.args(self.way_to_join());
        if let Some((slot, hash)) = &self.wait {
            command.arg("--wait-for-supermajority").arg(slot.to_string());
            command.arg("--expected-bank-hash").arg(hash.to_string());
        }
        if let Some(fanout) = self.plan.fanout {
            command.arg("--turbine-fanout").arg(fanout.to_string());
        }
        if let Some(bind) = self.bind {
            command.arg("--bind-address").arg(bind.to_string());
            if bind.is_unspecified() {
                // The other nodes are on this machine, and none of them sees it from outside.
                let here = if bind.is_ipv4() { "127.0.0.1" } else { "::1" };
                command.args(["--public-address", here, "--port-check", "false"]);
            }
        }
        // The URL has a token, so it stays off the command line.
        command.envs(self.fork_source.iter().map(|url| ("SUNDOG_FORK_SOURCE", url)));
        command.args(self.record_mib.map(|mib| format!("--record-mib={mib}")));
        command
            .args(std::mem::take(&mut self.running[node].votes_without_tower).then_some("--vote-without-tower=true"));
        if self.faults {
            // The network's faults apply to it from its first packet on.
            command.args(["--faults", "true", "--fault-rules"]).arg(self.rules(node));
        }
        for (flag, port) in self.ports.of(node)? {
            let is_taken = || {
                sundog_net::sockets::bind_exclusively((self.bind.unwrap_or(Ipv4Addr::LOCALHOST.into()), port).into())
                    .is_err()
            };
            command.arg(flag).arg(if flag == ports::GRPC && is_taken() { 0 } else { port }.to_string());
        }
        Ok(command)
    }

    /// The flags that tell a node without a ledger where to start: from genesis, which gives it all blocks, or from the
    /// state of the others, by the checkpoints in their directories.
    fn way_to_join(&self) -> Vec<String> {
        let is_old = self.layout.roots().iter().any(|root| root.slot.get() > REPLAYED_SLOTS_MAX);
        // The first blocks may be gone everywhere; and an older release may have made a restart, whose block must not be
        // executed by newer rules.
        let is_cut = self.plan.limit_ledger_size.is_some() && !self.plan.untried;
        let fetches = is_old || is_cut || !self.plan.hard_forks.is_empty();
        let checkpoints = self.layout.checkpoints().into_iter().map(|checkpoint| format!("--checkpoint={checkpoint}"));
        checkpoints.chain([format!("--fetch-snapshot={fetches}")]).collect()
    }

    /// Writes `cluster.json`, which tells other programs about the localnet.
    pub fn write_cluster(&self) -> anyhow::Result<()> {
        let file = ClusterFile { cluster: &self.cluster, gateway: self.gateway.as_ref() };
        Ok(unflushed::write_json(&self.layout.cluster(), &file)?)
    }

    /// Fails if a node ended without being asked to.
    pub fn check(&mut self, node: usize) -> anyhow::Result<()> {
        let ended = self.running[node].process.as_mut().map(NodeProcess::ended).transpose()?.flatten();
        let Some(why) = ended else { return Ok(()) };
        self.mark_ended(node, why.clone());
        self.running[node].failed = true;
        let log = self.layout.of_node(node, "validator.log");
        let message = format!("node-{node} exited unexpectedly: {why}; its log is {}", log.display());
        self.news.push(format!("{message}; `sundog localnet restart {node}` brings it back"));
        bail!(message);
    }

    /// Checks on all nodes; returns what has happened by itself since the last call.
    pub fn look_after(&mut self) -> Vec<String> {
        for node in 0..self.running.len() {
            // Errors are among the news.
            let _ = self.check(node);
        }
        std::mem::take(&mut self.news)
    }

    /// The nodes that should answer: those that run and are neither paused nor kept behind, and those that failed.
    pub fn awaited(&self) -> Vec<usize> {
        let awaited = |node: &usize| {
            let running = &self.running[*node];
            running.failed || running.process.is_some() && !self.paused(*node) && self.profile_lag(*node).is_none()
        };
        (0..self.running.len()).filter(awaited).collect()
    }

    /// The nodes that ended without being asked to, and were not started again.
    pub fn failed(&self) -> Vec<usize> {
        (0..self.running.len()).filter(|node| self.running[*node].failed).collect()
    }

    /// Records that a node is not running, and why.
    fn mark_ended(&mut self, node: usize, why: String) {
        self.running[node].process = None;
        (self.cluster.nodes[node].pid, self.cluster.nodes[node].ended) = (None, Some(why));
        self.cluster.network.paused.retain(|paused| *paused != node);
        // Its lag returns once it has caught up.
        if let Some(gateway) = &mut self.gateway {
            gateway.lags.remove(&node);
        }
    }

    /// Ends a node, cleanly or at once.
    pub fn end(&mut self, node: usize, at_once: bool) -> anyhow::Result<()> {
        self.exists(node)?;
        self.wake(node)?;
        let Some(mut process) = self.running[node].process.take() else {
            bail!(node_down(node));
        };
        self.mark_ended(node, if at_once { "killed on request" } else { "stopped on request" }.to_owned());
        if at_once {
            process.kill()?;
        } else {
            process.ask_to_end();
        }
        Ok(process.wait(Instant::now())?)
    }

    /// Stops all nodes cleanly, at the same time.
    pub fn stop_nodes(&mut self) {
        let mut processes = Vec::new();
        for node in 0..self.running.len() {
            let _ = self.wake(node);
            if let Some(mut process) = self.running[node].process.take() {
                process.ask_to_end();
                processes.push(process);
                self.mark_ended(node, "stopped on request".to_owned());
            }
        }
        let asked = Instant::now();
        for process in processes {
            let _ = process.wait(asked);
        }
    }

    /// Records that a block was confirmed: from then on there is something to lose in the directory.
    pub fn tried(&mut self) {
        let plan = Plan { untried: false, ..self.plan.clone() };
        // If the disk is full, this is retried until there is room.
        if self.plan.untried && files::write_json(&self.layout.plan(), &plan).is_ok() {
            self.plan = plan;
        }
    }

    /// Records a hard fork for all later starts. Nodes started next wait for it until `wait` is cleared.
    pub fn agree(&mut self, slot: u64, hash: Hash) -> anyhow::Result<()> {
        let mut plan = self.plan.clone();
        plan.hard_forks.push(slot);
        files::write_json(&self.layout.plan(), &plan)?;
        (self.plan, self.wait) = (plan, Some((slot, hash)));
        Ok(())
    }
}
