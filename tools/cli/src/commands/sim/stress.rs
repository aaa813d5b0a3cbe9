//! `sundog sim stress`.

use super::{chaos::range, monitor::Monitor, search::INTERRUPTED};
use anyhow::{bail, ensure};
use clap::Args;
use rayon::prelude::*;
use serde::Serialize;
use std::ops::Range;
use sundog_sim::stress::{self, Plan, StressOutcome};
use sundog_terminal::{say, say_json, tell, text::counted};

/// A search reports its progress, and may stop, after this many seeds for each CPU.
const ROUND_SEEDS_PER_CPU: u64 = 8;

/// Arguments of `sundog sim stress`.
#[derive(Args)]
#[command(after_help = "Examples:\n  sundog sim stress --seed 7\n  sundog sim stress --alpenglow --seeds 0..200")]
pub struct StressArgs {
    /// Run this seed, and print its plan.
    #[arg(long, default_value_t = 1, conflicts_with = "seeds")]
    seed: u64,
    /// Range of seeds to run on all CPUs, as FROM..TO with TO excluded.
    #[arg(long, value_parser = range)]
    seeds: Option<Range<u64>>,
    /// Continue after a violation, and list every failing seed.
    #[arg(long, requires = "seeds")]
    keep_going: bool,
    /// Run Alpenglow instead of Tower BFT.
    #[arg(long)]
    alpenglow: bool,
    /// Use instant slots, as `sundog localnet --instant` does.
    #[arg(long)]
    instant: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

impl StressArgs {
    fn plan(&self, seed: u64) -> Plan {
        let mut plan = Plan::draw(seed);
        plan.alpenglow = self.alpenglow;
        plan.instant = self.instant;
        plan
    }
}

/// The sums over the seeds that were run.
#[derive(Default, Serialize)]
struct Totals {
    seeds: u64,
    slots: u64,
    skipped: u64,
    accepted: usize,
    landed: usize,
    state_syncs: u32,
    failures: Vec<StressOutcome>,
}

impl Totals {
    fn add(&mut self, outcome: StressOutcome) {
        self.seeds += 1;
        self.slots += outcome.slots;
        self.skipped += outcome.skipped;
        self.accepted += outcome.accepted;
        self.landed += outcome.landed;
        self.state_syncs += outcome.state_syncs;
        if !outcome.violations.is_empty() {
            self.failures.push(outcome);
        }
    }

    fn print(&self) {
        for failure in &self.failures {
            failure.violations.iter().for_each(|finding| say(format_args!("seed {} {finding}", failure.seed)));
        }
        let Self { slots, skipped, accepted, landed, .. } = self;
        let seeds = counted(self.seeds, "seed");
        let syncs = counted(u64::from(self.state_syncs), "state sync");
        say(format_args!(
            "{seeds}: {slots} slots, {skipped} skipped; {landed} of {accepted} transactions landed; {syncs}"
        ));
    }
}

pub fn run(args: &StressArgs) -> anyhow::Result<()> {
    sundog_shell::log_to_stderr("off");
    match &args.seeds {
        Some(seeds) => search(args, seeds),
        None => run_one(args),
    }
}

fn run_one(args: &StressArgs) -> anyhow::Result<()> {
    let plan = args.plan(args.seed);
    if !args.json {
        say(&plan);
    }

    let outcome = stress::run(&plan);
    if args.json {
        say_json(&serde_json::json!({"plan": plan, "outcome": outcome}));
    } else {
        let mut totals = Totals::default();
        totals.add(outcome.clone());
        totals.print();
        say(format_args!("history {}", outcome.history));
    }
    ensure!(outcome.violations.is_empty(), "seed {} broke a rule; set RUST_LOG=info to see the nodes' logs", args.seed);
    Ok(())
}

fn search(args: &StressArgs, seeds: &Range<u64>) -> anyhow::Result<()> {
    let mut monitor = Monitor::start(seeds, seeds.start)?;
    let mut totals = Totals::default();
    let mut next = seeds.start;
    while next < seeds.end && (args.keep_going || totals.failures.is_empty()) {
        let end = seeds.end.min(next.saturating_add(ROUND_SEEDS_PER_CPU * rayon::current_num_threads() as u64));
        let play = |seed| {
            let outcome = (!monitor.interrupt.is_asked()).then(|| stress::run(&args.plan(seed)));
            monitor.advance();
            outcome
        };
        let round: Option<Vec<_>> = Vec::from_iter(next..end).into_par_iter().with_max_len(1).map(play).collect();
        let Some(round) = round else { break };

        round.into_iter().for_each(|outcome| totals.add(outcome));
        next = end;
        monitor.end_round(next, totals.failures.len() as u64);
    }
    monitor.finish();

    if args.json {
        say_json(&totals)
    } else {
        totals.print()
    }
    if let Some(first) = totals.failures.first() {
        let alpenglow = if args.alpenglow { " --alpenglow" } else { "" };
        let instant = if args.instant { " --instant" } else { "" };
        let failed = counted(totals.failures.len() as u64, "seed");
        bail!(
            "{failed} broke a rule; repeat the first with `sundog sim stress --seed {}{alpenglow}{instant}`",
            first.seed
        );
    }
    if next < seeds.end {
        tell(format_args!("stopped before seed {next}; to continue, pass --seeds {next}..{}", seeds.end));
        std::process::exit(INTERRUPTED);
    }
    Ok(())
}
