//! Access to raw rows, for repairing the ledger of a stopped node.

use crate::{Ledger, LedgerError, keys};
use sundog_types::{
    Slot,
    shred::MAX_SHREDS_PER_SLOT,
    store::{Batch, Space},
};

/// The slot with which a row is purged. `None` in the spaces that are not ordered by slot.
#[must_use]
pub fn slot_of_row(space: Space, key: &[u8]) -> Option<Slot> {
    let from_slot = match space {
        Space::DataShreds | Space::FecSets | Space::Transactions => key,
        Space::Slots => key.get(1..)?,
        Space::Signatures | Space::Addresses | Space::Accounts | Space::Singles => return None,
    };
    Some(Slot::new(u64::from_be_bytes(*from_slot.first_chunk()?)))
}

/// Stores another ledger's shreds of a slot.
///
/// # Errors
/// If that ledger cannot be read.
pub fn copy_shreds(batch: &mut Batch, source: &Ledger, slot: Slot) -> Result<(), LedgerError> {
    let (from, to) = (keys::slot(slot), keys::slot(slot.next()));
    for space in [Space::FecSets, Space::DataShreds] {
        for (key, row) in source.store.range(space, &from, &to, MAX_SHREDS_PER_SLOT as usize)? {
            batch.put(space, key, row);
        }
    }
    Ok(())
}
