//! Inputs and effects of gossip.

use crate::wire::{duplicate::DuplicateProof, kinds::Vote, value::CrdsData};
use crate::{health::Trouble, ingress::Checked};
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
    /// The leader of a slot made two versions of it: the two shreds that prove it are published in chunks.
    PublishDuplicate { slot: Slot, proof: Box<DuplicateProof> },
    /// Any other value to publish. Its origin and wallclock are filled in.
    Publish(Box<CrdsData>),
    /// Slots whose blocks are now complete here, ascending: published in our epoch slots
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
    /// A node with stake reports that it has these slots complete. They are within the window of [`Input::Root`], but
    /// no farther above the root than [`SPAN`](crate::peer_slots::SPAN), and ascending. Each slot is reported once for
    /// each node.
    Slots { from: Pubkey, slots: Vec<Slot> },
    /// A node reports that a leader made two versions of a slot, and all chunks of its proof have arrived. Nothing in
    /// it is verified, not even that the shreds are shreds.
    Duplicate {
        from: Pubkey,
        slot: Slot,
        proof: Box<DuplicateProof>,
    },
    /// Another instance of this node started after this one. Two must not vote at once: stop this one.
    AnotherInstance {
        /// When it started, in microseconds since the Unix epoch.
        outset_us: u64,
        /// Where it listens.
        gossip: Option<SocketAddr>,
    },
    /// Something that an operator should know; each kind at most once a minute.
    Trouble(Trouble),
}

impl Effect {
    pub(crate) fn vote(vote: &Vote) -> Self {
        Self::Vote {
            from: vote.from,
            transaction: vote.transaction.clone().into(),
        }
    }
}
