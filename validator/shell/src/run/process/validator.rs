//! A validator process: its sockets, threads and node, and how it ends.
//!
//! The *node* is the state machine that makes every protocol decision. It runs on a thread of its own, takes its inputs
//! from queues called [`Lanes`], and hands its effects to the other threads and the sockets, which together are its
//! `World`. The [`Shell`] holds what the process shares with the node, and the [`Feed`] publishes its events.

pub use crate::run::process::{
    options::{Ending, Options, WhenStranded},
    supervision::Supervision,
};
use crate::{
    recording::Writer,
    run::{
        failover::Failover,
        peers::{
            entrypoints::{self, Subscribers},
            peer_keeper::KnownPeersWriter,
        },
        process::{
            announcing,
            remote_control::RemoteControl,
            startup::{Startup, inherit_tower, sync_bounds},
            stranding,
            supervision::Ended,
            timing,
            transports::{Limits, Transports},
            watch::{ThreadGuard, spawn_server},
        },
        telemetry::metrics,
        threads::{
            driver::StartedNode,
            readers::{self, ClientConnections, ClientServers, Listeners},
            recorder,
            snapshot_taker::SnapshotTaker,
            storage_thread::{self, WriteRequest},
            workers::{self, Workers},
            world::World,
        },
    },
};
use anyhow::{Context as _, bail};
use solana_signer::Signer as _;
use std::{net::SocketAddr, path::Path, sync::Arc, thread::JoinHandle, time::Duration};
use sundog_backend::{
    NodeChain, NodeHandle,
    chain::{evidence, tpu},
    handles::{
        feed::Feed,
        lanes::{Lane, Lanes},
        policies::Policies,
        shell::Shell,
    },
};
use sundog_client::{admin::RpcService, node_report::NodeReport};
use sundog_faults::Rules;
use sundog_ledger::Ledger;
use sundog_net::{
    bound::Bound,
    faults::Faults,
    ip_echo,
    quic::Port,
    registry::PeerRegistry,
    sockets::{Placement, Ports, Sockets},
    sync::SyncLimits,
};
use sundog_node::{Input, failover::Incumbent, stored};
use sundog_os::{
    clock::Clock,
    cores::Cores,
    signals::Signals,
    systemd::{self, Notification},
};
use sundog_poh::Recorder;
use sundog_runtime::chain::Chain;
use sundog_server::{admin::AdminPort, served::Served};
use sundog_startup::{
    bootstrap::joining::{self, ChainChecks},
    config::{Settings, tpu::tpu_rules},
};
use sundog_storage::{
    files::{self, FileError},
    known_peers::KnownPeers,
    ledger_files::dirty,
    snapshots::{self, own::OwnArchives},
    store::FjallStore,
    tower_file::TowerFile,
    unflushed,
};
use sundog_types::sign::Verifier;
use tokio::{
    runtime::{Handle, Runtime},
    sync::{mpsc, watch},
};

/// How long each QUIC port may take to tell its peers that we are shutting down.
const QUIC_CLOSE_TIMEOUT: Duration = Duration::from_millis(200);

/// How long tasks may take to end with the process.
const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// How often free memory is returned to the system.
const TRIM_MEMORY_EVERY: Duration = Duration::from_secs(20);

/// Runs a validator until it is told to end.
///
/// # Errors
/// If a file or port is not available, a thread fails, or the node stops itself for safety.
pub fn run(settings: &Settings, supervision: &Supervision, options: &Options) -> anyhow::Result<Ending> {
    crate::log_to_stderr(crate::logging::VALIDATOR_FILTER);
    workers::start_shared_pool(settings.workers.unwrap_or(0))?;

    let network_threads = Cores::detect().network_threads();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(network_threads)
        .enable_all()
        .build()?;
    runtime.spawn(trim_memory_periodically());

    let mut client_runtime = None;
    let ending = runtime.block_on(run_node(settings, supervision, options, &mut client_runtime));
    if let Some(client_runtime) = client_runtime {
        client_runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
    }
    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
    ending
}

