//! `sundog localnet restart --hard-fork`.

use anyhow::{bail, ensure};
use std::time::{Duration, Instant};
use sundog_localnet::{Cluster, Layout, directory::gateway, supervisor::control};
use sundog_net::client::{Client, Commitment};
use sundog_terminal::{invocation::Invocation, progress, say};

/// How long the restarted cluster may take to root its first new block.
const ROOT_WAIT: Duration = Duration::from_secs(180);
/// How often the nodes are asked for their roots.
const ASK_EVERY: Duration = Duration::from_millis(200);

/// Asks the running localnet to restart, and waits until it roots blocks again.
pub fn ask(layout: &Layout, called: &Invocation, slot: Option<u64>) -> anyhow::Result<()> {
    let restart = progress::during("restarting the cluster", || control::hard_fork(layout, slot))?;
    say(called.reworded(&restart.summary));
    if let Some(obstacle) = restart.obstacle() {
        bail!(obstacle);
    }

    let cluster = Cluster::read(&layout.cluster())?;
    let running = cluster.nodes.iter().enumerate();
    let running = running.filter(|(number, node)| node.pid.is_some() && !gateway::owns_node(layout, *number));
    let clients: Vec<Client> = running.map(|(_, node)| Client::new(&node.rpc)).collect();
    ensure!(!clients.is_empty(), "the nodes exited after the restart; see `sundog localnet logs 0`");
    let roots = || clients.iter().map(|client| client.ledger_slot(Commitment::Finalized).unwrap_or_default());
    let before = roots().max().unwrap_or_default();
    let started = Instant::now();
    let spinner = progress::Spinner::start("waiting for a new root");
    while !roots().all(|root| root > before) {
        if started.elapsed() > ROOT_WAIT {
            let numbering = clients.iter().find_map(|client| client.numbering().ok()).unwrap_or_default();
            bail!(
                "the nodes are running, but not all rooted a block above slot {} within {} s; see `sundog \
                 localnet status` and `sundog localnet logs 0`",
                numbering.rpc_slot(before),
                ROOT_WAIT.as_secs()
            );
        }
        std::thread::sleep(ASK_EVERY);
    }
    drop(spinner);
    let root = clients[0].numbering()?.rpc_slot(roots().min().unwrap_or_default());
    say(format_args!(
        "all nodes are rooting blocks again: slot {root}, {:.1} s after the restart",
        started.elapsed().as_secs_f64()
    ));
    Ok(())
}
