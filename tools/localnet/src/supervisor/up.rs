//! Starts a localnet and runs it until it ends.

use super::{
    advisories::Advisories,
    control::{self, PendingRequest, Request},
    disk_guard::DiskGuard,
    hub::Hub,
    identities,
    interrupt::Interrupt,
    nodes::Localnet,
    ports::Ports,
    power_cut,
    terminal::Terminal,
    watch::Watch,
};
use crate::{
    Cluster, Layout, Ledgers, StartArgs,
    directory::{self, Claim, gateway, urls::Urls},
    embedded::{conditions::Conditions, hosted},
    events::Event,
    flags::remembered::RunSettings,
    genesis::{accounts::Console, workspace},
    staking::Registrar,
};
use anyhow::bail;
use std::{
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};
use sundog_net::page::Source;
use sundog_platform::usage::disk_space;
use sundog_terminal::{invocation::Invocation, live, say, tell};

/// How long to wait for a request before checking on the nodes.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Starts a localnet, and runs it until it is told to end.
pub fn run(args: &StartArgs, layout: &Layout, called: &Invocation, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    let started = Instant::now();
    Event::Starting.emit();
    let quiet = args.quiet || args.awaited;
    let is_live = !quiet && !args.no_tui && live::is_possible();
    let interrupt = listen_for_interrupt(layout.clone(), is_live)?;
    let run = RunSettings::read(args, layout)?;
    let has_faults = run.faults || is_live || run.conditions.is_some();
    let (mut ports, mut conditions) = choose_ports(args, &run, layout)?;
    ports.tpu_quic = args.tpu_quic_port;
    args.without_effect.lines().for_each(|line| tell(called.reworded(&line)));
    args.given.unused_url().into_iter().for_each(tell);
    // Wrong arguments are reported before anything is changed.
    let fork = run.fork.open(layout, &|line| tell(called.reworded(line)))?;
    let source = fork.as_ref().map(|fork| fork.start.clone()).unwrap_or_default();
    let (asked, brought) = directory::asked(args, layout, &source, &Console { quiet, interrupt: interrupt.clone() })?;
    args.features.without_effect(asked.features.rules).for_each(tell);
    for node in 0..asked.stakes.len() {
        ports.of(node)?;
    }
    let claim = Claim::take(layout, &interrupt)?;
    let (listener, token) = (ports.page()?, control::token());
    let page = format!("http://{}", listener.local_addr()?);
    let hub = Hub::start(listener, token.clone(), layout, called, has_faults)?;
    let requests = control::listen(layout, token, Some(page.clone()))?;
    control::record_run_flags(layout, args.given.run_flags(&run, has_faults))?;
    let terminal = open_terminal(called, &hub, quiet, is_live)?;
    workspace::idl_warnings(&workspace::root()).iter().for_each(|line| terminal.warn(line));
    let mut closed = Ok(());
    let ran = directory::prepare(args, layout, brought, &|line| terminal.warn(line)).and_then(|plan| {
        run.notices(args.quiet).iter().for_each(|line| terminal.warn(line));
        let count = conditions.as_ref().map_or_else(hosted::unstaked_nodes, Conditions::nodes_needed);
        let lagging = gateway::provide_nodes(layout, plan.stakes.len(), count)?;
        let mut localnet = Localnet::new(&claim, ports, plan, &interrupt)?;
        localnet.gateway = conditions.as_mut().map(|conditions| conditions.assign(&lagging, localnet.plan.slot_ms));
        (localnet.faults, localnet.bind, localnet.cluster.page) = (has_faults, args.bind_address, page);
        localnet.record_mib = args.record;
        recover(&mut localnet, ledgers, &terminal)?;
        localnet.fork_cache = fork.as_ref().map(|fork| fork.cache_path());
        localnet.fork_source = fork.map(|fork| fork.serve()).transpose()?;
        let session = Session {
            requests,
            conditions,
            ledgers,
            hub,
            terminal: &terminal,
            watch: Watch::of(layout, started)?,
            unwritten: false,
            owes_ready: !args.awaited,
            advisories: Advisories::new(localnet.settings.clock_catches_up),
            registrar: Registrar::default(),
            disk: DiskGuard::default(),
            limit: args.seconds.map(|seconds| started + Duration::from_secs(seconds)),
            interrupt: &interrupt,
        };
        let ran = if is_live { session.run_in_view(&mut localnet) } else { session.run(&mut localnet) };
        closed = localnet.close();
        ran
    });
    let notice = directory::ledger_notice(layout).filter(|_| (ran.is_ok() || interrupt.is_asked()) && !quiet);
    match notice {
        Some(notice) if is_live => say(called.reworded(&notice)),
        Some(notice) => terminal.say(notice),
        None => {}
    }
    terminal.close();
    // A user who interrupts a start knows why it failed.
    if interrupt.is_asked() { closed } else { ran.and(closed) }
}

