//! Names a call site by its code, so that the name survives when the line moves.

use super::coverage::Site;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, path::Path};
use sundog_storage::{files, text::Text};
use sundog_terminal::invocation::meant;

/// The largest source file that is read. Bundles can be long.
const SOURCE_BYTES_MAX: u64 = 32 << 20;
/// A minified file is one line, and only its start is kept.
const CODE_CHARS_MAX: usize = 160;
const CALLER_SEPARATOR: &str = ": ";
/// A line that starts with one of these opens a block, but no function.
const KEYWORDS: [&str; 11] = [
    "if", "elif", "else", "for", "while", "with", "switch", "catch", "except", "class", "return",
];

/// A call site, identified by its file, function and code instead of its line number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SourceLocation {
    pub file: String,
    /// The outermost function around the line. Empty if there is none.
    pub function: String,
    /// The line, without its indentation, after the start of the call that it continues.
    pub code: String,
    /// How many equal lines come before it in that function.
    pub twins_before: usize,
    /// The RPC method that the line requests.
    pub method: String,
}

impl SourceLocation {
    /// Locates a site by reading its file.
    pub(crate) fn of(site: &Site) -> Self {
        Self::within(site, &read_source(file_and_line(site).0))
    }

    /// Locates a site in `source`, the text of its file. If that lacks the line, the code is a placeholder such as
    /// `line 7`.
    pub(crate) fn within(site: &Site, source: &str) -> Self {
        let (file, number) = file_and_line(site);
        let location = Self {
            file: file.to_owned(),
            method: site.method.clone(),
            ..Self::default()
        };
        let lines: Vec<_> = source.lines().collect();
        let Some(index) = number.checked_sub(1).filter(|index| *index < lines.len()) else {
            return Self {
                code: format!("line {number}"),
                ..location
            };
        };

        let location = Self {
            function: function_around(&lines, index),
            code: code_at(&lines, index),
            ..location
        };
        Self {
            twins_before: location.count_in(&lines[..index]),
            ..location
        }
    }

    /// Whether its file no longer has this line. It is false if the code is only a placeholder.
    pub(crate) fn is_gone(&self) -> bool {
        let had_source = self
            .code
            .strip_prefix("line ")
            .is_none_or(|number| number.parse::<usize>().is_err());
        if !had_source {
            return false;
        }

        let source = read_source(&self.file);
        let lines: Vec<&str> = source.lines().collect();
        self.count_in(&lines) <= self.twins_before
    }

    /// How many of `lines` have this code, in this function.
    fn count_in(&self, lines: &[&str]) -> usize {
        let equal = (0..lines.len()).filter(|index| code_at(lines, *index) == self.code);
        equal
            .filter(|index| function_around(lines, *index) == self.function)
            .count()
    }
}

/// Names the functions that have these lines, such as `src/tips.js: tip`. A line outside any goes by its code.
pub(crate) fn caller_names<'a>(lines: impl IntoIterator<Item = &'a str>) -> BTreeSet<String> {
    let name = |line: &str| {
        let SourceLocation {
            file, function, code, ..
        } = SourceLocation::of(&Site {
            line: line.to_owned(),
            method: String::new(),
        });
        let name = if function.is_empty() { code } else { function };
        format!("{file}{CALLER_SEPARATOR}{name}")
    };
    lines.into_iter().map(name).collect()
}

/// Whether a name from [`caller_names`] no longer occurs in its file. It is false for a placeholder such as `line 7`.
pub(super) fn is_caller_gone(caller: &str) -> bool {
    let Some((file, name)) = caller.split_once(CALLER_SEPARATOR) else {
        return false;
    };
    !name.starts_with("line ") && !read_source(file).contains(name.split(" … ").next().unwrap_or(name))
}

/// Splits a site's `file:line`. The number is 0 if the site has none.
pub(super) fn file_and_line(site: &Site) -> (&str, usize) {
    let parts = site
        .line
        .rsplit_once(':')
        .and_then(|(file, number)| Some((file, number.parse().ok()?)));
    parts.unwrap_or((&site.line, 0))
}

fn read_source(file: &str) -> String {
    Text::decode(&files::read_bytes(&meant(Path::new(file)), SOURCE_BYTES_MAX).unwrap_or_default()).text
}

/// A line without its indentation, cut to [`CODE_CHARS_MAX`].
fn code_of(line: &str) -> String {
    line.trim().chars().take(CODE_CHARS_MAX).collect()
}

/// The code that identifies a line. A line that continues a call is prefixed with the start of that call, because with
/// `@solana/kit`, every long call ends in the same `}).send();`.
fn code_at(lines: &[&str], index: usize) -> String {
    let line = lines[index];
    if !line.trim_start().starts_with([')', '}', ']', '.']) {
        return code_of(line);
    }
    let start = lines[..index]
        .iter()
        .rfind(|above| indentation(above) <= indentation(line) && may_open(above));
    match start {
        Some(start) => format!("{} … {}", code_of(start), code_of(line)),
        None => code_of(line),
    }
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Whether a line can start a block or a call. Comments are ruled out because they can have any indentation, and
/// closing brackets because they belong to a line further up.
fn may_open(line: &str) -> bool {
    line.trim_start().starts_with(|first| !")}]#/*".contains(first))
}

/// Names the outermost function around a line. It goes by indentation, which JavaScript and Python have in common.
fn function_around(lines: &[&str], index: usize) -> String {
    let mut depth = indentation(lines[index]);
    let mut function = "";
    for line in lines[..index].iter().rev() {
        if indentation(line) >= depth || !may_open(line) {
            continue;
        }
        depth = indentation(line);

        // The name is the last word before the parameters, generics or type annotation.
        let Some((head, _)) = line.split_once('(') else {
            continue;
        };
        let head = head.split(['<', ':']).next().unwrap_or(head);
        let mut words = head.split(|letter: char| !letter.is_alphanumeric() && !"_$".contains(letter));
        if !words.clone().any(|word| KEYWORDS.contains(&word)) {
            function = words
                .rfind(|word| !["", "async", "function"].contains(word))
                .unwrap_or(function);
        }
    }
    code_of(function)
}
