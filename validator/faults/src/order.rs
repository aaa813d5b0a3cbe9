//! Reads a verb and its time, from the command line or from a line of a file.

use crate::hard_fork::HardForkOrder;
use crate::{Act, Fault, FaultCommand, Refusal, Region, Span, link_args::LinkArgs, notation};
use clap::{Arg, ArgMatches, Command, Error, FromArgMatches, Subcommand, error::ErrorKind};
use std::{fmt, str::FromStr};

/// The verbs that take no `--for`.
const AT_ONCE: [&str; 5] = ["restart", "resume", "lose", "heal", "add"];

/// A verb, and after what time it is undone.
#[derive(Clone, Debug, PartialEq)]
pub struct Order {
    pub verb: FaultCommand,
    pub span: Option<Span>,
}

/// The commands that do not always apply to a single node.
#[derive(Subcommand)]
enum Other {
    /// Start a node that was killed or stopped, or restart a running one. With --hard-fork, restart the whole cluster.
    Restart {
        /// Which node: 2 or node-2.
        #[arg(value_parser = notation::node, required_unless_present = "hard_fork", conflicts_with = "hard_fork")]
        node: Option<usize>,
        /// Perform a cluster restart: stop all nodes and start them from this slot with a new shred version, as
        /// operators do after a halt. With no value, use the latest confirmed slot. An earlier slot rolls back
        /// confirmed transactions, which are listed.
        #[arg(long, value_name = "SLOT", num_args = 0..=1)]
        hard_fork: Option<Option<u64>>,
        /// With --hard-fork: undelegate the stake of every validator that is not running, because it is gone for good.
        /// The cluster goes on in the first slot of the next epoch.
        #[arg(long, requires = "hard_fork", conflicts_with = "node")]
        destake: bool,
        /// Let the node vote even if its tower file is missing or stale, once its observable lockouts have expired.
        #[arg(long, conflicts_with = "hard_fork")]
        vote_without_tower: bool,
    },
    /// Add an unstaked node, with one existing node as its entrypoint.
    Add {
        /// The node's region, on a localnet with --regions. Default: the next one in that list.
        #[arg(long)]
        region: Option<Region>,
    },
    /// Clear all faults set by the commands below. Those commands need a localnet started with --faults.
    Heal,
    /// Partition the network into groups that cannot reach each other. Unlisted nodes form one more group.
    Partition {
        /// The nodes in a group, such as 0,1. Specify one or more groups.
        #[arg(required = true, value_name = "GROUP")]
        groups: Vec<String>,
    },
    /// Block, drop, delay, duplicate or throttle traffic on a link. With no options, restore the link.
    Link(LinkArgs),
}

/// Adds the arguments that most verbs share.
fn complete(verb: Command) -> Command {
    let node = Arg::new("node")
        .value_name("NODE")
        .value_parser(notation::node)
        .help("Which node: 2 or node-2");
    let verb = match verb.get_name() {
        "flood" | "congest" => verb.arg(node.long("from").default_value("0")),
        name if Other::has_subcommand(name) => verb,
        _ => verb.arg(node.index(1).required(true)),
    };
    let span = Arg::new("for").long("for").value_name("TIME").num_args(1..=2);
    if AT_ONCE.contains(&verb.get_name()) {
        verb
    } else {
        verb.arg(span.help("Undo it after this long, such as 10s or 20 slots"))
    }
}

impl Subcommand for Order {
    fn augment_subcommands(command: Command) -> Command {
        let verbs = Act::augment_subcommands(Command::new("").next_display_order(None));
        let verbs = Fault::augment_subcommands(Other::augment_subcommands(verbs));
        command.subcommands(verbs.get_subcommands().cloned().map(complete))
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Act::has_subcommand(name) || Other::has_subcommand(name) || Fault::has_subcommand(name)
    }
}

