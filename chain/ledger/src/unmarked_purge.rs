//! Purges by the releases that had no mark of the first available slot.
//!
//! They removed the single shreds of all old slots, then their FEC sets, then their results, and their metadata last.
//! They recorded only the end of a purge. So if one was interrupted, only the missing shreds show how far it reached.

use crate::{
    Ledger, LedgerError, SlotMeta,
    keys::{self, Family},
    write::put_available_from,
};
use std::collections::BTreeSet;
use sundog_types::{
    Hash, Slot,
    shred::{MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND},
    store::{Batch, Space},
};

/// Root marks that are read at once.
const PAGE_ROWS: usize = 1_024;

impl Ledger {
    /// Sets the mark above every block that such a purge has touched.
    pub(crate) fn mark_earlier_purges(&self) -> Result<(), LedgerError> {
        let mark = self.available_mark()?;
        let mut from = self.purged_below().max(mark.unwrap_or_default());

        // An earlier release may have run since the mark was set. A search at every start would be too slow, so only
        // the oldest blocks are examined: two, because a genesis block has no shreds to lose.
        let mut is_oldest_cut = false;
        for slot in self.stored_roots(from, Slot::new(u64::MAX), 2)? {
            is_oldest_cut |= self.is_cut(slot)?;
        }
        if (mark.is_none() || is_oldest_cut)
            && let Some(newest) = self.newest_cut_block(from)?
        {
            from = newest.next();
        }

        if mark != Some(from) {
            let mut batch = Batch::default();
            put_available_from(&mut batch, from);
            self.store.commit(&batch, true)?;
        }
        Ok(())
    }

    /// Blocks that have only whole FEC sets outlast newer ones with single shreds, so the search runs downward.
    fn newest_cut_block(&self, from: Slot) -> Result<Option<Slot>, LedgerError> {
        // Single shreds went first and in order, so the purge has touched no slot above the oldest one that is left.
        let end = keys::slot(Slot::new(u64::MAX));
        let mut below = match self.store.keys(Space::DataShreds, &keys::slot(from), &end, 1)?.first() {
            Some(key) => keys::index_at_end(key, keys::INDEXED_BYTES)?.0.saturating_add(1),
            None => Slot::new(u64::MAX),
        };

        loop {
            let [first, last] = [from, below].map(|slot| Family::Rooted.key(slot));
            let rows = self.store.range_back(Space::Slots, &first, &last, PAGE_ROWS)?;
            if rows.is_empty() {
                return Ok(None);
            }
            for (key, _) in rows {
                below = keys::slot_at_end(&key, 9)?;
                if self.is_cut(below)? {
                    return Ok(Some(below));
                }
            }
        }
    }

    /// Whether a rooted block has lost rows. Rows that do not decode are damage, which `ledger repair` deals with.
    fn is_cut(&self, slot: Slot) -> Result<bool, LedgerError> {
        let examine = || {
            let Some(meta) = self.slot_meta(slot)? else {
                // Metadata went after everything else. The root of a snapshot never had any, but has its header.
                let [from, to] = [slot, slot.next()].map(keys::slot);
                return Ok(self.store.keys(Space::Transactions, &from, &to, 1)?.is_empty());
            };
            // Older blocks are lost with this one, so the quick test alone must not decide.
            Ok(!self.has_all_shred_keys(slot, &meta)? && self.whole_block(slot)?.is_none())
        };
        match examine() {
            Err(LedgerError::Corrupt { .. }) => Ok(false),
            examined => examined,
        }
    }

    fn has_all_shred_keys(&self, slot: Slot, meta: &SlotMeta) -> Result<bool, LedgerError> {
        // The first block of a chain has no shreds.
        if meta.previous_blockhash == Hash::default() {
            return Ok(true);
        }

        let [from, to] = [slot, slot.next()].map(keys::slot);
        let mut indexes = BTreeSet::new();
        for (space, shreds_per_row) in [(Space::FecSets, SHREDS_PER_KIND), (Space::DataShreds, 1)] {
            for key in self.store.keys(space, &from, &to, MAX_SHREDS_PER_SLOT as usize)? {
                let (_, first) = keys::index_at_end(&key, keys::INDEXED_BYTES)?;
                indexes.extend(first..first.saturating_add(shreds_per_row as u32));
            }
        }

        // A leader does not record the last index of its block, but it stores only whole sets.
        let Some(highest) = indexes.last() else {
            return Ok(false);
        };
        Ok(indexes.len() == *highest as usize + 1 && Some(*highest) >= meta.last_index)
    }
}
