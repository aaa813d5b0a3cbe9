//! The lines of text that a recording starts with: the version of its layout, and the build that made it.

use anyhow::{Context as _, bail};
use serde::Serialize;
use std::{
    fmt,
    io::{self, BufRead, Read as _, Write},
};

/// The first line, up to the version.
const SIGNATURE: &[u8] = b"sundog inputs ";
/// The version that we write. It changes only with the layout, never with the node's decisions.
const VERSION: u32 = 9;
/// The versions that do not name their build, and the commit that replays each. Their records have the same layout.
const UNNAMED_BUILDS: [(u32, &str); 7] = [
    (2, "d02fcc5"),
    (3, "6de65a5f"),
    (4, "7454bdaf"),
    (5, "e25bbc3b"),
    (6, "6fc0530b"),
    (7, "80887be0"),
    (8, "bbde850d"),
];
/// A file that is not a recording may have no line break at all.
const LINE_BYTES_MAX: u64 = 256;

/// A build of Sundog, as `sundog --version` names it: `0.1.0 (bbde850d)`, or only `0.1.0` if its commit is unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Build(pub String);

impl Build {
    /// The commit that it was built from, if that is known.
    #[must_use]
    pub fn commit(&self) -> Option<&str> {
        let commit = self.0.strip_suffix(')')?.split_once('(')?.1;
        // The name comes from a file, and the commit goes into a command that we suggest.
        let is_plain = commit.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c));
        if !is_plain || !commit.starts_with(|c: char| c.is_ascii_alphanumeric()) {
            return None;
        }
        Some(commit)
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_debug().fmt(f)
    }
}

pub(super) fn write(file: &mut impl Write, build: &Build) -> io::Result<()> {
    file.write_all(&[SIGNATURE, format!("{VERSION}\n{build}\n").as_bytes()].concat())
}

/// Reads the header, and returns the build that made the recording.
pub(super) fn read(file: &mut impl BufRead) -> anyhow::Result<Build> {
    let version = read_line(file)?.and_then(|line| parse_version(&line));
    let version = version.context("it is not a recording; a node keeps those in ledger/recordings")?;

    if let Some((_, commit)) = UNNAMED_BUILDS.iter().find(|(known, _)| *known == version) {
        return Ok(Build(format!("0.1.0 ({commit})")));
    }
    if version != VERSION {
        bail!("its format, version {version}, is unknown; use the build that made it");
    }

    let name = read_line(file)?.and_then(|line| String::from_utf8(line).ok());
    Ok(Build(name.context("its header is damaged")?))
}

fn parse_version(line: &[u8]) -> Option<u32> {
    let digits = line.strip_prefix(SIGNATURE)?;
    str::from_utf8(digits).ok()?.parse().ok()
}

/// The next line, unless it is too long or cut off.
fn read_line(file: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    file.take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes)?;
    if bytes.pop() != Some(b'\n') {
        return Ok(None);
    }
    Ok(Some(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_round_trips_and_a_truncated_one_is_refused() {
        let build = Build("0.2.0 (0123abcd)".to_owned());
        let mut bytes = Vec::new();
        write(&mut bytes, &build).unwrap();
        assert_eq!(read(&mut &bytes[..]).unwrap(), build);
        assert!((0..bytes.len()).all(|end| read(&mut &bytes[..end]).is_err()));
    }

    #[test]
    fn an_unknown_version_is_told_apart_from_another_kind_of_file() {
        let refusal = |mut bytes: &[u8]| read(&mut bytes).unwrap_err().to_string();
        assert!(refusal(b"sundog inputs 10\n0.3.0\n").contains("version 10, is unknown"));
        assert!(refusal(&[0xff; 1_000]).contains("not a recording"));
    }

    #[test]
    fn only_a_plain_name_counts_as_a_commit() {
        let commit = |name: &str| Build(name.to_owned()).commit().map(str::to_owned);
        assert_eq!(commit("0.1.0 (bbde850d)").as_deref(), Some("bbde850d"));
        for name in ["0.1.0", "0.1.0 ()", "0.1.0 (a; b)", "0.1.0 (--force)"] {
            assert_eq!(commit(name), None, "{name}");
        }
    }
}