impl FromArgMatches for Order {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let invalid = |why: String| Error::raw(ErrorKind::InvalidValue, why);
        let (name, own) = matches
            .subcommand()
            .ok_or_else(|| invalid("the command is missing".to_owned()))?;
        let node = || own.get_one("node").copied().unwrap_or_default();
        let verb = if Other::has_subcommand(name) {
            match Other::from_arg_matches(matches)? {
                Other::Restart {
                    node: Some(node),
                    vote_without_tower,
                    ..
                } => FaultCommand::Act(node, Act::Restart { vote_without_tower }),
                Other::Restart { hard_fork, destake, .. } => FaultCommand::HardFork(HardForkOrder {
                    slot: hard_fork.flatten(),
                    destakes: destake,
                }),
                Other::Partition { groups } => FaultCommand::Partition(notation::groups(&groups).map_err(invalid)?),
                Other::Heal => FaultCommand::Heal,
                Other::Link(link) => link.command().map_err(invalid)?,
                Other::Add { region } => FaultCommand::Add(region),
            }
        } else if Fault::has_subcommand(name) {
            Fault::from_arg_matches(matches)?.of(node())
        } else {
            FaultCommand::Act(node(), Act::from_arg_matches(matches)?)
        };
        let words = own.try_get_many::<String>("for").ok().flatten();
        let span = words
            .map(|words| words.cloned().collect::<Vec<_>>().join(" ").parse())
            .transpose();
        Ok(Self {
            verb,
            span: span.map_err(|Refusal(why)| invalid(why))?,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        Self::from_arg_matches(matches).map(|order| *self = order)
    }
}

impl Order {
    /// Reads a line as a command line would be read, as an order or as anything else that has verbs.
    ///
    /// # Errors
    /// What the command line would say, in one line.
    pub fn read<T: Subcommand>(line: &str) -> Result<T, Refusal> {
        let command = Command::new("")
            .no_binary_name(true)
            .disable_help_subcommand(true)
            .disable_help_flag(true);
        let command = T::augment_subcommands(command).subcommand_required(true);
        let verbs = command
            .get_subcommands()
            .map(Command::get_name)
            .collect::<Vec<_>>()
            .join(", ");
        let line = line.split(',').map(str::trim).collect::<Vec<_>>().join(",");
        let read = command
            .try_get_matches_from(line.split_whitespace())
            .and_then(|words| T::from_arg_matches(&words));
        read.map_err(|error| {
            if matches!(
                error.kind(),
                ErrorKind::InvalidSubcommand | ErrorKind::MissingSubcommand
            ) {
                return Refusal(format!(
                    "`{line}` does not start with a command; the commands are {verbs}"
                ));
            }
            let text = error
                .to_string()
                .trim()
                .trim_start_matches("error: ")
                .replace("\n\n", "; ");
            Refusal(
                text.split_whitespace()
                    .collect::<Vec<_>>()
                    .join(" ")
                    .replace("Usage:", "write"),
            )
        })
    }
}

impl FromStr for Order {
    type Err = Refusal;

    fn from_str(line: &str) -> Result<Self, Refusal> {
        Self::read(line)
    }
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.verb.fmt(f)?;
        self.span.iter().try_for_each(|span| write!(f, " --for {span}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const LINES: &str = "kill 1;stop 1;pause 1;resume 1;lose 1 votes;power-cut 1 7;restart 1;restart 1 --vote-without-tower;\
        restart --hard-fork;restart --hard-fork=9;add;heal;partition 0,1 2;equivocate 1;equivocate 1 --to=0,2;spoil 1 ticks;\
        link 0 all --one-way --block --loss=0.5 --delay=1 --jitter=2 --duplicate=3 --rate=9 --protocol=gossip,votes;skip 1;\
        withhold 1 votes;flood repair --from=1 --rate=5 --price=7;skew 1 -20;skew 1 +20;slow-disk 1 5;full-disk 1;corrupt 1;\
        lag 1 9;hang-up 1;truncate 1 5;diverge 1;forge 1;foreign 1;downgrade 1;pace 1 90;slow-cpu 1 30;\
        congest 11111111111111111111111111111112 --from=1 --price=7";

    #[test]
    fn every_verb_is_printed_as_it_was_read_and_takes_a_time_if_it_lasts() {
        for verb in Order::augment_subcommands(Command::new("")).get_subcommands() {
            assert!(LINES.split(';').any(|line| line.starts_with(verb.get_name())), "{verb}");
        }
        for line in LINES.split(';') {
            let (order, timed) = (line.parse::<Order>().expect(line), format!("{line} --for 3 slots"));
            assert_eq!(order.to_string(), line);
            assert_eq!(
                timed.parse::<Order>().ok().map(|order| order.to_string()),
                order.verb.lasts().then_some(timed)
            );
        }
    }

    #[test]
    fn a_wrong_line_is_refused_in_one_line_with_the_remedy() {
        let wrong = [
            ("", "kill, stop"),
            ("kil 2", "kill, stop"),
            ("lag", "<NODE>"),
            ("withhold 1 x", "shreds, votes"),
            ("skip 1 --for 5", "20 slots"),
        ];
        for (line, remedy) in wrong {
            let Refusal(why) = line.parse::<Order>().unwrap_err();
            assert!(why.contains(remedy) && !why.contains('\n'), "{line}: {why}");
        }
    }

    proptest! {
        #[test]
        fn a_line_with_any_word_changed_is_refused_or_reads_back(
            line in prop::sample::select(LINES.split(';').collect::<Vec<_>>()), at: prop::sample::Index, word in "[-+0-9,]{0,21}|\\PC{0,4}"
        ) {
            let mut words: Vec<&str> = line.split([' ', '=']).collect();
            *at.get_mut(&mut words) = &word;
            if let Ok(order) = words.join(" ").parse::<Order>() && crate::Network::default().apply(&order.verb, 99).is_ok() {
                prop_assert_eq!(order.to_string().parse(), Ok(order));
            }
        }
    }
}
