//! Shred storage and verification that simulated nodes share.

use crate::{
    spread::shreds::{SharedShreds, StoredShreds, locked},
    work,
};
use bytes::Bytes;
use std::sync::Arc;
use sundog_turbine::{RecoverError, RecoverJob, ShredSource, VerifyItem};
use sundog_types::{
    ShredIndex, Slot,
    shred::{Shred, Signed},
};

/// One copy of every data shred.
#[derive(Debug, Default)]
pub struct Library(Arc<SharedShreds>);

impl Library {
    /// Drops the shreds of earlier slots.
    pub fn forget_below(&self, slot: Slot) {
        locked(&self.0).retain(|(stored, ..), _| *stored >= slot);
    }
}

/// The shreds of a [`Library`] that one node has.
#[derive(Debug)]
pub struct Shelf(StoredShreds);

impl Shelf {
    /// A node without shreds.
    pub fn new(library: Arc<Library>) -> Self {
        Self(StoredShreds::new(Arc::clone(&library.0)))
    }

    /// Stores the data shreds among these.
    pub fn store(&self, shreds: &[Shred<Signed>]) {
        self.0.store(shreds);
    }

    /// Forgets earlier slots, for this node only.
    pub fn forget_below(&self, slot: Slot) {
        locked(&self.0.sets).retain(|(stored, _), _| *stored >= slot);
    }
}

impl ShredSource for Shelf {
    fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes> {
        self.0.data_shred(slot, index)
    }

    fn highest_data_shred(&self, slot: Slot) -> Option<Bytes> {
        self.0.highest_data_shred(slot)
    }

    fn parent(&self, slot: Slot) -> Option<Slot> {
        self.0.parent(slot)
    }
}

/// Verifies and recovers shreds once for all nodes, and counts the cache misses.
#[derive(Debug, Default)]
pub struct Work {
    cache: work::Work,
    pub checked: u64,
    pub decoded: u64,
}

impl Work {
    /// Whether each signature is valid.
    pub fn verify(&mut self, items: &[VerifyItem]) -> Vec<bool> {
        let mut valid = Vec::new();
        for item in items {
            self.checked += u64::from(!self.cache.verified.contains_key(&(item.root, item.signature, item.leader)));
            valid.extend(self.cache.verify(std::slice::from_ref(item)));
        }
        valid
    }

    /// Recovers the missing shreds of an FEC set.
    pub fn recover(&mut self, job: RecoverJob) -> (u64, Result<Vec<Shred<Signed>>, RecoverError>) {
        if let Some(shred) = job.shreds.first() {
            self.decoded += u64::from(!self.cache.sets.contains_key(&(shred.merkle_root(), shred.signature())));
        }
        self.cache.recover(job)
    }
}
