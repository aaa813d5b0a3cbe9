//! What the RPC reads from the blockstore.

use crate::commitment::Commitment;
use std::ops::RangeInclusive;
use sundog_ledger::{AddressRecord, Block, Located, Window};
use sundog_types::{Pubkey, Signature, Slot};

/// The stored blocks, both rooted ones and those above the root.
pub trait History: Send + Sync {
    /// The commitment level of the block of `slot`; `None` if there is no block, or neither the confirmed nor the
    /// processed bank includes it.
    fn commitment(&self, slot: Slot) -> Option<Commitment>;
    /// The block of `slot`.
    fn block(&self, slot: Slot) -> Option<Block>;
    /// The time of the block of `slot`, in seconds since the Unix epoch. Slot 0 has the genesis time.
    fn block_time(&self, slot: Slot) -> Option<i64>;
    /// If the block of `slot` is the first of its epoch: how many of the following blocks pay stake rewards.
    fn reward_partitions(&self, _slot: Slot) -> Option<u64> {
        None
    }
    /// Up to `limit` slots in `range` whose blocks have at least this commitment, in ascending order.
    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Vec<Slot>;
    /// The first slot from which everything is still stored.
    fn first_available(&self) -> Slot;
    /// A transaction with its slot and position, by its first signature.
    fn transaction(&self, signature: &Signature) -> Option<Located>;
    /// The transactions in a window that name `address`, from blocks with at least this commitment.
    fn signatures_of(&self, address: &Pubkey, window: &Window, at_least: Commitment) -> Vec<AddressRecord>;
}
