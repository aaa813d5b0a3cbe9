//! `localnet add --stake`: a validator that joins with ordinary transactions, as on a public cluster.
//!
//! The command only records what is wanted. The supervisor sends whatever the chain lacks, so the validator also gets its
//! stake after an interrupted command, a power cut or a restore. [`sundog_console::staking`] does the same for any cluster,
//! without a supervisor.

mod forecast;
mod registrar;
mod registration;

pub(crate) use registrar::Registrar;
pub(crate) use registration::Registration;

use anyhow::{Context as _, ensure};
use forecast::Forecast;
use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode, setup::SetupChange},
    control::{self, Request},
    nodes::none_awake,
};
use sundog_faults::Region;
use sundog_storage::files;
use sundog_terminal::{invocation::Invocation, progress, say};
use sundog_types::Sol;

/// The supervisor takes no commands while it waits for a node.
const RPC_TIMEOUT: Duration = Duration::from_secs(2);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_EVERY: Duration = Duration::from_millis(200);

/// Parses the value of `--stake`.
pub fn whole_sol(text: &str) -> Result<u64, String> {
    match text.parse().map(Sol::whole) {
        Ok(Some(sol)) if sol > 0 => Ok(sol),
        _ => Err(
            "use a whole number of SOL that the faucet can pay, such as 100; omit --stake for an unstaked node"
                .to_owned(),
        ),
    }
}

/// Adds the validator, waits for its delegation, and says when it will vote and lead.
pub fn add(
    layout: &Layout,
    called: &Invocation,
    sol: u64,
    region: Option<Region>,
    change: SetupChange,
) -> anyhow::Result<()> {
    let request = Request::AddWith {
        sol: Some(sol),
        region,
        change,
    };
    let node: usize = progress::during("adding a node", || control::ask(layout, &request))?.parse()?;
    let cluster = Cluster::read(&layout.cluster())?;
    say(format_args!(
        "node-{node} was added; its RPC is {}",
        cluster.nodes[node].rpc
    ));

    let registration = Registration::read(layout, node)?.context("the node's stake file has disappeared")?;
    let genesis = files::read_genesis(&layout.genesis())?;
    let deadline = Instant::now() + CONFIRM_TIMEOUT;
    let forecast = progress::during("waiting for the delegation to be confirmed", || {
        loop {
            if let Ok(Some(forecast)) = Forecast::fetch(&client(&cluster)?, &registration, &genesis) {
                return Ok(forecast);
            }
            ensure!(
                Instant::now() < deadline,
                "the delegation is not confirmed yet, and the localnet keeps sending it; see `sundog localnet status`"
            );
            std::thread::sleep(POLL_EVERY);
        }
    })?;

    say(format_args!(
        "delegated {sol} SOL to its vote account {}",
        registration.vote_account()
    ));
    say(format_args!("node-{node} {forecast}"));
    if forecast.is_distant() {
        say(called.reworded("to wait less, start a localnet with --fast --slots-per-epoch 128"));
    }
    Ok(())
}

/// A line for each added validator whose stake does not count in full yet.
pub fn pending(layout: &Layout, cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    let mut lines = Vec::new();
    for home in 0..cluster.nodes.len() {
        let Some(registration) = Registration::read(layout, home)? else {
            continue;
        };
        let account = Some(registration.vote_account().to_string());
        let Some(node) = cluster.nodes.iter().find(|node| node.vote_account == account) else {
            continue;
        };
        let (name, active, sol) = (&node.name, node.stake, registration.sol);
        match Forecast::fetch(
            &client(cluster)?,
            &registration,
            &files::read_genesis(&layout.genesis())?,
        )? {
            None => lines.push(format!("{name} has no confirmed delegation")),
            Some(forecast) if forecast.is_ahead() || active < sol => {
                lines.push(format!("{name} has {active} of {sol} SOL active; it {forecast}"));
            }
            Some(_) => {}
        }
    }
    Ok(lines)
}

fn client(cluster: &Cluster) -> anyhow::Result<Client> {
    Ok(Client::with_timeout(&heaviest(cluster)?.rpc, RPC_TIMEOUT))
}

/// The running node with the most stake, which is the likeliest to be on the confirmed fork.
fn heaviest(cluster: &Cluster) -> anyhow::Result<&ClusterNode> {
    let node = (0..cluster.nodes.len())
        .rev()
        .filter_map(|node| cluster.awake(node))
        .max_by_key(|node| node.stake);
    node.with_context(|| none_awake(cluster))
}
