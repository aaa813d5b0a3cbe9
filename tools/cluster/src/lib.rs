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

mod accounts;
mod advisories;
mod agave;
mod agave_node;
mod chain_settings;
mod cluster;
mod control;
mod damage;
mod diagnosis;
mod directory;
mod faults;
pub mod genesis;
mod hard_fork;
mod hub;
mod interrupt;
mod layout;
pub mod member;
pub mod monitor;
mod node_process;
mod nodes;
mod notation;
mod orders;
mod outside_stake;
mod own;
mod pace;
pub mod page;
mod parted;
mod plan;
mod ports;
mod restart_block;
mod stage;
mod status;
mod terminal;
mod test_validator;
#[cfg(test)]
mod tests;
mod up;
mod wait;
mod watch;
mod without_effect;

pub use cluster::{Cluster, ClusterNode};
pub use directory::continues;
pub use hard_fork::{Ledgers, Survey};
pub use interrupt::Interrupt;
pub use layout::Layout;
pub use own::OwnLocalnet;
pub use stage::LocalStage;
pub use test_validator::is_called_as_test_validator;

use crate::{accounts::AccountArgs, member::USUAL_DIR};
use anyhow::Context as _;
use clap::{Args, Subcommand};
use control::Request;
use solana_address::Address;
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
    after_help = "A localnet that already exists in DIR continues with the settings and accounts that it was made with. If a node ends by
itself, the others continue. Scripts for `solana-test-validator` work with this command in its place: it takes the same
flags, and says which of them have no effect.

