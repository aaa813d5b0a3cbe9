//! A validator process: its sockets, threads and node, and how it ends.

pub use crate::run::process::supervision::Supervision;
use crate::{
    bootstrap::fetch,
    config::{Settings, limits::packet_limits},
    recording::Writer,
    run::{
        api::{
            chain::NodeChain,
            feed::Feed,
            readers::{self, ClientConnections, Readers},
            streams,
        },
        peers::{
            joining::{self, Chain},
            peer_keeper::Keeper,
            peer_stake,
        },
        process::{shell::Shell, supervision::Ended, watch::Watch},
        telemetry::metrics,
        threads::{
            driver::{self, World},
            lanes::{Ends, Lane, Lanes},
            recorder,
            snapshot_taker::Taker,
            storage_thread,
            workers::Workers,
        },
    },
};
use anyhow::{Context as _, bail};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{net::UdpSocket, path::Path, sync::Arc, thread::JoinHandle, time::Duration};
use sundog_ledger::Ledger;
use sundog_net::{
    faults::{Faults, Flow, QuicSocket, Rules},
    ip_echo,
    quic::{Acceptor, Dialer, Port, Protocol, QuicLimits},
    served::Served,
    sockets::Sockets,
    sync::{SyncLimits, SyncNet},
    tls::Credentials,
    udp::{Arrival, Outgoing, receive},
};
use sundog_node::{
    Boot, Effect, GossipSettings, Input, Node, RestartOrder, Retention, Socket, SyncBounds, TowerPolicy, Voter, stored,
};
use sundog_platform::{clock::Clock, signals::Signals};
use sundog_poh::Recorder;
use sundog_runtime::GenesisConfig;
use sundog_storage::{
    files,
    known_peers::KnownPeers,
    latency::Disk,
    snapshots,
    store::{FjallStore, OpenError},
    tower_file::TowerFile,
};
use sundog_types::{Pubkey, Slot, sign::Verifier, store::Store};
use tokio::{runtime::Handle, sync::mpsc};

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
pub fn run(settings: &Settings, supervision: &Supervision) -> anyhow::Result<()> {
    crate::log_to_stderr("info,quinn=warn,fjall=warn,lsm_tree=warn,solana=warn");
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.spawn(give_memory_back());
    let readers = readers::runtime()?;
    let why = runtime.block_on(live(settings, supervision, readers.handle()));
    readers.shutdown_timeout(ENDING);
    runtime.shutdown_timeout(ENDING);
    why
}

/// The vote account, and every key that may vote for it.
fn voter_of(settings: &Settings, identity: &Arc<Keypair>) -> anyhow::Result<Option<Voter>> {
    let Some(path) = settings.vote_account.as_deref() else { return Ok(None) };
    let named = path.file_name().and_then(|name| name.to_str()?.parse::<Pubkey>().ok());
    let mut keys = Vec::new();
    for file in settings.authorized_voters() {
        keys.push(Arc::new(files::read_keypair(&file)?));
    }
    let account = match named.filter(|_| !path.exists()) {
        Some(address) => address,
        None => {
            let own = files::read_keypair(path)?;
            let address = own.pubkey();
            keys.push(Arc::new(own));
            address
        }
    };
    keys.push(Arc::clone(identity));
    Ok(Some(Voter { account, keys }))
}

