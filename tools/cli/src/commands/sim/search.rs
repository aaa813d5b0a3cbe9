//! `sundog sim --chaos --seeds A..B`. Trials are taken in a fixed order, so the number of processors changes
//! nothing but the time.

use super::{SimArgs, monitor::Monitor, progress::Progress, summary::Summary};
use anyhow::{bail, ensure};
use rayon::prelude::*;
use std::{
    ops::Range,
    path::{Path, PathBuf},
};
use sundog_console::Interrupt;
use sundog_reports::queries::text::counted;
use sundog_scenario::{Broken, Scenario, shrink};
use sundog_sim::search::Trial;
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
/// The exit code that a shell reports after Ctrl-C. Code 1 means that a rule was broken.
pub(super) const INTERRUPTED: i32 = 130;

/// Plays the seeds until a rule is broken, or until a signal arrives.
pub(super) fn run(args: &SimArgs, seeds: &Range<u64>, draw: impl Fn(u64) -> Scenario) -> anyhow::Result<()> {
    let progress = Progress::open(args, seeds)?;
    let monitor = Monitor::start(seeds, progress.next)?;
    let mut run = Run {
        args,
        progress,
        monitor,
        first: None,
    };
    let played = run.play_all(seeds.end, draw);
    run.monitor.finish();
    played?;

    let Run {
        progress,
        monitor,
        first,
        ..
    } = run;
    let broken = progress.broken();
    let summary = Summary::new(
        &progress.search,
        broken,
        first.as_ref().map(|first| &first.trial.outcome),
    );
    if args.json {
        say_json(&summary);
    } else {
        say(summary.text(args.chaos.coverage));
    }

    first.map_or(Ok(()), |first| first.keep(args, &monitor.interrupt))?;
    if monitor.interrupt.is_asked() && (progress.next < seeds.end || broken > 0) {
        let resume = match args.chaos.progress {
            Some(_) => "run the same command".to_owned(),
            None => format!("pass --seeds {}..{}", progress.next, seeds.end),
        };
        tell(format_args!(
            "stopped before seed {}; to continue, {resume}",
            progress.next
        ));
        std::process::exit(INTERRUPTED);
    }
    ensure!(
        broken == 0,
        "{} broke a rule, too many to keep; search again with a new file",
        counted(broken, "run")
    );
    Ok(())
}

/// A search in progress.
struct Run<'a> {
    args: &'a SimArgs,
    progress: Progress,
    monitor: Monitor,
    first: Option<Failure>,
}

impl Run<'_> {
    fn play_all(&mut self, end: u64, draw: impl Fn(u64) -> Scenario) -> anyhow::Result<()> {
        // Earlier failures are played again, since they may have been fixed.
        let Some(trials) = self.play(self.progress.failures.clone()) else {
            return Ok(());
        };
        self.progress.failures.clear();
        for (seed, trial) in trials {
            self.note_failure(seed, trial);
        }
        let most = if self.args.chaos.whole {
            ROUND_SEEDS_WHOLE
        } else {
            ROUND_SEEDS.end
        };
        while self.progress.next < end && !self.has_found_enough() {
            self.monitor.end_round(self.progress.next, self.progress.broken());
            let size = (self.progress.search.sums.seeds / 4).clamp(ROUND_SEEDS.start, most) as usize;
            let mut round: Vec<_> = (self.progress.next..end)
                .take(size)
                .map(|seed| (seed, draw(seed)))
                .collect();
            let seeds = round.len();
            round.extend(std::iter::from_fn(|| self.progress.search.variation()).take(seeds / SEEDS_A_VARIATION));
            // An interrupted round is dropped whole, so that a resumed search finds what an uninterrupted one does.
            let Some(trials) = self.play(round) else { break };
            self.progress.next += seeds as u64;
            for (seed, mut trial) in trials {
                self.progress.search.take(seed, &mut trial);
                self.note_failure(seed, trial);
                if self.has_found_enough() {
                    return Ok(());
                }
            }
            if let Some(path) = &self.args.chaos.progress {
                self.progress.save(path)?;
            }
        }
        Ok(())
    }

    fn has_found_enough(&self) -> bool {
        self.first.is_some() && !self.args.chaos.keep_going
    }

    /// Plays scenarios on all CPUs. Each comes with the seed that it stems from. `None` if a signal arrives meanwhile.
    fn play(&self, round: Vec<(u64, Scenario)>) -> Option<Vec<(u64, Trial)>> {
        let Self {
            monitor,
            progress: Progress { next, .. },
            ..
        } = self;
        let play = |(seed, scenario): (u64, Scenario)| {
            if monitor.interrupt.is_asked() {
                return None;
            }
            let trial = Trial::of(scenario);
            if seed >= *next {
                monitor.advance();
            }
            Some((seed, trial))
        };
        round.into_par_iter().with_max_len(1).map(play).collect()
    }

    /// Reports and counts a trial if it broke a rule.
    fn note_failure(&mut self, seed: u64, trial: Trial) {
        let Some((rule, slot)) = trial.broken.clone() else {
            return;
        };
        let is_varied = trial.scenario.sim.seed != seed;
        let varied = if is_varied { "in a variation of it, " } else { "" };
        let line = format!("seed {seed}: {varied}{}", rule.why);
        self.monitor.tell(&line);
        if is_varied && self.args.chaos.keep_going {
            self.monitor.tell(keep_variation(self.args, seed, &trial.scenario));
        }
        self.progress.failed(seed, &trial.scenario);
        self.first.get_or_insert(Failure {
            seed,
            line,
            trial,
            rule,
            slot,
        });
    }
}

