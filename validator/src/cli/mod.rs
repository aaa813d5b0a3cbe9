//! The command line: one binary with a subcommand for each task.

mod asked;
mod entrypoints;
mod export;
mod gossip;
mod keygen;
mod ledger;
mod light;
mod plural;
mod replay;
mod scenario;
mod sim;
mod validator;
mod votes;

use anyhow::Context as _;
use clap::{Parser, Subcommand};
use std::{ffi::OsString, process::ExitCode};
use sundog_cluster::{LocalnetArgs, explain, genesis, monitor, surfpool};
use sundog_terminal::{invocation::Invocation, tell};
use sundog_types::kernel::Cpu;

/// A real Solana cluster on your laptop that you can break, replay from a seed, and watch recover.
#[derive(Parser)]
#[command(name = "sundog", version, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Start a cluster of validators on this machine, or control the running one.
    Localnet(Box<LocalnetArgs>),
    /// Run an app's tests under production conditions.
    Test(Box<sundog_runner::TestArgs>),
    /// Merge the reports of `test --shard` or `sim --shard`.
    Merge(sundog_runner::MergeArgs),
    /// Watch a running cluster in the terminal: a localnet, or any cluster over JSON-RPC.
    Monitor(monitor::MonitorArgs),
    /// Explain why a transaction failed, or list the recent failures.
    Explain(explain::ExplainArgs),
    /// Run an Anchor command, such as `sundog anchor test`, with Sundog as its validator.
    Anchor(surfpool::AnchorArgs),
    /// Start a localnet with Surfpool's flags. A link named `surfpool` does the same.
    Surfpool(Box<surfpool::SurfpoolArgs>),
    /// Run one validator.
    Validator(Box<validator::ValidatorArgs>),
    /// Create a genesis file.
    Genesis(Box<genesis::GenesisArgs>),
    /// List the feature gates, and whether a new localnet and mainnet have them.
    Features(sundog_cluster::features::FeaturesArgs),
    /// Generate or show a keypair in Solana's JSON format.
    Keygen(keygen::KeygenArgs),
    /// Inspect, verify or repair a node's ledger.
    Ledger(ledger::LedgerArgs),
    /// Verify blocks, payments and balances against the cluster's votes, without trusting the RPC node.
    Light(light::LightArgs),
    /// Export finalized blocks to PostgreSQL, NATS JetStream or Parquet files, exactly once.
    Export(export::ExportArgs),
    /// Join gossip as a spy and list the nodes, or draw the push graph.
    Gossip(gossip::GossipArgs),
    /// Show a node's tower: its votes, their depths, and when their lockouts expire.
    Tower(votes::TowerArgs),
    /// Show a node's fork tree: blocks, stake, votes and root.
    Forks(votes::ForksArgs),
    /// Run a cluster in virtual time: the same seed gives the same history.
    Sim(sim::SimArgs),
    /// Run failure scenarios on a localnet or in the simulator, and check their rules.
    #[command(subcommand, after_help = scenario::EXAMPLES)]
    Scenario(scenario::Command),
    /// Replay a localnet's recorded inputs through its nodes, offline.
    Replay(replay::ReplayArgs),
    /// Benchmark individual components or a whole cluster.
    Bench(sundog_bench::BenchArgs),
}

/// Obeys `SUNDOG_CPU`. It is a variable and no flag, so that the nodes of a localnet obey it too.
fn limit_cpu() -> anyhow::Result<()> {
    match std::env::var("SUNDOG_CPU").unwrap_or_default().trim() {
        "" => Ok(()),
        class => class.parse().and_then(Cpu::set_limit).context("SUNDOG_CPU"),
    }
}

/// The command line. The names `solana-test-validator` and `surfpool` each imply a subcommand. Explicit subcommands
/// still work, because a localnet may start its nodes under such a name.
fn arguments() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let has_subcommand = arguments.get(1).and_then(|word| word.to_str()).is_some_and(Command::has_subcommand);
    if sundog_cluster::is_called_as_test_validator() && !has_subcommand {
        arguments.insert(1, "localnet".into());
    } else if sundog_cluster::is_called_as(surfpool::NAME) && !has_subcommand {
        arguments.insert(1, surfpool::NAME.into());
    }
    if arguments.get(1).is_some_and(|word| word == surfpool::NAME) {
        let rest = arguments.split_off(2);
        arguments.extend(surfpool::set_aside_unknown_flags(rest));
    }
    arguments
}

/// Runs the command that the arguments name.
pub fn main() -> ExitCode {
    let cli = Cli::parse_from(arguments());
    // macOS allows 256 open files, which a ledger and a few connections exceed.
    sundog_platform::kernel::handles::raise();
    let mut code = ExitCode::SUCCESS;
    let done = limit_cpu().and_then(|()| match cli.command {
        Command::Localnet(args) => sundog_cluster::run(&args, &ledger::restart::NodeLedgers),
        Command::Test(args) => {
            code = sundog_runner::run(&args);
            Ok(())
        }
        Command::Merge(args) => sundog_runner::merge(&args),
        Command::Monitor(args) => monitor::run(&args),
        Command::Explain(args) => explain::run(&args),
        Command::Anchor(args) => surfpool::anchor(&args),
        Command::Surfpool(args) => surfpool::run(&args, &ledger::restart::NodeLedgers),
        Command::Validator(args) => validator::run(*args),
        Command::Genesis(args) => genesis::run(&args),
        Command::Features(args) => sundog_cluster::features::run(&args),
        Command::Keygen(args) => keygen::run(&args),
        Command::Ledger(args) => ledger::run(&args),
        Command::Light(args) => light::run(&args),
        Command::Export(args) => export::run(args),
        Command::Gossip(args) => gossip::run(&args),
        Command::Tower(args) => votes::tower(&args),
        Command::Forks(args) => votes::forks(&args),
        Command::Sim(args) => sim::run(&args),
        Command::Scenario(command) => scenario::run(&command),
        Command::Replay(args) => replay::run(&args),
        Command::Bench(args) => sundog_bench::run(args),
    });
    match done {
        Ok(()) => code,
        Err(error) => {
            tell(format_args!("error: {}", Invocation::of_this_process().reworded(&format!("{error:#}"))));
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_shows_an_example() {
        for command in Cli::command().get_subcommands() {
            let example = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(example.contains("Example"), "`sundog {}` has no example", command.get_name());
        }
    }
}
