//! The start of an epoch under Alpenglow: admission tickets, and rewards from credits (protocol/alpenglow.md#rewards).

use super::Bank;
use crate::{
    bank::{
        epoch::ADMITTED_MAX,
        points::{Calculated, Earned, Pot, WHOLE_BPS},
    },
    genesis::alpenglow::{BUDGETS, Budget, Budgets, DELEGATED, exempt_by_default},
};
use solana_account::{Account, ReadableAccount as _, WritableAccount as _};
use solana_sdk_ids::incinerator;
use solana_vote_interface::state::VoteStateV4;
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{
    Pubkey,
    executed::{Reward, RewardKind},
};
use svm_stake::state::Stake;

/// The size that the account of delegated stakes pays rent for: an epoch, a count, and every admitted account.
const DELEGATED_BYTES_MAX: usize = 16 + ADMITTED_MAX * 40;

/// Effective stake by vote account.
type Delegated = BTreeMap<Pubkey, u64>;

impl Bank {
    /// What a vote account pays for each epoch that it is admitted to, in lamports. Under Tower BFT it is free.
    #[must_use]
    pub fn ticket_lamports(&self) -> u64 {
        if self.is_alpenglow() { self.slot_times.at(self.position.slot).ticket_lamports() } else { 0 }
    }

    /// Fixes the stakes of the epoch that is due, if any, and burns the tickets of its vote accounts.
    pub(in crate::bank) fn admit_validators(&mut self) {
        let ticket = self.ticket_lamports();
        let Some(epoch) = self.fix_epoch_stakes().filter(|_| ticket > 0) else { return };
        let mut burnt = self.account(&incinerator::ID).unwrap_or_default();
        for voter in Arc::clone(&self.epoch_stakes[&epoch]).by_vote_account.keys() {
            let mut account = self.account(voter).expect("an admitted account exists");
            account.checked_sub_lamports(ticket).expect("an admitted account can pay");
            burnt.checked_add_lamports(ticket).expect("the supply fits into 64 bits");
            let post_balance = account.lamports();
            let lamports = -ticket.cast_signed();
            self.paid.push(Reward {
                pubkey: *voter,
                lamports,
                post_balance,
                kind: RewardKind::VatDebit,
                commission: None,
            });
            self.store(*voter, account);
        }
        self.store(incinerator::ID, burnt);
    }

    /// Pays for the epoch that ended, and fixes what the new one can pay. `capitalization` is the parent's.
    pub(in crate::bank) fn settle_alpenglow_epoch(&mut self, ended: u64, capitalization: u64) {
        let delegated = self.delegated_in(ended);
        self.write_system_account(*DELEGATED, &(ended, &delegated), DELEGATED_BYTES_MAX);
        // Agave counts epoch 0 as that of the migration, which pays nothing without credits from Tower BFT.
        let rewards = if ended == 0 { Calculated::default() } else { self.rewards_from_credits(ended, &delegated) };
        let for_stakers: u64 = rewards.stakes.iter().map(|due| due.lamports).sum();
        self.admit_validators();
        let before = self.position.capitalization;
        self.begin_rewards(rewards);
        let supply = capitalization + for_stakers + (self.position.capitalization - before);
        let epoch = self.position.epoch;
        let slots = self.parameters.epoch_schedule.slots_per_epoch;
        let current = Budget { lamports: self.inflation_of(supply, epoch), slots, epoch };
        self.write_system_account(*BUDGETS, &Budgets { current, previous: Some(self.budgets().current) }, 0);
    }

    fn budgets(&self) -> Budgets {
        self.sysvar(&BUDGETS)
    }

    pub(super) fn budget(&self, epoch: u64) -> Budget {
        let Budgets { current, previous } = self.budgets();
        [current].into_iter().chain(previous).find(|budget| budget.epoch == epoch).unwrap_or_default()
    }

    /// Writes an account that is exempt from this bank's rent for at least `length` bytes.
    fn write_system_account(&mut self, address: Pubkey, value: &impl serde::Serialize, length: usize) {
        let data = bincode::serialize(value).expect("plain values always encode");
        let lamports = self.rent_minimum(data.len().max(length)).max(1);
        self.store_minted(address, Account { lamports, ..exempt_by_default(data) });
    }

    /// The stake that each account admitted now had in an epoch.
    fn delegated_in(&self, epoch: u64) -> Delegated {
        let mut delegated: Delegated = self.admitted().into_iter().map(|voter| (voter, 0)).collect();
        for Stake { delegation, .. } in self.stakes.delegations.values() {
            if let Some(sum) = delegated.get_mut(&delegation.voter_pubkey) {
                *sum = sum.saturating_add(self.stakes.status(delegation, epoch).effective);
            }
        }
        delegated
    }

    fn rewards_from_credits(&self, ended: u64, delegated: &Delegated) -> Calculated {
        let pot = Pot { lamports: self.budget(ended).lamports, points: 0 };
        let earned = self.earned(|stake, vote| self.share_of_credits(stake, vote, ended, delegated));
        self.divide(earned, pot, ended, |stake, earned, bps| {
            if earned.restarted || pot.lamports == 0 || stake.delegation.activation_epoch == ended {
                return Some((0, 0));
            }
            let staker = earned.points * u128::from(WHOLE_BPS.saturating_sub(bps)) / u128::from(WHOLE_BPS);
            let status = self.stakes.status(&stake.delegation, ended);
            let is_delegated = status.effective > 0 || status.activating > 0;
            let is_due = earned.points > 0 || is_delegated && earned.credits != stake.credits_observed;
            is_due.then_some((staker as u64, (earned.points - staker) as u64))
        })
    }

    fn share_of_credits(&self, stake: &Stake, vote: &VoteStateV4, ended: u64, delegated: &Delegated) -> Earned {
        let observed = stake.credits_observed;
        let Some((_, credits, earlier)) = vote.epoch_credits.last().filter(|(epoch, ..)| *epoch == ended) else {
            return Earned { points: 0, credits: observed, restarted: false };
        };
        let effective = self.stakes.status(&stake.delegation, ended).effective;
        let total = delegated.get(&stake.delegation.voter_pubkey).copied().unwrap_or(0).max(1);
        let new = credits.saturating_sub(observed.max(*earlier));
        Earned {
            points: u128::from(new) * u128::from(effective) / u128::from(total),
            credits: *credits,
            restarted: false,
        }
    }
}
