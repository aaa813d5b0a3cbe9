//! `sundog sim --scenario chaos --seeds A..B`. Trials are taken in a fixed order, so the number of processors changes
//! nothing but the time.

use super::{SimArgs, progress::Progress};
use crate::sim::search::{Outcome, Search, Sums, Trial};
use anyhow::{bail, ensure};
use rayon::prelude::*;
use std::{
    collections::BTreeMap,
    ops::Range,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_scenario::{Broken, Scenario, shrink};
use sundog_storage::files;
use sundog_terminal::{
    invocation::{meant, quoted},
    say, say_json, tell,
};

/// Seeds in a round. The first rounds are short, so that a common failure is told soon.
const ROUND_SEEDS: Range<u64> = 16..512;
/// The most seeds in a round of whole nodes. A search that is stopped loses its last round.
const ROUND_SEEDS_WHOLE: u64 = 128;
/// At most one variation is played for so many seeds.
const SEEDS_A_VARIATION: usize = 8;
const PROGRESS_EVERY: Duration = Duration::from_secs(10);

/// The results of all seeds.
#[derive(serde::Serialize)]
struct Found<'a> {
    #[serde(flatten)]
    sums: Sums,
    halted: u64,
    halted_over_a_third: u64,
    slow: u64,
    branches: BTreeMap<String, bool>,
    paths: usize,
    /// Runs in which a rule was broken.
    broken: u64,
    first: Option<&'a Outcome>,
}

/// Plays the seeds until a rule is broken.
pub(super) fn run(args: &SimArgs, seeds: &Range<u64>, draw: impl Fn(u64) -> Scenario) -> anyhow::Result<()> {
    let (mut progress, mut told, mut first) = (Progress::open(args, seeds)?, Instant::now(), None);
    // What failed before is played again, since it may have been mended.
    for (seed, trial) in play(std::mem::take(&mut progress.failures)) {
        note_failure(args, &mut progress, &mut first, seed, trial);
    }
    let is_stopped = |first: &Option<Failure>| first.is_some() && !args.chaos.keep_going;
    let most = if args.chaos.whole { ROUND_SEEDS_WHOLE } else { ROUND_SEEDS.end };
    'rounds: while progress.next < seeds.end && !is_stopped(&first) {
        let size = (progress.search.sums.seeds / 4).clamp(ROUND_SEEDS.start, most) as usize;
        let mut round: Vec<_> = (progress.next..seeds.end).take(size).map(|seed| (seed, draw(seed))).collect();
        progress.next += round.len() as u64;
        round.extend(std::iter::from_fn(|| progress.search.variation()).take(round.len() / SEEDS_A_VARIATION));
        for (seed, mut trial) in play(round) {
            progress.search.take(seed, &mut trial);
            note_failure(args, &mut progress, &mut first, seed, trial);
            if is_stopped(&first) {
                break 'rounds;
            }
        }
        args.chaos.progress.iter().try_for_each(|path| progress.save(path))?;
        if told.elapsed() >= PROGRESS_EVERY {
            told = Instant::now();
            let Search { sums, coverage, .. } = &progress.search;
            tracing::info!(seeds = sums.seeds, paths = coverage.paths(), broken = progress.broken(), "searching");
        }
    }
    let Search { sums, coverage, .. } = &progress.search;
    let (sums, branches, paths, broken) = (*sums, coverage.branches(), coverage.paths(), progress.broken());
    let Search { halted, halted_over_a_third, slow, .. } = progress.search;
    let outcome = first.as_ref().map(|first| &first.trial.outcome);
    let found = Found { sums, halted, halted_over_a_third, slow, branches, paths, broken, first: outcome };
    if args.json {
        say_json(&found)
    } else {
        found.say(args.alpenglow)
    }
    first.map_or(Ok(()), |first| first.keep(args))?;
    ensure!(broken == 0, "{broken} runs broke a rule, too many to keep; search again with a new file");
    Ok(())
}

/// Plays scenarios on all processors. Each comes with the seed that it stems from.
fn play(round: Vec<(u64, Scenario)>) -> Vec<(u64, Trial)> {
    round.into_par_iter().with_max_len(1).map(|(seed, scenario)| (seed, Trial::of(scenario))).collect()
}

