//! One payment of an inflation reward.

use crate::{bank::state::BankState, rules::gates};
use serde::{Deserialize, Serialize};
use solana_account::{AccountSharedData, ReadableAccount, WritableAccount};
use sundog_types::{
    Pubkey,
    executed::{Reward, RewardKind},
};

/// What an account is still to be paid.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::bank) struct Due {
    pub(super) to: Pubkey,
    pub(super) lamports: u64,
    /// Of a stake account: its new observed credits.
    pub(super) credits: u64,
    /// Its validator's share of the rewards, in percent.
    pub(super) commission: u8,
}

/// Stores an account with a reward added, and records the reward. Returns whether the balance could hold it.
pub(super) fn pay(state: &mut BankState, kind: RewardKind, due: Due, mut account: AccountSharedData) -> bool {
    let Due {
        to: key,
        lamports,
        commission,
        ..
    } = due;
    let Some(post_balance) = account.lamports().checked_add(lamports) else {
        return false;
    };
    account.set_lamports(post_balance);
    state.store(key, account);
    state.position.capitalization += lamports;
    if lamports > 0 || kind == RewardKind::Voting {
        let lamports = i64::try_from(lamports).unwrap_or(i64::MAX);
        // One collector may serve vote accounts with different rates, so Agave reports none.
        let has_collectors = state.features.has(&gates::custom_commission_collector::ID);
        let commission = if has_collectors { None } else { Some(commission) };
        state.paid.push(Reward {
            pubkey: key,
            lamports,
            post_balance,
            kind,
            commission,
        });
    }
    true
}
