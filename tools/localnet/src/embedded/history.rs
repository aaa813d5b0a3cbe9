//! What a cluster had done before a scenario began on it. None of that may satisfy a rule.

use anyhow::Context as _;
use std::collections::BTreeMap;
use sundog_client::{Client, scrape};
use sundog_console::{
    clock_shift,
    cluster::{Cluster, hosts::ConsoleInfo},
    nodes::none_awake,
};
use sundog_os::clock::unix_ms;
use sundog_reports::telemetry::{Note, NoteKind};
use sundog_rpc::Commitment;

pub(super) struct History {
    /// The newest slot that a node had processed.
    pub slot: u64,
    ended_ms: u64,
    console: ConsoleInfo,
    running: Vec<usize>,
    /// Each node's metrics page.
    metrics: Vec<String>,
}

impl History {
    pub(super) fn of(cluster: &Cluster) -> anyhow::Result<Self> {
        let mut metrics = Vec::new();
        for node in &cluster.nodes {
            let page = (node.is_running() && node.client.is_none()).then(|| Client::new(&node.rpc).get(&node.metrics));
            metrics.push(
                page.transpose()
                    .with_context(|| format!("cannot read the metrics of {}", node.name))?
                    .unwrap_or_default(),
            );
        }

        let slots = cluster
            .own_awake()
            .filter_map(|node| Client::new(&node.rpc).ledger_slot(Commitment::Processed).ok());
        let slot = slots.max().with_context(|| none_awake(cluster))?.get();
        let running = (0..cluster.nodes.len())
            .filter(|node| cluster.awake(*node).is_some())
            .collect();
        Ok(Self {
            slot,
            ended_ms: unix_ms(),
            running,
            console: cluster.console.clone().unwrap_or_default(),
            metrics,
        })
    }

    /// Puts a node's notes on the console's clock, and drops its earlier events. Earlier blocks and votes stay, because
    /// later ones are judged against them.
    pub(super) fn filter(&self, node: usize, notes: &mut Vec<Note>) {
        notes.retain_mut(|note| {
            note.at = clock_shift::time(note.at, self.console.clock_offset_ms(node));
            note.at >= self.ended_ms || !matches!(note.what, NoteKind::Event(_) | NoteKind::Broken(_))
        });
    }

    /// Why each node that was up at the start has failed since. Its engine may have restarted it before it was missed.
    pub(super) fn failures(&self, cluster: &Cluster, console: &ConsoleInfo) -> BTreeMap<usize, String> {
        let mut failures = BTreeMap::new();
        for &node in &self.running {
            let started = |console: &ConsoleInfo| console.hosts.get(node).and_then(|host| host.started_unix_ms);
            let restart = (started(console) != started(&self.console)).then(|| "its engine restarted it".to_owned());
            failures.extend(
                restart
                    .or_else(|| cluster.nodes.get(node)?.ended.clone())
                    .map(|why| (node, why)),
            );
        }
        failures
    }

    /// What a node had counted.
    pub(super) fn count(&self, node: usize, metric: &str, label: Option<&str>) -> u64 {
        self.metrics
            .get(node)
            .and_then(|page| scrape::count(page, metric, label))
            .unwrap_or_default()
    }
}
