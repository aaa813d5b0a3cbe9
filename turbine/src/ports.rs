//! Turbine's inputs and effects.

use crate::{FecSet, RecoverError, RecoverJob, SendKind, ServedKind, ShredTimeline};
use bytes::Bytes;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    Epoch, Hash, Pubkey, ShredIndex, Signature, Slot,
    alpenglow::{BlockRef, Outline},
    peer::{Addresses, Peer},
    schedule::LeaderSchedule,
    shred::{Gates, Shred, Signed},
    sign::Verifier,
    stakes::EpochStakes,
};
use thiserror::Error;

pub use crate::sender::Sender;

/// An epoch's leader schedule, stakes and feature gates.
#[derive(Clone, Debug)]
pub struct EpochInfo {
    pub epoch: Epoch,
    pub first_slot: Slot,
    /// How many slots it has.
    pub slots: u64,
    pub leaders: Arc<LeaderSchedule>,
    /// Its stakes: the weights of the trees.
    pub stakes: Arc<EpochStakes>,
    /// The protocol changes that are active in it.
    pub gates: Gates,
}

impl EpochInfo {
    /// The first slot after it.
    #[must_use]
    pub fn end(&self) -> Slot {
        self.first_slot.saturating_add(self.slots)
    }

    /// The leader of one of its slots.
    #[must_use]
    pub fn leader(&self, slot: Slot) -> Option<Pubkey> {
        self.leaders.get(slot.since(self.first_slot)?.get())
    }
}

/// An input to Turbine.
#[derive(Debug)]
pub enum Input {
    /// A datagram that arrived through Turbine, over QUIC or UDP. A shred is authenticated by its leader's signature.
    ///
    /// The verification queue is divided among senders, and the shred counts against the share of `from`. If `from` is
    /// the authenticated leader of the slot, the shred has bypassed the tree.
    Shred { bytes: Bytes, from: Sender },
    /// The data shreds of a block that bulk sync fetched from a peer and verified. They are assembled and stored, but
    /// never retransmitted.
    Synced { from: Pubkey, shreds: Vec<Shred<Signed>> },
    /// Bulk sync fetches the slots below this one, so repair leaves them alone. With [`Slot::ZERO`], repair handles
    /// all.
    RepairFrom(Slot),
    /// A datagram on the repair socket: a shred with a nonce, or a ping.
    RepairResponse { from: SocketAddr, bytes: Bytes },
    /// A datagram on the `serve_repair` socket.
    RepairRequest { from: SocketAddr, bytes: Bytes },
    /// The result of [`Effect::Verify`], with its id: for each item, whether the signature is valid.
    Verified { id: u64, valid: Vec<bool> },
    /// The result of [`Effect::Recover`]: what [`RecoverJob::run`] returned.
    Recovered {
        id: u64,
        outcome: Result<Vec<Shred<Signed>>, RecoverError>,
    },
    /// An FEC set of our own block. Its shreds are assembled and stored like any others, and broadcast to the roots of
    /// their trees.
    Broadcast { set: FecSet },
    /// Shreds from the ledger, of a block of ours that did not propagate. They are broadcast again.
    Rebroadcast { shreds: Vec<Bytes> },
    /// Shreds read from the ledger after a restart. They were verified before they were stored; they are assembled, but
    /// neither retransmitted nor stored again.
    Stored { shreds: Vec<Bytes> },
    /// An epoch became known, or changed.
    Epoch(EpochInfo),
    /// The list of gossip peers changed.
    Peers(Arc<Vec<Peer>>),
    /// The root moved. The slot and all below it are dropped from memory.
    Root(Slot),
    /// The slot that the clock says is current.
    Tip(Slot),
    /// A feature gate has changed how long a slot lasts, and so when its shreds are overdue.
    SlotTime(Duration),
    /// A peer has announced these slots as complete, so repair asks it first. Slots too far above the
    /// root are ignored.
    Announced { from: Pubkey, slots: Vec<Slot> },
    /// Slots to repair first, most important first: parents that replay lacks, slots that were voted for.
    Wanted(Vec<Slot>),
    /// Purge a slot and repair it again. Any block is accepted, unless an earlier [`Input::Choose`] rules it out.
    Forget(Slot),
    /// Ask a sample of peers for the bank hashes of a slot and its ancestors. If over half of them agree, the result
    /// comes as [`Effect::Ancestors`]; otherwise nothing comes.
    RequestAncestorHashes(Slot),
    /// Purge a slot, and set which of its duplicate blocks to accept for as long as it is above the root. A block has
    /// *lost* if we dumped it because the cluster duplicate-confirmed a different one.
    ///
    /// | `block_id` | `lost` | accepted from now on |
    /// |---|---|---|
    /// | `Some` | any | only that block |
    /// | `None` | `Some` | any block but that one and the recent ones that lost before it |
    /// | `None` | `None` | any block: earlier restrictions are lifted |
    Choose {
        slot: Slot,
        /// The id of the block to accept, if it is known: the Merkle root of its last FEC set.
        block_id: Option<Hash>,
        /// The id of the block that lost, if we had all of it.
        lost: Option<Hash>,
        /// Whether to repair the slot. Otherwise it is assembled only if it arrives.
        fetch: bool,
    },
    /// Fetch the block with this id, whichever block the window holds for its slot. It comes as [`Effect::Fetched`].
    Fetch(BlockRef),
}