/// No seed plays a variation again, so it gets a file beside the shrunk one. Returns what to tell the user.
fn keep_variation(args: &SimArgs, seed: u64, scenario: &Scenario) -> String {
    let name = format!("seed-{seed}-{}.toml", scenario.sim.seed);
    let path = args
        .chaos
        .out
        .as_ref()
        .map_or_else(|| PathBuf::from(&name), |out| out.with_file_name(&name));
    match write(&path, scenario) {
        Ok(()) => format!(
            "`sundog scenario run {}` reproduces it",
            quoted(&path.to_string_lossy())
        ),
        Err(error) => format!("{error:#}; here is the scenario:\n{scenario}"),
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
    /// Shrinks it into a file, and fails. A signal ends the shrinking early.
    fn keep(self, args: &SimArgs, interrupt: &Interrupt) -> anyhow::Result<()> {
        let Self {
            seed,
            line,
            trial,
            rule,
            slot,
        } = self;
        let scenario = trial.scenario.clone();
        let size = |of: &Scenario, slot: u64| {
            [
                counted(of.nodes(), "node"),
                counted(of.steps.len(), "step"),
                counted(slot, "slot"),
            ]
            .join(", ")
        };
        tell(format_args!("shrinking {}", size(&scenario, slot)));
        let runs = args
            .chaos
            .shrink
            .unwrap_or(if scenario.consensus.is_some() { 5_000 } else { 300 });
        let breaks = |(place, smaller): &(usize, &Scenario)| {
            Trial::of((*smaller).clone())
                .reproduces(&trial)
                .map(|slot| (*place, slot))
        };
        let mut shrunk = shrink(scenario, slot, runs, |tries| {
            let tries: Vec<_> = tries.iter().enumerate().collect();
            let mut batches = tries
                .chunks(rayon::current_num_threads())
                .take_while(|_| !interrupt.is_asked());
            batches.find_map(|some| some.par_iter().find_map_first(breaks))
        });
        shrunk.title = format!("Seed {seed} breaks `{}`", rule.rule);
        let (rule, slot) = Trial::of(shrunk.clone()).broken.unwrap_or((rule, slot));
        shrunk.about = format!("In slot {slot}: {}.", rule.why);
        let path = args.chaos.out.clone().unwrap_or_else(|| free_name(seed));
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

/// The default file for a seed's scenario. An earlier one may have been edited since, so it is not replaced.
fn free_name(seed: u64) -> PathBuf {
    let numbered = (2_u64..).map(|number| format!("seed-{seed}-{number}.toml"));
    let mut names = [format!("seed-{seed}.toml")]
        .into_iter()
        .chain(numbered)
        .map(PathBuf::from);
    names
        .find(|name| !files::has_content(&meant(name)))
        .expect("a directory has finitely many files")
}

pub(super) fn write(path: &Path, scenario: &Scenario) -> anyhow::Result<()> {
    Ok(files::write_whole(&meant(path), scenario.to_string().as_bytes())?)
}
