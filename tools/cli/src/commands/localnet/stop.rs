//! `sundog localnet stop`, which stops one node or all of them, and `add --stake`.

use clap::{Arg, ArgMatches, Command, FromArgMatches, Subcommand};
use sundog_faults::Order;
use sundog_localnet::staking;

/// A fault command. Scenario files share that grammar, but can neither stop the whole localnet nor add stake.
pub enum OrderOrStop {
    Order(Order),
    StopAll,
    AddStaked { sol: u64 },
}

fn with_stake(command: Command) -> Command {
    if command.get_name() != "add" {
        return command;
    }
    let help = "Create a vote account and delegate this much from the faucet. The node votes and leads in later epochs";
    let stake = Arg::new("stake").long("stake").value_name("SOL").value_parser(staking::whole_sol).help(help);
    command.about("Add an unstaked node, or a validator with --stake").arg(stake.allow_negative_numbers(true))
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
        Order::augment_subcommands(command).mut_subcommands(with_optional_node).mut_subcommands(with_stake)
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
        if let Some(("add", add)) = matches.subcommand()
            && let Some(&sol) = add.get_one("stake")
        {
            return Ok(Self::AddStaked { sol });
        }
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
