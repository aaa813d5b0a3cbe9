//! Pays a block's fees to its leader (protocol/banks.md#fees).

use super::Bank;
use crate::rules::gates;
use solana_account::{AccountSharedData, ReadableAccount, WritableAccount};
use solana_sdk_ids::{incinerator, system_program};
use sundog_types::{
    Pubkey,
    executed::{Reward, RewardKind},
    schedule::LeaderSchedule,
};

/// The share of the base fees that is burnt, in percent.
const BURN_PERCENT: u64 = 50;

impl Bank {
    pub(super) fn distribute_fees(&mut self) {
        let (base, priority) = (self.fees.base, self.fees.priority);
        if base + priority == 0 {
            return;
        }
        let mut burnt = base * BURN_PERCENT / 100;
        let deposit = priority + (base - burnt);
        if self.pay_leader(deposit) {
            self.fees.deposited = deposit;
        } else {
            burnt += deposit;
        }
        self.fees.burnt = burnt;
        self.position.capitalization -= burnt;
    }

    /// Pays the leader's fee collector. Returns whether its account can take the payment.
    fn pay_leader(&mut self, lamports: u64) -> bool {
        let has_collectors = self.features.has(&gates::custom_commission_collector::ID);
        let vote_account = has_collectors.then(|| self.leader_vote_account()).flatten();
        let terms = vote_account.and_then(|key| self.terms(self.position.epoch, &key));
        let collector = terms.map_or(self.position.collector, |terms| terms.fee_collector);
        let mut account = self.account(&collector).unwrap_or_default();
        let Some(sum) = account.lamports().checked_add(lamports) else { return false };
        if Some(collector) != vote_account && !self.may_collect(&collector, &account, sum) {
            return false;
        }
        account.set_lamports(sum);
        self.store(collector, account);
        let lamports = i64::try_from(lamports).unwrap_or(i64::MAX);
        let fee = Reward { pubkey: collector, lamports, post_balance: sum, kind: RewardKind::Fee, commission: None };
        self.paid.push(fee);
        true
    }

    /// The vote account whose stake won this slot.
    pub(super) fn leader_vote_account(&self) -> Option<Pubkey> {
        let stakes = self.epoch_stakes.get(&self.position.epoch)?;
        let mut own = stakes.by_vote_account.iter().filter(|(_, vote)| vote.node == self.position.collector);
        let (first, _) = own.next()?;
        if own.next().is_none() {
            return Some(*first);
        }
        self.scheduled_vote_account()
    }

    /// The same, drawn from the leader schedule.
    pub(super) fn scheduled_vote_account(&self) -> Option<Pubkey> {
        let stakes = self.epoch_stakes.get(&self.position.epoch)?;
        let schedule = &self.parameters.epoch_schedule;
        let (epoch, index) = schedule.get_epoch_and_slot_index(self.position.slot);
        LeaderSchedule::of_vote_accounts(self.epoch(), schedule.get_slots_in_epoch(epoch), stakes).get(index)
    }

    /// Whether an account other than the validator's vote account may receive fees or commission that raise its balance
    /// to `sum`.
    pub(super) fn may_collect(&self, key: &Pubkey, account: &AccountSharedData, sum: u64) -> bool {
        let has_collectors = self.features.has(&gates::custom_commission_collector::ID);
        if !system_program::check_id(account.owner()) || (has_collectors && self.features.is_reserved(key)) {
            return false;
        }
        // An account below the rent-exempt minimum may not be created. Before the relaxed check, it may not grow either.
        let may_stay_below = account.lamports() > 0 && self.features.has(&gates::relax_post_exec_min_balance_check::ID);
        sum >= self.rent_minimum(account.data().len())
            || may_stay_below
            || (has_collectors && incinerator::check_id(key))
    }
}
