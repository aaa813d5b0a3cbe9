//! The command line, with one file or folder for each command.
//!
//! This crate is internal, and offers no API of its own.
//!
//! # Design
//! [`main`] parses the arguments and calls one of the `commands`. `sundog test`, `coverage`, `compare`, `merge` and
//! `bench` have crates of their own.
//!
//! # Invariants
//! - A command speaks to running nodes as any client could: by RPC, by signals, and by files in their directory.
//!
//! # What this crate does not know
//! How a node decides, or how it reaches its sockets and disks.

mod commands;
mod entrypoints;
mod heartbeat;
mod help;
mod hints;
mod host_names;
mod node_settings;
mod printer;
mod query;
mod spellings;

use anyhow::Context as _;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, error::ErrorKind};
use commands::{
    NodeLedgers, anchor, chart, completions, console, explain, export, features, forks, genesis, gossip, gulfstream,
    keygen, ledger, light,
    localnet::{self, shortcuts},
    monitor, poh, replay, scenario, sim, stake, surfpool, tower, trace, turbine, validator,
};
use std::process::ExitCode;
use sundog_console::events::{self, Event, Problem};
use sundog_localnet::ports::relay;
use sundog_terminal::{invocation::Invocation, say, tell};
use sundog_types::kernel::Cpu;
use sundog_types::quote::scrub;

/// A real Solana cluster on your laptop that you can break, replay from a seed, and watch recover.
#[derive(Parser)]
#[command(name = "sundog", version, max_term_width = 100)]
#[command(after_help = "Examples:
  sundog localnet start    (three validators, in the background)
  sundog airdrop 10    (fund the Solana CLI's wallet)
  sundog localnet stop")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Start a cluster on this machine, or control the running one.
    Localnet(Box<localnet::LocalnetArgs>),
    /// Run an app's tests under production conditions.
    Test(Box<sundog_runner::TestArgs>),
    /// Show the lines and branches that an app's tests never ran.
    Coverage(Box<sundog_runner::CoverageArgs>),
    /// Show what upcoming feature gates or a new build change.
    Compare(Box<sundog_runner::CompareArgs>),
    /// Merge the reports of a sharded `test`, `sim` or `sim network`.
    Merge(sundog_runner::MergeArgs),
    /// Show the localnet's health, and how to fix a problem.
    Status(shortcuts::Status),
    /// Send SOL from the localnet's faucet to a wallet.
    Airdrop(shortcuts::Airdrop),
    /// Watch a localnet, or any cluster over JSON-RPC, in the terminal.
    Monitor(monitor::MonitorArgs),
    /// Explain why a transaction failed, or list the recent failures.
    Explain(explain::ExplainArgs),
    /// Run an Anchor command with Sundog as its validator.
    Anchor(anchor::AnchorArgs),
    /// Start a localnet with Surfpool's flags. A link named `surfpool` does the same.
    Surfpool(Box<surfpool::SurfpoolArgs>),
    /// Run one validator.
    Validator(Box<validator::ValidatorArgs>),
    /// Watch and break a cluster that runs on other hosts, such as Kubernetes.
    Console(console::ConsoleArgs),
    /// Create a genesis file.
    Genesis(Box<genesis::GenesisArgs>),
    /// Add, change or remove the stake of a running cluster's validators.
    Stake(stake::StakeArgs),
    /// List the feature gates, and whether a new localnet and mainnet have them.
    Features(features::FeaturesArgs),
    /// Generate or show a keypair in Solana's JSON format.
    Keygen(keygen::KeygenArgs),
    /// Inspect, verify or repair a node's ledger.
    Ledger(ledger::LedgerArgs),
    /// Verify blocks, payments and balances against the cluster's votes, without trusting the RPC node.
    Light(light::LightArgs),
    /// Export finalized blocks to PostgreSQL, NATS JetStream or Parquet files, exactly once.
    Export(export::ExportArgs),
    /// Follow one transaction through all five mechanisms.
    Trace(trace::TraceArgs),
    /// Show Gulf Stream's forwards beside the leader schedule.
    Gulfstream(gulfstream::GulfstreamArgs),
    /// Show a block's Proof of History: its ticks, entries and hashes.
    Poh(poh::PohArgs),
    /// Show how a block's shreds reached every node.
    Turbine(turbine::TurbineArgs),
    /// List the nodes in gossip, with their pushes, pulls and prunes.
    Gossip(gossip::GossipArgs),
    /// Show a node's tower: its votes, and when their lockouts expire.
    Tower(tower::TowerArgs),
    /// Show a node's fork tree: blocks, stake, votes and root.
    Forks(forks::ForksArgs),
    /// Run a cluster in virtual time: the same seed gives the same history.
    Sim(sim::SimArgs),
    /// Run failure scenarios on a localnet or in the simulator.
    #[command(subcommand, after_help = scenario::EXAMPLES)]
    Scenario(scenario::Command),
    /// Replay a localnet's recorded inputs through its nodes, offline.
    Replay(replay::ReplayArgs),
    /// Benchmark individual components or a whole cluster.
    Bench(sundog_bench::BenchArgs),
    /// Print a script that completes commands and options in a shell.
    Completions(completions::CompletionsArgs),
    /// Run a step of the Helm chart in one of its pods.
    #[command(subcommand, hide = true, after_help = chart::EXAMPLES)]
    Chart(chart::Command),
    /// Listen on a validator's ports for `sundog test`.
    #[command(name = relay::COMMAND, hide = true)]
    Relay { routes: String },
}

