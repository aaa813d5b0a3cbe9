//! What a bank does differently under Alpenglow (protocol/alpenglow.md#blocks).

mod credits;
mod epoch;
mod markers;

pub use markers::MarkerError;
pub(super) use markers::Markers;

use super::Bank;
use crate::{
    genesis::alpenglow::{ALPENGLOW_GATE, BUDGETS, CERTIFICATE, CLOCK, DELEGATED, MIGRATION, began_at_genesis},
    stakes::EpochTerms,
};
use std::sync::{Arc, Mutex, PoisonError};
use sundog_types::{
    ConsensusKind, Epoch, Pubkey, Slot,
    alpenglow::{Key, Member, Ranks},
    stakes::VoteStake,
};

/// The most epochs whose ranks are cached, more than a bank has stakes for. When full, the oldest goes.
const RANKS_MAX: usize = 8;

type Cached = (Arc<EpochTerms>, Arc<Ranks>);

/// Ranks that a bank shares with its descendants, because decompressing 2,000 keys takes longer than a slot.
#[derive(Clone, Default)]
pub(super) struct RankCache(Arc<Mutex<Vec<Cached>>>);

impl Bank {
    /// The chain's consensus protocol.
    #[must_use]
    pub fn consensus(&self) -> ConsensusKind {
        if self.is_alpenglow() { ConsensusKind::Alpenglow } else { ConsensusKind::Tower }
    }

    /// Whether the chain runs Alpenglow instead of Tower BFT.
    #[must_use]
    pub fn is_alpenglow(&self) -> bool {
        self.features.has(&ALPENGLOW_GATE)
    }

    /// The name of an active gate that Sundog cannot follow on this chain.
    pub(super) fn unsupported(&self) -> Option<&'static str> {
        let has_migrated = self.is_alpenglow() && !began_at_genesis(self.account(&CERTIFICATE).as_ref());
        self.features.unsupported().or(has_migrated.then_some(MIGRATION))
    }

    pub(super) fn is_alpenglow_account(&self, address: &Pubkey) -> bool {
        self.is_alpenglow() && [*CERTIFICATE, *CLOCK, *BUDGETS, *DELEGATED].contains(address)
    }

    /// The validators that may vote in an epoch, if its stakes are fixed and still kept.
    #[must_use]
    pub fn ranks(&self, epoch: Epoch) -> Option<Arc<Ranks>> {
        let stakes = self.epoch_stakes.get(&epoch.get())?;
        let terms = self.epoch_terms.get(&epoch.get())?;
        let mut cache = self.ranks.0.lock().unwrap_or_else(PoisonError::into_inner);
        // Forks may fix different stakes for one epoch, so its number is not enough of a key.
        if let Some((_, ranks)) = cache.iter().find(|(known, _)| Arc::ptr_eq(known, terms)) {
            return Some(Arc::clone(ranks));
        }
        let member = |(account, vote): (&Pubkey, &VoteStake)| {
            let key = Key::of_vote_account(&terms.get(account)?.bls_key)?;
            Some(Member { vote_account: *account, node: vote.node, stake: vote.stake, key })
        };
        let ranks = Arc::new(Ranks::new(stakes.by_vote_account.iter().filter_map(member).collect()));
        cache.truncate(RANKS_MAX - 1);
        cache.insert(0, (Arc::clone(terms), Arc::clone(&ranks)));
        Some(ranks)
    }

    /// The BLS key that a vote account had when an epoch's stakes were fixed.
    #[must_use]
    pub fn bls_key(&self, epoch: Epoch, vote_account: &Pubkey) -> Option<&[u8]> {
        self.terms(epoch.get(), vote_account).map(|terms| &terms.bls_key[..])
    }

    /// Gives a rebuilt bank's stakes their authorized voters. Checkpoints name BLS keys in their place.
    pub(super) fn restore_voters(&mut self) {
        if !self.is_alpenglow() {
            return;
        }
        for (epoch, stakes) in &mut self.epoch_stakes {
            for (account, vote) in &mut Arc::make_mut(stakes).by_vote_account {
                let voters = self.stakes.votes.get(account).map(|state| &state.authorized_voters);
                vote.authorized_voter =
                    voters.and_then(|voters| voters.get_authorized_voter(*epoch)).unwrap_or_default();
            }
        }
    }

    /// The validators that may vote on a slot.
    #[must_use]
    pub fn ranks_at(&self, slot: Slot) -> Option<Arc<Ranks>> {
        self.ranks(self.epoch_of(slot))
    }

    fn epoch_of(&self, slot: Slot) -> Epoch {
        Epoch::new(self.parameters.epoch_schedule.get_epoch(slot.get()))
    }
}
