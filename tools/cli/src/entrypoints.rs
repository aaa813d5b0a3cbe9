//! Resolves entrypoints. One that resolves is enough: in Kubernetes or Compose, a node that is down has no DNS record.

use anyhow::ensure;
use clap::{ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};
use std::net::{SocketAddr, ToSocketAddrs as _};
use sundog_config::Settings;

const ARGUMENT: &str = "entrypoints";

/// Checks the syntax only. A typo is an error even if another entrypoint works.
fn host_and_port(text: &str) -> anyhow::Result<String> {
    let text = text.trim();
    let is_valid = |(host, port): (&str, &str)| !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok();
    ensure!(
        text.rsplit_once(':').is_some_and(is_valid),
        "`{text}` is not a gossip address; --entrypoint takes HOST:PORT, such as 127.0.0.1:8000"
    );
    Ok(text.to_owned())
}

/// The addresses of each name that resolves. Prints a warning for each of the others.
pub(crate) fn resolve(names: &[String]) -> anyhow::Result<Vec<Vec<SocketAddr>>> {
    let mut resolved = Vec::new();
    let mut failures = Vec::new();
    for name in names {
        match host_and_port(name)?.to_socket_addrs() {
            Ok(addresses) => resolved.push(addresses.collect()),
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

/// The flags of [`Settings`] with the entrypoints still as names, because clap fails on the first value it cannot parse.
pub(crate) struct UnresolvedSettings {
    settings: Settings,
    names: Option<Vec<String>>,
    /// The ids of the arguments on the command line.
    pub(crate) given: Vec<String>,
}

impl UnresolvedSettings {
    /// Takes one address for each name, IPv4 if it has one.
    pub(crate) fn resolve(mut self) -> anyhow::Result<Settings> {
        if let Some(names) = self.names {
            let preferred = |addresses: Vec<SocketAddr>| addresses.into_iter().min_by_key(SocketAddr::is_ipv6);
            self.settings.entrypoints = Some(resolve(&names)?.into_iter().filter_map(preferred).collect());
        }
        Ok(self.settings)
    }
}

impl Args for UnresolvedSettings {
    fn augment_args(command: Command) -> Command {
        Settings::augment_args(command)
            .mut_args(|arg| if arg.get_id() == ARGUMENT { arg.value_parser(host_and_port) } else { arg })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for UnresolvedSettings {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Self { settings: Settings::default(), names: None, given: Vec::new() };
        flags.update_from_arg_matches(matches)?;
        Ok(flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        // Clap also lists groups, which have the names of structs.
        let arguments = matches.ids().map(ToString::to_string).filter(|id| id.starts_with(char::is_lowercase));
        self.given = arguments.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine)).collect();

        let mut matches = matches.clone();
        if let Some(names) = matches.remove_many(ARGUMENT) {
            self.names = Some(names.collect());
        }
        self.settings.update_from_arg_matches_mut(&mut matches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The resolver rejects an empty label without sending a query.
    const UNRESOLVABLE: &str = "down..invalid:8000";

    fn parse(entrypoints: &str) -> anyhow::Result<Settings> {
        let command = UnresolvedSettings::augment_args(Command::new("validator"));
        let matches = command.try_get_matches_from(["validator", "--gossip-port", "7", "--entrypoint", entrypoints])?;
        UnresolvedSettings::from_arg_matches(&matches)?.resolve()
    }

    #[test]
    fn one_resolvable_entrypoint_is_enough() {
        sundog_terminal::mute();
        let settings = parse(&format!("{UNRESOLVABLE}, localhost:8010,{UNRESOLVABLE}")).expect("one resolves");
        assert_eq!(settings.entrypoints(), [SocketAddr::from(([127, 0, 0, 1], 8_010))]);
        assert_eq!(settings.gossip_port(), 7);
    }

    #[test]
    fn a_node_does_not_start_without_a_resolvable_entrypoint_or_with_a_malformed_one() {
        let error = parse(UNRESOLVABLE).expect_err("none resolves").to_string();
        assert!(error.contains(&format!("no entrypoint resolves: {UNRESOLVABLE}")), "{error}");
        for malformed in ["localhost", ":8000", "localhost:80000", "http://localhost:8000"] {
            let error = parse(&format!("127.0.0.1:8000,{malformed}")).expect_err(malformed).to_string();
            assert!(error.contains("HOST:PORT"), "{error}");
        }
    }
}
