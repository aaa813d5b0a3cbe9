//! `sundog sim --chaos`.

use super::{SimArgs, page, search, summary::example_of};
use crate::heartbeat::Heartbeat;
use anyhow::{Context as _, bail, ensure};
use clap::{Args, ValueEnum};
use std::{fmt::Display, ops::Range, path::PathBuf};
use sundog_reports::queries::text::counted;
use sundog_scenario::Without;
use sundog_sim::{
    chaos::{self, ChaosConfig, ChaosOutcome},
    search::{Outcome, Trial},
    votes::{self, VotesConfig, VotesOutcome, checker::HaltCause},
};
use sundog_terminal::{say, say_json, tell};

/// Arguments of the scenario.
#[derive(Args)]
pub(crate) struct ChaosArgs {
    /// Search for rule violations under partitions, crashes, delays and Byzantine validators generated from the seed. If
    /// one is found, print its seed and exit with code 1.
    #[arg(long)]
    pub(super) chaos: bool,
    /// Range of seeds to run on all CPUs, as FROM..TO with TO excluded. Default: only --seed.
    #[arg(long, requires = "chaos", value_parser = range)]
    pub(super) seeds: Option<Range<u64>>,
    /// Run one part of --seeds, such as 2/8.
    #[arg(long, requires = "seeds", value_name = "I/N")]
    pub(super) shard: Option<sundog_runner::Shard>,
    /// Write the result to this directory, for `sundog merge`.
    #[arg(long, requires = "seeds", value_name = "DIR")]
    pub(super) report: Option<PathBuf>,
    /// Run full validators, with banks, shreds and disks, which is much slower. The seed picks 4 or 5 of them;
    /// --validators allows up to 16.
    #[arg(long, requires = "chaos", conflicts_with = "without")]
    pub(super) whole: bool,
    /// Use instant slots, as `sundog localnet --instant` does. Full validators also get a stream of transfers.
    #[arg(long, requires = "chaos")]
    instant: bool,
    /// Disable a consensus check, to confirm that the search finds the violations it prevents.
    #[arg(long, requires = "chaos", value_enum)]
    without: Option<Without>,
    /// The scenario file to write. With --seeds: the smallest scenario that fails in the same way, seed-N.toml by
    /// default. With one seed: its steps, unshrunk.
    #[arg(long, requires = "chaos", value_name = "FILE")]
    pub(super) out: Option<PathBuf>,
    /// Maximum number of runs to spend on shrinking. Default: 5000, or 300 with --whole.
    #[arg(long, requires = "seeds", value_name = "RUNS")]
    pub(super) shrink: Option<usize>,
    /// Continue after a violation, list every failing seed, and shrink the first. Failing variations are written
    /// unshrunk.
    #[arg(long, requires = "seeds")]
    pub(super) keep_going: bool,
    /// Save the search's progress to this file, and resume from it if it exists. The end of --seeds may be raised
    /// between runs.
    #[arg(long = "resume", requires = "seeds", value_name = "FILE")]
    pub(super) progress: Option<PathBuf>,
    /// List the consensus branches that the search did not reach, by their names in the code.
    #[arg(long, requires = "seeds", conflicts_with = "alpenglow", hide_short_help = true)]
    pub(super) coverage: bool,
}

impl ChaosArgs {
    /// The seeds of this shard.
    pub(super) fn own_seeds(&self) -> Option<Range<u64>> {
        let seeds = self.seeds.clone()?;
        Some(self.shard.map_or(seeds.clone(), |shard| shard.seed_range(&seeds)))
    }

    /// The flags that decide what a seed plays, each followed by a space. Saved searches and shard reports are matched
    /// by this text, so it must not change.
    pub(super) fn flags(&self, args: &SimArgs) -> String {
        let without = self.without.and_then(|check| check.to_possible_value());
        let flags = [
            args.alpenglow.then(|| "--alpenglow ".to_owned()),
            self.whole.then(|| "--whole ".to_owned()),
            self.instant.then(|| "--instant ".to_owned()),
            args.nodes.map(|nodes| format!("--nodes {nodes} ")),
            args.slots.map(|slots| format!("--slots {slots} ")),
            without.map(|check| format!("--without {} ", check.get_name())),
        ];
        flags.into_iter().flatten().collect()
    }
}

