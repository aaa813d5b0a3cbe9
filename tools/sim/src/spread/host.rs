//! One node of the world.

use super::{actor::Actor, shreds::StoredShreds};
use crate::fake_signatures::FakeSigner;
use bytes::Bytes;
use std::{collections::BTreeMap, sync::Arc};
use sundog_turbine::{DeadReason, DuplicateReason, Turbine};
use sundog_types::{Hash, Now, Pubkey, Slot, sign::Sign as _};

/// One node of the world.
pub struct SpreadHost {
    /// Its machine.
    pub turbine: Turbine,
    /// Its key.
    pub identity: Arc<FakeSigner>,
    /// Whether it is running. Messages to a dead node are lost.
    pub alive: bool,
    /// What its machine reported.
    pub reports: Reports,
    /// What it sent.
    pub traffic: Traffic,
    /// The shreds it stored.
    pub(super) stored: Arc<StoredShreds>,
    pub(super) actor: Option<Box<dyn Actor>>,
    /// When its worker pool will have finished all its jobs.
    pub(super) pool_free: Now,
}

impl SpreadHost {
    /// Its identity.
    #[must_use]
    pub fn key(&self) -> Pubkey {
        self.identity.identity()
    }
}

/// A block that is complete at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Completed {
    /// When it became complete.
    pub at: Now,
    /// The number of its data shreds.
    pub shreds: u32,
    /// How many of them were recovered by erasure decoding.
    pub recovered: u32,
    /// How many of them arrived by repair.
    pub repaired: u32,
    /// The root of its last FEC set.
    pub block_id: Option<Hash>,
}

/// A contradiction in what a leader signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contradiction {
    pub slot: Slot,
    /// The kind of contradiction.
    pub why: DuplicateReason,
    /// The proof for gossip, if there is one.
    pub proof: Option<Bytes>,
}

/// What a machine reported.
#[derive(Clone, Debug, Default)]
pub struct Reports {
    /// Complete blocks. If a block was fetched again, this describes the first time.
    pub complete: BTreeMap<Slot, Completed>,
    /// Slots given up, and why.
    pub dead: BTreeMap<Slot, DeadReason>,
    /// Contradictions of leaders, in order.
    pub duplicates: Vec<Contradiction>,
    /// How many times a block was reported complete again without having been forgotten. Should be 0.
    pub completed_again: u64,
}

/// What a node sent, counting only datagram payloads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Total bytes.
    pub bytes: u64,
    /// Repair requests, not counting pongs.
    pub requests: u64,
}
