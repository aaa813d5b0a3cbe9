//! The supervisor's loop: it carries out commands, checks on the nodes, and reports.

use super::{
    advisories::Advisories,
    agave_node,
    disk_guard::DiskGuard,
    frontend::Frontend,
    hard_fork,
    launcher::Boot,
    localnet::Localnet,
    log_stream::LogStream,
    opening::Opening,
    rejoins::Rejoins,
    reload::{FirstLoad, Reloads},
    rollback, setups,
    terminal::Terminal,
    ticker::Ticker,
    watch::Watch,
};
use crate::{
    Ledgers,
    collecting::{self, Collecting},
    directory::{self, roster::Roster},
    embedded::conditions::Conditions,
    flags::Flag,
    spec::{Output, RunSpec},
    staking::Registrar,
};
use anyhow::bail;
use std::{
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::Duration,
};
use sundog_client::dashboard::Source;
use sundog_console::{
    Interrupt,
    cluster::{Cluster, builds::NodeBuild, urls::Urls},
    control::{self, PendingRequest, Request},
    events::{self, Event},
    faucet,
    hub::Hub,
};
use sundog_debug::coverage::Collector;
use sundog_faults::{FaultCommand, Order};
use sundog_os::systemd::{self, Notification};
use sundog_storage::files;
use sundog_terminal::{live, tell};

/// How long to wait for a request before checking on the nodes.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Everything that a localnet takes orders from and reports to while it runs.
pub(crate) struct Session<'a> {
    run: &'a RunSpec,
    localnet: &'a mut Localnet,
    requests: Receiver<PendingRequest>,
    /// Dropped after `requests`, so that its last orders fail instead of waiting.
    conditions: Option<Conditions>,
    ledgers: &'a dyn Ledgers,
    terminal: &'a Terminal,
    hub: &'a Arc<Hub>,
    watch: Watch,
    /// Present while apps must wait.
    opening: Option<Opening>,
    /// Prints the lines that other validators' start scripts wait for.
    ticker: Option<Ticker>,
    /// Whether `cluster.json` is out of date.
    unwritten: bool,
    /// Whether the `ready` event is still to come. For a background localnet, the command that waits for it emits that.
    owes_ready: bool,
    advisories: Advisories,
    has_warned_of_saturation: bool,
    registrar: Registrar,
    disk: DiskGuard,
    rejoins: Rejoins,
    reloads: Option<Reloads>,
    traces: Option<Collecting>,
}

impl<'a> Session<'a> {
    /// Opens the supervisor's own ports: the dashboard, the faucet and the gateway.
    pub(crate) fn new(
        run: &'a RunSpec,
        frontend: &'a Frontend,
        requests: Receiver<PendingRequest>,
        localnet: &'a mut Localnet,
        ledgers: &'a dyn Ledgers,
    ) -> anyhow::Result<Self> {
        localnet.registry.cluster.page = frontend.serve_dashboard(run, localnet.launcher.ports.dashboard()?)?;
        if let Some(listener) = run.ports.faucet(run.persona)? {
            if run.ports.named.get(&Flag::FaucetPort) == Some(&0) {
                frontend
                    .terminal
                    .warn(&format!("the faucet listens on {}", listener.local_addr()?));
            }
            let lamports_max = if run.signs_any_airdrop {
                u64::MAX
            } else {
                faucet::LAMPORTS_MAX
            };
            faucet::serve(listener, files::read_keypair(&run.layout.faucet())?, lamports_max)?;
        }

        let overview = &localnet.registry.cluster.chain;
        if !overview.has("instant") {
            frontend.hub.watch_saturation(overview.slot_ms);
        }

        Ok(Self {
            run,
            requests,
            conditions: Conditions::open(run, localnet)?,
            ledgers,
            terminal: &frontend.terminal,
            hub: &frontend.hub,
            watch: Watch::of(&run.layout, run.started)?.for_supervisor(),
            opening: Some(Opening::begin(&localnet.registry)?),
            ticker: Ticker::of(run.persona).filter(|_| run.output == Output::Lines),
            unwritten: false,
            owes_ready: run.output != Output::Background,
            advisories: Advisories::new(localnet.registry.settings.clock_catches_up),
            has_warned_of_saturation: false,
            registrar: Registrar::default(),
            disk: DiskGuard::default(),
            rejoins: Rejoins::default(),
            reloads: None,
            traces: write_traces(run, &frontend.hub)?,
            localnet,
        })
    }

