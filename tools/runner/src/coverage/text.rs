//! The summary by file, as a table and as JSON.

use crate::{app::Ending, report::without_controls};
use serde_json::{Value, json};
use sundog_debug::coverage::{BranchShare, Coverage, Share};
use sundog_reports::queries::text::counted;
use sundog_terminal::table::{Column, Table};

/// How many ranges of lines that never ran are listed for a file. The HTML report has them all.
const STRETCHES_SHOWN: usize = 6;
/// How many lines with an untaken branch are quoted. The HTML report has them all.
const PARTIAL_SHOWN: usize = 20;
/// The rest of a quoted line is cut off.
const QUOTE_CHARS_MAX: usize = 80;

pub(crate) fn summary(coverage: &Coverage) -> String {
    format!("{}{}\n{}", partial_lines(coverage), table(coverage), headline(coverage))
}

/// Quotes the lines that ran but have an untaken branch, which line coverage shows as tested.
fn partial_lines(coverage: &Coverage) -> String {
    let mut rows = Vec::new();
    let mut left_out = 0;
    for file in &coverage.files {
        for line in file.partial() {
            if rows.len() == PARTIAL_SHOWN {
                left_out += 1;
                continue;
            }
            let text = file
                .text
                .lines()
                .nth(line.saturating_sub(1) as usize)
                .unwrap_or_default();
            rows.push([
                format!("{}:{line}", file.path),
                taken(file.branches_at(line)),
                quote(text),
            ]);
        }
    }
    if rows.is_empty() {
        return String::new();
    }

    let columns = [
        Column::left("line", 0),
        Column::right("branches", 0),
        Column::left("source", 0),
    ];
    let mut lines = Table::new(columns, rows).lines(usize::MAX);
    if left_out > 0 {
        lines.push(format!("and {left_out} more, which the page lists"));
    }
    format!(
        "These lines ran, but never took one of their branches:\n{}\n\n",
        lines.join("\n")
    )
}

fn quote(source: &str) -> String {
    let mut text = without_controls(source.trim()).replace('\t', " ");
    if let Some((end, _)) = text.char_indices().nth(QUOTE_CHARS_MAX) {
        text.replace_range(end.., "…");
    }
    text
}

fn table(coverage: &Coverage) -> String {
    let mut rows = Vec::new();
    for file in &coverage.files {
        let share = file.share();
        let missed = file.missed();
        let mut shown: Vec<_> = missed.iter().take(STRETCHES_SHOWN).map(stretch).collect();
        if missed.len() > shown.len() {
            shown.push(format!("{} more", missed.len() - shown.len()));
        }
        rows.push([
            file.path.clone(),
            format!("{}/{}", share.covered, share.lines),
            share.to_string(),
            taken(file.branch_share()),
            shown.join(", "),
        ]);
    }

    let columns = [
        Column::left("file", 0),
        Column::right("lines", 0),
        Column::right("covered", 0),
        Column::right("branches", 0),
        Column::left("never ran", 0),
    ];
    Table::new(columns, rows).lines(usize::MAX).join("\n")
}

pub(crate) fn headline(coverage: &Coverage) -> String {
    let share = coverage.share();
    let branches = coverage.branch_share();
    let transactions = counted(coverage.transactions, "transaction");
    let lines = format!(
        "{transactions} ran {} of {} ({share})",
        share.covered,
        counted(share.lines, "line")
    );
    if branches.branches == 0 {
        return lines;
    }
    format!(
        "{lines} and took {} of {} ({branches})",
        branches.covered,
        counted(branches.branches, "branch")
    )
}

pub(crate) fn taken(share: BranchShare) -> String {
    format!("{}/{}", share.covered, share.branches)
}

pub(crate) fn stretch(&(first, last): &(u32, u32)) -> String {
    if first == last {
        first.to_string()
    } else {
        format!("{first}-{last}")
    }
}

pub(crate) fn json(coverage: &Coverage, ending: &Ending) -> Value {
    let mut files = Vec::new();
    for file in &coverage.files {
        let Share { covered, lines, .. } = file.share();
        let branches = file.branch_share();
        files.push(json!({
            "path": file.path,
            "lines": lines,
            "covered": covered,
            "missed": file.missed(),
            "branches": branches.branches,
            "branches_covered": branches.covered,
            "partial": file.partial(),
        }));
    }

    let share = coverage.share();
    let branches = coverage.branch_share();
    json!({
        "transactions": coverage.transactions,
        "lines": share.lines,
        "covered": share.covered,
        "percent": share.percent(),
        "branches": branches.branches,
        "branches_covered": branches.covered,
        "branches_percent": branches.percent(),
        "complete": coverage.is_complete,
        "files": files,
        "warnings": coverage.warnings,
        "failure": ending.failure,
    })
}