/// Boots the node, starts its threads, and stops them once it is time to end.
///
/// The runtime that serves RPC clients is returned through `client_runtime`, because a runtime cannot be shut down from
/// within another.
async fn run_node(
    settings: &Settings,
    supervision: &Supervision,
    options: &Options,
    client_runtime: &mut Option<Runtime>,
) -> anyhow::Result<Ending> {
    let faults = open_faults(settings, supervision)?;
    let supervisor = supervision.listen(&faults)?;
    let startup = Startup::open(settings, options)?;
    let ledger_path = startup.ledger_path;
    let identity = startup.identity.pubkey();

    let sockets = bind_sockets(settings)?;
    let bound = sockets.bound()?;
    let find_address = || options.entrypoints.clone().public_address(settings);
    let public_address = joining::introduce(settings, &sockets, startup.chain.shred_version, find_address).await?;

    let tower_file = TowerFile::new(ledger_path, &identity);
    let clock = Clock::start();
    let known_peers = KnownPeers::open(ledger_path, clock.now().unix_ms, settings.known_peers())?;
    let shared_clock = timing::shared_clock(settings, &startup.chain.genesis);
    let mut template = startup.template(bound.advertised(public_address, tpu_rules(settings)));
    template.timing.shares_machine &= shared_clock.is_some();
    let mut boot = template.boot(Arc::clone(&startup.identity), startup.voter.clone(), tower_file.load()?);
    inherit_tower(&mut boot, ledger_path)?;
    let has_tower = boot.tower.is_some();
    boot.gossip.known = known_peers.peers().to_vec();
    boot.gossip.outset_us = Some(known_peers.outset_us());

    let recorder = Recorder::new(boot.recorder());
    let now = clock.now();
    let recording = Writer::begin(ledger_path, settings.record_mib(), &options.build, &mut boot, now)?;
    let signer = boot.signer();
    let (node, effects) = boot.start(signer, now)?;
    startup.check_tower(has_tower, node.bank_forks().root_bank())?;
    timing::warn_if_slow(template.timing, node.bank_forks().root_bank());

    // The root may predate a key rotation, so a voter with a tower counts as voting too.
    let role = if Incumbent(&node).votes() || (has_tower && startup.voter.is_some()) {
        "voting"
    } else {
        "following"
    };
    tracing::info!(%identity, genesis = %startup.chain.genesis, root = %node.bank_forks().root(), role, ?bound, "validator started");

    let client_runtime = client_runtime
        .insert(readers::runtime(Policies::of(node.bank_forks().root_bank()))?)
        .handle();
    let (lanes, input_receiver) = Lanes::new();
    let verifier = Verifier::default().with_cheat_authority(node.bank_forks().root_bank().cheat_authority());
    let shell = Shell {
        verifier: Arc::new(verifier),
        ..Shell::new(clock, lanes, faults)
    };

    // Operators reach the node on two ports: the operator port for a console, and the admin port for `set-identity`.
    let RemoteControl { report, port } = RemoteControl::open(&startup, &shell, bound.clone())?;
    let (failover, identity_requests) = Failover::new(&startup, template, tower_file, port);
    let service = RpcService {
        has_no_snapshots: settings.snapshot_interval_slots() == 0,
        ..RpcService::new(bound.rpc, startup.genesis.slot_duration())
    };
    let admin = AdminPort::open(ledger_path, service, identity_requests).await;
    let admin = admin.inspect_err(|error| tracing::warn!("set-identity is not available: {error:#}"));

    let registry = Arc::new(PeerRegistry::new(
        clock,
        settings.max_peers,
        settings.entrypoint_addresses(),
    ));
    let node = StartedNode {
        node,
        effects,
        input_receiver,
        recording,
        failover,
        shared_clock,
    };
    let components = Components {
        node,
        registry,
        known_peers,
        recorder,
        report,
    };
    let (mut running, failures) = components.start(startup, shell.clone(), sockets, client_runtime)?;

    if let Some(directory) = ledger_path.parent()
        && let Err(error) = publish_addresses(directory, &bound)
    {
        tracing::warn!(%error, "the addresses are only available in this log");
    }
    if let Some(file) = settings.started_file.as_deref()
        && let Err(error) = unflushed::write_whole(file, &[])
    {
        tracing::error!(%error, "cannot create the file that tells a script that this node has started");
    }

    let ended = tokio::select! {
        ended = wait_for_end(supervisor, &mut running.stop_reasons, failures) => ended.map(|()| Ending::Requested),
        peers = stranding::wait(settings, options, &shell, identity) => Ok(Ending::Stranded(peers)),
        never = announcing::follow(&shell) => match never {},
    };

    // A stranded node, whose peers have purged the blocks that it needs, starts again in this process. It must not
    // report `Stopping`, or systemd would kill it.
    if !matches!(ended, Ok(Ending::Stranded(_))) {
        let _ = systemd::notify(Notification::Stopping);
    }
    drop(admin);
    running.end().await;

    // A node that flushes in the background clears the dirty marker after its last flush.
    if ended.is_ok() && !settings.wait_for_disk() && dirty::is_marked(ledger_path) {
        bail!("the last writes did not reach the disk; see the log, and check the ledger directory's disk");
    }
    ended
}