async fn live(settings: &Settings, supervision: &Supervision, readers: &Handle) -> anyhow::Result<()> {
    let faults = faults_of(settings, supervision)?;
    let supervisor = supervision.listen(&faults)?;
    let ledger_path = settings.ledger.as_deref().context("no ledger")?;
    files::make_directory(ledger_path)?;
    let identity = Arc::new(files::read_keypair(settings.identity.as_deref().context("no identity")?)?);
    let genesis = Arc::new(tokio::task::block_in_place(|| fetch::prepare(settings, ledger_path))?);
    let faucet = settings.faucet.as_deref().map(files::read_keypair).transpose()?;
    let voter = voter_of(settings, &identity)?;
    let (store, disk) = store_of(settings, ledger_path)?;
    let restart = restart_order(settings)?;
    let shred_version = restart.shred_version(&Ledger::new(Arc::<FjallStore>::clone(&store)), genesis.hash())?;
    let rules = sundog_runtime::Rules::of(&genesis);
    let chain = Chain { genesis: genesis.hash(), shred_version, rules, restarting: restart.wait_at.is_some() };
    joining::check_expected(settings, chain.genesis, chain.shred_version)?;
    let sockets = Sockets::bind(settings, settings.bind_address())?;
    let bound = sockets.bound()?;
    let public = joining::introduce(settings, &sockets, chain.shred_version).await?;
    let (tower_file, tower) = tower_of(ledger_path, &identity.pubkey(), voter.is_some())?;
    let clock = Clock::start();
    let known_peers = KnownPeers::open(ledger_path, clock.now().unix_ms, settings.known_peers())?;
    let mut boot = Boot {
        genesis: Arc::clone(&genesis),
        identity: Arc::clone(&identity),
        voter,
        store: Arc::<FjallStore>::clone(&store),
        tower,
        tower_policy: TowerPolicy { require: settings.require_tower(), vote_without: settings.vote_without_tower() },
        restart,
        addresses: bound.advertised(public),
        entrypoints: settings.entrypoints(),
        allow_private: settings.allow_private_addresses(),
        fanout: settings.turbine_fanout,
        gossip: GossipSettings {
            known: known_peers.peers().to_vec(),
            outset_us: Some(known_peers.outset_us()),
            pull_items_min: settings.gossip_pull_items_min,
            packet_limits: packet_limits(settings),
        },
        sync: sync_bounds(settings),
        retention: retention(settings),
        health_distance_slots: settings.health_distance_slots(),
        seed: seed(),
    };
    let role = if boot.voter.is_some() { "voting" } else { "following" };
    let (recorder, now) = (Recorder::new(boot.recorder()), clock.now());
    let recording = Writer::begin(ledger_path, settings.record_mib(), &mut boot, now)?;
    let (node, effects) = boot.start(now)?;
    tracing::info!(identity = %identity.pubkey(), genesis = %genesis.hash(), root = %node.slots().root(), role, ?bound, "validator started");
    let (lanes, ends) = Lanes::new();
    let verifier = Verifier::default().with_cheat_authority(node.slots().root_bank().cheat_authority());
    let shell = Shell { verifier: Arc::new(verifier), ..Shell::new(clock, lanes, faults) };
    let node = Begun { node, effects, ends, recording };
    let parts = Parts { node, genesis, store, disk, identity, faucet, chain, known_peers, recorder, tower_file };
    let (mut running, failed) = parts.start(shell, settings, sockets, readers)?;
    if let Some(Err(error)) = ledger_path.parent().map(|at| files::write_json(&at.join("addresses.json"), &bound)) {
        tracing::warn!(%error, "the addresses are only available in this log");
    }
    let ended = wait_for_end(supervisor, &mut running.stop, failed).await;
    running.end().await;
    ended
}

/// The tower's file and its content. Warns a voter for whom there is only another identity's file.
fn tower_of(ledger: &Path, identity: &Pubkey, votes: bool) -> anyhow::Result<(TowerFile, Option<Vec<u8>>)> {
    let file = TowerFile::new(ledger, identity);
    let tower = file.load()?;
    let neighbours = file.neighbours();
    if tower.is_none() && votes && !neighbours.is_empty() {
        tracing::warn!(
            %identity, others = %neighbours.join(" "),
            "the ledger directory has a tower file for a different identity, and none for this one; if this node voted \
             as that identity, start it with that --identity"
        );
    }
    Ok((file, tower))
}

