//! Reports: JSON that can be merged, JUnit for CI, and a timeline for people.

pub(crate) mod acceptance;
#[cfg(test)]
mod acceptance_tests;
pub(crate) mod accepted;
pub(crate) mod cause;
pub(crate) mod checks;
pub(crate) mod coverage;
pub(crate) mod findings;
mod html;
mod junit;
pub(crate) mod merge;
pub(crate) mod source_location;

use crate::{Shard, explain::truth, line::Line, trial::Trial};
use checks::{Check, State};
use coverage::Coverage;
use findings::Findings;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::Instant,
};
use sundog_gateway::journal::Record;
use sundog_reports::queries::text::counted;
use sundog_storage::files::{self, ChosenFile};
use sundog_terminal::text::escape_xml;
use sundog_types::quote::printable_lines;

/// The most rows in one timeline. The earliest are left out.
const ROWS_MAX: usize = 500;
/// Once a report has this many timelines, a run that passed without a warning loses its own.
const CLEAN_TIMELINES_MAX: usize = 8;
/// The most timelines in one report.
const TIMELINES_MAX: usize = 64;

/// The runs of one command, or of one of its shards.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The command without its shard. Only reports of the same command are merged.
    pub command: String,
    pub shard: Option<Shard>,
    /// Whether the command ran to its end.
    pub is_finished: bool,
    pub runs: Vec<Run>,
    /// Empty unless the faults were planned for a test suite, as opposed to drawn at random.
    #[serde(default)]
    pub findings: Findings,
    /// Empty unless the faults were planned.
    #[serde(default)]
    pub coverage: Coverage,
    /// The percentage of the planned faults that must be tried.
    #[serde(default)]
    pub min_coverage: Option<u8>,
    /// How many experiments and reruns were left out, or waiting when the budget ran out. Only a planned search counts them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs_left: Option<usize>,
    /// Whether its findings were accepted, which promises that a later search finds no others.
    #[serde(skip)]
    pub needs_whole_plan: bool,
    /// A line for each accepted finding that is no longer there.
    #[serde(default)]
    pub fixed: BTreeSet<String>,
}

/// One run of the user's command.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Run {
    pub name: String,
    pub seconds: f64,
    /// Why it fails the command, if it does.
    pub failure: Option<String>,
    /// The explanation of a failure, as it was printed.
    pub cause: Vec<String>,
    pub warnings: Vec<String>,
    /// The end of a failed app's output.
    pub output: String,
    pub timeline: Vec<Row>,
    /// What it checked, if it was part of a planned search.
    #[serde(default)]
    pub check: Option<Check>,
}

/// A request or notification. Repeats of the same request without a fault share a row, which shows the last response.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Row {
    pub began_ms: u64,
    pub ended_ms: u64,
    pub slot: u64,
    pub method: String,
    /// The first address or signature that the request is about.
    pub subject: Option<String>,
    /// How many requests share the row.
    pub times: u32,
    pub node: Option<usize>,
    pub response: String,
    /// The fault, and what really happened.
    pub fault: Option<(String, String)>,
}

impl Run {
    pub(crate) fn of(name: &str, trial: &Trial, cause: Vec<String>) -> Self {
        Self {
            name: name.to_owned(),
            seconds: trial.duration.as_secs_f64(),
            failure: trial.failure.clone(),
            cause,
            warnings: trial.warnings.iter().map(ToString::to_string).collect(),
            output: if trial.failure.is_some() {
                trial.output.clone()
            } else {
                String::new()
            },
            timeline: timeline(&trial.record),
            check: None,
        }
    }

    /// Why it has neither passed nor failed.
    fn skip_reason(&self) -> Option<String> {
        if self.failure.is_some() {
            return None;
        }
        self.check.as_ref()?.skip_reason()
    }
}

fn timeline(record: &Record) -> Vec<Row> {
    /// A polling loop repeats up to this many different requests.
    const LOOP_LENGTH: usize = 3;
    let mut rows: Vec<Row> = Vec::new();
    for event in &record.events {
        let fault = event
            .fault
            .as_ref()
            .map(|fault| (fault.to_string(), truth(record, event, fault)));
        let ended_ms = event.ended.micros / 1_000;
        let response = event.response.clone();

        // A row with a fault stands alone, and no request is merged into a row before it.
        if fault.is_none() {
            let mut recent = rows
                .iter_mut()
                .rev()
                .take(LOOP_LENGTH)
                .take_while(|row| row.fault.is_none());
            let same =
                recent.find(|row| row.method == event.method && row.subject == event.subject && row.node == event.node);
            if let Some(row) = same {
                row.times += 1;
                row.ended_ms = ended_ms;
                row.response = response;
                continue;
            }
        }

        rows.push(Row {
            began_ms: event.began.micros / 1_000,
            ended_ms,
            slot: event.began.slot,
            method: event.method.clone(),
            subject: event.subject.clone(),
            times: 1,
            node: event.node,
            response,
            fault,
        });
    }
    rows.split_off(rows.len().saturating_sub(ROWS_MAX))
}