/// Binds the ports that the settings fix. Every other socket prefers its default port, and moves if that is busy.
fn bind_sockets(settings: &Settings) -> anyhow::Result<Sockets> {
    let fixed_ports = Ports::from(settings);
    let preferred_ports = Ports::from(&settings.clone().with_preferred_ports());
    let placement = Placement::from(settings);
    Sockets::bind(fixed_ports, preferred_ports, settings.bind_address(), &placement)
}

/// Writes `addresses.json` beside the ledger. That directory is the user's, and may have another file of that name.
fn publish_addresses(directory: &Path, bound: &Bound) -> Result<(), FileError> {
    let path = directory.join("addresses.json");
    files::ChosenFile::new(path.clone(), |head| head.contains(r#""serve_repair":"#)).check()?;
    unflushed::write_json(&path, bound)
}

/// Sets up fault injection, which is off unless the settings enable it.
fn open_faults(settings: &Settings, supervision: &Supervision) -> anyhow::Result<Faults> {
    match (&supervision.fault_rules, settings.faults()) {
        (None, false) => Ok(Faults::off()),
        (Some(_), false) => bail!("fault rules were given but fault injection is off; also pass --faults true"),
        (None, true) => Ok(Faults::on(&Rules::default())?),
        (Some(rules), true) => Ok(Faults::on(&Rules::read(rules)?)?),
    }
}

/// Receives the errors of threads and servers. The first one ends the process.
type Failures = mpsc::Receiver<anyhow::Error>;

/// Receives the reason when the node stops itself, for example for safety.
type StopReasons = mpsc::Receiver<String>;

/// Returns `Ok` once a signal or the supervisor asks the process to end, and an error if it cannot go on.
async fn wait_for_end(supervisor: Ended, stop_reasons: &mut StopReasons, mut failures: Failures) -> anyhow::Result<()> {
    let mut signals = Signals::listen().context("cannot listen for signals")?;
    tokio::select! {
        () = signals.next() => Ok(()),
        () = supervisor.wait() => Ok(()),
        Some(why) = stop_reasons.recv() => Err(anyhow::anyhow!(why)),
        Some(error) = failures.recv() => Err(error),
    }
}

/// The booted node, and the state that its threads and servers take over.
struct Components {
    node: StartedNode,
    registry: Arc<PeerRegistry>,
    known_peers: KnownPeers,
    recorder: Recorder,
    report: NodeReport,
}

/// The running threads, and the handles that stop them.
struct Running {
    stop_reasons: StopReasons,
    store: Arc<FjallStore>,
    feed: Feed,
    lanes: Lanes,
    quic: Vec<Port>,
    node: JoinHandle<()>,
    storage: JoinHandle<()>,
    known_peers: KnownPeersWriter,
    clients: ClientConnections,
}

impl Running {
    /// Ends the node, tells its peers, and ends the storage thread once its last write is durable.
    async fn end(self) {
        // Threads that wait for an unreadable ledger never end.
        if self.store.has_failed() {
            return;
        }

        self.feed.close();
        self.clients.close();
        self.lanes.close();
        let _ = self.node.join();

        // The ports start closing now, so that peers are told while the last writes finish.
        for port in &self.quic {
            port.close();
        }
        let _ = self.storage.join();
        self.known_peers.end().await;

        for port in &self.quic {
            port.closed(QUIC_CLOSE_TIMEOUT).await;
        }
        self.clients.closed().await;
    }
}

impl Components {
    /// Starts every thread and server. `client_runtime` is the runtime that serves RPC clients.
    fn start(
        mut self,
        mut startup: Startup<'_>,
        shell: Shell,
        sockets: Sockets,
        client_runtime: &Handle,
    ) -> anyhow::Result<(Running, Failures)> {
        let store = Arc::clone(&startup.store);
        let lanes = shell.lanes.clone();
        let feed = Feed::new(startup.identity.pubkey());
        let (failure_sender, failures) = mpsc::channel(4);
        let launcher = Launcher {
            settings: startup.settings,
            options: startup.options,
            chain: startup.chain,
            shell: &shell,
            feed: &feed,
            registry: &self.registry,
            failure_sender: &failure_sender,
        };

        // Start everything that carries out the node's effects.
        let (writes, storage) = launcher.start_storage(&startup, &self.node.failover)?;
        // A node that forks another cluster diverts its TPU before it listens, so that no packet gets past.
        let diverted_tpu = if startup.settings.fork_source.is_some() {
            Some(lanes.divert_tpu())
        } else {
            None
        };
        let transports = launcher.open_transports(&startup, &sockets)?;
        self.node.failover.quic.clone_from(&transports.quic);
        let StartedWorld {
            stop_reasons,
            quic,
            entrypoint_sender,
            world,
        } = launcher.start_world(transports, self.recorder, writes)?;

        let ledger = Ledger::new(Arc::<FjallStore>::clone(&store));
        replay_stored_blocks(&ledger, &lanes)?;
        end_on_store_failure(&store, failure_sender.clone());

        // The API's streams subscribe before the node runs, so that they miss no event.
        let node_chain = open_chain(&mut startup, &shell, ledger, &feed).with_registry(Arc::clone(&self.registry));
        let servers = start_api_tasks(startup, &shell, node_chain, &feed, client_runtime);
        if let Some(arrivals) = diverted_tpu {
            tpu::start(&servers.chain, arrivals)?;
        }
        let node = spawn_node(world, self.node, launcher.guard("node"))?;

        // With the node running, keep track of its peers and start serving.
        launcher.follow_entrypoints(entrypoint_sender);
        let known_peers = KnownPeersWriter::start(self.known_peers, feed.identity, Arc::clone(&shell.view));
        let clients = launcher.start_servers(sockets, servers, self.report, client_runtime)?;

        let running = Running {
            stop_reasons,
            store,
            feed,
            lanes,
            quic,
            node,
            storage,
            known_peers,
            clients,
        };
        Ok((running, failures))
    }
}

/// The steps of [`Components::start`], and what they all need.
struct Launcher<'a> {
    settings: &'a Settings,
    options: &'a Options,
    chain: Chain,
    shell: &'a Shell,
    feed: &'a Feed,
    registry: &'a Arc<PeerRegistry>,
    /// The sending side of [`Failures`].
    failure_sender: &'a mpsc::Sender<anyhow::Error>,
}

/// A [`World`] for the node's thread, and the handles to it that stay behind.
struct StartedWorld {
    stop_reasons: StopReasons,
    quic: Vec<Port>,
    /// Tells the node's thread that the entrypoints' addresses have changed.
    entrypoint_sender: watch::Sender<Vec<SocketAddr>>,
    world: World,
}

impl Launcher<'_> {
    /// A guard that ends the process if the thread with this name ends too early.
    fn guard(&self, name: &'static str) -> ThreadGuard {
        ThreadGuard::new(name, self.feed.clone(), self.failure_sender.clone())
    }

    /// Starts the storage thread, and returns its write queue and its handle.
    fn start_storage(
        &self,
        startup: &Startup<'_>,
        failover: &Failover,
    ) -> std::io::Result<(flume::Sender<WriteRequest>, JoinHandle<()>)> {
        storage_thread::start(
            Arc::clone(&startup.store),
            Arc::clone(&failover.tower_file),
            self.shell.clone(),
            startup.disk.clone(),
            self.guard("storage"),
        )
    }

    /// Starts receiving from peers.
    fn open_transports(&self, startup: &Startup<'_>, sockets: &Sockets) -> anyhow::Result<Transports> {
        let direct_votes = startup.genesis.consensus().sends_votes_directly();
        let limits = Limits {
            sync: sync_limits(self.settings),
            registry: Arc::clone(self.registry),
            shreds_over_udp: self.settings.shreds_over_udp(),
            tpu: startup.tpu.clone(),
            shred_receivers: startup.shred_receivers.clone(),
        };
        Transports::open(self.shell, &startup.identity, sockets, direct_votes, limits)
    }

    /// Starts the workers and the Proof of History thread, and combines them with the transports and the write queue.
    fn start_world(
        &self,
        transports: Transports,
        recorder: Recorder,
        writes: flume::Sender<WriteRequest>,
    ) -> anyhow::Result<StartedWorld> {
        let shell = self.shell;
        let workers = Workers::start(self.settings.workers.unwrap_or(0), shell, || self.guard("work"))?;
        let recorder = recorder::start(
            recorder,
            shell.clock,
            shell.lanes.clone(),
            self.guard("Proof of History"),
            shell.faults.clone(),
        )?;

        let (stop_sender, stop_reasons) = mpsc::channel(1);
        let (entrypoint_sender, entrypoint_receiver) = watch::channel(self.settings.entrypoint_addresses());
        let world = World {
            shell: shell.clone(),
            workers,
            recorder,
            storage: writes,
            udp: transports.udp,
            turbine: transports.turbine,
            tpu: transports.tpu,
            votes: transports.votes,
            sync: transports.sync,
            registry: Arc::clone(self.registry),
            feed: self.feed.clone(),
            stop: stop_sender,
            pause_file: self.options.pause_file.clone(),
            entrypoints: entrypoint_receiver,
        };
        Ok(StartedWorld {
            stop_reasons,
            quic: transports.quic,
            entrypoint_sender,
            world,
        })
    }

    /// Checks that the entrypoints are on our chain, and keeps resolving their host names.
    fn follow_entrypoints(&self, entrypoint_sender: watch::Sender<Vec<SocketAddr>>) {
        let addresses = self.settings.entrypoint_addresses();
        let chain_checks = ChainChecks::start(&addresses, self.chain, self.failure_sender, &self.shell.faults);
        let subscribers = Subscribers {
            node: entrypoint_sender,
            registry: Arc::clone(self.registry),
            chain_checks,
        };
        tokio::spawn(entrypoints::follow(
            self.options.entrypoints.clone(),
            self.shell.clone(),
            subscribers,
        ));
    }

    /// Starts IP echo for peers, and JSON-RPC, WebSocket, gRPC and metrics for clients.
    fn start_servers(
        &self,
        sockets: Sockets,
        servers: ClientServers,
        report: NodeReport,
        client_runtime: &Handle,
    ) -> std::io::Result<ClientConnections> {
        let echo = tokio::net::TcpListener::from_std(sockets.ip_echo)?;
        spawn_server(
            self.failure_sender,
            "IP echo",
            ip_echo::serve(echo, self.chain.shred_version, Arc::clone(&self.shell.traffic)),
        );

        let servers = ClientServers {
            grpc: sockets.grpc,
            ..servers
        };
        let listeners = Listeners {
            rpc: sockets.rpc,
            websocket: sockets.websocket,
            metrics: sockets.metrics,
            has_supervisor_rpc: self.options.has_supervisor_rpc,
            starting_file: self.options.starting_file.clone(),
            report: Some(report),
        };
        servers.start(self.settings, listeners, client_runtime, self.failure_sender)
    }
}