/// Reports and counts a trial if it broke a rule.
fn note_failure(args: &SimArgs, progress: &mut Progress, first: &mut Option<Failure>, seed: u64, trial: Trial) {
    let Some((rule, slot)) = trial.broken.clone() else { return };
    let is_varied = trial.scenario.sim.seed != seed;
    let varied = if is_varied { "in a variation of it, " } else { "" };
    let line = format!("seed {seed}: {varied}{}", rule.why);
    tracing::warn!("{line}");
    if is_varied && args.chaos.keep_going {
        keep_variation(args, seed, &trial.scenario);
    }
    progress.failed(seed, &trial.scenario);
    first.get_or_insert(Failure { seed, line, trial, rule, slot });
}

/// No seed plays a variation again, so it gets a file beside the shrunk one.
fn keep_variation(args: &SimArgs, seed: u64, scenario: &Scenario) {
    let name = format!("seed-{seed}-{}.toml", scenario.sim.seed);
    let path = args.chaos.out.as_ref().map_or_else(|| PathBuf::from(&name), |out| out.with_file_name(&name));
    match write(&path, scenario) {
        Ok(()) => tell(format_args!("`sundog scenario run {}` reproduces it", quoted(&path.to_string_lossy()))),
        Err(error) => tell(format_args!("{error:#}; here is the scenario:\n{scenario}")),
    }
}

impl Found<'_> {
    fn say(&self, is_alpenglow: bool) {
        let Sums { seeds, slots, votes, late, versions, variations } = self.sums;
        let Self { halted, slow, .. } = self;
        let versions = if versions > 0 { format!(" ({versions} on a duplicate block)") } else { String::new() };
        say(format_args!(
            "{seeds} seeds  {slots} slots  {votes} votes  {late} late: {slow} slow, {halted} halted{versions}"
        ));
        if *halted > 0 && !is_alpenglow {
            let over = self.halted_over_a_third;
            let within = halted.saturating_sub(over);
            say(format_args!("halts: {within} with at most a third of the stake Byzantine, {over} with more"));
        }
        // Branch coverage is recorded for Tower BFT only.
        if is_alpenglow {
            return say(format_args!("{variations} variations  {} broken", self.broken));
        }
        let missed: Vec<&str> =
            self.branches.iter().filter(|(_, is_reached)| !**is_reached).map(|(name, _)| &**name).collect();
        let (all, paths) = (self.branches.len(), self.paths);
        say(format_args!(
            "{} of {all} branches  {paths} paths  {variations} variations  {} broken",
            all - missed.len(),
            self.broken
        ));
        if !missed.is_empty() {
            say(format_args!("not reached: {}", missed.join(" ")));
        }
    }
}

struct Failure {
    seed: u64,
    line: String,
    trial: Trial,
    rule: Broken,
    slot: u64,
}

impl Failure {
    /// Shrinks it into a file, and fails.
    fn keep(self, args: &SimArgs) -> anyhow::Result<()> {
        let Self { seed, line, trial: Trial { scenario, .. }, rule, slot } = self;
        let size = |of: &Scenario, slot: u64| format!("{} nodes, {} steps, {slot} slots", of.nodes(), of.steps.len());
        tell(format_args!("shrinking {}", size(&scenario, slot)));
        let runs = args.chaos.shrink.unwrap_or(if scenario.consensus.is_some() { 5_000 } else { 300 });
        let breaks = |(place, smaller): &(usize, &Scenario)| {
            Trial::of((*smaller).clone())
                .broken
                .filter(|(broken, _)| broken.rule == rule.rule)
                .map(|(_, slot)| (*place, slot))
        };
        let mut shrunk = shrink(scenario, slot, runs, |tries| {
            let tries: Vec<_> = tries.iter().enumerate().collect();
            tries.chunks(rayon::current_num_threads()).find_map(|some| some.par_iter().find_map_first(breaks))
        });
        shrunk.title = format!("Seed {seed} breaks `{}`", rule.rule);
        let (rule, slot) = Trial::of(shrunk.clone()).broken.unwrap_or((rule, slot));
        shrunk.about = format!("In slot {slot}: {}.", rule.why);
        let path = args.chaos.out.clone().unwrap_or_else(|| PathBuf::from(format!("seed-{seed}.toml")));
        match write(&path, &shrunk) {
            Ok(()) => tell(format_args!(
                "shrunk to {}: `sundog scenario run {}` reproduces it",
                size(&shrunk, slot),
                quoted(&path.to_string_lossy())
            )),
            Err(error) => tell(format_args!("{error:#}; here is the scenario:\n{shrunk}")),
        }
        bail!(line)
    }
}

pub(super) fn write(path: &Path, scenario: &Scenario) -> anyhow::Result<()> {
    Ok(files::write_whole(&meant(path), scenario.to_string().as_bytes())?)
}
