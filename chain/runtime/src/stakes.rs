//! Who has delegated how much to whom, updated with every account that is written (protocol/banks.md#stakes,
//! protocol/banks.md#stake-accounts).

use serde::{Deserialize, Serialize};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_sdk_ids::{stake, vote};
use solana_stake_interface::{stake_history as integer_history, state as integer_state};
use solana_vote_interface::state::{VoteStateV4, VoteStateVersions};
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{
    Pubkey,
    compact::CompactCollect,
    stakes::{EpochStakes, VoteStake},
};
pub(crate) use svm_stake::stake_history::StakeHistory;
use svm_stake::{
    stake_history::{MAX_ENTRIES, StakeHistoryEntry},
    state::{Delegation, Stake, StakeStateV2},
};

/// A vote account, as clients and the tower see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoteAccount {
    pub pubkey: Pubkey,
    /// The node that votes with it.
    pub node: Pubkey,
    /// Effective stake delegated to it in this bank's epoch, in lamports.
    pub stake: u64,
    /// Its share of its stakers' rewards, in percent.
    pub commission: u8,
    /// The slots and confirmation counts of its tower, oldest first.
    pub lockouts: Vec<(u64, u32)>,
    pub root: Option<u64>,
    /// Epoch, credits at its end, and credits at its start; oldest first.
    pub epoch_credits: Vec<(u64, u64, u64)>,
    /// The slot of its last timestamp, and that timestamp in Unix seconds.
    pub last_timestamp: (u64, i64),
}

/// Length of the StakeHistory sysvar's data.
pub(crate) const STAKE_HISTORY_BYTES: usize = 8 + MAX_ENTRIES * 32;
/// The offset of `credits_observed` in a stake account's data.
pub(crate) const CREDITS_OBSERVED_AT: usize = 188;
/// Where a stake account's data has its delegated lamports.
pub(crate) const DELEGATED_AT: usize = 156;
/// The offset of `deactivation_epoch` in a stake account's data.
pub(crate) const DEACTIVATION_EPOCH_AT: usize = 172;

/// The parts of a vote account that apply as of an epoch's stakes, and not as of now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Terms {
    /// Its commission on inflation rewards.
    pub(crate) commission_bps: u16,
    /// The account that receives the fees of its blocks.
    pub(crate) fee_collector: Pubkey,
    /// Its compressed BLS key. Tower BFT does not use it, but Agave expects it in a snapshot.
    pub(crate) bls_key: Vec<u8>,
}

/// The terms of an epoch's vote accounts.
pub(crate) type EpochTerms = BTreeMap<Pubkey, Terms>;

impl Terms {
    pub(crate) fn of(state: &VoteStateV4) -> Self {
        Self {
            commission_bps: state.inflation_rewards_commission_bps,
            fee_collector: state.block_revenue_collector,
            bls_key: state.bls_pubkey_compressed.map(Vec::from).unwrap_or_default(),
        }
    }
}

/// How stake warms up and cools down, which feature gates decide.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Warmup {
    /// The epoch from which the lower rate applies.
    pub(crate) slower_from: Option<u64>,
    /// Whether it is computed in integers, which round differently from floating point.
    pub(crate) in_integers: bool,
}

/// The stake history, as the newer stake interface reads it.
struct History<'a>(&'a StakeHistory);

impl integer_history::StakeHistoryGetEntry for History<'_> {
    fn get_entry(&self, epoch: u64) -> Option<integer_history::StakeHistoryEntry> {
        let StakeHistoryEntry {
            effective,
            activating,
            deactivating,
        } = *self.0.get(epoch)?;
        Some(integer_history::StakeHistoryEntry {
            effective,
            activating,
            deactivating,
        })
    }
}

/// The vote and stake accounts of a fork, updated with every change. Copies share what they have in common.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stakes {
    /// The epoch of the effective stakes in `by_voter`.
    epoch: u64,
    pub(crate) votes: Arc<BTreeMap<Pubkey, Arc<VoteStateV4>>>,
    pub(crate) delegations: Arc<BTreeMap<Pubkey, Stake>>,
    by_voter: Arc<BTreeMap<Pubkey, u64>>,
    pub(crate) history: Arc<StakeHistory>,
    /// It may change only before a new epoch is entered.
    pub(crate) warmup: Warmup,
}

impl Stakes {
    pub(crate) fn new(epoch: u64, history: StakeHistory, warmup: Warmup) -> Self {
        Self {
            epoch,
            history: Arc::new(history),
            warmup,
            ..Self::default()
        }
    }

    /// Updates the stakes for an account that was written.
    pub(crate) fn follow(&mut self, key: &Pubkey, account: &AccountSharedData) {
        let live = account.lamports() > 0;
        let is_vote = live
            && vote::check_id(account.owner())
            && VoteStateVersions::is_correct_size_and_initialized(account.data());
        let vote = is_vote
            .then(|| VoteStateV4::deserialize(account.data(), key).ok())
            .flatten();
        set(&mut self.votes, key, vote.map(Arc::new));
        let is_stake = live && stake::check_id(account.owner());
        let state = is_stake
            .then(|| bincode::deserialize::<StakeStateV2>(account.data()).ok())
            .flatten();
        let stake = state.and_then(|state| state.stake());
        let before = self.delegations.get(key).copied();
        if before == stake {
            return;
        }
        for (stake, count) in [
            (before, u64::saturating_sub as fn(u64, u64) -> u64),
            (stake, u64::saturating_add),
        ] {
            let Some(Stake { delegation, .. }) = stake else {
                continue;
            };
            let effective = self.status(&delegation, self.epoch).effective;
            let sum = Arc::make_mut(&mut self.by_voter)
                .entry(delegation.voter_pubkey)
                .or_default();
            *sum = count(*sum, effective);
        }
        set(&mut self.delegations, key, stake);
    }

