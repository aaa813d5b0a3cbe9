//! `sundog sim stress`.

use super::seeds::{SeedArgs, print_counts};
use anyhow::{anyhow, bail, ensure};
use clap::Args;
use serde::Serialize;
use std::{collections::BTreeMap, ops::Range, path::PathBuf};
use sundog_faults::notation::listed;
use sundog_marks::Mark;
use sundog_reports::queries::text::counted;
use sundog_sim::{
    search::MarkCounts,
    stress::{self, Disruption, Plan, StressOutcome},
};
use sundog_storage::files;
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
    /// Run the plan in this TOML file. --seed and --seeds then vary only the network's delays and the jobs' times.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["alpenglow", "instant", "all_faults"])]
    plan: Option<PathBuf>,
    /// Write the plan to this new file, for --plan.
    #[arg(long, value_name = "FILE", conflicts_with = "seeds")]
    out: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// Where the plan of each seed comes from.
enum Plans {
    Plain { alpenglow: bool, instant: bool },
    AllFaults { alpenglow: bool },
    File(Box<Plan>),
}

impl Plans {
    fn of(args: &StressArgs) -> anyhow::Result<Self> {
        let &StressArgs { alpenglow, instant, .. } = args;
        if let Some(path) = &args.plan {
            let plan = files::read_text(path)?.toml::<Plan>();
            let checked = plan.and_then(|plan| plan.check().map(|()| plan));
            let plan = checked.map_err(|why| anyhow!("{} is not a valid plan: {why}", path.display()))?;
            Ok(Self::File(Box::new(plan)))
        } else if args.all_faults {
            Ok(Self::AllFaults { alpenglow })
        } else {
            Ok(Self::Plain { alpenglow, instant })
        }
    }

    fn plan(&self, seed: u64) -> Plan {
        match *self {
            Self::Plain { alpenglow, instant } => Plan {
                alpenglow,
                instant,
                ..Plan::draw(seed)
            },
            Self::AllFaults { alpenglow } => stress::draw_all_faults(seed, alpenglow),
            Self::File(ref plan) => plan.with_network_seed(seed),
        }
    }

    /// The seed for which [`Self::plan`] gave this outcome's plan.
    const fn seed_of(&self, outcome: &StressOutcome) -> u64 {
        match self {
            Self::Plain { .. } | Self::AllFaults { .. } => outcome.seed,
            Self::File(_) => outcome.network_seed,
        }
    }
}

impl StressArgs {
    /// The command that runs some seeds with these options.
    fn command(&self, seeds: &str) -> String {
        let flags = [
            (self.all_faults, " --all-faults"),
            (self.alpenglow, " --alpenglow"),
            (self.instant, " --instant"),
        ];
        let flags = String::from_iter(flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag));
        match &self.plan {
            Some(path) => format!("sundog sim stress {seeds} --plan {}", path.display()),
            None => format!("sundog sim stress {seeds}{flags}"),
        }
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
    marks: MarkCounts,
    /// How many seeds reached every mark and path that their plan names.
    reached_case: u64,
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
        self.marks.add(outcome.marks);
        self.reached_case += u64::from(plan.is_reached_by(&outcome));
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

    fn print(&self, plans: &Plans) {
        for failure in &self.failures {
            for finding in &failure.violations {
                say(format_args!("seed {} {finding}", plans.seed_of(failure)));
            }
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

    fn print_marks(&self, marks: &[Mark]) {
        print_counts("marks", marks.iter().map(|mark| (mark.name(), self.marks.of(*mark))));
    }

    fn print_reach(&self) {
        print_counts("faults", self.faults.iter().map(|(fault, seeds)| (*fault, *seeds)));
        print_counts(
            "rare paths",
            self.paths.iter().map(|(path, seeds)| (path.as_str(), *seeds)),
        );
        self.print_marks(Mark::ALL);
        let excess = self.minority_excess_ms;
        say(format_args!(
            "a minority delayed a confirmation by at most {excess} ms more than its death could"
        ));
    }
}

pub(crate) fn run(args: &StressArgs) -> anyhow::Result<()> {
    sundog_shell::log_to_stderr("off");
    let plans = Plans::of(args)?;
    args.seeds.run(
        |seeds| args.command(seeds),
        || run_one(args, &plans),
        |seeds| search(args, &plans, seeds),
    )
}

fn run_one(args: &StressArgs, plans: &Plans) -> anyhow::Result<()> {
    let mut plan = plans.plan(args.seeds.seed);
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
    if let Some(path) = &args.out {
        ensure!(!path.exists(), "{} exists; choose another name", path.display());
        files::write_whole(path, toml::to_string(&plan)?.as_bytes())?;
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
        totals.print(plans);
        totals.print_marks(&Vec::from_iter(outcome.marks.iter()));
        say(format_args!("history {}", outcome.history));
    }
    ensure!(
        outcome.violations.is_empty(),
        "seed {} broke a rule; set RUST_LOG=info to see the nodes' logs",
        args.seeds.seed
    );
    Ok(())
}

fn search(args: &StressArgs, plans: &Plans, seeds: &Range<u64>) -> anyhow::Result<()> {
    let mut totals = Totals::default();
    let add = |outcome: StressOutcome| {
        let has_failed = !outcome.violations.is_empty();
        totals.add(&plans.plan(plans.seed_of(&outcome)), outcome);
        has_failed
    };
    let mut sweep = args.seeds.sweep(seeds, |seed| stress::run(&plans.plan(seed)), add)?;

    // Whoever keeps going wants the list of seeds, and can shrink each of them afterward.
    if args.all_faults
        && !args.seeds.keep_going
        && let Some(first) = totals.failures.first()
    {
        let plan = plans.plan(first.seed);
        totals.shrunk_episodes = Some(stress::shrink(&plan, &first.violations[0], &|| sweep.goes_on()));
    }
    sweep.finish();

    if args.json {
        say_json(&totals);
    } else {
        totals.print(plans);
        totals.print_marks(&plans.plan(seeds.start).marks);
        if args.all_faults {
            totals.print_reach();
        }
    }

    let repeat = totals.failures.first().map(|first| {
        let command = args.command(&format!("--seed {}", plans.seed_of(first)));
        match &totals.shrunk_episodes {
            Some(episodes) => format!("{command} --episodes {}", listed(episodes))
                .trim_end()
                .to_owned(),
            None => command,
        }
    });
    sweep.verdict(repeat)?;

    // A shard may get no seeds at all.
    ensure!(
        totals.reached_case > 0 || totals.seeds == 0,
        "no seed reached all of the plan's marks and paths; `--seed N --json` lists those of one seed"
    );
    Ok(())
}
