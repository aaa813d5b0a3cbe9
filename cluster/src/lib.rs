//! Start a localnet as processes from one genesis, and break it on request.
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
mod agave;
mod agave_node;
mod cluster;
mod control;
mod directory;
mod faults;
pub mod genesis;
mod hard_fork;
mod hub;
mod interrupt;
mod layout;
pub mod member;
pub mod monitor;
mod network;
mod node_process;
mod nodes;
mod notation;
mod pace;
pub mod page;
mod parted;
mod plan;
mod ports;
mod status;
mod terminal;
mod up;
mod wait;
mod watch;
mod without_effect;

pub use cluster::{Cluster, ClusterNode};
pub use directory::continues;
pub use hard_fork::{Ledgers, Survey};
pub use layout::Layout;

use crate::{accounts::AccountArgs, member::USUAL_DIR};
use anyhow::Context as _;
use clap::{Args, Subcommand};
use control::Request;
use solana_address::Address;
use std::{collections::VecDeque, net::IpAddr, path::PathBuf};
use sundog_os::{
    disk::log_file::LogFile,
    net::faults::{Flow, Treatment},
};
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
  sundog localnet --rpc-port 0 --dir OTHER        (a second cluster beside the first)
  sundog localnet --reset --bpf-program ADDRESS target/deploy/mine.so --account - state.json
  sundog localnet --validators 4 --agave ~/agave/bin=2        (two validators of each client)"
)]
pub struct LocalnetArgs {
    /// Where the cluster lives. Default: localnet.
    #[arg(long, short = 'l', visible_alias = "ledger", value_name = "DIR", global = true)]
    dir: Option<PathBuf>,
    /// How many validators, up to 32. Default: 3.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=32))]
    validators: Option<u16>,
    /// Their stakes in whole SOL, such as 5,3,2. Default: 1000,600,400, and 100 for each further one.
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
    /// A feature gate that is not active at genesis: its address, or its name as in docs/compatibility.md. Repeat for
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
    /// Start every node with fault injection, for `partition`, `heal` and `link`. The live view does so by itself.
    #[arg(long)]
    faults: bool,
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
    without_effect: without_effect::WithoutEffect,
    #[command(subcommand)]
    verb: Option<Verb>,
}

/// A node of the cluster.
#[derive(Args)]
struct Which {
    /// Which node: 2 or node-2.
    #[arg(value_parser = notation::node)]
    node: usize,
}

/// What to do with a running cluster.
#[derive(Subcommand)]
enum Verb {
    /// Show every node: slots, peers, memory, processor, disk.
    Status(status::StatusArgs),
    /// Print the link to the page that shows the cluster, with the token for its buttons. On a terminal, open it too.
    Page,
    /// Write the last minutes into one file that a browser opens from disk.
    Record(page::RecordArgs),
    /// Print a node's log.
    Logs {
        #[command(flatten)]
        which: Which,
        /// How many of its last lines to print.
        #[arg(long, short = 'n', default_value_t = 40)]
        lines: usize,
    },
    /// Kill a node at once, as a power cut does.
    Kill(Which),
    /// Stop a node cleanly.
    Stop(Which),
    /// Start a node that was killed or stopped, or restart a running one. With --hard-fork, restart the whole cluster.
    Restart {
        /// Which node: 2 or node-2.
        #[arg(value_parser = notation::node, required_unless_present = "hard_fork", conflicts_with = "hard_fork")]
        node: Option<usize>,
        /// Stop all nodes and start them from this slot on another shred version, as operators restart a cluster that
        /// has stopped. Without a slot: from the newest that more than two thirds of the stake support.
        #[arg(long, value_name = "SLOT", num_args = 0..=1)]
        hard_fork: Option<Option<u64>>,
    },
    /// Halt a node's process: it sends nothing, while the clock runs on.
    Pause(Which),
    /// Let a paused node continue.
    Resume(Which),
    /// Split the network into groups that cannot reach each other. Nodes that are not named form one more group. Needs
    /// a localnet that was started with --faults.
    Partition {
        /// Nodes of a group, such as 0,1. Give one or more groups.
        #[arg(required = true, value_name = "GROUP")]
        groups: Vec<String>,
    },
    /// Mend the network: end any partition, and undo what `link` has set.
    Heal,
    /// Block, lose, delay, duplicate or slow down what two nodes send to each other; without options, undo that.
    Link(LinkArgs),
    /// Add a node without stake that is given the address of one other node.
    Add,
    /// Stop the whole cluster cleanly.
    Down,
}

