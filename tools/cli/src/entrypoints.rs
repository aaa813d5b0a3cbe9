//! Entrypoints on a command line. One that resolves is enough: in Kubernetes or Compose, a node that is down has no DNS
//! record.

use anyhow::ensure;
use clap::{ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};
use std::net::SocketAddr;
use sundog_bootstrap::entrypoints::look_up;
use sundog_config::{AllSettings, ExtraSettings, Settings, entrypoints::Entrypoint};

const ARGUMENT: &str = "entrypoints";

/// The addresses of each name that resolves. Prints a warning for each of the others.
pub(crate) fn resolve(names: &[String]) -> anyhow::Result<Vec<Vec<SocketAddr>>> {
    let mut resolved = Vec::new();
    let mut failures = Vec::new();
    for name in names {
        // A typo is an error even if another entrypoint works.
        name.parse::<Entrypoint>().map_err(anyhow::Error::msg)?;
        match look_up(name.trim()) {
            Ok(addresses) => resolved.push(addresses),
            Err(error) => failures.push(format!("{name} ({error})")),
        }
    }
    ensure!(
        !resolved.is_empty(),
        "no entrypoint resolves: {}; check the hostnames, or pass --entrypoint as IP:PORT",
        failures.join(", ")
    );
    for failure in failures {
        sundog_terminal::tell(format_args!("warning: skipping the entrypoint {failure}"));
    }
    Ok(resolved)
}

/// The flags of [`Settings`] with the entrypoints as they were written, because a node resolves names again as it runs.
pub(crate) struct UnresolvedSettings {
    settings: Settings,
    entrypoints: Option<Vec<Entrypoint>>,
    /// The ids of the arguments on the command line.
    pub(crate) given: Vec<String>,
}

impl UnresolvedSettings {
    /// Joins these flags with the `extra` ones.
    pub(crate) fn with(self, extra: ExtraSettings) -> AllSettings {
        let mut settings = AllSettings::new(self.settings, extra);
        if let Some(entrypoints) = self.entrypoints {
            settings.set_entrypoints(entrypoints);
        }
        settings
    }
}

impl Args for UnresolvedSettings {
    fn augment_args(command: Command) -> Command {
        Settings::augment_args(command).mut_args(|arg| {
            if arg.get_id() == ARGUMENT { arg.value_parser(clap::value_parser!(Entrypoint)) } else { arg }
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for UnresolvedSettings {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Self { settings: Settings::default(), entrypoints: None, given: Vec::new() };
        flags.update_from_arg_matches(matches)?;
        Ok(flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        // Clap also lists groups, which have the names of structs.
        let arguments = matches.ids().map(ToString::to_string).filter(|id| id.starts_with(char::is_lowercase));
        self.given = arguments.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine)).collect();

        let mut matches = matches.clone();
        if let Some(entrypoints) = matches.remove_many(ARGUMENT) {
            self.entrypoints = Some(entrypoints.collect());
        }
        self.settings.update_from_arg_matches_mut(&mut matches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The resolver rejects an empty label without sending a query.
    const UNRESOLVABLE: &str = "down..invalid:8000";

    fn parse(entrypoints: &str) -> anyhow::Result<AllSettings> {
        let command = UnresolvedSettings::augment_args(Command::new("validator"));
        let matches = command.try_get_matches_from(["validator", "--gossip-port", "7", "--entrypoint", entrypoints])?;
        Ok(UnresolvedSettings::from_arg_matches(&matches)?.with(ExtraSettings::default()))
    }

    #[test]
    fn a_validators_flags_keep_host_names_and_refuse_a_malformed_entrypoint() {
        let AllSettings { base, entrypoint_names, .. } = parse(&format!("{UNRESOLVABLE}, 127.0.0.1:8010")).unwrap();
        assert_eq!(entrypoint_names, [UNRESOLVABLE]);
        assert_eq!((base.entrypoints(), base.gossip_port()), (vec![SocketAddr::from(([127, 0, 0, 1], 8_010))], 7));

        for malformed in ["localhost", ":8000", "localhost:80000", "http://localhost:8000"] {
            let error = parse(&format!("127.0.0.1:8000,{malformed}")).expect_err(malformed).to_string();
            assert!(error.contains("HOST:PORT"), "{error}");
        }
    }

    #[test]
    fn a_command_needs_one_entrypoint_that_resolves() {
        sundog_terminal::mute();
        let resolved = resolve(&[UNRESOLVABLE.into(), "localhost:8010".into()]).expect("one resolves");
        assert!(resolved.concat().contains(&SocketAddr::from(([127, 0, 0, 1], 8_010))));

        let error = resolve(&[UNRESOLVABLE.into()]).expect_err("none resolves").to_string();
        assert!(error.contains(&format!("no entrypoint resolves: {UNRESOLVABLE}")), "{error}");
    }
}