    /// Starts the nodes, and returns when the localnet must stop.
    pub(crate) fn run(mut self) -> anyhow::Result<()> {
        if self.run.output == Output::LiveView {
            self.supervise_in_view()
        } else {
            self.supervise()
        }
    }

    /// Supervises while the live view is shown. Each ends the other.
    fn supervise_in_view(&mut self) -> anyhow::Result<()> {
        let layout = &self.run.layout;
        let source = Source::Page(control::page(layout)?);
        let interrupt = self.localnet.interrupt.clone();
        let over = Interrupt::default();
        let links = || match Cluster::read(&layout.cluster()) {
            Ok(cluster) => Urls::new(&cluster).for_live_view(),
            Err(_) => Vec::new(),
        };
        let show = || match live::show_with_links(source, "stop", &|| over.is_asked(), &links) {
            Ok(()) if over.is_asked() => {}
            Ok(()) => interrupt.ask(),
            Err(error) => tell(format_args!(
                "the live view failed ({error}); the localnet is still running, and Ctrl-C stops it"
            )),
        };

        let ran = std::thread::scope(|scope| {
            scope.spawn(show);
            let ran = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| self.supervise()));
            // The view may be waiting for the response to an order, which closing the queue ends.
            self.requests = std::sync::mpsc::sync_channel(0).1;
            over.ask();
            ran.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });

        // The events have gone with the view.
        for node in self
            .localnet
            .registry
            .cluster
            .failed
            .iter()
            .map(|node| &self.localnet.registry.cluster.nodes[*node])
        {
            tell(format_args!(
                "{} exited unexpectedly: {}",
                node.name,
                node.ended.as_deref().unwrap_or_default()
            ));
        }
        ran
    }

    fn supervise(&mut self) -> anyhow::Result<()> {
        if let Some(ticker) = &self.ticker {
            ticker.open(&self.localnet.registry, self.terminal);
        }
        if self.run.streams_log {
            LogStream::at_end_of(self.run.layout.of_node(0, "validator.log"))?.start()?;
        }

        self.terminal.waits_for("starting the validators");
        setups::prepare(self.localnet, self.run.node_binary.as_deref())?;
        // Node 0 may respond, and a script may search by its port, before the other nodes are up.
        self.localnet.launcher.ports.hand_over();
        self.localnet.start(self.localnet.registry.nodes(), Boot::Normal)?;
        self.localnet.spread_addresses()?;
        self.localnet.registry.write_cluster()?;
        NodeBuild::differences(&self.localnet.registry.cluster.builds)
            .iter()
            .for_each(|line| self.terminal.warn(line));
        self.terminal.waits_for("waiting for the first confirmed block");

        while !self.localnet.interrupt.is_asked() {
            if self.terminal.closed() {
                tell("the output was closed, so the localnet is stopping; redirect it to a file to keep it running");
                break;
            }
            if self
                .run
                .time_limit
                .is_some_and(|limit| self.run.started.elapsed() >= limit)
            {
                return self.verdict();
            }

            match self.requests.recv_timeout(LOOK_EVERY.min(self.watch.interval())) {
                Ok(asked) if asked.request == Request::Down => {
                    // The last traces need the nodes.
                    self.traces = None;
                    let closed = self.localnet.close();
                    directory::forget(&self.run.layout);
                    asked.answer(closed.as_ref().map(|()| "the localnet is down"), None);
                    return closed;
                }
                Ok(asked) => self.serve(asked),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => bail!("the control connection closed"),
            }

            self.follow_stakes();
            if let Some(warning) = self.disk.poll(&self.run.layout)? {
                self.terminal.warn(&warning);
            }
            if let Some(notice) = self.rejoins.poll(self.localnet) {
                self.unwritten = true;
                self.terminal.warn(&notice);
            }
            self.look_after()?;
            if self.has_lost_its_port() {
                // The next start then waits for our claim, instead of taking this localnet for a running one.
                directory::forget(&self.run.layout);
                self.terminal
                    .warn("a signal ended node-0, which owns the RPC port, so the localnet is stopping");
                break;
            }
            self.report()?;
        }
        Ok(())
    }

    /// Whether a script has ended what it takes for the whole validator.
    fn has_lost_its_port(&self) -> bool {
        self.run.ports.is_known_by_port && self.localnet.processes.was_signaled(0)
    }

    /// Updates the dashboard and the terminal, and starts the gateway once the nodes are ready.
    fn report(&mut self) -> anyhow::Result<()> {
        let Localnet {
            registry,
            processes,
            launcher,
            ..
        } = self.localnet;
        launcher
            .warnings
            .drain(..)
            .for_each(|warning| self.terminal.warn(&events::warning(&warning)));
        self.hub.show(&registry.cluster, || {
            Roster::read(&self.run.layout, registry.cluster.nodes.len())
                .map(|roster| roster.vacant())
                .unwrap_or_default()
        })?;
        self.unwritten |= self.watch.ready && agave_node::learn_addresses(registry);
        self.watch
            .look(&registry.cluster, &processes.awaited(registry), self.terminal);
        if self.watch.confirmed {
            registry.mark_tried();
            self.advisories
                .check(&registry.cluster)
                .iter()
                .for_each(|line| self.terminal.warn(line));
        }

        if !self.has_warned_of_saturation
            && let Some(warning) = self.hub.saturation_warning()
        {
            self.has_warned_of_saturation = true;
            self.terminal.warn(&warning);
        }

        if let Some(conditions) = self.conditions.as_mut().filter(|_| self.watch.ready) {
            conditions.poll(self.localnet, self.terminal)?;
            self.unwritten |= conditions.keep_lags(self.localnet, self.terminal);
        }
        let is_ready = self.follow_builds()? && self.watch.ready;
        self.opening
            .take_if(|opening| is_ready || opening.is_futile(&self.localnet.registry));
        if let Some(ticker) = self.ticker.as_mut().filter(|_| self.watch.ready) {
            ticker.poll(&self.localnet.registry, self.run.started, self.terminal);
        }
        if is_ready && std::mem::take(&mut self.owes_ready) {
            Event::Ready.emit();
            if let Err(error) = systemd::notify(Notification::Ready) {
                self.terminal.warn(&format!(
                    "cannot notify systemd ({error}); check {}",
                    systemd::SOCKET_VARIABLE
                ));
            }
        }
        Ok(())
    }

    /// Runs `--watch`, and returns whether the chain has the builds that existed when it began.
    fn follow_builds(&mut self) -> anyhow::Result<bool> {
        let Some(builds) = &self.run.watched else {
            return Ok(true);
        };
        if self.reloads.is_none() && self.watch.ready {
            self.reloads = Some(Reloads::start(builds, &self.run.layout)?);
        }

        let first_load = self.reloads.as_mut().and_then(|reloads| reloads.report(self.terminal));
        if first_load == Some(FirstLoad::Refused) && self.opening.is_some() && self.run.output == Output::Background {
            bail!("a watched program was not loaded; fix or delete its build, and start again");
        }
        Ok(first_load.is_some())
    }

    fn serve(&mut self, asked: PendingRequest) {
        let localnet = &mut *self.localnet;
        let mut restart = None;
        let done = asked.request.order().and_then(|order| match (order, &asked.request) {
            (
                Some(Order {
                    verb: FaultCommand::HardFork(order),
                    ..
                }),
                Request::HardFork { .. },
            ) => Ok(restart
                .insert(hard_fork::restart(localnet, self.ledgers, order)?)
                .to_string()),
            (None, Request::Save { name }) => rollback::save(localnet, name),
            (None, Request::Restore { name }) => rollback::restore(localnet, name),
            (None, Request::Divert { node, diversion }) => {
                localnet
                    .faults
                    .divert(&mut localnet.registry, &mut localnet.processes, *node, *diversion)
            }
            (None, Request::AddWith { sol, region, change }) => {
                setups::add(localnet, *sol, *region, change).map(|node| node.to_string())
            }
            (
                None,
                Request::RestartWith {
                    node,
                    vote_without_tower,
                    change,
                },
            ) => localnet.restart_with(*node, *vote_without_tower, change),
            (None, Request::SetIdentity { node, request }) => localnet.set_identity(*node, request),
            (None, Request::PlaceClient { name, region }) => {
                localnet.clients.place(&mut localnet.registry, name, *region)
            }
            (None, _) => Ok("the localnet runs".to_owned()),
            (Some(order), Request::Undo { .. }) => localnet.undo(&order.verb),
            (Some(order), _) => localnet.obey(&order, self.ledgers),
        });
        // A failed request may have changed something too.
        let written = localnet.registry.write_cluster();
        let done = done.and_then(|message| written.map(|()| message));
        if let (Request::HardFork { .. } | Request::Restore { .. }, Ok(message)) = (&asked.request, &done) {
            self.watch.went_back();
            // The chain may be back at an older build, so watching starts over.
            self.reloads = None;
            self.terminal.say(message);
        }
        asked.answer(done.as_deref(), restart);
    }

    fn follow_stakes(&mut self) {
        let registry = &mut self.localnet.registry;
        let stakes = self.registrar.poll(&registry.layout, &registry.cluster);
        if let Some(stakes) = stakes.filter(|stakes| *stakes != registry.added_stakes) {
            registry.added_stakes = stakes;
            self.unwritten |= registry.refresh_identities(&[]).is_ok();
        }
        if let Some(warning) = self.registrar.warning.take() {
            self.terminal.warn(&warning);
        }
    }

    /// Reports which nodes have ended by themselves. The others go on; if none is left, the localnet ends.
    fn look_after(&mut self) -> anyhow::Result<()> {
        for ended in self.localnet.end_what_is_due() {
            self.unwritten = true;
            match ended {
                Ok(message) => self.terminal.say(&message),
                Err(error) => self.terminal.warn(&format!("{error:#}")),
            }
        }

        let news = self.localnet.processes.take_news(&mut self.localnet.registry);
        if self.has_lost_its_port() {
            return Ok(());
        }

        let registry = &mut self.localnet.registry;
        self.unwritten |= !news.is_empty();
        // If a full disk ended a node, there may be no room for this file either; it is written once there is.
        self.unwritten = self.unwritten && registry.write_cluster().is_err();
        if news.is_empty() {
            return Ok(());
        }

        news.iter().for_each(|line| self.terminal.warn(line));
        if registry.cluster.failed.len() == registry.count() && registry.cluster.network.faults.is_empty() {
            bail!("all nodes exited unexpectedly; fix the causes, then run `sundog localnet` again");
        }
        if !registry.nodes().any(|node| registry.is_running(node)) {
            self.terminal.warn(
                "no nodes are running; `sundog localnet restart 0` starts one, and `sundog localnet stop` stops the \
                 localnet",
            );
        }
        Ok(())
    }

    /// The result of a localnet that was to run for a limited time.
    fn verdict(&self) -> anyhow::Result<()> {
        if !self.watch.ready {
            bail!("the localnet was not ready in time; increase --seconds, or see `sundog localnet logs 0`");
        }
        match self.localnet.registry.cluster.failed.first() {
            None => Ok(()),
            Some(node) => bail!("node-{node} exited unexpectedly; see `sundog localnet logs {node}`"),
        }
    }
}

/// Starts writing register traces, if the environment asks for them.
fn write_traces(run: &RunSpec, hub: &Arc<Hub>) -> anyhow::Result<Option<Collecting>> {
    let Some(directory) = collecting::trace_dir()? else {
        return Ok(None);
    };
    let (hub, is_live) = (Arc::clone(hub), run.output == Output::LiveView);
    let notify = move |warning| if is_live { hub.event(warning) } else { tell(warning) };
    Ok(Some(Collecting::start(
        &run.layout,
        Arc::new(Collector::new(None, Some(directory)).into()),
        notify,
    )?))
}
