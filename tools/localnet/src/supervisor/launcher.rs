//! Gives a node its ports and its command line, and starts its process.

use super::{agave_node, damage, node_process::NodeProcess, registry::Registry};
use crate::{
    binary,
    directory::{
        roster::{self, Roster},
        setups,
    },
    flags::{Flag, environment::variable_of, senders::SenderFlags},
    genesis::accounts::Fork,
    ports::{Ports, Service},
    spec::RunSpec,
};
use anyhow::{Context as _, ensure};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    net::IpAddr,
    path::{Path, PathBuf},
    process::Command,
    time::SystemTime,
};
use sundog_console::{
    claim::Claim,
    cluster::{builds::NodeBuild, setup::NodeSetup},
    events::{self, Code, Problem},
    server::reached,
};
use sundog_net::bound::Bound;
use sundog_os::{kernel::priority, systemd};
use sundog_storage::files;
use sundog_types::Hash;

/// Bulk sync connections that a node accepts from the one address that all nodes share: as many as it accepts in total.
const SYNC_CONNECTIONS: usize = 64;
/// Up to this slot, executing all blocks takes a new node only seconds.
const REPLAYED_SLOTS_MAX: u64 = 2_000;
/// The nodes of a localnet that has more than this many for each CPU run at a lower priority.
const NODES_PER_CPU_MAX: usize = 8;
/// The file in which a node lists the addresses that it has bound.
const BOUND: &str = "addresses.json";
/// A node creates this if a program took one of its ports after our check.
pub(super) const PORT_TAKEN: &str = "port-taken";
/// The file that a node creates when its peers have purged the blocks that it needs.
pub(super) const STRANDED: &str = "stranded";
/// The same for a node that has already tried to rejoin.
pub(super) const STILL_STRANDED: &str = "still-stranded";
/// The file that tells a resumed node that the user had paused it.
pub(super) const WAS_PAUSED: &str = "was-paused";
/// Names the file of [`Layout::starting`](sundog_console::Layout::starting). Unlike a flag, it does not upset an older build.
pub const STARTING_VARIABLE: &str = "_SUNDOG_STARTING_FILE";
/// The same for `cluster.json`, in which a node finds the names for its log.
pub const CLUSTER_VARIABLE: &str = "_SUNDOG_CLUSTER_FILE";

/// What a node does after one particular start.
#[derive(Clone, Copy)]
pub(crate) enum Boot {
    Normal,
    VoteWithoutTower,
    /// It first replaces its ledger with a recent state.
    Rejoin,
    /// It waits for the other nodes at this slot and bank hash, as after a hard fork.
    AwaitSupermajority(u64, Hash),
}

pub(crate) struct Launcher {
    /// The program's file, looked up at the start: once another build has replaced it, the system reports a path that
    /// does not exist.
    program: PathBuf,
    /// That file's version, and when it was last modified.
    own_version: Option<(SystemTime, Option<String>)>,
    /// A share of the directory's claim, for each node to hold.
    lock: File,
    pub ports: Ports,
    ip: IpAddr,
    record_mib: Option<u32>,
    shares_machine: Option<bool>,
    sender_flags: SenderFlags,
    locked_methods: Vec<String>,
    hides_forks: bool,
    signs_any_airdrop: bool,
    /// Where the nodes get the accounts of a fork, and the file that caches them.
    fork_source: Option<String>,
    pub fork_cache: Option<PathBuf>,
    /// The warnings that were not printed yet.
    pub warnings: Vec<Problem>,
    /// The variables that were reported as overridden: at most one for each setting.
    overridden: BTreeSet<String>,
    /// Whether the nodes run at a lower priority. The first start decides, so that a node added later is not starved.
    is_lowered: Option<bool>,
}

