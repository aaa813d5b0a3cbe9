//! The console's loop: it takes surveys, carries out commands, and keeps `cluster.json` and the dashboard current.

use super::{
    dispatch::{Audience, Dispatch, LEASE},
    members::{Member, Members},
    survey::{NODES_MAX, Survey},
};
use crate::{
    Interrupt, Layout,
    cluster::{Cluster, ClusterNode, hosts::ConsoleInfo, overview::Overview},
    control::{PendingRequest, Request},
    events::{Code, Problem},
    hub::Hub,
    orders::{self, OrderTimers},
};
use anyhow::{Context as _, bail};
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};
use sundog_client::{node_report::ChainReport, operator::Operator};
use sundog_faults::{FaultCommand, Network, Order};
use sundog_storage::unflushed;
use sundog_terminal::{say, tell};

/// How long to wait for a command before looking for a survey.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Leases are renewed with each survey, and after this long without one. Silent nodes can hold a survey up.
const SURVEY_LATE: Duration = Duration::from_secs(2);

pub(super) struct Session<'a> {
    layout: &'a Layout,
    hub: Arc<Hub>,
    members: Members,
    /// `None` until a node has reported it.
    chain: Option<ChainReport>,
    cluster: Cluster,
    timers: OrderTimers,
    dispatch: Dispatch,
    /// What `cluster.json` holds.
    written: Option<Cluster>,
    /// The warnings of the last survey, so that each is printed once.
    warnings: BTreeSet<String>,
}

impl<'a> Session<'a> {
    /// `page` is the dashboard's URL, and `faucet` the path of its keypair or empty.
    pub(super) fn new(
        layout: &'a Layout,
        hub: Arc<Hub>,
        operator: Option<Operator>,
        page: String,
        faucet: String,
    ) -> Self {
        Self {
            layout,
            hub,
            members: Members::default(),
            chain: None,
            cluster: Cluster {
                page,
                faucet,
                ..Cluster::default()
            },
            timers: OrderTimers::new(0),
            dispatch: Dispatch::new(operator),
            written: None,
            warnings: BTreeSet::new(),
        }
    }

