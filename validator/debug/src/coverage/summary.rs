//! The result of a coverage run, and its LCOV form.

use std::{collections::BTreeMap, fmt};

/// Which lines of a workspace's programs ran.
#[derive(Debug)]
#[non_exhaustive]
pub struct Coverage {
    /// The distinct transactions that called a deployed program.
    pub transactions: u64,
    pub files: Vec<FileCoverage>,
    /// Why it may be incomplete.
    pub warnings: Vec<String>,
}

/// One source file.
#[derive(Debug)]
#[non_exhaustive]
pub struct FileCoverage {
    /// Relative to the workspace.
    pub path: String,
    pub text: String,
    /// For each line that has code, the number of transactions that ran it.
    pub hits: BTreeMap<u32, u64>,
}

/// How many lines ran. It displays as a percentage, rounded down so that only full coverage reads 100%.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Share {
    pub covered: usize,
    pub lines: usize,
}

impl Coverage {
    /// The share of all files together.
    #[must_use]
    pub fn share(&self) -> Share {
        Share::of(self.files.iter().flat_map(|file| file.hits.values()))
    }

    /// The text of an LCOV tracefile.
    #[must_use]
    pub fn lcov(&self) -> String {
        let mut text = String::new();
        for file in &self.files {
            text += &format!("TN:\nSF:{}\n", file.path);
            for (line, hits) in &file.hits {
                text += &format!("DA:{line},{hits}\n");
            }
            let Share { covered, lines } = file.share();
            text += &format!("LF:{lines}\nLH:{covered}\nend_of_record\n");
        }
        text
    }
}

impl FileCoverage {
    /// The share of this file's lines that ran.
    #[must_use]
    pub fn share(&self) -> Share {
        Share::of(self.hits.values())
    }

    /// The first and last line of each stretch that never ran. Lines without code do not end a stretch.
    #[must_use]
    pub fn missed(&self) -> Vec<(u32, u32)> {
        let lines = Vec::from_iter(&self.hits);
        let stretches = lines.split(|(_, hits)| **hits > 0);
        stretches.filter_map(|stretch| Some((*stretch.first()?.0, *stretch.last()?.0))).collect()
    }
}

impl Share {
    fn of<'a>(hits: impl Iterator<Item = &'a u64> + Clone) -> Self {
        Self { lines: hits.clone().count(), covered: hits.filter(|hits| **hits > 0).count() }
    }

    /// From 0 to 100, and 0 without lines.
    #[must_use]
    pub fn percent(self) -> f64 {
        (100 * self.covered) as f64 / self.lines.max(1) as f64
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenths = 1_000 * self.covered / self.lines.max(1);
        write!(f, "{}.{}%", tenths / 10, tenths % 10)
    }
}