impl Launcher {
    /// Also starts serving the fork, if there is one.
    pub(crate) fn new(run: &RunSpec, claim: &Claim<'_>, ports: Ports, fork: Option<Fork>) -> anyhow::Result<Self> {
        Ok(Self {
            program: std::env::current_exe().context("cannot locate this executable")?,
            own_version: None,
            lock: claim.share()?,
            ports,
            ip: run.ports.ip,
            record_mib: run.record_mib,
            shares_machine: run.shares_machine,
            sender_flags: run.sender_flags.clone(),
            locked_methods: run.locked_methods.clone(),
            hides_forks: run.hides_forks,
            signs_any_airdrop: run.signs_any_airdrop,
            fork_cache: fork.as_ref().map(Fork::cache_path),
            fork_source: fork.map(Fork::serve).transpose()?,
            warnings: Vec::new(),
            overridden: BTreeSet::new(),
            is_lowered: None,
        })
    }

    /// The `sundog` that nodes run unless they have another.
    pub(crate) fn program(&self) -> &Path {
        &self.program
    }

    /// Starts a node, with these fault rules from its first packet on.
    pub(crate) fn launch(
        &mut self,
        registry: &mut Registry,
        node: usize,
        boot: Boot,
        rules: Option<String>,
    ) -> anyhow::Result<NodeProcess> {
        self.warnings.extend(self.ports.assign(node)?);
        let log = registry.layout.of_node(node, "validator.log");
        if registry.is_agave(node) {
            let ports = self.ports.agave(node)?;
            agave_node::list_addresses(registry, node, &ports);
            let mut command = agave_node::command(registry, node, &ports)?;
            command.args(&self.sender_flags.agave);
            self.yield_if_many(&mut command, registry);
            return NodeProcess::start(&mut command, &log, self.lock.try_clone()?);
        }

        // Nodes that start beside it need this address before it has bound the others.
        registry.cluster.nodes[node].gossip =
            reached((self.ip, self.ports.port(node, Service::Gossip)).into()).to_string();
        for file in [BOUND, PORT_TAKEN, STRANDED, STILL_STRANDED, WAS_PAUSED] {
            let _ = fs::remove_file(registry.layout.of_node(node, file));
        }

        let mut command = self.command(registry, node, boot)?;
        let setup = registry.setups.of(node);
        registry.cluster.builds[node] = NodeBuild {
            version: self.version_of(&setup),
            setup,
        };
        self.report_overridden_variables(&command, &registry.cluster.builds[node].setup);
        if let Some(rules) = rules {
            command.args(["--faults", "true", "--fault-rules", &rules]);
        }
        self.yield_if_many(&mut command, registry);
        NodeProcess::start(&mut command, &log, self.lock.try_clone()?)
    }

    /// Fails if a node could not be started now. A command asks this before it stops the node.
    pub(crate) fn check(&mut self, registry: &Registry, node: usize) -> anyhow::Result<()> {
        let setup = registry.setups.of(node);
        let agave = registry.plan.agave.as_ref().filter(|_| registry.is_agave(node));
        let (program, runs) = match agave {
            // A bare name is looked up in `PATH`.
            Some(agave) => (agave.program.clone(), binary::version(&agave.program).is_ok()),
            None => (
                setup.binary.clone().unwrap_or_else(|| self.program.clone()),
                self.version_of(&setup).is_some(),
            ),
        };
        let remedy = if setup.binary.is_some() {
            ", or restart the node with another --binary"
        } else {
            ""
        };
        ensure!(
            runs,
            "node-{node} needs {}, which is gone or does not run; put it back{remedy}",
            program.display()
        );

        let Registry { layout, .. } = registry;
        for keypair in [roster::identity_file(layout, node), layout.faucet()] {
            files::read_keypair(&keypair)?;
        }
        ensure!(
            layout.genesis().is_file(),
            "{} is gone; put it back",
            layout.genesis().display()
        );
        Ok(())
    }

    /// A new build may have replaced the program's file since the last start.
    fn version_of(&mut self, setup: &NodeSetup) -> Option<String> {
        if let Some(file) = &setup.binary {
            return binary::version(file).ok();
        }
        let modified = fs::metadata(&self.program).and_then(|file| file.modified()).ok()?;
        self.own_version.take_if(|(known, _)| *known != modified);
        self.own_version
            .get_or_insert_with(|| (modified, binary::version(&self.program).ok()))
            .1
            .clone()
    }