fn spawn_node(world: World, node: StartedNode, guard: ThreadGuard) -> std::io::Result<JoinHandle<()>> {
    std::thread::Builder::new().name("node".into()).spawn(move || {
        world.drive(node);
        drop(guard);
    })
}

/// The node as RPC clients see it. Moves the faucet's key out of `startup`.
fn open_chain(startup: &mut Startup<'_>, shell: &Shell, ledger: Ledger, feed: &Feed) -> NodeChain {
    let node = NodeHandle::new(shell, feed.new_view());
    NodeChain::open(node, startup.chain, feed.identity, ledger, startup.faucet.take())
        .with_snapshots(snapshots::directory(startup.ledger_path))
        .with_genesis(&startup.genesis)
        .with_feed(feed)
        .hiding_forks(startup.options.hides_forks)
        .with_remote_faucet(startup.settings.faucet_address.clone().map(String::from))
        .signing_any_airdrop(startup.options.signs_any_airdrop)
        .with_fork(startup.settings.fork_source.clone())
}

/// Starts the tasks that follow the node for RPC clients, and returns the state that their servers need.
fn start_api_tasks(
    startup: Startup<'_>,
    shell: &Shell,
    chain: NodeChain,
    feed: &Feed,
    runtime: &Handle,
) -> ClientServers {
    let Startup {
        settings,
        ledger_path,
        genesis,
        ..
    } = startup;
    let archives = OwnArchives::new(ledger_path, settings.exported_archives.clone());
    let ledger = chain.ledger_history().ledger.clone();
    let chain = Arc::new(chain);
    let files = Arc::new(Served::new(
        genesis.encode(),
        archives.directory().into(),
        shell.faults.clone(),
    ));
    let sources = metrics::Sources::new(shell.clone(), ledger, startup.disk, ledger_path.to_owned());

    runtime.spawn(evidence::publish_checkpoints(
        Arc::clone(&chain),
        ledger_path.join(snapshots::CHECKPOINT_FILE),
    ));
    let taker = SnapshotTaker::new(
        archives,
        settings.snapshot_interval_slots(),
        shell.clone(),
        chain.clone(),
    );
    runtime.spawn(taker.skipping_when_idle(settings).run());
    runtime.spawn(Arc::clone(&sources.written).follow(Arc::clone(&sources.view)));

    ClientServers {
        chain,
        files,
        grpc: None,
        feed: feed.clone(),
        sources,
    }
}