    /// The effective, activating and deactivating parts of a delegation in an epoch.
    pub(crate) fn status(&self, delegation: &Delegation, epoch: u64) -> StakeHistoryEntry {
        let Warmup {
            slower_from,
            in_integers,
        } = self.warmup;
        if !in_integers {
            return delegation.stake_activating_and_deactivating(epoch, &*self.history, slower_from);
        }
        let Delegation {
            voter_pubkey,
            stake,
            activation_epoch,
            deactivation_epoch,
            ..
        } = *delegation;
        let delegation = integer_state::Delegation {
            voter_pubkey,
            stake,
            activation_epoch,
            deactivation_epoch,
            ..Default::default()
        };
        let integer_history::StakeHistoryEntry {
            effective,
            activating,
            deactivating,
        } = delegation.stake_activating_and_deactivating_v2(epoch, &History(&self.history), slower_from);
        StakeHistoryEntry {
            effective,
            activating,
            deactivating,
        }
    }

    /// Effective stake of a vote account in this epoch.
    pub(crate) fn of(&self, vote_account: &Pubkey) -> u64 {
        self.by_voter.get(vote_account).copied().unwrap_or(0)
    }

    /// Enters an epoch: records the stake of the one that ends, and computes what is effective in the next.
    pub(crate) fn enter(&mut self, epoch: u64) {
        let ended = self
            .delegations
            .values()
            .map(|stake| self.status(&stake.delegation, self.epoch));
        let sum = ended.fold(StakeHistoryEntry::default(), std::ops::Add::add);
        Arc::make_mut(&mut self.history).add(self.epoch, sum);
        self.epoch = epoch;
        let mut by_voter = BTreeMap::<Pubkey, u64>::new();
        for Stake { delegation, .. } in self.delegations.values() {
            let stake = by_voter.entry(delegation.voter_pubkey).or_default();
            *stake = stake.saturating_add(self.status(delegation, epoch).effective);
        }
        self.by_voter = Arc::new(by_voter);
    }

    /// The stakes to use for `epoch` if they are fixed now (protocol/banks.md#stakes).
    pub(crate) fn snapshot(&self, epoch: u64) -> EpochStakes {
        let voter = |(key, state): (&Pubkey, &Arc<VoteStateV4>)| {
            let stake = self.of(key);
            let authorized_voter = state.authorized_voters.get_authorized_voter(epoch)?;
            (stake > 0).then_some((
                *key,
                VoteStake {
                    node: state.node_pubkey,
                    authorized_voter,
                    stake,
                },
            ))
        };
        EpochStakes {
            by_vote_account: self.votes.iter().filter_map(voter).collect_map(),
        }
    }

    /// Every vote account as clients and the tower see it, by address.
    pub(crate) fn vote_accounts(&self) -> Vec<VoteAccount> {
        let view = |(key, state): (&Pubkey, &Arc<VoteStateV4>)| VoteAccount {
            pubkey: *key,
            node: state.node_pubkey,
            stake: self.of(key),
            commission: u8::try_from(state.inflation_rewards_commission_bps / 100).unwrap_or(u8::MAX),
            lockouts: state
                .votes
                .iter()
                .map(|v| (v.lockout.slot(), v.lockout.confirmation_count()))
                .collect(),
            root: state.root_slot,
            epoch_credits: state.epoch_credits.clone(),
            last_timestamp: (state.last_timestamp.slot, state.last_timestamp.timestamp),
        };
        self.votes.iter().map(view).collect()
    }
}

/// Sets a value or removes it. A map without the key stays shared.
fn set<T: Clone>(map: &mut Arc<BTreeMap<Pubkey, T>>, key: &Pubkey, value: Option<T>) {
    if let Some(value) = value {
        Arc::make_mut(map).insert(*key, value);
    } else if map.contains_key(key) {
        Arc::make_mut(map).remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_delegation_warms_up_nine_percent_of_the_cluster_an_epoch_and_a_bootstrap_one_counts_at_once() {
        let mut stakes = Stakes::new(
            3,
            StakeHistory::default(),
            Warmup {
                slower_from: Some(0),
                in_integers: false,
            },
        );
        let delegation = |stake, activation_epoch| Delegation::new(&Pubkey::default(), stake, activation_epoch);
        let all = [delegation(2_000, u64::MAX), delegation(500, 3)];
        let stake = |delegation| Stake {
            delegation,
            credits_observed: 0,
        };
        let keyed = [1, 2]
            .map(|byte| Pubkey::new_from_array([byte; 32]))
            .into_iter()
            .zip(all.map(stake));
        stakes.delegations = Arc::new(keyed.collect());
        let mut counts = Vec::new();
        for epoch in 3..9 {
            let [first, new] = [&all[0], &all[1]].map(|delegation| stakes.status(delegation, epoch));
            assert_eq!(first, StakeHistoryEntry::with_effective(2_000));
            counts.push(new.effective);
            stakes.enter(epoch + 1);
            assert_eq!(stakes.history.get(epoch), Some(&(first + new)));
        }
        assert_eq!(counts, [0, 180, 376, 500, 500, 500]);
        assert_eq!(stakes.of(&Pubkey::default()), 2_500);
    }
}