    /// Among the threads of very many busy nodes, the supervisor, `status` and a browser would get a few percent of a CPU.
    fn yield_if_many(&mut self, command: &mut Command, registry: &Registry) {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        if *self
            .is_lowered
            .get_or_insert(registry.cluster.nodes.len() > NODES_PER_CPU_MAX * cpus)
        {
            priority::start_lowered(command);
        }
    }

    /// The command line of a node that has its ports. It names one entrypoint and no other peer.
    pub(crate) fn command(&self, registry: &Registry, node: usize, boot: Boot) -> anyhow::Result<Command> {
        let Registry { layout, cluster, .. } = registry;
        let setup = registry.setups.of(node);
        let mut command = Command::new(setup.binary.as_ref().unwrap_or(&self.program));
        // The localnet outlives a failed node, whose error must not read as its own. It has also resolved its options.
        for variable in Flag::all()
            .filter_map(|flag| flag.row().variable)
            .chain([events::VARIABLE, systemd::SOCKET_VARIABLE])
        {
            command.env_remove(variable);
        }
        // The URL has a token, so it stays off the command line.
        command.envs(self.fork_source.iter().map(|url| ("SUNDOG_FORK_SOURCE", url)));
        command.env(STARTING_VARIABLE, layout.starting());
        command.env(CLUSTER_VARIABLE, layout.cluster());

        command
            .args(["validator", "--supervisor-rpc", "--log"])
            .arg(layout.of_node(node, "validator.log"));
        command.arg("--identity").arg(roster::identity_file(layout, node));
        command.arg("--ledger").arg(layout.of_node(node, "ledger"));
        command
            .arg("--genesis")
            .arg(damage::genesis_of(registry, node)?)
            .arg("--faucet")
            .arg(layout.faucet());
        // Otherwise a node without a ledger would begin one of another chain.
        command.arg("--expected-genesis-hash").arg(&cluster.genesis_hash);
        let roster = Roster::read(layout, registry.count())?;
        if let Some(vote_account) = roster.vote_account(&roster.current[node]) {
            command.arg("--vote-account").arg(vote_account);
        }

        if let Some(entrypoint) = cluster.entrypoint(node) {
            command.arg("--entrypoint").arg(&entrypoint.gossip);
        }
        command.arg("--bind-address").arg(self.ip.to_string());
        if self.ip.is_unspecified() {
            // The other nodes are on this machine, and none of them sees it from outside.
            command.args([
                "--public-address",
                &reached((self.ip, 0).into()).ip().to_string(),
                "--port-check",
                "false",
            ]);
        }
        for (service, flag) in Service::ALL {
            command.arg(flag).arg(self.ports.port(node, service).to_string());
        }

        let mut flags = self.default_flags(registry);
        flags.extend(self.ports.grpc_ip(node).map(|ip| format!("--grpc-bind-address={ip}")));
        // Another build may purge by age unless it is told otherwise.
        if setup.binary.is_some() && registry.cluster.chain.history.slots.is_none() {
            flags.push(format!("--ledger-slots={}", u32::MAX));
        }
        for flag in flags {
            let name = flag.trim_start_matches('-').split('=').next().unwrap_or_default();
            // An older build has no use for a flag that it does not know.
            let is_known = setup
                .binary
                .as_ref()
                .map_or(Ok(true), |file| binary::takes(file, &flag))?;
            if is_known && !setup.settings.contains_key(name) {
                command.arg(&flag);
            }
        }
        command.args(setups::flags(&setup));

        let stranded = if matches!(boot, Boot::Rejoin) {
            STILL_STRANDED
        } else {
            STRANDED
        };
        command.arg("--stranded-file").arg(layout.of_node(node, stranded));
        command.arg("--port-taken-file").arg(layout.of_node(node, PORT_TAKEN));
        command.arg("--pause-file").arg(layout.of_node(node, WAS_PAUSED));
        command.args(match boot {
            Boot::Normal => Vec::new(),
            Boot::VoteWithoutTower => vec!["--vote-without-tower=true".to_owned()],
            Boot::Rejoin => Vec::from_iter(
                cluster
                    .entrypoint(node)
                    .map(|peer| format!("--rejoin-via={}", peer.gossip)),
            ),
            Boot::AwaitSupermajority(slot, hash) => {
                vec![
                    format!("--wait-for-supermajority={slot}"),
                    format!("--expected-bank-hash={hash}"),
                ]
            }
        });
        Ok(command)
    }