/// Ends the process once its ledger cannot be read.
fn end_on_store_failure(store: &FjallStore, failure_sender: mpsc::Sender<anyhow::Error>) {
    store.on_failure(move |why| {
        let _ = failure_sender.try_send(anyhow::anyhow!(why.to_owned()));
    });
}

/// Hands the stored blocks above the root to the node, which replays them.
fn replay_stored_blocks(ledger: &Ledger, lanes: &Lanes) -> anyhow::Result<()> {
    for shreds in stored(ledger)? {
        lanes.offer(Lane::Consensus, Input::Stored { shreds });
    }
    Ok(())
}

/// The bulk sync bounds that the transport enforces.
fn sync_limits(settings: &Settings) -> SyncLimits {
    let bounds = sync_bounds(settings);
    SyncLimits {
        frame_bytes_max: bounds.frame_bytes_max,
        per_address_max: bounds.connections_per_address,
        ..SyncLimits::default()
    }
}

/// Returns freed memory to the operating system, so that the process shrinks after a burst of load.
async fn trim_memory_periodically() {
    let mut interval = tokio::time::interval(TRIM_MEMORY_EVERY);
    loop {
        interval.tick().await;
        let _ = tokio::task::spawn_blocking(sundog_os::kernel::memory::trim).await;
    }
}