/// Obeys `SUNDOG_CPU`. It is a variable and no flag, so that the nodes of a localnet obey it too.
fn limit_cpu() -> anyhow::Result<()> {
    match std::env::var("SUNDOG_CPU").unwrap_or_default().trim() {
        "" => Ok(()),
        class => class.parse().and_then(Cpu::set_limit).context("SUNDOG_CPU"),
    }
}

/// The grammar of all commands.
pub fn command() -> clap::Command {
    Cli::command()
}

fn parse_or_exit(version: &'static str) -> Cli {
    let arguments = spellings::of_this_process();
    // The stand-ins have `--version` too.
    let versioned = |command: clap::Command| {
        if command.get_version().is_some() {
            command.version(version)
        } else {
            command
        }
    };
    let mut command = host_names::accepted_by(versioned(command()).mut_subcommands(versioned), &arguments);

    let matches = command.try_get_matches_from_mut(&arguments);
    let parsed =
        matches.and_then(|matches| Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command)));
    parsed.unwrap_or_else(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            help::for_arguments(Cli::command(), &arguments).unwrap_or(error).exit()
        }
        ErrorKind::DisplayVersion => {
            say(spellings::version_line(error.to_string().trim_end()));
            std::process::exit(0)
        }
        _ => {
            let error = hints::added(error, &arguments);
            let code = error.exit_code();
            // The message repeats the wrong value, which may be a secret key.
            let message = error.to_string();
            match scrub(&message) {
                scrubbed if scrubbed == message => drop(error.print()),
                scrubbed => tell(scrubbed.trim_end()),
            }
            Event::Error(&Problem::of_arguments(error).scrubbed()).emit();
            std::process::exit(code)
        }
    })
}

/// Runs the command that the arguments name. `--version` prints `version`.
pub fn main(version: &'static str) -> ExitCode {
    #[cfg(target_os = "linux")]
    if std::process::id() == 1 {
        match sundog_os::kernel::init::supervise() {
            Ok(code) => return code,
            Err(error) => tell(format_args!(
                "warning: as process 1, this command cannot reap orphans ({error})"
            )),
        }
    }
    run(version)
}

fn run(version: &'static str) -> ExitCode {
    let opened = events::open();
    let cli = parse_or_exit(version);
    // macOS allows 256 open files, which a ledger and a few connections exceed.
    sundog_os::kernel::handles::raise();
    let mut code = ExitCode::SUCCESS;
    let done = opened.and(limit_cpu()).and_then(|()| match cli.command {
        Command::Localnet(args) => localnet::run(&args, &NodeLedgers),
        Command::Test(args) => {
            code = sundog_runner::run(&args);
            Ok(())
        }
        Command::Coverage(args) => {
            code = sundog_runner::coverage(&args);
            Ok(())
        }
        Command::Compare(args) => {
            code = sundog_runner::compare(&args);
            Ok(())
        }
        Command::Merge(args) => commands::merge::run(&args),
        Command::Status(args) => shortcuts::status(args),
        Command::Airdrop(args) => shortcuts::airdrop(args),
        Command::Monitor(args) => monitor::run(&args),
        Command::Explain(args) => explain::run(&args),
        Command::Anchor(args) => anchor::run(&args),
        Command::Surfpool(args) => surfpool::run(&args, &NodeLedgers),
        Command::Validator(args) => validator::run(*args, version),
        Command::Console(args) => console::run(args),
        Command::Genesis(args) => genesis::run(&args),
        Command::Stake(args) => stake::run(&args),
        Command::Features(args) => features::run(&args),
        Command::Keygen(args) => keygen::run(&args),
        Command::Ledger(args) => ledger::run(&args),
        Command::Light(args) => light::run(&args),
        Command::Export(args) => export::run(args),
        Command::Trace(args) => trace::run(&args),
        Command::Gulfstream(args) => gulfstream::run(&args),
        Command::Poh(args) => poh::run(&args),
        Command::Turbine(args) => turbine::run(&args),
        Command::Gossip(args) => gossip::run(&args),
        Command::Tower(args) => tower::run(&args),
        Command::Forks(args) => forks::run(&args),
        Command::Sim(args) => sim::run(&args, version),
        Command::Scenario(command) => scenario::run(&command),
        Command::Replay(args) => replay::run(&args, version).map(|exit| code = exit),
        Command::Chart(command) => chart::run(&command).map(|exit| code = exit),
        Command::Relay { routes } => relay::serve(&routes),
        Command::Bench(args) => sundog_bench::run(args),
        Command::Completions(args) => {
            completions::run(&args, Cli::command());
            Ok(())
        }
    });
    match done {
        Ok(()) => code,
        Err(error) => {
            let problem = Problem::of(&error).reworded(&Invocation::of_this_process()).scrubbed();
            let line = sundog_shell::logging::line(tracing::Level::ERROR, &problem.to_string());
            sundog_shell::logging::copy(&line);
            tell(line);
            Event::Error(&problem).emit();
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }
}
