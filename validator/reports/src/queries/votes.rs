//! The votes on a block, as one node saw them.

use crate::queries::{NodeId, Numbering};
use serde::{Deserialize, Serialize};

/// How a vote reached a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Route {
    /// The node cast it.
    Own,
    Gossip,
    /// The voter sent it straight to the node.
    Direct,
    /// The node found it in a block.
    Block,
}

/// A Tower BFT vote, or one of Alpenglow's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum VoteKind {
    Tower,
    Notarize,
    NotarizeFallback,
    Skip,
    Finalize,
}

/// What a block has reached on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Milestone {
    Confirmed,
    Rooted,
    Finalized,
    FastCertificate,
    SlowCertificate,
}

/// What one node saw of the votes on a block.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct BlockVotes {
    pub frozen_at: u64,
    /// Each validator's first vote of each kind.
    pub votes: Vec<SeenVote>,
    pub milestones: Vec<Reached>,
    /// When a later block of another fork was confirmed.
    pub overtaken_at: Option<u64>,
}

impl BlockVotes {
    /// The same with the slot numbers that RPC gives.
    #[must_use]
    pub fn numbered(mut self, numbering: &Numbering) -> Self {
        let voted = self.votes.iter_mut().map(|vote| &mut vote.slot);
        for slot in voted.chain(self.milestones.iter_mut().map(|reached| &mut reached.slot)) {
            *slot = numbering.number(*slot);
        }
        self
    }
}

/// A vote, and when it arrived.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SeenVote {
    pub at: u64,
    pub voter: NodeId,
    pub stake_percent: f64,
    /// The block's slot, or a descendant's.
    pub slot: u64,
    pub kind: VoteKind,
    pub route: Route,
}

/// A milestone, and when the block reached it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reached {
    pub at: u64,
    pub milestone: Milestone,
    /// The block's slot, or a descendant's.
    pub slot: u64,
    /// How many of the votes had arrived by then.
    pub votes: usize,
}