/// A leader's signature to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifyItem {
    /// The expected signer: the slot's leader, or our tree parent for a retransmitter signature.
    pub leader: Pubkey,
    /// The message that should be signed: the Merkle root of an FEC set.
    pub root: Hash,
    pub signature: Signature,
}

impl VerifyItem {
    /// Whether the leader signed the root. This is strict Ed25519 verification, and takes about 40 microseconds.
    #[must_use]
    pub fn check(&self, verifier: &Verifier) -> bool {
        verifier.holds_once(&self.leader, self.root.as_ref(), &self.signature)
    }
}

/// A node's TVU addresses, at which it receives shreds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// For QUIC datagrams, which are preferred.
    pub tvu_quic: Option<SocketAddr>,
    /// For UDP.
    pub tvu: Option<SocketAddr>,
}

impl Route {
    /// The route to a peer, or `None` if it has no TVU address.
    #[must_use]
    pub fn of(addresses: &Addresses) -> Option<Self> {
        Self::new(addresses.tvu_quic, addresses.tvu)
    }

    /// Returns `None` if there is neither address.
    fn new(tvu_quic: Option<SocketAddr>, tvu: Option<SocketAddr>) -> Option<Self> {
        if tvu_quic.is_none() && tvu.is_none() {
            return None;
        }
        Some(Self { tvu_quic, tvu })
    }

    /// Keeps the addresses that pass their test. Returns `None` if none is left.
    pub(crate) fn filter(
        self,
        quic: impl FnOnce(&SocketAddr) -> bool,
        udp: impl FnOnce(&SocketAddr) -> bool,
    ) -> Option<Self> {
        Self::new(self.tvu_quic.filter(quic), self.tvu.filter(udp))
    }

    /// Keeps the addresses that our IPv4 sockets can reach.
    pub(crate) fn ipv4_only(self) -> Option<Self> {
        self.filter(SocketAddr::is_ipv4, SocketAddr::is_ipv4)
    }
}

/// Which of a node's two shred feeds a shred belongs to (protocol/turbine.md#shred-feed).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorKind {
    /// The shreds of its own blocks.
    Own,
    /// Other leaders' shreds that came through Turbine, or that it recovered from those.
    Retransmitted,
}

/// Which shred feeds have receivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mirrors {
    pub own: bool,
    pub retransmitted: bool,
}

/// What is sent from the repair socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairKind {
    /// A request for one shred.
    Window,
    /// A request for the highest shred of a slot.
    Highest,
    /// A request for the highest shreds of a slot and its ancestors.
    Orphan,
    /// A request for the bank hashes of a slot and its ancestors.
    Ancestors,
    /// The answer to a repair server's ping.
    Pong,
    /// A request for a part of the block with a given id.
    ById,
}

/// Why a slot is marked dead.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum DeadReason {
    /// Its leader signed two versions of an FEC set.
    #[error("its leader signed conflicting FEC sets")]
    ForkedSet,
    /// A shred is marked as the last, but later ones are there.
    #[error("its leader sent shreds beyond the one marked last")]
    LastTooEarly,
    /// An FEC set decodes to shreds that are never valid.
    #[error("its leader signed an FEC set that contains invalid shreds")]
    CorruptSet,
    /// The shreds of one FEC set name different parents.
    #[error("its leader signed shreds with conflicting parents")]
    Parent,
}

