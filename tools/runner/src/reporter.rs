//! Tells the user about each run, and keeps the report's files up to date.

use crate::{
    TestArgs,
    report::{Report, Run, accepted::Accepted},
    trial::Trial,
};
use std::io::{IsTerminal as _, Write as _};
use sundog_reports::queries::text::counted;
use sundog_terminal::{invocation::meant, say};

/// How many lines of a failed app's output, and how many warnings of a run, are printed.
const OUTPUT_LINES: usize = 20;
const WARNING_LINES: usize = 5;

pub(crate) struct Reporter<'a> {
    args: &'a TestArgs,
    pub report: Report,
    pub accepted: Accepted,
}

impl<'a> Reporter<'a> {
    pub(crate) fn open(args: &'a TestArgs) -> anyhow::Result<Self> {
        let report = Report::new(args.command_line(&args.selection()), args.shard);
        let accepted = Accepted::load(&args.acceptance)?;
        let reporter = Self {
            args,
            accepted,
            report: Report {
                min_coverage: args.min_coverage,
                ..report
            },
        };
        // A directory that cannot be written is reported before any time is spent.
        reporter.save()?;
        Ok(reporter)
    }

    pub(crate) fn save(&self) -> anyhow::Result<()> {
        match &self.args.report {
            Some(directory) => self.report.write(&meant(directory)),
            None => Ok(()),
        }
    }

    pub(crate) fn record(&mut self, run: Run) -> anyhow::Result<()> {
        self.report.add(run);
        self.save()
    }

    pub(crate) fn close(mut self) -> anyhow::Result<()> {
        self.report.is_finished = true;
        self.save()?;
        if let Some(directory) = &self.args.report {
            say(format_args!(
                "report: {}",
                self.report.path(directory, "html").display()
            ));
        }
        Ok(())
    }
}

/// Names the current run in a terminal, on a line that its result overwrites.
pub(crate) fn show_progress(name: &str) {
    if std::io::stdout().is_terminal() {
        let _ = write!(std::io::stdout(), "{name:<8} running…\r").and_then(|()| std::io::stdout().flush());
    }
}

/// Prints one line about a run of the whole command.
pub(crate) fn print_result(name: &str, trial: &Trial) {
    let verdict = if trial.failure.is_some() { "FAILED" } else { "passed" };
    let seconds = trial.duration.as_secs_f64();
    let faults = counted(trial.record.faults().len(), "fault");
    let why = trial.failure.as_ref().map(|why| format!(", {why}")).unwrap_or_default();
    say(format_args!("{name:<8} {verdict} {seconds:>5.1} s  {faults}{why}"));
}

pub(crate) fn warning_lines(trial: &Trial) -> Vec<String> {
    let mut lines: Vec<_> = trial
        .warnings
        .iter()
        .take(WARNING_LINES)
        .map(|warning| format!("warning  {warning}"))
        .collect();
    if trial.warnings.len() > WARNING_LINES {
        lines.push(format!(
            "warning  and {} more, which --report lists",
            trial.warnings.len() - WARNING_LINES
        ));
    }
    if !trial.record.is_complete {
        lines.push(
            "note     warnings were not checked: the run had too many requests, or a node did not respond".to_owned(),
        );
    }
    lines
}

/// Prints lines about a run, after the end of the app's output if it failed.
pub(crate) fn print_details(trial: &Trial, lines: &[String]) {
    if trial.failure.is_some() {
        let output: Vec<&str> = trial.output.trim().lines().collect();
        for line in &output[output.len().saturating_sub(OUTPUT_LINES)..] {
            say(format_args!("  | {line}"));
        }
    }
    for line in lines {
        say(format_args!("  {line}"));
    }
}
