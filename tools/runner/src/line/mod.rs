//! One line of the explanation of a run.

mod compat;

use serde::{Deserialize, Serialize};
use std::fmt;

/// The lines that findings are compared or abridged by have their own variants. A report stores each as it is printed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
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
