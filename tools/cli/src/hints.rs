//! Tips for commands that people guess. Clap only suggests names that are spelled alike.

use super::spellings;
use clap::error::{ContextKind, ContextValue, Error, ErrorKind};
use std::ffi::OsString;
use sundog_terminal::invocation::Invocation;

/// Replaces clap's suggestions if there is a better one.
pub(crate) fn added(mut error: Error, arguments: &[OsString]) -> Error {
    if let Some(tip) = tip(&error, arguments) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        let tip = Invocation::of_this_process().reworded(&tip);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

fn tip(error: &Error, arguments: &[OsString]) -> Option<String> {
    let context = |kind| error.get(kind).map(ToString::to_string);
    let command = arguments.get(1)?.to_str()?;
    match error.kind() {
        ErrorKind::InvalidSubcommand => {
            let word = context(ContextKind::InvalidSubcommand)?;
            if command == word && spellings::localnet().find_subcommand(&word).is_some() {
                return Some(format!("this is a command of the localnet: `sundog localnet {word}`"));
            }
            if command == word || command == "localnet" {
                for_missing_command(&word)
            } else {
                None
            }
        }
        ErrorKind::UnknownArgument if command == "sim" && context(ContextKind::InvalidArg)? == "--scenario" => {
            Some("to run a named scenario, use `sundog scenario run NAME`; to search for failures, use --chaos".into())
        }
        _ => None,
    }
}

fn for_missing_command(word: &str) -> Option<String> {
    let tip = match word {
        "up" => "`sundog localnet start` starts a localnet in the background",
        "down" => "`sundog localnet stop` stops the localnet, and keeps its ledger",
        "reset" | "clean" => "to erase the ledger, stop the localnet and run `sundog localnet start --reset`",
        "fund" | "faucet" => "to fund a wallet, use `sundog airdrop 10 ADDRESS`",
        "explorer" | "open" | "watch" => "`sundog localnet dashboard` opens the dashboard",
        "shreds" => "`sundog ledger shreds SLOT` shows how a block's shreds arrived",
        "deploy" | "program" => {
            "use `solana program deploy --url localhost FILE`, or load the program at genesis with `sundog localnet \
             start --reset --bpf-program ADDRESS FILE`"
        }
        "balance" | "transfer" | "config" => return Some(format!("the Solana CLI does this: `solana {word}`")),
        node if sundog_faults::notation::node(node).is_ok() => {
            return Some(format!("to start one node, use `sundog localnet restart {node}`"));
        }
        _ => return None,
    };
    Some(tip.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cli;
    use clap::Parser as _;

    fn parsed(line: &str) -> Result<Cli, String> {
        let arguments = spellings::normalized(line.split(' ').map(OsString::from).collect());
        Cli::try_parse_from(&arguments).map_err(|error| added(error, &arguments).to_string())
    }

    #[test]
    fn what_people_guess_works_or_leads_to_the_right_command() {
        for guess in [
            "status",
            "start",
            "stop",
            "localnet start -r",
            "localnet stop",
            "localnet dashboard",
        ] {
            assert_eq!(parsed(&format!("sundog {guess}")).err(), None, "{guess}");
        }
        for (guess, tip) in [
            ("localnet reset", "localnet start --reset`"),
            ("localnet up", "localnet start`"),
            ("down", "localnet stop`"),
            ("reset", "localnet start --reset`"),
            ("kill 2", "localnet kill`"),
            ("localnet start 2", "localnet restart 2`"),
            ("deploy a.so", "`solana program deploy"),
            ("localnet airdrop X", "the amount comes first"),
            ("sim --scenario half-and-half", "scenario run NAME`"),
            ("localnet stauts", "'status'"),
        ] {
            let error = parsed(&format!("sundog {guess}")).err().expect(guess);
            assert!(error.contains(tip), "{guess}: {error}");
        }
    }
}
