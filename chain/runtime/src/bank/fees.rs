//! Collects a block's fees, and pays them to its leader (protocol/banks.md#fees).
//!
//! [`Fees`] holds them until the freeze, so that transactions do not all write the leader's account. Agave calls it
//! `CollectorFeeDetails`, and pays it out in `runtime/src/bank/fee_distribution.rs`.

use super::state::BankState;
use crate::rules::gates;
use solana_account::{AccountSharedData, ReadableAccount, WritableAccount};
use solana_sdk_ids::{incinerator, system_program};
use sundog_types::{
    Epoch, Pubkey, cost,
    executed::{Reward, RewardKind},
    schedule::LeaderSchedule,
};

/// Fees taken in this block, in lamports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fees {
    /// Base fees, for signatures.
    pub base: u64,
    pub priority: u64,
    /// The part that the leader received. Set when the bank is frozen.
    pub deposited: u64,
    /// The part that was burnt. Set when the bank is frozen.
    pub burnt: u64,
}

impl Fees {
    /// Adds a transaction's fee, which includes its priority fee.
    pub(super) const fn accumulate(&mut self, fee: u64, priority_fee: u64) {
        self.base += fee - priority_fee;
        self.priority += priority_fee;
    }

    /// Pays the leader, and burns the rest.
    pub(super) fn distribute(&mut self, state: &mut BankState) {
        let total = self.base + self.priority;
        let deposit = total - cost::burnt_part(self.base);
        if total > 0 && pay_leader(state, deposit) {
            self.deposited = deposit;
        }

        self.burnt = total - self.deposited;
        state.position.capitalization -= self.burnt;
    }
}

/// Pays the leader's fee collector. Returns whether its account can take the payment.
fn pay_leader(state: &mut BankState, lamports: u64) -> bool {
    let has_collectors = state.features.has(&gates::custom_commission_collector::ID);
    let vote_account = has_collectors.then(|| leader_vote_account(state)).flatten();
    let terms = vote_account.and_then(|key| state.terms(state.position.epoch, &key));
    let collector = terms.map_or(state.position.collector, |terms| terms.fee_collector);

    let mut account = state.account(&collector).unwrap_or_default();
    let Some(sum) = account.lamports().checked_add(lamports) else {
        return false;
    };
    if Some(collector) != vote_account && !may_collect(state, &collector, &account, sum) {
        return false;
    }
    account.set_lamports(sum);
    state.store(collector, account);

    let lamports = i64::try_from(lamports).unwrap_or(i64::MAX);
    let fee = Reward {
        pubkey: collector,
        lamports,
        post_balance: sum,
        kind: RewardKind::Fee,
        commission: None,
    };
    state.paid.push(fee);
    true
}

/// The vote account whose stake won this slot.
pub(super) fn leader_vote_account(state: &BankState) -> Option<Pubkey> {
    let stakes = state.epoch_stakes.get(&state.position.epoch)?;
    let mut own = stakes
        .by_vote_account
        .iter()
        .filter(|(_, vote)| vote.node == state.position.collector);
    let (first, _) = own.next()?;
    if own.next().is_none() {
        return Some(*first);
    }
    scheduled_vote_account(state)
}

/// The same, drawn from the leader schedule.
pub(super) fn scheduled_vote_account(state: &BankState) -> Option<Pubkey> {
    let stakes = state.epoch_stakes.get(&state.position.epoch)?;
    let schedule = &state.parameters.epoch_schedule;
    let (epoch, index) = schedule.get_epoch_and_slot_index(state.position.slot);
    LeaderSchedule::of_vote_accounts(Epoch::new(epoch), schedule.get_slots_in_epoch(epoch), stakes).get(index)
}

/// Whether an account other than the validator's vote account may receive fees or commission that raise its balance
/// to `sum`.
pub(super) fn may_collect(state: &BankState, key: &Pubkey, account: &AccountSharedData, sum: u64) -> bool {
    let has_collectors = state.features.has(&gates::custom_commission_collector::ID);
    if !system_program::check_id(account.owner()) || (has_collectors && state.features.locks.is_reserved(key)) {
        return false;
    }
    // An account below the rent-exempt minimum may not be created. Before the relaxed check, it may not grow either.
    let may_stay_below = account.lamports() > 0 && state.features.has(&gates::relax_post_exec_min_balance_check::ID);
    sum >= state.rent_minimum(account.data().len()) || may_stay_below || (has_collectors && incinerator::check_id(key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bank::tests::{NODE, open_state};

    /// What a leader gains and the supply loses by two signatures and a priority fee of 300 lamports.
    fn distribute_to(leader: Pubkey) -> (u64, u64) {
        let mut state = open_state();
        state.position.collector = leader;
        let balance = state.balance(&leader);
        let supply = state.position.capitalization;

        let mut fees = Fees::default();
        fees.accumulate(5_000, 0);
        fees.accumulate(5_300, 300);
        fees.distribute(&mut state);

        (state.balance(&leader) - balance, supply - state.position.capitalization)
    }

    #[test]
    fn the_leader_gets_half_of_the_base_fees_and_all_priority_fees() {
        assert_eq!(distribute_to(NODE), (5_300, 5_000));
    }

    #[test]
    fn fees_that_would_create_a_rent_paying_account_are_burnt() {
        assert_eq!(distribute_to(Pubkey::new_from_array([99; 32])), (0, 10_300));
    }
}
