//! Pays the rewards of an epoch (protocol/banks.md#rewards).
//!
//! The first block of an epoch computes the rewards of the one that ended, and pays the vote accounts. The blocks after
//! it pay the stake accounts, one partition each. Until all are paid, the stake program refuses changes.
//!
//! [`EpochRewardStatus`] owns the partitions, which no account holds. Agave has the same type in
//! `runtime/src/bank/partitioned_epoch_rewards/`.

mod commission;
mod payment;
pub(super) mod reward_points;

use super::{state::BankState, sysvars::Sysvar};
use crate::{
    rules::{Rules, gates},
    stakes::{CREDITS_OBSERVED_AT, DEACTIVATION_EPOCH_AT, DELEGATED_AT},
};
use commission::pay_commissions;
use payment::{Due, pay};
use reward_points::Calculated;
use serde::{Deserialize, Serialize};
use solana_account::{ReadableAccount, WritableAccount};
use solana_epoch_rewards_hasher::EpochRewardsHasher;
use solana_sdk_ids::sysvar;
use std::sync::Arc;
use sundog_types::{Hash, Pubkey, executed::RewardKind};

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
        let unpaid = |(stake, credits)| Due {
            to: stake,
            lamports: 0,
            credits,
            commission: 0,
        };
        Self {
            first_height,
            partitions: vec![credits.into_iter().map(unpaid).collect()],
        }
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

impl Sysvar for EpochRewards {
    const ID: Pubkey = sysvar::epoch_rewards::ID;
}

/// Whether a fork is in the rewards period. It always agrees with the sysvar's `active` flag.
#[derive(Clone, Default)]
pub(super) enum EpochRewardStatus {
    #[default]
    Inactive,
    Active(Arc<PendingRewards>),
}

impl EpochRewardStatus {
    /// Resumes from what [`Self::pending`] returned before a restart.
    pub(super) fn restore(pending: Option<PendingRewards>) -> Self {
        pending.map_or(Self::Inactive, |rewards| Self::Active(Arc::new(rewards)))
    }

    pub(super) fn pending(&self) -> Option<&PendingRewards> {
        match self {
            Self::Inactive => None,
            Self::Active(rewards) => Some(rewards),
        }
    }

    /// Pays the commissions of the epoch that ended, and schedules the rewards of its stake accounts.
    pub(super) fn schedule(&mut self, state: &mut BankState, rewards: Calculated) {
        let Calculated {
            pot,
            stakes,
            commissions,
        } = rewards;
        let first_height = state.position.block_height + 1;
        let partitions = partition(state, stakes);
        let distributed = pay_commissions(state, commissions);

        let status = EpochRewards {
            first_height,
            partitions: partitions.len() as u64,
            parent_blockhash: state.position.parent_blockhash,
            points: pot.points,
            total: pot.lamports,
            distributed,
            active: true,
        };
        status.store(state);
        *self = Self::Active(Arc::new(PendingRewards {
            first_height,
            partitions,
        }));
    }

    /// Pays the stake accounts whose turn it is in this block.
    pub(super) fn distribute(&mut self, state: &mut BankState) {
        let Some(rewards) = self.pending() else { return };
        let Some(turn) = state.position.block_height.checked_sub(rewards.first_height) else {
            return;
        };
        let turn = usize::try_from(turn).unwrap_or(usize::MAX);

        let due = rewards.partitions.get(turn).map_or(&[][..], Vec::as_slice);
        for reward in due {
            pay_stake(state, reward);
        }

        let mut status = EpochRewards::load(state);
        // What could not be paid counts as distributed, and is not minted.
        status.distributed += due.iter().map(|reward| reward.lamports).sum::<u64>();
        if turn + 1 >= rewards.partitions.len() {
            status.active = false;
            *self = Self::Inactive;
        }
        status.store(state);
    }
}

/// Distributes stake accounts over as many blocks as it takes to pay them.
fn partition(state: &BankState, stakes: Vec<Due>) -> Vec<Vec<Due>> {
    let schedule = &state.parameters.epoch_schedule;
    let most = usize::try_from(schedule.slots_per_epoch / 10)
        .unwrap_or(usize::MAX)
        .max(1);
    let is_warmup = schedule.warmup && state.position.epoch < schedule.first_normal_epoch;
    let count = if is_warmup {
        1
    } else {
        stakes
            .len()
            .div_ceil(state.limits.stake_rewards as usize)
            .clamp(1, most)
    };
    let hasher = EpochRewardsHasher::new(count, &state.position.parent_blockhash);
    let mut partitions = vec![Vec::new(); count];
    for reward in stakes {
        partitions[hasher.clone().hash_address_to_partition(&reward.to)].push(reward);
    }
    partitions
}

fn pay_stake(state: &mut BankState, reward: &Due) {
    let Some((stake, mut account)) = state.stakes.delegations.get(&reward.to).zip(state.account(&reward.to)) else {
        return;
    };

    let mut delegation = stake.delegation;
    delegation.stake = delegation.stake.saturating_add(reward.lamports);
    let balance = account.lamports().saturating_add(reward.lamports);
    let available = balance.saturating_sub(state.rent_minimum(account.data().len()));
    // After the rent has risen, a delegation may exceed what its account holds above it (SIMD-0392).
    if available < delegation.stake && state.features.has(&gates::relax_post_exec_min_balance_check::ID) {
        delegation.stake = available;
        if available == 0 {
            delegation.deactivation_epoch = state.position.epoch.saturating_sub(1);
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
        state.features.rules != Rules::V3_1 && state.stakes.status(&delegation, state.position.epoch).effective == 0;
    pay(
        state,
        if is_last {
            RewardKind::DeactivatedStake
        } else {
            RewardKind::Staking
        },
        *reward,
        account,
    );
}

/// Whether the sysvar says that rewards are still to be paid.
pub(super) fn is_paying_rewards(state: &BankState) -> bool {
    EpochRewards::load(state).active
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bank::tests::open_state;

    #[test]
    fn each_block_pays_one_partition_and_the_last_ends_the_rewards_period() {
        let mut state = open_state();
        let stake = *state.stakes.delegations.keys().next().expect("the validator is staked");
        let before = state.balance(&stake);
        let partition = |lamports| {
            vec![Due {
                to: stake,
                lamports,
                credits: 0,
                commission: 0,
            }]
        };
        let pending = PendingRewards {
            first_height: 2,
            partitions: vec![partition(5), partition(7)],
        };
        let mut status = EpochRewardStatus::restore(Some(pending));
        EpochRewards {
            active: true,
            ..EpochRewards::default()
        }
        .store(&mut state);

        for (height, paid, is_active) in [(1, 0, true), (2, 5, true), (3, 12, false), (4, 12, false)] {
            state.position.block_height = height;
            status.distribute(&mut state);

            assert_eq!(state.balance(&stake), before + paid);
            assert_eq!(EpochRewards::load(&state).distributed, paid);
            assert_eq!(
                (status.pending().is_some(), is_paying_rewards(&state)),
                (is_active, is_active)
            );
        }
    }

    #[test]
    fn an_epoch_without_rewards_still_has_a_rewards_period_of_one_block() {
        let mut state = open_state();
        let mut status = EpochRewardStatus::Inactive;
        status.schedule(&mut state, Calculated::default());
        assert!(is_paying_rewards(&state));

        state.position.block_height += 1;
        status.distribute(&mut state);
        assert!(!is_paying_rewards(&state));
    }
}
