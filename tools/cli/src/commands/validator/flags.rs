//! A validator's settings on its command line.

use clap::{ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};
use sundog_startup::config::Settings;

/// The settings of the flags and the environment, and which arguments were typed.
pub(super) struct SettingFlags {
    pub(super) settings: Settings,
    /// The ids of the arguments on the command line.
    pub(super) given: Vec<String>,
}

impl Args for SettingFlags {
    fn augment_args(command: Command) -> Command {
        Settings::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Settings::augment_args_for_update(command)
    }
}

impl FromArgMatches for SettingFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        // Clap also lists groups, which have the names of structs.
        let arguments = matches
            .ids()
            .map(ToString::to_string)
            .filter(|id| id.starts_with(char::is_lowercase));
        let given = arguments
            .filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine))
            .collect();
        Ok(Self {
            settings: Settings::from_arg_matches(matches)?,
            given,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;

    fn parse(entrypoints: &str) -> Result<Settings, clap::Error> {
        let command = SettingFlags::augment_args(Command::new("validator"));
        let matches = command.try_get_matches_from(["validator", "--gossip-port", "7", "--entrypoint", entrypoints])?;
        Ok(SettingFlags::from_arg_matches(&matches)?.settings)
    }

    #[test]
    fn a_validators_flags_keep_host_names_and_refuse_a_malformed_entrypoint() {
        let settings = parse("down..invalid:8000, 127.0.0.1:8010").unwrap();
        assert_eq!(settings.entrypoint_names(), ["down..invalid:8000"]);
        assert_eq!(
            settings.entrypoint_addresses(),
            [SocketAddr::from(([127, 0, 0, 1], 8_010))]
        );
        assert_eq!(settings.gossip_port(), 7);

        for malformed in ["localhost", ":8000", "localhost:80000", "http://localhost:8000"] {
            let error = parse(&format!("127.0.0.1:8000,{malformed}"))
                .expect_err(malformed)
                .to_string();
            assert!(error.contains("HOST:PORT"), "{error}");
        }
    }
}
