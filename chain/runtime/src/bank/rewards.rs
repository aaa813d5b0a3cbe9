//! The rewards of an epoch (protocol/epochs.md#rewards).
//!
//! The first block of an epoch computes the rewards of the one that ended, and pays the vote accounts. The blocks after
//! it pay the stake accounts, one partition each. Until all are paid, the stake program refuses changes.

use super::Bank;
use crate::{
    inflation::{InflationRate, slots_per_year},
    stakes::{CREDITS_OBSERVED_AT, DELEGATED_AT},
    svm::gates,
};
use serde::{Deserialize, Serialize};
use solana_account::{ReadableAccount, WritableAccount};
use solana_epoch_rewards_hasher::EpochRewardsHasher;
use solana_sdk_ids::sysvar;
use solana_vote_interface::state::VoteStateV4;
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{
    Hash, Pubkey,
    executed::{Reward, RewardKind},
};
use svm_stake::state::{Delegation, Stake};

/// How many stake accounts a block pays, unless paying all would take more than a tenth of the epoch.
const STAKES_PER_BLOCK: usize = 4_096;
/// The least delegation that earns rewards, with the gate for it.
const REWARDED_DELEGATION_MIN: u64 = 1_000_000_000;

/// What an account is still to be paid.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Due {
    to: Pubkey,
    lamports: u64,
    /// Of a stake account: its new observed credits.
    credits: u64,
    /// Its validator's share of the rewards, in percent.
    commission: u8,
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

/// What a delegation has earned since it was last rewarded.
#[derive(Clone, Copy)]
struct Earned {
    /// Its stake times its validator's credits.
    points: u128,
    /// Its new observed credits.
    credits: u64,
    /// The validator has fewer credits than before, since its vote account was made anew. Then the observed credits go
    /// back without a reward.
    restarted: bool,
}

/// What all delegations together get, and their points.
#[derive(Clone, Copy)]
struct Pot {
    lamports: u64,
    points: u128,
}

impl Bank {
    /// Computes the rewards of the epoch that ended, and pays the vote accounts.
    pub(super) fn begin_rewards(&mut self, ended: u64) {
        let earned: Vec<_> = self.earned().collect();
        let points = earned.iter().map(|(_, _, earned)| earned.points).sum();
        let pot = Pot { lamports: if points == 0 { 0 } else { self.minted(ended) }, points };
        let (mut stakes, mut voters) = (Vec::new(), BTreeMap::<Pubkey, (u64, u8)>::new());
        for (stake, delegation, earned) in earned.into_iter().filter(|_| points > 0) {
            let commission = self.commission(&delegation.voter_pubkey);
            if let Some((staker, voter)) = share(&delegation, earned, pot, commission, ended) {
                let total = &mut voters.entry(delegation.voter_pubkey).or_insert((0, commission)).0;
                *total = total.saturating_add(voter);
                stakes.push(Due { to: stake, lamports: staker, credits: earned.credits, commission });
            }
        }
        let first_height = self.position.block_height + 1;
        let partitions = self.partition(stakes);
        let mut distributed = 0;
        for (to, (lamports, commission)) in voters {
            let is_paid = self.pay(RewardKind::Voting, Due { to, lamports, credits: 0, commission }, |_| ());
            distributed += if is_paid { lamports } else { 0 };
        }
        let state = EpochRewards {
            first_height,
            partitions: partitions.len() as u64,
            parent_blockhash: self.position.parent_blockhash,
            points,
            total: pot.lamports,
            distributed,
            active: true,
        };
        self.write_sysvar(sysvar::epoch_rewards::ID, &state, 0);
        self.rewards = Some(Arc::new(PendingRewards { first_height, partitions }));
    }

    /// Every delegation that can earn rewards, with what it has earned.
    fn earned(&self) -> impl Iterator<Item = (Pubkey, Delegation, Earned)> {
        let has_minimum = self.features.activated(&gates::stake_minimum_delegation_for_rewards::ID).is_some();
        let minimum = if has_minimum { REWARDED_DELEGATION_MIN } else { 0 };
        let stakes = self.stakes.delegations.iter().filter(move |(_, stake)| stake.delegation.stake >= minimum);
        stakes.filter_map(|(key, stake)| {
            let vote = self.stakes.votes.get(&stake.delegation.voter_pubkey)?;
            Some((*key, stake.delegation, self.earned_by(stake, vote)))
        })
    }

    fn earned_by(&self, stake: &Stake, vote: &VoteStateV4) -> Earned {
        let before = stake.credits_observed;
        if vote.credits() <= before {
            return Earned { points: 0, credits: vote.credits(), restarted: vote.credits() < before };
        }
        let (mut points, mut observed) = (0, before);
        for (epoch, credits, earlier) in &vote.epoch_credits {
            let effective = self.stakes.status(&stake.delegation, *epoch).effective;
            let earned = if before < *earlier {
                credits.saturating_sub(*earlier)
            } else if before < *credits {
                credits.saturating_sub(observed)
            } else {
                0
            };
            observed = observed.max(*credits);
            points += u128::from(effective) * u128::from(earned);
        }
        Earned { points, credits: observed, restarted: false }
    }

