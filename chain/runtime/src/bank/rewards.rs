//! Pays the rewards of an epoch (protocol/epochs.md#rewards).
//!
//! The first block of an epoch computes the rewards of the one that ended, and pays the vote accounts. The blocks after
//! it pay the stake accounts, one partition each. Until all are paid, the stake program refuses changes.

use super::{Bank, points::Calculated};
use crate::{
    rules::{Rules, gates},
    stakes::{CREDITS_OBSERVED_AT, DEACTIVATION_EPOCH_AT, DELEGATED_AT},
};
use serde::{Deserialize, Serialize};
use solana_account::{AccountSharedData, ReadableAccount, WritableAccount};
use solana_epoch_rewards_hasher::EpochRewardsHasher;
use solana_sdk_ids::sysvar;
use std::sync::Arc;
use sundog_types::{
    Hash, Pubkey,
    executed::{Reward, RewardKind},
};

/// What an account is still to be paid.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Due {
    pub(super) to: Pubkey,
    pub(super) lamports: u64,
    /// Of a stake account: its new observed credits.
    pub(super) credits: u64,
    /// Its validator's share of the rewards, in percent.
    pub(super) commission: u8,
}

/// Rewards that are still to be paid to stake accounts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PendingRewards {
    /// The block height at which the first partition is paid. Each block after it pays the next.
    first_height: u64,
    partitions: Vec<Vec<Due>>,
}

impl PendingRewards {
    /// Rewards of zero lamports in a single partition, which only advance the observed credits.
    pub(crate) fn of_credits(first_height: u64, credits: Vec<(Pubkey, u64)>) -> Self {
        let unpaid = |(stake, credits)| Due { to: stake, lamports: 0, credits, commission: 0 };
        Self { first_height, partitions: vec![credits.into_iter().map(unpaid).collect()] }
    }
}

/// The data of the EpochRewards sysvar.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct EpochRewards {
    /// One more than the height of the epoch's first block.
    pub(super) first_height: u64,
    partitions: u64,
    parent_blockhash: Hash,
    points: u128,
    total: u64,
    distributed: u64,
    active: bool,
}

impl Bank {
    /// Pays the commissions of the epoch that ended, and schedules the rewards of its stake accounts.
    pub(super) fn begin_rewards(&mut self, Calculated { pot, stakes, commissions }: Calculated) {
        let first_height = self.position.block_height + 1;
        let partitions = self.partition(stakes);
        let distributed = self.pay_commissions(commissions);
        let state = EpochRewards {
            first_height,
            partitions: partitions.len() as u64,
            parent_blockhash: self.position.parent_blockhash,
            points: pot.points,
            total: pot.lamports,
            distributed,
            active: true,
        };
        self.write_sysvar(sysvar::epoch_rewards::ID, &state, 0);
        self.rewards = Some(Arc::new(PendingRewards { first_height, partitions }));
    }

    /// Distributes stake accounts over as many blocks as it takes to pay them.
    fn partition(&self, stakes: Vec<Due>) -> Vec<Vec<Due>> {
        let schedule = &self.parameters.epoch_schedule;
        let most = usize::try_from(schedule.slots_per_epoch / 10).unwrap_or(usize::MAX).max(1);
        let is_warmup = schedule.warmup && self.position.epoch < schedule.first_normal_epoch;
        let count =
            if is_warmup { 1 } else { stakes.len().div_ceil(self.limits.stake_rewards as usize).clamp(1, most) };
        let hasher = EpochRewardsHasher::new(count, &self.position.parent_blockhash);
        let mut partitions = vec![Vec::new(); count];
        for reward in stakes {
            partitions[hasher.clone().hash_address_to_partition(&reward.to)].push(reward);
        }
        partitions
    }

    /// Stores an account with a reward added, and records the reward. Returns whether the balance could hold it.
    pub(super) fn pay(&mut self, kind: RewardKind, due: Due, mut account: AccountSharedData) -> bool {
        let Due { to: key, lamports, commission, .. } = due;
        let Some(post_balance) = account.lamports().checked_add(lamports) else { return false };
        account.set_lamports(post_balance);
        self.store(key, account);
        self.position.capitalization += lamports;
        if lamports > 0 || kind == RewardKind::Voting {
            let lamports = i64::try_from(lamports).unwrap_or(i64::MAX);
            // One collector may serve vote accounts with different rates, so Agave reports none.
            let commission = Some(commission).filter(|_| !self.features.has(&gates::custom_commission_collector::ID));
            self.paid.push(Reward { pubkey: key, lamports, post_balance, kind, commission });
        }
        true
    }

    /// Pays the stake accounts whose turn it is in this block.
    pub(super) fn distribute_rewards(&mut self) {
        let Some(rewards) = self.rewards.clone() else { return };
        let Some(turn) = self.position.block_height.checked_sub(rewards.first_height) else { return };
        let turn = usize::try_from(turn).unwrap_or(usize::MAX);
        let due = rewards.partitions.get(turn).map_or(&[][..], Vec::as_slice);
        for reward in due {
            self.pay_stake(reward);
        }
        let mut state: EpochRewards = self.sysvar(&sysvar::epoch_rewards::ID);
        // What could not be paid counts as distributed, and is not minted.
        state.distributed += due.iter().map(|reward| reward.lamports).sum::<u64>();
        if turn + 1 >= rewards.partitions.len() {
            state.active = false;
            self.rewards = None;
        }
        self.write_sysvar(sysvar::epoch_rewards::ID, &state, 0);
    }

    fn pay_stake(&mut self, reward: &Due) {
        let Some((stake, mut account)) = self.stakes.delegations.get(&reward.to).zip(self.account(&reward.to)) else {
            return;
        };
        let mut delegation = stake.delegation;
        delegation.stake = delegation.stake.saturating_add(reward.lamports);
        let balance = account.lamports().saturating_add(reward.lamports);
        let available = balance.saturating_sub(self.rent_minimum(account.data().len()));
        // After the rent has risen, a delegation may exceed what its account holds above it (SIMD-0392).
        if available < delegation.stake && self.features.has(&gates::relax_post_exec_min_balance_check::ID) {
            delegation.stake = available;
            if available == 0 {
                delegation.deactivation_epoch = self.position.epoch.saturating_sub(1);
            }
        }
        let fields = [
            (DELEGATED_AT, delegation.stake),
            (DEACTIVATION_EPOCH_AT, delegation.deactivation_epoch),
            (CREDITS_OBSERVED_AT, reward.credits),
        ];
        for (at, number) in fields {
            account.data_as_mut_slice()[at..at + 8].copy_from_slice(&number.to_le_bytes());
        }
        let is_last =
            self.features.rules != Rules::V3_1 && self.stakes.status(&delegation, self.position.epoch).effective == 0;
        self.pay(if is_last { RewardKind::DeactivatedStake } else { RewardKind::Staking }, *reward, account);
    }

    /// Whether the sysvar says that rewards are still to be paid.
    pub(super) fn is_paying_rewards(&self) -> bool {
        self.sysvar::<EpochRewards>(&sysvar::epoch_rewards::ID).active
    }
}
