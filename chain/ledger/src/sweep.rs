//! Removes ranges of rows, a limited number at a time.

use crate::{LedgerError, keys, standalone::forget_indexes};
use sundog_types::store::{Batch, Space, Store};

/// Removes ranges of rows until `room` is used up.
pub(crate) struct Sweep<'a> {
    pub(crate) store: &'a dyn Store,
    /// How many more rows may be removed.
    pub(crate) room: usize,
    /// The batch that collects the removals.
    pub(crate) batch: &'a mut Batch,
}

impl Sweep<'_> {
    /// Removes the rows from key `first` up to, but not including, `last`.
    pub(crate) fn rows(&mut self, space: Space, first: &[u8], last: &[u8]) -> Result<(), LedgerError> {
        for key in self.store.keys(space, first, last, self.room)? {
            // A standalone transaction may have rows in the indexes, which can only be found from its content.
            if space == Space::Transactions && key.len() == keys::INDEXED_BYTES {
                forget_indexes(self.store, self.batch, &key)?;
            }
            self.batch.delete(space, key);
            self.room -= 1;
        }
        Ok(())
    }

    /// Removes shreds and transactions.
    pub(crate) fn blocks(&mut self, first: &[u8], last: &[u8]) -> Result<(), LedgerError> {
        for space in [Space::DataShreds, Space::FecSets, Space::Transactions] {
            self.rows(space, first, last)?;
        }
        Ok(())
    }
}
