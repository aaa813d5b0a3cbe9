//! Reads a scenario file, and names line and key of what is wrong in it.

use crate::{Action, Scenario};
use std::{ops::Range, str::FromStr};
use sundog_types::quote::quote;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

/// Stakes in SOL where a file gives none, as on a localnet. Further nodes get the last.
const STAKES: [u64; 4] = [1_000, 600, 400, 100];

/// What is wrong with a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, `{key}`: {why}")]
pub struct FileError {
    pub line: usize,
    pub key: String,
    pub why: String,
}

/// The paths of all values, such as `.step.2.do`, and where they stand with their keys. Inner ones come later.
fn places(path: String, from: usize, value: &Spanned<DeValue<'_>>, found: &mut Vec<(String, Range<usize>)>) {
    found.push((path.clone(), from..value.span().end));
    for (key, inner) in value.get_ref().as_table().into_iter().flatten() {
        places(
            format!("{path}.{}", key.get_ref().replace("steps", "step")),
            key.span().start,
            inner,
            found,
        );
    }
    for (place, inner) in value.get_ref().as_array().into_iter().flatten().enumerate() {
        places(format!("{path}.{place}"), inner.span().start, inner, found);
    }
}

impl FromStr for Scenario {
    type Err = FileError;

    fn from_str(text: &str) -> Result<Self, FileError> {
        let error = |at: usize, path: &str, why: String| {
            let line = text.bytes().take(at).filter(|byte| *byte == b'\n').count();
            let written = text
                .lines()
                .nth(line)
                .and_then(|line| line.split('=').next())
                .unwrap_or_default();
            let key = path
                .rsplit('.')
                .find(|part| part.starts_with(char::is_alphabetic))
                .unwrap_or(written);
            FileError {
                line: line + 1,
                key: quote(key).chars().take(40).collect(),
                why,
            }
        };
        let start = |wrong: &toml::de::Error| wrong.span().unwrap_or_default().start;
        let table = DeTable::parse(text).map_err(|wrong| {
            let remedy = "write `key = \"text\"` with straight quotes and plain spaces, and [[step]] before each step";
            error(start(&wrong), "", format!("{}; {remedy}", wrong.message()))
        })?;
        let mut found = Vec::new();
        places(
            String::new(),
            0,
            &Spanned::new(0..0, DeValue::Table(table.into_inner())),
            &mut found,
        );
        let mut scenario: Self = toml::from_str(text).map_err(|wrong| {
            let path = found
                .iter()
                .rev()
                .find(|(_, span)| span.contains(&start(&wrong)))
                .map_or("", |(path, _)| path);
            error(start(&wrong), path, plain(wrong.message()))
        })?;
        scenario.fill_in();
        scenario.check().map_err(|(path, why)| {
            let nearest = found
                .iter()
                .rev()
                .find(|(known, _)| format!(".{path}.").starts_with(&format!("{known}.")));
            error(nearest.map_or(0, |(_, span)| span.start), &path, why.0)
        })?;
        Ok(scenario)
    }
}

/// A message of the parser without the names of Rust's types.
fn plain(message: &str) -> String {
    let words = [
        ("u8", "a whole number from 0 to 255"),
        ("u16", "a whole number from 0 to 65535"),
        ("u32", "a whole number"),
        ("u64", "a whole number"),
        ("usize", "the number of a node"),
        ("a sequence", "a list in [brackets], or [[step]] with double brackets"),
        ("struct", "the table"),
    ];
    let swap = |message: String, (old, new)| message.replace(&format!("expected {old}"), &format!("expected {new}"));
    words.into_iter().fold(message.replace(" field `", " key `"), swap)
}

impl Scenario {
    /// Whether the text of a valid file lists its validators' stakes. Reading it fills in the usual ones otherwise.
    #[must_use]
    pub fn lists_stakes(text: &str) -> bool {
        toml::from_str(text).is_ok_and(|written: Self| !written.cluster.stakes.is_empty())
    }

    /// Turns the short ways to write things into the long ones.
    fn fill_in(&mut self) {
        if self.cluster.stakes.is_empty() {
            let nodes = self.cluster.nodes.unwrap_or(3).into();
            self.cluster.stakes = (0..nodes)
                .map(|node: usize| STAKES[node.min(STAKES.len() - 1)])
                .collect();
        }
        for step in &mut self.steps {
            if let Some(Action::Order(order)) = &mut step.action {
                step.span = step.span.or_else(|| order.span.take());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const FILE: &str = r#"[cluster]
nodes = 3
[load]
rate = 5
[[step]]
at = "slot 40"
do = "kill 2"
for = "5 s"
[[step]]
when = "node-1 is leader"
do = "send rent 1 --retries 0"
expect = "rent is confirmed within 9 slots"
[rules]
always = [
  "no two roots",
  "finalized within 20 slots",
]
"#;

    #[test]
    fn an_error_names_line_key_and_remedy() {
        let wrong = [
            ("nodes = 3", "nodes = 0", 2, "nodes", "1 to 32"),
            ("nodes = 3", "node = 3", 2, "node", "`nodes`"),
            ("rate = 5", "rate = -5", 4, "rate", "a whole number"),
            ("\"slot 40\"", "40", 6, "at", "such as \"slot 40\""),
            ("\"kill 2\"", "“kill 2”", 7, "do", "straight quotes"),
            ("kill 2", "kill 3", 7, "do", "nodes are 0 to 2"),
            ("kill 2", "corrupt 2", 7, "do", "`stop 2`"),
            ("kill 2", "restore one", 7, "do", "`save one`"),
            ("kill 2", "link bot 2 --loss 5", 7, "do", "`client bot`"),
            ("kill 2", "staus", 7, "do", "start, status, stop"),
            ("kill 2", "Logs 3", 7, "do", "nodes are 0 to 2"),
            ("kill 2", "add --binary ./next", 7, "do", "--binary next=FILE"),
            ("nodes = 3", "binary = './old'", 2, "binary", "--binary next=FILE"),
            ("kill 2", "heal", 8, "for", "remove `for`"),
            ("is leader", "is king", 10, "when", "node-2 is leader"),
            ("rent is", "rant is", 12, "expect", "`send rant`"),
            ("finalized within 20 slots", "finalized", 16, "always", "within"),
            ("no two roots", "no two routes", 15, "always", "no two roots"),
        ];
        for (old, new, line, key, remedy) in wrong {
            let error = FILE.replace(old, new).parse::<Scenario>().unwrap_err();
            assert!(
                (error.line, &*error.key) == (line, key) && error.why.contains(remedy),
                "{new}: {error}"
            );
        }
    }

    proptest! {
        #[test]
        fn a_changed_file_is_refused_or_reads_back(at in 0..FILE.len() - 4, cut in 0..4_usize, new in "[0-9 ]{0,21}|\\PC{0,3}") {
            if let Ok(scenario) = [&FILE[..at], &new, &FILE[at + cut..]].concat().parse::<Scenario>() {
                prop_assert_eq!(scenario.to_string().parse(), Ok(scenario));
            }
        }
    }

    #[test]
    fn the_file_in_the_manual_is_one() {
        let file = include_str!("../../../docs/guides/scenarios.md")
            .split("```")
            .find_map(|part| part.strip_prefix("toml"));
        assert_eq!(
            file.unwrap().parse::<Scenario>().map(|scenario| scenario.steps.len()),
            Ok(1)
        );
    }
}
