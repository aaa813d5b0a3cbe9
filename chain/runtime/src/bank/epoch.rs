//! The start of an epoch, and the stakes that it fixes (protocol/epochs.md#the-first-block).

use super::Bank;
use crate::{
    rules::gates,
    stakes::{EpochTerms, Terms},
};
use solana_vote_interface::state::VoteStateV4;
use std::{collections::BTreeSet, sync::Arc};
use sundog_types::{Pubkey, stakes::EpochStakes};

/// How many epochs' stakes are kept in addition to the newest.
const EPOCH_STAKES_BEHIND: u64 = 5;
/// The most vote accounts in an epoch's stakes under the 4.4 rules (SIMD-0357).
pub(super) const ADMITTED_MAX: usize = 2_000;

impl Bank {
    pub(super) fn enter_epoch(&mut self, parent_epoch: u64) {
        assert!(parent_epoch < self.position.epoch);
        let capitalization = self.position.capitalization;
        self.activate_gates();
        self.stakes.enter(self.position.epoch);
        if self.is_alpenglow() {
            return self.settle_alpenglow_epoch(parent_epoch, capitalization);
        }
        let rewards = self.calculate_rewards(parent_epoch);
        // Before commissions are paid, because admission depends on a vote account's balance.
        self.fix_epoch_stakes();
        self.begin_rewards(rewards);
    }

    /// Fixes the stakes of the epoch whose leader schedule is due, unless they are fixed already. Returns that epoch if
    /// they were not.
    pub(super) fn fix_epoch_stakes(&mut self) -> Option<u64> {
        let epoch = self.parameters.epoch_schedule.get_leader_schedule_epoch(self.position.slot);
        if self.epoch_stakes.contains_key(&epoch) {
            return None;
        }
        let oldest = epoch.saturating_sub(EPOCH_STAKES_BEHIND);
        self.epoch_stakes.retain(|kept, _| *kept >= oldest);
        self.epoch_terms.retain(|kept, _| *kept >= oldest);
        self.fix_stakes_of(epoch);
        Some(epoch)
    }

    /// Takes the present stakes as those of an epoch.
    pub(super) fn fix_stakes_of(&mut self, epoch: u64) {
        let admitted = self.admitted();
        let mut stakes = self.stakes.snapshot(epoch);
        stakes.by_vote_account.retain(|key, _| admitted.contains(key));
        if self.has_admission() {
            self.epoch_terms.insert(epoch, Arc::new(self.present_terms(&stakes)));
        }
        self.epoch_stakes.insert(epoch, Arc::new(stakes));
    }

    fn has_admission(&self) -> bool {
        self.features.has(&gates::validator_admission_ticket::ID)
    }

    /// The vote accounts that may have epoch stake and earn rewards (protocol/epochs.md#admission).
    pub(super) fn admitted(&self) -> BTreeSet<Pubkey> {
        if !self.has_admission() {
            return self.stakes.votes.keys().copied().collect();
        }
        let minimum = self.rent_minimum(VoteStateV4::size_of()) + self.ticket_lamports();
        let with_key = self.stakes.votes.iter().filter(|(_, state)| state.bls_pubkey_compressed.is_some());
        let staked = with_key.map(|(key, _)| (self.stakes.of(key), *key));
        largest(staked.filter(|(stake, key)| *stake > 0 && self.balance(key) >= minimum).collect(), ADMITTED_MAX)
    }

    /// The terms that the vote accounts of an epoch's stakes have now.
    fn present_terms(&self, stakes: &EpochStakes) -> EpochTerms {
        let terms = |key: &Pubkey| Some((*key, Terms::of(self.stakes.votes.get(key)?)));
        stakes.by_vote_account.keys().filter_map(terms).collect()
    }

    /// The terms that a vote account had when an epoch's stakes were fixed.
    pub(super) fn terms(&self, epoch: u64, vote_account: &Pubkey) -> Option<&Terms> {
        self.epoch_terms.get(&epoch)?.get(vote_account)
    }

    /// Whether state sync can rebuild this bank from its accounts. It cannot while an earlier commission or fee
    /// collector of a vote account still applies, because no account holds those.
    #[must_use]
    pub fn can_be_rebuilt(&self) -> bool {
        let mut in_force = self.epoch_terms.range(self.position.epoch..);
        in_force.all(|(epoch, terms)| **terms == self.present_terms(&self.epoch_stakes[epoch]))
    }

    /// Gives a rebuilt bank the terms that its vote accounts have now. See [`Self::can_be_rebuilt`].
    pub(super) fn assume_present_terms(&mut self) {
        let stakes = self.epoch_stakes.iter().filter(|_| self.has_admission());
        self.epoch_terms = stakes.map(|(epoch, stakes)| (*epoch, Arc::new(self.present_terms(stakes)))).collect();
    }

    /// The stakes used for an epoch, if they are fixed and still kept.
    #[must_use]
    pub fn epoch_stakes(&self, epoch: sundog_types::Epoch) -> Option<Arc<EpochStakes>> {
        self.epoch_stakes.get(&epoch.get()).cloned()
    }
}

/// At most `limit` accounts with the most stake. Accounts that tie across the limit are all left out, so that no address
/// has an advantage.
fn largest(mut stakes: Vec<(u64, Pubkey)>, limit: usize) -> BTreeSet<Pubkey> {
    stakes.sort_unstable_by_key(|(stake, _)| std::cmp::Reverse(*stake));
    let floor = stakes.get(limit).map_or(0, |(stake, _)| *stake);
    stakes.into_iter().filter(|(stake, _)| *stake > floor).map(|(_, key)| key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admission_is_limited_and_a_tie_at_the_limit_admits_neither() {
        let admitted = |stakes: &[u64]| {
            let keyed = stakes.iter().zip(0..).map(|(stake, index)| (*stake, Pubkey::new_from_array([index; 32])));
            largest(keyed.collect(), 3).iter().map(|key| key.as_array()[0]).collect::<Vec<u8>>()
        };
        assert_eq!(admitted(&[5, 5, 5]), [0, 1, 2]);
        assert_eq!(admitted(&[1, 9, 7, 8]), [1, 2, 3]);
        assert_eq!(admitted(&[7, 9, 7, 8]), [1, 3]);
    }
}