/// The node's store, and its disk. The settings decide whether promises wait for the disk.
fn store_of(settings: &Settings, ledger: &Path) -> Result<(Arc<FjallStore>, Disk), OpenError> {
    let (store, meanwhile) = if settings.wait_for_disk() {
        (FjallStore::open(ledger)?, "our votes and blocks are waiting for it")
    } else {
        (
            FjallStore::open_left_to_system(ledger)?,
            "nothing is blocked, but a power failure now would lose unwritten data",
        )
    };
    let disk = Disk::default();
    tokio::spawn(disk.clone().report(meanwhile));
    Ok((Arc::new(store), disk))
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

fn seed() -> [u8; 32] {
    // A fresh Ed25519 secret is 32 bytes from the system's generator.
    Keypair::new().to_bytes()[..32].try_into().expect("32 of 64 bytes")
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

/// What the node's thread is made from.
struct Begun {
    node: Node,
    /// The node's first effects.
    effects: Vec<Effect>,
    ends: Ends,
    recording: Writer,
}

impl Begun {
    fn run(self, world: World, votes: Option<Arc<Dialer>>, watch: Watch) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("node".into()).spawn(move || {
            driver::run_with(self.node, self.recording, &self.ends, (&world, votes.as_ref()), self.effects);
            drop(watch);
        })
    }
}

/// What the threads of the process are made from.
struct Parts {
    node: Begun,
    genesis: Arc<GenesisConfig>,
    store: Arc<FjallStore>,
    disk: Disk,
    identity: Arc<Keypair>,
    faucet: Option<Keypair>,
    chain: Chain,
    known_peers: KnownPeers,
    recorder: Recorder,
    tower_file: TowerFile,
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
        // Any input wakes the node's thread.
        let _ = self.lanes.answer(Input::Durable { id: 0 });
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
    /// Starts every thread and server. `readers`: the threads that serve readers.
    fn start(
        self,
        shell: Shell,
        settings: &Settings,
        sockets: Sockets,
        readers: &Handle,
    ) -> anyhow::Result<(Running, Failed)> {
        let feed = Feed::new(self.identity.pubkey());
        let (stop, stopped) = mpsc::channel(1);
        let (fail, failed) = mpsc::channel(4);
        let watch = |what| Watch::new(what, feed.clone(), fail.clone());
        let (storage, storage_thread) = storage_thread::start(
            Arc::clone(&self.store),
            self.tower_file,
            shell.clone(),
            self.disk.clone(),
            watch("storage"),
        )?;
        let credentials = Credentials::new(&self.identity)?;
        // Alpenglow has no vote transactions, so their port carries its messages.
        let direct_votes = self.genesis.consensus().sends_votes_directly();
        let votes = direct_votes.then(|| sockets.tpu_vote.try_clone()).transpose()?;
        let quic = open_quic(&shell, &credentials, [Some(sockets.tvu_quic), Some(sockets.tpu_quic), votes])?;
        let dialer = |place: usize| quic.get(place).map(|port| accept(port.clone(), &shell));
        let udp = [sockets.gossip, sockets.repair, sockets.serve_repair, sockets.tpu_vote, sockets.tvu, sockets.tpu];
        let world = World {
            shell: shell.clone(),
            workers: Workers::start(settings.workers.unwrap_or(0), &shell, || watch("work"))?,
            recorder: recorder::start(self.recorder, shell.clock, shell.lanes.clone(), watch("Proof of History"))?,
            storage,
            udp: listen(&shell, udp, direct_votes)?,
            turbine: dialer(0).expect("Turbine has a port"),
            tpu: dialer(1).expect("the TPU has a port"),
            sync: SyncNet::start(sockets.sync, &credentials, shell.owner(), sync_limits(settings))?,
            feed: feed.clone(),
            stop,
        };
        let ledger = Ledger::new(Arc::<FjallStore>::clone(&self.store) as Arc<dyn Store>);
        feed_stored(&ledger, &shell.lanes)?;
        end_on_failure(&self.store, fail.clone());
        let snapshots = settings.ledger.as_deref().map(snapshots::directory).unwrap_or_default();
        let chain = NodeChain::new(shell.clone(), self.chain, self.identity.pubkey(), ledger.clone(), self.faucet);
        let chain = chain.with_snapshots(snapshots.clone()).with_genesis(&self.genesis);
        let chain = Arc::new(chain.with_fork(settings.fork_source.clone()));
        readers.spawn(streams::follow(Arc::clone(&chain), feed.subscribe()));
        let node_thread = self.node.run(world, dialer(2), watch("node"))?;
        let entrypoints = settings.entrypoints.as_deref().unwrap_or_default();
        joining::compare_chains(entrypoints, self.chain, &fail, &shell.faults);
        let known_peers = Keeper::start(self.known_peers, self.identity.pubkey(), Arc::clone(&shell.view));
        let echo = tokio::net::TcpListener::from_std(sockets.ip_echo)?;
        guard(&fail, "IP echo", ip_echo::serve(echo, self.chain.shred_version, Arc::clone(&shell.traffic)));
        let files = Arc::new(Served::new(self.genesis.encode(), snapshots.clone(), shell.faults.clone()));
        if let Some(ledger) = &settings.ledger {
            readers.spawn(crate::run::api::evidence::publish_checkpoints(
                Arc::clone(&chain),
                ledger.join(snapshots::CHECKPOINT_FILE),
            ));
        }
        readers.spawn(Taker::new(snapshots, settings.snapshot_interval_slots(), shell.clone(), chain.clone()).run());
        let sources = metrics::Sources::new(shell, ledger, self.disk, settings.ledger.clone().unwrap_or_default());
        readers.spawn(Arc::clone(&sources.written).follow(Arc::clone(&sources.view)));
        let lanes = sources.lanes.clone();
        let served = Readers { chain, files, grpc: sockets.grpc, feed: feed.clone(), sources };
        let clients = served.start(settings, [sockets.rpc, sockets.websocket, sockets.metrics], readers, &fail)?;
        let (stop, store, node, storage) = (stopped, self.store, node_thread, storage_thread);
        Ok((Running { stop, store, feed, lanes, quic, node, storage, known_peers, clients }, failed))
    }
}

/// Starts the tasks that receive datagrams, and returns what the node sends with.
fn listen(shell: &Shell, sockets: [UdpSocket; 6], quic_has_votes: bool) -> std::io::Result<Outgoing<Shell>> {
    let arrivals = [Socket::Gossip, Socket::Repair, Socket::ServeRepair, Socket::TpuVote].map(Arrival::Node);
    for (socket, arrival) in sockets.iter().zip(arrivals.into_iter().chain([Arrival::Tvu, Arrival::Tpu])) {
        if quic_has_votes && matches!(arrival, Arrival::Node(Socket::TpuVote)) {
            continue;
        }
        let socket = Arc::new(tokio::net::UdpSocket::from_std(socket.try_clone()?)?);
        tokio::spawn(receive(socket, arrival, shell.clone()));
    }
    let [gossip, repair, serve_repair, votes, ..] = sockets.map(Arc::new);
    Ok(Outgoing { gossip, repair, serve_repair, votes, shell: shell.clone() })
}

/// Runs a server, and ends the process if the server ends.
pub(crate) fn guard(
    fail: &mpsc::Sender<anyhow::Error>,
    what: &'static str,
    server: impl Future<Output = std::io::Result<()>> + Send + 'static,
) {
    let fail = fail.clone();
    tokio::spawn(async move {
        let error = server.await.err().map_or_else(|| "it ended".to_owned(), |e| e.to_string());
        let _ = fail.send(anyhow::anyhow!("the {what} server failed: {error}")).await;
    });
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

fn retention(settings: &Settings) -> Retention {
    let bytes = Some(u64::from(settings.ledger_mib()) << 20);
    Retention { slots: settings.ledger_slots(), shreds: settings.limit_ledger_size, bytes }
}

/// What other nodes may do on the links of bulk sync.
fn sync_bounds(settings: &Settings) -> SyncBounds {
    SyncBounds {
        frame_bytes_max: settings.sync_frame_bytes_max(),
        messages_per_second: settings.sync_messages_per_second(),
        connections_per_address: settings.sync_connections_per_address(),
    }
}

/// The part of these bounds that the links enforce.
fn sync_limits(settings: &Settings) -> SyncLimits {
    let bounds = sync_bounds(settings);
    let SyncBounds { frame_bytes_max, connections_per_address: per_address_max, .. } = bounds;
    SyncLimits { frame_bytes_max, per_address_max, ..SyncLimits::default() }
}

/// What the operator's settings say about coordinated restarts.
fn restart_order(settings: &Settings) -> anyhow::Result<RestartOrder> {
    if settings.expected_bank_hash.is_some() && settings.wait_for_supermajority.is_none() {
        bail!("expected-bank-hash requires wait-for-supermajority, which selects the block; set both, or neither");
    }
    let hash = settings.expected_bank_hash.as_deref().map(str::parse).transpose();
    Ok(RestartOrder {
        hard_forks: settings.hard_forks.iter().flatten().map(|slot| Slot::new(*slot)).collect(),
        wait_at: settings.wait_for_supermajority.map(Slot::new),
        bank_hash: hash
            .context("expected-bank-hash is not a hash; use the base58 value that the other operators report")?,
    })
}

/// Returns memory to the system that was needed under load and is free again.
async fn give_memory_back() {
    let mut every = tokio::time::interval(GIVEN_BACK_EVERY);
    loop {
        every.tick().await;
        let _ = tokio::task::spawn_blocking(sundog_platform::kernel::memory::trim).await;
    }
}

/// Accepts connections on a port, and returns what opens them.
fn accept(port: Port, shell: &Shell) -> Arc<Dialer> {
    let dialer = Dialer::new(port.clone());
    let stake_of = peer_stake::of_view(Arc::clone(&shell.view));
    let acceptor = Acceptor::new(port, Arc::new(shell.lanes.clone()), stake_of, Arc::clone(&dialer));
    tokio::spawn(acceptor.run());
    dialer
}

/// Opens the QUIC ports for Turbine, transactions and, if it has a socket, Alpenglow's votes.
fn open_quic(shell: &Shell, credentials: &Credentials, sockets: [Option<UdpSocket>; 3]) -> anyhow::Result<Vec<Port>> {
    let kinds = [
        (Protocol::Turbine, Flow::Turbine, QuicLimits::DEFAULT),
        (Protocol::Tpu, Flow::Transactions, QuicLimits::TPU),
        (Protocol::Votes, Flow::Votes, QuicLimits::VOTES),
    ];
    let open = |(socket, (protocol, flow, limits))| {
        let socket = QuicSocket::new(socket, &shell.faults, flow);
        Ok(Port::open(protocol, credentials, socket, Arc::clone(&shell.traffic), limits)?)
    };
    sockets.into_iter().flatten().zip(kinds).map(open).collect()
}
