//! Checks the validator settings that a command or a scenario gives to single nodes of a localnet.

use anyhow::{Context as _, anyhow, bail, ensure};
use clap::{Arg, Args as _, Command};
use std::path::Path;
use sundog_console::cluster::setup::Settings as NodeSettings;
use sundog_localnet::directory::setups::check_is_free;
use sundog_startup::config::Settings;
use sundog_terminal::invocation::{meant, parse};

/// The kinds of value that name nothing outside the node: no file, host or key.
const PLAIN_VALUES: [&str; 8] = ["BOOL", "BYTES", "COUNT", "FORMAT", "MIB", "SHREDS", "SLOTS", "VERSION"];

/// Where settings come from, and which build will read them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The command line, for this build.
    Command,
    /// The command line, for a binary that may know other settings.
    CommandForOtherBuild,
    /// A scenario file, which must not make a node read files or contact hosts.
    Scenario,
}

/// The settings under the names of their flags, with absolute paths.
pub(crate) fn resolve<'a>(
    given: impl IntoIterator<Item = (&'a str, &'a str)>,
    origin: Origin,
) -> anyhow::Result<NodeSettings> {
    let command = Settings::augment_args(Command::new("settings"));
    let mut settings = NodeSettings::new();
    let mut flags = Vec::new();
    for (written, value) in given {
        let key = written.trim().trim_start_matches('-').to_lowercase().replace('_', "-");
        let known = command.get_arguments().find(|arg| names(arg).any(|name| name == key));
        let name = known.and_then(Arg::get_long).unwrap_or(&key).to_owned();
        check_is_free(&name)?;

        let value = match known {
            Some(arg) => checked_value(arg, value.trim(), origin)?,
            None if origin == Origin::CommandForOtherBuild => value.trim().to_owned(),
            None => bail!(unknown(&command, &key)),
        };
        flags.extend(known.map(|_| format!("--{name}={value}")));
        ensure!(settings.insert(name.clone(), value).is_none(), "`{name}` is set twice");
    }

    check_together(&flags)?;
    Ok(settings)
}

/// A setting's flag, its aliases, and its key in a configuration file.
fn names(arg: &Arg) -> impl Iterator<Item = String> {
    let flags = arg
        .get_long()
        .into_iter()
        .chain(arg.get_all_aliases().unwrap_or_default())
        .map(str::to_owned);
    flags.chain([arg.get_id().as_str().replace('_', "-")])
}

fn checked_value(arg: &Arg, value: &str, origin: Origin) -> anyhow::Result<String> {
    let kind = arg
        .get_value_names()
        .and_then(|kinds| kinds.first())
        .map_or("", |kind| kind.as_str());
    let name = arg.get_long().unwrap_or_default();
    ensure!(
        origin != Origin::Scenario || PLAIN_VALUES.contains(&kind),
        "a scenario file cannot set `{name}`, because it refers to something outside the node"
    );
    if kind != "FILE" {
        return Ok(value.to_owned());
    }

    // The node runs in the supervisor's working directory.
    let files = value
        .split(',')
        .map(|file| Ok(std::path::absolute(meant(Path::new(file)))?.display().to_string()));
    Ok(files
        .collect::<std::io::Result<Vec<_>>>()
        .with_context(|| format!("`{name}` needs a file"))?
        .join(","))
}

fn unknown(command: &Command, key: &str) -> String {
    let likeness = |name: &&str| strsim::jaro_winkler(name, key);
    let free = command
        .get_arguments()
        .filter_map(Arg::get_long)
        .filter(|name| check_is_free(name).is_ok());
    let nearest = free
        .max_by(|one, other| likeness(one).total_cmp(&likeness(other)))
        .unwrap_or_default();
    format!("a validator has no setting `{key}`; did you mean `{nearest}`? `sundog validator --help` lists them")
}

/// Finds what a node would refuse at its start, while it still runs.
fn check_together(flags: &[String]) -> anyhow::Result<()> {
    let mut settings: Settings = parse(flags).map_err(|error| {
        let text = error.to_string();
        anyhow!(
            text.lines()
                .next()
                .unwrap_or_default()
                .trim_start_matches("error: ")
                .to_owned()
        )
    })?;
    // The localnet provides these.
    for required in [&mut settings.identity, &mut settings.ledger, &mut settings.genesis] {
        required.get_or_insert_default();
    }
    settings.validate()?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(key: &str, value: &str, origin: Origin) -> String {
        resolve([(key, value)], origin).unwrap_err().to_string()
    }

    #[test]
    fn any_spelling_of_a_setting_resolves_to_its_flag_and_files_become_absolute() {
        let given = [
            ("LEDGER_SLOTS", " 600"),
            ("--workers", "1"),
            ("authorized-voters", "a.json"),
        ];
        let settings = resolve(given, Origin::Command).unwrap();
        assert_eq!(
            Vec::from_iter(settings.keys()),
            ["authorized-voter", "ledger-slots", "workers"]
        );
        assert_eq!(settings["ledger-slots"], "600");
        assert!(Path::new(&settings["authorized-voter"]).is_absolute());
    }

    #[test]
    fn a_wrong_setting_is_refused_with_its_cause() {
        assert!(refusal("ledger-slot", "600", Origin::Command).contains("did you mean `ledger-slots`?"));
        assert!(refusal("ledger-slots", "many", Origin::Command).contains("invalid value 'many'"));
        assert!(refusal("ledger-slots", "5", Origin::Command).contains("below 512"));
        assert!(refusal("turbine-fanout", "2", Origin::CommandForOtherBuild).contains("sets `fanout`"));
        assert!(resolve([("workers", "1"), ("Workers", "2")], Origin::Command).is_err());
        assert!(resolve([("of-a-later-build", "1")], Origin::CommandForOtherBuild).is_ok());
    }

    #[test]
    fn a_scenario_cannot_point_a_node_at_files_hosts_or_keys() {
        for key in ["authorized-voter", "faucet-address", "operator", "operator-port"] {
            assert!(
                refusal(key, "1", Origin::Scenario).contains("a scenario file cannot set"),
                "{key}"
            );
        }
        assert!(
            resolve(
                [("limit-ledger-size", "1000"), ("shared-machine", "false")],
                Origin::Scenario
            )
            .is_ok()
        );
    }
}
