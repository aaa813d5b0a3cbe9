//! A validator process: its sockets, threads and node, and how it ends.

pub use crate::run::process::{
    options::{Ending, Options, WhenStranded},
    supervision::Supervision,
};
use crate::{
    recording::Writer,
    run::{
        failover::Failover,
        peers::{
            entrypoints::{self, Followers},
            peer_keeper::Keeper,
        },
        process::{
            announcing,
            remote_control::RemoteControl,
            startup::{Startup, inherit_tower, sync_bounds},
            stranding,
            supervision::Ended,
            timing,
            transports::{Limits, Transports},
            watch::{Watch, guard},
        },
        telemetry::metrics,
        threads::{
            driver::Begun,
            readers::{self, ClientConnections, Listeners, Readers},
            recorder,
            snapshot_taker::Taker,
            storage_thread,
            workers::{self, Workers},
            world::World,
        },
    },
};
use anyhow::{Context as _, bail};
use solana_signer::Signer as _;
use std::{path::Path, sync::Arc, thread::JoinHandle, time::Duration};
use sundog_backend::{
    NodeChain, NodeHandle,
    chain::{evidence, tpu},
};
use sundog_bootstrap::joining::{self, ChainChecks};
use sundog_config::Settings;
use sundog_faults::Rules;
use sundog_handles::{
    feed::Feed,
    lanes::{Lane, Lanes},
    policies::Policies,
    shell::Shell,
};
use sundog_ledger::Ledger;
use sundog_net::{
    admin::{AdminPort, RpcService},
    bound::Bound,
    faults::Faults,
    ip_echo,
    node_report::NodeReport,
    quic::Port,
    registry::PeerRegistry,
    served::Served,
    sockets::Sockets,
    sync::SyncLimits,
};
use sundog_node::{Input, SyncBounds, failover::Incumbent, stored};
use sundog_platform::{
    clock::Clock,
    cores::Cores,
    signals::Signals,
    systemd::{self, Notification},
};
use sundog_poh::Recorder;
use sundog_storage::{
    files::{self, FileError},
    known_peers::KnownPeers,
    ledger_files::dirty,
    snapshots,
    store::FjallStore,
    tower_file::TowerFile,
    unflushed,
};
use sundog_types::sign::Verifier;
use tokio::{
    runtime::{Handle, Runtime},
    sync::{mpsc, watch},
};

/// How long it may take to tell peers that the process ends, for each of the two QUIC ports.
const GOODBYE: Duration = Duration::from_millis(200);

/// How long tasks may take to end with the process.
const ENDING: Duration = Duration::from_secs(2);

/// How often free memory is returned to the system.
const GIVEN_BACK_EVERY: Duration = Duration::from_secs(20);

/// Runs a validator until it is told to end.
///
/// # Errors
/// If something that it needs is not available, or it must end for its own safety.
pub fn run(settings: &Settings, supervision: &Supervision, options: &Options) -> anyhow::Result<Ending> {
    crate::log_to_stderr(crate::logging::VALIDATOR_FILTER);
    workers::start_shared_pool(settings.workers.unwrap_or(0))?;
    let network_threads = Cores::detect().network_threads();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(network_threads)
        .enable_all()
        .build()?;
    runtime.spawn(give_memory_back());
    let mut readers = None;
    let why = runtime.block_on(live(settings, supervision, options, &mut readers));
    if let Some(readers) = readers {
        readers.shutdown_timeout(ENDING);
    }
    runtime.shutdown_timeout(ENDING);
    why
}

