//! Turbine's inputs and effects.

use crate::{FecSet, RecoverError, RecoverJob, SendKind, ServedKind, Timeline};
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

/// Who leads and who is staked in an epoch.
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
    /// A datagram that arrived through Turbine, over QUIC or UDP. Shreds are judged by their leader's signature; the
    /// sender matters only when so many wait for verification that each sender is limited to its share.
    Shred { bytes: Bytes, from: Sender },
    /// The data shreds of a block that bulk sync fetched from a peer and checked. They are assembled and stored, never
    /// passed on.
    Synced { from: Pubkey, shreds: Vec<Shred<Signed>> },
    /// Bulk sync fetches the slots below this one, so repair leaves them alone. With [`Slot::ZERO`], repair handles
    /// all.
    RepairFrom(Slot),
    /// A datagram on the repair socket: a shred with a nonce, or a ping.
    RepairResponse { from: SocketAddr, bytes: Bytes },
    /// A datagram on the `serve_repair` socket.
    RepairRequest { from: SocketAddr, bytes: Bytes },
    /// The answer to [`Effect::Verify`], with its id: for each item, whether the signature is valid.
    Verified { id: u64, valid: Vec<bool> },
    /// The answer to [`Effect::Recover`]: what [`RecoverJob::run`] returned.
    Recovered {
        id: u64,
        outcome: Result<Vec<Shred<Signed>>, RecoverError>,
    },
    /// A whole set of this node's own shreds as leader: assembled and stored like others, and sent to the roots of
    /// their trees.
    Own { set: FecSet },
    /// Shreds of this node's own block, read from the ledger, that too few nodes have. They are sent to the roots of
    /// their trees once more.
    OwnAgain { shreds: Vec<Bytes> },
    /// Shreds read from the ledger after a restart. They were verified before they were stored; they are assembled, but
    /// neither retransmitted nor stored again.
    Stored { shreds: Vec<Bytes> },
    /// An epoch became known, or changed.
    Epoch(EpochInfo),
    /// The registry of peers changed.
    Peers(Arc<Vec<Peer>>),
    /// The root moved. The slot and all below it are dropped from memory.
    Root(Slot),
    /// The slot that the clock says is current.
    Tip(Slot),
    /// A feature gate has changed how long a slot lasts, and so when its shreds are overdue.
    SlotTime(Duration),
    /// A peer says that it has these slots in full, so it is asked for them first. Only slots within
    /// `SLOTS_MAX` above the root are noted.
    Announced { from: Pubkey, slots: Vec<Slot> },
    /// Slots to repair first, most important first: parents that replay lacks, slots that were voted for.
    Wanted(Vec<Slot>),
    /// Forget what was assembled of a slot and fetch it again, in whatever version arrives, except one known to have
    /// lost.
    Forget(Slot),
    /// Ask a sample of peers for the bank hashes of a slot and its ancestors. If over half of them agree, the result
    /// comes as [`Effect::Ancestors`]; otherwise nothing comes.
    AskAncestors(Slot),
    /// The cluster confirmed another version of a slot than the one held here. Forget the one held, and gather only the
    /// confirmed one for as long as the slot is above the root.
    Choose {
        slot: Slot,
        /// The Merkle root of the last FEC set of the confirmed version. `None`: unknown, so any version that did not
        /// lose is taken; if `lost` is `None` too, any version at all.
        block_id: Option<Hash>,
        /// The same root of the version that lost, if it was complete.
        lost: Option<Hash>,
        /// Whether to repair the slot. Otherwise it is assembled only if it arrives.
        fetch: bool,
    },
    /// Fetch the block with this id, whatever version of its slot is assembled. It comes as [`Effect::Fetched`].
    Fetch(BlockRef),
}

/// A leader's signature to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifyItem {
    /// Who should have signed.
    pub leader: Pubkey,
    /// The message that should be signed: the Merkle root of an FEC set.
    pub root: Hash,
    pub signature: Signature,
}

impl VerifyItem {
    /// Whether the leader signed the root. Strict Ed25519; takes some 40 microseconds.
    #[must_use]
    pub fn check(&self, verifier: &Verifier) -> bool {
        verifier.holds_once(&self.leader, self.root.as_ref(), &self.signature)
    }
}

/// The addresses at which a node takes shreds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// For QUIC datagrams. Preferred if the peer takes them.
    pub tvu_quic: Option<SocketAddr>,
    /// For UDP.
    pub tvu: Option<SocketAddr>,
}

impl Route {
    /// The route to a peer. `None`: it takes no shreds.
    #[must_use]
    pub fn of(addresses: &Addresses) -> Option<Self> {
        Self {
            tvu_quic: addresses.tvu_quic,
            tvu: addresses.tvu,
        }
        .only(|_| true, |_| true)
    }

    /// The route with only those addresses that pass the tests. `None`: there are none.
    pub(crate) fn only(
        self,
        quic: impl FnOnce(&SocketAddr) -> bool,
        udp: impl FnOnce(&SocketAddr) -> bool,
    ) -> Option<Self> {
        let (tvu_quic, tvu) = (self.tvu_quic.filter(quic), self.tvu.filter(udp));
        tvu_quic.or(tvu).is_some().then_some(Self { tvu_quic, tvu })
    }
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

/// Why a slot is given up.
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
    /// Two neighbouring FEC sets of which the second does not chain to the root of the first.
    #[error("an FEC set that does not chain to the previous one")]
    ChainedRoot,
}

/// An output of Turbine.
#[derive(Debug)]
pub enum Effect {
    /// Check signatures and answer with [`Input::Verified`] and the same id.
    Verify { id: u64, items: Vec<VerifyItem> },
    /// Decode an FEC set on the pool and answer with [`Input::Recovered`].
    Recover(RecoverJob),
    /// Send a shred to a peer's TVU: by QUIC if the peer takes that, else by UDP.
    Send {
        to: Pubkey,
        addresses: Route,
        shred: Bytes,
        kind: SendKind,
        /// The receiver's place in the tree: 0 for the root.
        layer: u8,
    },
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
    /// Store these shreds: data shreds received, recovered or made, and code shreds received or made.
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
        /// (protocol/shreds.md#last-set).
        block_id: Option<Hash>,
    },
    /// A slot cannot become a valid block. No more effects follow for it.
    Dead { slot: Slot, why: DeadReason },
    /// A slot's leader contradicted itself: the shred that was here first, and the one that contradicts it. Reported
    /// once for each slot and [`DuplicateReason`].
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
    Timeline { slot: Slot, timeline: Box<Timeline> },
    /// All data shreds of a block that was asked for by its id, in order. They are neither assembled nor stored.
    Fetched {
        block: BlockRef,
        outline: Outline,
        shreds: Vec<Bytes>,
    },
}