    /// Returns when the console must stop. Its faults end with it.
    pub(super) fn run(
        mut self,
        requests: &Receiver<PendingRequest>,
        surveys: &Receiver<Survey>,
        interrupt: &Interrupt,
    ) -> anyhow::Result<()> {
        let mut surveyed = Instant::now();
        while !interrupt.is_asked() {
            match requests.recv_timeout(LOOK_EVERY) {
                Ok(asked) => {
                    let done = self.serve(&asked.request);
                    let published = self.publish();
                    asked.answer(done.and_then(|message| published.map(|()| message)).as_deref(), None);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => bail!("the control connection closed"),
            }

            for verb in self.timers.take_due(&mut self.cluster) {
                say(self.undo(&verb).unwrap_or_else(|error| format!("{error:#}")));
            }
            if let Ok(survey) = surveys.try_recv() {
                self.take(survey);
                surveyed = Instant::now();
            } else if surveyed.elapsed() >= SURVEY_LATE {
                self.dispatch
                    .sync(&self.cluster.network, self.members.listed(), Audience::Affected);
                surveyed = Instant::now();
            }
        }
        self.reduce_to(Network::default(), Audience::Affected)
    }

    fn take(
        &mut self,
        Survey {
            members,
            silence,
            is_truncated,
        }: Survey,
    ) {
        self.adopt_chain(&members);
        let mut has_any_left = false;
        if self.members.can_number(&members, Instant::now()) {
            has_any_left = self
                .members
                .update(members, !self.cluster.network.is_whole(), NODES_MAX);
        }
        let nodes = self
            .members
            .listed()
            .iter()
            .enumerate()
            .map(|(number, member)| member.listed(number))
            .collect();
        let before = std::mem::replace(&mut self.cluster.nodes, nodes);
        // The dashboard would otherwise miss that node for good.
        if has_any_left {
            self.hub.start_over();
        }

        self.announce(&before);

        let mut warnings = BTreeSet::from_iter(self.dispatch.sync(
            &self.cluster.network,
            self.members.listed(),
            Audience::Affected,
        ));
        warnings.extend(silence.map(|why| format!("waiting for the cluster: {why}")));
        warnings.extend(is_truncated.then(|| format!("only {NODES_MAX} nodes are followed, and gossip has more")));
        warnings.extend(self.publish().err().map(|error| format!("{error:#}")));
        for warning in warnings.difference(&self.warnings) {
            tell(format_args!("warning: {warning}"));
        }
        self.warnings = warnings;
    }

    /// Prints the nodes that are new, have moved, or have gone down.
    fn announce(&self, before: &[ClusterNode]) {
        for (node, member) in self.cluster.nodes.iter().zip(self.members.listed()) {
            let old = before
                .iter()
                .find(|old| old.identity == node.identity && old.is_running());
            match (&node.ended, old) {
                (Some(why), Some(_)) => say(format_args!("{}  {}  is down: {why}", node.name, node.identity)),
                (Some(_), None) => {}
                (None, Some(old)) if (&old.name, &old.gossip) == (&node.name, &node.gossip) => {}
                (None, _) => say(format_args!(
                    "{}  {}  {}  rpc {}",
                    node.name,
                    node.identity,
                    member.host_name(),
                    node.rpc
                )),
            }
        }
    }

    /// `None` until the cluster has been found.
    fn console(&self) -> Option<ConsoleInfo> {
        let ChainReport {
            consensus,
            slots_per_epoch,
            ..
        } = *self.chain.as_ref()?;
        if self.members.listed().is_empty() {
            return None;
        }
        let hosts = self
            .members
            .listed()
            .iter()
            .map(|member| member.host(self.dispatch.has_given_faults(member)))
            .collect();
        Some(ConsoleInfo {
            consensus,
            slots_per_epoch,
            hosts,
        })
    }

    /// Takes the chain of the heaviest node. If the cluster was created anew, the old one's faults and numbers mean nothing.
    fn adopt_chain(&mut self, members: &[Member]) {
        let reporters = members
            .iter()
            .filter(|member| member.is_up() && member.report().is_some());
        let Some(report) = reporters.max_by_key(|member| member.stake_sol).and_then(Member::report) else {
            return;
        };
        if self.cluster.genesis_hash != report.chain.genesis_hash {
            say(format_args!(
                "following the chain {:.44}, which runs {}",
                report.chain.genesis_hash.escape_debug().to_string(),
                report.chain.consensus
            ));
            if self.chain.is_some() {
                self.members = Members::default();
                self.hub.start_over();
            }
            self.cluster.genesis_hash.clone_from(&report.chain.genesis_hash);
            (self.cluster.network, self.cluster.timers) = Default::default();
            self.timers = OrderTimers::new(report.chain.slot_ms);
        }
        self.chain = Some(report.chain.clone());
    }

    /// Updates the dashboard and `cluster.json`, which is absent until the cluster has been found.
    fn publish(&mut self) -> anyhow::Result<()> {
        let Some((chain, console)) = self.chain.as_ref().zip(self.console()) else {
            return Ok(());
        };
        let has_faults = self.members.listed().iter().any(|member| member.operator().is_ok());
        self.cluster.chain = Overview::reported(chain, has_faults);
        self.cluster.console = Some(console);
        self.hub.show(&self.cluster, Vec::new)?;

        if self.written.as_ref() != Some(&self.cluster) {
            unflushed::write_json(&self.layout.cluster(), &self.cluster)?;
            self.written = Some(self.cluster.clone());
        }
        Ok(())
    }

    fn serve(&mut self, request: &Request) -> anyhow::Result<String> {
        let command = match (request.order()?, request) {
            (Some(order), Request::Undo { .. }) => return self.undo(&order.verb),
            (Some(order), _) if !orders::needs_processes(&order.verb) => return self.obey(&order),
            (Some(order), _) => order.verb.to_string(),
            (None, Request::Down) => "stop".to_owned(),
            (None, Request::Save { .. }) => "save".to_owned(),
            (None, Request::Restore { .. }) => "restore".to_owned(),
            (None, Request::AddWith { .. }) => "add".to_owned(),
            (None, Request::RestartWith { node, .. }) => format!("restart {node}"),
            (None, Request::SetIdentity { .. }) => "set-identity".to_owned(),
            (None, _) => bail!("only a localnet can do that"),
        };
        bail!(orders::engine_owns_processes(command))
    }

    fn obey(&mut self, order: &Order) -> anyhow::Result<String> {
        let console = self
            .console()
            .context("the console has not found the cluster yet; see its output")?;
        orders::check_is_real(&order.verb)?;
        self.timers.check(order)?;
        let (network, done) = orders::changed_network(&self.cluster, &order.verb)?;
        if let Some(obstacle) = console.obstacle(&order.verb, |node| self.cluster.awake(node).is_some()) {
            bail!(Problem::new(Code::FaultsOff).text(obstacle));
        }

        if order.verb == FaultCommand::Heal {
            self.timers.set(&mut self.cluster, order)?;
            self.reduce_to(network, Audience::All)?;
        } else {
            self.set_or_keep(network)?;
            self.timers.set(&mut self.cluster, order)?;
        }

        let mut report = orders::with_ending(done, order);
        for node in order
            .verb
            .nodes()
            .into_iter()
            .filter(|node| self.cluster.awake(*node).is_none())
        {
            report += &format!("\nnode-{node} is down, and gets the fault when it returns");
        }
        Ok(report)
    }

    /// A fault that some nodes lack is not the one that was asked for, so it is taken back.
    fn set_or_keep(&mut self, network: Network) -> anyhow::Result<()> {
        let failures = self.dispatch.sync(&network, self.members.listed(), Audience::Affected);
        if let Some(failure) = failures.first() {
            self.dispatch
                .sync(&self.cluster.network, self.members.listed(), Audience::Affected);
            bail!("{failure}");
        }
        self.cluster.network = network;
        Ok(())
    }

    /// Ends what a verb has begun, as far as it still lasts.
    fn undo(&mut self, verb: &FaultCommand) -> anyhow::Result<String> {
        let mut network = self.cluster.network.clone();
        network.undo(verb, self.cluster.nodes.len());
        if network != self.cluster.network {
            self.reduce_to(network, Audience::Affected)?;
        }
        Ok(format!("`{verb}` was undone"))
    }

    /// Sets faults that are fewer than before. A node that misses this loses the others with its lease.
    fn reduce_to(&mut self, network: Network, audience: Audience) -> anyhow::Result<()> {
        self.cluster.network = network;
        match self
            .dispatch
            .sync(&self.cluster.network, self.members.listed(), audience)
            .first()
        {
            Some(failure) => bail!("{failure}; faults that nobody renews end within {} s", LEASE.as_secs()),
            None => Ok(()),
        }
    }
}
