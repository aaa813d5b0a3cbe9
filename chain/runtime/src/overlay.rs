//! The accounts that a scan takes from memory, because the store has them in another state or not at all.

use crate::{
    layers::{Seeded, Stored},
    undo::{Cursor, Expired},
};
use indexmap::IndexMap;
use std::collections::BTreeMap;
use sundog_types::Pubkey;

/// Runs alongside the store's rows, by address. The store may be ahead of the scanned bank or behind it, and may change
/// between any two rows.
pub(crate) struct Overlay<'a> {
    /// Those that the scan has not reached. One without lamports does not exist.
    accounts: BTreeMap<Pubkey, Stored>,
    /// The lowest of them. Most rows lie below it, and cost only this comparison.
    lowest: Option<Pubkey>,
    /// The address of the store's last row.
    reached: Option<Pubkey>,
    /// `None` if the scan follows the root.
    later_blocks: Option<Cursor<'a>>,
}

impl<'a> Overlay<'a> {
    /// Where they differ, a bank's own changes `above` the root count first, then what later blocks have replaced, and
    /// then the root's `unwritten` accounts.
    pub(crate) fn new(
        above: BTreeMap<Pubkey, Stored>,
        later_blocks: Option<Cursor<'a>>,
        unwritten: &IndexMap<Pubkey, Stored, Seeded>,
    ) -> Self {
        let mut overlay = Self {
            accounts: above,
            lowest: None,
            reached: None,
            later_blocks,
        };
        // If the bank has expired, it has still expired at the first row.
        let _ = overlay.undo_later_blocks();
        for (key, stored) in unwritten {
            overlay.accounts.entry(*key).or_insert_with(|| stored.clone());
        }
        overlay.find_lowest();
        overlay
    }

    /// Visits the accounts below a row that the store has just returned, or all if it has no more. Returns whether the
    /// scan goes on, which it does not once the bank has expired.
    pub(crate) fn visit_below(&mut self, row: Option<Pubkey>, visit: &mut impl FnMut(Pubkey, Stored) -> bool) -> bool {
        if self.later_blocks.as_ref().is_some_and(Cursor::is_behind) && self.undo_later_blocks().is_err() {
            return false;
        }
        self.reached = row;

        while self.lowest.is_some_and(|lowest| row.is_none_or(|row| lowest < row)) {
            let (key, stored) = self.pop_lowest();
            if !visit(key, stored) {
                return false;
            }
        }
        true
    }

    /// The account that replaces a row, after those below it were visited.
    pub(crate) fn take(&mut self, row: Pubkey) -> Option<Stored> {
        if self.lowest == Some(row) {
            Some(self.pop_lowest().1)
        } else {
            None
        }
    }

    fn undo_later_blocks(&mut self) -> Result<(), Expired> {
        let Some(cursor) = &mut self.later_blocks else {
            return Ok(());
        };
        for block in cursor.advance()? {
            for (key, before) in block.replaced().filter(|(key, _)| Some(**key) > self.reached) {
                // The first block to change an account has it as the bank does.
                let stored = || before.map(|account| block.stored_before(account)).unwrap_or_default();
                self.accounts.entry(*key).or_insert_with(stored);
            }
        }
        self.find_lowest();
        Ok(())
    }

    fn pop_lowest(&mut self) -> (Pubkey, Stored) {
        let lowest = self.accounts.pop_first().expect("it has a lowest address");
        self.find_lowest();
        lowest
    }

    fn find_lowest(&mut self) {
        self.lowest = self.accounts.first_key_value().map(|(key, _)| *key);
    }
}
