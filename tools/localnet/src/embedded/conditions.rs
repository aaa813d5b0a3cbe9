//! Puts a gateway in front of a running localnet, for `sundog test` and `sundog localnet --conditions`.

use crate::{
    directory::gateway::owns_node,
    flags::Flag,
    spec::RunSpec,
    supervisor::{lagging::LaggingNode, localnet::Localnet, terminal::Terminal},
};
use anyhow::{Context as _, ensure};
use std::{
    sync::mpsc::{Receiver, SyncSender, sync_channel},
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::{Cluster, gateway::GatewayInfo},
    control::{self, Request},
    workspace::{self, Fixtures, Workspace},
};
use sundog_faults::Diversion;
use sundog_gateway::{Control, Listeners, Node, Output, plan::Plan, server::Gateway};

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
pub fn open_gateway(layout: &Layout, listeners: Listeners, plan: Plan, output: Output) -> anyhow::Result<Gateway> {
    let (control, lags) = (ControlChannel(layout.clone()), plan.lags());
    // A localnet that resumes still has the nodes of its last run.
    let unstaked = Cluster::read(&layout.cluster())?
        .nodes
        .iter()
        .filter(|node| node.vote_account.is_none())
        .count();
    for _ in unstaked..lags.len() {
        control.order("add")?;
    }
    let cluster = Cluster::read(&layout.cluster())?;
    let mut nodes = pool(&cluster);
    let deadline = Instant::now() + CATCH_UP_WAIT;
    for ((number, node), lag) in nodes
        .iter_mut()
        .enumerate()
        .filter(|(at, _)| cluster.nodes[*at].vote_account.is_none())
        .zip(lags)
    {
        while !Client::new(&node.rpc).is_healthy() {
            ensure!(control::answers(layout), "the localnet has stopped");
            ensure!(
                Instant::now() < deadline,
                "node-{number} did not catch up; is the machine overloaded?"
            );
            std::thread::sleep(Duration::from_millis(20));
        }
        node.lag = lag;
    }
    for (number, node) in nodes.iter().enumerate().filter(|(_, node)| node.lag > 0) {
        control.order(&format!("lag {number} {}", node.lag))?;
    }

    let gateway = Gateway::start(listeners, nodes, Box::new(control), plan, output)?;
    let streaming = cluster
        .nodes
        .iter()
        .rev()
        .filter(|node| !node.grpc.is_empty())
        .max_by_key(|node| node.stake);
    gateway.relay_grpc(streaming.map_or("", |node| &node.grpc))?;
    gateway.fill_fee_history();
    Ok(gateway)
}

/// The nodes as the gateway sees them, before any of them lags.
fn pool(cluster: &Cluster) -> Vec<Node> {
    let mut nodes = Vec::new();
    for node in cluster.nodes.clone() {
        let (identity, rpc, websocket, stake) = (node.identity, node.rpc, node.websocket, node.stake);
        nodes.push(Node {
            identity,
            rpc,
            websocket,
            stake,
            lag: 0,
            takes_faults: node.client.is_none(),
            is_fork: cluster.chain.has("fork"),
        });
    }
    nodes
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
        let Some(workspace) = Workspace::read(&workspace::root())? else {
            return Ok(Self::default());
        };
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
    _gateway: Option<Gateway>,
    lines: Receiver<String>,
    lagging: Vec<LaggingNode>,
}

impl Conditions {
    /// Binds the gateway's ports if the run has a profile, and gives each of the profile's lags to a node.
    pub(crate) fn open(run: &RunSpec, localnet: &mut Localnet) -> anyhow::Result<Option<Self>> {
        let Some((name, plan)) = run.conditions.clone() else {
            return Ok(None);
        };
        let Localnet { registry, launcher, .. } = localnet;
        let websocket_port = run.ports.named.get(&Flag::WebsocketPort).copied();
        let listeners = Listeners::bind(run.ports.ip, launcher.ports.gateway()?, websocket_port)?;
        registry.cluster.gateway = Some(GatewayInfo {
            rpc: listeners.rpc_url(),
            websocket: listeners.websocket_url(),
            conditions: name,
            ..GatewayInfo::default()
        });

        let mut lagging = Vec::new();
        for (node, slots) in registry
            .nodes()
            .filter(|node| owns_node(&run.layout, *node))
            .zip(plan.lags())
        {
            lagging.push(LaggingNode::new(
                node,
                slots.try_into()?,
                Duration::from_millis(registry.plan.slot_ms),
            ));
        }

        let (sender, lines) = sync_channel(LINES_MAX);
        Ok(Some(Self {
            pending: Some((listeners, plan, sender)),
            _gateway: None,
            lines,
            lagging,
        }))
    }

    /// Starts the gateway if it has not started, and prints the faults that it injected.
    pub(crate) fn poll(&mut self, localnet: &Localnet, terminal: &Terminal) -> anyhow::Result<()> {
        if let Some((listeners, plan, lines)) = self.pending.take() {
            let mut nodes = pool(&localnet.registry.cluster);
            for lagging in &self.lagging {
                nodes[lagging.node].lag = lagging.slots.into();
            }
            let control = Box::new(ControlChannel(localnet.registry.layout.clone()));
            let started = Gateway::start(listeners, nodes, control, plan, Output::Lines(lines));
            self._gateway = Some(started.context("the gateway did not start")?);
        }
        for line in self.lines.try_iter() {
            terminal.say(line);
        }
        Ok(())
    }

    /// Makes each node lag that has caught up. Returns whether `cluster.json` is now out of date.
    pub(crate) fn keep_lags(&mut self, localnet: &mut Localnet, terminal: &Terminal) -> bool {
        let cluster = &mut localnet.registry.cluster;
        let Some(mut gateway) = cluster.gateway.clone() else {
            return false;
        };
        let before = gateway.lags.clone();
        for lagging in &mut self.lagging {
            lagging.update(cluster, &mut gateway.lags);
        }
        if gateway.lags == before {
            return false;
        }
        cluster.gateway = Some(gateway.clone());

        for (node, slots) in gateway.lags.iter().filter(|(node, _)| !before.contains_key(node)) {
            terminal.say(format_args!(
                "node-{node} stays {slots} slots behind to serve stale reads"
            ));
        }
        if let Err(error) = localnet.spread_rules() {
            terminal.warn(&format!("{error:#}"));
        }
        true
    }
}
