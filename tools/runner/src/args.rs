//! The arguments of `sundog test`.

use crate::{Shard, line::Line, report::accepted::AcceptArgs};
use clap::{ArgMatches, Args, Command, FromArgMatches, error::ErrorKind};
use std::{ops::Range, path::PathBuf};
use sundog_gateway::fault::Fault;
use sundog_localnet::{FlagLine, StartArgs, flags::table::UnderTest};
use sundog_terminal::invocation::{Invocation, quoted};

const DEFAULT_TIMEOUT_SECONDS: u64 = 300;
const DEFAULT_SEEDS: Range<u64> = 0..6;

/// Arguments of `sundog test`.
#[derive(Args)]
#[command(after_help = "\
It also takes the flags of `sundog localnet`, such as --alpenglow and --bpf-program. Each run gets a
fresh cluster, with SOLANA_RPC_URL, SOLANA_WS_URL and ANCHOR_PROVIDER_URL set. The exit code is 1 for a
finding or a script that failed under conditions; 2 if the calm run failed, nothing ran, or a likely bug
was neither confirmed nor refuted; and else 0.

Examples:
  sundog test -- npm test
  sundog test --budget 600 --shard 2/8 --report reports -- pytest
  sundog test --inject drop@sendTransaction:3 -- npm test
  sundog test --accept -- npm test")]
pub struct TestArgs {
    #[command(flatten)]
    pub(crate) localnet: LocalnetFlags,
    /// calm, production, congested, outage, read-services, or a TOML file.
    #[arg(long, value_name = "PROFILE", default_value = "production")]
    pub(crate) conditions: String,
    /// Run random faults from these seeds. Default: planned faults for a suite, and 0..6 for a script.
    #[arg(long, value_name = "FROM..TO", value_parser = seeds, conflicts_with_all = ["accept", "accepted"])]
    pub(crate) seeds: Option<Range<u64>>,
    /// Try every planned fault until this time is up. Default for a suite: a fixed choice of faults, however long it
    /// takes; with --accept, all of them.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub(crate) budget: Option<u64>,
    /// How many copies of a suite run at once. They share its files and databases, so raise this only if that is safe.
    /// Default: 1.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=32), conflicts_with_all = ["seeds", "inject"])]
    pub(crate) jobs: Option<u8>,
    /// Exit with 2 if a suite's search tries less than this share of its faults. It goes on until then, unless --budget
    /// is set.
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(..=100), conflicts_with_all = ["seeds", "inject"])]
    pub(crate) min_coverage: Option<u8>,
    /// A path or glob of the code that meets faults; a leading ! excludes. Can be repeated. Default: all but tests and
    /// dependencies.
    #[arg(long, value_name = "PATH")]
    pub(crate) product: Vec<String>,
    /// Run only this test. Can be repeated. --inject then counts the product's requests in the last one.
    #[arg(long, value_name = "NAME", allow_hyphen_values = true)]
    pub(crate) test: Vec<String>,
    /// Never run a test without those before it.
    #[arg(long)]
    pub(crate) whole_suite: bool,
    /// Also fail if a fault fails a test, although the product told the truth.
    #[arg(long)]
    pub(crate) strict: bool,
    #[command(flatten)]
    pub(crate) acceptance: AcceptArgs,
    /// Run one part of the plan or the seeds, such as 2/8.
    #[arg(long, value_name = "I/N")]
    pub(crate) shard: Option<Shard>,
    /// Run once with exactly these faults, as a failure prints them.
    #[arg(long, value_name = "FAULTS", value_delimiter = ',')]
    #[arg(conflicts_with_all = ["conditions", "seeds", "shard", "keep_going", "reduce_seconds", "budget"])]
    pub(crate) inject: Vec<Fault>,
    /// Fail a run that has warnings.
    #[arg(long)]
    pub(crate) deny_warnings: bool,
    /// Run the remaining seeds after a failure. A planned search always goes on.
    #[arg(long)]
    pub(crate) keep_going: bool,
    /// Write JUnit, JSON and an HTML timeline to this directory.
    #[arg(long, value_name = "DIR")]
    pub(crate) report: Option<PathBuf>,
    /// The time limit of each run.
    #[arg(long, value_name = "SECONDS", default_value_t = DEFAULT_TIMEOUT_SECONDS)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub(crate) timeout: u64,
    /// The time to spend on reducing the failure of each seed.
    #[arg(long, value_name = "SECONDS", default_value_t = 90, value_parser = clap::value_parser!(u64).range(..=1_000_000))]
    pub(crate) reduce_seconds: u64,
    /// A fixed RPC port. Default: a free one, and also 8899 if that is free.
    #[arg(long, value_name = "PORT")]
    pub(crate) rpc_port: Option<u16>,
    /// The command that runs the tests.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<String>,
}

pub(crate) fn inject_flag(faults: &[Fault]) -> String {
    format!(
        "--inject {}",
        faults.iter().map(Fault::to_string).collect::<Vec<_>>().join(",")
    )
}

impl TestArgs {
    pub(crate) fn seeds_or_default(&self) -> Range<u64> {
        self.seeds.clone().unwrap_or(DEFAULT_SEEDS)
    }

    /// The flags that choose this command's tests and faults.
    pub(crate) fn selection(&self) -> String {
        match &self.seeds {
            Some(seeds) => self.seeds_flags(seeds),
            None if self.inject.is_empty() => {
                format!("--conditions {} {}", quoted(&self.conditions), self.test_flags())
            }
            None => format!("{} {}", self.test_flags(), inject_flag(&self.inject)),
        }
    }

