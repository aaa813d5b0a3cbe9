//! The report for a pull request.

use super::words::{CAUSES_SHOWN, Findings, changes};
use sundog_types::quote::printable;

pub(crate) fn render(findings: &Findings<'_>) -> String {
    let mut blocks = vec![format!("### {}", escaped(&findings.headline()))];
    for why in &findings.comparison.incomplete {
        blocks.push(format!("**The comparison is incomplete:** {}", escaped(why)));
    }

    let compares_gates = findings.other_build.is_none();
    let mut rows = Vec::new();
    for cause in findings.comparison.causes.iter().take(CAUSES_SHOWN) {
        let changes: Vec<_> = changes(&cause.transactions[0])
            .into_iter()
            .map(|(what, how)| format!("{what} {how}"))
            .collect();
        let mut row = vec![
            cause.instructions.join(", "),
            cause.transactions.len().to_string(),
            changes.join("; "),
            findings.location(cause).unwrap_or_default(),
        ];
        if compares_gates {
            row.push(cause.gates.join(", "));
        }
        rows.push(row);
    }
    let mut heads = vec!["instruction", "transactions", "example of the change", "where"];
    if compares_gates {
        heads.push("gate");
    }
    blocks.extend(table(&heads, rows));

    let rows = findings.unit_rows().into_iter().map(Vec::from).collect();
    blocks.extend(table(
        &[
            "instruction",
            "calls",
            "compute units before",
            "after",
            "largest growth",
        ],
        rows,
    ));
    blocks.extend(findings.notes().iter().map(|note| escaped(note)));
    blocks.join("\n\n")
}

fn table(heads: &[&str], rows: Vec<Vec<String>>) -> Option<String> {
    if rows.is_empty() {
        return None;
    }

    let mut lines = vec![
        format!("| {} |", heads.join(" | ")),
        format!("|{}", "---|".repeat(heads.len())),
    ];
    for row in &rows {
        let cells: Vec<_> = row.iter().map(|cell| escaped(cell)).collect();
        lines.push(format!("| {} |", cells.join(" | ")));
    }
    Some(lines.join("\n"))
}

/// Escapes Markdown, so that an account's data cannot end a cell, or become a link or a tag.
fn escaped(text: &str) -> String {
    let letters: Vec<_> = printable(text).chars().collect();
    let mut escaped = String::new();
    for (index, letter) in letters.iter().enumerate() {
        // Markdown leaves an underscore within a word alone.
        let is_in_word = index > 0 && letters[index - 1].is_alphanumeric();
        if "\\`*[]<|~&$".contains(*letter) || (*letter == '_' && !is_in_word) {
            escaped.push('\\');
        }
        escaped.push(*letter);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_leave_its_cell() {
        let rows = vec![vec!["a|b\n<img> [x](y) _z_ max_fee\u{1b}".to_owned()]];
        assert_eq!(
            table(&["h"], rows).unwrap(),
            "| h |\n|---|\n| a\\|b \\<img> \\[x\\](y) \\_z_ max_fee  |"
        );
    }
}
