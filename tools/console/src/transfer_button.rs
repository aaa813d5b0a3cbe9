//! The dashboard's button that sends a transfer.

use crate::{Layout, cluster::Cluster, nodes::Server, transfer};
use anyhow::Context as _;
use serde::Deserialize;
use std::{
    thread,
    time::{Duration, Instant},
};
use sundog_reports::queries::query;
use sundog_types::Signature;

/// How long to wait for the node's first record of the transfer. It usually takes a few milliseconds.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(20);

/// The command `{"verb": "transfer", ...}`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Transfer {
    #[serde(rename = "verb")]
    _verb: String,
    /// The node to send it through. Default: one that has to forward it.
    node: Option<usize>,
}

impl Transfer {
    /// Sends the transfer, and waits until the dashboard can show it.
    pub(crate) fn run(&self, layout: &Layout, cluster: &Cluster) -> anyhow::Result<String> {
        let awake = |number| {
            cluster
                .awake(number)
                .with_context(|| format!("node-{number} is not running"))
        };
        let chosen = self.node.map(awake).transpose()?;
        let (signature, name) = transfer::send(layout, cluster, chosen)?;

        if let Some(node) = cluster.nodes.iter().find(|node| node.name == name) {
            await_record(&Server::of(node), signature);
        }
        Ok(format!("sent a transfer to {name}: {signature}"))
    }
}

/// A node publishes its record of a transaction only after RPC has responded.
fn await_record(node: &Server, signature: Signature) {
    let deadline = Instant::now() + RECORD_TIMEOUT;
    while let Ok(reports) = query::transaction(signature).ask(node)
        && reports.iter().all(|report| report.steps.is_empty())
        && Instant::now() < deadline
    {
        thread::sleep(POLL_EVERY);
    }
}
