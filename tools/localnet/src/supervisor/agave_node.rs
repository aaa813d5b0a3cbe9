//! How a localnet starts an Agave node, and learns its addresses.

use super::{
    agave::{AgavePorts, CLIENT, make_ledger},
    nodes::Localnet,
};
use anyhow::{Context as _, bail};
use serde_json::json;
use std::{process::Command, time::Duration};
use sundog_net::client::Client;
use sundog_platform::kernel::parent;
use sundog_runtime::{Rules, genesis::MAX_GENESIS_BYTES};

/// How long a node may take to answer.
const PATIENCE: Duration = Duration::from_secs(2);
/// What Agave logs: warnings, and the hash of every bank. Its service for epoch slots would warn in each slot of a chain
/// with short epochs.
const LOGGED: &str = "warn,solana_runtime::bank=info,solana_core::cluster_slots_service=error";

impl Localnet<'_> {
    /// Whether a node is Agave's.
    pub fn is_agave(&self, node: usize) -> bool {
        self.plan.agave.as_ref().is_some_and(|agave| agave.runs(node, self.plan.stakes.len()))
    }

    /// The command line that starts an Agave node, and its ports.
    pub fn agave_command(&mut self, node: usize) -> anyhow::Result<(Command, AgavePorts)> {
        let agave = self.plan.agave.as_ref().context("no node runs Agave")?;
        let mut command = Command::new(&agave.program);
        let file = |name: &str| self.layout.of_node(node, name);
        let ledger = file(CLIENT);
        make_ledger(&self.layout.genesis(), &ledger)?;
        command.arg("--identity").arg(file("identity.json")).arg("--vote-account").arg(file("vote-account.json"));
        for voter in ["vote-account.json", "identity.json"] {
            command.arg("--authorized-voter").arg(file(voter));
        }
        command.arg("--ledger").arg(&ledger).arg("--log").arg(file("validator.log"));
        if let Some(entrypoint) = self.cluster.entrypoint(node) {
            command.arg("--entrypoint").arg(&entrypoint.gossip);
        }
        let ports = self.ports.agave(node)?;
        command.args(["--bind-address", "127.0.0.1", "--allow-private-addr", "--no-port-check"]);
        command.arg("--max-genesis-archive-unpacked-size").arg(MAX_GENESIS_BYTES.to_string());
        command.args(["--gossip-port", &ports.gossip.to_string(), "--rpc-port", &ports.rpc.to_string()]);
        command.args(["--dynamic-port-range", &format!("{}-{}", ports.others.0, ports.others.1), "--full-rpc-api"]);
        // It has both, and a laptop is no data centre.
        command.args(["--no-genesis-fetch", "--no-snapshot-fetch", "--no-wait-for-vote-to-start-leader"]);
        command.args(["--no-poh-speed-test", "--no-os-network-limits-test"]);
        command.args(["--full-snapshot-interval-slots", "5000", "--snapshot-interval-slots", "500"]);
        if self.plan.features.rules != Rules::V3_1 {
            // XDP needs a network card.
            command.arg("--no-xdp");
        }
        // All nodes share one address.
        command.args(["--tpu-max-connections-per-ipaddr-per-minute", "10000"]);
        command.args(self.settings.log_messages_bytes_limit.map(|bytes| format!("--log-messages-bytes-limit={bytes}")));
        if std::env::var_os("RUST_LOG").is_none() {
            command.env("RUST_LOG", LOGGED);
        }
        parent::end_with_parent(&mut command);
        Ok((command, ports))
    }

    /// Asks Agave nodes that answer by now where they listen, since they choose most ports themselves. Returns whether
    /// anything is new.
    pub fn learn_addresses(&mut self) -> bool {
        let mut is_new = false;
        for node in &mut self.cluster.nodes {
            if node.client.is_none() || node.pid.is_none() || !node.tpu.is_empty() {
                continue;
            }
            let listed = Client::patient(&node.rpc, PATIENCE).call("getClusterNodes", &json!([])).unwrap_or_default();
            let own = listed.as_array().and_then(|all| all.iter().find(|one| one["pubkey"] == *node.identity));
            let at = |name: &str| own.and_then(|own| own[name].as_str()).unwrap_or_default().to_owned();
            (node.tpu, node.tvu_quic) = (at("tpuQuic"), at("tvu"));
            is_new |= !node.tpu.is_empty();
        }
        is_new
    }

    /// Refuses what only works if every node is Sundog's.
    pub fn needs_own_nodes(&self, what: &str) -> anyhow::Result<()> {
        match (0..self.running.len()).find(|node| self.is_agave(*node)) {
            Some(node) => bail!("node-{node} runs Agave, and {what}; start this localnet without --agave to do that"),
            None => Ok(()),
        }
    }
}
