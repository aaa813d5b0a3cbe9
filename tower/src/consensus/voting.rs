//! Casts, saves and sends our votes: Agave's `handle_votable_bank` and `VotingService`.
//!
//! This is the only part that changes our tower. A vote is held back until its tower is on disk, because a validator
//! that crashed between sending and saving would forget a lockout that the cluster has seen.

use super::{config::ConsensusConfig, fork_stats::ForkStats, progress_map::ProgressMap, vote_refresh::VoteRefresh};
use crate::{DropReason, Effect, Lockouts, Metrics, RootFork, SavedTower, Tower, VoterState};
use crate::{fork_choice::BlockKey, fork_tree::Forks, tower::Ballot, vote_history::VoteHistory};
use std::sync::Arc;
use sundog_types::{Effects, Hash, Now, Pubkey, Slot, sign::Sign, vote::VoteOnWire};

/// Our tower, and the vote that is on its way out.
pub(super) struct Voting {
    vote_account: Option<Pubkey>,
    signer: Arc<dyn Sign>,
    tower: Tower,
    pub(super) history: VoteHistory,
    root_fork: RootFork,
    /// The root of our latest tower that is on disk or on chain.
    durable_root: Option<Slot>,
    pending: Option<PendingVote>,
    last_save_id: u64,
    refresh: VoteRefresh,
}

/// A vote whose tower is being saved.
struct PendingVote {
    slot: Slot,
    vote: VoteOnWire,
    /// A tower that we found in our vote account meanwhile, to adopt after the save.
    to_adopt: Option<VoterState>,
}

impl Voting {
    pub(super) fn new(
        config: &ConsensusConfig,
        vote_account: Option<Pubkey>,
        root_fork: RootFork,
        saved: Option<SavedTower>,
        signer: Arc<dyn Sign>,
    ) -> Self {
        let (root, _) = root_fork.root();
        let mut tower = match (saved, vote_account) {
            (Some(saved), Some(account)) => saved.tower(account),
            _ => Tower::new(root),
        };
        let durable_root = tower.lockouts().root();
        let history = VoteHistory::new(config.start, tower.lockouts().last_voted());

        // The cluster may have rooted past the saved tower, even on another fork: Agave's
        // `adjust_lockouts_after_replay`.
        tower.raise_root(root, |vote| root_fork.has(vote));

        let refresh = VoteRefresh::new(config.refresh_after);
        Self {
            vote_account,
            signer,
            tower,
            history,
            root_fork,
            durable_root,
            pending: None,
            last_save_id: 0,
            refresh,
        }
    }

    pub(super) fn identity(&self) -> Pubkey {
        self.signer.identity()
    }

    pub(super) fn vote_account(&self) -> Option<Pubkey> {
        self.vote_account
    }

    pub(super) fn tower(&self) -> &Tower {
        &self.tower
    }

    pub(super) fn is_saving(&self) -> bool {
        self.pending.is_some()
    }

    pub(super) fn durable_root(&self) -> Option<Slot> {
        self.durable_root
    }

    pub(super) fn refresh_deadline(&self) -> Option<Now> {
        self.refresh.deadline()
    }

    /// Records a vote in the tower, and asks for the tower to be saved.
    pub(super) fn cast(&mut self, now: Now, ballot: Ballot, out: &mut Effects<Effect>) {
        let vote_account = self.vote_account.expect("only a bank with our vote account is votable");
        let timestamp = i64::try_from(now.unix_ms / 1_000).unwrap_or(i64::MAX);
        let vote = self.tower.cast(vote_account, ballot, timestamp);
        self.history.record_vote(self.tower.lockouts());

        self.pending = Some(PendingVote {
            slot: ballot.slot,
            vote,
            to_adopt: None,
        });
        self.last_save_id += 1;
        out.push(Effect::Save {
            id: self.last_save_id,
            bytes: SavedTower::of(&self.tower).encode(&*self.signer),
        });
    }

    /// Sends the pending vote, now that its tower is durable. Returns the tower that was waiting for [`Self::adopt`].
    pub(super) fn on_saved(&mut self, id: u64, out: &mut Effects<Effect>) -> Result<Option<VoterState>, DropReason> {
        if id != self.last_save_id {
            return Err(DropReason::Known);
        }
        let pending = self.pending.take().ok_or(DropReason::Known)?;

        out.push(Effect::Vote {
            vote: pending.vote,
            blockhash_of: pending.slot,
            last_slot: pending.slot,
        });
        self.refresh.on_sent(pending.slot);
        self.durable_root = self.tower.lockouts().root();
        Ok(pending.to_adopt)
    }

    /// Our last vote with a newer blockhash, if it was dropped and a refresh is due.
    pub(super) fn poll_refresh(&mut self, now: Now, progress: &ProgressMap, mismatch: Option<Slot>) -> Option<Effect> {
        let can_resend = mismatch.is_none() && !self.is_saving() && self.tower.last_vote().is_some();
        let last_vote = if can_resend {
            progress.last_vote(&self.tower)
        } else {
            None
        };

        // Poll even without a vote to resend, because that clears the deadline.
        let voted_block = last_vote.and_then(|vote| vote.block);
        let tip = self.refresh.poll(now, voted_block, progress)?;
        Some(Effect::Vote {
            vote: self.tower.refresh()?,
            blockhash_of: tip,
            last_slot: last_vote?.slot,
        })
    }

