//! Calculates the inflation rewards of an epoch from the points that each delegation has earned
//! (protocol/banks.md#rewards).

use super::{
    commission::{Commissions, commission_bps, commission_collector},
    payment::Due,
};
use crate::{
    bank::{admission, state::BankState},
    inflation::InflationRate,
    rules::gates,
};
use solana_account::ReadableAccount as _;
use solana_vote_interface::state::VoteStateV4;
use sundog_types::{LAMPORTS_PER_SOL, Pubkey};
use svm_stake::state::{Delegation, Stake};

/// The least delegation that earns rewards, with the gate for it.
const REWARDED_DELEGATION_MIN: u64 = LAMPORTS_PER_SOL;
/// A commission of 100%, in basis points.
pub(in crate::bank) const WHOLE_BPS: u16 = 10_000;

/// What a delegation has earned since it was last rewarded.
#[derive(Clone, Copy)]
pub(in crate::bank) struct Earned {
    /// Its stake times its validator's credits. Under Alpenglow, its share of those credits, which are lamports.
    pub(in crate::bank) points: u128,
    /// Its new observed credits.
    pub(in crate::bank) credits: u64,
    /// The validator has fewer credits than before, since its vote account was made anew. Then the observed credits go
    /// back without a reward.
    pub(in crate::bank) restarted: bool,
}

/// Every delegation that rewards consider, with what it has earned. `None` if its vote account is not admitted.
pub(in crate::bank) type Earnings = Vec<(Pubkey, Stake, Option<Earned>)>;

/// What all delegations together get, and their points.
#[derive(Clone, Copy, Default)]
pub(in crate::bank) struct Pot {
    pub(in crate::bank) lamports: u64,
    pub(in crate::bank) points: u128,
}

/// The rewards of an epoch, none of them paid yet.
#[derive(Default)]
pub(in crate::bank) struct Calculated {
    pub(super) pot: Pot,
    pub(super) stakes: Vec<Due>,
    pub(super) commissions: Commissions,
}

impl Calculated {
    /// The lamports that go to stake accounts.
    pub(in crate::bank) fn for_stakers(&self) -> u64 {
        self.stakes.iter().map(|due| due.lamports).sum()
    }
}

pub(in crate::bank) fn calculate_rewards(state: &BankState, ended: u64) -> Calculated {
    let earned = earned(state, ended, |stake, vote| earned_by(state, stake, vote));
    let points = earned
        .iter()
        .filter_map(|(.., earned)| Some(earned.as_ref()?.points))
        .sum();
    if points == 0 {
        return Calculated::default();
    }
    let pot = Pot {
        lamports: inflation_of(state, state.position.capitalization, ended),
        points,
    };
    divide(state, earned, pot, ended, |stake, earned, bps| {
        share(&stake.delegation, earned, pot, bps, ended)
    })
}

/// Divides what the delegations earned. `share` gives the staker's part and the validator's for a commission in
/// basis points, or `None` to leave the stake account as it is.
pub(in crate::bank) fn divide(
    state: &BankState,
    earned: Earnings,
    pot: Pot,
    ended: u64,
    share: impl Fn(&Stake, Earned, u16) -> Option<(u64, u64)>,
) -> Calculated {
    let mut rewards = Calculated {
        pot,
        ..Calculated::default()
    };
    for (key, stake, earned) in earned {
        let voter = &stake.delegation.voter_pubkey;
        let bps = commission_bps(state, voter, ended);
        let commission = u8::try_from(bps / 100).unwrap_or(u8::MAX);
        let shares = earned.and_then(|earned| Some((share(&stake, earned, bps)?, earned.credits)));
        let unpaid =
            || is_short_of_rent(state, &key, &stake.delegation, ended).then_some(((0, 0), stake.credits_observed));
        let Some(((staker, validator), credits)) = shares.or_else(unpaid) else {
            continue;
        };
        rewards.stakes.push(Due {
            to: key,
            lamports: staker,
            credits,
            commission,
        });
        if earned.is_some() {
            rewards
                .commissions
                .add(*voter, commission_collector(state, voter), validator, commission);
        }
    }
    rewards
}

