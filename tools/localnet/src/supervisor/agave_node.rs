//! How a localnet starts an Agave node, and learns its addresses.

use super::{
    agave::{AgavePorts, make_ledger},
    registry::Registry,
};
use anyhow::Context as _;
use std::{
    net::{Ipv4Addr, SocketAddr},
    process::Command,
    time::Duration,
};
use sundog_client::Client;
use sundog_console::cluster::AGAVE_CLIENT;
use sundog_runtime::{Rules, genesis::MAX_GENESIS_BYTES};

/// How long a node may take to answer.
const PATIENCE: Duration = Duration::from_secs(2);
/// What Agave logs: warnings, and the hash of every bank. Its service for epoch slots would warn in each slot of a chain
/// with short epochs.
const LOGGED: &str = "warn,solana_runtime::bank=info,solana_core::cluster_slots_service=error";

/// The command line that starts an Agave node.
pub(crate) fn command(registry: &Registry, node: usize, ports: &AgavePorts) -> anyhow::Result<Command> {
    let agave = registry.plan.agave.as_ref().context("no node runs Agave")?;
    let mut command = Command::new(&agave.program);
    let file = |name: &str| registry.layout.of_node(node, name);
    let ledger = file(AGAVE_CLIENT);
    make_ledger(&registry.layout.genesis(), &ledger)?;
    command
        .arg("--identity")
        .arg(file("identity.json"))
        .arg("--vote-account")
        .arg(file("vote-account.json"));
    for voter in ["vote-account.json", "identity.json"] {
        command.arg("--authorized-voter").arg(file(voter));
    }
    command
        .arg("--ledger")
        .arg(&ledger)
        .arg("--log")
        .arg(file("validator.log"));
    if let Some(entrypoint) = registry.cluster.entrypoint(node) {
        command.arg("--entrypoint").arg(&entrypoint.gossip);
    }

    command.args(["--bind-address", "127.0.0.1", "--allow-private-addr", "--no-port-check"]);
    command
        .arg("--max-genesis-archive-unpacked-size")
        .arg(MAX_GENESIS_BYTES.to_string());
    command.args([
        "--gossip-port",
        &ports.gossip.to_string(),
        "--rpc-port",
        &ports.rpc.to_string(),
    ]);
    command.args([
        "--dynamic-port-range",
        &format!("{}-{}", ports.others.0, ports.others.1),
        "--full-rpc-api",
    ]);
    // It has both, and a laptop is no data centre.
    command.args([
        "--no-genesis-fetch",
        "--no-snapshot-fetch",
        "--no-wait-for-vote-to-start-leader",
    ]);
    command.args(["--no-poh-speed-test", "--no-os-network-limits-test"]);
    command.args([
        "--full-snapshot-interval-slots",
        "5000",
        "--snapshot-interval-slots",
        "500",
    ]);
    if registry.plan.features.rules != Rules::V3_1 {
        // XDP needs a network card.
        command.arg("--no-xdp");
    }
    command.args(
        registry
            .settings
            .log_messages_bytes_limit
            .map(|bytes| format!("--log-messages-bytes-limit={bytes}")),
    );
    if std::env::var_os("RUST_LOG").is_none() {
        command.env("RUST_LOG", LOGGED);
    }
    Ok(command)
}

/// Records the addresses that an Agave node is given. It is asked for the others once it responds.
pub(crate) fn list_addresses(registry: &mut Registry, node: usize, ports: &AgavePorts) {
    let at = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    registry.senders[node] = (ports.others.0..=ports.others.1)
        .chain([ports.gossip])
        .map(at)
        .collect();

    let listed = &mut registry.cluster.nodes[node];
    listed.gossip = at(ports.gossip).to_string();
    listed.rpc = format!("http://{}", at(ports.rpc));
    listed.websocket = format!("ws://{}", at(ports.rpc + 1));
    listed.tpu.clear();
    listed.tvu_quic.clear();
}

/// Asks Agave nodes that answer by now where they listen, since they choose most ports themselves. Returns whether
/// anything is new.
pub(crate) fn learn_addresses(registry: &mut Registry) -> bool {
    let mut is_new = false;
    for node in &mut registry.cluster.nodes {
        if node.client.is_none() || node.pid.is_none() || !node.tpu.is_empty() {
            continue;
        }
        let Ok(listed) = Client::with_timeout(&node.rpc, PATIENCE).cluster_nodes() else {
            continue;
        };
        let Some(own) = listed.iter().find(|one| one.pubkey == node.identity) else {
            continue;
        };
        [node.tpu, node.tvu_quic] =
            [own.tpu_quic, own.tvu].map(|address| address.map(|at| at.to_string()).unwrap_or_default());
        is_new |= !node.tpu.is_empty();
    }
    is_new
}
