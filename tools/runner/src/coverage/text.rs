//! The summary by file, as a table and as JSON.

use crate::app::Ending;
use serde_json::{Value, json};
use sundog_debug::coverage::{Coverage, Share};
use sundog_terminal::{
    table::{Column, Table},
    text::counted,
};

/// The stretches of a file that its row names. The page has them all.
const STRETCHES_SHOWN: usize = 6;

pub fn table(coverage: &Coverage) -> String {
    let mut rows = Vec::new();
    for file in &coverage.files {
        let (share, missed) = (file.share(), file.missed());
        let mut shown = Vec::from_iter(missed.iter().take(STRETCHES_SHOWN).map(stretch));
        if missed.len() > shown.len() {
            shown.push(format!("{} more", missed.len() - shown.len()));
        }
        rows.push([
            file.path.clone(),
            format!("{}/{}", share.covered, share.lines),
            share.to_string(),
            shown.join(", "),
        ]);
    }

    let columns =
        [Column::left("file", 0), Column::right("lines", 0), Column::right("covered", 0), Column::left("never ran", 0)];
    format!("{}\n{}", Table::new(columns, rows).lines(usize::MAX).join("\n"), headline(coverage))
}

pub fn headline(coverage: &Coverage) -> String {
    let share = coverage.share();
    let transactions = counted(coverage.transactions, "transaction");
    format!("{transactions} ran {} of {} ({share})", share.covered, counted(share.lines, "line"))
}

pub fn stretch(&(first, last): &(u32, u32)) -> String {
    if first == last { first.to_string() } else { format!("{first}-{last}") }
}

pub fn json(coverage: &Coverage, ending: &Ending) -> Value {
    let mut files = Vec::new();
    for file in &coverage.files {
        let Share { covered, lines, .. } = file.share();
        files.push(json!({"path": file.path, "lines": lines, "covered": covered, "missed": file.missed()}));
    }

    let share = coverage.share();
    json!({
        "transactions": coverage.transactions,
        "lines": share.lines,
        "covered": share.covered,
        "percent": share.percent(),
        "files": files,
        "warnings": coverage.warnings,
        "failure": ending.failure,
    })
}
