//! `sundog coverage`: runs the tests once without faults, and reports the program lines and branches that they ran.

mod page;
pub(crate) mod suite;
#[cfg(test)]
mod tests;
mod text;
mod verdict;

use crate::{app::Ending, report::without_controls, session::exit_code_of};
use clap::Args;
use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};
use suite::{Executions, SuiteArgs};
use sundog_console::Interrupt;
use sundog_debug::{
    Workspace,
    coverage::{Collector, Coverage, Survey},
};
use sundog_storage::files::{self, ChosenFile};
use sundog_terminal::{invocation::meant, say, say_json, tell};
use verdict::{FAILED, Thresholds};

const LCOV_FILE: &str = "lcov.info";
const PAGE_FILE: &str = "index.html";
/// Tells our page from another `index.html`.
const PAGE_TITLE: &str = "<title>Program coverage · Sundog</title>";

/// Arguments of `sundog coverage`.
#[derive(Args)]
#[command(after_help = "\
Build the programs with CARGO_PROFILE_RELEASE_DEBUG=2 first. The tests get a fresh cluster, as with
`sundog test`, and the flags of `sundog localnet` apply to it. The exit code is the command's if that
failed, 1 below a threshold, and 2 if nothing could be measured or a threshold cannot be checked.

Examples:
  sundog coverage -- npm test
  sundog coverage --fail-under 80 --fail-under-branches 60 -- anchor test --skip-build")]
pub struct CoverageArgs {
    #[command(flatten)]
    thresholds: Thresholds,
    /// Write lcov.info and index.html to this directory. Default: the workspace's target/coverage.
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
    /// Also count the calls that the tests run in LiteSVM, from the register traces that it writes.
    #[arg(long)]
    traces: bool,
    /// Print the summary as JSON, and the tests' output to standard error.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    suite: SuiteArgs,
}

/// Runs `sundog coverage`.
pub fn coverage(args: &CoverageArgs) -> ExitCode {
    exit_code_of(|interrupt| {
        let workspace = args.suite.workspace();
        let directory = args
            .report
            .as_deref()
            .map_or_else(|| workspace.target().join("coverage"), meant);
        // Check the paths first, so that a bad one does not cost a whole run.
        files::make_directory(&directory)?;
        report_files(&directory).iter().try_for_each(ChosenFile::check)?;

        let (ending, coverage) = measure(args, &workspace, interrupt)?;
        let written = write_files(&directory, &coverage);

        if args.json {
            say_json(&text::json(&coverage, &ending));
        } else if !coverage.files.is_empty() {
            say(format_args!("\n{}", text::summary(&coverage)));
        }
        for warning in &coverage.warnings {
            tell(format_args!("warning: {}", without_controls(warning)));
        }
        written?;

        let objections = match verdict::missing_result(&coverage, &workspace.build_command()) {
            Some(objection) => vec![objection],
            None => {
                tell(format_args!(
                    "wrote {} and {LCOV_FILE}",
                    directory.join(PAGE_FILE).display()
                ));
                args.thresholds.objections(&coverage)
            }
        };
        let mut code = 0;
        for (objection_code, why) in objections {
            tell(format_args!("error: {why}"));
            code = objection_code.max(code);
        }
        if let Some(why) = &ending.failure {
            tell(format_args!("error: the tests failed ({why})"));
            code = ending.code.unwrap_or(FAILED);
        }
        Ok(code)
    })
}

fn measure(args: &CoverageArgs, workspace: &Workspace, interrupt: &Interrupt) -> anyhow::Result<(Ending, Coverage)> {
    // Warn about unmeasurable programs before a long suite runs. They are not an error yet, since the tests may build
    // them again.
    let survey = Survey::of(workspace);
    for (name, why) in &survey.unmeasurable {
        tell(without_controls(&format!(
            "warning: unless the tests build {name} again, it cannot be measured: {why}"
        )));
    }

    let executions = if args.traces {
        Executions::ClustersAndTraces
    } else {
        Executions::Clusters
    };
    let mut prepare = |trace_dir| Collector::new(Some(workspace.clone()), trace_dir).after(&survey);
    let (ending, collector) = args.suite.collect(executions, args.json, interrupt, &mut prepare)?;
    Ok((ending, collector.finish()))
}

/// Writes the HTML and LCOV reports. Even an empty result is written, so that CI never uploads the reports of an
/// earlier run.
fn write_files(directory: &Path, coverage: &Coverage) -> anyhow::Result<()> {
    files::make_directory(directory)?;
    let [page, lcov] = report_files(directory);
    let written = page.write(page::render(coverage).as_bytes());
    Ok(written.and(lcov.write(coverage.lcov().as_bytes()))?)
}

fn report_files(directory: &Path) -> [ChosenFile; 2] {
    [
        ChosenFile::new(directory.join(PAGE_FILE), |head| head.contains(PAGE_TITLE)),
        ChosenFile::new(directory.join(LCOV_FILE), |head| head.starts_with("TN:sundog\n")),
    ]
}
