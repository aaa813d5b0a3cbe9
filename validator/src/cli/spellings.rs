//! Other ways to write a command, rewritten before they are parsed.

use super::Command;
use clap::{Args as _, Subcommand as _};
use std::ffi::OsString;
use sundog_cluster::{LocalnetArgs, surfpool};

const LOCALNET: &str = "localnet";
/// These commands of `sundog localnet` also work without that word.
const FORWARDED: [&str; 5] = ["start", "up", "stop", "down", "dashboard"];
/// These exist at both levels. Under the name `solana-test-validator`, they mean the localnet's, with its defaults.
const SHORTCUTS: [&str; 2] = ["status", "airdrop"];

/// The arguments of this process. The names `solana-test-validator` and `surfpool` each imply a subcommand. Explicit
/// subcommands still work, because a localnet may start its nodes under such a name.
pub fn of_this_process() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let first = arguments.get(1).and_then(|word| word.to_str()).unwrap_or_default();
    let has_subcommand = Command::has_subcommand(first);
    if sundog_cluster::is_called_as_test_validator() && (!has_subcommand || SHORTCUTS.contains(&first)) {
        arguments.insert(1, LOCALNET.into());
    } else if sundog_cluster::is_called_as(surfpool::NAME) && !has_subcommand {
        arguments.insert(1, surfpool::NAME.into());
    }
    normalized(arguments)
}

/// Rewrites arguments, which begin with the program's name, into the form that the parser knows.
pub fn normalized(mut arguments: Vec<OsString>) -> Vec<OsString> {
    if arguments.get(1).is_some_and(|word| FORWARDED.iter().any(|name| word == name)) {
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
pub fn localnet() -> clap::Command {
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

    #[test]
    fn start_takes_its_options_on_either_side_and_needs_no_localnet_before_it() {
        for (typed, meant) in [
            ("sundog start --fast", "sundog localnet --fast start"),
            ("sundog localnet --dir a up --stakes 1 2", "sundog localnet --dir a --stakes 1 2 up"),
            ("sundog stop 2", "sundog localnet stop 2"),
            ("sundog localnet save start --dir a", "sundog localnet save start --dir a"),
            ("sundog surfpool start --offline", "sundog surfpool start --offline"),
            ("sundog", "sundog"),
        ] {
            let words = normalized(typed.split(' ').map(OsString::from).collect());
            assert_eq!(words.join(" ".as_ref()), meant);
        }
    }
}
