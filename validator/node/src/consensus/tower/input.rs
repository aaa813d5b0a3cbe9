//! The inputs that only Tower BFT takes.

use super::dump::Dumped;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, Pubkey, Slot};

pub(crate) enum Input<'a> {
    /// Enough stake is online, so the chain's first slots begin now.
    ClusterOnline,
    /// Turbine can now verify the shreds of another epoch.
    ScheduleExtended,
    /// An earlier run stored shreds of this slot.
    Stored(Slot),
    /// The blocks of that run have been replayed.
    LedgerReplayed,

    /// A vote transaction from gossip, not verified yet.
    GossipVote(Pubkey, Box<VersionedTransaction>),
    /// A vote transaction from gossip, after its signatures are verified.
    VerifiedVote(&'a VersionedTransaction),
    /// A verified vote transaction that was sent straight to this node.
    DirectVote(&'a VersionedTransaction),
    /// A peer says that it has these slots.
    Announced(Pubkey, &'a [Slot]),

    /// The leader of a slot provably signed two blocks.
    Duplicate(Slot),
    /// Peers agree on these bank hashes of a slot and its ancestors.
    Ancestors(&'a [(Slot, Hash)]),
    /// A block has left the forks, and will arrive again.
    Dumped(Dumped),
}
