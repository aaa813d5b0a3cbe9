//! Why a proof proves nothing.

use crate::Checkpoint;

/// Why a proof is refused. Unless it says otherwise, the node is wrong or lies: ask another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The bytes do not decode.
    #[error("the proof is malformed")]
    Malformed,
    /// They are of a later format.
    #[error("the proof has format {0}, which this version cannot read; update it")]
    Format(u8),
    /// No given checkpoint stands for these stakes.
    #[error("the stakes have the checkpoint {0}, which was not given")]
    Stakes(Checkpoint),
    /// The votes may be good, but cannot be weighed.
    #[error(
        "the stakes of epoch {0} are not known; pass the --checkpoint that `sundog light checkpoint --epoch {0}` \
         prints for a node you trust"
    )]
    Epoch(u64),
    /// Not even the length of epochs is known.
    #[error(
        "no stakes are known; pass a newer --checkpoint, which `sundog light checkpoint` prints for a node you trust"
    )]
    NoStakes,
    /// A header is not the parent of the next.
    #[error("the headers do not form a chain")]
    Chain,
    /// A vote is forged, repeated, or for something else.
    #[error("a vote does not count: {0}")]
    Vote(&'static str),
    /// Too little stake has voted.
    #[error("only {percent} % of the stake voted for the block; more than two thirds is required")]
    Minority { percent: u64 },
    /// The voters have not rooted the block.
    #[error("the votes do not show that the block is finalized")]
    NotFinalized,
    /// The transaction is another one, or was changed.
    #[error("the transaction does not have this signature")]
    Signature,
    /// The proof does not lead to this block.
    #[error("the proof is not for this block")]
    OtherBlock,
    /// An account is listed in a way that a sum would not show.
    #[error("an account is repeated, out of order, unchanged or without lamports")]
    Listing,
    /// An account is missing, added or changed.
    #[error("the accounts do not add up to the lattice hash")]
    Sum,
}
