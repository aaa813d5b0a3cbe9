//! `sundog merge`: joins the reports of all shards.

use super::{
    Report, acceptance,
    accepted::{AcceptArgs, Accepted},
};
use crate::shard::SHARDS_MAX;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use std::path::{Path, PathBuf};
use sundog_storage::files;
use sundog_terminal::{invocation::meant, say};

/// The largest shard report that is read.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// Arguments of `sundog merge`.
#[derive(Args)]
#[command(after_help = "\
It writes report.html, report.xml and report.json to DIR. The exit code is 0 only if every shard is
there, finished and passed. A sweep of `sim network` gets report.csv instead of report.xml.

Example:
  sundog test --seeds 0..50 --shard 1/2 --report reports -- npm test
  sundog test --seeds 0..50 --shard 2/2 --report reports -- npm test
  sundog merge reports")]
pub struct MergeArgs {
    /// The directory with the shards' reports, directly in it or in its subdirectories.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    #[command(flatten)]
    acceptance: AcceptArgs,
}

impl MergeArgs {
    /// The directory, as it was typed.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Refuses the flags that apply only to the findings of a search.
    ///
    /// # Errors
    /// If one of them was given.
    pub fn refuse_search_flags(&self) -> anyhow::Result<()> {
        self.acceptance.refuse()
    }
}

/// Runs `sundog merge`.
pub fn merge(args: &MergeArgs) -> anyhow::Result<()> {
    let mut accepted = Accepted::load(&args.acceptance)?;
    let directory = meant(&args.directory);
    let mut reports = Vec::new();
    for path in shard_files(&directory, true)? {
        let report = serde_json::from_slice(&files::read_bytes(&path, FILE_BYTES_MAX)?);
        reports.push(report.with_context(|| format!("{} is not a Sundog report; remove it", path.display()))?);
    }

    let (mut report, incomplete) = join(reports).with_context(|| format!("cannot merge {}", directory.display()))?;
    mark_findings(&mut report);
    acceptance::apply_accepted(&mut report, &accepted);
    if args.acceptance.accept {
        acceptance::accept_all(&mut report, &mut accepted)?;
    }
    report.write(&directory)?;

    let conclusion = report.conclusion();
    for run in &report.runs {
        if let Some(why) = &run.failure {
            say(format_args!("{} FAILED: {why}", run.name));
            if conclusion.is_empty() {
                for line in &run.cause {
                    say(format_args!("  {line}"));
                }
            }
        }
    }
    conclusion.iter().for_each(say);
    say(format_args!(
        "{}\nreport: {}",
        report.summary(),
        report.path(&args.directory, "html").display()
    ));

    ensure!(
        incomplete.is_empty(),
        "these shards are missing or did not finish: {}; run them again",
        incomplete.join(", ")
    );
    ensure!(!report.has_failures(), "some runs failed; see above");
    if let Some(why) = report.coverage_shortfall().or_else(|| report.unsettled_leads()) {
        bail!(why);
    }
    Ok(())
}

/// A stored report may lack `is_finding`. Its findings are then the runs whose failure is their verdict's name.
fn mark_findings(report: &mut Report) {
    for run in &mut report.runs {
        if let Some(check) = &mut run.check
            && let Some((verdict, _)) = &check.verdict
        {
            check.is_finding |= run.failure.as_deref() == Some(verdict.name());
        }
    }
}

/// The paths of the shards' reports in a directory and, if it `descends`, in its direct subdirectories.
fn shard_files(directory: &Path, descends: bool) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).with_context(|| format!("cannot read {}", directory.display()))? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("shard-") && name.ends_with(".json") {
            found.push(path);
        } else if descends && name != "lost+found" && path.is_dir() {
            found.extend(shard_files(&path, false)?);
        }
    }
    Ok(found)
}

/// One report of all runs, and the shards that are missing or unfinished.
fn join(mut reports: Vec<Report>) -> anyhow::Result<(Report, Vec<String>)> {
    reports.sort_by_key(|report| report.shard.map(|shard| shard.index));
    let Some(Report {
        command,
        shard: Some(first),
        ..
    }) = reports.first().cloned()
    else {
        bail!("it has no shard reports; pass the directory of `--shard I/N --report DIR`");
    };

    let mut merged = Report::new(command, None);
    let mut finished = Vec::new();
    let mut previous = None;
    for report in reports {
        let is_sibling = |count| count == first.count && count <= SHARDS_MAX && report.command == merged.command;
        let Some(shard) = report.shard.filter(|shard| is_sibling(shard.count)) else {
            bail!("its reports come from different commands or shard counts; remove the old ones");
        };
        ensure!(
            previous.replace(shard) != Some(shard),
            "shard {shard} is there twice; remove one"
        );

        if report.is_finished {
            finished.push(shard.index);
        }
        merged.min_coverage = merged.min_coverage.max(report.min_coverage);
        // A stored report may lack the count, but its coverage shows the faults that were left.
        let runs_left = report.runs_left.unwrap_or_else(|| report.coverage.untried());
        merged.runs_left = Some(merged.runs_left.unwrap_or_default().saturating_add(runs_left));
        merged.fixed.extend(report.fixed);
        merged.findings.merge(report.findings);
        merged.coverage.merge(report.coverage);
        for mut run in report.runs {
            if run.name == "calm" {
                run.name = format!("calm {shard}");
            }
            merged.add(run);
        }
    }

    let missing = (1..=first.count).filter(|index| !finished.contains(index));
    let incomplete: Vec<String> = missing.map(|index| format!("{index}/{}", first.count)).collect();
    merged.is_finished = incomplete.is_empty();
    Ok((merged, incomplete))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Run;

    fn shard(text: &str, failure: Option<&str>) -> Report {
        let run = Run {
            name: text.to_owned(),
            failure: failure.map(str::to_owned),
            ..Run::default()
        };
        Report {
            is_finished: true,
            runs: vec![run],
            ..Report::new("sundog test".into(), text.parse().ok())
        }
    }

    #[test]
    fn a_merge_passes_only_if_every_shard_finished_and_passed() {
        sundog_terminal::mute();
        let directory = tempfile::tempdir().expect("a directory");
        let after = |report: Report, folder: &str| {
            report.write(&directory.path().join(folder)).expect("written");
            merge(&MergeArgs {
                directory: directory.path().to_owned(),
                acceptance: AcceptArgs::default(),
            })
            .err()
            .map(|error| format!("{error:#}"))
        };
        let refuses =
            |error: Option<String>, why: &str| assert!(error.as_ref().is_some_and(|e| e.contains(why)), "{error:?}");
        refuses(
            after(
                Report {
                    shard: None,
                    ..shard("1/2", None)
                },
                "",
            ),
            "no shard reports",
        );
        refuses(after(shard("2/2", None), "artifact"), "did not finish: 1/2");
        refuses(
            after(
                Report {
                    is_finished: false,
                    ..shard("1/2", None)
                },
                "",
            ),
            "did not finish: 1/2",
        );
        refuses(after(shard("1/2", Some("exit code 1")), ""), "some runs failed");
        refuses(
            after(
                Report {
                    command: "sundog other".into(),
                    ..shard("1/2", None)
                },
                "",
            ),
            "different commands",
        );
        assert_eq!(after(shard("1/2", None), ""), None);
        assert!(
            std::fs::read_to_string(directory.path().join("report.xml"))
                .expect("written")
                .contains(r#"tests="2""#)
        );
        refuses(after(shard("2/2", None), "copy"), "there twice");
    }
}