/// Applies `count` to each delegation whose vote account has new credits.
pub(in crate::bank) fn earned(
    state: &BankState,
    ended: u64,
    count: impl Fn(&Stake, &VoteStateV4) -> Earned,
) -> Earnings {
    let admitted = admission::admitted(state);
    let has_minimum = state.features.has(&gates::stake_minimum_delegation_for_rewards::ID);
    let minimum = if has_minimum { REWARDED_DELEGATION_MIN } else { 0 };
    let earned = |stake: &Stake| {
        let voter = admitted.get(&stake.delegation.voter_pubkey)?;
        let vote = state.stakes.votes.get(voter)?;
        let unchanged = Earned {
            points: 0,
            credits: vote.credits(),
            restarted: vote.credits() < stake.credits_observed,
        };
        Some(if vote.credits() <= stake.credits_observed {
            unchanged
        } else {
            count(stake, vote)
        })
    };

    // Agave drops these from its cache (SIMD-0599), so not even their observed credits change.
    let skips_inactive = state.features.has(&gates::remove_inactive_stakes::ID);
    let is_considered = |delegation: &Delegation| {
        delegation.stake >= minimum && (!skips_inactive || is_delegated(state, delegation, ended))
    };
    let stakes = state.stakes.delegations.iter();
    let stakes = stakes.filter(|(_, stake)| is_considered(&stake.delegation));
    stakes.map(|(key, stake)| (*key, *stake, earned(stake))).collect()
}

/// Whether any of a delegation is effective or activating in an epoch.
pub(in crate::bank) fn is_delegated(state: &BankState, delegation: &Delegation, epoch: u64) -> bool {
    let status = state.stakes.status(delegation, epoch);
    status.effective > 0 || status.activating > 0
}

fn earned_by(state: &BankState, stake: &Stake, vote: &VoteStateV4) -> Earned {
    let before = stake.credits_observed;
    let (mut points, mut observed) = (0, before);
    for (epoch, credits, earlier) in &vote.epoch_credits {
        let effective = state.stakes.status(&stake.delegation, *epoch).effective;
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
    Earned {
        points,
        credits: observed,
        restarted: false,
    }
}

/// Whether a delegation that earns nothing must still be cut to what its account holds above the rent.
fn is_short_of_rent(state: &BankState, key: &Pubkey, delegation: &Delegation, ended: u64) -> bool {
    if !state.features.has(&gates::relax_post_exec_min_balance_check::ID) {
        return false;
    }
    let account = state.account(key).unwrap_or_default();
    let available = account
        .lamports()
        .saturating_sub(state.rent_minimum(account.data().len()));
    is_delegated(state, delegation, ended) && available < delegation.stake
}

/// The rates of inflation in this epoch.
pub(in crate::bank) fn inflation_rate(state: &BankState) -> InflationRate {
    state.parameters.inflation.rate(inflation_years(state))
}

/// For how long there has been inflation when this epoch begins.
pub(in crate::bank) fn inflation_years(state: &BankState) -> f64 {
    let schedule = &state.parameters.epoch_schedule;
    let began =
        schedule.get_first_slot_in_epoch(schedule.get_epoch(state.features.inflation_since()).saturating_sub(1));
    state
        .slot_times
        .years(began, schedule.get_first_slot_in_epoch(state.position.epoch))
}

/// What is minted for an epoch at the present rate.
pub(in crate::bank) fn inflation_of(state: &BankState, capitalization: u64, epoch: u64) -> u64 {
    let schedule = &state.parameters.epoch_schedule;
    let slots_per_year = state
        .slot_times
        .at(schedule.get_first_slot_in_epoch(epoch))
        .slots_per_year;
    let years = schedule.get_slots_in_epoch(epoch) as f64 / slots_per_year;
    (inflation_rate(state).validator * capitalization as f64 * years) as u64
}

/// What a staker and its validator get. `None` if the stake account is to be left as it is.
fn share(delegation: &Delegation, earned: Earned, pot: Pot, bps: u16, ended: u64) -> Option<(u64, u64)> {
    if earned.restarted || pot.lamports == 0 || delegation.activation_epoch == ended {
        return Some((0, 0));
    }
    let whole = earned.points * u128::from(pot.lamports) / pot.points;
    let part = |bps: u16| u64::try_from(whole * u128::from(bps) / u128::from(WHOLE_BPS)).unwrap_or(u64::MAX);
    let bps = bps.min(WHOLE_BPS);
    let (staker, voter) = (part(WHOLE_BPS - bps), part(bps));
    // The credits stay for the next epoch if one of the two would lose a whole lamport by rounding.
    let is_fair = (staker > 0 || bps == WHOLE_BPS) && (voter > 0 || bps == 0);
    (whole > 0 && is_fair).then_some((staker, voter))
}
