//! Starts a localnet as processes, and injects faults on request.
//!
//! # Design
//!
//! ```text
//!   up (this process) -- starts --> sundog validator (one process per node; ends when its stdin closes)
//!        ^  control.json: a loopback port and a token
//!        +---- status | kill | stop | restart | pause | partition | heal | …   (from another terminal)
//! ```
//!
//! # Invariants
//! - It speaks to nodes as any program could: by flags, RPC, signals, standard input, and files in their directories.
//!
//! # What this crate does not know
//! The node's code.

mod commands;
mod directory;
mod embedded;
mod flags;
pub mod genesis;
mod status;
mod supervisor;
pub mod surfpool;
#[cfg(test)]
mod tests;

pub use commands::{explain, features, member, monitor, page};

pub use directory::{
    cluster::{Cluster, ClusterNode},
    continues,
    layout::Layout,
};
pub use embedded::{stage::LocalStage, temporary::OwnLocalnet};
pub use flags::test_validator::{is_called_as, is_called_as_test_validator};
pub use supervisor::{
    hard_fork::{Ledgers, Survey},
    interrupt::Interrupt,
};

use crate::{
    commands::{cheats, member::USUAL_DIR, wait},
    directory::saves,
    flags::{chain_settings, feature_choice, ignored, no_op, notation, test_validator},
    genesis::accounts::{self, AccountArgs},
    status::diagnosis,
    supervisor::{
        agave,
        control::{self, Request},
        hard_fork, ports, up,
    },
};
use anyhow::Context as _;
use clap::{Args, Subcommand};
use std::{collections::VecDeque, net::IpAddr, path::PathBuf};
use sundog_faults::Order;
use sundog_storage::log_file::LogFile;
use sundog_terminal::{
    invocation::{self, Invocation},
    say,
};

/// Maximum number of lines of a log that are printed.
const LINES_MAX: usize = 10_000;

/// Arguments of `sundog localnet`.
#[derive(Args)]
#[command(version, subcommand_precedence_over_arg = true)]
#[command(
    after_help = "An existing localnet in DIR resumes with its original settings and accounts. If a node exits, the
others keep running. This command is a drop-in replacement for `solana-test-validator` in scripts: it accepts the same
flags and reports the ones that have no effect.