pub(super) fn range(text: &str) -> anyhow::Result<Range<u64>> {
    let (from, to) = text
        .split_once("..")
        .context("specify seeds as FROM..TO, for example 0..2000")?;
    let (from, to) = (from.parse()?, to.parse()?);
    ensure!(
        from < to,
        "{from}..{to} contains no seed; the second number must be larger than the first"
    );
    Ok(from..to)
}

/// Runs the seeds until a rule is broken.
///
/// # Errors
/// If a rule is broken; the program then ends with exit code 1 and names the seed.
pub(crate) fn run(args: &SimArgs) -> anyhow::Result<()> {
    // Whole nodes log a lot themselves.
    sundog_shell::log_to_stderr(if args.chaos.whole { "off" } else { "info" });
    let nodes = args.nodes.map(usize::from);
    let most = if args.chaos.whole { 16 } else { 200 };
    ensure!(
        nodes.is_none_or(|nodes| (3..=most).contains(&nodes)),
        "--validators must be between 3 and {most} with --chaos"
    );
    ensure!(
        args.slots.is_none_or(|slots| (50..=100_000).contains(&slots)),
        "--slots must be between 50 and 100,000 with --chaos"
    );
    ensure!(
        !args.alpenglow || args.chaos.whole || args.page.is_none(),
        "under Alpenglow only full validators have a dashboard; add --whole, or omit --save-dashboard"
    );
    for (flag, is_given) in [
        ("--loss", args.loss.is_some()),
        ("--slots-per-epoch", args.slots_per_epoch.is_some()),
    ] {
        if is_given {
            tell(format_args!(
                "{flag} has no effect with --chaos, which sets up its own cluster and network"
            ));
        }
    }
    if args.seed.is_some() && args.chaos.seeds.is_some() {
        tell("--seed has no effect with --seeds");
    }
    let draw = |seed| scenario_of(args, seed);
    let scenario = match args.chaos.own_seeds() {
        // Of whole nodes, a range of one seed is told as that seed.
        Some(seeds) if !args.chaos.whole || seeds.end - seeds.start > 1 || args.chaos.progress.is_some() => {
            return search::run(args, &seeds, draw);
        }
        seeds => draw(seeds.map_or(args.seed(), |seeds| seeds.start)),
    };
    args.chaos
        .out
        .iter()
        .try_for_each(|path| search::write(path, &scenario))?;
    let heartbeat = Heartbeat::start(format!("simulating: seed {}", scenario.sim.seed));
    let trial = Trial::of(scenario);
    let halted_over_a_third = trial.halted_over_a_third();
    let Trial {
        scenario,
        outcome,
        broken,
        halt,
        ..
    } = trial;
    let why = broken.map(|(broken, _)| broken.why);
    match &args.page {
        Some(path) if args.chaos.whole => page::write(path, &mut chaos::play(&scenario).2, why.clone(), &[])?,
        Some(path) => page::write_alone(path, &scenario)?,
        None => {}
    }
    drop(heartbeat);
    match &outcome {
        _ if args.json => say_json(&SeedJson::new(&outcome, halt, halted_over_a_third)),
        Outcome::Alone(outcome) => tell_alone(outcome, scenario.consensus.as_ref().and_then(|alone| alone.twin)),
        Outcome::Whole(outcome) => tell_whole(outcome, halt),
        Outcome::Panicked { .. } => {}
    }
    if halted_over_a_third && !args.json {
        say("over a third of the stake was Byzantine, which is more than Tower BFT tolerates");
    }
    verdict(scenario.sim.seed, why.as_ref())
}

/// What `--json` prints for one seed.
#[derive(serde::Serialize)]
struct SeedJson<'a> {
    #[serde(flatten)]
    outcome: &'a Outcome,
    halted: bool,
    halted_over_a_third: bool,
    /// Only for full validators: a consensus-only outcome has this key already.
    #[serde(skip_serializing_if = "Option::is_none")]
    standstill: Option<HaltCause>,
}

impl<'a> SeedJson<'a> {
    fn new(outcome: &'a Outcome, halt: Option<HaltCause>, halted_over_a_third: bool) -> Self {
        let standstill = halt.filter(|_| matches!(outcome, Outcome::Whole(_)));
        Self {
            outcome,
            halted: halt.is_some(),
            halted_over_a_third,
            standstill,
        }
    }
}

