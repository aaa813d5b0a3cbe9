//! `sundog compare`: runs the tests once without faults, and replays each of their transactions with one change.

mod markdown;
mod text;
mod words;

use crate::{
    coverage::suite::SuiteArgs,
    report::without_controls,
    session::{BROKEN, exit_code_of},
};
use anyhow::anyhow;
use clap::{ArgGroup, Args};
use serde::Serialize;
use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{Arc, Mutex},
};
use sundog_console::Interrupt;
use sundog_debug::{
    compare::{Build, Comparer, report::Comparison},
    coverage::Collector,
};
use sundog_reports::queries::text::counted;
use sundog_storage::files;
use sundog_terminal::{invocation::meant, say, say_json, tell};
use sundog_types::{Pubkey, lock};
use words::Findings;

/// The exit code if a result changed, or compute units grew by too much.
const CHANGED: u8 = 1;
/// The largest account.
const PROGRAM_BYTES_MAX: u64 = 10 << 20;

/// Arguments of `sundog compare`.
#[derive(Args)]
#[command(group = ArgGroup::new("change").required(true).args(["upcoming", "program"]))]
#[command(after_help = "\
The tests run once on a fresh cluster, and the flags of `sundog localnet` apply to it. Each transaction
that calls a deployed program is replayed from the state that it saw, so a difference does not carry
over to later ones. The exit code is 1 if a result changed or --max-growth was exceeded, and 2 if the
comparison is incomplete, which includes failed tests.

Examples:
  sundog compare --upcoming -- anchor test
  sundog compare --program old/vault.so --max-growth 5 -- npm test")]
pub struct CompareArgs {
    /// Compare with the feature gates that mainnet had not activated at the date that `sundog features` shows.
    #[arg(long)]
    upcoming: bool,
    /// Compare with an earlier build of a program. Changes are shown from this build to the one that the tests run.
    #[arg(long, value_name = "OLD.so")]
    program: Option<PathBuf>,
    /// The program that the build belongs to. Default: the one that the file is named after, or the only one that runs.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "upcoming")]
    program_id: Option<Pubkey>,
    /// Fail if any instruction's compute units grow by more than this.
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    max_growth: Option<f64>,
    /// Print JSON, and the tests' output to standard error.
    #[arg(long)]
    json: bool,
    /// Print Markdown tables for a pull request, and the tests' output to standard error.
    #[arg(long, conflicts_with = "json")]
    markdown: bool,
    #[command(flatten)]
    suite: SuiteArgs,
}

#[derive(Serialize)]
struct Json<'a> {
    #[serde(flatten)]
    comparison: &'a Comparison,
    max_growth: Option<f64>,
    /// The instructions that grew by more.
    over_limit: Vec<&'a str>,
}

fn percent(text: &str) -> Result<f64, &'static str> {
    let number = text.strip_suffix('%').unwrap_or(text).parse::<f64>().ok();
    number
        .filter(|number| number.is_finite() && *number >= 0.0)
        .ok_or("pass a number of 0 or more")
}

/// Runs `sundog compare`.
pub fn compare(args: &CompareArgs) -> ExitCode {
    exit_code_of(|interrupt| {
        // Read the file first, so that a bad one does not cost a whole run.
        let build = match &args.program {
            Some(path) => Some(read_build(path, args.program_id)?),
            None => None,
        };
        let comparison = run_suite(args, build.as_ref(), interrupt)?;

        let findings = Findings {
            comparison: &comparison,
            other_build: args.program.as_deref(),
            limit: args.max_growth,
        };
        let over_limit = findings.over_limit();
        if args.json {
            say_json(&Json {
                comparison: &comparison,
                max_growth: args.max_growth,
                over_limit: over_limit.clone(),
            });
        } else if args.markdown {
            say(markdown::render(&findings));
        } else if comparison.transactions > 0 {
            say(format_args!("\n{}", text::render(&findings)));
        }

        let mut code = 0;
        if comparison.changed > 0 {
            tell(format_args!(
                "error: the result of {} changed",
                counted(comparison.changed, "transaction")
            ));
            code = CHANGED;
        }
        if let Some(limit) = args.max_growth
            && !over_limit.is_empty()
        {
            let names = without_controls(&over_limit.join(", "));
            tell(format_args!(
                "error: compute units grew by more than --max-growth {limit} in {names}"
            ));
            code = CHANGED;
        }
        for why in &comparison.incomplete {
            tell(format_args!(
                "error: the comparison is incomplete: {}",
                without_controls(why)
            ));
            code = BROKEN;
        }
        Ok(code)
    })
}

fn read_build(path: &Path, address: Option<Pubkey>) -> anyhow::Result<Build> {
    let elf = files::read_bytes(&meant(path), PROGRAM_BYTES_MAX)?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    Build::new(elf, &stem, address).map_err(|why| anyhow!("{} {why}", path.display()))
}

fn run_suite(args: &CompareArgs, build: Option<&Build>, interrupt: &Interrupt) -> anyhow::Result<Comparison> {
    let workspace = args.suite.workspace();
    let fresh = || Comparer::new(&workspace, build.cloned());
    let comparer = Arc::new(Mutex::new(fresh()));
    let (ending, collector) = args
        .suite
        .run(args.json || args.markdown, interrupt, &mut |trace_dir| {
            // A run that had to be repeated does not count.
            *lock(&comparer) = fresh();
            let comparer = Arc::clone(&comparer);
            Collector::new(None, trace_dir)
                .with_observer(Box::new(move |node, page| lock(&comparer).read_page(node, page)))
        })?;

    let mut comparison = lock(&comparer).finish();
    comparison.incomplete.extend_from_slice(collector.warnings());
    comparison
        .incomplete
        .extend(ending.failure.map(|why| format!("the tests failed ({why})")));
    Ok(comparison)
}