    /// The flags that run these seeds on this command's tests.
    pub(crate) fn seeds_flags(&self, seeds: &Range<u64>) -> String {
        format!(
            "--conditions {} --seeds {}..{} {}",
            quoted(&self.conditions),
            seeds.start,
            seeds.end,
            self.test_flags()
        )
    }

    /// The flags that choose this command's tests.
    pub(crate) fn test_flags(&self) -> String {
        let mut words = Vec::new();
        if self.whole_suite {
            words.push("--whole-suite".to_owned());
        }
        words.extend(self.test.iter().map(|name| format!("--test {}", quoted(name))));
        words.join(" ")
    }

    /// The line of an explanation that repeats a run, with the program named as the user called it.
    pub(crate) fn repeat_line(&self, selection: &str) -> Line {
        let program = Invocation::of_this_process().reworded("`sundog test`");
        Line::Repeat(
            self.command_line(selection)
                .replacen("sundog test", program.trim_matches('`'), 1),
        )
    }

    /// A shell command that runs the same tests on the same cluster, with `selection` choosing the faults.
    pub(crate) fn command_line(&self, selection: &str) -> String {
        let mut words = vec!["sundog test".to_owned(), selection.trim().to_owned()];
        words.extend(self.product.iter().map(|path| format!("--product {}", quoted(path))));
        if self.strict {
            words.push("--strict".to_owned());
        }
        if self.deny_warnings {
            words.push("--deny-warnings".to_owned());
        }
        if self.timeout != DEFAULT_TIMEOUT_SECONDS {
            words.push(format!("--timeout {}", self.timeout));
        }
        words.extend(self.rpc_port.map(|port| format!("--rpc-port {port}")));
        words.extend(self.localnet.shown.iter().cloned());
        words.push("--".to_owned());
        words.extend(self.command.iter().map(|word| quoted(word)));
        words.join(" ")
    }
}

fn seeds(text: &str) -> Result<Range<u64>, String> {
    match text
        .split_once("..")
        .and_then(|(from, to)| from.parse().ok().zip(to.parse().ok()))
    {
        Some((from, to)) if from < to => Ok(from..to),
        _ => Err("write seeds as FROM..TO with TO excluded, such as 0..50, or 7..8 for one seed".to_owned()),
    }
}

/// The flags of `sundog localnet` on the command line.
pub(crate) struct LocalnetFlags {
    /// The arguments of each run's localnet.
    pub words: Vec<String>,
    /// Those that the user gave, quoted for a shell and without API keys.
    shown: Vec<String>,
    /// Whether the user chose the slot time.
    pub sets_slots: bool,
}

impl Args for LocalnetFlags {
    fn augment_args(mut command: Command) -> Command {
        for (flag, arg) in StartArgs::arguments() {
            if flag.row().from_user != UnderTest::Own {
                command = command.arg(arg.global(false).hide(true));
            }
        }
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for LocalnetFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut given = FlagLine::from_arg_matches(matches)?;
        for flag in given.flags() {
            let why = "because each run has its own temporary cluster";
            if flag.row().from_user == UnderTest::Refused {
                let message = format!("{flag} does not apply, {why}; remove it");
                return Err(clap::Error::raw(ErrorKind::ArgumentConflict, message));
            }
            if flag.row().from_user == UnderTest::Dropped {
                sundog_terminal::tell(format_args!("{flag} has no effect here, {why}"));
            }
        }

        given.retain(|flag| flag.row().from_user.is_passed());
        let sets_slots = given.flags().any(|flag| flag.row().from_user == UnderTest::SetsSlots);
        Ok(Self {
            words: given.words(),
            shown: given.shown(),
            sets_slots,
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
    use sundog_terminal::invocation::parse;

    #[test]
    fn localnet_flags_reach_the_localnet_and_keys_do_not_reach_the_printed_command() {
        let line = "--fast --deny-warnings --account - a.json --fork https://rpc.example/KEY --faults --stakes 5,3 -- sh -c a;b";
        let args: TestArgs = parse(line.split(' ')).expect("valid");
        let words = args.localnet.words.join(" ");
        assert!(
            words.contains("--account - a.json") && words.contains("/KEY") && args.localnet.sets_slots,
            "{words}"
        );
        parse::<StartArgs>(&args.localnet.words).expect("the localnet takes them");
        assert_eq!(
            args.command_line("--seeds 3..4"),
            "sundog test --seeds 3..4 --deny-warnings --stakes='5,3' --fast --account - a.json --fork=\"$RPC_URL\" -- sh -c 'a;b'"
        );
    }

    #[test]
    fn a_port_that_the_clusters_could_not_share_is_left_out() {
        sundog_terminal::mute();
        let args: TestArgs = parse("--gossip-port 9 --faucet-port 8 --fast -q -- a".split(' ')).expect("valid");
        assert_eq!(args.localnet.words, ["--fast"]);
    }

    #[test]
    fn flags_that_would_have_no_effect_are_refused() {
        let lines = [
            "--dir x -- a",
            "--wait -- a",
            "--seeds 3..3 -- a",
            "--inject drop@sendTransaction:1 --seeds 0..2 -- a",
            "",
        ];
        for line in lines {
            assert!(parse::<TestArgs>(line.split_whitespace()).is_err(), "{line}");
        }
    }
}
