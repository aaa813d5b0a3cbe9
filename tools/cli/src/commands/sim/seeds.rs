//! What the searches over seeds share: their flags, their rounds on all CPUs, and their exit status.

use super::{chaos::range, monitor::Monitor, search::INTERRUPTED, shards};
use anyhow::bail;
use clap::Args;
use rayon::prelude::*;
use std::{ops::Range, path::PathBuf};
use sundog_reports::queries::text::counted;
use sundog_terminal::{say, tell};

/// A search reports its progress, and may stop, after this many seeds for each CPU.
const ROUND_SEEDS_PER_CPU: u64 = 8;

/// The seeds that a search runs.
#[derive(Args)]
pub(super) struct SeedArgs {
    /// Run this seed, and print its plan.
    #[arg(long, default_value_t = 1, conflicts_with = "seeds")]
    pub(super) seed: u64,
    /// Range of seeds to run on all CPUs, as FROM..TO with TO excluded.
    #[arg(long, value_parser = range)]
    seeds: Option<Range<u64>>,
    /// Run one part of --seeds, such as 2/8.
    #[arg(long, requires = "seeds", value_name = "I/N")]
    shard: Option<sundog_runner::Shard>,
    /// Write the result to this directory, for `sundog merge`.
    #[arg(long, requires = "seeds", value_name = "DIR")]
    report: Option<PathBuf>,
    /// Continue after a violation, and list every failing seed.
    #[arg(long, requires = "seeds")]
    pub(super) keep_going: bool,
}

impl SeedArgs {
    /// Calls `run_one` for `--seed`, or `search` with this shard's part of `--seeds`. `command` gives the command line
    /// that has the search's other options and these flags.
    pub(super) fn run(
        &self,
        command: impl Fn(&str) -> String,
        run_one: impl FnOnce() -> anyhow::Result<()>,
        search: impl FnOnce(&Range<u64>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let Some(all) = &self.seeds else { return run_one() };
        let own = self.shard.map_or(all.clone(), |shard| shard.seed_range(all));
        let command = command(&format!("--seeds {}..{}", all.start, all.end));
        shards::search(self.report.as_deref(), (command, self.shard), &own, || search(&own))
    }

    /// Plays the seeds on all CPUs, and passes their outcomes to `add` in order. That returns whether the seed failed.
    pub(super) fn sweep<T: Send>(
        &self,
        seeds: &Range<u64>,
        play: impl Fn(u64) -> T + Sync,
        mut add: impl FnMut(T) -> bool,
    ) -> anyhow::Result<Sweep> {
        let mut sweep = Sweep {
            monitor: Monitor::start(seeds, seeds.start)?,
            remaining: seeds.clone(),
            failures: 0,
        };
        let round_seeds = ROUND_SEEDS_PER_CPU * rayon::current_num_threads() as u64;

        while !sweep.remaining.is_empty() && (self.keep_going || sweep.failures == 0) {
            let first = sweep.remaining.start;
            let end = seeds.end.min(first.saturating_add(round_seeds));
            let play_unless_interrupted = |seed| {
                let outcome = sweep.goes_on().then(|| play(seed));
                sweep.monitor.advance();
                outcome
            };
            let round: Option<Vec<T>> = Vec::from_iter(first..end)
                .into_par_iter()
                .with_max_len(1)
                .map(play_unless_interrupted)
                .collect();
            let Some(round) = round else { break };

            for outcome in round {
                sweep.failures += u64::from(add(outcome));
            }
            sweep.remaining.start = end;
            sweep.monitor.end_round(end, sweep.failures);
        }
        Ok(sweep)
    }
}

/// A search whose seeds have run, or which stopped early.
pub(super) struct Sweep {
    monitor: Monitor,
    remaining: Range<u64>,
    failures: u64,
}

impl Sweep {
    /// Whether the user has not pressed Ctrl-C.
    pub(super) fn goes_on(&self) -> bool {
        !self.monitor.interrupt.is_asked()
    }

    /// Removes the progress bar. Call it before printing the results.
    pub(super) fn finish(&mut self) {
        self.monitor.finish();
    }

    /// Fails with the command that repeats the first failure, if there is one. An interrupted search exits with 130.
    pub(super) fn verdict(self, repeat: Option<String>) -> anyhow::Result<()> {
        if let Some(command) = repeat {
            let failed = counted(self.failures, "seed");
            bail!("{failed} broke a rule; repeat the first with `{command}`");
        }

        let Range { start, end } = self.remaining;
        if start < end {
            tell(format_args!(
                "stopped before seed {start}; to continue, pass --seeds {start}..{end}"
            ));
            std::process::exit(INTERRUPTED);
        }
        Ok(())
    }
}

/// Lists how often each name was reached, and then the names that never were.
pub(super) fn print_counts<'a>(title: &str, counts: impl Iterator<Item = (&'a str, u64)>) {
    let mut reached = Vec::new();
    let mut missed = Vec::new();
    for (name, count) in counts {
        if count > 0 {
            reached.push(format!("{name} {count}"));
        } else {
            missed.push(name);
        }
    }

    if !reached.is_empty() {
        say(format_args!("{title} reached: {}", reached.join(", ")));
    }
    if !missed.is_empty() {
        say(format_args!("{title} not reached: {}", missed.join(", ")));
    }
}