    /// Compares our history with a tower of ours that the cluster has, and adopts that tower if the operator allows it.
    pub(super) fn observe(&mut self, vote_state: &VoterState, progress: &ProgressMap, metrics: &mut Metrics) {
        let lockouts = Lockouts::from_parts(&vote_state.lockouts, vote_state.root);
        if !self.history.observe(&lockouts) {
            return;
        }

        // The tower must not change while it is being saved, because `on_saved` takes its root as durable.
        match &mut self.pending {
            Some(pending) => pending.to_adopt = Some(vote_state.clone()),
            None => self.adopt(vote_state, progress, metrics),
        }
    }

    /// Replaces our tower with a newer one: Agave's `adopt_on_chain_tower_if_behind`.
    pub(super) fn adopt(&mut self, vote_state: &VoterState, progress: &ProgressMap, metrics: &mut Metrics) {
        let mut lockouts = Lockouts::from_parts(&vote_state.lockouts, vote_state.root);
        if lockouts.last_voted() <= self.tower.lockouts().last_voted() {
            return;
        }

        // The cluster may have seen the tower that we are replacing, so its lockouts and its root still apply.
        self.history.wait_out(self.tower.lockouts());
        let root = self.tower.lockouts().root().unwrap_or_default().max(progress.root());
        lockouts.raise_root(root, |vote| self.root_fork.has(vote));
        self.durable_root = lockouts.root();

        // Without the bank hash we cannot refresh the last vote, but the cluster already has it.
        let last_vote = progress
            .key_of(lockouts.last_voted().unwrap_or_default())
            .map(|(_, hash)| VoteOnWire {
                vote_account: vote_state.vote_account,
                slots: lockouts.to_parts(),
                root: lockouts.root().map(Slot::get),
                hash,
                block_id: Hash::default(),
                timestamp: Some(vote_state.last_timestamp),
                switch: false,
            });
        let last_timestamp = vote_state.last_timestamp.max(self.tower.last_timestamp());
        self.tower = Tower::restore(lockouts, last_vote, last_timestamp);
        metrics.adopted += 1;
    }

    /// Drops the lockouts that a new root fulfills. `forks` must still have the root's ancestors.
    pub(super) fn set_root(&mut self, root @ (slot, _): BlockKey, forks: &Forks<ForkStats>) {
        self.tower.raise_root(slot, |vote| forks.is_on_fork(vote.slot, slot));
        self.root_fork.advance(root, forks.ancestors(slot));
    }

    pub(super) fn check_invariants(&self, root: Slot) {
        let lockouts = self.tower.lockouts();
        lockouts.check_invariants();
        assert!(
            lockouts.root() >= Some(root),
            "tower: the tower's root must not trail the tree's"
        );
        assert!(
            self.durable_root <= lockouts.root(),
            "tower: the durable root must not be ahead of the tower's"
        );

        // A supermajority may root past our last vote, even while it is being saved.
        let last_voted = lockouts.last_voted().filter(|slot| *slot > root);
        if let Some(slot) = last_voted
            && let Some(vote) = self.tower.last_vote()
        {
            assert_eq!(
                vote.last_slot(),
                Some(slot.get()),
                "tower: the last vote must be the top lockout"
            );
        }
        if let Some(pending) = &self.pending
            && pending.slot > root
        {
            assert_eq!(
                last_voted,
                Some(pending.slot),
                "tower: the pending vote must be the last"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Start;
    use crate::consensus::samples::{T0, account, block, chain, key, signer, slot};

    /// A validator that is saving its vote for slot 1.
    fn saving() -> Voting {
        let config = ConsensusConfig {
            start: Start {
                permitted: true,
                ..Start::default()
            },
            ..Default::default()
        };
        let mut voting = Voting::new(&config, Some(account(0)), key(0).into(), None, signer());

        let (slot, hash) = key(1);
        let ballot = Ballot {
            slot,
            hash,
            block_id: hash,
            switch: false,
        };
        let mut out = Vec::new();
        voting.cast(T0, ballot, &mut out);
        assert!(matches!(out[..], [Effect::Save { id: 1, .. }]));
        voting
    }

    #[test]
    fn a_vote_is_sent_once_and_only_after_its_own_save() {
        let mut voting = saving();
        let mut out = Vec::new();
        let results = [0, 1, 1].map(|id| voting.on_saved(id, &mut out));
        assert_eq!(results, [Err(DropReason::Known), Ok(None), Err(DropReason::Known)]);
        assert!(matches!(out[..], [Effect::Vote { .. }]));
    }

    #[test]
    fn a_newer_tower_is_adopted_only_after_the_pending_vote_is_sent() {
        let mut voting = saving();
        let mut metrics = Metrics::default();
        let on_chain = VoterState {
            lockouts: vec![(3, 1)],
            ..block(4, 3).votes.remove(0)
        };
        voting.observe(&on_chain, &chain(4), &mut metrics);
        assert_eq!(voting.tower.lockouts().last_voted(), Some(slot(1)));

        let deferred = voting.on_saved(1, &mut Vec::new()).unwrap().unwrap();
        voting.adopt(&deferred, &chain(4), &mut metrics);
        assert_eq!(
            (voting.tower.lockouts().last_voted(), metrics.adopted),
            (Some(slot(3)), 1)
        );
    }

    #[test]
    #[should_panic(expected = "the pending vote must be the last")]
    fn a_tower_without_the_pending_vote_violates_an_invariant() {
        Voting {
            tower: Tower::new(slot(0)),
            ..saving()
        }
        .check_invariants(slot(0));
    }

    #[test]
    #[should_panic(expected = "the durable root must not be ahead")]
    fn a_durable_root_ahead_of_the_tower_violates_an_invariant() {
        Voting {
            durable_root: Some(slot(1)),
            ..saving()
        }
        .check_invariants(slot(0));
    }
}