/// `readers` gets the runtime that serves RPC clients, which must be shut down outside of any other.
async fn live(
    settings: &Settings,
    supervision: &Supervision,
    options: &Options,
    readers: &mut Option<Runtime>,
) -> anyhow::Result<Ending> {
    let faults = faults_of(settings, supervision)?;
    let supervisor = supervision.listen(&faults)?;
    let startup = Startup::open(settings, options)?;
    let ledger_path = startup.ledger_path;
    let identity = startup.identity.pubkey();

    let preferred = &settings.clone().with_preferred_ports();
    let sockets = Sockets::bind(
        settings.into(),
        preferred.into(),
        settings.bind_address(),
        &settings.into(),
    )?;
    let bound = sockets.bound()?;
    let find_address = || options.entrypoints.clone().public_address(settings);
    let public = joining::introduce(settings, &sockets, startup.chain.shred_version, find_address).await?;

    let tower_file = TowerFile::new(ledger_path, &identity);
    let clock = Clock::start();
    let known_peers = KnownPeers::open(ledger_path, clock.now().unix_ms, settings.known_peers())?;
    let template = startup.template(bound.advertised(public));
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
    startup.check_tower(has_tower, node.slots().root_bank())?;
    // The root may predate a key rotation.
    let role = if Incumbent(&node).votes() || (has_tower && startup.voter.is_some()) {
        "voting"
    } else {
        "following"
    };
    tracing::info!(%identity, genesis = %startup.chain.genesis, root = %node.slots().root(), role, ?bound, "validator started");

    let readers = readers
        .insert(readers::runtime(Policies::of(node.slots().root_bank()))?)
        .handle();
    let (lanes, ends) = Lanes::new();
    let verifier = Verifier::default().with_cheat_authority(node.slots().root_bank().cheat_authority());
    let shell = Shell {
        verifier: Arc::new(verifier),
        ..Shell::new(clock, lanes, faults)
    };
    let RemoteControl { report, port } = RemoteControl::open(&startup, &shell, bound.clone())?;
    let (failover, requests) = Failover::new(&startup, template, tower_file, port);
    let service = RpcService::new(bound.rpc, startup.genesis.slot_duration());
    let admin = AdminPort::open(ledger_path, service, requests).await;
    let admin = admin.inspect_err(|error| tracing::warn!("set-identity is not available: {error:#}"));
    let registry = Arc::new(PeerRegistry::new(
        clock,
        settings.max_peers,
        settings.entrypoint_addresses(),
    ));
    let timing = timing::measure(settings, node.slots().root_bank());
    let node = Begun {
        node,
        effects,
        ends,
        recording,
        failover,
        timing,
        leads_without_vote: !settings.wait_for_vote(),
    };
    let parts = Parts {
        node,
        registry,
        known_peers,
        recorder,
        report,
    };
    let (mut running, failed) = parts.start(startup, shell.clone(), sockets, readers)?;
    if let Some(Err(error)) = ledger_path
        .parent()
        .map(|directory| publish_addresses(directory, &bound))
    {
        tracing::warn!(%error, "the addresses are only available in this log");
    }
    if let Some(Err(error)) = settings
        .started_file
        .as_deref()
        .map(|file| unflushed::write_whole(file, &[]))
    {
        tracing::error!(%error, "cannot create the file that tells a script that this node has started");
    }
    let ended = tokio::select! {
        ended = wait_for_end(supervisor, &mut running.stop, failed) => ended.map(|()| Ending::Requested),
        peers = stranding::wait(settings, options, &shell, identity) => Ok(Ending::Stranded(peers)),
        never = announcing::follow(&shell) => match never {},
    };
    // A stranded node starts again in this process, and systemd would end one that has said that it stops.
    if !matches!(ended, Ok(Ending::Stranded(_))) {
        let _ = systemd::notify(Notification::Stopping);
    }
    drop(admin);
    running.end().await;
    if ended.is_ok() && !settings.wait_for_disk() && dirty::is_marked(ledger_path) {
        bail!("the last writes did not reach the disk; see the log, and check the ledger directory's disk");
    }
    ended
}

