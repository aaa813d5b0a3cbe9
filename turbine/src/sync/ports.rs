//! The inputs and effects of bulk sync.

use super::{
    check::{RangeCheck, RangeChecked},
    progress::Progress,
    refusal::Refusal,
    wire::StoredBlock,
};
use crate::ports::EpochInfo;
use bytes::Bytes;
use std::{fmt, net::SocketAddr, sync::Arc};
use sundog_types::{
    Hash, Pubkey, Slot,
    peer::Peer,
    shred::{Shred, Signed},
};

/// A link to another node. The transport numbers the links, and never reuses a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(u64);

impl LinkId {
    /// The link with this number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Its number.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for LinkId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The state of this node's chain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChainState {
    pub root: Slot,
    /// The block id (the Merkle root of the last FEC set) of the root's block, if known.
    pub root_id: Option<Hash>,
    /// The ledger has every finalized block from this slot on.
    pub lowest: Slot,
    /// The highest slot with a complete block.
    pub highest: Slot,
    /// The last slot that was replayed.
    pub applied: Slot,
    /// The block id of the last replayed block, if known.
    pub applied_id: Option<Hash>,
    /// The highest slot that the cluster seems to work on, according to votes, gossip and shreds. It is unverified, so
    /// it can make the node check whether it is behind, but the peers' roots decide what is fetched.
    pub tip: Slot,
}

/// What to read from the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadTarget {
    /// The finalized blocks of the slots `from..from + count`, in order: at or below the root and on its chain. Reading
    /// stops after the block that brings the shreds to `bytes_max` bytes.
    Range { from: Slot, count: u64, bytes_max: usize },
    /// One complete block, finalized or not, by the Merkle root of its last FEC set. If the ledger has a different
    /// block in the slot, the response is empty.
    Block { slot: Slot, block_id: Hash },
}

/// A read from the ledger. Its id returns with the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    pub id: u64,
    pub what: LoadTarget,
}

/// What was read from the ledger.
#[derive(Clone, Debug)]
pub struct Loaded {
    pub id: u64,
    /// The blocks by slot.
    pub blocks: Vec<StoredBlock>,
    /// The first slot that was not looked at: `from + count`, or less if `bytes_max` was reached. Not used for a single
    /// block.
    pub next: Slot,
    /// The ledger has every finalized block from this slot on.
    pub lowest: Slot,
}

/// An input to bulk sync.
#[derive(Debug)]
pub enum Input {
    /// A link to this peer is open, and the transport has authenticated the other end. `dialed`: whether this node
    /// opened it with [`Effect::Dial`]; then the address is the one that was dialed.
    Opened {
        link: LinkId,
        peer: Pubkey,
        address: SocketAddr,
        dialed: bool,
    },
    /// A dial failed.
    DialFailed { peer: Pubkey, address: SocketAddr },
    /// A frame arrived, without its length field.
    Frame { link: LinkId, bytes: Bytes },
    /// A frame was announced with a length of more than [`super::SyncConfig::frame_bytes_max`]. Neither it nor anything
    /// after it is read.
    Oversized { link: LinkId, bytes: u64 },
    /// A link is closed, by either side or by a failure.
    Closed { link: LinkId },
    /// The registry of peers changed.
    Peers(Arc<Vec<Peer>>),
    /// An epoch became known, or changed.
    Epoch(EpochInfo),
    /// This node's chain moved.
    Chain(ChainState),
    /// The response to [`Effect::Load`]. Without blocks if there are none, or if the read failed.
    Loaded(Loaded),
    /// The response to [`Effect::Check`].
    Checked(Box<RangeChecked>),
    /// A block from [`Effect::Block`] proved invalid when it was replayed.
    Dead { slot: Slot },
    /// Fetch a block that the node lacks but knows by its id: the Merkle root of its last FEC set.
    Wanted { slot: Slot, block_id: Hash },
}

/// An output of bulk sync.
#[derive(Debug)]
pub enum Effect {
    /// Open a link to the node that should be at an address. Respond with [`Input::Opened`] or [`Input::DialFailed`].
    Dial { peer: Pubkey, address: SocketAddr },
    /// Send a frame. The length field is added when it is written.
    Send { link: LinkId, frame: Bytes },
    /// Close a link once everything sent on it is written. No more of its frames come in.
    Close { link: LinkId },
    /// Read from the ledger and respond with [`Input::Loaded`].
    Load(Load),
    /// Run [`RangeCheck::run`] on the pool and respond with [`Input::Checked`].
    Check(Box<RangeCheck>),
    /// The data shreds of a complete block, by index, as a peer served them, signed by the block's leader. Blocks of
    /// the chain come in order, each on the one before. After a rewind, slots come again, perhaps with a different
    /// block.
    Block {
        from: Pubkey,
        slot: Slot,
        shreds: Vec<Shred<Signed>>,
    },
    /// Repair should leave slots below this one alone. With slot 0, it repairs all again.
    RepairFrom(Slot),
    /// How far the node has come. Sent at most once a second.
    Progress(Progress),
    /// The last replayed slot is close to the peers' roots, so Turbine and repair take over.
    CaughtUp { at: Slot },
    /// No peer has the block after the last replayed one any more; `lowest` is the lowest that any has. Reported once.
    /// The operator must start from a snapshot or a newer ledger.
    Stranded { lowest: Slot, applied: Slot },
    /// This node refused a peer. Only for the log; the peer is told with a frame.
    Refused {
        peer: Pubkey,
        address: SocketAddr,
        why: Refusal,
    },
    /// A peer refused this node, and explains it in words. Only for the log.
    RefusedBy {
        peer: Pubkey,
        address: SocketAddr,
        why: Refusal,
        detail: String,
    },
}
