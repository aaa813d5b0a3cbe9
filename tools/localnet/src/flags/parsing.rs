//! Connects a [`FlagLine`] to clap: records the options as they are parsed, and parses them again to see what they mean.

use super::{Flag, FlagLine, StartArgs, line::Occurrence, no_op};
use crate::genesis::plan::Plan;
use clap::{ArgAction, ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};
use std::{collections::BTreeMap, time::Duration};
use sundog_terminal::invocation::parse;

/// As a field, it must come first in its struct, because clap consumes the values of each field that it parses.
impl Args for FlagLine {
    fn augment_args(command: Command) -> Command {
        command.args(no_op::arguments())
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for FlagLine {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut line = Self::default();
        for (flag, arg) in StartArgs::arguments() {
            let id = arg.get_id().as_str();
            // `sundog coverage` lacks an option that `sundog test` carries out itself.
            if matches.try_contains_id(id).is_err() || matches.value_source(id) != Some(ValueSource::CommandLine) {
                continue;
            }

            for values in matches.get_raw_occurrences(id).into_iter().flatten() {
                let values = values
                    .filter(|_| arg.get_action().takes_values())
                    .map(|value| value.display().to_string());
                line.0.push(Occurrence {
                    name: flag.row().name.to_owned(),
                    values: values.collect(),
                });
            }
        }
        Ok(line)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl FlagLine {
    pub fn parse(words: &[String]) -> anyhow::Result<Self> {
        Ok(parse::<StartArgs>(words)?.given)
    }

    /// Adds the flags of `other`, and returns the names of those that conflict with this line and were left out.
    pub fn merge(&mut self, other: &Self) -> Vec<String> {
        let own = self.clone();
        let arguments = BTreeMap::from_iter(StartArgs::arguments());
        let is_repeatable = |flag| flag != Flag::Stakes && matches!(arguments[&flag].get_action(), ArgAction::Append);

        let mut left_out = Vec::new();
        for occurrence in other.0.iter().filter(|occurrence| !own.0.contains(occurrence)) {
            let is_set_twice = own.has(&occurrence.name) && !occurrence.flag().is_some_and(is_repeatable);

            // Only parsing the whole line reveals a conflict between different flags.
            self.0.push(occurrence.clone());
            if is_set_twice || self.plan().is_err() {
                self.0.pop();
                left_out.push(occurrence.name.clone());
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
