//! Inputs and effects of gossip.

use crate::wire::{duplicate::DuplicateProof, kinds::Vote, value::CrdsData};
use crate::{health::HealthWarning, ingress::Checked};
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};
use sundog_types::{
    Pubkey, Slot,
    peer::{Addresses, Peer},
};

/// What gossip handles.
#[derive(Clone, Debug)]
pub enum Input {
    /// A datagram that passed [`crate::check()`].
    Packet { from: SocketAddr, packet: Checked },
    /// We voted: the transaction (a legacy one) and the newest slot it votes for.
    PublishVote {
        transaction: VersionedTransaction,
        slot: Slot,
    },
    /// Publishes a duplicate block proof, in chunks: two conflicting shreds that the slot's leader signed.
    PublishDuplicate { slot: Slot, proof: Box<DuplicateProof> },
    /// Any other value to publish. Its origin and wallclock are filled in.
    Publish(Box<CrdsData>),
    /// Slots whose blocks we have just completed, in ascending order. They are published in our `EpochSlots`
    /// (protocol/gossip.md#epoch-slots).
    Completed(Vec<Slot>),
    /// The lowest slot of which this node has shreds: published when it changes.
    Lowest(Slot),
    /// The root moved: what others publish about slots at or below it, or more than `window` above it, is ignored.
    Root {
        slot: Slot,
        /// How many slots above the root are of interest: an epoch.
        window: u64,
    },
    /// Our addresses changed.
    Addresses(Box<Addresses>),
    /// Stake by node identity in the current epoch, in lamports.
    Stakes(Arc<BTreeMap<Pubkey, u64>>),
}

/// What gossip asks its caller to do.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Send a datagram from the gossip socket.
    Send { to: SocketAddr, bytes: Bytes },
    /// The peers, ourselves included, by identity; at most one list per round.
    Peers(Arc<Vec<Peer>>),
    /// A vote was received. It may also carry our own identity: from an earlier run, from another instance, or our own
    /// vote coming back. The transaction's own signatures are not verified.
    Vote {
        from: Pubkey,
        transaction: VersionedTransaction,
    },
    /// A staked peer has these slots complete. They are in ascending order, within the window of [`Input::Root`], and
    /// at most [`SPAN`](crate::peer_slots::SPAN) above the root. Each slot is reported once per peer.
    Slots { from: Pubkey, slots: Vec<Slot> },
    /// All chunks of a peer's duplicate block proof have arrived. Nothing in it is verified, not even that the shreds
    /// are well formed.
    Duplicate {
        from: Pubkey,
        slot: Slot,
        proof: Box<DuplicateProof>,
    },
    /// Another instance of this node started after this one. Two must not vote at once: stop this one.
    DuplicateInstance {
        /// When it started, in microseconds since the Unix epoch.
        outset_us: u64,
        /// Where it listens.
        gossip: Option<SocketAddr>,
    },
    /// A warning for the operator. Each kind is emitted at most once a minute.
    HealthWarning(HealthWarning),
}

impl Effect {
    pub(crate) fn vote(vote: &Vote) -> Self {
        Self::Vote {
            from: vote.from,
            transaction: vote.transaction.clone().into(),
        }
    }
}