impl Report {
    pub(crate) fn new(command: String, shard: Option<Shard>) -> Self {
        Self {
            command,
            shard,
            ..Self::default()
        }
    }

    pub(crate) fn add(&mut self, mut run: Run) {
        let is_clean = run.failure.is_none() && run.warnings.is_empty();
        let timelines = self.runs.iter().filter(|run| !run.timeline.is_empty()).count();
        let timelines_max = if is_clean { CLEAN_TIMELINES_MAX } else { TIMELINES_MAX };
        if timelines >= timelines_max {
            run.timeline = Vec::new();
        }
        if run.failure.is_none() {
            run.output = String::new();
        }
        self.runs.push(run);
    }

    /// Records what became of the lead, or suspected bug, of the run with this index.
    pub(crate) fn mark(&mut self, run: usize, state: State) {
        if let Some(check) = &mut self.runs[run].check {
            check.state = state;
        }
    }

    pub(crate) fn has_failures(&self) -> bool {
        self.runs.iter().any(|run| run.failure.is_some())
    }

    /// The coverage, the accepted findings, the notes and the findings, between blank lines.
    pub(crate) fn conclusion(&self) -> Vec<String> {
        let accepted = acceptance::excused_lines(self)
            .into_iter()
            .chain(self.fixed.iter().cloned())
            .collect();
        let lines = [self.coverage.lines(), accepted, self.findings.lines()].concat();
        if lines.is_empty() {
            lines
        } else {
            [vec![String::new()], lines, vec![String::new()]].concat()
        }
    }

    fn checks(&self) -> impl Iterator<Item = &Check> {
        self.runs.iter().filter_map(|run| run.check.as_ref())
    }

    /// Says how to settle the runs that looked like bugs, unless a finding fails the command anyway.
    pub(crate) fn unsettled_leads(&self) -> Option<String> {
        if self.checks().any(|check| check.is_finding) {
            return None;
        }
        let open: Vec<_> = self
            .runs
            .iter()
            .filter(|run| run.check.as_ref().is_some_and(Check::is_open))
            .collect();
        let repeat = open
            .first()?
            .cause
            .iter()
            .rfind(|line| matches!(Line::from(line.to_string()), Line::Repeat(_)));
        Some(format!(
            "{} looked like a bug, and no rerun confirmed or refuted that; settle {} alone:\n  {}",
            counted(open.len(), "run"),
            if open.len() == 1 { "it" } else { "each" },
            repeat.map_or("", String::as_str)
        ))
    }

    /// The error message for a coverage below `--min-coverage`, or for an `--accept` that has not finished its plan.
    pub(crate) fn coverage_shortfall(&self) -> Option<String> {
        let runs_left = self.runs_left.unwrap_or_default();
        if self.needs_whole_plan && runs_left > 0 {
            return Some(format!(
                "--accept is incomplete, because the search ended with {} left; raise its --budget, and accept \
                 again",
                counted(runs_left, "run")
            ));
        }

        let percent = self.coverage.percent();
        let least = self.min_coverage.filter(|least| percent < usize::from(*least))?;
        let remedy = if self.runs_left == Some(0) {
            "every run was made, but some faults were not reached, so lower it"
        } else {
            "raise --budget, or use --shard"
        };
        Some(format!(
            "the coverage of {percent}% is below --min-coverage {least}; {remedy}"
        ))
    }

    pub(crate) fn summary(&self) -> String {
        if self.coverage != Coverage::default() {
            let (findings, notes) = self.findings.counts();
            let (tried, planned) = self.coverage.totals();
            return format!(
                "{} and {} in {}, which tried {tried} of {} ({}%)",
                counted(findings, "finding"),
                counted(notes, "note"),
                counted(self.runs.len(), "run"),
                counted(planned, "fault"),
                self.coverage.percent()
            );
        }
        let failed = self.runs.iter().filter(|run| run.failure.is_some()).count();
        let warnings = counted(self.runs.iter().map(|run| run.warnings.len()).sum::<usize>(), "warning");
        format!("{} passed, {failed} failed, {warnings}", self.runs.len() - failed)
    }

    /// The path of one of the report's files. Shards have different names, so they can share a directory.
    pub(crate) fn path(&self, directory: &Path, extension: &str) -> PathBuf {
        match self.shard {
            Some(Shard { index, count }) => directory.join(format!("shard-{index}-of-{count}.{extension}")),
            None => directory.join(format!("report.{extension}")),
        }
    }

