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
    /// No vote while an earlier one forbids it.
    pub lockout: bool,
    /// No vote that buries an earlier one deep while too little stake supports that one.
    pub threshold: bool,
    /// No vote that leaves the last vote's fork without a switch proof.
    pub switch: bool,
    /// No vote for a block built on one of ours that has not propagated.
    pub propagation: bool,
}

impl Default for Checks {
    fn default() -> Self {
        Self { lockout: true, threshold: true, switch: true, propagation: true }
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

/// The rules that keep a validator from getting stuck. Safety depends on none of them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct LivenessRules {
    /// A gossip vote replaces its voter's earlier one in switch proofs only once we have replayed its block.
    pub(crate) records_votes_after_replay: bool,
    /// A vote that is too old to land is replaced even while its fork has an unconfirmed duplicate block.
    pub(crate) super_refreshes_on_duplicates: bool,
    /// A vote for another bank hash stops counting against us once its voter agrees with us again.
    pub(crate) accepts_retractions: bool,
    /// A block that we dumped or evicted regains the weight of its votes when we replay it again.
    pub(crate) restores_votes: bool,
    /// A leader's vote for its own block counts for the ID of the block that it signed.
    pub(crate) infers_leaders_block_id: bool,
    /// Once the root has left the fork of a purged vote, every fork counts toward a switch proof.
    pub(crate) forgets_pruned_ancestors: bool,
    /// A last vote with a wrong bank hash is replaced by one for the tip of its fork, if we have no switch proof.
    pub(crate) replaces_mismatched_votes: bool,
    /// The vote threshold applies earlier. It is off until the node runs short of leader slots.
    pub(crate) keeps_lockouts_short: bool,
}

impl LivenessRules {
    pub(super) const ALL: Self = Self {
        records_votes_after_replay: true,
        super_refreshes_on_duplicates: true,
        accepts_retractions: true,
        restores_votes: true,
        infers_leaders_block_id: true,
        forgets_pruned_ancestors: true,
        replaces_mismatched_votes: true,
        keeps_lockouts_short: false,
    };
}
