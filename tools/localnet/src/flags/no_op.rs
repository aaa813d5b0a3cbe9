//! Flags of `solana-test-validator` that mean nothing to a localnet. Scripts give them, so they are taken, and each is
//! answered with the reason.

use crate::events::{self, Problem};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};

/// A flag, with another name for it, how many values it takes, and why it has no effect.
struct Flag {
    name: &'static str,
    other: &'static str,
    values: (usize, usize),
    why: &'static str,
}

const fn flag(name: &'static str, values: (usize, usize), why: &'static str) -> Flag {
    Flag { name, other: "", values, why }
}

const AIRDROPS: &str = "every node serves airdrops over JSON-RPC, up to 1,000,000 SOL at a time";
const PORTS: &str = "each node has its own ports, listed in cluster.json; --rpc-port 0 picks free ones";
const BIGTABLE: &str = "each node stores blocks in its own ledger";
const SUBSCRIPTIONS: &str = "docs/reference/compatibility.md lists the subscriptions and their limits";
const RULES: &str = "all nodes must follow the protocol's rules, or they would diverge";

/// All of them.
const FLAGS: &[Flag] = &[
    flag("account-index", (1, 99), "lookups by program, owner and mint work without an index"),
    flag("advertised-ip", (1, 1), PORTS),
    flag("dynamic-port-range", (1, 1), PORTS),
    flag("enable-bigtable-ledger-upload", (0, 0), BIGTABLE),
    flag("enable-rpc-bigtable-ledger-storage", (0, 0), BIGTABLE),
    flag("enable-scheduler-bindings", (0, 0), "external schedulers are not supported"),
    flag("faucet-per-request-sol-cap", (0, 1), AIRDROPS),
    flag("faucet-per-time-sol-cap", (0, 1), AIRDROPS),
    flag("faucet-port", (1, 1), AIRDROPS),
    flag("faucet-time-slice-secs", (1, 1), AIRDROPS),
    Flag {
        other: "accountsdb-plugin-config",
        ..flag(
            "geyser-plugin-config",
            (1, 99),
            "Geyser plugins are not supported; each node serves Yellowstone gRPC, node-0 on 8903",
        )
    },
    flag("gossip-host", (1, 1), "localnet nodes discover each other automatically"),
    flag("gossip-port", (1, 1), PORTS),
    flag("log", (0, 0), "each node has its own log; `sundog localnet logs 0` prints it"),
    flag("rpc-bigtable-app-profile-id", (1, 1), BIGTABLE),
    flag("rpc-bigtable-instance", (1, 1), BIGTABLE),
    flag("rpc-pubsub-enable-block-subscription", (0, 0), "blockSubscribe is always on"),
    flag("rpc-pubsub-enable-vote-subscription", (0, 0), "voteSubscribe is always on"),
    flag("rpc-pubsub-max-active-subscriptions", (1, 1), SUBSCRIPTIONS),
    flag("rpc-pubsub-notification-threads", (1, 1), SUBSCRIPTIONS),
    flag("rpc-pubsub-queue-capacity-bytes", (1, 1), SUBSCRIPTIONS),
    flag("rpc-pubsub-queue-capacity-items", (1, 1), SUBSCRIPTIONS),
    flag("rpc-pubsub-worker-threads", (1, 1), SUBSCRIPTIONS),
    flag("transaction-account-lock-limit", (1, 1), RULES),
];

/// Those of them that were given.
#[derive(Clone, Debug, Default)]
pub struct WithoutEffect(Vec<&'static str>);

impl WithoutEffect {
    /// Emits a warning for each flag that was given, and returns the lines to print.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let given = FLAGS.iter().filter(|flag| self.0.contains(&flag.name));
        given.map(|flag| {
            let why = format!(" has no effect here: {}", flag.why);
            events::warning(&Problem::ignored(&format!("--{}", flag.name), why))
        })
    }
}

impl Args for WithoutEffect {
    fn augment_args(command: Command) -> Command {
        FLAGS.iter().fold(command, |command, flag| {
            let arg = Arg::new(flag.name).long(flag.name).hide(true);
            let arg = match flag.values {
                (0, 0) => arg.action(ArgAction::SetTrue),
                (min, max) => arg.action(ArgAction::Append).num_args(min..=max),
            };
            command.arg(if flag.other.is_empty() { arg } else { arg.alias(flag.other) })
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for WithoutEffect {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |name: &&str| matches.value_source(name) == Some(ValueSource::CommandLine);
        Ok(Self(FLAGS.iter().map(|flag| flag.name).filter(given).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::genesis::plan::tests::parsed;

    #[test]
    fn a_flag_without_effect_is_taken_and_told_with_the_reason() {
        let line =
            ["--geyser-plugin-config", "a.json", "b.json", "--gossip-host", "a", "--faucet-port", "9900", "--log"];
        let lines: Vec<_> = parsed(&line).expect("they are taken").without_effect.lines().collect();
        assert_eq!(lines.len(), 4, "{lines:?}");
        assert!(lines[0].starts_with("--faucet-port has no effect here: every node serves airdrops"), "{lines:?}");
        assert_eq!(parsed(&["--accountsdb-plugin-config", "a"]).expect("an alias").without_effect.lines().count(), 1);
        assert_eq!(parsed(&["--fast"]).expect("it has an effect").without_effect.lines().count(), 0);
    }
}
