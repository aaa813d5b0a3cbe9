//! CSV files and numbers, as spreadsheets save them.

use anyhow::{Context as _, bail, ensure};

/// The colon reads gossip-sim's `pubkey: stake` lines.
const DELIMITERS: [u8; 5] = *b":|,;\t";
/// How many rows decide the delimiter.
const SAMPLE_ROWS: usize = 50;

pub(super) struct Sheet {
    /// Without blank lines and comments.
    pub(super) rows: Vec<Row>,
    delimiter: u8,
}

pub(super) struct Row {
    pub(super) line: usize,
    /// Trimmed, and without the empty cells at the end.
    pub(super) cells: Vec<String>,
}

impl Row {
    /// The cell in a column, unless it is empty or says that the value is missing.
    pub(super) fn get(&self, column: Option<usize>) -> Option<&str> {
        let is_missing = |cell: &str| matches!(key(cell).as_str(), "" | "na" | "nan" | "null" | "none" | "unknown");
        self.cells
            .get(column?)
            .map(String::as_str)
            .filter(|cell| !is_missing(cell))
    }

    /// The column with the first of these space-separated [keys](key) that this header has.
    pub(super) fn column(&self, names: &str) -> Option<usize> {
        names
            .split(' ')
            .find_map(|name| self.cells.iter().position(|cell| key(cell) == name))
    }
}

impl Sheet {
    /// Chooses the delimiter that splits the most rows. Commas lose a tie, because they also occur in numbers.
    pub(super) fn parse(text: &str) -> anyhow::Result<Self> {
        ensure!(!text.contains('\0'), "this is not a text file; save it as CSV");
        let split_rows = |delimiter: &u8| {
            rows(text, *delimiter)
                .take(SAMPLE_ROWS)
                .filter(|row| row.cells.len() > 1)
                .count()
        };
        let delimiter = DELIMITERS.into_iter().max_by_key(split_rows).unwrap_or(b',');
        Ok(Self {
            rows: rows(text, delimiter).collect(),
            delimiter,
        })
    }

    /// The decimal mark of a column, if the delimiter or one of its numbers reveals it.
    pub(super) fn decimal_mark(&self, column: usize) -> Option<char> {
        let cells = self.rows.iter().filter_map(|row| row.get(Some(column)));
        let mut numbers = cells.filter(|cell| cell.starts_with(|first: char| first.is_ascii_digit()));
        numbers
            .find_map(evident_decimal_mark)
            .or((self.delimiter == b',').then_some('.'))
    }
}

fn rows(text: &str, delimiter: u8) -> impl Iterator<Item = Row> {
    let reader = csv::ReaderBuilder::new()
        .delimiter(delimiter)
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes());
    // A flexible reader cannot fail on valid UTF-8 in memory.
    reader.into_records().flatten().filter_map(move |record| {
        // A record's position is before any blank lines that precede it.
        let position = record.position()?;
        let blank = text
            .bytes()
            .skip(position.byte() as usize)
            .take_while(|byte| *byte == b'\n')
            .count();

        let mut cells: Vec<String> = record
            .iter()
            .map(|cell| cell.trim().trim_matches('"').to_owned())
            .collect();
        while cells.pop_if(|cell| cell.is_empty()).is_some() {}
        let first = cells.first()?;
        let is_comment = first.starts_with("# ") || first.starts_with("sep=") || first == "---";
        (!is_comment).then_some(Row {
            line: position.line() as usize + blank,
            cells,
        })
    })
}

/// A name without case, spaces or punctuation, so that `sao-paulo` matches `São Paulo`.
pub(super) fn key(name: &str) -> String {
    name.to_lowercase()
        .replace('ã', "a")
        .chars()
        .filter(|letter| letter.is_alphanumeric())
        .collect()
}

/// A number that is too small for thousands separators, so that a comma can only be a decimal mark.
pub(super) fn small_number(text: &str) -> Option<f64> {
    text.trim().replace(',', ".").replace('−', "-").parse().ok()
}

/// `None` if there is no separator, or only one with three digits after it, as in `1,234`.
fn evident_decimal_mark(number: &str) -> Option<char> {
    let (before, after) = number.rsplit_once(['.', ','])?;
    let (last, other) = if number[before.len()..].starts_with('.') {
        ('.', ',')
    } else {
        (',', '.')
    };
    if before.contains(last) {
        return Some(other);
    }
    let decimals = after.chars().take_while(char::is_ascii_digit).count();
    (decimals != 3 || before.len() > 3 || before == "0" || after.contains(['e', 'E'])).then_some(last)
}

/// Reads a non-negative number times `10^scale`, exactly, and drops any remaining fraction.
pub(super) fn scaled_number(text: &str, decimal_mark: Option<char>, scale: i32) -> anyhow::Result<u128> {
    let invalid = || format!("the stake {text:?} is not a valid amount; write a non-negative number, such as 1234.5");
    let plain: String = text
        .chars()
        .filter(|letter| !letter.is_whitespace() && !"_'’".contains(*letter))
        .collect();
    let (mantissa, exponent) = plain.split_once(['e', 'E']).unwrap_or((&plain, "0"));
    let exponent: i8 = exponent.parse().ok().with_context(invalid)?;

    let (whole, fraction) = decimal_mark
        .and_then(|mark| mantissa.split_once(mark))
        .unwrap_or((mantissa, ""));
    ensure!(whole.split(['.', ',']).skip(1).all(|group| group.len() == 3), invalid());
    let digits: u128 = (whole.replace(['.', ','], "") + fraction)
        .parse()
        .ok()
        .with_context(invalid)?;
    if decimal_mark.is_none() && whole.contains(['.', ',']) {
        bail!("the stake {text:?} could be a decimal or have a thousands separator; write whole numbers without one");
    }

    let shift = scale + i32::from(exponent) - fraction.len() as i32;
    let power = 10_u128.saturating_pow(shift.unsigned_abs());
    Ok(if shift < 0 {
        digits / power
    } else {
        digits.saturating_mul(power)
    })
}
