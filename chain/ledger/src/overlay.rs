//! Reads that include the blocks which still wait for the disk. The cluster can confirm a block while this node's disk
//! is stalled, and the node must not deny it then.

use crate::{AddressRecord, Block, FrozenBlock, HISTORY_LIMIT, Ledger, LedgerError, Located, SlotMeta, Window};
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{
    Pubkey, Signature, Slot, block::AccountWrite, compact::CompactCollect, executed::ExecutedTransaction,
};

/// A ledger with unwritten blocks on top. Each read is that of [`Ledger`] with the same name.
pub struct Overlay<'a> {
    ledger: &'a Ledger,
    unwritten: BTreeMap<Slot, Arc<FrozenBlock>>,
}

impl<'a> Overlay<'a> {
    /// `unwritten` is in the order of its writes, so a later duplicate block replaces an earlier one.
    #[must_use]
    pub fn new(ledger: &'a Ledger, unwritten: Vec<Arc<FrozenBlock>>) -> Self {
        Self {
            ledger,
            unwritten: unwritten.into_iter().map(|block| (block.slot, block)).collect_map(),
        }
    }

    /// The metadata of a slot.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn slot_meta(&self, slot: Slot) -> Result<Option<SlotMeta>, LedgerError> {
        let Some(block) = self.unwritten.get(&slot) else {
            return self.ledger.slot_meta(slot);
        };
        Ok(Some(block.meta.clone()))
    }

    /// A block with its transactions.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn block(&self, slot: Slot) -> Result<Option<Block>, LedgerError> {
        let Some(block) = self.unwritten.get(&slot) else {
            return self.ledger.block(slot);
        };
        Ok(Some(Block {
            slot,
            meta: block.meta.clone(),
            transactions: block.transactions.clone(),
        }))
    }

    /// The accounts that a block wrote.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn writes(&self, slot: Slot) -> Result<Option<Vec<AccountWrite>>, LedgerError> {
        match self.unwritten.get(&slot) {
            Some(block) => Ok(Some(block.details.writes.clone())),
            None => self.ledger.writes(slot),
        }
    }

    /// A block with its entries and account writes too.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn whole_block(&self, slot: Slot) -> Result<Option<FrozenBlock>, LedgerError> {
        if let Some(block) = self.unwritten.get(&slot) {
            return Ok(Some(FrozenBlock::clone(block)));
        }
        Ok(self
            .ledger
            .whole_block(slot)?
            .map(|(block, details)| FrozenBlock::new(block, details)))
    }

    /// A transaction from the slots that `on_fork` accepts.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn transaction_on(
        &self,
        signature: &Signature,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Option<Located>, LedgerError> {
        for (block, index, record) in self.newest_first(on_fork) {
            if record.signature() == *signature {
                return Ok(Some(Located {
                    slot: block.slot,
                    index,
                    record: record.clone(),
                }));
            }
        }
        self.ledger
            .transaction_on(signature, &|slot| self.is_written(slot) && on_fork(slot))
    }

    /// A transaction, from the block of a known slot.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn transaction_in(&self, slot: Slot, signature: &Signature) -> Result<Option<Located>, LedgerError> {
        if self.is_written(slot) {
            return self.ledger.transaction_in(slot, signature);
        }
        self.transaction_on(signature, &|other| other == slot)
    }

    /// The transactions in a window that name an address.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn history(
        &self,
        address: &Pubkey,
        window: &Window,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        let is_wanted = |slot| self.is_written(slot) && on_fork(slot);
        let mut found = self.ledger.history(address, window, &is_wanted)?;
        for (block, index, record) in self.newest_first(on_fork) {
            let place = (block.slot, index);
            if window.contains(place) && record.addresses().any(|named| named == address) {
                found.push(AddressRecord::new(place, record, Some(block.meta.block_time)));
            }
        }
        found.sort_by(|one, other| window.order.compare(&one.place(), &other.place()));
        found.truncate(window.limit.min(HISTORY_LIMIT));
        Ok(found)
    }

    fn is_written(&self, slot: Slot) -> bool {
        !self.unwritten.contains_key(&slot)
    }

    /// The unwritten transactions of a fork, each with its block and index.
    fn newest_first(
        &self,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> impl Iterator<Item = (&FrozenBlock, u32, &ExecutedTransaction)> {
        let blocks = self.unwritten.values().rev().filter(|block| on_fork(block.slot));
        blocks.flat_map(|block| {
            block
                .transactions
                .iter()
                .enumerate()
                .rev()
                .map(|(index, record)| (&**block, index as u32, record))
        })
    }
}
