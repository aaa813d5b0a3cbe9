//! The outcome of vote selection: which block to build on, whether to vote, and why.

use crate::fork_choice::BlockKey;
use crate::switch::Switch;
use crate::tower::Abstain;
use sundog_types::Slot;

sundog_types::reasons! {
    /// Why a block was chosen to build on.
    ///
    /// ```text
    ///  last vote                          heaviest block              build on
    ///  none, or at or below the root      any                         Heaviest
    ///  on its fork                        descends from it            Heaviest
    ///  on another fork, proven            any                         Switched
    ///  on another fork, not proven        own fork valid              OwnFork    (its heaviest tip)
    ///                                     own fork a duplicate        Deepest    (its longest chain)
    ///  on an unconfirmed duplicate        an ancestor of the vote     Rollback   (that ancestor, to start a new fork)
    ///  its block was purged               its slot, other version     OtherVersion
    ///                                     anything else               Purged     (left without proof)
    ///  its block is unknown               any                         Stray
    /// ```
    pub enum Reset {
        /// The heaviest block; it is on the last vote's fork.
        Heaviest = "heaviest",
        /// The heaviest block; a switch proof lets us leave the last vote's fork.
        Switched = "switched",
        /// The heaviest block on the last vote's fork. We may not switch yet, and the votes that are locked to this
        /// fork can only land if somebody builds on it.
        OwnFork = "own_fork",
        /// The tip of the longest chain on the last vote's fork, which contains an unconfirmed duplicate block. The
        /// votes that would confirm it may have no other block to land in.
        Deepest = "deepest",
        /// The heaviest block; it is an ancestor of the last vote, which is for an unconfirmed duplicate block or its
        /// descendant.
        Rollback = "rollback",
        /// The heaviest block; it is the duplicate-confirmed version of the last voted slot.
        OtherVersion = "other_version",
        /// The heaviest block; the last vote's block was purged because the cluster chose another version.
        Purged = "purged",
        /// The heaviest block; the last vote is from before a restart, and we do not have its block.
        Stray = "stray",
    }
}

/// Whether to vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// There was nothing to vote for, or no account with stake to vote with.
    Nothing,
    /// The previous vote's tower is still being saved. Selection runs again once it is durable.
    Saving,
    /// We vote for our block in this slot.
    Vote(Slot),
    /// No vote.
    Abstain(Abstain),
}

/// A decision about voting and building.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The heaviest block of all.
    pub best: BlockKey,
    /// Whether the last vote's fork may be left for it.
    pub switch: Switch,
    pub vote: Verdict,
    pub build_on: BlockKey,
    pub reset: Reset,
}
