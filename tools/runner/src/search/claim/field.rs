//! The fields of a call's result.
//!
//! Our code in the app's test runner flattens a returned value into *paths*, such as `result.items.0.status`. For each
//! it reports a *token*: the value, without the parts that differ from run to run. `outcomes.cjs` and `outcomes.py`
//! write the tokens as strings, and [`Token`] is their grammar.

use crate::attach::results::CallResult;
use std::fmt;

/// The path of the returned value itself.
const ROOT: &str = "result";

/// Stands for a field's value. It is displayed as it was reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Token<'a> {
    /// `null`, or a missing field.
    Null,
    /// `true` or `false`.
    Flag(bool),
    /// `0` to `9`.
    Digit(u8),
    /// `number`: any other number.
    Number,
    /// A string of a few words or none, in quotes, such as `'paid'`.
    Label(&'a str),
    /// `text`: any other string.
    Text,
    /// A list and its length, such as `list of 3`.
    List(usize),
    /// `varying`: our own mark for a value that differs between two calm runs.
    Varying,
    /// The name of any other type, such as `object`.
    Other(&'a str),
}

impl<'a> Token<'a> {
    fn parse(token: &'a str) -> Self {
        if let Some(label) = token.strip_circumfix('\'', '\'') {
            return Self::Label(label);
        }
        if let Some(length) = token.strip_prefix("list of ")
            && let Ok(length) = length.parse()
        {
            return Self::List(length);
        }
        match token {
            "null" => Self::Null,
            "true" => Self::Flag(true),
            "false" => Self::Flag(false),
            "number" => Self::Number,
            "text" => Self::Text,
            "varying" => Self::Varying,
            _ => token.parse().map_or(Self::Other(token), Self::Digit),
        }
    }
}

impl fmt::Display for Token<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Flag(flag) => write!(f, "{flag}"),
            Self::Digit(digit) => write!(f, "{digit}"),
            Self::Number => f.write_str("number"),
            Self::Label(label) => write!(f, "'{label}'"),
            Self::Text => f.write_str("text"),
            Self::List(length) => write!(f, "list of {length}"),
            Self::Varying => f.write_str("varying"),
            Self::Other(type_name) => f.write_str(type_name),
        }
    }
}

/// One field of a result. It is displayed as in a report: `result.status was 'paid'`.
#[derive(Clone, Copy)]
pub(super) struct Field<'a> {
    pub path: &'a str,
    pub token: Token<'a>,
}

impl<'a> Field<'a> {
    /// The fields of a result, ordered by path.
    pub(super) fn all(result: &'a CallResult) -> impl Iterator<Item = Self> {
        result.shape.iter().map(|(path, token)| Self {
            path,
            token: Token::parse(token),
        })
    }

    /// The field at a path, which is null if the result lacks it.
    pub(super) fn at(result: &'a CallResult, path: &'a str) -> Self {
        let token = result.shape.get(path).map_or(Token::Null, |token| Token::parse(token));
        Self { path, token }
    }

    /// Whether this is the returned value itself.
    pub(super) fn is_root(self) -> bool {
        self.path == ROOT
    }

    /// The field's own name, such as `status` in `result.items.0.status`.
    pub(super) fn name(self) -> &'a str {
        path_names(self.path).last().unwrap_or(self.path)
    }
}

impl fmt::Display for Field<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} was {}", self.path, self.token)
    }
}

/// The parts of a path, without the indexes of lists.
pub(super) fn path_names(path: &str) -> impl Iterator<Item = &str> {
    path.split('.').filter(|part| part.parse::<usize>().is_err())
}
