//! The inputs and effects of the consensus machine.

use crate::tower::Abstain;
use std::sync::Arc;
use sundog_types::{Hash, Pubkey, Slot, stakes::EpochStakes, vote::VoteOnWire};

/// A vote account, as recorded in a bank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterState {
    pub vote_account: Pubkey,
    /// Its stake in the bank's epoch, in lamports.
    pub stake: u64,
    /// Its tower: slots from oldest to newest with their confirmation counts.
    pub lockouts: Vec<(u64, u32)>,
    pub root: Option<u64>,
    /// The newest timestamp that it voted with, in seconds since the Unix epoch; 0 for none.
    pub last_timestamp: i64,
}

/// A block that was replayed and frozen.
#[derive(Clone, Debug)]
pub struct Block {
    pub slot: Slot,
    /// The slot of the block it is built on.
    pub parent: Slot,
    /// The bank hash of the block it is built on.
    pub parent_hash: Hash,
    /// Its bank hash.
    pub hash: Hash,
    /// The Merkle root of its last FEC set.
    pub block_id: Hash,
    /// The identity of the node that produced it.
    pub leader: Pubkey,
    /// Whether this node produced it.
    pub mine: bool,
    /// Whether this bank gives our vote account to another identity. We then follow the block without voting for it.
    pub is_hot_spare: bool,
    /// Every vote account with stake in the block's epoch, as recorded in this bank, and this node's own account even
    /// without stake in that epoch.
    pub votes: Vec<VoterState>,
    /// All stake of the block's epoch, in lamports.
    pub total_stake: u64,
    /// The stakes of the block's epoch: whose votes for it count, and for how much.
    pub epoch_stakes: Arc<EpochStakes>,
}

/// An input to [`crate::Consensus`].
#[derive(Clone, Debug)]
pub enum Input {
    /// A block was replayed and frozen.
    Frozen(Block),
    /// Our version of the slot's block failed replay.
    Dead(Slot),
    /// We have a proof that the slot's leader signed two blocks.
    Duplicate(Slot),
    /// A vote from gossip, the TPU or a block, whose signature and authorized voter were checked. The block ID is zero
    /// if the vote carries none, as when a leader votes for its own block.
    VoteSeen {
        vote_account: Pubkey,
        slot: Slot,
        hash: Hash,
        block_id: Hash,
    },
    /// The stakes of the epoch that begins at `first`, as fixed by the root. Without this input, the epoch's first
    /// block supplies them.
    Epoch { first: Slot, stakes: Arc<EpochStakes> },
    /// A node lists the slot in its EpochSlots (protocol/gossip.md#epoch-slots), which counts toward propagation.
    Announced { node: Pubkey, slot: Slot },
    /// The response to [`Effect::OtherVersion`]: our version of the slot was dumped with its descendants, and the
    /// other version is being repaired.
    Dumped {
        slot: Slot,
        /// Whether votes of more than 52% of the stake prove that the cluster chose another version. Our peers' word is
        /// enough to dump a block, but releases us from no lockout.
        proven: bool,
    },
    /// A vote from this node's account, seen outside of blocks or known from the start. This run, an earlier run or
    /// another instance may have cast it.
    OwnVote(VoterState),
    /// This node has caught up with the cluster, and would have seen votes from an earlier run in blocks or gossip.
    CaughtUp,
    /// The ledger has been replayed as far as it ever will be, so we know all our votes that landed in it.
    LedgerReplayed,
    /// The tower of the [`Effect::Save`] with this id is durable.
    Saved { id: u64 },
}

/// An effect that [`crate::Consensus`] asks for.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Write the whole tower file durably, then respond with [`Input::Saved`] and this ID. The vote is sent only after
    /// that, and no other vote is cast in the meantime.
    Save { id: u64, bytes: Vec<u8> },
    /// Sign and send a vote for `last_slot`, in a transaction with the last blockhash of another block. Repeated with a
    /// newer blockhash for a vote that has not landed.
    Vote {
        vote: VoteOnWire,
        blockhash_of: Slot,
        last_slot: Slot,
    },
    /// The root moved to a block that we replayed. Blocks that do not descend from it were pruned.
    Root { slot: Slot },
    /// Build on this block, which we replayed, from now on.
    Reset { slot: Slot },
    /// More than two thirds of the stake voted for exactly this block, which we replayed. That confirms its ancestors
    /// too. The slot only increases.
    Confirmed { slot: Slot, hash: Hash },
    /// This is the newest block that more than two thirds of the stake have rooted. The slot only increases, and
    /// [`Effect::Root`] has already reported it or a later one.
    Finalized { slot: Slot },
    /// The cluster duplicate-confirmed this bank hash, but our block is dead or has another. Dump ours and repair the
    /// slot.
    OtherVersion { slot: Slot, hash: Hash },
    /// We replayed a block to a different bank hash than the cluster did. We do not vote while the mismatch lasts.
    Diverged(Divergence),
    /// An optimistically confirmed block is not on the rooted fork, so some validators broke the voting rules.
    Abandoned { slot: Slot, hash: Hash, root: Slot },
    /// This node did not vote for the heaviest block. Reported when the block or the kind of reason changes.
    Abstained { slot: Slot, why: Abstain },
}

/// A bank hash mismatch: more than a third of the stake voted for another bank hash for the same block, and too little
/// voted for ours.
#[derive(Clone, Debug, PartialEq)]
pub struct Divergence {
    pub slot: Slot,
    /// Our bank hash.
    pub ours: Hash,
    /// The other validators' bank hash.
    pub theirs: Hash,
    /// The stake that voted for `theirs`, in lamports.
    pub stake: u64,
    /// All stake, in lamports.
    pub total: u64,
    /// The vote accounts that voted for `theirs`.
    pub voters: Vec<Pubkey>,
}
