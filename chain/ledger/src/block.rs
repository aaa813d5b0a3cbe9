//! Executed blocks and transactions, as reads return them.

use crate::SlotMeta;
use sundog_types::{Slot, executed::ExecutedTransaction};

/// The most transactions read from one block: three times what fits into a block's compute limit.
pub(crate) const TRANSACTIONS_PER_BLOCK_MAX: usize = 1 << 17;

/// A block as it was executed.
#[derive(Clone, Debug, PartialEq)]
pub struct Block {
    pub slot: Slot,
    pub meta: SlotMeta,
    /// Its transactions in order.
    pub transactions: Vec<ExecutedTransaction>,
}

/// A transaction and its location.
#[derive(Clone, Debug, PartialEq)]
pub struct Located {
    /// The slot of its block.
    pub slot: Slot,
    /// Its position in the block, from 0.
    pub index: u32,
    /// The transaction and its result.
    pub record: ExecutedTransaction,
}