Examples:
  sundog localnet
  sundog localnet --validators 4 --fast --reset
  sundog localnet kill 2        (from another terminal)
  sundog localnet page          (from another terminal)
  (trap 'sundog localnet down' EXIT; sundog localnet --wait && npm test)
  sundog localnet --faults      (then: sundog localnet partition 0,1 2; sundog localnet heal)
  sundog localnet lag 2 20 --for 30s        (from another terminal)
  sundog localnet --rpc-port 0 --dir OTHER        (a second cluster alongside the first)
  sundog localnet --reset --bpf-program ADDRESS target/deploy/mine.so --account - state.json
  sundog localnet --validators 4 --agave ~/agave/bin=2        (two validators of each client)"
)]
pub struct LocalnetArgs {
    #[command(flatten)]
    given: ignored::Given,
    /// The localnet's directory. Default: localnet, or test-ledger when invoked as solana-test-validator.
    #[arg(long, short = 'l', visible_alias = "ledger", value_name = "DIR", global = true)]
    dir: Option<PathBuf>,
    /// Number of validators, up to 32. Default: 3.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=32))]
    validators: Option<u16>,
    /// Validator stakes in whole SOL, such as 5,3,2. Default: 1000,600,400, then 100 for each additional validator,
    /// scaled up if the genesis has other stake.
    #[arg(long, value_name = "SOL", num_args = 1..)]
    stakes: Option<Vec<String>>,
    /// Delete the existing cluster in DIR and start over.
    #[arg(long, short)]
    reset: bool,
    /// JSON-RPC port of node 0; node i uses this port + 10 i. With 0, all ports are picked from the free ones below the
    /// ephemeral range. A node keeps its ports while the localnet runs, and the same DIR reuses them if they are still
    /// free.
    #[arg(long, default_value_t = ports::RPC_PORT)]
    rpc_port: u16,
    /// WebSocket port of node 0. Default: its JSON-RPC port + 1, where clients look for it.
    #[arg(long, value_name = "PORT", conflicts_with = "agave")]
    websocket_port: Option<u16>,
    /// The address that every node listens on; 0.0.0.0 for all interfaces. Default: 127.0.0.1.
    #[arg(long, value_name = "IP", value_parser = notation::host)]
    bind_address: Option<IpAddr>,
    /// Slot duration, in milliseconds. Default: 400, or 200 with --like mainnet.
    #[arg(long, value_parser = clap::value_parser!(u64).range(20..=10_000), conflicts_with = "fast")]
    slot_ms: Option<u64>,
    /// Use 100 ms slots, so that blocks are finalized within seconds.
    #[arg(long)]
    fast: bool,
    /// Slot duration in ticks of 6.25 ms: 8 ticks are 50 ms. The minimum is 20 ms.
    #[arg(long, value_name = "TICKS", value_parser = clap::value_parser!(u64).range(2..=1_600), conflicts_with_all = ["fast", "slot_ms"])]
    ticks_per_slot: Option<u64>,
    /// Slots per epoch, at least 32. As in Agave, a cluster halts when its leader schedule runs out: after a full epoch
    /// without a new root, or 128 slots if epochs are shorter. Default: 8,192.
    #[arg(long, value_parser = crate::genesis::epoch_slots)]
    slots_per_epoch: Option<u64>,
    /// Inflation, paid to stakers and validators at the end of each epoch. Default: none.
    #[arg(long, value_enum)]
    inflation: Option<crate::genesis::InflationKind>,
    /// Turbine fanout, for every node in the cluster. Default: 200, as in the protocol.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    fanout: Option<u16>,
    /// Number of data shreds that each node keeps; an empty block has 64. The oldest blocks are purged first, and the
    /// last 512 slots are always kept. With no value: 10,000. Default: keep the last 20,000 slots.
    #[arg(long, value_name = "SHREDS", num_args = 0..=1, default_missing_value = "10000", value_parser = notation::shreds)]
    limit_ledger_size: Option<u64>,
    /// The same limit in data and coding shreds together, as Agave 4 counts them.
    #[arg(long, value_name = "SHREDS", value_parser = notation::shreds, conflicts_with = "limit_ledger_size")]
    limit_blockstore_size: Option<u64>,
    /// Run the last N validators with Agave. PATH is the `agave-validator` binary or its directory. N defaults to 1.
    #[arg(long, value_name = "PATH[=N]", value_parser = agave::parse)]
    agave: Option<agave::Agave>,
    /// Enable fault injection on every node, for `partition`, `link`, `lag` and similar commands. The live view enables
    /// it automatically.
    #[arg(long)]
    faults: bool,
    /// Record each node's inputs for `sundog replay`, up to this many MiB for each of its last four runs. With no
    /// value: 256.
    #[arg(long, value_name = "MIB", num_args = 0..=1, default_missing_value = "256")]
    record: Option<u32>,
    /// Exit after this many seconds, with success if every node became ready and none exited unexpectedly. Default: run
    /// until stopped.
    #[arg(long)]
    seconds: Option<u64>,
    /// Start in the background and return when all nodes are ready, or fail after this many seconds. If a localnet is
    /// already running in DIR, wait for that one, and warn about flags that it lacks. Stop it with
    /// `sundog localnet down`.
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "60", conflicts_with = "seconds")]
    wait: Option<u64>,
    /// Another process is waiting for this localnet and reads only its warnings and errors.
    #[arg(long, hide = true)]
    awaited: bool,
    /// Print plain lines instead of the live view. This is the default in a pipe, in CI and with TERM=dumb.
    #[arg(long)]
    no_tui: bool,
    /// Print only warnings and errors.
    #[arg(long, short)]
    quiet: bool,
    /// The Solana CLI config file. Its wallet starts with 500,000,000 SOL unless --mint is set. Default:
    /// ~/.config/solana/cli/config.yml, falling back to the wallet ~/.config/solana/id.json.
    #[arg(long = "config", short = 'C', value_name = "FILE")]
    solana_settings: Option<PathBuf>,
    #[command(flatten)]
    accounts: AccountArgs,
    #[command(flatten)]
    features: feature_choice::FeatureArgs,
    #[command(flatten)]
    settings: chain_settings::SettingsArgs,
    #[command(flatten)]
    fork: accounts::ForkArgs,
    #[arg(skip = is_called_as_test_validator())]
    as_test_validator: bool,
    #[command(flatten)]
    without_effect: no_op::WithoutEffect,
    #[command(subcommand)]
    verb: Option<Verb>,
}

