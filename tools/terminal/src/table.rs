//! Tables that fit: if a line would be too wide, the least important columns are left out.

/// The space between columns.
const GAP: &str = "  ";

/// A column.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    head: &'static str,
    left: bool,
    rank: u8,
    least: usize,
}

impl Column {
    /// A left-aligned column. Columns with a higher rank are left out first.
    pub const fn left(head: &'static str, rank: u8) -> Self {
        Self {
            head,
            left: true,
            rank,
            least: 0,
        }
    }

    /// A right-aligned column.
    pub const fn right(head: &'static str, rank: u8) -> Self {
        Self {
            head,
            left: false,
            rank,
            least: 0,
        }
    }

    /// The same column, but never narrower than this, so that a live view does not jump.
    pub const fn at_least(self, least: usize) -> Self {
        Self { least, ..self }
    }
}

/// A table.
#[derive(Clone, Debug)]
pub struct Table<const N: usize> {
    columns: [Column; N],
    rows: Vec<[String; N]>,
}

impl<const N: usize> Table<N> {
    pub const fn new(columns: [Column; N], rows: Vec<[String; N]>) -> Self {
        Self { columns, rows }
    }

    /// Its width with all columns.
    pub fn width(&self) -> usize {
        self.across(&(0..N).collect::<Vec<_>>())
    }

    /// The head and the rows, no wider than this unless a single column is.
    pub fn lines(&self, width: usize) -> Vec<String> {
        let mut shown: Vec<usize> = (0..N).collect();
        while shown.len() > 1 && self.across(&shown) > width {
            let last = (0..shown.len())
                .max_by_key(|at| self.columns[shown[*at]].rank)
                .unwrap_or_default();
            shown.remove(last);
        }
        let head = self.columns.map(|column| column.head.to_owned());
        std::iter::once(&head)
            .chain(&self.rows)
            .map(|row| self.line(row, &shown))
            .collect()
    }

    fn line(&self, row: &[String; N], shown: &[usize]) -> String {
        let cells = shown.iter().map(|at| {
            let (cell, width) = (&row[*at], self.wide(*at));
            if self.columns[*at].left {
                format!("{cell:<width$}")
            } else {
                format!("{cell:>width$}")
            }
        });
        cells.collect::<Vec<_>>().join(GAP).trim_end().to_owned()
    }

    fn wide(&self, at: usize) -> usize {
        let Column { head, least, .. } = self.columns[at];
        self.rows
            .iter()
            .map(|row| row[at].chars().count())
            .chain([head.len(), least])
            .max()
            .unwrap_or_default()
    }

    fn across(&self, shown: &[usize]) -> usize {
        shown.iter().map(|at| self.wide(*at)).sum::<usize>() + GAP.len() * shown.len().saturating_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Table<3> {
        let columns = [
            Column::left("node", 0),
            Column::right("stake", 2),
            Column::right("root", 1).at_least(6),
        ];
        let row = |cells: [&str; 3]| cells.map(str::to_owned);
        Table::new(columns, vec![row(["node-0", "1000", "77"]), row(["node-1", "6", ""])])
    }

    #[test]
    fn columns_are_as_wide_as_what_is_in_them() {
        assert_eq!(
            table().lines(usize::MAX),
            ["node    stake    root", "node-0   1000      77", "node-1      6"]
        );
        assert_eq!(table().width(), 21);
        assert_eq!(table().lines(21), table().lines(usize::MAX));
    }

    #[test]
    fn what_matters_least_goes_first_and_one_column_stays() {
        assert_eq!(table().lines(20), ["node      root", "node-0      77", "node-1"]);
        assert_eq!(table().lines(3), ["node", "node-0", "node-1"]);
    }
}
