//! Removal of old slots.

use crate::{
    Ledger, LedgerError, TRANSACTIONS_PER_BLOCK_MAX,
    keys::{self, Family},
    sweep::Sweep,
};
use sundog_types::{
    Slot,
    shred::{MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND},
    store::{Batch, Space},
};

impl Ledger {
    /// The changes that remove everything stored for slots below [`Self::available_from`], at most `limit` rows at a
    /// time. Empty when nothing is left to remove. Commit the batch before the next call.
    ///
    /// The progress is stored, so that the next call does not scan what was already removed. Rows that do not decode
    /// are removed as well.
    ///
    /// # Errors
    /// If the store fails.
    pub fn purge(&self, limit: usize) -> Result<Batch, LedgerError> {
        let mut batch = Batch::default();
        let below = self.available_from()?;
        let from = self.purged_below();
        if from >= below {
            return Ok(batch);
        }
        let mut sweep = Sweep {
            store: &*self.store,
            room: limit,
            batch: &mut batch,
        };
        // Shreds go first, since they are the bulk.
        sweep.blocks(&keys::slot(from), &keys::slot(below))?;
        sweep.runs(below)?;
        use Family::{AddressTable, Alternate, Duplicate, Meta, Outline, Rooted, Settled, SignatureTable, Timeline};
        for family in [
            SignatureTable,
            AddressTable,
            Family::LargeData,
            Alternate,
            Outline,
            Timeline,
            Duplicate,
            Settled,
            Meta,
            Rooted,
        ] {
            sweep.rows(Space::Slots, &family.key(from), &family.key(below))?;
        }
        if sweep.room > 0 {
            batch.put(Space::Singles, keys::PURGED, keys::slot(below).to_vec());
        }
        Ok(batch)
    }

    /// Nothing is stored below this slot. If the mark does not decode, scans start at slot 0, which only costs time.
    pub(crate) fn purged_below(&self) -> Slot {
        Slot::new(self.number(keys::PURGED, "a purge mark").ok().flatten().unwrap_or(0))
    }

    /// The changes that remove a block that lost to another version: shreds, transactions, metadata and timeline. The
    /// proof that its leader made two versions stays. Queued writes of the slot's first `shreds` shreds are undone as
    /// well.
    ///
    /// # Errors
    /// If the store fails.
    pub fn forget(&self, slot: Slot, shreds: u32) -> Result<Batch, LedgerError> {
        let mut batch = Batch::default();
        let (first, last) = (keys::slot(slot), keys::slot(slot.next()));
        for index in 0..shreds.min(MAX_SHREDS_PER_SLOT) {
            batch.delete(Space::DataShreds, keys::indexed(slot, index).to_vec());
            if index.is_multiple_of(SHREDS_PER_KIND as u32) {
                batch.delete(Space::FecSets, keys::indexed(slot, index).to_vec());
            }
        }
        let room = 2 * MAX_SHREDS_PER_SLOT as usize + TRANSACTIONS_PER_BLOCK_MAX;
        Sweep {
            store: &*self.store,
            room,
            batch: &mut batch,
        }
        .blocks(&first, &last)?;
        use Family::{AddressTable, Meta, Outline, Settled, SignatureTable, Timeline};
        for family in [SignatureTable, AddressTable, Outline, Timeline, Settled, Meta] {
            batch.delete(Space::Slots, family.key(slot).to_vec());
        }
        Ok(batch)
    }
}
