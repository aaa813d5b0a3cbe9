//! One line of the explanation of a run.

mod compat;

use std::fmt;

/// The lines that a finding keeps as fields have their own variants.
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
