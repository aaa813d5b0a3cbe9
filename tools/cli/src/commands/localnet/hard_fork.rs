//! `sundog localnet restart --hard-fork`.

use anyhow::{bail, ensure};
use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::{Layout, cluster::Cluster, control};
use sundog_faults::hard_fork::HardForkOrder;
use sundog_localnet::directory::gateway;
use sundog_rpc::Commitment;
use sundog_terminal::{invocation::Invocation, progress, say};
use sundog_types::Slot;

/// How long the restarted cluster may take to root its first new block.
const ROOT_WAIT: Duration = Duration::from_secs(180);
/// How often the nodes are asked for their roots.
const ASK_EVERY: Duration = Duration::from_millis(200);

/// Asks the running localnet to restart, and waits until it roots blocks again.
pub(crate) fn ask(layout: &Layout, called: &Invocation, order: HardForkOrder) -> anyhow::Result<()> {
    let restart = progress::during("restarting the cluster", || control::hard_fork(layout, order))?;
    say(called.reworded(&restart.summary));
    if let Some(obstacle) = restart.obstacle() {
        bail!(obstacle);
    }

    let cluster = Cluster::read(&layout.cluster())?;
    let running = cluster.nodes.iter().enumerate();
    let running = running.filter(|(number, node)| node.pid.is_some() && !gateway::owns_node(layout, *number));
    let nodes = Vec::from_iter(running.map(|(_, node)| (node.name.as_str(), Client::new(&node.rpc))));
    ensure!(
        !nodes.is_empty(),
        "the nodes exited after the restart; see `sundog localnet logs 0`"
    );

    let started = Instant::now();
    let root = progress::during("waiting for a new root", || wait_for_new_root(&nodes))?;
    let root = nodes[0].1.numbering()?.rpc_slot(root);
    say(format_args!(
        "all nodes are rooting blocks again: slot {root}, {:.1} s after the restart",
        started.elapsed().as_secs_f64()
    ));
    Ok(())
}

/// Waits until every node's root is above the first root that any of them reports. Returns the lowest one.
fn wait_for_new_root(nodes: &[(&str, Client)]) -> anyhow::Result<Slot> {
    let deadline = Instant::now() + ROOT_WAIT;
    let mut first_root = None;
    loop {
        let roots = Vec::from_iter(
            nodes
                .iter()
                .map(|(_, client)| client.ledger_slot(Commitment::Finalized)),
        );
        first_root = first_root.or(roots.iter().flatten().max().copied());

        let mut awaited = Vec::new();
        for ((name, _), root) in nodes.iter().zip(&roots) {
            match root {
                Ok(root) if Some(*root) > first_root => {}
                Ok(_) => awaited.push(format!("{name} has rooted no new block")),
                Err(_) => awaited.push(format!("{name} is not responding")),
            }
        }
        if awaited.is_empty() {
            return Ok(roots.into_iter().flatten().min().expect("every node has responded"));
        }

        ensure!(
            Instant::now() < deadline,
            "{} s after the restart, {}; see `sundog localnet status` and `sundog localnet logs 0`",
            ROOT_WAIT.as_secs(),
            awaited.join(", and ")
        );
        std::thread::sleep(ASK_EVERY);
    }
}
