//! Counts the transactions that took each branch.

use super::decisions::{Fork, LineId};
use indexmap::IndexMap;
use sha2::{Digest as _, Sha256};
use std::ops::Range;

/// Branches that are counted, which is enough for dozens of large programs. Further decisions are not measured.
pub(super) const BRANCHES_MAX: usize = 1 << 18;

/// An index into [`Branches::hits`].
pub(super) type BranchId = u32;

/// The branch that a jump takes if it falls through, and if it does not.
pub(super) type Directions = [Option<BranchId>; 2];

/// The decisions of every build so far.
#[derive(Default)]
pub(super) struct Branches {
    /// By the hash of the code, the first jump and the number of branches. A build that is read again keeps its counts.
    decisions: IndexMap<([u8; 32], usize, usize), Counted>,
    pub hits: Vec<u64>,
}

struct Counted {
    line: LineId,
    caller: Option<LineId>,
    branches: Range<usize>,
}

impl Branches {
    /// Adds a build's decisions, and fills in the directions of each program counter. Returns whether they all fit.
    pub(crate) fn add(&mut self, code: &[u8], forks: &[Fork], directions: &mut [Directions]) -> bool {
        let hash = Sha256::digest(code).into();
        for fork in forks {
            let key = (hash, fork.counter, fork.branches.len());
            if !self.decisions.contains_key(&key) {
                let branches = self.hits.len()..self.hits.len() + fork.branches.len();
                if branches.end > BRANCHES_MAX {
                    return false;
                }
                self.hits.resize(branches.end, 0);
                self.decisions.insert(
                    key,
                    Counted {
                        line: fork.line,
                        caller: fork.caller,
                        branches,
                    },
                );
            }

            for (branch, edges) in self.decisions[&key].branches.clone().zip(&fork.branches) {
                for &(counter, is_taken) in edges {
                    directions[counter][usize::from(is_taken)] = Some(branch as BranchId);
                }
            }
        }
        true
    }

    /// Each decision's line, the call that it was inlined into, and the hits of its branches.
    pub(crate) fn decisions(&self) -> impl Iterator<Item = (LineId, Option<LineId>, &[u64])> {
        self.decisions
            .values()
            .map(|counted| (counted.line, counted.caller, &self.hits[counted.branches.clone()]))
    }
}