/// A forced exit still forgets the running localnet and restores the terminal.
fn listen_for_interrupt(layout: Layout, is_live: bool) -> std::io::Result<Interrupt> {
    Interrupt::listen(move || {
        directory::forget(&layout);
        is_live.then(live::leave);
    })
}

/// Repairs what the last run left unfinished. Identities come first, because they decide whose towers are reconciled.
fn recover(localnet: &mut Localnet<'_>, ledgers: &dyn Ledgers, terminal: &Terminal) -> anyhow::Result<()> {
    identities::recover(localnet, &|line| terminal.warn(line))?;
    power_cut::recover(localnet, ledgers, &|line| terminal.warn(line))
}

/// The ports on the command line go to the gateway if there is one, and otherwise to the nodes.
fn choose_ports(args: &StartArgs, run: &RunSettings, layout: &Layout) -> anyhow::Result<(Ports, Option<Conditions>)> {
    let profile = run.conditions.as_deref();
    let mut ports = Ports::new(if profile.is_some() { 0 } else { args.rpc_port }, &layout.dir);
    ports.websocket = args.websocket_port.filter(|port| *port != 0 && profile.is_none());
    let conditions = profile.map(|name| Conditions::new(name, args, &mut ports)).transpose()?;
    Ok((ports, conditions))
}

fn open_terminal(called: &Invocation, hub: &Arc<Hub>, quiet: bool, is_live: bool) -> std::io::Result<Terminal> {
    match (quiet, is_live) {
        (true, _) => Terminal::silent(called.clone()),
        (_, true) => Terminal::live(called.clone(), Arc::clone(hub)),
        _ => Terminal::open(called.clone(), std::io::stdout()),
    }
}

/// Everything that a localnet takes orders from and reports to while it runs.
struct Session<'a> {
    requests: Receiver<PendingRequest>,
    /// Dropped after `requests`, so that its last orders fail instead of waiting.
    conditions: Option<Conditions>,
    ledgers: &'a dyn Ledgers,
    terminal: &'a Terminal,
    watch: Watch,
    hub: Arc<Hub>,
    /// Whether `cluster.json` is out of date.
    unwritten: bool,
    /// Whether the `ready` event is still to come. For a background localnet, the command that waits for it emits that.
    owes_ready: bool,
    advisories: Advisories,
    registrar: Registrar,
    disk: DiskGuard,
    /// When it ends by itself, if a limit was given.
    limit: Option<Instant>,
    interrupt: &'a Interrupt,
}

