//! Checks that our tower has every vote that we ever sent. A validator that has lost one could violate its lockout.
//!
//! With a tower file, we vote once the ledger is replayed, because the votes in it would expose an outdated file.
//! Without one, we first catch up with the cluster, so that we see our earlier votes in blocks or gossip.
//!
//! A vote of ours that we do not recognize means that the file is missing or outdated, or that a duplicate instance is
//! running. Agave adopts the on-chain tower and carries on. We stop voting, unless the operator permits us to adopt
//! that tower and wait out its shallow lockouts. Its deep lockouts passed the vote threshold, and apply as usual.

use crate::lockouts::{Lockout, Lockouts};
use crate::threshold;
use crate::tower::Abstain;
use std::collections::BTreeMap;
use sundog_types::Slot;

/// The most votes that are remembered: an older one has left SlotHashes and cannot land. When full, the oldest is
/// evicted but still counts as known.
const VOTES_MAX: usize = 512;

/// What we know at startup about our earlier votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Start {
    /// We have no tower file but may have voted before, so we do not vote until [`crate::Input::CaughtUp`].
    pub listen: bool,
    /// The ledger is being replayed, so we do not vote until [`crate::Input::LedgerReplayed`].
    pub reexecute: bool,
    /// The operator permits voting after votes were lost, once their visible lockouts have expired.
    pub permitted: bool,
    /// Votes up to this slot count as known, because a cluster restart has voided them.
    pub known_to: Option<Slot>,
}

/// The votes that we know we cast, and any evidence of others.
#[derive(Clone, Debug, Default)]
pub(crate) struct VoteHistory {
    /// What we know about earlier runs. It begins as the [`Start`] settings, and is updated as we learn more.
    earlier: Start,
    /// The slot of the latest *lost* vote: one from our account that we did not recognize.
    lost: Option<Slot>,
    /// The last slot that the shallow lockouts of lost votes may cover.
    wait_until: Slot,
    /// Our tower after each vote of this run.
    ours: BTreeMap<Slot, Lockouts>,
}

impl VoteHistory {
    /// `last_saved` is the latest vote in the tower file.
    pub(crate) fn new(start: Start, last_saved: Option<Slot>) -> Self {
        Self {
            earlier: Start {
                known_to: start.known_to.max(last_saved),
                ..start
            },
            ..Self::default()
        }
    }

    pub(crate) const fn on_caught_up(&mut self) {
        self.earlier.listen = false;
    }

    pub(crate) const fn on_ledger_replayed(&mut self) {
        self.earlier.reexecute = false;
    }

    /// Records our tower after a new vote.
    pub(crate) fn record_vote(&mut self, tower: &Lockouts) {
        if let Some(last) = tower.last_voted() {
            self.ours.insert(last, tower.clone());
        }
        if self.ours.len() > VOTES_MAX {
            let evicted = self.ours.pop_first().map(|(slot, _)| slot);
            self.earlier.known_to = self.earlier.known_to.max(evicted);
        }
    }

    /// Extends the wait after a lost vote until this tower's shallow lockouts have expired. Those are the ones that
    /// have not passed the vote threshold.
    pub(crate) fn wait_out(&mut self, tower: &Lockouts) {
        let is_shallow = |vote: &&Lockout| vote.confirmations as usize <= threshold::DEPTH;
        let last = tower
            .votes()
            .iter()
            .filter(is_shallow)
            .map(Lockout::last_locked_out)
            .max();
        self.wait_until = self.wait_until.max(last.unwrap_or_default());
    }

    /// Whether we can account for a tower of ours. An earlier run may have voted for the same slot as this one, so the
    /// lockouts must match too.
    pub(crate) fn knows(&self, tower: &Lockouts) -> bool {
        let Some(last) = tower.last_voted() else { return true };
        Some(last) <= self.earlier.known_to || self.ours.get(&last).is_some_and(|ours| tower.is_covered_by(ours))
    }

    /// Checks a tower of ours from a bank or from gossip. Returns whether to adopt it.
    pub(crate) fn observe(&mut self, tower: &Lockouts) -> bool {
        let Some(last) = tower.last_voted() else { return false };
        if self.knows(tower) {
            return false;
        }

        let is_newer = Some(last) > self.lost;
        self.lost = self.lost.max(Some(last));

        // Later votes may have been sent without landing. The vote threshold limits how long they can lock us out.
        self.wait_out(tower);
        self.wait_until = self.wait_until.max(last.saturating_add(1 << threshold::DEPTH));

        is_newer && self.earlier.permitted
    }

