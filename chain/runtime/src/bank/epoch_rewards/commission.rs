//! Validators' commission on inflation rewards: its rate, who collects it, and its payment
//! (protocol/banks.md#commission).

use super::payment::{Due, pay};
use crate::{
    bank::{fees::may_collect, state::BankState},
    rules::{Rules, gates},
};
use solana_account::ReadableAccount as _;
use std::collections::BTreeMap;
use sundog_types::{Pubkey, executed::RewardKind};

/// What one collector is owed, in lamports.
#[derive(Clone, Copy, Default)]
struct Owed {
    /// The commission of the vote account at this same address, if it collects its own.
    own: Option<u64>,
    /// The commission of other vote accounts.
    foreign: u64,
    /// The rate in percent, for the reward's record.
    percent: u8,
}

/// The commissions of an epoch, by collector.
#[derive(Default)]
pub(super) struct Commissions(BTreeMap<Pubkey, Owed>);

impl Commissions {
    pub(super) fn add(&mut self, vote_account: Pubkey, collector: Pubkey, lamports: u64, percent: u8) {
        let owed = self.0.entry(collector).or_insert(Owed {
            percent,
            ..Owed::default()
        });
        let sum = if collector == vote_account {
            owed.own.get_or_insert(0)
        } else {
            &mut owed.foreign
        };
        *sum = sum.saturating_add(lamports);
    }
}

/// The commission of a vote account for the epoch that ended, in basis points.
pub(super) fn commission_bps(state: &BankState, voter: &Pubkey, ended: u64) -> u16 {
    // An earlier rate applies, so that a validator cannot raise it just before rewards are paid (SIMD-0249).
    let is_delayed = state.features.has(&gates::delay_commission_updates::ID);
    let earlier = || {
        state
            .terms(ended, voter)
            .or_else(|| state.terms(state.position.epoch, voter))
    };
    let delayed = is_delayed.then(earlier).flatten().map(|terms| terms.commission_bps);
    let present = state
        .stakes
        .votes
        .get(voter)
        .map(|vote| vote.inflation_rewards_commission_bps);
    let bps = delayed.or(present).unwrap_or(0);
    if state.features.has(&gates::commission_rate_in_basis_points::ID) {
        bps
    } else {
        bps - bps % 100
    }
}

pub(super) fn commission_collector(state: &BankState, voter: &Pubkey) -> Pubkey {
    let vote = state
        .stakes
        .votes
        .get(voter)
        .filter(|_| state.features.has(&gates::custom_commission_collector::ID));
    vote.map_or(*voter, |vote| vote.inflation_rewards_collector)
}

/// Pays the collectors. Returns the lamports that count as distributed, which under the 4.4 rules include those
/// that an unfit collector forfeits.
pub(super) fn pay_commissions(state: &mut BankState, commissions: Commissions) -> u64 {
    let mut distributed = 0_u64;
    for (to, owed) in commissions.0 {
        // A vote account may collect only its own commission.
        let lamports = owed.own.unwrap_or(owed.foreign);
        let account = state.account(&to).unwrap_or_default();
        let is_fit =
            owed.own.is_some() || may_collect(state, &to, &account, account.lamports().saturating_add(lamports));
        let due = Due {
            to,
            lamports,
            credits: 0,
            commission: owed.percent,
        };
        let is_paid = is_fit && pay(state, RewardKind::Voting, due, account);
        if is_paid || state.features.rules != Rules::V3_1 {
            distributed += owed.own.unwrap_or(0) + owed.foreign;
        }
    }
    distributed
}