/// What to do with a running cluster.
#[derive(Subcommand)]
enum Verb {
    /// Show whether the cluster is healthy, degraded or halted, and each node's slots, peers, memory, CPU and disk.
    Status(status::StatusArgs),
    /// Print the dashboard URL, including the token that enables its controls. In a terminal, also open it.
    Page,
    /// Save the last few minutes as a standalone dashboard file that opens in a browser.
    Record(page::RecordArgs),
    /// Print a node's log.
    Logs {
        /// Which node: 2 or node-2.
        #[arg(value_parser = sundog_faults::notation::node)]
        node: usize,
        /// Number of lines to print from the end of the log.
        #[arg(long, short = 'n', default_value_t = 40)]
        lines: usize,
    },
    /// Save the state of all nodes under a name, until the next --reset.
    Save {
        #[arg(value_parser = saves::name)]
        name: String,
    },
    /// Roll all nodes back to a saved state, on the same ports.
    Restore {
        #[arg(value_parser = saves::name)]
        name: String,
    },
    /// Stop the whole cluster cleanly.
    Down,
    #[command(flatten)]
    Order(Order),
    #[command(flatten)]
    Cheat(sundog_scenario::Cheating),
    /// Cheatcode: write the chain's accounts to a file that --snapshot loads.
    ExportSnapshot(cheats::ExportArgs),
}

impl LocalnetArgs {
    const fn wants_cheatcodes(&self) -> bool {
        self.settings.cheatcodes || self.fork.fork.is_some()
    }
}

/// Runs `sundog localnet`.
pub fn run(args: &LocalnetArgs, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    let called = Invocation::of_this_process().in_directory(args.dir.as_deref());
    let default_dir = if args.as_test_validator { test_validator::DIR } else { USUAL_DIR };
    let layout = Layout::new(&args.dir.as_deref().map_or_else(|| PathBuf::from(default_dir), invocation::meant));
    let done = match (&args.verb, args.wait) {
        (None, Some(seconds)) if !args.awaited => wait::run(args, seconds, &layout, &called),
        (None, _) => up::run(args, &layout, &called, ledgers),
        (Some(verb), _) => {
            args.given.beside_command().into_iter().for_each(sundog_terminal::tell);
            verb.run(&layout, &called)
        }
    };
    done.map_err(|error| anyhow::anyhow!(called.reworded(&format!("{error:#}"))))
}

impl Verb {
    fn run(&self, layout: &Layout, called: &Invocation) -> anyhow::Result<()> {
        let request = match self {
            Self::Status(args) => return status::run(layout, called, args),
            Self::Page => return page::open(layout),
            Self::Record(args) => return page::record(layout, args),
            Self::Logs { node, lines } => return logs(layout, *node, *lines),
            Self::Order(Order { verb: sundog_faults::Verb::HardFork(slot), .. }) => {
                return hard_fork::ask(layout, called, *slot);
            }
            Self::Order(order) => {
                if let Some(warning) = diagnosis::warning(layout, &order.verb) {
                    sundog_terminal::tell(called.reworded(&warning));
                }
                Request::Order { line: order.to_string() }
            }
            Self::Cheat(cheating) => return cheats::run(layout, cheating),
            Self::ExportSnapshot(args) => return cheats::export(layout, args),
            Self::Save { name } => Request::Save { name: name.clone() },
            Self::Restore { name } => Request::Restore { name: name.clone() },
            Self::Down => Request::Down,
        };
        ask(layout, called, &request)
    }
}

/// Asks the running localnet to do something, and prints what was done.
fn ask(layout: &Layout, called: &Invocation, request: &Request) -> anyhow::Result<()> {
    say(called.reworded(&control::ask(layout, request)?));
    Ok(())
}

/// Prints the last lines of a node's log.
fn logs(layout: &Layout, node: usize, lines: usize) -> anyhow::Result<()> {
    let path = layout.of_node(node, "validator.log");
    let log = LogFile::new(&path).lines();
    let log =
        log.with_context(|| format!("{} does not exist; `sundog localnet status` lists the nodes", path.display()))?;
    let lines = lines.min(LINES_MAX);
    let mut last = VecDeque::with_capacity(lines + 1);
    for line in log {
        last.push_back(line);
        last.drain(..last.len().saturating_sub(lines));
    }
    last.into_iter().for_each(say);
    Ok(())
}
