//! Updates vote accounts from the votes that a footer proves (protocol/alpenglow.md#rewards).

use super::epoch_credits::budget;
use crate::bank::{
    fees::leader_vote_account,
    state::{BankState, encode},
};
use solana_account::{Account, ReadableAccount as _};
use solana_vote_interface::state::{
    BlockTimestamp, LandedVote, Lockout, MAX_EPOCH_CREDITS_HISTORY, VoteStateV4, VoteStateVersions,
};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Pubkey, Slot};

pub(super) const NANOSECONDS: i64 = 1_000_000_000;

/// The entry that separates Tower BFT's credits from Alpenglow's, which count lamports.
const MIGRATION_MARK: (u64, u64, u64) = (u64::MAX, u64::MAX, u64::MAX);

/// The vote accounts that voted in a slot.
pub(super) struct Proven {
    pub(super) slot: Slot,
    pub(super) voters: BTreeSet<Pubkey>,
}

/// The vote states that one footer changes, until they are stored together.
pub(super) struct VoteRewards {
    /// The footer's time.
    time_ns: i64,
    changed: BTreeMap<Pubkey, VoteStateV4>,
}

impl VoteRewards {
    pub(super) const fn new(time_ns: i64) -> Self {
        Self {
            time_ns,
            changed: BTreeMap::new(),
        }
    }

    /// Each voter gets half of what its stake earns in a slot, and the leader gets the rest.
    pub(super) fn reward(&mut self, state: &BankState, rewarded: &Proven) {
        let stakes = &state.epoch_stakes[&state.epoch_of(rewarded.slot).get()];
        let budget = budget(state, state.position.epoch);
        let whole = u128::from(budget.slots) * u128::from(stakes.total());
        let mut for_leader = 0_u64;
        for voter in &rewarded.voters {
            let Some(vote) = self.record_vote(state, voter, rewarded.slot) else {
                continue;
            };
            let earned = u128::from(budget.lamports) * u128::from(stakes.of_vote_account(voter)) / whole.max(1);
            let earned = u64::try_from(earned).expect("a share of the budget");
            add_credits(&mut vote.epoch_credits, state.position.epoch, earned / 2);
            for_leader = for_leader.saturating_add(earned - earned / 2);
        }
        if for_leader > 0
            && let Some(leader) = leader_vote_account(state)
            && let Some(vote) = self.vote_state(state, &leader)
        {
            add_credits(&mut vote.epoch_credits, state.position.epoch, for_leader);
        }
    }

    /// Moves the roots of the voters that finalized a slot.
    pub(super) fn finalize(&mut self, state: &BankState, finalized: &Proven) {
        for voter in &finalized.voters {
            if let Some(vote) = self.record_vote(state, voter, finalized.slot) {
                vote.root_slot = vote.root_slot.max(Some(finalized.slot.get()));
            }
        }
    }

    pub(super) fn store(self, state: &mut BankState) {
        for (address, vote) in self.changed {
            let before = state.account(&address).expect("a vote state comes from an account");
            let data = encode(&VoteStateVersions::V4(Box::new(vote)), before.data().len());
            if data.len() == before.data().len() {
                state.store(
                    address,
                    Account {
                        data,
                        rent_epoch: u64::MAX,
                        executable: false,
                        ..before.into()
                    }
                    .into(),
                );
            }
        }
    }

    fn vote_state(&mut self, state: &BankState, voter: &Pubkey) -> Option<&mut VoteStateV4> {
        let present = state.stakes.votes.get(voter)?;
        Some(self.changed.entry(*voter).or_insert_with(|| (**present).clone()))
    }

    /// Leaves one vote in the account, the latest, with an estimate of its time.
    fn record_vote(&mut self, state: &BankState, voter: &Pubkey, slot: Slot) -> Option<&mut VoteStateV4> {
        let slot = slot.get();
        let ago = i64::try_from(state.slot_times.elapsed(slot, state.position.slot).as_nanos()).unwrap_or(i64::MAX);
        let timestamp = self.time_ns.saturating_sub(ago) / NANOSECONDS;
        let vote = self.vote_state(state, voter)?;
        let latest = vote
            .votes
            .back()
            .map(LandedVote::slot)
            .max(vote.root_slot)
            .unwrap_or(0)
            .max(slot);
        vote.votes = [LandedVote {
            lockout: Lockout::new(latest),
            latency: 0,
        }]
        .into();
        if timestamp > vote.last_timestamp.timestamp {
            vote.last_timestamp = BlockTimestamp { slot, timestamp };
        }
        Some(vote)
    }
}

/// Adds to a history of epoch, credits at its end, and credits at its start.
fn add_credits(history: &mut Vec<(u64, u64, u64)>, epoch: u64, lamports: u64) {
    if lamports == 0 {
        return;
    }
    if epoch == 0 && !history.contains(&MIGRATION_MARK) {
        history.push(MIGRATION_MARK);
    }
    let before = history
        .iter()
        .rfind(|entry| **entry != MIGRATION_MARK)
        .map_or(0, |(_, credits, _)| *credits);
    let after = before.saturating_add(lamports);
    match history.last_mut() {
        Some(last) if *last != MIGRATION_MARK && (last.0 == epoch || last.1 == last.2) => {
            *last = (epoch, after, last.2)
        }
        _ => history.push((epoch, after, before)),
    }
    history.drain(..history.len().saturating_sub(MAX_EPOCH_CREDITS_HISTORY));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credits_add_up_by_epoch_and_only_the_last_64_epochs_stay() {
        let mut history = Vec::new();
        [(0, 5), (0, 1), (1, 0), (2, 4)]
            .into_iter()
            .for_each(|(epoch, lamports)| add_credits(&mut history, epoch, lamports));
        assert_eq!(history, [MIGRATION_MARK, (0, 6, 0), (2, 10, 6)]);
        (3..100).for_each(|epoch| add_credits(&mut history, epoch, 1));
        assert_eq!((history.len(), history[63]), (64, (99, 107, 106)));
    }
}
