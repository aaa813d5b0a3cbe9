//! Tracks what the transactions of a block cost, against its limits (protocol/banks.md#costs).
//!
//! A leader reserves the most that a transaction can cost before it executes it. What counts in the end is what it did
//! cost, and a block that exceeds a limit then is invalid.

use crate::{rules::SlotLimits, svm::Cost};
use solana_transaction_error::TransactionError;
use std::collections::BTreeMap;
use sundog_types::Pubkey;

/// The most compute units of simple votes in a block, under the 3.1 rules.
const VOTE_UNITS_MAX: u64 = 36_000_000;

/// The compute units that a block lacks for a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortfall {
    /// The account whose limit it would exceed. `None` if it would exceed the limit of the whole block.
    pub account: Option<Pubkey>,
    pub units: u64,
}

/// What the transactions of a block have cost.
#[derive(Clone, Debug, Default)]
pub(super) struct CostTracker {
    pub(super) units: u64,
    votes: u64,
    allocated_bytes: u64,
    /// The units of each transaction, by written account. They are added up only once the block is so full that one
    /// account could have exceeded its limit: few blocks are. The limit of the block bounds their number.
    booked: Vec<(Pubkey, u64)>,
    by_account: BTreeMap<Pubkey, u64>,
    /// The first limit that a committed transaction exceeded.
    pub(super) exceeded: Option<TransactionError>,
}

impl CostTracker {
    /// A copy without the costs by account.
    pub(super) const fn totals(&self) -> Self {
        Self {
            booked: Vec::new(),
            by_account: BTreeMap::new(),
            exceeded: None,
            ..*self
        }
    }

    /// Counts a committed transaction.
    pub(super) fn commit<'a>(
        &mut self,
        cost: &Cost,
        limits: &SlotLimits,
        accounts: impl Iterator<Item = &'a Pubkey> + Clone,
    ) {
        if let Err(error) = self.add(cost, limits, accounts) {
            self.exceeded.get_or_insert(error);
        }
    }

    /// Adds a transaction that writes these accounts, if it fits.
    pub(super) fn add<'a>(
        &mut self,
        cost: &Cost,
        limits: &SlotLimits,
        accounts: impl Iterator<Item = &'a Pubkey> + Clone,
    ) -> Result<(), TransactionError> {
        let units = cost.units();
        if cost.is_vote && self.votes + units > VOTE_UNITS_MAX {
            return Err(TransactionError::WouldExceedMaxVoteCostLimit);
        }
        let shortfall = self.shortfall(units, limits, accounts.clone());
        if shortfall.is_some_and(|shortfall| shortfall.account.is_none()) {
            return Err(TransactionError::WouldExceedMaxBlockCostLimit);
        }
        if units > limits.account {
            return Err(TransactionError::WouldExceedMaxAccountCostLimit);
        }
        if self.allocated_bytes + cost.allocated_bytes > limits.allocated_bytes {
            return Err(TransactionError::WouldExceedAccountDataBlockLimit);
        }
        if shortfall.is_some() {
            return Err(TransactionError::WouldExceedMaxAccountCostLimit);
        }

        self.booked.extend(accounts.map(|account| (*account, units)));
        self.units += units;
        self.votes += if cost.is_vote { units } else { 0 };
        self.allocated_bytes += cost.allocated_bytes;
        Ok(())
    }

    /// What the block lacks for a transaction of this many units that writes these accounts.
    pub(super) fn shortfall<'a>(
        &mut self,
        units: u64,
        limits: &SlotLimits,
        accounts: impl Iterator<Item = &'a Pubkey>,
    ) -> Option<Shortfall> {
        let total = self.units + units;
        if total > limits.block {
            return Some(Shortfall {
                account: None,
                units: total - limits.block,
            });
        }
        if total <= limits.account {
            return None;
        }

        for (account, units) in self.booked.drain(..) {
            *self.by_account.entry(account).or_default() += units;
        }
        let usage = accounts.filter_map(|account| self.by_account.get_key_value(account));
        let (busiest, used) = usage.max_by_key(|(_, used)| **used)?;
        if used + units <= limits.account {
            return None;
        }
        Some(Shortfall {
            account: Some(*busiest),
            units: used + units - limits.account,
        })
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
        ticket_lamports: 0,
    };

    fn cost(units: u64) -> Cost {
        Cost {
            programs: units,
            ..Cost::default()
        }
    }

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    #[test]
    fn a_block_is_filled_up_to_each_limit_and_not_beyond() {
        let mut tracker = CostTracker::default();
        let mut add = |cost: Cost, account: u8| tracker.add(&cost, &LIMITS, [key(account)].iter());
        assert_eq!(
            add(cost(40_000_001), 1),
            Err(TransactionError::WouldExceedMaxAccountCostLimit)
        );
        for account in [1, 2] {
            assert_eq!(add(cost(39_000_000), account), Ok(()));
            assert_eq!(add(cost(1_000_000), account), Ok(()));
            assert_eq!(
                add(cost(1), account),
                Err(TransactionError::WouldExceedMaxAccountCostLimit)
            );
        }
        let large = Cost {
            allocated_bytes: LIMITS.allocated_bytes,
            ..cost(19_000_000)
        };
        assert_eq!(add(large, 3), Ok(()));
        let one = Cost {
            allocated_bytes: 1,
            ..cost(1)
        };
        assert_eq!(add(one, 3), Err(TransactionError::WouldExceedAccountDataBlockLimit));
        assert_eq!(add(cost(1_000_000), 3), Ok(()));
        assert_eq!(add(cost(1), 4), Err(TransactionError::WouldExceedMaxBlockCostLimit));
    }

    #[test]
    fn votes_have_a_limit_of_their_own() {
        let (mut tracker, vote) = (CostTracker::default(), Cost::VOTE);
        let added = (0..20_000_u32).take_while(|number| {
            let mut account = [0; 32];
            account[..4].copy_from_slice(&number.to_le_bytes());
            tracker
                .add(&vote, &LIMITS, [Pubkey::new_from_array(account)].iter())
                .is_ok()
        });
        assert_eq!(added.count() as u64, VOTE_UNITS_MAX / vote.units());
        assert_eq!(tracker.add(&cost(1), &LIMITS, [key(1)].iter()), Ok(()));
    }

    #[test]
    fn a_shortfall_names_the_limit_and_the_missing_units() {
        let mut tracker = CostTracker::default();
        for (units, account) in [(39_000_000, 1), (39_500_000, 2), (20_000_000, 3)] {
            tracker.add(&cost(units), &LIMITS, [key(account)].iter()).unwrap();
        }
        let mut shortfall = |units, accounts: &[Pubkey]| {
            let shortfall = tracker.shortfall(units, &LIMITS, accounts.iter())?;
            Some((shortfall.account, shortfall.units))
        };

        assert_eq!(shortfall(1_000_000, &[key(1), key(3)]), None);
        assert_eq!(shortfall(1_200_000, &[key(1), key(2)]), Some((Some(key(2)), 700_000)));
        assert_eq!(shortfall(1_600_000, &[key(4)]), Some((None, 100_000)));
    }
}