    /// Whether a vote for `slot` is safe, as far as earlier runs are concerned.
    pub(crate) fn allows(&self, slot: Slot) -> Result<(), Abstain> {
        match self.lost {
            Some(last) if !self.earlier.permitted => Err(Abstain::Forgotten { last }),
            _ if self.earlier.reexecute => Err(Abstain::Reexecuting),
            _ if self.earlier.listen => Err(Abstain::Listening),
            Some(_) if slot <= self.wait_until => Err(Abstain::Waiting { until: self.wait_until }),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stack(votes: &[(u64, u32)]) -> Lockouts {
        Lockouts::from_parts(votes, Some(0))
    }

    fn slot(slot: u64) -> Slot {
        Slot::new(slot)
    }

    #[test]
    fn a_node_with_its_tower_file_votes_at_once() {
        let mut history = VoteHistory::new(Start::default(), Some(slot(9)));
        assert!(!history.observe(&stack(&[(8, 2), (9, 1)])), "the file has it");
        assert_eq!(history.allows(slot(10)), Ok(()));
        history.record_vote(&stack(&[(9, 2), (10, 1)]));
        assert!(!history.observe(&stack(&[(9, 2), (10, 1)])), "this run cast it");
        history.observe(&stack(&[(10, 1)]));
        assert_eq!(
            history.allows(slot(11)),
            Ok(()),
            "the vote program may leave out old votes of a tower"
        );
    }

    #[test]
    fn a_vote_for_the_same_slot_with_other_lockouts_is_from_another_run() {
        for other in [stack(&[(7, 2), (10, 1)]), stack(&[(9, 3), (10, 1)])] {
            let mut history = VoteHistory::new(Start::default(), Some(slot(6)));
            history.record_vote(&stack(&[(9, 2), (10, 1)]));
            history.observe(&other);
            assert_eq!(
                history.allows(slot(11)),
                Err(Abstain::Forgotten { last: slot(10) }),
                "{other:?}"
            );
        }
    }

    #[test]
    fn nothing_is_voted_for_before_the_ledger_is_replayed() {
        let mut history = VoteHistory::new(
            Start {
                reexecute: true,
                ..Start::default()
            },
            Some(slot(9)),
        );
        assert_eq!(history.allows(slot(10)), Err(Abstain::Reexecuting));
        history.on_ledger_replayed();
        assert_eq!(history.allows(slot(10)), Ok(()));
    }

    #[test]
    fn an_unknown_vote_of_ours_stops_voting() {
        let mut history = VoteHistory::new(Start::default(), Some(slot(9)));
        assert!(
            !history.observe(&stack(&[(9, 2), (12, 1)])),
            "the operator did not permit adopting it"
        );
        assert_eq!(
            history.allows(slot(5_000)),
            Err(Abstain::Forgotten { last: slot(12) }),
            "waiting does not help"
        );
    }

    #[test]
    fn an_unknown_vote_is_detected_even_if_older_than_our_last() {
        let mut history = VoteHistory::new(Start::default(), Some(slot(9)));
        history.record_vote(&stack(&[(9, 2), (20, 1)]));
        history.observe(&stack(&[(9, 2), (12, 1)]));
        assert_eq!(history.allows(slot(21)), Err(Abstain::Forgotten { last: slot(12) }));
    }

    #[test]
    fn votes_voided_by_a_cluster_restart_count_as_known() {
        let mut history = VoteHistory::new(
            Start {
                known_to: Some(slot(50)),
                ..Start::default()
            },
            None,
        );
        assert!(!history.observe(&stack(&[(49, 2), (50, 1)])));
        assert_eq!(history.allows(slot(41)), Ok(()), "the cluster was restarted at 40");
        history.observe(&stack(&[(51, 1)]));
        assert_eq!(
            history.allows(slot(52)),
            Err(Abstain::Forgotten { last: slot(51) }),
            "another instance votes"
        );
    }

    #[test]
    fn a_node_without_a_tower_file_catches_up_before_voting() {
        let mut history = VoteHistory::new(
            Start {
                listen: true,
                ..Start::default()
            },
            None,
        );
        assert_eq!(history.allows(slot(1)), Err(Abstain::Listening));
        history.on_caught_up();
        assert_eq!(history.allows(slot(1)), Ok(()), "it never voted");
        history.observe(&stack(&[(40, 1)]));
        assert_eq!(history.allows(slot(41)), Err(Abstain::Forgotten { last: slot(40) }));
    }

    #[test]
    fn a_node_permitted_to_vote_waits_out_the_shallow_lockouts_of_lost_votes() {
        let mut history = VoteHistory::new(
            Start {
                listen: true,
                permitted: true,
                ..Start::default()
            },
            None,
        );
        assert!(
            history.observe(&stack(&[(10, 31), (33, 8), (40, 1)])),
            "the tower is adopted"
        );
        assert!(!history.observe(&stack(&[(10, 31), (33, 8), (40, 1)])), "once");
        history.on_caught_up();
        assert_eq!(
            history.allows(slot(296)),
            Err(Abstain::Waiting { until: slot(296) }),
            "40 and 2^8"
        );
        assert!(history.observe(&stack(&[(10, 31), (33, 9), (41, 1)])), "a newer one");
        assert_eq!(history.allows(slot(297)), Err(Abstain::Waiting { until: slot(297) }));
        assert_eq!(history.allows(slot(298)), Ok(()));
        history.wait_out(&stack(&[(10, 31), (300, 3)]));
        assert_eq!(
            history.allows(slot(308)),
            Err(Abstain::Waiting { until: slot(308) }),
            "this run's own, at 300"
        );
    }

    #[test]
    fn the_vote_history_is_bounded() {
        let mut history = VoteHistory::new(Start::default(), None);
        for vote in 1..=5_000 {
            history.record_vote(&stack(&[(vote, 1)]));
        }
        assert_eq!(history.ours.len(), VOTES_MAX);
        history.observe(&stack(&[(3, 1)]));
        history.observe(&stack(&[(5_000, 1)]));
        assert_eq!(history.allows(slot(5_001)), Ok(()));
    }
}