fn tell_ending(recovered_in: Option<u64>, allowed: Option<u64>, halt: Option<HaltCause>) {
    if let Some(why) = halt {
        say(format_args!("halted, as the protocol permits: {why}"));
        say(example_of(why));
    } else if let Some((slots, allowed)) = recovered_in.zip(allowed) {
        say(format_args!(
            "all honest nodes recovered in {} (limit: {allowed})",
            counted(slots, "slot")
        ));
    }
}

fn tell_whole(outcome: &ChaosOutcome, halt: Option<HaltCause>) {
    for (node, (stake, root)) in outcome.stakes.iter().zip(&outcome.roots).enumerate() {
        say(format_args!("node-{node}  stake {stake:>5}  root {root:>5}"));
    }
    let ChaosOutcome {
        slots,
        blocks,
        votes,
        crashes,
        cuts,
        ..
    } = outcome;
    let totals = [counted(slots, "slot"), counted(blocks, "block"), counted(votes, "vote")].join("  ");
    say(format_args!(
        "{totals}  {}  {}",
        counted(crashes, "crash"),
        counted(cuts, "network cut")
    ));
    say(format_args!(
        "Byzantine leader fault: {}",
        outcome.lie.unwrap_or("none")
    ));
    tell_ending(outcome.recovered_in, outcome.allowed, halt);
    say(format_args!("history {}", outcome.history));
}

/// `twin` is the Byzantine validator that runs a second instance, which is listed last.
fn tell_alone(outcome: &VotesOutcome, twin: Option<usize>) {
    for (node, root) in outcome.roots.iter().enumerate() {
        let original = twin.filter(|_| node >= outcome.stakes.len());
        let stake = outcome
            .stakes
            .get(node)
            .map_or_else(|| "-".to_owned(), ToString::to_string);
        let remark = original
            .map(|original| format!("  (second instance of node-{original})"))
            .unwrap_or_default();
        say(format_args!("node-{node}  stake {stake:>7}  root {root:>5}{remark}"));
    }
    let VotesOutcome {
        slots,
        blocks,
        votes,
        switches,
        crashes,
        duplicates,
        ..
    } = outcome;
    let totals = [counted(slots, "slot"), counted(blocks, "block"), counted(votes, "vote")].join("  ");
    let faults = [
        counted(switches, "switch"),
        counted(crashes, "crash"),
        counted(duplicates, "duplicate proof"),
    ];
    say(format_args!("{totals}  {}", faults.join("  ")));
    tell_ending(outcome.recovered_in, outcome.allowed, outcome.standstill);
    say(format_args!("history {:016x}", outcome.history));
}

/// The program's result: an error that names the seed if a rule was broken.
pub(super) fn verdict(seed: u64, violation: Option<&impl Display>) -> anyhow::Result<()> {
    violation.map_or(Ok(()), |violation| bail!("seed {seed}: {violation}"))
}

fn scenario_of(args: &SimArgs, seed: u64) -> sundog_scenario::Scenario {
    /// Alpenglow decides a slot within the slot, so short runs already meet every rule.
    const ALPENGLOW_SLOTS: u64 = 60;
    let nodes = args.nodes.map(usize::from);
    let mut scenario = if args.chaos.whole {
        let slots = args.slots.unwrap_or(ChaosConfig::default().slots);
        let draw = if args.alpenglow {
            chaos::alpenglow_scenario
        } else {
            chaos::scenario
        };
        draw(&ChaosConfig { seed, nodes, slots })
    } else if args.alpenglow {
        sundog_sim::votor::scenario(seed, nodes, args.slots.unwrap_or(ALPENGLOW_SLOTS))
    } else {
        let usual = VotesConfig::default();
        let slots = args.slots.unwrap_or(usual.slots);
        votes::scenario(&VotesConfig {
            seed,
            nodes,
            without: args.chaos.without,
            slots,
            ..usual
        })
    };
    if args.chaos.instant {
        chaos::make_instant(&mut scenario);
    }
    scenario
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_a_range_with_something_in_it() {
        assert_eq!(range("3..9").expect("a range"), 3..9);
        for wrong in ["", "3", "9..3", "3..3", "a..b", "3..=4"] {
            assert!(range(wrong).is_err(), "{wrong}");
        }
    }
}
