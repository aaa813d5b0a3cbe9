//! Reads that include the blocks which still wait for the disk. The cluster can confirm a block while this node's disk
//! is stalled, and the node must not deny it then.

use crate::{
    AddressRecord, Block, FrozenBlock, HISTORY_LIMIT, Ledger, LedgerError, Located, Page, SlotMeta, history::memo,
};
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{Pubkey, Signature, Slot, compact::CompactCollect, executed::ExecutedTransaction};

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

    /// The transactions that name an address, newest first.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn signatures_for_address(
        &self,
        address: &Pubkey,
        page: &Page,
        on_fork: &dyn Fn(Slot) -> bool,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        let mut rest = Page {
            limit: page.limit.min(HISTORY_LIMIT),
            ..*page
        };
        let mut found = Vec::new();

        // Parents are written first, so a fork's unwritten blocks are its newest.
        for (block, index, record) in self.newest_first(on_fork) {
            let signature = record.signature();
            if rest.limit == 0 || rest.until == Some(signature) {
                return Ok(found);
            }
            if rest.before.is_none() && record.addresses().any(|named| named == address) {
                let (err, memo) = (record.meta.status.clone().err(), memo(&record.transaction));
                let block_time = Some(block.meta.block_time);
                found.push(AddressRecord {
                    signature,
                    slot: block.slot,
                    index,
                    err,
                    memo,
                    block_time,
                });
                rest.limit -= 1;
            }
            if rest.before == Some(signature) {
                rest.before = None;
            }
        }

        let is_wanted = |slot| self.is_written(slot) && on_fork(slot);
        found.extend(self.ledger.signatures_for_address(address, &rest, &is_wanted)?);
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
