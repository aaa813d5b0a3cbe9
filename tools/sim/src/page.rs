//! Measurements for the manual: tables, and where they go in the documentation.

/// The two lines that mark where a table is in a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableMarkers {
    /// The line before the table.
    pub begin: &'static str,
    /// The line after it.
    pub end: &'static str,
}

impl TableMarkers {
    /// Returns the page with the table between these markers replaced, or `None` if the page lacks them.
    #[must_use]
    pub fn insert(&self, page: &str, table: &str) -> Option<String> {
        let Self { begin, end } = self;
        let (before, rest) = page.split_once(begin)?;
        let (_, after) = rest.split_once(end)?;
        Some(format!("{before}{begin}\n{table}{end}{after}"))
    }
}

/// A column of a table: its head, and its cell in the line of a row.
pub type Column<R> = (&'static str, fn(&R) -> String);

/// Formats rows as a Markdown table.
#[must_use]
pub fn table<R>(columns: &[Column<R>], rows: &[R]) -> String {
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let heads = line(columns.iter().map(|(head, _)| (*head).to_owned()).collect());
    let lines = rows
        .iter()
        .map(|row| line(columns.iter().map(|(_, cell)| cell(row)).collect()));
    format!(
        "{heads}|{}\n{}",
        "--:|".repeat(columns.len()),
        lines.collect::<String>()
    )
}

/// A percentile of values in ascending order.
pub(super) fn percentile<T: Copy>(values: &[T], percent: usize) -> Option<T> {
    let index = (values.len() * percent).div_ceil(100).checked_sub(1)?;
    values.get(index).copied()
}

/// A share in percent, rounded down so that only a full share shows as 100 %.
pub(super) fn percent(share: f64) -> String {
    if share >= 1.0 {
        "100 %".into()
    } else {
        format!("{:.2} %", (share * 1e4).floor() / 1e2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_reports::queries::text::grouped;

    #[test]
    fn a_table_replaces_the_text_between_its_markers() {
        let markers = TableMarkers {
            begin: "<!-- begin -->",
            end: "<!-- end -->",
        };
        let page = "# A\n\n<!-- begin -->\nold\n<!-- end -->\n\nmore\n";
        let written = markers.insert(page, "new\n").expect("it has the markers");
        assert_eq!(written, "# A\n\n<!-- begin -->\nnew\n<!-- end -->\n\nmore\n");
        assert_eq!(markers.insert(&written, "new\n").as_deref(), Some(written.as_str()));
        assert_eq!(markers.insert("# A\n", "new\n"), None);
        assert_eq!(
            markers.insert("<!-- end -->\n<!-- begin -->\n", "new\n"),
            None,
            "in the wrong order"
        );
    }

    #[test]
    fn a_row_is_a_line_with_a_cell_in_each_column() {
        let columns: [Column<u8>; 2] = [("one", |row| row.to_string()), ("twice", |row| (row * 2).to_string())];
        assert_eq!(
            table(&columns, &[1, 5]),
            "| one | twice |\n|--:|--:|\n| 1 | 2 |\n| 5 | 10 |\n"
        );
    }

    #[test]
    fn numbers_are_grouped_and_percentages_never_round_up_to_100() {
        assert_eq!(
            [0, 999, 1_000, 1_234_567].map(grouped),
            ["0", "999", "1,000", "1,234,567"]
        );
        assert_eq!([1.0, 0.99999, 0.5].map(percent), ["100 %", "99.99 %", "50.00 %"]);
    }
}
