//! Reads YAML within limits. The library's loader recurses once for each level, and copies a value for each alias.

use crate::files;
use anyhow::{Context as _, anyhow, bail, ensure};
use std::{collections::BTreeMap, path::Path};
use yaml_rust2::{Event, ScanError, YamlLoader, parser::Parser};

pub use yaml_rust2::Yaml;

/// The files that Sundog reads have two levels.
const DEPTH_MAX: usize = 32;
/// The text that all aliases of a file may stand for.
const ALIASED_BYTES_MAX: usize = 1 << 20;

/// The first document of a file, which is null if the file has none.
///
/// # Errors
/// If it cannot be read, is malformed, or exceeds a limit.
pub fn read(path: &Path) -> anyhow::Result<Yaml> {
    parse(&files::read_text(path)?.text).with_context(|| format!("cannot read {}", path.display()))
}

pub(crate) fn parse(text: &str) -> anyhow::Result<Yaml> {
    check_limits(text)?;
    let documents = YamlLoader::load_from_str(text).map_err(|error| malformed(&error))?;
    Ok(documents.into_iter().next().unwrap_or(Yaml::Null))
}

/// The parser's own message may quote the file, which can hold a key.
fn malformed(error: &ScanError) -> anyhow::Error {
    anyhow!("line {} is not valid YAML, or repeats a key", error.marker().line())
}

/// Goes through the parser's events, which takes no recursion.
fn check_limits(text: &str) -> anyhow::Result<()> {
    let mut parser = Parser::new_from_str(text);
    let mut depth = 0;
    let mut scalar_bytes = BTreeMap::new();
    let mut aliased_bytes = 0;
    loop {
        let (event, marker) = parser.next_token().map_err(|error| malformed(&error))?;
        let line = marker.line();
        match event {
            Event::StreamEnd => return Ok(()),
            Event::SequenceStart(..) | Event::MappingStart(..) => depth += 1,
            Event::SequenceEnd | Event::MappingEnd => depth -= 1,
            Event::Scalar(value, _, anchor, _) => drop(scalar_bytes.insert(anchor, value.len())),
            Event::Alias(anchor) => {
                let Some(bytes) = scalar_bytes.get(&anchor) else {
                    bail!("line {line} has an alias of a list or a map; write the values out");
                };
                aliased_bytes += bytes;
            }
            _ => {}
        }

        ensure!(
            depth <= DEPTH_MAX,
            "line {line} is nested more than {DEPTH_MAX} levels deep; check that it is the right file"
        );
        ensure!(
            aliased_bytes <= ALIASED_BYTES_MAX,
            "the aliases up to line {line} stand for more than 1 MiB; write the values out"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_nest_or_multiply_values_is_refused() {
        let indented: String = (0..1_000).map(|level| format!("{}a:\n", " ".repeat(level))).collect();
        let doubling = (1..64).map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}]\n", level - 1));
        for (text, cause) in [
            ("- ".repeat(200_000), "nested more than"),
            ("? ".repeat(200_000), "nested more than"),
            (indented, "nested more than"),
            ("[".repeat(200_000), "line 1"),
            ("{a: ".repeat(200_000), "line 1"),
            (format!("a0: &a0 1\n{}", String::from_iter(doubling)), "alias of a list"),
            (
                format!("- &a {}\n{}", "x".repeat(100_000), "- *a\n".repeat(100_000)),
                "more than 1 MiB",
            ),
        ] {
            let error = parse(&text).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }

    #[test]
    fn a_file_within_the_limits_is_read() {
        assert!(parse(&"- ".repeat(DEPTH_MAX)).unwrap().is_array());
        assert_eq!(parse("a: &stake 7\nb: *stake").unwrap()["b"].as_i64(), Some(7));
        assert_eq!(parse("# nothing").unwrap(), Yaml::Null);
    }
}
