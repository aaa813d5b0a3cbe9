//! Updates vote accounts from the votes that a footer proves (protocol/alpenglow.md#rewards).

use super::{Bank, markers::NANOSECONDS};
use solana_account::{Account, ReadableAccount as _};
use solana_vote_interface::state::{
    BlockTimestamp, LandedVote, Lockout, MAX_EPOCH_CREDITS_HISTORY, VoteStateV4, VoteStateVersions,
};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Pubkey, Slot};

/// The entry that separates Tower BFT's credits from Alpenglow's, which count lamports.
const MIGRATION_MARK: (u64, u64, u64) = (u64::MAX, u64::MAX, u64::MAX);

/// The vote accounts that voted in a slot.
pub(super) struct Proven {
    pub(super) slot: Slot,
    pub(super) voters: BTreeSet<Pubkey>,
}

/// The vote states that a footer changes.
type Changed = BTreeMap<Pubkey, VoteStateV4>;

impl Bank {
    pub(super) fn credit_votes(&mut self, rewarded: Option<Proven>, finalized: Option<Proven>, time_ns: i64) {
        let mut changed = Changed::new();
        if let Some(rewarded) = rewarded {
            self.reward(&rewarded, time_ns, &mut changed);
        }
        for (slot, voter) in finalized.iter().flat_map(|proven| proven.voters.iter().map(|voter| (proven.slot, voter)))
        {
            if let Some(state) = self.changing(voter, &mut changed) {
                state.root_slot = state.root_slot.max(Some(slot.get()));
                self.note_vote(state, slot, time_ns);
            }
        }
        for (address, state) in changed {
            let before = self.account(&address).expect("a vote state comes from an account");
            let mut data = bincode::serialize(&VoteStateVersions::V4(Box::new(state))).expect("a vote state encodes");
            if data.len() <= before.data().len() {
                data.resize(before.data().len(), 0);
                self.store(address, Account { data, rent_epoch: u64::MAX, executable: false, ..before.into() }.into());
            }
        }
    }

    /// Each voter gets half of what its stake earns in a slot, and the leader gets the rest.
    fn reward(&self, rewarded: &Proven, time_ns: i64, changed: &mut Changed) {
        let stakes = self.epoch_stakes(self.epoch_of(rewarded.slot)).expect("the slot has ranks");
        let budget = self.budget(self.position.epoch);
        let whole = u128::from(budget.slots) * u128::from(stakes.total());
        let mut for_leader = 0_u64;
        for voter in &rewarded.voters {
            let Some(state) = self.changing(voter, changed) else { continue };
            self.note_vote(state, rewarded.slot, time_ns);
            let earned = u128::from(budget.lamports) * u128::from(stakes.of_vote_account(voter)) / whole.max(1);
            let earned = u64::try_from(earned).expect("a share of the budget");
            add_credits(&mut state.epoch_credits, self.position.epoch, earned / 2);
            for_leader = for_leader.saturating_add(earned - earned / 2);
        }
        let leader = (for_leader > 0).then(|| self.leader_vote_account()).flatten();
        if let Some(state) = leader.and_then(|leader| self.changing(&leader, changed)) {
            add_credits(&mut state.epoch_credits, self.position.epoch, for_leader);
        }
    }

    fn changing<'a>(&self, voter: &Pubkey, changed: &'a mut Changed) -> Option<&'a mut VoteStateV4> {
        let present = self.stakes.votes.get(voter)?;
        Some(changed.entry(*voter).or_insert_with(|| (**present).clone()))
    }

    /// Leaves one vote in the account, the latest, with an estimate of its time.
    fn note_vote(&self, state: &mut VoteStateV4, slot: Slot, time_ns: i64) {
        let slot = slot.get();
        let latest = state.votes.back().map(LandedVote::slot).max(state.root_slot).unwrap_or(0).max(slot);
        state.votes = [LandedVote { lockout: Lockout::new(latest), latency: 0 }].into();
        let ago = i64::try_from(self.slot_times.elapsed(slot, self.position.slot).as_nanos()).unwrap_or(i64::MAX);
        let timestamp = time_ns.saturating_sub(ago) / NANOSECONDS;
        if timestamp > state.last_timestamp.timestamp {
            state.last_timestamp = BlockTimestamp { slot, timestamp };
        }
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
    let before = history.iter().rfind(|entry| **entry != MIGRATION_MARK).map_or(0, |(_, credits, _)| *credits);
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
