//! Validators' commission on inflation rewards: its rate, who collects it, and its payment
//! (protocol/epochs.md#commission).

use super::{Bank, rewards::Due};
use crate::rules::{Rules, gates};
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
        let owed = self.0.entry(collector).or_insert(Owed { percent, ..Owed::default() });
        let sum = if collector == vote_account { owed.own.get_or_insert(0) } else { &mut owed.foreign };
        *sum = sum.saturating_add(lamports);
    }
}

impl Bank {
    /// The commission of a vote account for the epoch that ended, in basis points.
    pub(super) fn commission_bps(&self, voter: &Pubkey, ended: u64) -> u16 {
        // An earlier rate applies, so that a validator cannot raise it just before rewards are paid (SIMD-0249).
        let is_delayed = self.features.has(&gates::delay_commission_updates::ID);
        let earlier = || self.terms(ended, voter).or_else(|| self.terms(self.position.epoch, voter));
        let delayed = is_delayed.then(earlier).flatten().map(|terms| terms.commission_bps);
        let bps = delayed.or_else(|| self.commission_in_bps(voter)).unwrap_or(0);
        if self.features.has(&gates::commission_rate_in_basis_points::ID) { bps } else { bps - bps % 100 }
    }

    /// The inflation commission that a vote account has now, in basis points.
    #[must_use]
    pub fn commission_in_bps(&self, vote_account: &Pubkey) -> Option<u16> {
        self.stakes.votes.get(vote_account).map(|vote| vote.inflation_rewards_commission_bps)
    }

    pub(super) fn commission_collector(&self, voter: &Pubkey) -> Pubkey {
        let vote = self.stakes.votes.get(voter).filter(|_| self.features.has(&gates::custom_commission_collector::ID));
        vote.map_or(*voter, |vote| vote.inflation_rewards_collector)
    }

    /// Pays the collectors. Returns the lamports that count as distributed, which under the 4.4 rules include those
    /// that an unfit collector forfeits.
    pub(super) fn pay_commissions(&mut self, commissions: Commissions) -> u64 {
        let mut distributed = 0_u64;
        for (to, owed) in commissions.0 {
            // A vote account may collect only its own commission.
            let lamports = owed.own.unwrap_or(owed.foreign);
            let account = self.account(&to).unwrap_or_default();
            let is_fit =
                owed.own.is_some() || self.may_collect(&to, &account, account.lamports().saturating_add(lamports));
            let due = Due { to, lamports, credits: 0, commission: owed.percent };
            let is_paid = is_fit && self.pay(RewardKind::Voting, due, account);
            if is_paid || self.features.rules != Rules::V3_1 {
                distributed += owed.own.unwrap_or(0) + owed.foreign;
            }
        }
        distributed
    }
}
