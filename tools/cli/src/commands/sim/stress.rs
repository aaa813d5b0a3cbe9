//! `sundog sim stress`.

use super::seeds::{SeedArgs, print_counts};
use anyhow::{bail, ensure};
use clap::Args;
use serde::Serialize;
use std::{collections::BTreeMap, ops::Range};
use sundog_faults::notation::listed;
use sundog_reports::queries::text::counted;
use sundog_sim::stress::{self, Disruption, Plan, StressOutcome};
use sundog_terminal::{say, say_json};

/// Arguments of `sundog sim stress`.
#[derive(Args)]
#[command(
    after_help = "Examples:\n  sundog sim stress --seed 7\n  sundog sim stress --alpenglow --seeds 0..200\n  \
    sundog sim stress --all-faults --seeds 0..300"
)]
pub(crate) struct StressArgs {
    #[command(flatten)]
    seeds: SeedArgs,
    /// Run Alpenglow instead of Tower BFT.
    #[arg(long)]
    alpenglow: bool,
    /// Use instant slots, as `sundog localnet --instant` does.
    #[arg(long)]
    instant: bool,
    /// Also draw Byzantine validators, loss, crashes, slow hashing, stake changes, and nodes that join or move. With
    /// --seeds, it reports which faults and rare paths they reached, and shrinks the first failure unless it keeps going.
    #[arg(long, conflicts_with = "instant")]
    all_faults: bool,
    /// Keep only these episodes of the seed's plan, such as 0,3. They count from 0, in the printed order.
    #[arg(long, value_name = "INDEXES", value_delimiter = ',', num_args = 0.., conflicts_with = "seeds")]
    episodes: Option<Vec<usize>>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

impl StressArgs {
    fn plan(&self, seed: u64) -> Plan {
        if self.all_faults {
            return stress::draw_all_faults(seed, self.alpenglow);
        }
        let mut plan = Plan::draw(seed);
        plan.alpenglow = self.alpenglow;
        plan.instant = self.instant;
        plan
    }

    /// The command that runs some seeds with these options.
    fn command(&self, seeds: &str) -> String {
        let flags = [
            (self.all_faults, " --all-faults"),
            (self.alpenglow, " --alpenglow"),
            (self.instant, " --instant"),
        ];
        let flags = String::from_iter(flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag));
        format!("sundog sim stress {seeds}{flags}")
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
    /// How many seeds had each kind of fault, and how many reached each rare path.
    faults: BTreeMap<&'static str, u64>,
    paths: BTreeMap<String, u64>,
    minority_excess_ms: u64,
    /// The episodes that the first failure needs.
    shrunk_episodes: Option<Vec<usize>>,
}

impl Totals {
    fn add(&mut self, plan: &Plan, outcome: StressOutcome) {
        let drawn = plan.disruption_names();
        for fault in Disruption::NAMES {
            *self.faults.entry(fault).or_default() += u64::from(drawn.contains(fault));
        }
        for (path, is_reached) in &outcome.paths {
            *self.paths.entry(path.clone()).or_default() += u64::from(*is_reached);
        }
        self.minority_excess_ms = self.minority_excess_ms.max(outcome.minority_excess_ms);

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
            failure
                .violations
                .iter()
                .for_each(|finding| say(format_args!("seed {} {finding}", failure.seed)));
        }
        let Self {
            slots,
            skipped,
            accepted,
            landed,
            ..
        } = self;
        let seeds = counted(self.seeds, "seed");
        let syncs = counted(u64::from(self.state_syncs), "state sync");
        say(format_args!(
            "{seeds}: {slots} slots, {skipped} skipped; {landed} of {accepted} transactions landed; {syncs}"
        ));
    }

    fn print_reach(&self) {
        print_counts("faults", self.faults.iter().map(|(fault, seeds)| (*fault, *seeds)));
        print_counts(
            "rare paths",
            self.paths.iter().map(|(path, seeds)| (path.as_str(), *seeds)),
        );
        let excess = self.minority_excess_ms;
        say(format_args!(
            "a minority delayed a confirmation by at most {excess} ms more than its death could"
        ));
    }
}

pub(crate) fn run(args: &StressArgs) -> anyhow::Result<()> {
    sundog_shell::log_to_stderr("off");
    args.seeds.run(
        |seeds| args.command(seeds),
        || run_one(args),
        |seeds| search(args, seeds),
    )
}

fn run_one(args: &StressArgs) -> anyhow::Result<()> {
    let mut plan = args.plan(args.seeds.seed);
    if let Some(indexes) = &args.episodes {
        let count = plan.episodes.len();
        if let Some(index) = indexes.iter().find(|index| **index >= count) {
            bail!(
                "seed {} has no episode {index}; it has {count}, which count from 0",
                args.seeds.seed
            );
        }
        plan = plan.with_episodes(indexes);
    }
    if !args.json {
        say(&plan);
    }

    let outcome = stress::run(&plan);
    if args.json {
        say_json(&serde_json::json!({"plan": plan, "outcome": outcome}));
    } else {
        let mut totals = Totals::default();
        totals.add(&plan, outcome.clone());
        totals.print();
        say(format_args!("history {}", outcome.history));
    }
    ensure!(
        outcome.violations.is_empty(),
        "seed {} broke a rule; set RUST_LOG=info to see the nodes' logs",
        args.seeds.seed
    );
    Ok(())
}

fn search(args: &StressArgs, seeds: &Range<u64>) -> anyhow::Result<()> {
    let mut totals = Totals::default();
    let add = |outcome: StressOutcome| {
        let has_failed = !outcome.violations.is_empty();
        totals.add(&args.plan(outcome.seed), outcome);
        has_failed
    };
    let mut sweep = args.seeds.sweep(seeds, |seed| stress::run(&args.plan(seed)), add)?;

    // Whoever keeps going wants the list of seeds, and can shrink each of them afterward.
    if args.all_faults
        && !args.seeds.keep_going
        && let Some(first) = totals.failures.first()
    {
        let plan = args.plan(first.seed);
        totals.shrunk_episodes = Some(stress::shrink(&plan, &first.violations[0], &|| sweep.goes_on()));
    }
    sweep.finish();

    if args.json {
        say_json(&totals);
    } else {
        totals.print();
        if args.all_faults {
            totals.print_reach();
        }
    }

    let repeat = totals.failures.first().map(|first| {
        let command = args.command(&format!("--seed {}", first.seed));
        match &totals.shrunk_episodes {
            Some(episodes) => format!("{command} --episodes {}", listed(episodes))
                .trim_end()
                .to_owned(),
            None => command,
        }
    });
    sweep.verdict(repeat)
}
