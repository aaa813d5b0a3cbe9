//! Writes, as changes in a batch. None of them reads.

use crate::{
    SlotMeta,
    error::encode,
    keys::{self, Family},
    packed, packed_set,
};
use bytes::Bytes;
use sundog_types::{
    Hash, Slot,
    shred::{Kind, Shred, Signed},
    store::{Batch, Space},
};

/// Cleans up the blocks below `slot`, which must not be below [`crate::Ledger::available_from`]. Commit it durably.
pub fn put_available_from(batch: &mut Batch, slot: Slot) {
    batch.put(Space::Singles, keys::AVAILABLE, keys::slot(slot).to_vec());
}

/// Stores data shreds. A whole FEC set that is given in order takes less room than its single shreds. Code shreds are
/// skipped: repair and replay only need data.
///
/// The last write wins, even if it is of another version of the slot: a set replaces single shreds, and a single shred
/// stored after a set is read instead of the set's.
pub fn put_shreds(batch: &mut Batch, shreds: &[Shred<Signed>]) {
    let data: Vec<&Shred<Signed>> = shreds.iter().filter(|shred| shred.kind() == Kind::Data).collect();
    let set = |shred: &Shred<Signed>| (shred.slot(), shred.fec_set_index());
    for some in data.chunk_by(|one, other| set(one) == set(other)) {
        let (slot, index) = set(some[0]);
        if let Some(packed) = packed_set::pack(some) {
            for shred in some {
                batch.delete(Space::DataShreds, keys::indexed(slot, shred.index().get()).to_vec());
            }
            batch.put(Space::FecSets, keys::indexed(slot, index.get()).to_vec(), packed);
            continue;
        }
        for shred in some {
            let key = keys::indexed(slot, shred.index().get());
            batch.put(Space::DataShreds, key.to_vec(), packed::pack(shred.payload()));
        }
    }
}

/// Stores the metadata of a slot, replacing what was there. `rooted` is not stored: see [`set_root`].
pub fn put_meta(batch: &mut Batch, slot: Slot, meta: &SlotMeta) {
    batch.put(Space::Slots, Family::Meta.key(slot).to_vec(), encode(meta));
}

/// Makes `slot` the root, and marks it and `chain`, the slots between the old root and it, as rooted.
pub fn set_root(batch: &mut Batch, slot: Slot, chain: &[Slot]) {
    for rooted in chain.iter().chain([&slot]) {
        batch.put(Space::Slots, Family::Rooted.key(*rooted).to_vec(), Bytes::new());
    }
    batch.put(Space::Singles, keys::ROOT, keys::slot(slot).to_vec());
}

/// Stores how the shreds of a slot arrived, replacing what was there. The ledger does not interpret the bytes;
/// [`Ledger::timeline`](crate::Ledger::timeline) returns them as they are.
pub fn put_timeline(batch: &mut Batch, slot: Slot, bytes: Vec<u8>) {
    batch.put(Space::Slots, Family::Timeline.key(slot).to_vec(), bytes);
}

/// Stores a proof that the leader of a slot signed two versions of it, so that it is still known after a restart.
pub fn put_duplicate(batch: &mut Batch, slot: Slot, proof: Bytes) {
    batch.put(Space::Slots, Family::Duplicate.key(slot).to_vec(), proof);
}

/// Stores the bank hash of the version of a slot that the cluster settled on, by votes for it or for its descendants.
pub fn put_settled(batch: &mut Batch, slot: Slot, hash: &Hash) {
    batch.put(
        Space::Slots,
        Family::Settled.key(slot).to_vec(),
        Bytes::copy_from_slice(hash.as_ref()),
    );
}

/// Records that this node has led, or is about to lead, `slot`. Commit it durably before the first shred of the slot is
/// sent.
pub fn put_led(batch: &mut Batch, slot: Slot) {
    batch.put(Space::Singles, keys::LED, keys::slot(slot).to_vec());
}
