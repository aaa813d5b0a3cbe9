//! The settings of the consensus machine.

use crate::{Start, fork_tree::MAX_BLOCKS};
use std::time::Duration;

/// The settings of [`Consensus`](crate::Consensus).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsensusConfig {
    /// The shortest time between two refreshes of a vote.
    pub refresh_after: Duration,
    /// The most blocks in the tree, including the root.
    pub max_blocks: usize,
    /// Which checks a vote must pass. A node that takes part in a cluster uses all of them.
    pub checks: Checks,
    /// What we know about our votes from before this start.
    pub start: Start,
}

/// The checks before a vote. A check is disabled only in simulations that show what it is for: without it, the
/// voting rules are broken and conflicting blocks get rooted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checks {
    /// Never vote against an unexpired lockout.
    pub lockout: bool,
    /// Never deepen a lockout past the threshold depth while too little stake supports it.
    pub threshold: bool,
    /// Never leave the last vote's fork without a switch proof.
    pub switch: bool,
    /// Never vote for a descendant of our block before that block has propagated.
    pub propagation: bool,
}

impl Default for Checks {
    fn default() -> Self {
        Self {
            lockout: true,
            threshold: true,
            switch: true,
            propagation: true,
        }
    }
}

impl Default for ConsensusConfig {
    fn default() -> Self {
        Self {
            refresh_after: Duration::from_secs(5),
            max_blocks: MAX_BLOCKS,
            checks: Checks::default(),
            start: Start::default(),
        }
    }
}
