//! What transactions paid for priority in recent blocks (protocol/rpc.md#prices).

use crate::{chain::History, commitment::Commitment};
use solana_sdk_ids::compute_budget;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, PoisonError},
};
use sundog_types::{
    Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    executed::ExecutedTransaction,
    transaction::Requested,
    vote::is_simple_vote,
};

/// The most blocks that an answer covers, as in the reference.
const BLOCKS_MAX: usize = 150;
/// The slots that are searched for them: with a third of the leaders away there are enough blocks.
const SLOTS_MAX: u64 = BLOCKS_MAX as u64 * 3 / 2;

/// The prices of recent blocks. Each block is read once, when somebody first asks.
pub struct Prices {
    blocks: Mutex<BoundedMap<Slot, Arc<BlockPrices>>>,
}

impl Default for Prices {
    fn default() -> Self {
        Self { blocks: Mutex::new(BoundedMap::new(BLOCKS_MAX, Evict::Lowest)) }
    }
}

impl Prices {
    /// The lowest price at which a transaction that writes to these accounts could land, for each of the last blocks up
    /// to the confirmed one, oldest first.
    #[must_use]
    pub fn recent(&self, history: &dyn History, confirmed: Slot, accounts: &[Pubkey]) -> Vec<(Slot, u64)> {
        let first = confirmed.get().saturating_sub(SLOTS_MAX);
        let mut slots = history.slots(first..=confirmed.get(), Commitment::Confirmed, SLOTS_MAX as usize + 1);
        slots.drain(..slots.len().saturating_sub(BLOCKS_MAX));
        let price = |slot: Slot| Some((slot, self.of_block(history, slot)?.to_write(accounts)));
        slots.into_iter().filter_map(price).collect()
    }

    fn of_block(&self, history: &dyn History, slot: Slot) -> Option<Arc<BlockPrices>> {
        let blocks = || self.blocks.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = blocks().get(&slot) {
            return Some(Arc::clone(known));
        }
        let prices = Arc::new(BlockPrices::of(&history.block(slot)?.transactions));
        blocks().insert(slot, Arc::clone(&prices));
        Some(prices)
    }
}

/// The lowest prices per compute unit in a block, in micro-lamports.
#[derive(Debug, PartialEq, Eq)]
struct BlockPrices {
    /// That of any transaction but votes; 0 without one.
    lowest: u64,
    /// Those of the transactions that write to an account, where they are higher.
    by_account: BTreeMap<Pubkey, u64>,
}

impl BlockPrices {
    fn of(transactions: &[ExecutedTransaction]) -> Self {
        let (mut lowest, mut by_account) = (None, BTreeMap::new());
        for executed in transactions.iter().filter(|executed| !is_simple_vote(&executed.transaction)) {
            let price = unit_price(executed);
            lowest = Some(lowest.map_or(price, |lowest: u64| lowest.min(price)));
            for account in written(executed) {
                by_account.entry(*account).and_modify(|known: &mut u64| *known = price.min(*known)).or_insert(price);
            }
        }
        let lowest = lowest.unwrap_or(0);
        by_account.retain(|_, price| *price > lowest);
        Self { lowest, by_account }
    }

    fn to_write(&self, accounts: &[Pubkey]) -> u64 {
        accounts.iter().filter_map(|account| self.by_account.get(account)).copied().fold(self.lowest, u64::max)
    }
}

/// What the transaction offered for a compute unit, in micro-lamports.
fn unit_price(executed: &ExecutedTransaction) -> u64 {
    let message = &executed.transaction.message;
    if let solana_message::VersionedMessage::V1(message) = message {
        return Requested::of(&message.config).unit_price();
    }
    let keys = message.static_account_keys();
    let mut budget = message.instructions().iter().filter(|instruction| {
        keys.get(usize::from(instruction.program_id_index)).is_some_and(compute_budget::check_id)
    });
    let price = budget.find_map(|instruction| match instruction.data.as_slice() {
        [3, price @ ..] => price.try_into().ok().map(u64::from_le_bytes),
        _ => None,
    });
    price.unwrap_or(0)
}

fn written(executed: &ExecutedTransaction) -> impl Iterator<Item = &Pubkey> {
    let message = &executed.transaction.message;
    let own = message.static_account_keys().iter().enumerate();
    let own = own
        .filter(|(place, _)| message.is_maybe_writable_with_reserved_addresses(*place, None::<&BTreeSet<Pubkey>>))
        .map(|(_, key)| key);
    own.chain(&executed.meta.loaded_addresses.writable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_message::{Message, MessageHeader, VersionedMessage, compiled_instruction::CompiledInstruction};
    use solana_transaction::versioned::VersionedTransaction;
    use sundog_types::executed::StatusMeta;

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    /// Pays `price` to write to an account, and reads `key(9)`.
    fn executed(writes: u8, price: u64) -> ExecutedTransaction {
        let data = [&[3][..], &price.to_le_bytes()].concat();
        let message = Message {
            header: MessageHeader { num_readonly_unsigned_accounts: 2, ..MessageHeader::default() },
            account_keys: vec![key(writes), key(9), compute_budget::ID],
            instructions: vec![CompiledInstruction { program_id_index: 2, accounts: vec![], data }],
            ..Message::default()
        };
        let transaction = VersionedTransaction { signatures: vec![], message: VersionedMessage::Legacy(message) };
        ExecutedTransaction { transaction, meta: StatusMeta::default() }
    }

    #[test]
    fn the_price_of_an_account_is_the_lowest_that_landed_there_and_never_below_that_of_the_block() {
        let prices = BlockPrices::of(&[executed(1, 50), executed(1, 30), executed(2, 10), executed(3, 20)]);
        let price = |accounts: &[u8]| prices.to_write(&accounts.iter().map(|number| key(*number)).collect::<Vec<_>>());
        assert_eq!((price(&[]), price(&[1]), price(&[2]), price(&[3])), (10, 30, 10, 20));
        assert_eq!((price(&[3, 1, 2]), price(&[9])), (30, 10), "reading is free");
    }

    #[test]
    fn an_empty_block_costs_nothing() {
        assert_eq!(BlockPrices::of(&[]).to_write(&[key(1)]), 0);
    }
}
