//! The clusters of one run. Each has a thread that starts it, waits for its end, and reads its chain.
//!
//! - The *default cluster* is the one that the runner provides, on the *main ports*, which the app's environment leads
//!   to.
//! - A *stand-in* is our replacement for `solana-test-validator` or `surfpool`. When the suite starts one, it connects
//!   to the run and sends a `Spawn` request, and the run starts a cluster with the suite's flags. If that cluster asks
//!   for the main ports, it replaces the default cluster.
//! - A *lease* is a cluster's exclusive claim to its ports and ledger. It is over once the suite has stopped that
//!   cluster.

use super::{
    App, Clusters, Lifetime, POLL_INTERVAL, flags,
    leases::{Lease, LeaseGuard, Leases},
    ledgers::Ledgers,
    mainnet, ports,
    shortcuts::{self, Speed},
};
use crate::{
    app::Ending,
    pace::{Meter, StallWatch},
    scratch,
    warnings::{self, Warning},
};
use anyhow::ensure;
use std::{
    net::{Ipv4Addr, Shutdown, SocketAddr},
    os::unix::net::UnixStream,
    path::Path,
    sync::{Arc, Mutex, mpsc::sync_channel},
    thread::Scope,
    time::{Duration, Instant},
};
use sundog_console::{Interrupt, Layout, cluster::Cluster};
use sundog_gateway::{Listeners, Output, journal::Record, plan::Plan};
use sundog_localnet::{
    FlagLine,
    collecting::TRACE_VARIABLE,
    continues,
    hosted::HostedLocalnet,
    open_gateway,
    stand_in::{Reply, Request, Spawn},
};
use sundog_types::lock;

/// How long a client waits for the validator that its suite usually starts, before it gets the default cluster.
const SPAWN_WAIT: Duration = Duration::from_secs(3);
/// How long a stand-in may take to send its request.
const REQUEST_WAIT: Duration = Duration::from_secs(30);
/// How long a closed port may stay bound, because a child process has its socket until it calls `exec`.
const REBIND_WAIT: Duration = Duration::from_secs(1);
/// Once a run has this many warnings, those of its further clusters are dropped, and its record is incomplete.
const WARNINGS_MAX: usize = 10_000;

/// What the clusters of a run have seen so far.
#[derive(Default)]
pub(super) struct Seen {
    pub record: Option<Record>,
    pub warnings: Vec<Warning>,
    /// Whether a cluster that got requests has a leader whose block can be abandoned.
    pub can_fork: bool,
    /// How the suite got its clusters in this run alone.
    pub usage: ClusterUsage,
    /// Whether a cluster did not keep up with the runner's short slots.
    pub has_starved: bool,
    /// Whether a cluster stalled so badly that the app must be stopped, and the run repeated with longer slots.
    has_stalled: bool,
    /// The longest slot time of a cluster that got requests.
    pub slot_time: Option<Duration>,
    /// A failure that must not be blamed on the app.
    error: Option<anyhow::Error>,
}

/// How a suite gets its clusters.
#[derive(Clone, Copy, Default)]
pub(super) struct ClusterUsage {
    /// Whether it starts a validator of its own.
    pub spawns: bool,
    /// Whether it starts a validator on the default cluster's ports.
    pub replaces_default: bool,
    /// Whether it has sent a request to the default cluster.
    pub uses_default: bool,
}

impl ClusterUsage {
    pub(super) const fn include(&mut self, other: Self) {
        self.spawns |= other.spawns;
        self.replaces_default |= other.replaces_default;
        self.uses_default |= other.uses_default;
    }

    /// Whether a suite that has behaved like this gets the default cluster from the start of its next run. Otherwise
    /// that cluster starts only if a client waits for it.
    const fn expects_default(self) -> bool {
        if self.replaces_default {
            return false;
        }
        self.uses_default || !self.spawns
    }
}

impl Seen {
    /// Adds the record and the warnings of a cluster that has ended.
    fn add(&mut self, mut record: Record) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.extend(warnings::find(&record));
        } else {
            record.is_complete = false;
        }

        let Some(earlier) = &mut self.record else {
            self.record = Some(record);
            return;
        };
        // Appending shifts timestamps and forgets abandoned slots, so we avoid it if either cluster went unused.
        if record.events.is_empty() {
            earlier.is_complete &= record.is_complete;
        } else if earlier.events.is_empty() && earlier.is_complete {
            *earlier = record;
        } else {
            earlier.append(record);
        }
    }
}

