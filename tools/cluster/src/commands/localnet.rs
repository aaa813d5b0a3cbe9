//! `sundog localnet` and its subcommands.

use super::{cheats, member::USUAL_DIR, page, wait};
use crate::{
    Layout, Ledgers, LocalnetArgs,
    directory::saves,
    flags::test_validator,
    status::{self, diagnosis},
    supervisor::{
        control::{self, Request},
        hard_fork, up,
    },
};
use anyhow::Context as _;
use clap::Subcommand;
use std::{collections::VecDeque, path::PathBuf};
use sundog_faults::Order;
use sundog_storage::log_file::LogFile;
use sundog_terminal::{
    invocation::{self, Invocation},
    say,
};

/// Maximum number of lines of a log that are printed.
const LINES_MAX: usize = 10_000;

/// What to do with a running cluster.
#[derive(Subcommand)]
pub(crate) enum Verb {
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
