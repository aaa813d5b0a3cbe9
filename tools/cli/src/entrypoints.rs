//! Entrypoints on a command line. One that resolves is enough: in Kubernetes or Compose, a node that is down has no DNS
//! record.

use anyhow::ensure;
use std::net::SocketAddr;
use sundog_startup::{bootstrap::entrypoints::look_up, config::entrypoints::Entrypoint};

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

#[cfg(test)]
mod tests {
    use super::*;

    /// The resolver rejects an empty label without sending a query.
    const UNRESOLVABLE: &str = "down..invalid:8000";

    #[test]
    fn a_command_needs_one_entrypoint_that_resolves() {
        sundog_terminal::mute();
        let resolved = resolve(&[UNRESOLVABLE.into(), "localhost:8010".into()]).expect("one resolves");
        assert!(resolved.concat().contains(&SocketAddr::from(([127, 0, 0, 1], 8_010))));

        let error = resolve(&[UNRESOLVABLE.into()]).expect_err("none resolves").to_string();
        assert!(
            error.contains(&format!("no entrypoint resolves: {UNRESOLVABLE}")),
            "{error}"
        );
    }
}
