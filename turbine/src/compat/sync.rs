//! Released items of bulk sync.

use crate::sync::{CheckedBlock, LinkId, Metrics, Refusal};
use sundog_types::{
    Hash, Slot,
    shred::{Shred, Signed},
};

pub mod effect {
    pub use crate::sync::{ChainState, Effect, Input, LinkId, Load, LoadWhat, StoredBlock};
}

#[doc(hidden)]
impl CheckedBlock {
    /// The block's slot.
    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// The parent's slot.
    pub fn parent(&self) -> Slot {
        self.parent
    }

    /// The parent's block id.
    pub fn parent_id(&self) -> Hash {
        self.parent_id
    }

    /// The block id.
    pub fn id(&self) -> Hash {
        self.id
    }

    /// The data shreds, in order.
    pub fn shreds(&self) -> &[Shred<Signed>] {
        &self.shreds
    }
}

#[doc(hidden)]
impl LinkId {
    /// The link's number.
    pub const fn get(self) -> u64 {
        self.0
    }
}

#[doc(hidden)]
impl Metrics {
    /// How often this node refused a peer for a reason.
    pub fn refused(&self, why: Refusal) -> u64 {
        self.refused[why]
    }

    /// How often a peer refused this node for a reason.
    pub fn refused_by(&self, why: Refusal) -> u64 {
        self.refused_by[why]
    }
}