/// One attempt to run the app, shared by the threads of its clusters.
pub(super) struct Run<'a> {
    clusters: &'a Clusters<'a>,
    plan: &'a Plan,
    lifetime: Lifetime,
    speed: Speed,
    leases: Leases,
    ledgers: Mutex<Ledgers>,
    seen: Mutex<Seen>,
    /// Set when the app has ended, which stops all clusters.
    end: Interrupt,
}

/// Ends a run's threads even if the app's thread panics.
struct EndOnDrop<'a>(&'a Interrupt);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.ask();
    }
}

impl<'a> Run<'a> {
    pub(crate) fn new(clusters: &'a Clusters<'a>, plan: &'a Plan, lifetime: Lifetime, speed: Speed) -> Self {
        Self {
            clusters,
            plan,
            lifetime,
            speed,
            leases: Leases::default(),
            ledgers: Mutex::new(Ledgers::new(&clusters.scratch)),
            seen: Mutex::default(),
            end: Interrupt::default(),
        }
    }

    /// Runs the app once, and returns when all of its clusters have ended.
    pub(crate) fn host(self, app: &mut App<'_>) -> anyhow::Result<(Ending, Seen)> {
        // The previous run's last requests must not reach this run's chain.
        lock(&self.clusters.ports).gateway.drop_clients();

        let run = &self;
        let ending = std::thread::scope(|scope| {
            let _end = EndOnDrop(&run.end);
            if run.clusters.earlier_usage.expects_default() {
                let (ready_sender, ready) = sync_channel(1);
                let guard = run.lease_default()?;
                scope.spawn(move || run.host_default(&guard, &|_| ready_sender.send(()).unwrap_or_default()));

                // An instant chain starts while the app loads. Its ports are open, so an early request only waits.
                if run.speed != Speed::Instant {
                    ensure!(ready.recv().is_ok(), "interrupted");
                }
            }
            scope.spawn(|| run.listen(scope));
            app(&run.clusters.environment, &|| run.must_repeat())
        });

        let mut seen = std::mem::take(&mut *lock(&self.seen));
        if let Some(error) = seen.error.take() {
            return Err(error);
        }
        ensure!(!self.clusters.interrupt.is_asked(), "interrupted");
        Ok((ending?, seen))
    }

    /// Whether this attempt is going to be repeated whatever its result, so that the app can be stopped now.
    fn must_repeat(&self) -> bool {
        let seen = lock(&self.seen);
        // The app has used the default cluster in place of the validator that it turns out to start.
        let is_newly_replaced = seen.usage.replaces_default && !self.clusters.earlier_usage.replaces_default;
        let has_used_wrong_cluster = is_newly_replaced && seen.usage.uses_default;
        seen.has_stalled || has_used_wrong_cluster
    }

