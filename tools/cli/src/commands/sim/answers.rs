//! `sundog sim answers`.

use super::seeds::{SeedArgs, print_counts};
use anyhow::ensure;
use clap::Args;
use serde::Serialize;
use std::{collections::BTreeMap, ops::Range};
use sundog_answers::simulated::{self, Outcome, Plan};
use sundog_reports::queries::text::counted;
use sundog_terminal::{say, say_json};

/// Arguments of `sundog sim answers`.
#[derive(Args)]
#[command(
    after_help = "Odd seeds run Alpenglow.\n\nExamples:\n  sundog sim answers --seed 7\n  sundog sim answers --seeds 0..200"
)]
pub(crate) struct AnswersArgs {
    #[command(flatten)]
    seeds: SeedArgs,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The sums over the seeds that were run.
#[derive(Default, Serialize)]
struct Totals {
    seeds: u64,
    results: BTreeMap<&'static str, u64>,
    interruptions: BTreeMap<&'static str, u64>,
    failures: Vec<Outcome>,
}

impl Totals {
    /// Returns whether the seed failed.
    fn add(&mut self, outcome: Outcome) -> bool {
        self.seeds += 1;
        for (method, count) in &outcome.report.results {
            *self.results.entry(method).or_default() += count;
        }
        for (interruption, count) in &outcome.interruptions {
            *self.interruptions.entry(interruption).or_default() += count;
        }

        let has_failed = !outcome.report.violations.is_empty();
        if has_failed {
            self.failures.push(outcome);
        }
        has_failed
    }

    fn print(&self) {
        for failure in &self.failures {
            for finding in &failure.report.violations {
                say(format_args!("seed {} {finding}", failure.seed));
            }
        }

        let seeds = counted(self.seeds, "seed");
        let results = counted(self.results.values().sum::<u64>(), "result");
        say(format_args!("{seeds}: {results} checked"));
        for (title, counts) in [("methods", &self.results), ("interruptions", &self.interruptions)] {
            print_counts(title, counts.iter().map(|(name, count)| (*name, *count)));
        }
    }
}

pub(crate) fn run(args: &AnswersArgs) -> anyhow::Result<()> {
    sundog_shell::log_to_stderr("off");
    args.seeds.run(command, || run_one(args), |seeds| search(args, seeds))
}

fn command(seeds: &str) -> String {
    format!("sundog sim answers {seeds}")
}

fn run_one(args: &AnswersArgs) -> anyhow::Result<()> {
    let plan = Plan::draw(args.seeds.seed);
    if !args.json {
        say(&plan);
    }

    let outcome = simulated::run(&plan);
    let has_passed = outcome.report.violations.is_empty();
    if args.json {
        say_json(&outcome);
    } else {
        let mut totals = Totals::default();
        totals.add(outcome.clone());
        totals.print();
        say(format_args!("history {}", outcome.history));
    }
    ensure!(
        has_passed,
        "seed {} broke a rule; set RUST_LOG=info to see the nodes' logs",
        plan.seed
    );
    Ok(())
}

fn search(args: &AnswersArgs, seeds: &Range<u64>) -> anyhow::Result<()> {
    let mut totals = Totals::default();
    let play = |seed| simulated::run(&Plan::draw(seed));
    let mut sweep = args.seeds.sweep(seeds, play, |outcome| totals.add(outcome))?;
    sweep.finish();

    if args.json {
        say_json(&totals);
    } else {
        totals.print();
    }
    let first = totals.failures.first();
    sweep.verdict(first.map(|first| command(&format!("--seed {}", first.seed))))
}
