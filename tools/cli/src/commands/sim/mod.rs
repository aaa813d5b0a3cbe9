//! `sundog sim`.

mod answers;
mod chaos;
mod execution;
mod gossip;
mod monitor;
pub(super) mod network;
pub(super) mod page;
mod progress;
mod report;
mod search;
mod seeds;
mod shards;
mod stress;
mod summary;
mod turbine;

use crate::heartbeat::Heartbeat;
use clap::{Args, Subcommand};
use std::{path::PathBuf, time::Duration};
use sundog_sim::{Network, OnViolation, Setup, World, WorldConfig};
use sundog_terminal::{say, say_json};
use sundog_types::{Slot, alpenglow::Scheme};

/// Arguments of `sundog sim`.
#[derive(Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:\n  sundog sim --seed 7 --validators 3 --slots 40 --loss 10\n  sundog sim --chaos --seed 567 --save-dashboard out.html\n  sundog sim --chaos --validators 5 --seeds 0..2000\n  sundog sim --chaos --whole --seeds 0..100\n  sundog sim stress --seeds 0..50\n  sundog sim turbine --nodes 2000 --fanout 200 --loss 5\n  sundog sim gossip --nodes 1000 --loss 30"
)]
pub(crate) struct SimArgs {
    #[command(subcommand)]
    what: Option<Sim>,
    /// Seed for all randomness. Default: 1.
    #[arg(long)]
    seed: Option<u64>,
    /// Number of validators, up to 200 if memory allows. Default: 3. Their stakes are 1000, 600, 400, then 100 each.
    /// With --chaos, stakes are random, and the seed picks 4 to 6 validators by default.
    #[arg(long = "validators", alias = "nodes", value_name = "N", value_parser = clap::value_parser!(u16).range(1..=200))]
    nodes: Option<u16>,
    /// Run until every node has rooted this slot. Default: 40. With --chaos, the number of slots with faults: 200 by
    /// default, or 100 with --whole.
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=100_000_000))]
    slots: Option<u64>,
    /// Save the run to this file, as a standalone dashboard that opens in a browser.
    #[arg(long = "save-dashboard", value_name = "FILE", conflicts_with = "seeds")]
    page: Option<PathBuf>,
    /// Run Alpenglow instead of Tower BFT.
    #[arg(long, conflicts_with = "without")]
    alpenglow: bool,
    #[command(flatten)]
    chaos: chaos::ChaosArgs,
    /// Percentage of datagrams lost. Default: 0.
    #[arg(long, value_parser = clap::value_parser!(u32).range(0..=90))]
    loss: Option<u32>,
    /// Slots per epoch. Default: 8,192.
    #[arg(long, value_parser = clap::value_parser!(u64).range(32..=1_000_000))]
    slots_per_epoch: Option<u64>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

impl SimArgs {
    fn seed(&self) -> u64 {
        self.seed.unwrap_or(1)
    }
}

/// What a machine is taken to have if it does not say.
const USUAL_MEMORY_BYTES: u64 = 8_000_000_000;
/// So many whole nodes run on any machine: scripts may count on it.
const ALWAYS_NODES: usize = 64;

/// The other simulations.
#[derive(Subcommand)]
enum Sim {
    /// Search for halts under heavy load, slow hosts, short epochs and short retention.
    Stress(stress::StressArgs),
    /// Search for a block whose result depends on how it is cut into batches and threads.
    Execution(execution::ExecutionArgs),
    /// Search for wrong RPC responses while nodes root, purge, merge and restart in the middle of reads.
    Answers(answers::AnswersArgs),
    /// Measure propagation, confirmation and finality on a mainnet-sized cluster.
    Network(Box<network::NetworkArgs>),
    /// Run only Turbine and repair on up to 50,000 nodes, and measure block propagation.
    Turbine(turbine::TurbineArgs),
    /// Run only gossip on up to 50,000 nodes, and measure propagation and traffic.
    Gossip(gossip::GossipArgs),
}

/// Refuses more whole nodes than fit into half of the memory. Each keeps every voter's account in every bank. The other
/// half is for the rest of the machine, and for the error of this estimate.
fn fits(nodes: usize, memory_bytes: Option<u64>) -> anyhow::Result<()> {
    let needed_mb = nodes as u64 * (15 + nodes as u64 / 2);
    anyhow::ensure!(
        nodes <= ALWAYS_NODES || needed_mb * 1_000_000 <= memory_bytes.unwrap_or(USUAL_MEMORY_BYTES) / 2,
        "{nodes} full validators need about {needed_mb} MB, more than half of this machine's memory; run fewer, or \
         run consensus only with --chaos"
    );
    Ok(())
}

