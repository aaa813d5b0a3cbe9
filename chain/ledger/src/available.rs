//! The mark below which blocks are cleaned up, and the reads that a purge cannot tear.
//!
//! A purge takes many batches, and a read takes many calls to the store. Two rules keep them apart:
//!
//! 1. The mark only rises, and [`Ledger::purge`] removes only what is below the stored mark.
//! 2. A read looks at the mark *after* its last row. If its slot is not below the mark then, nothing of it was missing.
//!
//! So readers see a purge as a single step, and they take no lock that the node could wait for.

use crate::{
    Ledger, LedgerError,
    keys::{self, Family},
    write::put_available_from,
};
use sundog_types::{
    Slot,
    store::{Batch, Space},
};

/// How often a read is tried. The mark rises about once in sixteen slots, so only a very slow read is overtaken twice.
pub(crate) const READ_ATTEMPTS: usize = 3;

impl Ledger {
    /// The blocks below this slot are cleaned up, although their rows may still be stored.
    ///
    /// # Errors
    /// If the store fails or the mark does not decode.
    pub fn available_from(&self) -> Result<Slot, LedgerError> {
        match self.available_mark()? {
            Some(slot) => Ok(slot),
            None => Ok(self.purged_below()),
        }
    }

    /// `None` in a ledger that no node has opened since the releases without this mark.
    pub(crate) fn available_mark(&self) -> Result<Option<Slot>, LedgerError> {
        Ok(self.number(keys::AVAILABLE, "its first available slot")?.map(Slot::new))
    }

    /// Durably cleans up the blocks below `slot`, unless they are cleaned up already. No node may be running.
    ///
    /// # Errors
    /// If the store fails or the mark does not decode.
    pub fn clean_up_below(&self, slot: Slot) -> Result<(), LedgerError> {
        if slot <= self.available_from()? {
            return Ok(());
        }
        let mut batch = Batch::default();
        put_available_from(&mut batch, slot);
        Ok(self.store.commit(&batch, true)?)
    }

    /// The oldest rooted block that can be read. If there is none, as in a node that has just joined, this is the slot
    /// after the root.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn first_available(&self) -> Result<Slot, LedgerError> {
        self.read_from(Slot::ZERO, |from| {
            let rooted = self.stored_roots(from, Slot::new(u64::MAX), 2)?;
            let Some(oldest) = rooted.first() else {
                return Ok(from);
            };
            // The root of a snapshot is marked as rooted, and has no block.
            if self.store.get(Space::Slots, &Family::Meta.key(*oldest))?.is_some() {
                return Ok(*oldest);
            }
            Ok(rooted.get(1).copied().unwrap_or(oldest.next()))
        })
    }

    /// Confirms that earlier reads of the slots from `slot` on were whole.
    ///
    /// # Errors
    /// [`LedgerError::CleanedUp`] if they may not have been, or if the store fails.
    pub fn ensure_available(&self, slot: Slot) -> Result<(), LedgerError> {
        if slot < self.available_from()? {
            return Err(LedgerError::CleanedUp { slot });
        }
        Ok(())
    }

    /// Reads several slots, from `start` on, as they were between two purges. `read` gets the lowest of them that is
    /// available, and runs again if a purge overtakes it.
    ///
    /// # Errors
    /// Those of `read`, and [`LedgerError::CleanedUp`] if purges keep overtaking it.
    pub fn read_from<T>(
        &self,
        start: Slot,
        mut read: impl FnMut(Slot) -> Result<T, LedgerError>,
    ) -> Result<T, LedgerError> {
        let mut first = start.max(self.available_from()?);
        for _ in 0..READ_ATTEMPTS {
            let found = read(first);
            let available_from = self.available_from()?;
            if first >= available_from {
                return found;
            }
            first = available_from;
        }
        Err(LedgerError::CleanedUp { slot: start })
    }

    /// Reads a part of one slot. If the slot is cleaned up, the result is that of a slot without rows.
    pub(crate) fn read_slot<T: Default>(
        &self,
        slot: Slot,
        read: impl FnOnce() -> Result<T, LedgerError>,
    ) -> Result<T, LedgerError> {
        let found = read();
        if slot < self.available_from()? {
            return Ok(T::default());
        }
        found
    }
}
