//! Reads of executed transactions, by signature and by position.

use crate::{
    Block, Ledger, LedgerError, Located,
    index::Indexes,
    keys::Place,
    results::{TransactionReader, block_transactions},
    standalone::Standalone,
};
use sundog_types::{Signature, Slot, compact::CompactSort, executed::ExecutedTransaction, store::Batch};

impl Ledger {
    /// Where a signature is: slot and position in the block, newest slot first.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn positions(&self, signature: &Signature) -> Result<Vec<(Slot, u32)>, LedgerError> {
        Ok(self
            .located(signature, &|_| false)?
            .iter()
            .map(|found| (found.slot, found.index))
            .collect())
    }

    /// A transaction in each block that has it, newest first. Blocks older than one that `is_enough` may be left out.
    fn located(&self, signature: &Signature, is_enough: &dyn Fn(Slot) -> bool) -> Result<Vec<Located>, LedgerError> {
        let (mut reader, mut found) = (TransactionReader::new(self), Vec::<Located>::new());
        let mut check = |(slot, index)| {
            if found.iter().any(|known| (known.slot, known.index) == (slot, index)) {
                return Ok(true);
            }
            // The indexes have only a part of the signature.
            let record = reader
                .get((slot, index))?
                .filter(|record| record.signature() == *signature);
            let Some(record) = record else { return Ok(true) };
            found.push(Located { slot, index, record });
            Ok(!is_enough(slot))
        };
        Indexes { ledger: self }.visit_signature(signature, Slot::ZERO..=Slot::new(u64::MAX), &mut check)?;
        for place in (Standalone { store: &*self.store }).places(signature)? {
            check(place)?;
        }

        let available_from = self.available_from()?;
        found.retain(|located| located.slot >= available_from);
        found.compact_sort_by_key(|located| std::cmp::Reverse((located.slot, located.index)));
        Ok(found)
    }

    /// A transaction, from the newest block that contains it and whose slot `on_fork` accepts.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn transaction_on(
        &self,
        signature: &Signature,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Option<Located>, LedgerError> {
        Ok(self
            .located(signature, on_fork)?
            .into_iter()
            .find(|found| on_fork(found.slot)))
    }

    /// A transaction, from the block of a known slot.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn transaction_in(&self, slot: Slot, signature: &Signature) -> Result<Option<Located>, LedgerError> {
        let places = Indexes { ledger: self }.places_in(slot, signature)?;
        if let Some(found) = self.transaction_among(&places, signature, &|_| true)? {
            return Ok(Some(found));
        }
        let standalone = Standalone { store: &*self.store }.places(signature)?;
        self.transaction_among(&standalone, signature, &|other| other == slot)
    }

    /// A transaction, from the first of these places that holds it and whose slot `on_fork` accepts.
    pub(crate) fn transaction_among(
        &self,
        places: &[Place],
        signature: &Signature,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Option<Located>, LedgerError> {
        for &(slot, index) in places.iter().filter(|(slot, _)| on_fork(*slot)) {
            if let Some(record) = self.transaction_at(slot, index)?
                && record.signature() == *signature
            {
                return Ok(Some(Located { slot, index, record }));
            }
        }
        Ok(None)
    }

    /// A transaction, from the rooted block that contains it, or else from the newest block that does.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn transaction(&self, signature: &Signature) -> Result<Option<Located>, LedgerError> {
        let mut newest = None;
        for found in self.located(signature, &|_| false)? {
            if self.is_rooted(found.slot)? {
                return Ok(Some(found));
            }
            newest.get_or_insert(found);
        }
        Ok(newest)
    }

    /// The transaction at a position in a block.
    ///
    /// # Errors
    /// If the store fails or the value does not decode.
    pub fn transaction_at(&self, slot: Slot, index: u32) -> Result<Option<ExecutedTransaction>, LedgerError> {
        self.read_slot(slot, || TransactionReader::new(self).get((slot, index)))
    }

    /// The transactions of a block in order.
    ///
    /// # Errors
    /// If the store fails or a value does not decode.
    pub fn transactions(&self, slot: Slot) -> Result<Vec<ExecutedTransaction>, LedgerError> {
        self.read_slot(slot, || Ok(block_transactions(self, slot)?.unwrap_or_default()))
    }

    /// A block, if it was fully executed, is not dead, and has all of its results stored.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn block(&self, slot: Slot) -> Result<Option<Block>, LedgerError> {
        self.read_slot(slot, || match self.unchecked_block(slot)? {
            Some(block) if self.has_whole_results(&block)? => Ok(Some(block)),
            _ => Ok(None),
        })
    }

    /// A slot's metadata with whichever results are stored for it.
    pub(crate) fn unchecked_block(&self, slot: Slot) -> Result<Option<Block>, LedgerError> {
        let Some(meta) = self.stored_meta(slot)?.filter(|meta| meta.executed() && !meta.dead) else {
            return Ok(None);
        };
        Ok(block_transactions(self, slot)?.map(|transactions| Block {
            slot,
            meta,
            transactions,
        }))
    }

    /// The changes that merge the index tables of rooted blocks into one run of `run_blocks` blocks, which is at most
    /// [`RUN_BLOCKS`](crate::RUN_BLOCKS). Empty if too few blocks have been rooted since the last run. Lookups give the
    /// same results before and after. Commit the batch before the next call.
    ///
    /// # Errors
    /// If the store fails or a table does not decode.
    pub fn merge_indexes(&self, run_blocks: usize) -> Result<Batch, LedgerError> {
        Indexes { ledger: self }.merge(run_blocks)
    }
}
