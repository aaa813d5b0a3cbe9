//! The fault commands, with the options that only the command line has: `stop` for all nodes, `add --stake`, and a
//! node's own build and settings.

use super::setup::SetupArgs;
use clap::{Arg, ArgAction, ArgMatches, Args as _, Command, FromArgMatches, Subcommand};
use sundog_faults::{Order, Region};
use sundog_localnet::staking;

/// A fault command. Scenario files share that grammar, but have only [`Self::Order`].
pub(crate) enum NodeOrder {
    Order(Order),
    StopAll,
    Add {
        sol: Option<u64>,
        region: Option<Region>,
        setup: SetupArgs,
    },
    /// Without a node, it restarts all of them in turn.
    Restart {
        node: Option<usize>,
        vote_without_tower: bool,
        resets: bool,
        setup: SetupArgs,
    },
}

fn extended(command: Command) -> Command {
    match command.get_name() {
        "add" => with_stake(SetupArgs::augment_args(command)),
        "restart" => with_rolling(SetupArgs::augment_args(command)),
        "stop" => with_optional_node(command),
        _ => command,
    }
}

fn with_stake(command: Command) -> Command {
    let help = "Create a vote account and delegate this much from the faucet. The node votes and leads in later epochs";
    let stake = Arg::new("stake")
        .long("stake")
        .value_name("SOL")
        .value_parser(staking::whole_sol)
        .help(help);
    command
        .about("Add an unstaked node, or a validator with --stake")
        .arg(stake.allow_negative_numbers(true))
}

fn with_rolling(command: Command) -> Command {
    let switch = |name| Arg::new(name).long(name).action(ArgAction::SetTrue);
    let rolling = switch("rolling")
        .help("Restart all nodes in turn, smallest stake first, and wait for each to vote again")
        .conflicts_with_all(["node", "vote_without_tower"]);
    let defaults =
        switch("defaults").help("Forget the node's own binary and settings, before --binary and --set apply");
    command
        .about("Start a node again, or all of them: in turn with --rolling, or together with --hard-fork")
        .args([rolling, defaults])
        .mut_arg("node", |node| node.required_unless_present("rolling"))
        .mut_arg("hard_fork", |fork| {
            fork.conflicts_with_all(["rolling", "defaults", "binary", "settings"])
        })
}

fn with_optional_node(command: Command) -> Command {
    command
        .about("Stop the localnet and keep its ledger, or stop one node")
        .mut_arg("node", |node| {
            node.required(false).help("Stop only this node: 2 or node-2")
        })
        .mut_arg("for", |span| span.requires("node"))
}

impl Subcommand for NodeOrder {
    fn augment_subcommands(command: Command) -> Command {
        Order::augment_subcommands(command).mut_subcommands(extended)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Order::has_subcommand(name)
    }
}

impl FromArgMatches for NodeOrder {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        match matches.subcommand() {
            Some(("stop", stop)) if !stop.contains_id("node") => return Ok(Self::StopAll),
            Some(("add", add)) => {
                let (sol, setup) = (add.get_one("stake").copied(), SetupArgs::from_arg_matches(add)?);
                if sol.is_some() || setup != SetupArgs::default() {
                    return Ok(Self::Add {
                        sol,
                        region: add.get_one("region").copied(),
                        setup,
                    });
                }
            }
            Some(("restart", restart)) => {
                let (resets, setup) = (restart.get_flag("defaults"), SetupArgs::from_arg_matches(restart)?);
                if restart.get_flag("rolling") || resets || setup != SetupArgs::default() {
                    let vote_without_tower = restart.get_flag("vote_without_tower");
                    return Ok(Self::Restart {
                        node: restart.get_one("node").copied(),
                        vote_without_tower,
                        resets,
                        setup,
                    });
                }
            }
            _ => {}
        }
        Order::from_arg_matches(matches).map(Self::Order)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
