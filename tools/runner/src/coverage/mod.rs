//! `sundog coverage`: runs the tests once without faults, and reports the program lines that they ran.

mod page;
mod text;

use crate::{
    app::{self, Ending, Launch},
    args::LocalnetFlags,
    clusters::{Clusters, Lifetime, Speed, lock},
    report::without_controls,
    scratch::Scratch,
    session::{BROKEN, exit_code_of},
    trial::BLOCKHASH_TIME,
};
use clap::Args;
use std::{
    io::{self, Write},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};
use sundog_debug::{
    BUILD_COMMAND, Workspace,
    coverage::{Collector, Coverage},
};
use sundog_gateway::plan::Plan;
use sundog_localnet::{Interrupt, collecting, debugging};
use sundog_storage::files;
use sundog_terminal::{invocation::meant, say, say_json, tell};

const FAILED: u8 = 1;
const LCOV_FILE: &str = "lcov.info";
const PAGE_FILE: &str = "index.html";
const TIMEOUT_SECONDS_MAX: u64 = 1_000_000;

/// Arguments of `sundog coverage`.
#[derive(Args)]
#[command(after_help = "\
Build the programs with CARGO_PROFILE_RELEASE_DEBUG=2 first. The tests get a fresh cluster, as with
`sundog test`, and the flags of `sundog localnet` apply to it. The exit code is the command's if that
failed, 1 below --fail-under, and 2 if nothing could be measured.

Examples:
  sundog coverage -- npm test
  sundog coverage --fail-under 80 -- anchor test --skip-build")]
pub struct CoverageArgs {
    #[command(flatten)]
    localnet: LocalnetFlags,
    /// Fail if less than this share of the lines ran.
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    fail_under: Option<f64>,
    /// Write lcov.info and index.html to this directory. Default: the workspace's target/coverage.
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
    /// Print the summary as JSON, and the tests' output to standard error.
    #[arg(long)]
    json: bool,
    /// The time limit of the tests. Default: none.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=TIMEOUT_SECONDS_MAX))]
    timeout: Option<u64>,
    /// A fixed RPC port. Default: a free one, and also 8899 if that is free.
    #[arg(long, value_name = "PORT")]
    rpc_port: Option<u16>,
    /// The command that runs the tests.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
}

fn percent(text: &str) -> Result<f64, &'static str> {
    let number = text.strip_suffix('%').unwrap_or(text).parse().ok();
    number.filter(|number| (0.0..=100.0).contains(number)).ok_or("pass a number from 0 to 100")
}

/// Runs `sundog coverage`.
pub fn coverage(args: &CoverageArgs) -> ExitCode {
    exit_code_of(|interrupt| {
        let workspace = debugging::builds();
        let directory = args.report.as_deref().map_or_else(|| workspace.target().join("coverage"), meant);
        // A bad path must not cost a whole run.
        files::make_directory(&directory)?;

        let (ending, coverage) = measure(args, &workspace, interrupt)?;
        let written = write_files(&directory, &coverage);

        if args.json {
            say_json(&text::json(&coverage, &ending));
        } else if !coverage.files.is_empty() {
            say(format_args!("\n{}", text::table(&coverage)));
        }
        for warning in &coverage.warnings {
            tell(format_args!("warning: {}", without_controls(warning)));
        }
        written?;
        Ok(verdict(args, &directory, &ending, &coverage))
    })
}

fn measure(args: &CoverageArgs, workspace: &Workspace, interrupt: &Interrupt) -> anyhow::Result<(Ending, Coverage)> {
    let trace_dir = collecting::trace_dir()?;
    let scratch = Scratch::new()?;
    let mut clusters = Clusters::new(&args.localnet, args.rpc_port, interrupt, scratch.path())?;
    let collector = clusters.collect_quietly();

    let limit = Duration::from_secs(args.timeout.unwrap_or(TIMEOUT_SECONDS_MAX));
    let output: &mut dyn Write = if args.json { &mut io::stderr() } else { &mut io::stdout() };
    let lifetime = Lifetime { blocks: 0, time: BLOCKHASH_TIME };
    let hosted = clusters.host(&Plan::CALM, lifetime, Speed::RealTime, &mut |environment, is_void| {
        // A run that had to be repeated does not count.
        *lock(&collector) = Collector::new(Some(workspace.clone()), trace_dir.clone());
        let launch = Launch { words: &args.command, environment, limit };
        app::run_with_echo(&launch, interrupt, &mut || is_void(), Some(&mut *output))
    })?;

    let coverage = std::mem::take(&mut *lock(&collector)).finish();
    Ok((hosted.ending, coverage))
}

/// Even an empty result is written, so that CI never uploads that of an earlier run.
fn write_files(directory: &Path, coverage: &Coverage) -> anyhow::Result<()> {
    files::make_directory(directory)?;
    files::write_whole(&directory.join(LCOV_FILE), coverage.lcov().as_bytes())?;
    Ok(files::write_whole(&directory.join(PAGE_FILE), page::render(coverage).as_bytes())?)
}

/// Says what is wrong, and returns the exit code.
fn verdict(args: &CoverageArgs, directory: &Path, ending: &Ending, coverage: &Coverage) -> u8 {
    let share = coverage.share();
    let mut code = 0;
    if share.lines == 0 {
        tell(format_args!("error: no program in this workspace has source lines; build with `{BUILD_COMMAND}`"));
        code = BROKEN;
    } else if share.covered == 0 {
        tell(
            "error: no transaction ran the workspace's current build; load it with --bpf-program or Anchor.toml, and \
             make the tests use SOLANA_RPC_URL",
        );
        code = BROKEN;
    } else {
        tell(format_args!("wrote {} and {LCOV_FILE}", directory.join(PAGE_FILE).display()));
        if let Some(minimum) = args.fail_under.filter(|minimum| share.percent() < *minimum) {
            tell(format_args!("error: {share} of the lines ran, which is below --fail-under {minimum}"));
            code = FAILED;
        }
    }

    if let Some(why) = &ending.failure {
        tell(format_args!("error: the tests failed ({why})"));
        code = ending.code.unwrap_or(FAILED);
    }
    code
}
