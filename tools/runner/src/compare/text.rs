//! The report for a terminal.

use super::words::{CAUSES_SHOWN, Findings, changes, example};
use sundog_reports::queries::text::counted;
use sundog_terminal::{
    table::{Column, Table},
    text::wrapped,
};
use sundog_types::quote::printable;

const NOTE_COLUMNS: usize = 100;

pub(crate) fn render(findings: &Findings<'_>) -> String {
    let mut lines = vec![findings.headline()];
    for (index, cause) in findings.comparison.causes.iter().take(CAUSES_SHOWN).enumerate() {
        let count = counted(cause.transactions.len(), "transaction");
        let first = &cause.transactions[0];
        let place = findings
            .location(cause)
            .map(|place| format!(" at {place}"))
            .unwrap_or_default();
        lines.extend([
            String::new(),
            format!("{}. {}{place}, in {count}", index + 1, cause.instructions.join(", ")),
        ]);

        let mut rows: Vec<_> = cause.gates.iter().map(|gate| ("gate", (*gate).to_owned())).collect();
        if let Some(location) = &cause.location
            && let Some(text) = &location.text
        {
            rows.push(("line", text.clone()));
        }
        rows.extend(changes(first));
        rows.push(("example", example(first)));
        lines.extend(rows.iter().map(|(label, text)| format!("  {label:<8}  {text}")));
    }

    lines.push(String::new());
    let rows = findings.unit_rows();
    if !rows.is_empty() {
        let [calls, before, after] = ["calls", "before", "after"].map(|head| Column::right(head, 0));
        let columns = [
            Column::left("compute units", 0),
            calls,
            before,
            after,
            Column::left("largest growth", 0),
        ];
        lines.extend(Table::new(columns, rows).lines(usize::MAX));
        lines.push(String::new());
    } else if !findings.comparison.units.is_empty() {
        lines.extend(["Compute units did not change.".to_owned(), String::new()]);
    }

    for note in findings.notes() {
        lines.extend(wrapped(&note, NOTE_COLUMNS, "  "));
    }
    let lines: Vec<_> = lines.iter().map(|line| printable(line)).collect();
    lines.join("\n")
}
