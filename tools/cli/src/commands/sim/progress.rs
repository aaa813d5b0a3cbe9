//! `--resume FILE`: how far a search has come, so that one of many hours may be stopped and continued.

use super::SimArgs;
use anyhow::{Context as _, anyhow, ensure};
use serde::{Deserialize, Serialize};
use std::{ops::Range, path::Path};
use sundog_scenario::Scenario;
use sundog_sim::search::Search;
use sundog_storage::files;
use sundog_terminal::invocation::meant;

/// The most failing scenarios that are kept. Further ones are only counted.
const FAILURES_MAX: usize = 256;
/// The largest file that is read. It holds at most 512 scenarios, and the longest of them have 100,000 slots.
const FILE_BYTES_MAX: u64 = 1 << 30;

/// The state of a search between two rounds.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Progress {
    /// The flags that decide what is played. The last seed is not among them, so that a search can be extended.
    flags: String,
    /// The first seed that has not been played.
    pub(super) next: u64,
    pub(super) search: Search,
    /// What broke a rule, each with the seed that it stems from.
    pub(super) failures: Vec<(u64, Scenario)>,
    /// How many more did.
    more_failures: u64,
}

impl Progress {
    /// Where the search of these arguments stopped, or else its beginning.
    pub(super) fn open(args: &SimArgs, seeds: &Range<u64>) -> anyhow::Result<Self> {
        let flags = format!("{}--seeds {}..", args.chaos.flags(args), seeds.start);
        let new = Self {
            flags,
            next: seeds.start,
            ..Self::default()
        };
        let Some(path) = args.chaos.progress.as_deref().map(meant) else {
            return Ok(new);
        };
        let Some(bytes) = files::read_if_there(&path, FILE_BYTES_MAX)? else {
            // A file that cannot be written is reported before any time is spent.
            return new.save(&path).map(|()| new);
        };
        let file = path.display();
        let old = Self::decode(&bytes)
            .with_context(|| format!("{file} is not a search progress file; choose another file, or remove it"))?;
        ensure!(
            old.flags == new.flags,
            "{file} tracks the progress of `{}`, not `{}`; pass those flags, or choose another file",
            old.flags,
            new.flags
        );
        ensure!(
            old.next <= seeds.end,
            "{file} has already reached seed {}; --seeds must end there or later",
            old.next
        );
        Ok(old)
    }

    fn decode(bytes: &[u8]) -> anyhow::Result<Self> {
        let this: Self = serde_json::from_slice(bytes)?;
        for scenario in this
            .search
            .promising()
            .chain(this.failures.iter().map(|(_, scenario)| scenario))
        {
            scenario.check().map_err(|(key, why)| anyhow!("{key}: {why}"))?;
        }
        Ok(this)
    }

    /// Replaces the file in one step, so the search may be stopped at any time.
    pub(super) fn save(&self, path: &Path) -> anyhow::Result<()> {
        Ok(files::write_whole(&meant(path), &serde_json::to_vec(self)?)?)
    }

    /// Notes a scenario that broke a rule.
    pub(super) fn failed(&mut self, seed: u64, scenario: &Scenario) {
        if self.failures.len() < FAILURES_MAX {
            self.failures.push((seed, scenario.clone()));
        } else {
            self.more_failures = self.more_failures.saturating_add(1);
        }
    }

    /// In how many runs a rule was broken.
    pub(super) fn broken(&self) -> u64 {
        self.more_failures.saturating_add(self.failures.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_that_are_too_many_to_keep_are_still_counted() {
        let mut progress = Progress::default();
        (0..300).for_each(|seed| progress.failed(seed, &Scenario::default()));
        assert_eq!((progress.failures.len(), progress.broken()), (FAILURES_MAX, 300));
    }
}