    /// The flags that a node gets unless its own settings replace them. Each is one word.
    fn default_flags(&self, registry: &Registry) -> Vec<String> {
        let mut flags = vec![format!("--sync-connections-per-address={SYNC_CONNECTIONS}")];
        // The nodes share one machine, so data that survives the end of a process is as safe as the cluster itself.
        flags.push("--wait-for-disk=false".to_owned());
        flags.extend(chain_flags(registry));
        flags.extend(self.record_mib.map(|mib| format!("--record-mib={mib}")));

        let shares_machine = self.shares_machine.unwrap_or(!registry.plan.features.is_like_mainnet());
        flags.push(format!("--shared-machine={shares_machine}"));
        flags.extend_from_slice(&self.sender_flags.sundog);
        flags.extend(
            self.locked_methods
                .iter()
                .map(|method| format!("--lock-cheatcodes={method}")),
        );
        flags.extend(self.hides_forks.then(|| "--hide-forks".to_owned()));
        flags.extend(self.signs_any_airdrop.then(|| "--sign-any-airdrop".to_owned()));
        flags
    }

    /// Nodes inherit the user's variables, but their flags take precedence.
    fn report_overridden_variables(&mut self, command: &Command, setup: &NodeSetup) {
        let flags = command
            .get_args()
            .filter_map(|word| word.to_str()?.strip_prefix("--")?.split('=').next());
        for variable in flags
            .filter(|flag| !setup.settings.contains_key(*flag))
            .map(variable_of)
        {
            let is_inherited =
                std::env::var_os(&variable).is_some() && command.get_envs().all(|(name, _)| *name != *variable);
            if is_inherited && self.overridden.insert(variable.clone()) {
                let why = " has no effect, because a localnet sets that for each node; see `sundog localnet --help`";
                self.warnings.push(Problem::new(Code::FlagIgnored).text(variable + why));
            }
        }
    }
}

/// The flags that every node gets from the plan.
fn chain_flags(
    Registry {
        layout, plan, cluster, ..
    }: &Registry,
) -> Vec<String> {
    let mut flags = Vec::from_iter(plan.hard_forks.iter().map(|slot| format!("--hard-fork={slot}")));
    flags.extend(plan.fanout.map(|fanout| format!("--turbine-fanout={fanout}")));
    flags.extend(
        cluster
            .chain
            .history
            .slots
            .map(|slots| format!("--ledger-slots={slots}")),
    );
    flags.extend(
        cluster
            .chain
            .history
            .shreds
            .map(|shreds| format!("--limit-ledger-size={shreds}")),
    );
    flags.extend(cluster.chain.history.mib.map(|mib| format!("--ledger-mib={mib}")));

    // A node without a ledger replays from genesis, which gives it all blocks, unless that is slow or the first blocks may
    // be gone everywhere. An older release may also have made a hard fork, whose block newer rules must not execute.
    let replayable_slots = REPLAYED_SLOTS_MAX.min(plan.ledger_slots.unwrap_or(u64::MAX) / 2);
    let is_old = layout.roots().iter().any(|root| root.slot.get() > replayable_slots);
    let is_cut = (plan.limit_ledger_size.is_some() || plan.ledger_mib.is_some()) && !plan.untried;
    flags.push(format!(
        "--fetch-snapshot={}",
        is_old || is_cut || !plan.hard_forks.is_empty()
    ));
    flags.extend(
        layout
            .checkpoints()
            .iter()
            .map(|checkpoint| format!("--checkpoint={checkpoint}")),
    );
    flags
}

/// The addresses of a node as this machine reaches them, once it has bound them all.
pub(crate) fn bound_addresses(registry: &Registry, node: usize) -> Option<Bound> {
    let text = fs::read_to_string(registry.layout.of_node(node, BOUND)).ok()?;
    serde_json::from_str(
        &text
            .replace("\"0.0.0.0:", "\"127.0.0.1:")
            .replace("\"[::]:", "\"[::1]:"),
    )
    .ok()
}