impl Session<'_> {
    /// Runs while the live view is shown. Each ends the other.
    fn run_in_view(self, localnet: &mut Localnet<'_>) -> anyhow::Result<()> {
        let (source, interrupt, over) =
            (Source::Page(control::page(localnet.layout)?), self.interrupt, Interrupt::default());
        let layout = localnet.layout;
        let links = || match Cluster::read(&layout.cluster()) {
            Ok(cluster) => Urls::read(layout, &cluster).for_live_view(),
            Err(_) => Vec::new(),
        };
        let show = || match live::show_with_links(source, "stop", &|| over.is_asked(), &links) {
            Ok(()) if over.is_asked() => {}
            Ok(()) => interrupt.ask(),
            Err(error) => {
                tell(format_args!("the live view failed ({error}); the localnet is still running, and Ctrl-C stops it"))
            }
        };
        let ran = std::thread::scope(|scope| {
            scope.spawn(show);
            let ran = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| self.run(localnet)));
            over.ask();
            ran.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        // The events have gone with the view.
        for node in localnet.failed().into_iter().map(|node| &localnet.cluster.nodes[node]) {
            tell(format_args!("{} exited unexpectedly: {}", node.name, node.ended.as_deref().unwrap_or_default()));
        }
        ran
    }

    fn run(mut self, localnet: &mut Localnet<'_>) -> anyhow::Result<()> {
        self.terminal.waits_for("starting the validators");
        localnet.start(&(0..localnet.running.len()).collect::<Vec<_>>())?;
        localnet.write_cluster()?;
        self.terminal.waits_for("waiting for the first confirmed block");
        loop {
            if self.interrupt.is_asked() {
                return Ok(());
            }
            if self.terminal.closed() {
                tell(
                    "the output was closed, so the localnet is stopping; redirect it to a file to keep the localnet \
                     running",
                );
                return Ok(());
            }
            if self.limit.is_some_and(|limit| Instant::now() >= limit) {
                return self.verdict(localnet);
            }
            match self.requests.recv_timeout(LOOK_EVERY.min(self.watch.interval())) {
                Ok(asked) if asked.request == Request::Down => {
                    let closed = localnet.close();
                    directory::forget(localnet.layout);
                    asked.answer(closed.as_ref().map(|()| "the localnet is down"));
                    return closed;
                }
                Ok(asked) => self.serve(asked, localnet),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => bail!("the control connection closed"),
            }
            self.follow_stakes(localnet);
            if let Some((free_bytes, total_bytes)) = disk_space(&localnet.layout.dir)
                && let Some(warning) = self.disk.check(free_bytes, total_bytes)?
            {
                self.terminal.warn(&warning);
            }
            self.look_after(localnet)?;
            self.hub.show(&localnet.cluster, localnet.gateway.as_ref())?;
            self.unwritten |= self.watch.ready && localnet.learn_addresses();
            self.watch.look(&localnet.cluster, &localnet.awaited(), self.terminal);
            if self.watch.confirmed {
                localnet.tried();
                self.advisories.check(&localnet.cluster).iter().for_each(|line| self.terminal.warn(line));
            }
            if let Some(conditions) = self.conditions.as_mut().filter(|_| self.watch.ready) {
                conditions.poll(localnet, self.terminal)?;
                self.unwritten |= conditions.keep_lags(localnet, self.terminal);
            }
            if self.watch.ready && std::mem::take(&mut self.owes_ready) {
                Event::Ready.emit();
            }
        }
    }

    fn serve(&mut self, asked: PendingRequest, localnet: &mut Localnet<'_>) {
        let done = asked.request.order().and_then(|order| match (order, &asked.request) {
            (None, Request::Save { name }) => localnet.save(name),
            (None, Request::Restore { name }) => localnet.restore(name),
            (None, Request::Divert { node, diversion }) => localnet.divert(*node, *diversion),
            (None, Request::AddStaked { sol }) => localnet.add(Some(*sol)).map(|node| node.to_string()),
            (None, Request::SetIdentity { node, request }) => identities::set(localnet, *node, request),
            (None, _) => Ok("the localnet runs".to_owned()),
            (Some(order), Request::Undo { .. }) => localnet.undo(&order.verb),
            (Some(order), _) => localnet.obey(&order, self.ledgers),
        });
        // A failed request may have changed something too.
        let written = localnet.write_cluster();
        let done = done.and_then(|message| written.map(|()| message));
        if let (Request::HardFork { .. } | Request::Restore { .. }, Ok(message)) = (&asked.request, &done) {
            self.watch.went_back();
            self.terminal.say(message);
        }
        asked.answer(done.as_deref());
    }

    fn follow_stakes(&mut self, localnet: &mut Localnet<'_>) {
        let stakes = self.registrar.poll(localnet.layout, &localnet.cluster);
        if let Some(stakes) = stakes.filter(|stakes| *stakes != localnet.added_stakes) {
            localnet.added_stakes = stakes;
            self.unwritten |= identities::refresh(localnet, &[]).is_ok();
        }
        if let Some(warning) = self.registrar.warning.take() {
            self.terminal.warn(&warning);
        }
    }

    /// Reports which nodes have ended by themselves. The others go on; if none is left, the localnet ends.
    fn look_after(&mut self, localnet: &mut Localnet<'_>) -> anyhow::Result<()> {
        for ended in localnet.end_what_is_due() {
            self.unwritten = true;
            match ended {
                Ok(message) => self.terminal.say(&message),
                Err(error) => self.terminal.warn(&format!("{error:#}")),
            }
        }
        let news = localnet.look_after();
        self.unwritten |= !news.is_empty();
        // If a full disk ended a node, there may be no room for this file either; it is written once there is.
        self.unwritten = self.unwritten && localnet.write_cluster().is_err();
        if news.is_empty() {
            return Ok(());
        }
        news.iter().for_each(|line| self.terminal.warn(line));
        if localnet.failed().len() == localnet.running.len() && localnet.cluster.network.faults.is_empty() {
            bail!("all nodes exited unexpectedly; fix the causes, then run `sundog localnet` again");
        }
        if localnet.running.iter().all(|running| running.process.is_none()) {
            self.terminal.warn(
                "no nodes are running; `sundog localnet restart 0` starts one, and `sundog localnet stop` stops the \
                 localnet",
            );
        }
        Ok(())
    }

    /// The result of a localnet that was to run for a limited time.
    fn verdict(&self, localnet: &Localnet<'_>) -> anyhow::Result<()> {
        if !self.watch.ready {
            bail!("the localnet was not ready in time; increase --seconds, or see `sundog localnet logs 0`");
        }
        match localnet.failed()[..] {
            [] => Ok(()),
            [node, ..] => bail!("node-{node} exited unexpectedly; see `sundog localnet logs {node}`"),
        }
    }
}