    /// Starts a cluster for each stand-in, and the default cluster if a client is waiting for it.
    fn listen<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) {
        let mut waiting_since = Instant::now();
        loop {
            // This is read first, so that a stand-in that connected before the end is still served.
            let has_ended = self.end.is_asked();
            while let Some((stream, _)) = self.clusters.stand_ins.as_ref().and_then(|socket| socket.accept().ok()) {
                scope.spawn(move || {
                    if let Err(error) = self.respond(&stream) {
                        Reply::Failed(format!("{error:#}")).send(&stream);
                    }
                    let _ = stream.shutdown(Shutdown::Both);
                });
            }
            if has_ended {
                return;
            }

            let expects_spawn = self.clusters.earlier_usage.replaces_default || lock(&self.seen).usage.replaces_default;
            if !self.has_unserved_client() {
                waiting_since = Instant::now();
            } else if (!expects_spawn || waiting_since.elapsed() > SPAWN_WAIT)
                && let Ok(guard) = self.lease_default()
            {
                scope.spawn(move || self.host_default(&guard, &|_| ()));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Whether a client has connected to the main ports while no cluster serves them.
    fn has_unserved_client(&self) -> bool {
        if self.leases.any(|lease| lease.has_main_ports) || self.clusters.interrupt.is_asked() {
            return false;
        }
        if lock(&self.seen).error.is_some() {
            // The run has failed already. Without its connections, the app ends now instead of at its time limit.
            lock(&self.clusters.ports).gateway.drop_clients();
            return false;
        }
        lock(&self.clusters.ports).gateway.has_client().unwrap_or(true)
    }

    fn lease_default(&self) -> anyhow::Result<LeaseGuard<'_>> {
        self.leases.take(Lease {
            is_default_cluster: true,
            has_main_ports: true,
            ..Lease::default()
        })
    }

    fn is_canceled(&self, lease: &Lease) -> bool {
        lease.is_over() || self.end.is_asked() || self.clusters.interrupt.is_asked()
    }

    /// The default cluster's thread. Its error becomes the run's, unless the cluster was told to stop anyway.
    fn host_default(&self, guard: &LeaseGuard<'_>, on_ready: &dyn Fn(&Cluster)) {
        if let Err(error) = self.start_and_serve_default(&guard.lease, on_ready)
            && !self.is_canceled(&guard.lease)
        {
            lock(&self.seen).error.get_or_insert(error);
        }
    }

    /// Starts the default cluster, with longer slots each time, until the machine keeps up. Then serves it.
    fn start_and_serve_default(&self, lease: &Arc<Lease>, on_ready: &dyn Fn(&Cluster)) -> anyhow::Result<()> {
        loop {
            let mut flags = self.clusters.default_flags.clone();
            let slot_ms = self.slot_ms()?;
            let instant_slot_time = self.add_runner_flags(&mut flags, slot_ms)?;
            let ledger = lock(&self.ledgers).create()?;
            let mut localnet = self.start(&flags, ledger.path(), None, lease)?;

            let cluster = Cluster::read(&localnet.layout.cluster())?;
            // Only a real-time run is measured.
            let keeps_up =
                self.speed != Speed::RealTime || lock(&self.clusters.pace).accepts(&cluster, self.clusters.interrupt);
            if keeps_up {
                let listeners = lock(&self.clusters.ports).gateway.try_clone()?;
                let started = Started {
                    localnet: &mut localnet,
                    listeners,
                    slot_ms,
                    instant_slot_time,
                };
                return self.serve(started, lease, on_ready);
            }
        }
    }

    /// The runner's slot time for this run, unless the user chose one.
    fn slot_ms(&self) -> anyhow::Result<Option<u64>> {
        let slot_ms_min = if self.plan.needs_mainnet_pace() {
            mainnet::slot_time()?.as_millis() as u64
        } else {
            0
        };
        Ok(self
            .speed
            .slot_ms(lock(&self.clusters.pace).slot_ms())
            .map(|slot_ms| slot_ms.max(slot_ms_min)))
    }

    /// Adds this run's choices to the flags of a new genesis. If the gateway can make blocks on demand, returns the
    /// time that each stands for.
    fn add_runner_flags(&self, flags: &mut FlagLine, slot_ms: Option<u64>) -> anyhow::Result<Option<Duration>> {
        let differences = &self.clusters.differences;
        flags::set_timing(flags, slot_ms, mainnet::lifetime(differences)?.unwrap_or(self.lifetime))?;
        let instant_slot_time = shortcuts::add_flags(flags, self.speed, self.plan)?;
        mainnet::add_flags(flags, differences, instant_slot_time)?;
        Ok(instant_slot_time)
    }

    /// Serves a stand-in's request. For a start, this returns only when the new cluster has ended.
    fn respond(&self, stream: &UnixStream) -> anyhow::Result<()> {
        stream.set_nonblocking(false)?;
        stream.set_read_timeout(Some(REQUEST_WAIT))?;
        match Request::read(stream) {
            Some(Request::Start(spawn)) => self.host_spawn(&spawn, stream).inspect_err(|error| {
                // Suites often discard the validator's output, so the user is told too.
                self.clusters
                    .notify(format!("the suite's {} did not start: {error:#}", spawn.program));
            }),
            Some(Request::Stop { ledger, port }) => {
                let has_port = |lease: &Lease| port.is_none_or(|port| lease.ports.contains(&port));
                let was_running = self
                    .leases
                    .end(|lease| !lease.is_default_cluster && lease.ledger == ledger && has_port(lease));
                ensure!(was_running, "the suite has no such validator running");
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Takes the lease for a validator that the suite starts, and runs its cluster to the end.
    fn host_spawn(&self, spawn: &Spawn, stream: &UnixStream) -> anyhow::Result<()> {
        let has_main_ports = lock(&self.clusters.ports).wants_main_ports(spawn);
        lock(&self.seen).usage.spawns = true;
        if has_main_ports {
            lock(&self.seen).usage.replaces_default = true;
            lock(&self.clusters.ports).release_usual();
        }

        // The lease ends with the stand-in's connection, except for a daemon, whose stand-in exits once it is ready.
        stream.set_nonblocking(true)?;
        let stand_in = if spawn.is_daemon {
            None
        } else {
            Some(stream.try_clone()?)
        };
        let guard = self.leases.take(Lease {
            has_main_ports,
            ports: ports::requested_by(spawn),
            ledger: spawn.ledger.clone(),
            stand_in,
            ..Lease::default()
        })?;
        if self.is_canceled(&guard.lease) {
            return Ok(());
        }

        // A validator that the suite has stopped in the meantime has not failed.
        let hosted = self.start_and_serve_spawn(spawn, &guard.lease, stream);
        if self.is_canceled(&guard.lease) { Ok(()) } else { hosted }
    }

    /// Starts a localnet with the suite's flags, tells the stand-in its URLs, and serves it.
    fn start_and_serve_spawn(&self, spawn: &Spawn, lease: &Arc<Lease>, stream: &UnixStream) -> anyhow::Result<()> {
        let mut notify = |notice| self.clusters.notify(notice);
        let mut flags = flags::combine(&spawn.flags, &self.clusters.user_flags, &mut notify)?;
        let listeners = self.bind(spawn, lease)?;
        let ledger = match &spawn.ledger {
            Some(named) => lock(&self.ledgers).open(named, spawn.flags.has("reset"), &notify)?,
            None => lock(&self.ledgers).create()?,
        };

        // A ledger that resumes keeps the settings of its genesis.
        let mut slot_ms = None;
        let mut instant_slot_time = None;
        if !continues(&Layout::new(ledger.path())) {
            if flags::allows_short_slots(&flags)? {
                slot_ms = self.slot_ms()?;
            }
            flags::fit_cluster_to_slots(&mut flags, &mut notify)?;
            instant_slot_time = self.add_runner_flags(&mut flags, slot_ms)?;
        }
        let mut localnet = self.start(&flags, ledger.path(), Some(spawn), lease)?;

        let ip = if spawn.ip.is_unspecified() {
            Ipv4Addr::LOCALHOST.into()
        } else {
            spawn.ip
        };
        let url = |scheme, port| format!("{scheme}://{}", SocketAddr::new(ip, port));
        let (rpc, websocket) = match lease.ports[..] {
            [rpc, websocket] => (url("http", rpc), url("ws", websocket)),
            _ => (listeners.rpc_url(), listeners.websocket_url()),
        };
        let on_ready = |cluster: &Cluster| {
            let reply = Reply::Ready {
                rpc: rpc.clone(),
                websocket: websocket.clone(),
                node: cluster.nodes[0].rpc.clone(),
            };
            reply.send(stream);
        };
        let started = Started {
            localnet: &mut localnet,
            listeners,
            slot_ms,
            instant_slot_time,
        };
        self.serve(started, lease, &on_ready)?;

        // The suite may restart its validator on the same ledger later in this run.
        if spawn.ledger.is_some() && !self.end.is_asked() {
            localnet.close();
            lock(&self.ledgers).keep(ledger);
        }
        Ok(())
    }

    /// Opens the ports of a suite's validator, retrying for [`REBIND_WAIT`], and hands their relays to the lease.
    fn bind(&self, spawn: &Spawn, lease: &Lease) -> anyhow::Result<Listeners> {
        let deadline = Instant::now() + REBIND_WAIT;
        loop {
            let bound = lock(&self.clusters.ports).open(spawn);
            if bound.is_ok() || Instant::now() > deadline {
                let (listeners, relays) = bound?;
                *lock(&lease.relays) = relays;
                return Ok(listeners);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Starts a localnet process, waits until it is ready, and prints its notices.
    fn start(
        &self,
        flags: &FlagLine,
        ledger: &Path,
        spawn: Option<&Spawn>,
        lease: &Lease,
    ) -> anyhow::Result<HostedLocalnet> {
        let mut command = HostedLocalnet::command(flags, self.plan.lags().len(), spawn)?;
        // The localnet must outlive the app's processes, but not the scratch directory.
        command
            .env_remove(sundog_localnet::process_group::MARKER)
            .env(scratch::MARKER, &self.clusters.scratch);
        // The localnet is killed at the end and would lose its last traces, so this process writes them.
        if std::env::var_os(TRACE_VARIABLE).is_some() {
            command.env_remove(TRACE_VARIABLE);
        }
        let localnet = HostedLocalnet::start(command, Layout::new(ledger), &|| self.is_canceled(lease))?;

        // The temporary path would make the same notice look new in each run.
        let shown = lease
            .ledger
            .as_deref()
            .unwrap_or(Path::new("localnet"))
            .to_string_lossy();
        for line in localnet.output().lines() {
            self.clusters.notify(line.replace(&*ledger.to_string_lossy(), &shown));
        }
        Ok(localnet)
    }

    /// Runs a cluster's gateway until the lease or the run ends, and adds its record to the run's.
    fn serve(&self, started: Started<'_>, lease: &Arc<Lease>, on_ready: &dyn Fn(&Cluster)) -> anyhow::Result<()> {
        let Started {
            localnet,
            listeners,
            slot_ms,
            instant_slot_time,
        } = started;
        let watched = Arc::clone(lease);
        let listeners = listeners.closed_when(move || watched.is_over());
        let cluster = Cluster::read(&localnet.layout.cluster())?;
        let gateway = open_gateway(&localnet.layout, listeners, self.plan.clone(), Output::Record)?;
        let is_real_time = self.speed == Speed::RealTime;
        if !is_real_time {
            gateway.allow_skips(instant_slot_time);
        }

        let collecting = self.clusters.start_collecting(&localnet.layout)?;
        let meter = Meter::start(&cluster);
        on_ready(&cluster);
        let watched_slot_ms = if is_real_time { slot_ms } else { None };
        self.wait_for_end(lease, &meter, watched_slot_ms);
        lease.close_ports();
        if self.clusters.interrupt.is_asked() {
            return Ok(());
        }

        let progress = meter.read();
        let can_fork = gateway.can_fork();
        let record = gateway.finish();
        drop(collecting);

        let mut seen = lock(&self.seen);
        if let Err(error) = localnet.check() {
            seen.error.get_or_insert(error);
        }
        seen.has_starved |= watched_slot_ms.is_some_and(|slot_ms| progress.is_starved(slot_ms, &record.faults()));
        let was_used = !record.events.is_empty();
        if was_used {
            seen.can_fork |= can_fork;
            seen.usage.uses_default |= lease.is_default_cluster;
            // Slots that only this run's faults need must not lengthen the time limits of later runs.
            if is_real_time && !self.plan.needs_mainnet_pace() {
                seen.slot_time = seen.slot_time.max(localnet.slot_time());
            }
        }
        seen.add(record);
        Ok(())
    }

    /// Waits until the lease or the run ends. With `slot_ms`, it also watches for a stall, which an app would otherwise
    /// wait out until `--timeout`.
    fn wait_for_end(&self, lease: &Lease, meter: &Meter, slot_ms: Option<u64>) {
        let mut watch = slot_ms.map(|slot_ms| StallWatch::new(slot_ms, self.plan.kinds()));
        while !lease.is_over() && !self.end.is_asked() {
            std::thread::sleep(POLL_INTERVAL);
            if !watch.as_mut().is_some_and(|watch| watch.has_stalled(meter)) {
                continue;
            }

            if lock(&self.clusters.pace).can_slow_down() {
                let mut seen = lock(&self.seen);
                seen.has_starved = true;
                seen.has_stalled = true;
            } else {
                let notice =
                    "the cluster makes few blocks even with the longest slots, so tests may time out; free some CPU";
                self.clusters.notify(notice.to_owned());
            }
        }
    }
}

/// A ready localnet, and the ports for its gateway.
struct Started<'a> {
    localnet: &'a mut HostedLocalnet,
    listeners: Listeners,
    /// Its slot time, if the runner chose it.
    slot_ms: Option<u64>,
    /// Its slot time, if the gateway can make its blocks on demand.
    instant_slot_time: Option<Duration>,
}
