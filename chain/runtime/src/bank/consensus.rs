//! Everything that a bank does differently under Tower BFT and under Alpenglow.

use super::{
    admission,
    alpenglow::{epoch_credits, markers::Markers},
    epoch_rewards::{EpochRewardStatus, reward_points},
    state::BankState,
    time_source::TimeSource,
};
use crate::genesis::alpenglow::{ALPENGLOW_GATE, BUDGETS, CERTIFICATE, CLOCK, DELEGATED, MIGRATION, began_at_genesis};
use std::sync::{Arc, LazyLock};
use sundog_types::{ConsensusKind, Pubkey};

static ALPENGLOW_ACCOUNTS: LazyLock<[Pubkey; 4]> = LazyLock::new(|| [*CERTIFICATE, *CLOCK, *BUDGETS, *DELEGATED]);

/// A bank's consensus protocol, with the state that only this protocol has.
pub(super) enum Consensus {
    Tower(TimeSource),
    Alpenglow(Markers),
}

impl Consensus {
    /// Chooses the protocol from the feature gates.
    pub(super) fn new(state: &BankState) -> Self {
        if state.features.has(&ALPENGLOW_GATE) {
            Self::Alpenglow(Markers::default())
        } else {
            Self::Tower(TimeSource::Votes(state.parameters.settings.clock_drift()))
        }
    }

    pub(super) const fn kind(&self) -> ConsensusKind {
        if let Self::Tower(_) = self {
            ConsensusKind::Tower
        } else {
            ConsensusKind::Alpenglow
        }
    }

    pub(super) const fn begin(&self, state: &mut BankState) {
        if let Self::Alpenglow(_) = self {
            // A block has one tick, however many slots were skipped before it.
            state.position.tick_height = state.position.max_tick_height - 1;
        }
    }

    /// Rewards the epoch that ended, and fixes the stakes that are due (protocol/banks.md#the-first-block). `supply`
    /// is the parent's capitalization.
    pub(super) fn enter_epoch(&self, state: &mut BankState, rewards: &mut EpochRewardStatus, ended: u64, supply: u64) {
        match self {
            Self::Tower(_) => {
                let calculated = reward_points::calculate_rewards(state, ended);
                // Before commissions are paid, because admission depends on a vote account's balance.
                admission::fix_epoch_stakes(state);
                rewards.schedule(state, calculated);
            }
            Self::Alpenglow(_) => epoch_credits::enter_epoch(state, rewards, ended, supply),
        }
    }

    pub(super) const fn time_source(&self) -> TimeSource {
        if let Self::Tower(source) = self {
            *source
        } else {
            TimeSource::Footer
        }
    }

    /// The markers of the block, if the protocol has any.
    pub(super) const fn markers(&self) -> Option<&Markers> {
        if let Self::Alpenglow(markers) = self {
            Some(markers)
        } else {
            None
        }
    }

    pub(super) const fn markers_mut(&mut self) -> Option<&mut Markers> {
        if let Self::Alpenglow(markers) = self {
            Some(markers)
        } else {
            None
        }
    }

    /// The accounts that only the protocol may write.
    pub(super) fn reserved_accounts(&self) -> &'static [Pubkey] {
        if let Self::Alpenglow(_) = self {
            &*ALPENGLOW_ACCOUNTS
        } else {
            &[]
        }
    }

    /// The name of an active gate that Sundog cannot follow on this chain.
    pub(super) fn unsupported(&self, state: &BankState) -> Option<&'static str> {
        let has_migrated =
            matches!(self, Self::Alpenglow(_)) && !began_at_genesis(state.account(&CERTIFICATE).as_ref());
        state.features.unsupported().or(has_migrated.then_some(MIGRATION))
    }

    /// Gives a rebuilt bank's stakes their authorized voters. Alpenglow's checkpoints name BLS keys in their place.
    pub(super) fn restore_voters(&self, state: &mut BankState) {
        let Self::Alpenglow(_) = self else { return };
        for (epoch, stakes) in &mut state.epoch_stakes {
            for (account, vote) in &mut Arc::make_mut(stakes).by_vote_account {
                let voters = state
                    .stakes
                    .votes
                    .get(account)
                    .map(|present| &present.authorized_voters);
                vote.authorized_voter = voters
                    .and_then(|voters| voters.get_authorized_voter(*epoch))
                    .unwrap_or_default();
            }
        }
    }
}
