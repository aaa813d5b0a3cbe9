//! The result of a coverage run, and its LCOV form.

use std::{collections::BTreeMap, fmt};

/// Which lines and branches of a workspace's programs ran.
#[derive(Debug)]
pub struct Coverage {
    /// The distinct transactions that called a deployed program.
    pub transactions: u64,
    pub files: Vec<FileCoverage>,
    /// Why it may be incomplete.
    pub warnings: Vec<String>,
    /// Whether it has every transaction and every program of the workspace. If not, a warning says why.
    pub is_complete: bool,
}

/// One source file.
#[derive(Debug)]
pub struct FileCoverage {
    /// Relative to the workspace.
    pub path: String,
    pub text: String,
    /// For each line that has code, the number of transactions that ran it.
    pub hits: BTreeMap<u32, u64>,
    /// By line. A function that was inlined has its decisions once for each copy.
    pub decisions: BTreeMap<u32, Vec<Decision>>,
}

/// A place where the code takes one of several branches, such as an `if`, a `?` or a `match`.
#[derive(Clone, Debug)]
pub struct Decision {
    /// For each branch, the number of transactions that took it. The compiler chooses their order.
    pub hits: Vec<u64>,
    /// The file and line of the call that this copy was inlined into.
    pub caller: Option<(String, u32)>,
}

/// How many lines ran. It displays as a percentage, rounded down so that only full coverage reads 100%.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    pub covered: usize,
    pub lines: usize,
}

/// How many branches were taken. It displays like a [`Share`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BranchShare {
    pub covered: usize,
    pub branches: usize,
}

impl Coverage {
    /// The share of all files together.
    #[must_use]
    pub fn share(&self) -> Share {
        Share::of(self.files.iter().flat_map(|file| file.hits.values()))
    }

    /// The share of the branches of all files together.
    #[must_use]
    pub fn branch_share(&self) -> BranchShare {
        BranchShare::of(self.files.iter().flat_map(|file| file.decisions.values().flatten()))
    }

    /// The text of an LCOV tracefile.
    #[must_use]
    pub fn lcov(&self) -> String {
        let mut text = String::new();
        for file in &self.files {
            text += &format!("TN:sundog\nSF:{}\n", file.path);
            text += &file.branch_records();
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
        stretches
            .filter_map(|stretch| Some((*stretch.first()?.0, *stretch.last()?.0)))
            .collect()
    }

    /// The share of this file's branches that were taken.
    #[must_use]
    pub fn branch_share(&self) -> BranchShare {
        BranchShare::of(self.decisions.values().flatten())
    }

    /// The same for one line.
    #[must_use]
    pub fn branches_at(&self, line: u32) -> BranchShare {
        BranchShare::of(self.decisions.get(&line).into_iter().flatten())
    }

    /// The lines that ran, but have a branch that was never taken. A check that never failed is one of them.
    #[must_use]
    pub fn partial(&self) -> Vec<u32> {
        let mut lines = Vec::new();
        for (&line, decisions) in &self.decisions {
            if self.has_run(line) && decisions.iter().any(|decision| decision.hits.contains(&0)) {
                lines.push(line);
            }
        }
        lines
    }

    fn has_run(&self, line: u32) -> bool {
        self.hits.get(&line).is_some_and(|hits| *hits > 0)
    }

    fn branch_records(&self) -> String {
        let mut text = String::new();
        for (&line, decisions) in &self.decisions {
            for (block, decision) in decisions.iter().enumerate() {
                for (branch, &hits) in decision.hits.iter().enumerate() {
                    // A dash means that the decision was never reached. LCOV 2 expects a count if the line ran.
                    let taken = if hits > 0 || self.has_run(line) {
                        hits.to_string()
                    } else {
                        "-".to_owned()
                    };
                    text += &format!("BRDA:{line},{block},{branch},{taken}\n");
                }
            }
        }
        let BranchShare { covered, branches } = self.branch_share();
        text + &format!("BRF:{branches}\nBRH:{covered}\n")
    }
}

impl Share {
    fn of<'a>(hits: impl Iterator<Item = &'a u64> + Clone) -> Self {
        Self {
            lines: hits.clone().count(),
            covered: hits.filter(|hits| **hits > 0).count(),
        }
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

impl BranchShare {
    fn of<'a>(decisions: impl Iterator<Item = &'a Decision> + Clone) -> Self {
        let Share { covered, lines } = Share::of(decisions.flat_map(|decision| &decision.hits));
        Self {
            covered,
            branches: lines,
        }
    }

    /// From 0 to 100, and 0 without branches.
    #[must_use]
    pub fn percent(self) -> f64 {
        Share {
            covered: self.covered,
            lines: self.branches,
        }
        .percent()
    }
}

impl fmt::Display for BranchShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Share {
            covered: self.covered,
            lines: self.branches,
        }
        .fmt(f)
    }
}
