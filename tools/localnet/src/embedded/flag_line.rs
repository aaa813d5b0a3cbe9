//! A localnet's command line as a value, so that `sundog test` can combine a suite's flags with its own.

use crate::{StartArgs, genesis::plan::Plan};
use clap::{ArgAction, ArgMatches, Args as _, Command, parser::ValueSource};
use serde::{Deserialize, Serialize};
use std::{fmt, path::Path, time::Duration};
use sundog_terminal::invocation::{meant, parse};

/// Flags with a value that may name a file.
const PATH_FLAGS: [&str; 10] = [
    "bpf-program",
    "upgradeable-program",
    "account",
    "account-dir",
    "snapshot",
    "airdrop",
    "mint",
    "config",
    "fork-cache",
    "agave",
];

/// Each occurrence of a flag, by its long name.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct FlagLine(Vec<Flag>);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Flag {
    name: String,
    values: Vec<String>,
}

/// It omits the values, because a URL may contain a key.
impl fmt::Debug for FlagLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|flag| &flag.name)).finish()
    }
}

fn command() -> Command {
    StartArgs::augment_args(Command::new("localnet").no_binary_name(true))
}

impl FlagLine {
    pub fn parse(words: &[String]) -> anyhow::Result<Self> {
        Ok(Self::of(&command(), &command().try_get_matches_from(words)?))
    }

    pub(crate) fn of(command: &Command, matches: &ArgMatches) -> Self {
        let mut flags = Vec::new();
        for arg in command.get_arguments() {
            let id = arg.get_id().as_str();
            let Some(name) = arg.get_long() else { continue };
            if matches.value_source(id) != Some(ValueSource::CommandLine) {
                continue;
            }
            for values in matches.get_raw_occurrences(id).into_iter().flatten() {
                let values = values.filter(|_| arg.get_action().takes_values());
                flags.push(Flag {
                    name: name.to_owned(),
                    values: values.map(|value| value.display().to_string()).collect(),
                });
            }
        }
        Self(flags)
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.iter().any(|flag| flag.name == name)
    }

    pub fn remove(&mut self, names: &[&str]) {
        self.0.retain(|flag| !names.contains(&flag.name.as_str()));
    }

    pub fn set(&mut self, name: &str, value: u64) {
        self.remove(&[name]);
        self.0.push(Flag { name: name.to_owned(), values: vec![value.to_string()] });
    }

    pub fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        for Flag { name, values } in &self.0 {
            if let [value] = values.as_slice() {
                words.push(format!("--{name}={value}"));
            } else {
                words.push(format!("--{name}"));
                words.extend_from_slice(values);
            }
        }
        words
    }

    /// Makes its paths mean the same in any working directory.
    pub fn resolve_paths(&mut self) -> std::io::Result<()> {
        for flag in self.0.iter_mut().filter(|flag| PATH_FLAGS.contains(&flag.name.as_str())) {
            for value in &mut flag.values {
                let path = meant(Path::new(value));
                if value.contains('/') || path.exists() || flag.name == "fork-cache" {
                    *value = std::path::absolute(path)?.display().to_string();
                }
            }
        }
        Ok(())
    }

    /// Adds the flags of `other`, and returns the names of those that conflict with this line and were left out.
    pub fn merge(&mut self, other: &Self) -> Vec<String> {
        let (command, own) = (command(), self.clone());
        let is_repeatable = |name: &str| {
            let arg = command.get_arguments().find(|arg| arg.get_long() == Some(name));
            name != "stakes" && arg.is_some_and(|arg| matches!(arg.get_action(), ArgAction::Append))
        };

        let mut left_out = Vec::new();
        for flag in other.0.iter().filter(|flag| !own.0.contains(flag)) {
            self.0.push(flag.clone());
            if own.has(&flag.name) && !is_repeatable(&flag.name) || self.plan().is_err() {
                self.0.pop();
                left_out.push(flag.name.clone());
            }
        }
        left_out
    }

    /// The slot time of a new localnet with these flags.
    pub fn slot_time(&self) -> anyhow::Result<Duration> {
        Ok(Duration::from_millis(self.plan()?.slot_ms))
    }

    pub fn slots_per_epoch(&self) -> anyhow::Result<u64> {
        Ok(self.plan()?.slots_per_epoch)
    }

    fn plan(&self) -> anyhow::Result<Plan> {
        Plan::of(&parse(self.words())?, None)
    }
}
