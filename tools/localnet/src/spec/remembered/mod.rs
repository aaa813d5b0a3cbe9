//! The start flags that are not part of the genesis. A resume keeps each of them, or names it as left out.

mod fork;
pub(super) mod run_settings;
#[cfg(test)]
mod tests;
mod unrecorded;

use crate::{
    StartArgs,
    flags::{Flag, line::profile_name, table::Resume},
    ports::RPC_PORT,
};
use fork::RememberedFork;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The flags that `plan.json` keeps for the next start. Users share that file, so it never holds a provider's key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Remembered {
    fork: Option<RememberedFork>,
    /// A built-in profile, or an absolute path.
    conditions: Option<String>,
    faults: bool,
    /// The flags that lasted for one run, with their values.
    last_run: BTreeMap<String, String>,
}

impl Remembered {
    /// Applies the command line to what an earlier start has `kept`.
    pub fn of(args: &StartArgs, kept: Option<&Self>) -> Self {
        let kept = kept.cloned().unwrap_or_default();
        let conditions = kept.conditions.filter(|_| args.keeps(Flag::Conditions));

        let mut last_run = BTreeMap::new();
        for flag in args.given.flags().filter(|flag| flag.row().resume == Resume::OneRun) {
            if flag != Flag::RpcPort || args.rpc_port != RPC_PORT {
                last_run.insert(flag.to_string(), args.given.values(flag).join(" "));
            }
        }

        Self {
            fork: RememberedFork::of(args, kept.fork),
            conditions: args.conditions.as_deref().map(profile_name).or(conditions),
            faults: args.faults || (kept.faults && args.keeps(Flag::Faults)),
            last_run,
        }
    }

    /// Whether it keeps this flag for the next start.
    pub(super) fn has(&self, flag: Flag) -> bool {
        match flag {
            Flag::Fork => self.fork.is_some(),
            Flag::ForkCache => self.fork.as_ref().is_some_and(|fork| fork.cache.is_some()),
            Flag::Conditions => self.conditions.is_some(),
            Flag::Faults => self.faults,
            _ => false,
        }
    }
}
