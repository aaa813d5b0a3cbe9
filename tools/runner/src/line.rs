//! One line of the explanation of a run.

use std::fmt;

/// A labeled line. Those that a finding also stores as fields have their own variants.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Line {
    /// What went wrong.
    Result(String),
    /// The usual fix.
    Fix(String),
    /// The command that repeats the run.
    Repeat(String),
    /// Any other line, with its label.
    Other(String),
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Result(text) => write!(f, "result   {text}"),
            Self::Fix(text) => write!(f, "fix      {text}"),
            Self::Repeat(text) => write!(f, "repeat   {text}"),
            Self::Other(text) => f.write_str(text),
        }
    }
}

impl From<Line> for String {
    fn from(line: Line) -> Self {
        line.to_string()
    }
}

/// Reads a printed line back, for a stored report whose findings have only their lines.
impl From<String> for Line {
    fn from(printed: String) -> Self {
        for variant in [Self::Result, Self::Fix, Self::Repeat] {
            if let Some(text) = printed.strip_prefix(&variant(String::new()).to_string()) {
                return variant(text.to_owned());
            }
        }
        Self::Other(printed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_cause_is_read_and_written_back_unchanged() {
        let stored = [
            "test     fix it",
            "result   paid twice",
            "fix      retry",
            "repeat   sundog test",
        ];
        let lines = stored.map(|line| Line::from(line.to_owned()));
        assert!(matches!(
            lines,
            [Line::Other(_), Line::Result(_), Line::Fix(_), Line::Repeat(_)]
        ));
        assert_eq!(lines.map(String::from), stored);
    }
}
