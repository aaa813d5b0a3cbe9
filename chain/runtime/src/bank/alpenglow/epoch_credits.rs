//! The start of an epoch under Alpenglow, which pays rewards from credits (protocol/alpenglow.md#rewards).

use crate::{
    bank::{
        admission::{self, ADMITTED_MAX},
        epoch_rewards::{
            EpochRewardStatus,
            reward_points::{self, Calculated, Earned, Pot, WHOLE_BPS},
        },
        state::{BankState, encode},
    },
    genesis::alpenglow::{BUDGETS, Budget, Budgets, DELEGATED, exempt_by_default},
};
use solana_account::Account;
use solana_vote_interface::state::VoteStateV4;
use std::collections::BTreeMap;
use sundog_types::{Pubkey, compact::CompactCollect};
use svm_stake::state::Stake;

/// The size that the account of delegated stakes pays rent for: an epoch, a count, and every admitted account.
const DELEGATED_BYTES_MAX: usize = 16 + ADMITTED_MAX * 40;

/// Effective stake by vote account.
type Delegated = BTreeMap<Pubkey, u64>;

/// Pays for the epoch that ended, and fixes what the new one can pay. `capitalization` is the parent's.
pub(in crate::bank) fn enter_epoch(
    state: &mut BankState,
    distribution: &mut EpochRewardStatus,
    ended: u64,
    capitalization: u64,
) {
    let delegated = delegated_in(state, ended);
    write_system_account(state, *DELEGATED, &(ended, &delegated), DELEGATED_BYTES_MAX);
    // Agave counts epoch 0 as that of the migration, which pays nothing without credits from Tower BFT.
    let rewards = if ended == 0 {
        Calculated::default()
    } else {
        rewards_from_credits(state, ended, &delegated)
    };
    let for_stakers = rewards.for_stakers();
    admission::admit_validators(state);
    let before = state.position.capitalization;
    distribution.schedule(state, rewards);
    let supply = capitalization + for_stakers + (state.position.capitalization - before);
    let epoch = state.position.epoch;
    let slots = state.parameters.epoch_schedule.slots_per_epoch;
    let current = Budget {
        lamports: reward_points::inflation_of(state, supply, epoch),
        slots,
        epoch,
    };
    let previous = Some(state.sysvar::<Budgets>(&BUDGETS).current);
    write_system_account(state, *BUDGETS, &Budgets { current, previous }, 0);
}

pub(super) fn budget(state: &BankState, epoch: u64) -> Budget {
    let Budgets { current, previous } = state.sysvar(&BUDGETS);
    [current]
        .into_iter()
        .chain(previous)
        .find(|budget| budget.epoch == epoch)
        .unwrap_or_default()
}

/// Writes an account that is exempt from this bank's rent for at least `length` bytes.
fn write_system_account(state: &mut BankState, address: Pubkey, value: &impl serde::Serialize, length: usize) {
    let data = encode(value, 0);
    let lamports = state.rent_minimum(data.len().max(length)).max(1);
    state.store_minted(
        address,
        Account {
            lamports,
            ..exempt_by_default(data)
        },
    );
}

/// The stake that each account admitted now had in an epoch.
fn delegated_in(state: &BankState, epoch: u64) -> Delegated {
    let mut delegated: Delegated = admission::admitted(state)
        .into_iter()
        .map(|voter| (voter, 0))
        .collect_map();
    for Stake { delegation, .. } in state.stakes.delegations.values() {
        if let Some(sum) = delegated.get_mut(&delegation.voter_pubkey) {
            *sum = sum.saturating_add(state.stakes.status(delegation, epoch).effective);
        }
    }
    delegated
}

fn rewards_from_credits(state: &BankState, ended: u64, delegated: &Delegated) -> Calculated {
    let pot = Pot {
        lamports: budget(state, ended).lamports,
        points: 0,
    };
    let earned = reward_points::earned(state, ended, |stake, vote| {
        share_of_credits(state, stake, vote, ended, delegated)
    });
    reward_points::divide(state, earned, pot, ended, |stake, earned, bps| {
        if earned.restarted || pot.lamports == 0 || stake.delegation.activation_epoch == ended {
            return Some((0, 0));
        }
        let staker = earned.points * u128::from(WHOLE_BPS.saturating_sub(bps)) / u128::from(WHOLE_BPS);
        let is_delegated = reward_points::is_delegated(state, &stake.delegation, ended);
        let is_due = earned.points > 0 || is_delegated && earned.credits != stake.credits_observed;
        is_due.then_some((staker as u64, (earned.points - staker) as u64))
    })
}

fn share_of_credits(state: &BankState, stake: &Stake, vote: &VoteStateV4, ended: u64, delegated: &Delegated) -> Earned {
    let observed = stake.credits_observed;
    let Some((_, credits, earlier)) = vote.epoch_credits.last().filter(|(epoch, ..)| *epoch == ended) else {
        return Earned {
            points: 0,
            credits: observed,
            restarted: false,
        };
    };
    let effective = state.stakes.status(&stake.delegation, ended).effective;
    let total = delegated
        .get(&stake.delegation.voter_pubkey)
        .copied()
        .unwrap_or(0)
        .max(1);
    let new = credits.saturating_sub(observed.max(*earlier));
    Earned {
        points: u128::from(new) * u128::from(effective) / u128::from(total),
        credits: *credits,
        restarted: false,
    }
}
