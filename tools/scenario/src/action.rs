//! What a step does: something to the cluster, or something that an app would.

use crate::{Cheating, CommandStep, Operation};
use clap::{Command, Subcommand};
use std::{collections::BTreeSet, fmt, str::FromStr};
use sundog_faults::{Order, Refusal, in_words, notation, refuse};

/// The `do` of a step.
#[derive(Clone, Debug, PartialEq, Subcommand)]
pub enum Action {
    /// A fault command of `sundog localnet`.
    #[command(flatten)]
    Order(Order),
    /// Signs or re-signs the transfer with this name.
    Sign(Signing),
    /// Sends the transfer with this name to a node, signing it first if needed.
    Send {
        name: String,
        #[arg(value_parser = notation::node, default_value_t = 0)]
        node: usize,
        /// The RPC's `maxRetries`.
        #[arg(long)]
        retries: Option<u64>,
        #[arg(long)]
        skip_preflight: bool,
    },
    /// A cheatcode, sent as the transaction named `cheat`.
    #[command(flatten)]
    Cheat(Cheating),
    /// Runs, starts or stops the user's command. It has a grammar of its own.
    #[command(skip)]
    Command(CommandStep),
    /// Another `sundog localnet` command. Some share their names with orders, so it has a grammar of its own too.
    #[command(skip)]
    Operation(Operation),
}

/// How a transfer is signed.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub struct Signing {
    pub name: String,
    /// The node that provides the confirmed blockhash.
    #[arg(value_parser = notation::node, default_value_t = 0)]
    pub node: usize,
    /// Compute unit price, in micro-lamports.
    #[arg(long, default_value_t = 0)]
    pub price: u32,
    /// Use a durable nonce instead of a recent blockhash.
    #[arg(long)]
    pub nonce: bool,
    /// Transfer more than the payer has.
    #[arg(long)]
    pub failing: bool,
    /// Act like a swap: request many compute units and write to the same account as `flood heavy`.
    #[arg(long)]
    pub hot: bool,
}

impl FromStr for Action {
    type Err = Refusal;

    fn from_str(line: &str) -> Result<Self, Refusal> {
        // Addresses and names are case-sensitive.
        let exact = line.trim().trim_start_matches("sundog localnet");
        let (command, arguments) = exact
            .trim()
            .split_once(char::is_whitespace)
            .unwrap_or((exact.trim(), ""));
        let command = command.to_lowercase();
        let exact = format!("{command} {arguments}");

        if let Some(operation) = Operation::read(&exact) {
            return operation.map(Self::Operation);
        }
        if CommandStep::is_meant_by(line) {
            return Ok(Self::Command(line.parse()?));
        }
        if Cheating::has_subcommand(&command) {
            return Order::read(&exact);
        }
        if !Self::has_subcommand(&command) {
            refuse!(
                "`{}` does not start with a command; the commands are {}",
                line.trim(),
                command_names()
            );
        }
        Order::read(&exact.to_lowercase())
    }
}

/// The first words of all kinds of step, in alphabetical order.
fn command_names() -> String {
    let grammars = [Action::augment_subcommands, Operation::augment_subcommands].map(|add| add(Command::new("")));
    let commands = grammars.iter().flat_map(Command::get_subcommands);
    let names: BTreeSet<&str> = commands.map(Command::get_name).chain(["run"]).collect();
    Vec::from_iter(names).join(", ")
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flag = |is_set: &bool, flag| if *is_set { flag } else { "" };
        match self {
            Self::Order(order) => order.fmt(f),
            Self::Cheat(cheating) => cheating.fmt(f),
            Self::Command(step) => step.fmt(f),
            Self::Operation(operation) => operation.fmt(f),
            Self::Sign(Signing {
                name,
                node,
                price,
                nonce,
                failing,
                hot,
            }) => {
                write!(
                    f,
                    "sign {name} {node}{}{}{}",
                    flag(nonce, " --nonce"),
                    flag(failing, " --failing"),
                    flag(hot, " --hot")
                )?;
                if *price > 0 {
                    write!(f, " --price={price}")
                } else {
                    Ok(())
                }
            }
            Self::Send {
                name,
                node,
                retries,
                skip_preflight,
            } => {
                write!(f, "send {name} {node}{}", flag(skip_preflight, " --skip-preflight"))?;
                retries.iter().try_for_each(|retries| write!(f, " --retries={retries}"))
            }
        }
    }
}

in_words!(Action, "kill 2");
