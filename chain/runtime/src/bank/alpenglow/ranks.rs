//! Ranks the validators of an epoch by stake, with their BLS keys.

use crate::{bank::state::BankState, stakes::EpochTerms};
use std::sync::{Arc, Mutex};
use sundog_types::{
    Epoch, Pubkey,
    alpenglow::{Key, Member, Ranks},
    lock,
    stakes::VoteStake,
};

/// The most epochs whose ranks are cached, more than a bank has stakes for. When full, the oldest goes.
const RANKS_MAX: usize = 8;

type Cached = (Arc<EpochTerms>, Arc<Ranks>);

/// Ranks that a bank shares with its descendants, because decompressing 2,000 keys takes longer than a slot.
#[derive(Clone, Default)]
pub(in crate::bank) struct RankCache(Arc<Mutex<Vec<Cached>>>);

impl RankCache {
    /// The validators that may vote in an epoch, if its stakes are fixed and still kept.
    pub(in crate::bank) fn get(&self, state: &BankState, epoch: Epoch) -> Option<Arc<Ranks>> {
        let stakes = state.epoch_stakes.get(&epoch.get())?;
        let terms = state.epoch_terms.get(&epoch.get())?;
        let mut cache = lock(&self.0);
        // Forks may fix different stakes for one epoch, so its number is not enough of a key.
        if let Some((_, ranks)) = cache.iter().find(|(known, _)| Arc::ptr_eq(known, terms)) {
            return Some(Arc::clone(ranks));
        }
        let member = |(account, vote): (&Pubkey, &VoteStake)| {
            let key = Key::of_vote_account(&terms.get(account)?.bls_key)?;
            Some(Member {
                vote_account: *account,
                node: vote.node,
                stake: vote.stake,
                key,
            })
        };
        let ranks = Arc::new(Ranks::new(stakes.by_vote_account.iter().filter_map(member).collect()));
        cache.truncate(RANKS_MAX - 1);
        cache.insert(0, (Arc::clone(terms), Arc::clone(&ranks)));
        Some(ranks)
    }
}
