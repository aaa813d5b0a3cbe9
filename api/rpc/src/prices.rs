//! What transactions paid for priority in recent blocks (protocol/rpc.md#prices).

use crate::{commitment::Commitment, error::RpcError, history::HistoryReader};
use solana_message::{VersionedMessage, v0::LoadedAddresses};
use solana_sdk_ids::{compute_budget, ed25519_program, secp256k1_program, secp256r1_program};
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};
use sundog_types::{
    Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    executed::ExecutedTransaction,
    lock,
    transaction::Requested,
    vote::is_simple_vote,
};

/// The most blocks that an answer covers, as in Agave.
pub(crate) const BLOCKS_MAX: usize = 150;
/// The slots that are searched for them: with a third of the leaders away there are enough blocks.
const SLOTS_MAX: u64 = BLOCKS_MAX as u64 * 3 / 2;

/// Some blocks with their slots, oldest first.
pub type RecentPrices = Vec<(Slot, Arc<BlockPrices>)>;

/// The prices of recent blocks. Each block is read once, when somebody first asks.
pub struct Prices {
    blocks: Mutex<BoundedMap<Slot, Arc<BlockPrices>>>,
}

impl Default for Prices {
    fn default() -> Self {
        Self {
            blocks: Mutex::new(BoundedMap::new(BLOCKS_MAX, Evict::Lowest)),
        }
    }
}

impl Prices {
    /// The last blocks up to the confirmed one, oldest first. Those that are cleaned up are left out.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn blocks(&self, history: &HistoryReader<'_>, confirmed: Slot) -> Result<RecentPrices, RpcError> {
        let first = confirmed.get().saturating_sub(SLOTS_MAX);
        let mut slots = history.slots(first..=confirmed.get(), Commitment::Confirmed, SLOTS_MAX as usize + 1)?;
        slots.drain(..slots.len().saturating_sub(BLOCKS_MAX));

        let mut blocks = Vec::new();
        for slot in slots {
            if let Some(prices) = self.of_block(history, slot)? {
                blocks.push((slot, prices));
            }
        }
        Ok(blocks)
    }

    fn of_block(&self, history: &HistoryReader<'_>, slot: Slot) -> Result<Option<Arc<BlockPrices>>, RpcError> {
        let blocks = || lock(&self.blocks);
        if let Some(known) = blocks().get(&slot) {
            return Ok(Some(Arc::clone(known)));
        }
        let Some(block) = history.stored_block(slot)? else {
            return Ok(None);
        };
        let prices = Arc::new(BlockPrices::of(&block.transactions));
        blocks().insert(slot, Arc::clone(&prices));
        Ok(Some(prices))
    }
}

/// Amounts in ascending order. Every fee estimate is a percentile of one.
pub(crate) struct Sample(Vec<u64>);

impl FromIterator<u64> for Sample {
    fn from_iter<I: IntoIterator<Item = u64>>(amounts: I) -> Self {
        let mut amounts = Vec::from_iter(amounts);
        amounts.sort_unstable();
        Self(amounts)
    }
}

impl Sample {
    /// How many amounts were sampled.
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// The average, or `None` for an empty sample.
    pub(crate) fn mean(&self) -> Option<f64> {
        let sum: f64 = self.0.iter().map(|amount| *amount as f64).sum();
        (self.count() > 0).then(|| sum / self.count() as f64)
    }

    /// The sample standard deviation, which needs two amounts.
    pub(crate) fn deviation(&self) -> Option<f64> {
        let mean = self.mean().filter(|_| self.count() > 1)?;
        let squares: f64 = self.0.iter().map(|amount| (*amount as f64 - mean).powi(2)).sum();
        Some((squares / (self.count() - 1) as f64).sqrt())
    }

    /// A percentile, or 0 for an empty sample. It is interpolated, and rounded up because clients need an integer.
    pub(crate) fn at(&self, basis_points: u16) -> u64 {
        const WHOLE: usize = 10_000;
        assert!(usize::from(basis_points) <= WHOLE);
        let Some(last) = self.0.len().checked_sub(1) else {
            return 0;
        };

        let rank = last * usize::from(basis_points);
        let (below, above) = (self.0[rank / WHOLE], self.0[rank.div_ceil(WHOLE)]);
        below + (u128::from(above - below) * (rank % WHOLE) as u128).div_ceil(WHOLE as u128) as u64
    }
}

/// What one transaction paid for priority, in micro-lamports.
#[derive(Debug)]
pub(crate) struct Offer {
    pub unit_price: u64,
    pub total: u64,
    pub is_vote: bool,
}

/// What a block's transactions paid for priority. The block's cost limit bounds its size.
#[derive(Debug, Default)]
pub struct BlockPrices {
    offers: Vec<Offer>,
    /// Each written account with the index of an offer, sorted.
    writes: Vec<(Pubkey, u32)>,
    /// The same for the programs of top-level instructions.
    calls: Vec<(Pubkey, u32)>,
}

impl BlockPrices {
    fn of(transactions: &[ExecutedTransaction]) -> Self {
        let mut block = Self::default();
        for (index, executed) in (0..).zip(transactions) {
            let (message, is_vote) = (&executed.transaction.message, is_simple_vote(&executed.transaction));
            block.offers.push(Offer {
                unit_price: unit_price(executed),
                total: priority_fee(executed),
                is_vote,
            });
            block
                .writes
                .extend(written(message, &executed.meta.loaded_addresses).map(|account| (*account, index)));
            for instruction in message.instructions() {
                block
                    .calls
                    .push((*instruction.program_id(message.static_account_keys()), index));
            }
        }

        for index in [&mut block.writes, &mut block.calls] {
            index.sort_unstable();
            index.dedup();
            index.shrink_to_fit();
        }
        block
    }