Examples:
  sundog localnet
  sundog localnet --validators 4 --fast --reset
  sundog localnet kill 2        (from another terminal)
  sundog localnet page          (from another terminal)
  sundog localnet --wait && npm test; sundog localnet down
  sundog localnet --faults      (then: sundog localnet partition 0,1 2; sundog localnet heal)
  sundog localnet lag 2 20 --for 30s        (from another terminal)
  sundog localnet --rpc-port 0 --dir OTHER        (a second cluster beside the first)
  sundog localnet --reset --bpf-program ADDRESS target/deploy/mine.so --account - state.json
  sundog localnet --validators 4 --agave ~/agave/bin=2        (two validators of each client)"
)]
pub struct LocalnetArgs {
    /// Where the cluster lives. Default: localnet, or test-ledger if this program is called solana-test-validator.
    #[arg(long, short = 'l', visible_alias = "ledger", value_name = "DIR", global = true)]
    dir: Option<PathBuf>,
    /// How many validators, up to 32. Default: 3.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=32))]
    validators: Option<u16>,
    /// Their stakes in whole SOL, such as 5,3,2. Default: 1000,600,400, and 100 for each further one, scaled up
    /// if the genesis has other stake.
    #[arg(long, value_name = "SOL", num_args = 1..)]
    stakes: Option<Vec<String>>,
    /// Remove what DIR holds of an earlier cluster.
    #[arg(long, short)]
    reset: bool,
    /// Port of node 0's JSON-RPC; node i uses this + 10 i. With 0, every port is a free one below those for outgoing
    /// connections. A node keeps its ports for as long as the localnet runs, and the same DIR gets the same ones again
    /// unless somebody has taken them.
    #[arg(long, default_value_t = ports::RPC_PORT)]
    rpc_port: u16,
    /// The address on which every node listens; 0.0.0.0 for all of this machine's. Default: 127.0.0.1.
    #[arg(long, value_name = "IP", value_parser = notation::host)]
    bind_address: Option<IpAddr>,
    /// Length of a slot, milliseconds. Default: 400.
    #[arg(long, value_parser = clap::value_parser!(u64).range(20..=10_000), conflicts_with = "fast")]
    slot_ms: Option<u64>,
    /// Use slots of 100 ms, so that blocks are finalized within seconds.
    #[arg(long)]
    fast: bool,
    /// Length of a slot in ticks of 6.25 ms: 8 make 50 ms. The shortest slot has 20 ms.
    #[arg(long, value_name = "TICKS", value_parser = clap::value_parser!(u64).range(2..=1_600), conflicts_with_all = ["fast", "slot_ms"])]
    ticks_per_slot: Option<u64>,
    /// Slots in an epoch, 32 or more. A cluster that roots nothing for a whole epoch, or for 128 slots of shorter ones,
    /// does not know its next leaders and stops, as the reference does. Default: 8,192.
    #[arg(long, value_parser = crate::genesis::epoch_slots)]
    slots_per_epoch: Option<u64>,
    /// What stakers and validators earn at the end of each epoch. Default: none.
    #[arg(long, value_enum)]
    inflation: Option<crate::genesis::InflationKind>,
    /// A feature gate that is not active at genesis: its address, or its name as in docs/reference/compatibility.md. Repeat for
    /// more.
    #[arg(long = "deactivate-feature", num_args = 1.., value_name = "GATE", value_parser = crate::genesis::feature_gate)]
    deactivated: Vec<Address>,
    /// Children of a node in a Turbine tree, for every node of the cluster. Default: the protocol's 200.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    fanout: Option<u16>,
    /// Data shreds that each node keeps, an empty block having 64. The oldest blocks go first, but not those of the last
    /// 512 slots. Without a number: 10,000. Default: the blocks of the last 20,000 slots.
    #[arg(long, value_name = "SHREDS", num_args = 0..=1, default_missing_value = "10000", value_parser = notation::shreds)]
    limit_ledger_size: Option<u64>,
    /// Run the last N validators with Agave: PATH is its `agave-validator`, or the directory with it. Default for N: 1.
    #[arg(long, value_name = "PATH[=N]", value_parser = agave::parse)]
    agave: Option<agave::Agave>,
    /// Start every node with fault injection, for `partition`, `link`, `lag` and the like. The live view does so by itself.
    #[arg(long)]
    faults: bool,
    /// Keep each node's inputs for `sundog replay`, up to so many mebibytes from each of its last four starts. Without a
    /// number: 256.
    #[arg(long, value_name = "MIB", num_args = 0..=1, default_missing_value = "256")]
    record: Option<u32>,
    /// End after this many seconds, successfully if every node was ready and none ended by itself. Default: run until
    /// told to end.
    #[arg(long)]
    seconds: Option<u64>,
    /// Start it in the background and return when all nodes are ready, or fail after this many seconds. If a localnet
    /// runs in DIR already, wait for that one. `sundog localnet down` ends it.
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "60", conflicts_with = "seconds")]
    wait: Option<u64>,
    /// Somebody waits for this localnet, and reads of it only what is wrong.
    #[arg(long, hide = true)]
    awaited: bool,
    /// Print plain lines instead of the live view, as happens in a pipe, in CI and with TERM=dumb.
    #[arg(long)]
    no_tui: bool,
    /// Print nothing but what is wrong.
    #[arg(long, short)]
    quiet: bool,
    /// The settings of Solana's tools. They name the wallet that starts with 500,000,000 SOL unless there is a --mint.
    /// Default: ~/.config/solana/cli/config.yml, or else the wallet ~/.config/solana/id.json.
    #[arg(long = "config", short = 'C', value_name = "FILE")]
    solana_settings: Option<PathBuf>,
    #[command(flatten)]
    accounts: AccountArgs,
    #[command(flatten)]
    settings: chain_settings::SettingsArgs,
    #[arg(skip = is_called_as_test_validator())]
    as_test_validator: bool,
    #[command(flatten)]
    without_effect: without_effect::WithoutEffect,
    #[command(subcommand)]
    verb: Option<Verb>,
}

/// What to do with a running cluster.
#[derive(Subcommand)]
enum Verb {
    /// Show whether the cluster is healthy, degraded or halted, and each node's slots, peers, memory, CPU and disk.
    Status(status::StatusArgs),
    /// Print the link to the page that shows the cluster, with the token for its buttons. On a terminal, open it too.
    Page,
    /// Write the last minutes into one file that a browser opens from disk.
    Record(page::RecordArgs),
    /// Print a node's log.
    Logs {
        /// Which node: 2 or node-2.
        #[arg(value_parser = sundog_faults::notation::node)]
        node: usize,
        /// How many of its last lines to print.
        #[arg(long, short = 'n', default_value_t = 40)]
        lines: usize,
    },
    /// Stop the whole cluster cleanly.
    Down,
    #[command(flatten)]
    Order(Order),
}

/// Runs `sundog localnet`.
pub fn run(args: &LocalnetArgs, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    let called = Invocation::of_this_process().in_directory(args.dir.as_deref());
    let default_dir = if args.as_test_validator { test_validator::DIR } else { USUAL_DIR };
    let layout = Layout::new(&args.dir.as_deref().map_or_else(|| PathBuf::from(default_dir), invocation::meant));
    let done = match (&args.verb, args.wait) {
        (None, Some(seconds)) if !args.awaited => wait::run(args, seconds, &layout, &called),
        (None, _) => up::run(args, &layout, &called, ledgers),
        (Some(verb), _) => verb.run(&layout, &called),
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
