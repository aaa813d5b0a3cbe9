//! The console's loop: it takes surveys, carries out commands, and keeps `cluster.json` and the dashboard current.

use super::{
    dispatch::{self, Dispatch, LEASE},
    members::{Member, Members},
    survey::{NODES_MAX, Survey},
};
use crate::{
    Cluster, Interrupt, Layout,
    console::{
        control::{PendingRequest, Request},
        hub::Hub,
        orders::{self, OrderTimers},
    },
    directory::{cluster::ClusterFile, hosts::ConsoleInfo, overview::Overview},
};
use anyhow::{Context as _, bail};
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::Duration,
};
use sundog_faults::{Network, Order, Verb};
use sundog_net::{node_report::ChainReport, operator::Operator};
use sundog_storage::unflushed;
use sundog_terminal::{say, tell};

/// How long to wait for a command before looking for a survey.
const LOOK_EVERY: Duration = Duration::from_millis(100);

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
    written: Option<(Cluster, ConsoleInfo)>,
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
            cluster: Cluster { page, faucet, ..Cluster::default() },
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
        while !interrupt.is_asked() {
            match requests.recv_timeout(LOOK_EVERY) {
                Ok(asked) => {
                    let done = self.serve(&asked.request);
                    let published = self.publish();
                    asked.answer(done.and_then(|message| published.map(|()| message)).as_deref());
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => bail!("the control connection closed"),
            }

            for verb in self.timers.take_due(&mut self.cluster) {
                say(self.undo(&verb).unwrap_or_else(|error| format!("{error:#}")));
            }
            if let Ok(survey) = surveys.try_recv() {
                self.take(survey);
            }
        }
        self.set_network(Network::default(), false)
    }

    fn take(&mut self, Survey { members, silence, is_truncated }: Survey) {
        self.adopt_chain(&members);
        let is_renumbered = self.members.update(members, !self.cluster.network.is_whole(), NODES_MAX);
        let nodes = self.members.0.iter().enumerate().map(|(number, member)| member.listed(number)).collect();
        let before = std::mem::replace(&mut self.cluster.nodes, nodes);
        if is_renumbered {
            self.hub.start_over();
        }

        for (number, (node, member)) in self.cluster.nodes.iter().zip(&self.members.0).enumerate() {
            let is_same = before.get(number).is_some_and(|old| {
                (&old.identity, &old.gossip, &old.ended) == (&node.identity, &node.gossip, &node.ended)
            });
            match &node.ended {
                _ if is_same => {}
                Some(why) => say(format_args!("{}  {}  is down: {why}", node.name, node.identity)),
                None => say(format_args!("{}  {}  {}  rpc {}", node.name, node.identity, member.host().name, node.rpc)),
            }
        }

        let mut warnings = BTreeSet::from_iter(self.dispatch.sync(&self.cluster.network, &self.members.0, false));
        warnings.extend(silence.map(|why| format!("waiting for the cluster: {why}")));
        warnings.extend(is_truncated.then(|| format!("only {NODES_MAX} nodes are followed, and gossip has more")));
        warnings.extend(self.publish().err().map(|error| format!("{error:#}")));
        for warning in warnings.difference(&self.warnings) {
            tell(format_args!("warning: {warning}"));
        }
        self.warnings = warnings;
    }

    /// Takes the chain of the heaviest node. If the cluster was created anew, the old one's faults mean nothing.
    fn adopt_chain(&mut self, members: &[Member]) {
        let reporters = members.iter().filter(|member| member.is_up() && member.report().is_some());
        let Some(report) = reporters.max_by_key(|member| member.stake_sol).and_then(Member::report) else { return };
        if self.cluster.genesis_hash != report.chain.genesis_hash {
            say(format_args!(
                "following the chain {:.44}, which runs {}",
                report.chain.genesis_hash.escape_debug().to_string(),
                report.chain.consensus
            ));
            self.cluster.genesis_hash.clone_from(&report.chain.genesis_hash);
            (self.cluster.network, self.cluster.timers) = Default::default();
            self.timers = OrderTimers::new(report.chain.slot_ms);
        }
        self.chain = Some(report.chain.clone());
    }

    /// Updates the dashboard and `cluster.json`, which is absent until the cluster has been found.
    fn publish(&mut self) -> anyhow::Result<()> {
        let Some(chain) = &self.chain else { return Ok(()) };
        let console =
            ConsoleInfo { consensus: chain.consensus, hosts: self.members.0.iter().map(Member::host).collect() };
        self.hub.show_remote(&self.cluster, &console)?;

        let current = (self.cluster.clone(), console);
        if self.written.as_ref() != Some(&current) {
            let has_faults = self.members.0.iter().any(|member| member.operator().is_ok());
            let (cluster, console) = &current;
            let chain = &Overview::reported(chain, has_faults);
            let file = ClusterFile { cluster, chain, gateway: None, console: Some(console), failed: &BTreeSet::new() };
            unflushed::write_json(&self.layout.cluster(), &file)?;
            self.written = Some(current);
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
            (None, Request::AddStaked { .. }) => "add".to_owned(),
            (None, Request::SetIdentity { .. }) => "set-identity".to_owned(),
            (None, _) => bail!("only a localnet can do that"),
        };
        bail!(orders::engine_owns_processes(command))
    }

    fn obey(&mut self, order: &Order) -> anyhow::Result<String> {
        self.chain.as_ref().context("the console has not found the cluster yet; see its output")?;
        orders::check_is_real(&order.verb)?;
        self.timers.check(order)?;
        let (network, done) = orders::changed_network(&self.cluster, &order.verb)?;
        dispatch::check(&order.verb, &self.members.0)?;

        if order.verb == Verb::Heal {
            self.timers.set(&mut self.cluster, order)?;
            // A node may still have the faults of an earlier console.
            self.set_network(network, true)?;
        } else {
            self.set_or_keep(network)?;
            self.timers.set(&mut self.cluster, order)?;
        }
        Ok(orders::with_ending(done, order))
    }

    /// A fault that some nodes lack is not the one that was asked for, so it is taken back.
    fn set_or_keep(&mut self, network: Network) -> anyhow::Result<()> {
        let failures = self.dispatch.sync(&network, &self.members.0, false);
        if let Some(failure) = failures.first() {
            self.dispatch.sync(&self.cluster.network, &self.members.0, false);
            bail!("{failure}");
        }
        self.cluster.network = network;
        Ok(())
    }

    /// Ends what a verb has begun, as far as it still lasts.
    fn undo(&mut self, verb: &Verb) -> anyhow::Result<String> {
        let mut network = self.cluster.network.clone();
        network.undo(verb, self.cluster.nodes.len());
        if network != self.cluster.network {
            self.set_network(network, false)?;
        }
        Ok(format!("`{verb}` was undone"))
    }

    /// Removes faults. A node that misses this loses them with its lease.
    fn set_network(&mut self, network: Network, to_all: bool) -> anyhow::Result<()> {
        self.cluster.network = network;
        match self.dispatch.sync(&self.cluster.network, &self.members.0, to_all).first() {
            Some(failure) => bail!("{failure}; faults that nobody renews end within {} s", LEASE.as_secs()),
            None => Ok(()),
        }
    }
}
