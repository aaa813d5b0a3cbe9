//! The start flags that are not part of the genesis. A resume keeps each of them, unless its row in the table says why not.

mod fork;
pub(super) mod resume;
#[cfg(test)]
mod tests;
mod unrecorded;

use crate::{
    FlagLine, StartArgs,
    flags::{Flag, Persona, line::absolute, table::Resume},
    ports::RPC_PORT,
};
use fork::RememberedFork;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, path::PathBuf};

/// The flags that `plan.json` keeps for the next start. Users share that file, so it never holds a provider's key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored")]
pub struct Remembered {
    fork: Option<RememberedFork>,
    /// The other kept flags, with absolute paths.
    flags: FlagLine,
    /// The workspace of `--watch`.
    workspace: Option<PathBuf>,
    /// The program that the localnet last stood in for.
    persona: Option<Persona>,
    /// The flags that lasted for one run, with their values.
    last_run: BTreeMap<String, String>,
}

/// What any release has stored. Up to 340f70ca, two flags had fields of their own, and more of them lasted for one run.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Stored {
    fork: Option<RememberedFork>,
    flags: FlagLine,
    workspace: Option<PathBuf>,
    persona: Option<Persona>,
    last_run: BTreeMap<String, String>,
    conditions: Option<String>,
    faults: bool,
}

impl From<Stored> for Remembered {
    fn from(mut stored: Stored) -> Self {
        if let Some(profile) = stored.conditions {
            stored.flags.push(Flag::Conditions, vec![profile]);
        }
        if stored.faults {
            stored.flags.push(Flag::Faults, Vec::new());
        }
        stored.last_run.retain(|name, value| {
            let Some(flag) = Flag::named(name).filter(|flag| flag.row().resume == Resume::Kept) else {
                return true;
            };
            // The values of a list were joined with spaces.
            let value = match flag {
                Flag::ShredReceiverAddress => value.replace(' ', ","),
                _ => value.clone(),
            };
            stored
                .flags
                .push(flag, Vec::from_iter((!value.is_empty()).then_some(value)));
            false
        });

        Self {
            fork: stored.fork,
            flags: stored.flags,
            workspace: stored.workspace,
            persona: stored.persona,
            last_run: stored.last_run,
        }
    }
}

impl Remembered {
    /// What to keep of a start whose flags [`resume::complete`] has completed. `before` is what an earlier one has kept.
    pub fn of(args: &StartArgs, before: Option<&Self>) -> Self {
        let mut last_run = BTreeMap::new();
        for flag in args.given.flags() {
            if matches!(flag.row().resume, Resume::OneRun(_)) && (flag != Flag::RpcPort || args.rpc_port != RPC_PORT) {
                last_run.insert(flag.to_string(), args.given.values(flag).join(" "));
            }
        }

        let mut flags = args.given.clone();
        flags.retain(|flag| is_kept_as_typed(flag, &args.given));
        flags.resolve_paths();

        let persona = Some(args.persona).filter(|persona| *persona != Persona::Sundog);
        Self {
            fork: RememberedFork::of(args),
            flags,
            workspace: args.watch.is_some().then(|| absolute(&args.workspace()).into()),
            persona: persona.or_else(|| before?.persona),
            last_run,
        }
    }

    /// Whether it keeps this flag for the next start.
    pub(super) fn has(&self, flag: Flag) -> bool {
        match flag {
            Flag::Fork => self.fork.is_some(),
            Flag::ForkCache => self.fork.as_ref().is_some_and(|fork| fork.cache.is_some()),
            _ => self.flags.sets(flag),
        }
    }
}

/// Whether a flag of this line is stored with its values. A fork's URL may hold a key, so it has its own record.
fn is_kept_as_typed(flag: Flag, line: &FlagLine) -> bool {
    (flag.row().resume == Resume::Kept && !matches!(flag, Flag::Fork | Flag::ForkCache)) || line.watches(flag)
}
