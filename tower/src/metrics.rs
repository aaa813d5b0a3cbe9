//! What the machine counts.

use crate::decision::Reset;
use std::collections::BTreeMap;
use sundog_types::metrics::Tally;

sundog_types::reasons! {
    /// Why an input changed nothing.
    pub enum DropReason {
        /// The slot is not above the root.
        BelowRoot = "below_root",
        /// The block or vote is known.
        Known = "known",
        /// Another version of the slot's block is in the tree.
        OtherVersion = "other_version",
        /// The parent is not in the tree, or has another bank hash.
        UnknownParent = "unknown_parent",
        /// The tree is full of blocks that must stay.
        TreeFull = "tree_full",
        /// The voter has no stake.
        Unstaked = "unstaked",
        /// The voter has as many newer votes as are remembered, or the vote is below the root.
        Stale = "stale",
    }
}

/// Counters since the machine started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metrics {
    /// Frozen blocks inserted into the tree.
    pub blocks: u64,
    /// Votes decided and saved.
    pub votes: u64,
    /// Votes sent again because they did not land.
    pub refreshed: u64,
    /// Votes that left the previous vote's fork.
    pub switches: u64,
    /// Times the block to build on changed, by why the new one was chosen.
    pub resets: Tally<Reset>,
    /// Votes for the tip of the last vote's fork, cast because the last vote could no longer land.
    pub super_refreshed: u64,
    /// Optimistically confirmed blocks that were not rooted.
    pub abandoned: u64,
    /// Times the root moved.
    pub roots: u64,
    /// Times we adopted a newer tower from our vote account.
    pub adopted: u64,
    /// Votes seen outside of blocks that were counted.
    pub votes_heard: u64,
    /// Blocks evicted because the tree was full.
    pub evicted: u64,
    /// Blocks not voted for, by [`crate::Abstain::name`].
    pub abstained: BTreeMap<&'static str, u64>,
    /// Inputs that changed nothing.
    pub dropped: Tally<DropReason>,
}