/// Writes `addresses.json` beside the ledger. That directory is the user's, and may have another file of that name.
fn publish_addresses(directory: &Path, bound: &Bound) -> Result<(), FileError> {
    let path = directory.join("addresses.json");
    files::check_replaceable(std::slice::from_ref(&path), r#""serve_repair":"#)?;
    unflushed::write_json(&path, bound)
}

/// The node's fault point: off unless the settings say otherwise.
fn faults_of(settings: &Settings, supervision: &Supervision) -> anyhow::Result<Faults> {
    match (&supervision.fault_rules, settings.faults()) {
        (None, false) => Ok(Faults::off()),
        (Some(_), false) => bail!("fault rules were given but fault injection is off; also pass --faults true"),
        (None, true) => Ok(Faults::on(&Rules::default())?),
        (Some(rules), true) => Ok(Faults::on(&Rules::read(rules)?)?),
    }
}

type Failed = mpsc::Receiver<anyhow::Error>;

async fn wait_for_end(supervisor: Ended, stop: &mut mpsc::Receiver<String>, mut failed: Failed) -> anyhow::Result<()> {
    let mut signals = Signals::listen().context("cannot listen for signals")?;
    tokio::select! {
        () = signals.next() => Ok(()),
        () = supervisor.wait() => Ok(()),
        Some(why) = stop.recv() => Err(anyhow::anyhow!(why)),
        Some(error) = failed.recv() => Err(error),
    }
}

/// What the threads of the process are made from.
struct Parts {
    node: Begun,
    registry: Arc<PeerRegistry>,
    known_peers: KnownPeers,
    recorder: Recorder,
    report: NodeReport,
}

/// The running threads, and the ways to end them.
struct Running {
    stop: mpsc::Receiver<String>,
    store: Arc<FjallStore>,
    feed: Feed,
    lanes: Lanes,
    quic: Vec<Port>,
    node: JoinHandle<()>,
    storage: JoinHandle<()>,
    known_peers: Keeper,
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
        self.quic.iter().for_each(Port::close);
        let _ = self.storage.join();
        self.known_peers.end().await;
        for port in &self.quic {
            port.closed(GOODBYE).await;
        }
        self.clients.closed().await;
    }
}

impl Parts {
    /// Starts every thread and server. `readers`: the threads that serve RPC clients.
    fn start(
        mut self,
        mut startup: Startup<'_>,
        shell: Shell,
        sockets: Sockets,
        readers: &Handle,
    ) -> anyhow::Result<(Running, Failed)> {
        let Startup {
            settings,
            chain,
            options,
            ..
        } = startup;
        let store = Arc::clone(&startup.store);
        let lanes = shell.lanes.clone();
        let feed = Feed::new(startup.identity.pubkey());
        let (stop, stopped) = mpsc::channel(1);
        let (fail, failed) = mpsc::channel(4);
        let watch = |what| Watch::new(what, feed.clone(), fail.clone());

        let (disk, tower_file) = (startup.disk.clone(), Arc::clone(&self.node.failover.tower_file));
        let (writes, storage) =
            storage_thread::start(Arc::clone(&store), tower_file, shell.clone(), disk, watch("storage"))?;
        let direct_votes = startup.genesis.consensus().sends_votes_directly();
        let limits = transport_limits(settings, &self.registry);
        // A fork's TPU is diverted before it listens, so that no packet gets past.
        let diverted_tpu = settings.fork_source.is_some().then(|| lanes.divert_tpu());
        let Transports {
            udp,
            turbine,
            tpu,
            votes,
            sync,
            quic,
        } = Transports::open(&shell, &startup.identity, &sockets, direct_votes, limits)?;
        self.node.failover.quic.clone_from(&quic);
        let workers = Workers::start(settings.workers.unwrap_or(0), &shell, || watch("work"))?;
        let recorder = recorder::start(
            self.recorder,
            shell.clock,
            lanes.clone(),
            watch("Proof of History"),
            shell.faults.clone(),
        )?;
        let (addresses, new_addresses) = watch::channel(settings.entrypoint_addresses());
        let world = World {
            shell: shell.clone(),
            workers,
            recorder,
            storage: writes,
            udp,
            turbine,
            tpu,
            votes,
            sync,
            registry: Arc::clone(&self.registry),
            feed: feed.clone(),
            stop,
            pause_file: options.pause_file.clone(),
            entrypoints: new_addresses,
        };
        let ledger = Ledger::new(Arc::<FjallStore>::clone(&store));
        feed_stored(&ledger, &lanes)?;
        end_on_failure(&store, fail.clone());

        // The streams subscribe before the node runs, so that they miss no event.
        let node_chain = open_chain(&mut startup, &shell, ledger, &feed).with_registry(Arc::clone(&self.registry));
        let served = api(startup, &shell, node_chain, &feed, readers);
        diverted_tpu
            .map(|arrivals| tpu::start(&served.chain, arrivals))
            .transpose()?;
        let node = spawn_node(world, self.node, watch("node"))?;

        let chain_checks = ChainChecks::start(&settings.entrypoint_addresses(), chain, &fail, &shell.faults);
        let followers = Followers {
            node: addresses,
            registry: self.registry,
            chain_checks,
        };
        tokio::spawn(entrypoints::follow(
            options.entrypoints.clone(),
            shell.clone(),
            followers,
        ));
        let known_peers = Keeper::start(self.known_peers, feed.identity, Arc::clone(&shell.view));
        let echo = tokio::net::TcpListener::from_std(sockets.ip_echo)?;
        guard(
            &fail,
            "IP echo",
            ip_echo::serve(echo, chain.shred_version, Arc::clone(&shell.traffic)),
        );
        let served = Readers {
            grpc: sockets.grpc,
            ..served
        };
        let Sockets {
            rpc,
            websocket,
            metrics,
            ..
        } = sockets;
        let has_supervisor_rpc = options.has_supervisor_rpc;
        let (starting_file, report) = (options.starting_file.clone(), Some(self.report));
        let listeners = Listeners {
            rpc,
            websocket,
            metrics,
            has_supervisor_rpc,
            starting_file,
            report,
        };
        let clients = served.start(settings, listeners, readers, &fail)?;
        Ok((
            Running {
                stop: stopped,
                store,
                feed,
                lanes,
                quic,
                node,
                storage,
                known_peers,
                clients,
            },
            failed,
        ))
    }
}

