//! `sundog sim execution`.

use super::seeds::{SeedArgs, print_counts};
use anyhow::ensure;
use clap::Args;
use serde::Serialize;
use std::ops::Range;
use sundog_reports::queries::text::counted;
use sundog_sim::execution::{self, Corners, Difference, ExecutionOutcome, Plan};
use sundog_terminal::{say, say_json};

/// Arguments of `sundog sim execution`.
#[derive(Args)]
#[command(after_help = "Examples:\n  sundog sim execution --seed 7\n  sundog sim execution --seeds 0..200")]
pub(crate) struct ExecutionArgs {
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
    blocks: usize,
    transactions: usize,
    corners: Corners,
    failures: Vec<ExecutionOutcome>,
    shrunk: Option<Shrunk>,
}

/// What the first failure needs.
#[derive(Serialize)]
struct Shrunk {
    transactions: Vec<String>,
    difference: Difference,
}

impl Totals {
    /// Returns whether the seed failed.
    fn add(&mut self, outcome: ExecutionOutcome) -> bool {
        self.seeds += 1;
        self.blocks += outcome.blocks;
        self.transactions += outcome.transactions;
        self.corners.add(&outcome.corners);

        let has_failed = outcome.difference.is_some();
        if has_failed {
            self.failures.push(outcome);
        }
        has_failed
    }

    fn shrink_first(&mut self, goes_on: &dyn Fn() -> bool) {
        // A seed without blocks panicked while its plan was drawn.
        let Some(first) = self.failures.first().filter(|first| first.blocks > 0) else {
            return;
        };
        self.shrunk = first.difference.clone().map(|difference| {
            let (plan, difference) = execution::shrink(Plan::draw(first.seed), difference, goes_on);
            Shrunk {
                transactions: plan.lines(),
                difference,
            }
        });
    }

    fn print(&self, is_json: bool) {
        if is_json {
            return say_json(self);
        }
        let seeds = counted(self.seeds, "seed");
        say(format_args!(
            "{seeds}: {} blocks, {} transactions",
            self.blocks, self.transactions
        ));
        print_counts("corners", self.corners.counts());

        for failure in &self.failures {
            if let Some(difference) = &failure.difference {
                say(format_args!("seed {}: {difference}", failure.seed));
            }
        }
        if let Some(Shrunk {
            transactions,
            difference,
        }) = &self.shrunk
        {
            say(format_args!(
                "shrunk to {}:",
                counted(transactions.len() as u64, "transaction")
            ));
            transactions.iter().for_each(|line| say(format_args!("  {line}")));
            say(format_args!("  {difference}"));
        }
    }
}

fn command(seeds: &str) -> String {
    format!("sundog sim execution {seeds}")
}

pub(crate) fn run(args: &ExecutionArgs) -> anyhow::Result<()> {
    sundog_shell::log_to_stderr("off");
    args.seeds.run(command, || run_one(args), |seeds| search(args, seeds))
}

fn run_one(args: &ExecutionArgs) -> anyhow::Result<()> {
    let seed = args.seeds.seed;
    if !args.json {
        say(Plan::draw(seed));
    }

    let mut totals = Totals::default();
    let has_failed = totals.add(execution::run(seed));
    totals.shrink_first(&|| true);
    totals.print(args.json);
    ensure!(
        !has_failed,
        "seed {seed} has a block whose result depends on how it is executed"
    );
    Ok(())
}

fn search(args: &ExecutionArgs, seeds: &Range<u64>) -> anyhow::Result<()> {
    let mut totals = Totals::default();
    let mut sweep = args.seeds.sweep(seeds, execution::run, |outcome| totals.add(outcome))?;
    // Whoever keeps going wants the list of seeds, and can shrink each of them afterward.
    if !args.seeds.keep_going {
        totals.shrink_first(&|| sweep.goes_on());
    }
    sweep.finish();

    totals.print(args.json);
    let first = totals.failures.first();
    sweep.verdict(first.map(|first| command(&format!("--seed {}", first.seed))))
}