    pub(crate) fn offers(&self) -> &[Offer] {
        &self.offers
    }

    pub(crate) fn writing<'a>(&'a self, account: &'a Pubkey) -> impl Iterator<Item = &'a Offer> {
        self.look_up(&self.writes, account)
    }

    pub(crate) fn calling<'a>(&'a self, program: &'a Pubkey) -> impl Iterator<Item = &'a Offer> {
        self.look_up(&self.calls, program)
    }

    fn look_up<'a>(&'a self, index: &'a [(Pubkey, u32)], key: &'a Pubkey) -> impl Iterator<Item = &'a Offer> {
        let start = index.partition_point(|(known, _)| known < key);
        let end = index.partition_point(|(known, _)| known <= key);
        index[start..end].iter().map(|(_, offer)| &self.offers[*offer as usize])
    }

    /// The highest value of one percentile among all non-vote transactions and among each account's writers.
    pub(crate) fn to_write(&self, accounts: &[Pubkey], basis_points: u16) -> u64 {
        let price = |offer: &Offer| (!offer.is_vote).then_some(offer.unit_price);
        let mut highest = Sample::from_iter(self.offers.iter().filter_map(price)).at(basis_points);
        for account in accounts {
            highest = highest.max(Sample::from_iter(self.writing(account).filter_map(price)).at(basis_points));
        }
        highest
    }
}

/// What a transaction paid beyond its signatures, in micro-lamports.
fn priority_fee(ExecutedTransaction { transaction, meta }: &ExecutedTransaction) -> u64 {
    const LAMPORTS_PER_SIGNATURE: u64 = 5_000;
    const PRECOMPILES: [Pubkey; 3] = [ed25519_program::ID, secp256k1_program::ID, secp256r1_program::ID];

    let mut signatures = transaction.signatures.len() as u64;
    for instruction in transaction.message.instructions() {
        if PRECOMPILES.contains(instruction.program_id(transaction.message.static_account_keys())) {
            signatures += instruction.data.first().copied().map_or(0, u64::from);
        }
    }
    meta.fee
        .saturating_sub(signatures * LAMPORTS_PER_SIGNATURE)
        .saturating_mul(1_000_000)
}

/// What the transaction offered for a compute unit, in micro-lamports.
fn unit_price(executed: &ExecutedTransaction) -> u64 {
    let message = &executed.transaction.message;
    if let VersionedMessage::V1(message) = message {
        return Requested::of(&message.config).unit_price();
    }
    let keys = message.static_account_keys();
    let mut budget = message.instructions().iter().filter(|instruction| {
        keys.get(usize::from(instruction.program_id_index))
            .is_some_and(compute_budget::check_id)
    });
    let price = budget.find_map(|instruction| match instruction.data.as_slice() {
        [3, price @ ..] => price.try_into().ok().map(u64::from_le_bytes),
        _ => None,
    });
    price.unwrap_or(0)
}

pub(crate) fn written<'a>(
    message: &'a VersionedMessage,
    loaded: &'a LoadedAddresses,
) -> impl Iterator<Item = &'a Pubkey> {
    let own = message.static_account_keys().iter().enumerate();
    let own = own
        .filter(|(place, _)| message.is_maybe_writable_with_reserved_addresses(*place, None::<&BTreeSet<Pubkey>>))
        .map(|(_, key)| key);
    own.chain(&loaded.writable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_message::{Message, MessageHeader, compiled_instruction::CompiledInstruction};
    use solana_transaction::versioned::VersionedTransaction;
    use sundog_types::executed::StatusMeta;

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    /// Pays `price` to write to an account, and reads `key(9)`.
    fn executed(writes: u8, price: u64) -> ExecutedTransaction {
        let data = [&[3][..], &price.to_le_bytes()].concat();
        let message = Message {
            header: MessageHeader {
                num_readonly_unsigned_accounts: 2,
                ..MessageHeader::default()
            },
            account_keys: vec![key(writes), key(9), compute_budget::ID],
            instructions: vec![CompiledInstruction {
                program_id_index: 2,
                accounts: vec![],
                data,
            }],
            ..Message::default()
        };
        let transaction = VersionedTransaction {
            signatures: vec![],
            message: VersionedMessage::Legacy(message),
        };
        ExecutedTransaction {
            transaction,
            meta: StatusMeta::default(),
        }
    }

    #[test]
    fn the_price_of_an_account_is_the_lowest_that_landed_there_and_never_below_that_of_the_block() {
        let prices = BlockPrices::of(&[executed(1, 50), executed(1, 30), executed(2, 10), executed(3, 20)]);
        let price =
            |accounts: &[u8]| prices.to_write(&accounts.iter().map(|number| key(*number)).collect::<Vec<_>>(), 0);
        assert_eq!((price(&[]), price(&[1]), price(&[2]), price(&[3])), (10, 30, 10, 20));
        assert_eq!((price(&[3, 1, 2]), price(&[9])), (30, 10), "reading is free");
    }

    #[test]
    fn an_empty_block_costs_nothing() {
        assert_eq!(BlockPrices::of(&[]).to_write(&[key(1)], 0), 0);
    }

    #[test]
    fn a_percentile_is_interpolated_and_rounded_up() {
        let sample = Sample::from_iter([u64::MAX, 0, 3]);
        assert_eq!(
            [0, 2_500, 5_000, 7_500, 10_000].map(|rank| sample.at(rank)),
            [0, 2, 3, u64::MAX / 2 + 2, u64::MAX]
        );
    }
}