    /// A vote account's share of its stakers' rewards, in percent.
    fn commission(&self, voter: &Pubkey) -> u8 {
        let points = self.stakes.votes.get(voter).map_or(0, |vote| vote.inflation_rewards_commission_bps);
        u8::try_from(points / 100).unwrap_or(u8::MAX)
    }

    /// Years since inflation began, at the start of this epoch.
    fn inflation_years(&self) -> f64 {
        let schedule = &self.parameters.epoch_schedule;
        let began = schedule.get_epoch(self.features.inflation_since()).saturating_sub(1);
        let slots = schedule
            .get_first_slot_in_epoch(self.position.epoch)
            .saturating_sub(schedule.get_first_slot_in_epoch(began));
        slots as f64 / self.slots_per_year()
    }

    fn slots_per_year(&self) -> f64 {
        slots_per_year(self.parameters.nanoseconds_per_slot, self.parameters.ticks_per_slot)
    }

    /// The rates of inflation in this epoch.
    #[must_use]
    pub fn inflation_rate(&self) -> InflationRate {
        self.parameters.inflation.rate(self.inflation_years())
    }

    /// What is minted for the epoch that ended.
    fn minted(&self, ended: u64) -> u64 {
        let years = self.parameters.epoch_schedule.get_slots_in_epoch(ended) as f64 / self.slots_per_year();
        (self.inflation_rate().validator * self.position.capitalization as f64 * years) as u64
    }

    /// Distributes stake accounts over as many blocks as it takes to pay them.
    fn partition(&self, stakes: Vec<Due>) -> Vec<Vec<Due>> {
        let schedule = &self.parameters.epoch_schedule;
        let most = usize::try_from(schedule.slots_per_epoch / 10).unwrap_or(usize::MAX).max(1);
        let is_warmup = schedule.warmup && self.position.epoch < schedule.first_normal_epoch;
        let count = if is_warmup { 1 } else { stakes.len().div_ceil(STAKES_PER_BLOCK).clamp(1, most) };
        let hasher = EpochRewardsHasher::new(count, &self.position.parent_blockhash);
        let mut partitions = vec![Vec::new(); count];
        for reward in stakes {
            partitions[hasher.clone().hash_address_to_partition(&reward.to)].push(reward);
        }
        partitions
    }

    /// Adds lamports to an account that exists, changes its data, and records the reward. Returns whether it could.
    fn pay(&mut self, kind: RewardKind, due: Due, change: impl FnOnce(&mut [u8])) -> bool {
        let Due { to: key, lamports, commission, .. } = due;
        let Some(mut account) = self.account(&key) else { return false };
        let Some(post_balance) = account.lamports().checked_add(lamports) else { return false };
        account.set_lamports(post_balance);
        change(account.data_as_mut_slice());
        self.store(key, account);
        self.position.capitalization += lamports;
        if lamports > 0 || kind == RewardKind::Voting {
            let lamports = i64::try_from(lamports).unwrap_or(i64::MAX);
            self.paid.push(Reward { pubkey: key, lamports, post_balance, kind, commission: Some(commission) });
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
        let Some(stake) = self.stakes.delegations.get(&reward.to) else { return };
        let delegated = stake.delegation.stake.saturating_add(reward.lamports);
        self.pay(RewardKind::Staking, *reward, |data| {
            for (at, number) in [(DELEGATED_AT, delegated), (CREDITS_OBSERVED_AT, reward.credits)] {
                data[at..at + 8].copy_from_slice(&number.to_le_bytes());
            }
        });
    }

    /// Whether the sysvar says that rewards are still to be paid.
    pub(super) fn is_paying_rewards(&self) -> bool {
        self.sysvar::<EpochRewards>(&sysvar::epoch_rewards::ID).active
    }
}

/// What a staker and its validator get. `None` if the stake account is to be left as it is.
fn share(delegation: &Delegation, earned: Earned, pot: Pot, commission: u8, ended: u64) -> Option<(u64, u64)> {
    if earned.restarted || pot.lamports == 0 || delegation.activation_epoch == ended {
        return Some((0, 0));
    }
    let whole = earned.points * u128::from(pot.lamports) / pot.points;
    let part = |percent: u8| u64::try_from(whole * u128::from(percent) / 100).unwrap_or(u64::MAX);
    let commission = commission.min(100);
    let (staker, voter) = (part(100 - commission), part(commission));
    // The credits stay for the next epoch if one of the two would lose a whole lamport by rounding.
    let is_fair = (staker > 0 || commission == 100) && (voter > 0 || commission == 0);
    (whole > 0 && is_fair).then_some((staker, voter))
}
