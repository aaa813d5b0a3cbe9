//! Puts a gateway in front of a running localnet, for `sundog test` and `sundog localnet --conditions`.

use crate::{
    Cluster, Layout, LocalnetArgs,
    genesis::workspace::{self, Fixtures, Workspace},
    supervisor::{
        control::{self, Request},
        terminal::Terminal,
    },
};
use anyhow::{Context as _, anyhow, ensure};
use std::{
    net::Ipv4Addr,
    path::Path,
    sync::mpsc::{Receiver, SyncSender, sync_channel},
    thread::JoinHandle,
    time::{Duration, Instant},
};
use sundog_faults::Diversion;
use sundog_gateway::{Control, Gateway, Listeners, Node, Output, Plan, Profile};
use sundog_net::client::Client;
use sundog_terminal::invocation::meant;

/// How long an added node may take to catch up on a busy machine.
const CATCH_UP_WAIT: Duration = Duration::from_secs(180);
/// Lines about faults that wait to be printed. Further ones are lost.
const LINES_MAX: usize = 256;

struct ControlChannel(Layout);

impl Control for ControlChannel {
    fn order(&self, line: &str) -> anyhow::Result<()> {
        control::ask(&self.0, &Request::Order { line: line.to_owned() }).map(drop)
    }

    fn undo(&self, line: &str) -> anyhow::Result<()> {
        control::ask(&self.0, &Request::Undo { line: line.to_owned() }).map(drop)
    }

    fn divert(&self, node: usize, diversion: Diversion) -> anyhow::Result<()> {
        control::ask(&self.0, &Request::Divert { node, diversion }).map(drop)
    }
}

/// Gives a ready localnet an unstaked node for each of the plan's lags, and starts the gateway.
pub fn start_gateway(layout: &Layout, listeners: Listeners, plan: Plan, output: Output) -> anyhow::Result<Gateway> {
    let (control, lags) = (ControlChannel(layout.clone()), plan.lags());
    // A localnet that resumes still has the nodes of its last run.
    let unstaked = Cluster::read(&layout.cluster())?.nodes.iter().filter(|node| node.stake == 0).count();
    for _ in unstaked..lags.len() {
        control.order("add")?;
    }
    let mut nodes = Vec::new();
    for node in Cluster::read(&layout.cluster())?.nodes {
        let (identity, rpc, websocket, stake) = (node.identity, node.rpc, node.websocket, node.stake);
        nodes.push(Node { identity, rpc, websocket, stake, lag: 0, takes_faults: node.client.is_none() });
    }
    let deadline = Instant::now() + CATCH_UP_WAIT;
    for ((number, node), lag) in nodes.iter_mut().enumerate().filter(|(_, node)| node.stake == 0).zip(lags) {
        while Client::new(&node.rpc).call("getHealth", &serde_json::json!([])).is_err() {
            ensure!(control::answers(layout), "the localnet has stopped");
            ensure!(Instant::now() < deadline, "node {number} did not catch up; is the machine overloaded?");
            std::thread::sleep(Duration::from_millis(20));
        }
        node.lag = lag;
    }
    for (number, node) in nodes.iter().enumerate().filter(|(_, node)| node.lag > 0) {
        control.order(&format!("lag {number} {}", node.lag))?;
    }
    Gateway::start(listeners, nodes, Box::new(control), plan, output)
}

/// What an Anchor workspace asks of its test cluster.
#[derive(Default)]
pub struct AnchorSetup {
    /// Flags of `sundog localnet` that load its programs and fixtures, and fund its wallet.
    pub flags: Vec<String>,
    pub wallet: Option<String>,
    pub notices: Vec<String>,
}

impl AnchorSetup {
    /// Reads the workspace around the current directory. Empty if there is none.
    pub fn read() -> anyhow::Result<Self> {
        let Some(workspace) = Workspace::read(&workspace::root())? else { return Ok(Self::default()) };
        let (fixtures, wallet) = (Fixtures::read(Some(workspace.manifest()), &[])?, workspace.wallet());
        let authority = wallet.as_deref().unwrap_or("none");
        let mut flags = Vec::from_iter(wallet.iter().map(|wallet| format!("--airdrop={wallet}")));
        let mut notices = Vec::new();
        for (address, file) in workspace.programs(None, &fixtures, &mut |notice| notices.push(notice)) {
            flags.extend(["--upgradeable-program".to_owned(), address, file, authority.to_owned()]);
        }
        flags.extend(fixtures.flags(authority));
        if !fixtures.clones.is_empty() {
            notices.push("the `clone` entries of Anchor.toml are not loaded; pass --fork URL instead".to_owned());
        }
        Ok(Self { flags, wallet, notices })
    }
}

/// The gateway of `sundog localnet --conditions`. It takes the localnet's ports, and the nodes get free ones.
pub(crate) struct Conditions {
    /// What it starts with, once the nodes are ready.
    pending: Option<(Listeners, Plan, SyncSender<String>)>,
    /// Starting gives orders to the localnet, so it cannot happen on the thread that carries them out.
    starting: Option<JoinHandle<anyhow::Result<Gateway>>>,
    _gateway: Option<Gateway>,
    lines: Receiver<String>,
    pub notice: String,
}

impl Conditions {
    pub fn of(args: &LocalnetArgs) -> anyhow::Result<Option<Self>> {
        let Some(name) = &args.conditions else { return Ok(None) };
        let plan = Plan::of_profile(Profile::load(name, &meant(Path::new(name)))?);
        let ip = args.bind_address.unwrap_or(Ipv4Addr::LOCALHOST.into());
        let listeners = Listeners::bind(ip, args.rpc_port, args.websocket_port.filter(|port| *port != 0))?;
        let (rpc, websocket) = (listeners.rpc_url(), listeners.websocket_url());
        let notice =
            format!("point your app at {rpc} and {websocket} for `{name}` conditions; a node's own URL bypasses them");
        let (sender, lines) = sync_channel(LINES_MAX);
        Ok(Some(Self { pending: Some((listeners, plan, sender)), starting: None, _gateway: None, lines, notice }))
    }

    /// Starts the gateway if it has not started, and prints the faults that it injected.
    pub fn poll(&mut self, layout: &Layout, terminal: &Terminal) -> anyhow::Result<()> {
        if let Some((listeners, plan, lines)) = self.pending.take() {
            let layout = layout.clone();
            let start = move || start_gateway(&layout, listeners, plan, Output::Lines(lines));
            self.starting = Some(std::thread::Builder::new().name("gateway-start".into()).spawn(start)?);
        }
        if let Some(thread) = self.starting.take_if(|thread| thread.is_finished()) {
            let started = thread.join().map_err(|_| anyhow!("its thread panicked")).flatten();
            self._gateway = Some(started.context("the gateway did not start")?);
        }
        for line in self.lines.try_iter() {
            terminal.say(line);
        }
        Ok(())
    }
}