/// Arguments of `sundog localnet link`.
#[derive(Args)]
#[command(after_help = "\
Loss, delay, jitter, duplicates and the rate are for packets (gossip, Turbine, repair, votes, transactions). Bulk sync runs
over TCP and is only affected by --block, which cuts its connections. JSON-RPC and metrics are never touched. In each protocol
only the newest order for a link counts.

Examples:
  sundog localnet link 0 1 --loss 10 --delay 50 --jitter 20
  sundog localnet link 0 2 --one-way --block --protocol turbine,repair
  sundog localnet link 0 1                                        (back to normal)")]
struct LinkArgs {
    /// One node: 0 or node-0.
    #[arg(value_parser = notation::node)]
    from: usize,
    /// The other node.
    #[arg(value_parser = notation::node)]
    to: usize,
    /// Affect only what the first node sends to the second.
    #[arg(long)]
    one_way: bool,
    /// Affect only these protocols; bulk sync, over TCP, can only be blocked.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "PROTOCOL")]
    protocol: Vec<Flow>,
    /// Let nothing through.
    #[arg(long)]
    block: bool,
    /// Percentage of packets to lose.
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    loss: f64,
    /// Delay every packet by this much.
    #[arg(long, value_name = "MS", default_value_t = 0)]
    delay: u32,
    /// Delay each packet by a random extra time up to this, so that some overtake others.
    #[arg(long, value_name = "MS", default_value_t = 0)]
    jitter: u32,
    /// Percentage of packets to send twice.
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    duplicate: f64,
    /// Let at most this many kilobits a second through, in each protocol.
    #[arg(long, value_name = "KBIT")]
    rate: Option<u32>,
}

impl LinkArgs {
    fn order(&self) -> control::LinkOrder {
        let treatment = Treatment {
            block: self.block,
            loss_percent: self.loss,
            delay_ms: self.delay,
            jitter_ms: self.jitter,
            duplicate_percent: self.duplicate,
            rate_kbit: self.rate,
        };
        let (ends, one_way) = ((self.from, self.to), self.one_way);
        control::LinkOrder { ends, one_way, protocols: self.protocol.clone(), treatment }
    }
}

/// Runs `sundog localnet`.
pub fn run(args: &LocalnetArgs, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    let called = Invocation::of_this_process().in_directory(args.dir.as_deref());
    let layout = Layout::new(&args.dir.as_deref().map_or_else(|| PathBuf::from(USUAL_DIR), invocation::meant));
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
            Self::Logs { which, lines } => return logs(layout, which.node, *lines),
            Self::Restart { hard_fork: Some(slot), .. } => return hard_fork::ask(layout, called, *slot),
            Self::Restart { node, .. } => Request::Restart { node: node.unwrap_or_default() },
            Self::Kill(which) => Request::Kill { node: which.node },
            Self::Stop(which) => Request::Stop { node: which.node },
            Self::Pause(which) => Request::Pause { node: which.node },
            Self::Resume(which) => Request::Resume { node: which.node },
            Self::Partition { groups } => {
                Request::Partition { groups: notation::groups(groups).map_err(anyhow::Error::msg)? }
            }
            Self::Heal => Request::Heal,
            Self::Link(link) => Request::Link(link.order()),
            Self::Add => Request::Add,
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