fn spawn_node(world: World, node: Begun, watch: Watch) -> std::io::Result<JoinHandle<()>> {
    std::thread::Builder::new().name("node".into()).spawn(move || {
        world.drive(node);
        drop(watch);
    })
}

/// The node as RPC clients see it. It takes the faucet's key.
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

/// Starts the tasks that follow the node for RPC clients, and returns what those clients are served from.
fn api(startup: Startup<'_>, shell: &Shell, chain: NodeChain, feed: &Feed, runtime: &Handle) -> Readers {
    let Startup {
        settings,
        ledger_path,
        genesis,
        ..
    } = startup;
    let snapshots = snapshots::directory(ledger_path);
    let ledger = chain.ledger_history().ledger.clone();
    let chain = Arc::new(chain);
    let files = Arc::new(Served::new(genesis.encode(), snapshots.clone(), shell.faults.clone()));
    let sources = metrics::Sources::new(shell.clone(), ledger, startup.disk, ledger_path.to_owned());

    runtime.spawn(evidence::publish_checkpoints(
        Arc::clone(&chain),
        ledger_path.join(snapshots::CHECKPOINT_FILE),
    ));
    let taker = Taker::new(
        snapshots,
        settings.snapshot_interval_slots(),
        shell.clone(),
        chain.clone(),
    );
    runtime.spawn(taker.resting_when_idle(settings).run());
    runtime.spawn(Arc::clone(&sources.written).follow(Arc::clone(&sources.view)));
    Readers {
        chain,
        files,
        grpc: None,
        feed: feed.clone(),
        sources,
    }
}

/// Ends the process once its ledger cannot be read.
fn end_on_failure(store: &FjallStore, fail: mpsc::Sender<anyhow::Error>) {
    store.on_failure(move |why| {
        let _ = fail.try_send(anyhow::anyhow!(why.to_owned()));
    });
}

/// Hands the stored blocks above the root to the node, which executes them again.
fn feed_stored(ledger: &Ledger, lanes: &Lanes) -> anyhow::Result<()> {
    for shreds in stored(ledger)? {
        lanes.offer(Lane::Consensus, Input::Stored { shreds });
    }
    Ok(())
}

fn transport_limits(settings: &Settings, registry: &Arc<PeerRegistry>) -> Limits {
    Limits {
        sync: sync_limits(settings),
        registry: Arc::clone(registry),
        shreds_over_udp: settings.shreds_over_udp(),
    }
}

/// The part of these bounds that the links enforce.
fn sync_limits(settings: &Settings) -> SyncLimits {
    let bounds = sync_bounds(settings);
    let SyncBounds {
        frame_bytes_max,
        connections_per_address: per_address_max,
        ..
    } = bounds;
    SyncLimits {
        frame_bytes_max,
        per_address_max,
        ..SyncLimits::default()
    }
}

/// Returns memory to the system that was needed under load and is free again.
async fn give_memory_back() {
    let mut every = tokio::time::interval(GIVEN_BACK_EVERY);
    loop {
        every.tick().await;
        let _ = tokio::task::spawn_blocking(sundog_platform::kernel::memory::trim).await;
    }
}
