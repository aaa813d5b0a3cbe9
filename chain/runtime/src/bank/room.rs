//! How much room a block has left (protocol/epochs.md#costs).
//!
//! A leader reserves the most that a transaction can cost before it executes it. What counts in the end is what it did
//! cost, and a block that exceeds a limit then is invalid.

use super::Bank;
use crate::{
    rules::SlotLimits,
    svm::{Cost, Plain, written},
};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::collections::BTreeMap;
use sundog_types::Pubkey;

/// The most compute units of simple votes in a block, under the 3.1 rules.
const VOTE_UNITS_MAX: u64 = 36_000_000;

/// What the transactions of a block have cost.
#[derive(Clone, Debug, Default)]
pub(super) struct Room {
    pub(super) units: u64,
    votes: u64,
    allocated_bytes: u64,
    /// The units of each transaction, by written account. They are added up only once the block is so full that one
    /// account could have exceeded its limit: few blocks are. The limit of the block bounds their number.
    booked: Vec<(Pubkey, u64)>,
    by_account: BTreeMap<Pubkey, u64>,
}

impl Room {
    /// Adds a transaction that writes these accounts, if it fits.
    fn add<'a>(
        &mut self,
        cost: &Cost,
        limits: &SlotLimits,
        accounts: impl Iterator<Item = &'a Pubkey> + Clone,
    ) -> Result<(), TransactionError> {
        let units = cost.units();
        if cost.is_vote && self.votes + units > VOTE_UNITS_MAX {
            return Err(TransactionError::WouldExceedMaxVoteCostLimit);
        }
        if self.units + units > limits.block {
            return Err(TransactionError::WouldExceedMaxBlockCostLimit);
        }
        if units > limits.account {
            return Err(TransactionError::WouldExceedMaxAccountCostLimit);
        }
        if self.allocated_bytes + cost.allocated_bytes > limits.allocated_bytes {
            return Err(TransactionError::WouldExceedAccountDataBlockLimit);
        }
        if self.units + units > limits.account {
            for (account, units) in self.booked.drain(..) {
                *self.by_account.entry(account).or_default() += units;
            }
            let would_exceed = |account| self.by_account.get(account).is_some_and(|used| used + units > limits.account);
            if accounts.clone().any(would_exceed) {
                return Err(TransactionError::WouldExceedMaxAccountCostLimit);
            }
        }
        self.booked.extend(accounts.map(|account| (*account, units)));
        self.units += units;
        self.votes += if cost.is_vote { units } else { 0 };
        self.allocated_bytes += cost.allocated_bytes;
        Ok(())
    }
}

impl Bank {
    /// Counts a committed transaction.
    pub(super) fn count_cost<'a>(&mut self, cost: &Cost, accounts: impl Iterator<Item = &'a Pubkey> + Clone) {
        let added = self.room.add(cost, &self.limits, accounts);
        self.overfull = self.overfull.take().or(added.err());
    }

    /// For each transaction, whether the block surely has room for it, and for those before it that fit.
    #[must_use]
    pub fn fits(&self, transactions: &[VersionedTransaction]) -> Vec<bool> {
        let fill = |mut room: Room| {
            let mut fits = Vec::with_capacity(transactions.len());
            fits.extend(transactions.iter().map(|transaction| self.reserve(&mut room, transaction).is_ok()));
            (fits, room.units)
        };
        // While all transactions together stay below the limit of one account, no account can exceed it.
        let totals = Room { booked: Vec::new(), by_account: BTreeMap::new(), ..self.room };
        match fill(totals) {
            (fits, units) if units <= self.limits.account => fits,
            _ => fill(self.room.clone()).0,
        }
    }

    fn reserve(&self, room: &mut Room, transaction: &VersionedTransaction) -> Result<(), TransactionError> {
        let limits = &self.limits;
        let keys = transaction.message.static_account_keys();
        if let Some(vote) = Cost::is_simple_vote(transaction).then(|| Cost::of_votes(&self.features)).flatten() {
            // The accounts that it writes are among these. Nobody writes the others.
            return room.add(&vote, limits, keys.iter());
        }
        if let Some(plain) = Plain::read(transaction, &self.features) {
            return room.add(&plain.cost_max(transaction), limits, keys[..plain.written].iter());
        }
        // One that cannot be prepared is refused when it is executed, and costs nothing.
        let Ok(tx) = self.prepare(transaction.clone()) else { return Ok(()) };
        room.add(&Cost::before(&tx, &self.features), limits, written(&tx))
    }

    /// The most that a transaction can cost of a block.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn cost_before(&self, transaction: &VersionedTransaction) -> Result<Cost, TransactionError> {
        Ok(Cost::before(&self.prepare(transaction.clone())?, &self.features))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: SlotLimits = SlotLimits {
        block: 100_000_000,
        account: 40_000_000,
        allocated_bytes: 100_000_000,
        data_shreds: 0,
        stake_rewards: 0,
    };

    fn cost(units: u64) -> Cost {
        Cost { programs: units, ..Cost::default() }
    }

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    #[test]
    fn a_block_is_filled_up_to_each_limit_and_not_beyond() {
        let mut room = Room::default();
        let mut add = |cost: Cost, account: u8| room.add(&cost, &LIMITS, [key(account)].iter());
        assert_eq!(add(cost(40_000_001), 1), Err(TransactionError::WouldExceedMaxAccountCostLimit));
        for account in [1, 2] {
            assert_eq!(add(cost(39_000_000), account), Ok(()));
            assert_eq!(add(cost(1_000_000), account), Ok(()));
            assert_eq!(add(cost(1), account), Err(TransactionError::WouldExceedMaxAccountCostLimit));
        }
        let large = Cost { allocated_bytes: LIMITS.allocated_bytes, ..cost(19_000_000) };
        assert_eq!(add(large, 3), Ok(()));
        let one = Cost { allocated_bytes: 1, ..cost(1) };
        assert_eq!(add(one, 3), Err(TransactionError::WouldExceedAccountDataBlockLimit));
        assert_eq!(add(cost(1_000_000), 3), Ok(()));
        assert_eq!(add(cost(1), 4), Err(TransactionError::WouldExceedMaxBlockCostLimit));
    }

    #[test]
    fn votes_have_a_limit_of_their_own() {
        let (mut room, vote) = (Room::default(), Cost::VOTE);
        let added = (0..20_000_u32).take_while(|number| {
            let mut account = [0; 32];
            account[..4].copy_from_slice(&number.to_le_bytes());
            room.add(&vote, &LIMITS, [Pubkey::new_from_array(account)].iter()).is_ok()
        });
        assert_eq!(added.count() as u64, VOTE_UNITS_MAX / vote.units());
        assert_eq!(room.add(&cost(1), &LIMITS, [key(1)].iter()), Ok(()));
    }
}
