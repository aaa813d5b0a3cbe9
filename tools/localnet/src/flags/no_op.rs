//! Flags that are accepted because scripts pass them, but have no effect. Each is answered with the reason.

use super::{Flag, FlagLine, table::Value};
use clap::{Arg, ArgAction};
use sundog_console::events::{self, Code, Problem};

/// The hidden arguments for the table's unused flags.
pub(super) fn arguments() -> Vec<Arg> {
    let mut arguments = Vec::new();
    for flag in Flag::all() {
        let Value::Unused(fewest, most, _) = flag.row().value else {
            continue;
        };
        let action = if most == 0 {
            ArgAction::SetTrue
        } else {
            ArgAction::Append
        };
        let name = flag.row().name;
        arguments.push(
            Arg::new(name)
                .long(name)
                .hide(true)
                .action(action)
                .num_args(fewest..=most),
        );
    }
    arguments
}

/// Emits and returns a warning for each flag of a start that has no effect.
pub fn warnings(given: &FlagLine) -> Vec<String> {
    let mut problems = Vec::new();
    for flag in given.flags() {
        if let Value::Unused(.., why) = flag.row().value {
            problems.push(Problem::ignored(flag, format!(" has no effect here: {why}")));
        }
    }

    if given.sets(Flag::Url) && !given.flags().any(|flag| flag.row().value == Value::Cloned) {
        let problem = Problem::ignored(Flag::Url, " has no effect without --clone or a similar flag; ");
        problems.push(
            problem
                .flag(Flag::Fork)
                .fixes_it()
                .text(" URL fetches accounts on demand"),
        );
    }
    if given.sets(Flag::Config) && given.sets(Flag::Mint) {
        problems.push(Problem::ignored(
            Flag::Config,
            " has no effect with --mint, which names the wallet to fund",
        ));
    }
    if given.sets(Flag::Log) && given.sets(Flag::Awaited) {
        let why = " has no effect in the background; `sundog localnet logs 0` prints the log";
        problems.push(Problem::ignored(Flag::Log, why));
    }
    problems.iter().map(events::warning).collect()
}

/// Emits and returns a warning about start flags that were given to a command such as `status`.
pub fn beside_command(given: &FlagLine) -> Option<String> {
    let mut flags = Vec::from_iter(given.flags().filter(|flag| !matches!(flag, Flag::Dir | Flag::NoTui)));
    flags.sort_by_key(|flag| flag.row().name);
    (!flags.is_empty()).then(|| {
        let problem = Problem::new(Code::FlagIgnored).text("ignored: ").flags(&flags);
        events::warning(&problem.text("; flags before a command only apply when the localnet starts"))
    })
}
