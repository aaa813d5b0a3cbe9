//! A stand-in for ten thousand ledgers: each node remembers which data shreds it has, but their bytes are stored only
//! once.

use bytes::Bytes;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};
use sundog_turbine::ShredSource;
use sundog_types::{
    FecSetIndex, Hash, ShredIndex, Slot, lock,
    shred::{Kind, Shred, Signed},
};

const SET: u32 = 32;

/// The bytes of all data shreds that any node stored, by slot, index and signed Merkle root.
pub(crate) type SharedShreds = Mutex<BTreeMap<(Slot, ShredIndex, Hash), Bytes>>;

/// What one node stored.
#[derive(Debug)]
pub(crate) struct StoredShreds {
    shared: Arc<SharedShreds>,
    /// For each set, the root of the stored version and a bitmap of its stored data shreds.
    pub(crate) sets: Mutex<BTreeMap<(Slot, FecSetIndex), (Hash, u32)>>,
}

impl StoredShreds {
    /// A ledger without shreds.
    pub(crate) fn new(shared: Arc<SharedShreds>) -> Self {
        Self {
            shared,
            sets: Mutex::default(),
        }
    }

    /// Stores data shreds. Coding shreds are left out, since no node asks for them. A second version of a set replaces
    /// the first.
    pub(crate) fn store(&self, shreds: &[Shred<Signed>]) {
        let (mut sets, mut books) = (lock(&self.sets), lock(&self.shared));
        for shred in shreds.iter().filter(|shred| shred.kind() == Kind::Data) {
            let root = shred.merkle_root();
            let key = (shred.slot(), shred.fec_set_index());
            let (held, stored_bits) = sets.entry(key).or_insert((root, 0));
            if *held != root {
                (*held, *stored_bits) = (root, 0);
            }
            *stored_bits |= 1 << (shred.leaf_index() as u32 % SET);
            books
                .entry((shred.slot(), shred.index(), root))
                .or_insert_with(|| shred.payload().clone());
        }
    }

    /// Forgets slots below this one, which no node serves any more.
    pub(crate) fn forget_below(&self, slot: Slot) {
        let (mut sets, mut books) = (lock(&self.sets), lock(&self.shared));
        *sets = sets.split_off(&(slot, FecSetIndex::ZERO));
        *books = books.split_off(&(slot, ShredIndex::ZERO, Hash::default()));
    }
}

impl ShredSource for StoredShreds {
    fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes> {
        let offset = index.get() % SET;
        let (root, stored_bits) = *lock(&self.sets).get(&(slot, FecSetIndex::new(index.get() - offset)))?;
        let held = stored_bits & 1 << offset != 0;
        held.then(|| lock(&self.shared).get(&(slot, index, root)).cloned())
            .flatten()
    }

    fn highest_data_shred(&self, slot: Slot) -> Option<Bytes> {
        let end = (slot.next(), FecSetIndex::ZERO);
        let highest = {
            let sets = lock(&self.sets);
            let ((_, set), (_, stored_bits)) = sets.range((slot, FecSetIndex::ZERO)..end).next_back()?;
            set.get() + stored_bits.checked_ilog2()?
        };
        self.data_shred(slot, ShredIndex::new(highest))
    }

    fn parent(&self, slot: Slot) -> Option<Slot> {
        Shred::raw(self.highest_data_shred(slot)?).parse().ok()?.parent()
    }
}
