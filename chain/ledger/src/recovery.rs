//! Access to raw rows, for repairing the ledger of a stopped node.

use crate::{
    Ledger, LedgerError,
    keys::{self, DATA_WINDOW_SLOTS, Family},
    sweep::Sweep,
};
use sundog_types::{
    Slot,
    shred::MAX_SHREDS_PER_SLOT,
    store::{Batch, Space},
};

/// The slots whose blocks may need a row. There are none in the spaces that are not ordered by slot.
#[must_use]
pub fn slots_of_row(space: Space, key: &[u8]) -> Vec<Slot> {
    let from_slot = match space {
        Space::DataShreds | Space::FecSets | Space::Transactions => key,
        Space::Slots => key.get(1..).unwrap_or_default(),
        Space::Signatures | Space::Addresses | Space::Accounts | Space::Singles => &[],
    };
    let Some(last) = from_slot.first_chunk().copied().map(u64::from_be_bytes) else {
        return Vec::new();
    };
    let earlier = if is_large_data(space, key) {
        DATA_WINDOW_SLOTS - 1
    } else {
        0
    };
    (last.saturating_sub(earlier)..=last).map(Slot::new).collect()
}

/// Removes a row, with those that may build on it.
///
/// # Errors
/// If the store fails.
pub fn remove_row(batch: &mut Batch, ledger: &Ledger, space: Space, key: &[u8]) -> Result<(), LedgerError> {
    batch.delete(space, key.to_vec());
    if !is_large_data(space, key) {
        return Ok(());
    }
    let last = slots_of_row(space, key).pop().unwrap_or_default();
    let mut sweep = Sweep {
        store: &*ledger.store,
        room: usize::MAX,
        batch,
    };
    sweep.rows(space, &Family::LargeData.key(last), &Family::LargeData.key(last.next()))
}

fn is_large_data(space: Space, key: &[u8]) -> bool {
    space == Space::Slots && key.first() == Some(&(Family::LargeData as u8))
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