pub(crate) fn run(args: &SimArgs, version: &str) -> anyhow::Result<()> {
    match &args.what {
        Some(Sim::Stress(args)) => return stress::run(args),
        Some(Sim::Execution(args)) => return execution::run(args),
        Some(Sim::Answers(args)) => return answers::run(args),
        Some(Sim::Network(args)) => return network::run(args, version),
        Some(Sim::Turbine(args)) => return turbine::run(args),
        Some(Sim::Gossip(args)) => return gossip::run(args),
        None => {}
    }
    if args.chaos.chaos {
        return search_chaos(args);
    }
    sundog_shell::log_to_stderr("warn");
    let (nodes, slots) = (args.nodes.unwrap_or(3).into(), args.slots.unwrap_or(40));
    fits(nodes, sundog_os::usage::machine_bytes())?;
    let stakes = [1_000, 600, 400]
        .into_iter()
        .chain(std::iter::repeat(100))
        .take(nodes)
        .collect();
    let network = Network {
        loss_ppm: args.loss.unwrap_or(0) * 10_000,
        ..Network::default()
    };
    let config = WorldConfig {
        seed: args.seed(),
        stakes,
        network,
        on_violation: OnViolation::Stop,
        slots_per_epoch: args.slots_per_epoch.unwrap_or(8_192),
        ..WorldConfig::default()
    };
    // Rooting a slot takes 32 votes after it; four times that, plus a minute, is generous on a bad network.
    let limit = config.slot * u32::try_from((slots + 64) * 4)? + Duration::from_secs(60);
    let setup = if args.alpenglow {
        Setup::alpenglow(Scheme::StandIn)
    } else {
        Setup::default()
    };
    let heartbeat = Heartbeat::start("simulating: starting the validators".to_owned());
    let mut world = World::new(WorldConfig { setup, ..config });
    if args.page.is_some() {
        world.start_journal();
    }
    let target = Slot::new(slots);
    let done = run_to_root(&mut world, target, limit, &heartbeat);
    drop(heartbeat);
    let outcome = world.outcome();
    if args.json {
        say_json(&outcome);
    } else {
        for (number, node) in outcome.nodes.iter().enumerate() {
            say(format_args!(
                "node-{number}  stake {:>5}  root {:>5}  blocks {:>5}  skipped {:>4}  dead {:>3}",
                node.stake, node.root, node.blocks, node.skipped, node.dead
            ));
        }
        say(format_args!(
            "{:.1} s of virtual time, {} events",
            outcome.virtual_ms as f64 / 1e3,
            outcome.delivered
        ));
        say(format_args!("history {}", outcome.history));
    }
    let conflict = outcome
        .conflict
        .map(|conflict| format!("nodes rooted conflicting blocks: {conflict}"));
    let late = (!done).then(|| {
        format!(
            "slot {target} was not rooted on every node within {} s of virtual time",
            limit.as_secs()
        )
    });
    let broken = conflict.or(outcome.violation).or(late);
    if let Some(path) = &args.page {
        page::write(path, &mut world, broken.clone(), &[])?;
    }
    chaos::verdict(args.seed(), broken.as_ref())
}

/// Returns whether every node rooted `target` within `limit` of virtual time.
fn run_to_root(world: &mut World, target: Slot, limit: Duration, heartbeat: &Heartbeat) -> bool {
    let mut shown = None;
    world.run_until(limit, |world| {
        let root = world.rooted_everywhere();
        // The first root takes 32 votes, so the root alone would show no progress for most of a short run.
        let slot = world.hosts[0]
            .observed
            .view
            .as_ref()
            .map_or(root, |view| view.processed.slot());
        if shown.replace((slot, root)) != Some((slot, root)) {
            heartbeat.set(format!("simulating: slot {slot}, root {root} of {target}"));
        }
        root >= target
    })
}

/// Runs this machine's part of a chaos search.
fn search_chaos(args: &SimArgs) -> anyhow::Result<()> {
    let (Some(all), Some(own)) = (&args.chaos.seeds, args.chaos.own_seeds()) else {
        return chaos::run(args);
    };
    let command = format!(
        "sundog sim --chaos {}--seeds {}..{}",
        args.chaos.flags(args),
        all.start,
        all.end
    );
    shards::search(args.chaos.report.as_deref(), (command, args.chaos.shard), &own, || {
        chaos::run(args)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_nodes_than_fit_into_memory_are_refused() {
        assert!(fits(64, Some(0)).is_ok() && fits(100, Some(16_000_000_000)).is_ok() && fits(100, None).is_err());
        assert!(fits(200, Some(24_000_000_000)).is_err_and(|error| error.to_string().contains("23000 MB")));
    }
}
