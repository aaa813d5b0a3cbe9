//! Other ways to write a command, rewritten before they are parsed.

use super::Command;
use crate::commands::{localnet::LocalnetArgs, surfpool, validator::agave};
use clap::{Args as _, Subcommand as _};
use std::ffi::OsString;
use sundog_localnet::flags::test_validator;
use sundog_runtime::Rules;

const LOCALNET: &str = "localnet";
/// These commands of `sundog localnet` also work without that word.
const FORWARDED: [&str; 4] = ["start", "stop", "dashboard", "logs"];
/// These exist at both levels. Under the name `solana-test-validator`, they mean the localnet's, with its defaults.
const SHORTCUTS: [&str; 2] = ["status", "airdrop"];

/// The arguments of this process. The names `solana-test-validator`, `surfpool` and `agave-validator` each imply a
/// subcommand. Explicit subcommands still work, because a localnet may start its nodes under such a name.
pub(crate) fn of_this_process() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let first = arguments.get(1).and_then(|word| word.to_str()).unwrap_or_default();
    let has_subcommand = Command::has_subcommand(first);
    if sundog_localnet::is_called_as_test_validator() && (!has_subcommand || SHORTCUTS.contains(&first)) {
        arguments.insert(1, LOCALNET.into());
    } else if sundog_localnet::is_called_as(surfpool::NAME) && !has_subcommand {
        arguments.insert(1, surfpool::NAME.into());
    } else if sundog_localnet::is_called_as(agave::NAME)
        && (!has_subcommand || first == "monitor")
        && !["--version", "-V"].contains(&first)
    {
        let rest = arguments.split_off(1);
        arguments.push("validator".into());
        arguments.extend(agave::rewritten(rest));
    }
    normalized(arguments)
}

/// What `--version` prints. Under another program's name it begins as that program's does, because scripts compare
/// the second word with a version that they need.
pub(crate) fn version_line(own: &str) -> String {
    let [major, minor, patch] = Rules::default().version();
    let agave = format!("{major}.{minor}.{patch}");
    for (name, version) in [
        (test_validator::NAME, agave.as_str()),
        (agave::NAME, &agave),
        (surfpool::NAME, sundog_rpc::SURFNET_VERSION),
    ] {
        if sundog_localnet::is_called_as(name) {
            return format!("{name} {version} ({own})");
        }
    }
    own.to_owned()
}

/// Rewrites arguments, which begin with the program's name, into the form that the parser knows.
pub(crate) fn normalized(mut arguments: Vec<OsString>) -> Vec<OsString> {
    if arguments
        .get(1)
        .is_some_and(|word| FORWARDED.iter().any(|name| word == name))
    {
        arguments.insert(1, LOCALNET.into());
    }
    match arguments.get(1).and_then(|word| word.to_str()) {
        Some(surfpool::NAME) => {
            let rest = arguments.split_off(2);
            arguments.extend(surfpool::set_aside_unknown_flags(rest));
        }
        Some(LOCALNET) => move_start_to_end(&mut arguments),
        _ => {}
    }
    arguments
}

/// The subcommands of `sundog localnet`.
pub(crate) fn localnet() -> clap::Command {
    LocalnetArgs::augment_args(clap::Command::new(LOCALNET))
}

/// The options of `localnet start` belong to `localnet`, so the parser wants them before `start`.
fn move_start_to_end(arguments: &mut [OsString]) {
    let localnet = localnet();
    for index in 2..arguments.len() {
        if arguments[index] == "help" {
            return;
        }
        if let Some(command) = localnet.find_subcommand(&arguments[index]) {
            if command.get_name() == "start" {
                arguments[index..].rotate_left(1);
            }
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    /// The subcommands of a line, and the raw values of their arguments.
    fn meaning(line: &str) -> Vec<String> {
        let words = normalized(
            ["sundog"]
                .into_iter()
                .chain(line.split(' '))
                .map(OsString::from)
                .collect(),
        );
        let mut matches = crate::Cli::command().try_get_matches_from(words).expect(line);
        let mut meaning = Vec::new();
        while let Some((name, inner)) = matches.remove_subcommand() {
            meaning.push(name);
            for id in inner.ids() {
                meaning.push(format!("{id} {:?}", inner.get_raw(id.as_str()).map(Vec::from_iter)));
            }
            matches = inner;
        }
        meaning
    }

    #[test]
    fn both_names_of_a_command_or_flag_mean_the_same() {
        for (taught, other) in [
            ("localnet logs 2", "logs 2"),
            ("localnet --dir a", "localnet --ledger a"),
            ("localnet --clone-from localhost", "localnet --url localhost"),
            ("validator --fanout 2", "validator --turbine-fanout 2"),
            ("export a --grpc-url b", "export a --url b"),
            ("ledger shreds 1 --metrics-url a", "ledger shreds 1 --url a"),
            ("sim --validators 4", "sim --nodes 4"),
            ("sim turbine --nodes 10", "sim turbine --validators 10"),
            ("sim gossip --nodes 10", "sim gossip --validators 10"),
        ] {
            assert_eq!(meaning(taught), meaning(other));
        }
    }

    #[test]
    fn start_takes_its_options_on_either_side_and_needs_no_localnet_before_it() {
        for (typed, meant) in [
            ("sundog start --fast", "sundog localnet --fast start"),
            (
                "sundog localnet --dir a start --stakes 1 2",
                "sundog localnet --dir a --stakes 1 2 start",
            ),
            ("sundog stop 2", "sundog localnet stop 2"),
            (
                "sundog localnet save start --dir a",
                "sundog localnet save start --dir a",
            ),
            ("sundog surfpool start --offline", "sundog surfpool start --offline"),
            ("sundog", "sundog"),
        ] {
            let words = normalized(typed.split(' ').map(OsString::from).collect());
            assert_eq!(words.join(" ".as_ref()), meant);
        }
    }
}
