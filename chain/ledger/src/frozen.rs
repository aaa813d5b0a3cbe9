//! A block with everything that its execution produced.

use crate::{Block, SlotMeta};
use std::sync::Arc;
use sundog_types::{Pubkey, Slot, block::BlockDetails, executed::ExecutedTransaction};

/// A block that was executed to its end.
#[derive(Clone, Debug, PartialEq)]
pub struct FrozenBlock {
    pub slot: Slot,
    /// Its parent, hashes, time and rewards.
    pub meta: SlotMeta,
    /// Entries with transactions.
    pub entries: u64,
    /// The most transactions in one entry.
    pub entry_transactions_max: u64,
    /// Its transactions in order.
    pub transactions: Vec<ExecutedTransaction>,
    /// The accounts it changed.
    pub changed: Vec<Pubkey>,
    pub details: Arc<BlockDetails>,
}

impl FrozenBlock {
    /// A block with its details.
    #[must_use]
    pub fn new(
        Block {
            slot,
            meta,
            transactions,
        }: Block,
        details: BlockDetails,
    ) -> Self {
        let sizes = || {
            details
                .entries
                .iter()
                .map(|entry| entry.transactions as u64)
                .filter(|size| *size > 0)
        };
        let (entries, entry_transactions_max) = (sizes().count() as u64, sizes().max().unwrap_or(0));
        let changed = details.writes.iter().map(|write| write.address).collect();
        Self {
            slot,
            meta,
            entries,
            entry_transactions_max,
            transactions,
            changed,
            details: Arc::new(details),
        }
    }

    /// Whether [`Self::with`] has left out all of its transactions.
    #[must_use]
    pub fn lacks_transactions(&self) -> bool {
        self.entries > 0 && self.transactions.is_empty()
    }

    /// The same block with other transactions, and without the details, which subscriptions do not read.
    #[must_use]
    pub fn with(&self, transactions: Vec<ExecutedTransaction>) -> Arc<Self> {
        Arc::new(Self {
            meta: self.meta.clone(),
            transactions,
            changed: self.changed.clone(),
            details: Arc::default(),
            ..*self
        })
    }
}