    /// Writes all three files. Each is replaced atomically.
    pub(crate) fn write(&self, directory: &Path) -> anyhow::Result<()> {
        files::make_directory(directory)?;
        let file = |extension, is_own| ChosenFile::new(self.path(directory, extension), is_own);
        let page = file("html", |head| head.contains(html::TITLE));
        let json = file("json", |head| {
            head.starts_with(r#"{"command":"#) && head.contains("sundog ")
        });
        let xml = file("xml", |head| head.contains(r#"<testsuite name="sundog "#));

        // One file in the way does not cost the others.
        let written = [
            page.write(html::render(self).as_bytes()),
            json.write(&serde_json::to_vec(self)?),
            xml.write(junit::render(self).as_bytes()),
        ];
        Ok(written.into_iter().collect::<Result<(), _>>()?)
    }
}

/// Runs a simulator search, and reports it as one run in the format that `sundog merge` reads.
pub fn write_search_report(
    directory: &Path,
    (command, shard): (String, Option<Shard>),
    seeds: &std::ops::Range<u64>,
    search: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut report = Report::new(command, shard);
    report.write(directory)?;
    let started = Instant::now();
    let result = search();
    report.add(Run {
        name: format!("seeds {}..{}", seeds.start, seeds.end),
        seconds: started.elapsed().as_secs_f64(),
        failure: result.as_ref().err().map(|error| format!("{error:#}")),
        ..Run::default()
    });
    report.is_finished = true;
    report.write(directory).and(result)
}

/// Text as HTML.
pub(crate) fn escape(text: &str) -> String {
    escape_xml(&without_controls(text))
}

/// The output of a program, without its colors and control characters.
pub(crate) fn without_controls(text: &str) -> String {
    printable_lines(&console::strip_ansi_codes(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{polled, record};

    #[test]
    fn text_from_the_app_is_escaped_in_both_reports() {
        let hostile = "<script>\"&\0\u{1b}[31mred";
        let text = || hostile.to_owned();
        let row = Row {
            method: text(),
            subject: Some(text()),
            response: text(),
            fault: Some((text(), text())),
            ..Row::default()
        };
        let mut report = Report::new(text(), None);
        report.add(Run {
            name: text(),
            seconds: 1.0,
            failure: Some(text()),
            cause: vec![text()],
            warnings: vec![text()],
            output: text(),
            timeline: vec![row],
            check: None,
        });
        for page in [junit::render(&report), html::render(&report)] {
            assert!(
                page.contains("&lt;script&gt;&quot;&amp; red") && !page.contains("<script") && !page.contains('\0')
            );
        }
    }

    #[test]
    fn junit_counts_failures_and_an_unfinished_report() {
        let mut report = Report::new("sundog test".into(), None);
        report.add(Run::default());
        report.add(Run {
            failure: Some("exit code 1".into()),
            ..Run::default()
        });
        assert!(junit::render(&report).contains(r#"tests="3" skipped="0" errors="1" failures="1""#));
        report.is_finished = true;
        assert!(junit::render(&report).contains(r#"tests="2" skipped="0" errors="0" failures="1""#));
    }

    #[test]
    fn low_coverage_shows_in_the_summary_and_can_fail_the_junit_report() {
        let mut report = Report {
            is_finished: true,
            min_coverage: Some(50),
            ..Report::new(String::new(), None)
        };
        let site = report.coverage.at(&coverage::Site::default());
        site.note_tried("drop");
        site.note_not_reached("stale");
        assert!(report.summary().ends_with("tried 1 of 2 faults (50%)") && report.coverage_shortfall().is_none());
        assert!(junit::render(&report).contains(r#"<property name="coverage_percent" value="50"/>"#));

        report.min_coverage = Some(51);
        assert!(junit::render(&report).contains(r#"tests="1" skipped="0" errors="1" failures="0""#));
    }

    #[test]
    fn polls_share_a_row_and_timelines_are_bounded() {
        let mut record = record(&vec![polled("a"); 2 * ROWS_MAX], &[]);
        assert_eq!(
            timeline(&record)
                .iter()
                .map(|row| row.times as usize)
                .collect::<Vec<_>>(),
            [2 * ROWS_MAX]
        );
        for (number, event) in record.events.iter_mut().enumerate() {
            event.method = number.to_string();
        }
        assert_eq!(timeline(&record).len(), ROWS_MAX);

        let mut report = Report::new(String::new(), None);
        for (failure, kept) in [(None, CLEAN_TIMELINES_MAX), (Some(String::new()), TIMELINES_MAX)] {
            for _ in 0..=TIMELINES_MAX {
                report.add(Run {
                    failure: failure.clone(),
                    timeline: vec![Row::default()],
                    ..Run::default()
                });
            }
            assert_eq!(report.runs.iter().filter(|run| !run.timeline.is_empty()).count(), kept);
        }
    }
}
