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

/// A block that was executed and frozen.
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
    /// A block was executed and frozen.
    Frozen(Block),
    /// The block of a slot can never be executed here.
    Dead(Slot),
    /// Two versions of the slot's block exist: a proof was seen.
    Duplicate(Slot),
    /// A vote for a block seen in gossip, at the TPU or in a block, its signature and its authorised voter checked. The
    /// block id is zero if the vote names none: a leader does not know that of its own block.
    VoteSeen {
        vote_account: Pubkey,
        slot: Slot,
        hash: Hash,
        block_id: Hash,
    },
    /// The stakes of an epoch from its first slot on, fixed by the root: whose votes for its blocks count. If this input
    /// does not come, the epoch's first block supplies the stakes.
    Epoch { first: Slot, stakes: Arc<EpochStakes> },
    /// A node says that it has the block of a slot (protocol/gossip.md#epoch-slots): it counts towards propagation.
    Announced { node: Pubkey, slot: Slot },
    /// The answer to [`Effect::OtherVersion`]: this node's version of the slot was thrown away with everything built on
    /// it, and the other one is being fetched.
    Forgotten {
        slot: Slot,
        /// Whether votes of more than 52 % of the stake show that the cluster chose another version. The word of peers
        /// alone is enough to throw a block away, but releases this node from no lockout.
        proven: bool,
    },
    /// A vote from this node's account, seen outside of blocks or known from the start. This run, an earlier run or
    /// another instance may have cast it.
    OwnVote(VoterState),
    /// This node has caught up with the cluster, and would have seen votes from an earlier run in blocks or gossip.
    CaughtUp,
    /// The blocks that an earlier run executed have been replayed, or never will be: the own votes in them are known.
    Reexecuted,
    /// The tower of the [`Effect::Save`] with this id is durable.
    Saved { id: u64 },
}

/// An effect that [`crate::Consensus`] asks for.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Write the whole tower file so that it survives a crash, then answer [`Input::Saved`] with this id. The vote is
    /// sent only after that, and until then no other vote is decided.
    Save { id: u64, bytes: Vec<u8> },
    /// Sign and send a vote for `last_slot`, in a transaction with the last blockhash of another block. Repeated with a
    /// newer blockhash for a vote that has not landed.
    Vote {
        vote: VoteOnWire,
        blockhash_of: Slot,
        last_slot: Slot,
    },
    /// The root moved to a block that was executed here: blocks that do not descend from it are gone.
    Root { slot: Slot },
    /// Build on this block from now on. It was executed here.
    Reset { slot: Slot },
    /// More than two thirds of the stake voted for exactly this block, which is executed here. Ancestors
    /// are confirmed with it; slots only rise.
    Confirmed { slot: Slot, hash: Hash },
    /// More than two thirds of the stake have this block or a descendant as root; it is the newest such one. Slots only
    /// rise, and [`Effect::Root`] has come for the slot or a later one.
    Finalized { slot: Slot },
    /// More than 52 % of the stake voted for a version of a block, with this bank hash, that this node does not have: its
    /// own has another bank hash, or is dead. Throw it away and repair the slot.
    OtherVersion { slot: Slot, hash: Hash },
    /// This node executes a block differently from the others. It stops voting until it is restarted.
    Diverged(Divergence),
    /// A block that more than two thirds of the stake had confirmed is not on the chain that was rooted: somebody
    /// broke the voting rules.
    Abandoned { slot: Slot, hash: Hash, root: Slot },
    /// This node did not vote for the heaviest block. Reported when the block or the kind of reason changes.
    Abstained { slot: Slot, why: Abstain },
}

/// A block for which more than a third of the stake voted with another bank hash than this node has, and too little with
/// this node's.
#[derive(Clone, Debug, PartialEq)]
pub struct Divergence {
    pub slot: Slot,
    /// The bank hash here.
    pub ours: Hash,
    /// The bank hash that the others have.
    pub theirs: Hash,
    /// Stake that voted for the others' hash, in lamports.
    pub stake: u64,
    /// All stake, in lamports.
    pub total: u64,
    /// Who voted for the others' hash.
    pub voters: Vec<Pubkey>,
}
