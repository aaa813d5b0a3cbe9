//! `sundog localnet stop`, which stops one node or, without a node, all of them.

use crate::{Layout, directory};
use clap::{ArgMatches, Command, FromArgMatches, Subcommand};
use sundog_faults::Order;

/// A fault command. Scenario files share that grammar, but cannot stop the whole localnet.
pub enum OrderOrStop {
    Order(Order),
    StopAll,
}

fn with_optional_node(command: Command) -> Command {
    if command.get_name() != "stop" {
        return command;
    }
    command
        .about("Stop the localnet and keep its ledger, or stop one node")
        .mut_arg("node", |node| node.required(false).help("Stop only this node: 2 or node-2"))
        .mut_arg("for", |span| span.requires("node"))
}

impl Subcommand for OrderOrStop {
    fn augment_subcommands(command: Command) -> Command {
        Order::augment_subcommands(command).mut_subcommands(with_optional_node)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Order::has_subcommand(name)
    }
}

impl FromArgMatches for OrderOrStop {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        match matches.subcommand() {
            Some(("stop", stop)) if !stop.contains_id("node") => Ok(Self::StopAll),
            _ => Order::from_arg_matches(matches).map(Self::Order),
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// What a user needs to know once a localnet has stopped. `None` if it never confirmed a block, so nothing is kept.
pub fn ledger_notice(layout: &Layout) -> Option<String> {
    directory::continues(layout).then(|| {
        format!(
            "the ledger is kept in {}; `sundog localnet start` resumes it, and `sundog localnet start --reset` erases it",
            layout.dir.display()
        )
    })
}