/// How two shreds of a leader contradict each other.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq, PartialOrd, Ord)]
pub enum DuplicateReason {
    /// One FEC set with two Merkle roots.
    #[error("conflicting Merkle roots for an FEC set")]
    ForkedSet,
    /// One shred signed twice: same slot, index and kind, different bytes.
    #[error("conflicting shreds at the same index")]
    SameIndex,
    /// One FEC set with two erasure codes.
    #[error("conflicting erasure configs for an FEC set")]
    ErasureLayout,
    /// One is marked as the last of the slot, the other lies beyond it.
    #[error("a shred beyond the last index")]
    BeyondLast,
    /// They name different parents for the slot.
    #[error("conflicting parents")]
    Parent,
    /// Two adjacent FEC sets of which the second does not chain to the root of the first.
    #[error("an FEC set that does not chain to the previous one")]
    ChainedRoot,
}

/// An output of Turbine.
#[derive(Debug)]
pub enum Effect {
    /// Verify signatures, and respond with [`Input::Verified`] and the same id.
    Verify { id: u64, items: Vec<VerifyItem> },
    /// Recover an FEC set on the thread pool, and respond with [`Input::Recovered`].
    Recover(RecoverJob),
    /// Send a shred to a peer's TVU: over QUIC if the peer supports it, or else over UDP.
    Send {
        to: Pubkey,
        addresses: Route,
        shred: Bytes,
        kind: SendKind,
        /// The receiver's layer in the tree: 0 for the root.
        layer: u8,
    },
    /// Copy a shred to the receivers outside the cluster.
    Mirror { shred: Bytes, kind: MirrorKind },
    /// Send a datagram from the repair socket.
    SendRepair {
        to: SocketAddr,
        bytes: Bytes,
        kind: RepairKind,
    },
    /// Send a datagram from the `serve_repair` socket.
    SendServed {
        to: SocketAddr,
        bytes: Bytes,
        kind: ServedKind,
    },
    /// Store these shreds: data shreds received, recovered or made, and coding shreds received or made.
    Store { shreds: Vec<Shred<Signed>> },
    /// The first data shred of a slot arrived.
    SlotStarted { slot: Slot, parent: Slot },
    /// An entry batch. The batches of a slot come in order, from index 0, without gaps.
    Data {
        slot: Slot,
        parent: Slot,
        /// The encoded entries. Empty if there are none.
        batch: Bytes,
        /// The index of the batch's first shred.
        first_index: ShredIndex,
        /// The index after its last shred.
        end_index: ShredIndex,
        /// Whether this batch ends the block.
        last_in_slot: bool,
    },
    /// All data shreds of a slot are here, and all of its [`Effect::Data`] were sent before.
    Complete {
        slot: Slot,
        parent: Slot,
        /// The number of its data shreds.
        shreds: u32,
        /// How many of them were recovered by erasure decoding.
        recovered: u32,
        /// How many of them came through repair.
        repaired: u32,
        /// The Merkle root of its last FEC set. `None`: the last 32 data shreds do not share one
        /// (protocol/turbine.md#chaining).
        block_id: Option<Hash>,
    },
    /// A slot cannot become a valid block. No more effects follow for it.
    Dead { slot: Slot, why: DeadReason },
    /// A slot's leader equivocated. `first` is the shred that we had, and `second` conflicts with it. Reported once for
    /// each slot and [`DuplicateReason`].
    Duplicate {
        slot: Slot,
        first: Bytes,
        second: Bytes,
        why: DuplicateReason,
        /// The proof that gossip spreads to convince others ([`crate::window::duplicate_proof`]), at most once for each
        /// slot. `None`: the pair proves nothing to others, or the slot already had a proof.
        proof: Option<Bytes>,
    },
    /// Over half of the peers that were asked agree on these bank hashes of a slot and its ancestors, as the cluster
    /// confirmed them: the slot first, then downwards.
    Ancestors { slot: Slot, hashes: Vec<(Slot, Hash)> },
    /// How the shreds of a slot arrived. Sent when its block is complete, and again when the root passes it if more
    /// arrived since.
    ShredTimeline { slot: Slot, timeline: Box<ShredTimeline> },
    /// All data shreds of a block that was asked for by its id, in order. They are neither assembled nor stored.
    Fetched {
        block: BlockRef,
        outline: Outline,
        shreds: Vec<Bytes>,
    },
}
