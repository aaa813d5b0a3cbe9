//! The halts that the protocol permits (tools/sim/README.md).

use super::{
    Checker, SentVote,
    forecast::{Forecast, WaitOut},
    stack::last_locked_out,
    view::View,
};
use crate::tree::BlockId;
use std::fmt;
use sundog_tower::Consensus;
use sundog_types::Slot;

/// Why the rules let no voter continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HaltCause {
    /// No fork has two thirds of the stake, and no voter sees the 38 % on other forks that it needs to leave its own.
    Divided,
    /// The votes are divided among versions of a block, none of which has 52 %, or a voter cannot replace the one that lost.
    Versions,
    /// Voters off the heaviest fork have lockouts of more than 512 slots, which Byzantine validators helped to deepen.
    Bound,
    /// Under Alpenglow, a leader's two blocks split the votes while stake was offline, and no fallback rule applies.
    Deadlock,
}

impl HaltCause {
    /// The name of the library scenario that shows this halt.
    #[must_use]
    pub const fn scenario(self) -> &'static str {
        match self {
            Self::Divided => "halts/split-stake",
            Self::Versions => "halts/duplicate-block",
            Self::Bound => "halts/long-lockout",
            Self::Deadlock => "halts/offline-tiebreaker",
        }
    }
}

impl fmt::Display for HaltCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Divided => {
                "validators are split across forks, and see too little stake elsewhere to be allowed to switch"
            }
            Self::Versions => {
                "a leader sent two blocks for one slot, and validators that voted on one are stuck with it"
            }
            Self::Bound => "validators voted so often on a losing fork that they may not leave it for over 512 slots",
            Self::Deadlock => "two blocks for one slot split the votes, and only the offline stake can break the tie",
        })
    }
}

impl Checker {
    /// Why the protocol halts the cluster, if it does: no fork would reach two thirds of the stake even if every honest
    /// validator led, and voted on the fresh blocks whenever it may. Assumes that all votes have landed.
    #[must_use]
    #[cfg(test)]
    pub(crate) fn halt_cause(&self) -> Option<HaltCause> {
        self.halt(|_| None, |_, _| None)
    }

    /// As [`Self::halt_cause`], but starts from the blocks and votes that each running node has received.
    /// `stored_parent` looks up a slot's parent in a voter's ledger.
    pub(crate) fn halt<'a>(
        &self,
        node: impl Fn(usize) -> Option<&'a Consensus>,
        stored_parent: impl Fn(usize, Slot) -> Option<Slot>,
    ) -> Option<HaltCause> {
        let views = self.views(node, stored_parent);
        let recovers = |wait_out| Forecast::new(self, views.clone(), wait_out).recovers();
        if recovers(WaitOut::Short) || self.dumped_common_fork(&views) {
            None
        } else if recovers(WaitOut::All) {
            Some(HaltCause::Bound)
        } else if self.is_split_by_duplicate(&views) {
            Some(HaltCause::Versions)
        } else {
            Some(HaltCause::Divided)
        }
    }

    /// Whether all honest validators voted on one fork and then dumped it, although no rival version got 52 % of the
    /// votes. Such a cluster cannot recover, but the nodes are to blame and not the protocol.
    fn dumped_common_fork(&self, views: &[View]) -> bool {
        let voted = self.honest().map(|voter| self.voted(voter).unwrap_or_default());
        let common = voted.reduce(|a, b| self.tree.fork_point(a, b)).unwrap_or_default();
        let is_dumped = |block: &BlockId| {
            views
                .iter()
                .all(|view| self.slot(*block) > self.slot(view.root) && !view.replayed.contains(block))
        };
        let mut rivals = self
            .tree
            .line(common)
            .take_while(is_dumped)
            .flat_map(|block| self.others(block));
        is_dumped(&common) && !rivals.any(|rival| self.has_won(rival, |votes| votes.exact))
    }

    /// Whether a last vote rests on a duplicate block that some validator lacks or excludes from fork choice.
    fn is_split_by_duplicate(&self, views: &[View]) -> bool {
        let rejects = |view: &View, block: BlockId| {
            self.slot(block) > self.slot(view.root)
                && (view.excluded.contains(&block) || !view.replayed.contains(&block))
        };
        let voted = self
            .honest()
            .filter_map(|voter| self.voted(voter))
            .flat_map(|block| self.tree.line(block));
        voted
            .filter(|block| self.is_contested(*block) && !self.is_invalid(*block))
            .any(|block| views.iter().any(|view| rejects(view, block)))
    }

    pub(super) fn honest(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.voters.len()).filter(|voter| self.voters[*voter].honest)
    }

    /// Whether the leader signed anything that conflicts with this block.
    pub(super) fn is_contested(&self, block: BlockId) -> bool {
        self.tree[block].notes.is_disputed || self.others(block).next().is_some()
    }

    /// Whether only its leader accepts the block. Its twin may have made a valid one in the same slot.
    pub(super) fn is_invalid(&self, block: BlockId) -> bool {
        let executed = self.tree[block].notes.executed;
        self.invalid_slots.contains(&self.slot(block))
            && (0..self.voters.len()).filter(|voter| executed.contains(*voter)).count() <= 1
    }

    /// The last slot at which the longest lockout that keeps voters apart still holds. Only votes above the newest
    /// common block count: the newest that all have voted for, directly or through a descendant. 0 if there is no such
    /// lockout.
    pub(crate) fn locked_out_until(&self) -> u64 {
        let votes = self.newest.iter().flatten();
        let common = votes
            .clone()
            .map(|vote| vote.block)
            .reduce(|a, b| self.tree.fork_point(a, b))
            .unwrap_or(0);
        votes
            .map(|vote| self.locked_above(vote, common))
            .max()
            .unwrap_or_default()
    }

    /// As [`Self::locked_out_until`], but only for votes on conflicting forks: no lockout holds up a voter that merely lags.
    pub(crate) fn conflicting_until(&self) -> u64 {
        let votes = || self.newest.iter().flatten();
        let until = |vote: &SentVote| {
            let rivals = votes().filter(|other| !self.tree.one_line(vote.block, other.block));
            let common = rivals
                .map(|other| self.tree.fork_point(vote.block, other.block))
                .min()?;
            Some(self.locked_above(vote, common))
        };
        votes().filter_map(until).max().unwrap_or_default()
    }

    fn locked_above(&self, vote: &SentVote, ancestor: BlockId) -> u64 {
        let above = vote.stack.iter().filter(|(slot, _)| *slot > self.slot(ancestor).get());
        above
            .map(|&(slot, count)| last_locked_out(slot, count))
            .max()
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Blocker, Voter, find_blocker},
        *,
    };
    use crate::tree::BlockKey;
    use sundog_types::{Hash, Pubkey, vote::VoteOnWire};

    /// Block 102 is the second version of slot 2.
    fn key(block: u8) -> BlockKey {
        (Slot::new((block % 100).into()), Hash::new_from_array([block; 32]))
    }

    /// Three honest voters and a Byzantine one, blocks with their parents, and votes as voter and block.
    fn cluster(stakes: [u64; 4], blocks: &[(u8, u8)], votes: &[(usize, u8)]) -> Checker {
        let voter = |(n, stake)| Voter {
            account: Pubkey::new_from_array([n; 32]),
            stake,
            honest: n < 3,
        };
        let mut checker = Checker::new((0..).zip(stakes).map(voter).collect(), key(0));
        for &(block, parent) in blocks {
            checker
                .block(key(block).0, key(block).1, key(parent))
                .expect("a new block");
        }
        votes
            .iter()
            .for_each(|&(voter, block)| vote(&mut checker, voter, block, 1));
        checker
    }

    fn vote(checker: &mut Checker, voter: usize, block: u8, confirmations: u32) {
        let (slot, hash) = key(block);
        let vote = VoteOnWire {
            vote_account: checker.voters[voter].account,
            slots: vec![(slot.get(), confirmations)],
            root: Some(0),
            hash,
            block_id: Hash::default(),
            timestamp: None,
            switch: false,
        };
        checker.vote(voter, &vote).expect("a legal vote");
    }

    #[test]
    fn fresh_votes_let_a_leader_leave_its_invalid_fork_unless_it_stays_heavier() {
        let halt = |stakes| {
            let mut checker = cluster(stakes, &[(1, 0), (2, 1), (60, 2)], &[(0, 60), (1, 1), (2, 1)]);
            checker.invalid_slots.insert(Slot::new(2));
            checker.halt_cause()
        };
        assert_eq!(halt([40, 31, 29, 0]), None);
        assert_eq!(halt([55, 25, 20, 0]), Some(HaltCause::Divided));
        assert_eq!(
            halt([70, 20, 10, 0]),
            Some(HaltCause::Divided),
            "no majority makes the block valid"
        );
    }

    #[test]
    fn expired_votes_on_the_heaviest_fork_are_no_halt() {
        assert_eq!(
            cluster([40, 30, 30, 0], &[(1, 0), (50, 0)], &[(0, 50), (1, 1), (2, 1)]).halt_cause(),
            None
        );
    }

    #[test]
    fn a_switch_proof_needs_more_than_38_percent_of_honest_stake() {
        let halt = |stakes| cluster(stakes, &[(1, 0), (2, 0)], &[(0, 2), (1, 1), (3, 2)]).halt_cause();
        assert_eq!(halt([38, 32, 0, 30]), Some(HaltCause::Divided));
        assert_eq!(halt([39, 31, 0, 30]), None);
        assert_eq!(
            halt([38, 31, 1, 30]),
            None,
            "a validator that has not voted yet completes the proof"
        );
    }

    #[test]
    fn a_silent_byzantine_vote_still_weighs_in_fork_choice() {
        let halt = |block| cluster([39, 29, 0, 32], &[(1, 0), (2, 0)], &[(0, 1), (1, 2), (3, block)]).halt_cause();
        assert_eq!([1, 2].map(halt), [None, Some(HaltCause::Divided)]);
    }

    #[test]
    fn new_stake_makes_a_fork_heavier_only_through_a_vote_in_its_epoch() {
        let halt = |block| {
            let mut checker = cluster([36, 37, 0, 27], &[(1, 0), (2, 0), (10, 1)], &[(0, block), (1, 2)]);
            checker.epoch(Slot::new(10), vec![60, 37, 0, 27]);
            checker.halt_cause()
        };
        assert_eq!([1, 10].map(halt), [Some(HaltCause::Divided), None]);
    }

    #[test]
    fn a_duplicate_halts_the_cluster_unless_52_percent_confirm_or_38_are_free() {
        let halt = |stakes| cluster(stakes, &[(1, 0), (2, 1), (102, 1)], &[(0, 2), (1, 102), (2, 1)]).halt_cause();
        assert_eq!(halt([52, 48, 0, 0]), Some(HaltCause::Versions));
        assert_eq!(halt([53, 47, 0, 0]), None);
        assert_eq!(halt([31, 31, 38, 0]), Some(HaltCause::Versions));
        assert_eq!(halt([31, 30, 39, 0]), None);
    }

    #[test]
    fn votes_on_a_duplicate_block_are_no_evidence_for_a_node_that_cannot_replay_it() {
        let halt =
            |blocks: &[(u8, u8)]| cluster([30, 20, 20, 30], blocks, &[(0, 1), (1, 2), (2, 3), (3, 2)]).halt_cause();
        assert_eq!(halt(&[(1, 0), (2, 0), (3, 0)]), None);
        assert_eq!(
            halt(&[(1, 0), (2, 0), (3, 0), (101, 0), (103, 0)]),
            Some(HaltCause::Versions)
        );
    }

    /// Voters 0 and 1 confirm the fork 1, 4, 5, and need voter 2, which has only replayed block 1. Slot 4 has other
    /// versions on slots 2 and 3. `stored` lists the ledgers' entries as voter, slot and parent.
    fn halt_with_ledgers(stakes: [u64; 4], stored: &[(usize, u64, u64)]) -> Option<HaltCause> {
        let blocks = [(1, 0), (101, 0), (2, 101), (3, 0), (4, 1), (104, 2), (204, 3), (5, 4)];
        let stored_parent = |voter, slot: Slot| {
            stored
                .iter()
                .find(|entry| (entry.0, entry.1) == (voter, slot.get()))
                .map(|entry| Slot::new(entry.2))
        };
        cluster(stakes, &blocks, &[(0, 5), (1, 5), (2, 1)]).halt(|_| None, stored_parent)
    }

    #[test]
    fn a_duplicate_on_a_dead_fork_strands_a_node_unless_a_third_names_a_block_id() {
        for stored in [&[(2, 4, 2), (2, 2, 1)][..], &[(2, 4, 2)]] {
            assert_eq!(halt_with_ledgers([24, 33, 16, 27], stored), Some(HaltCause::Versions));
            assert_eq!(
                halt_with_ledgers([23, 34, 16, 27], stored),
                None,
                "a node that fails to trace is to blame"
            );
        }
    }

    #[test]
    fn a_node_that_fails_to_repair_replay_or_dump_a_block_is_not_stranded() {
        let halt = |stored| halt_with_ledgers([24, 33, 16, 27], stored);
        assert_eq!(halt(&[(2, 5, 4)]), None, "it can repair the confirmed fork");
        assert_eq!(halt(&[(2, 4, 2), (0, 2, 1)]), None, "a peer serves slot 2");
        assert_eq!(halt(&[(2, 4, 3), (2, 3, 0)]), None, "slot 3 is valid");
        assert_eq!(halt(&[(2, 4, 1)]), None, "peers answer for slot 4 if it is dead");
    }

    #[test]
    fn the_blocker_is_what_keeps_a_validator_off_the_main_fork() {
        // Voters 0 and 1 are on the fork 1, 4, 5. Slot 4 has another version on slot 2, and slot 40 is the newest.
        let blocker = |votes: &[(usize, u8)], stored_parent_of_4: Option<u64>| {
            let blocks = [(1, 0), (2, 1), (4, 1), (104, 2), (5, 4), (40, 5)];
            let checker = cluster([30, 30, 21, 32], &blocks, &[&[(0, 5), (1, 5)], votes].concat());
            let stored = |voter, slot: Slot| {
                stored_parent_of_4
                    .filter(|_| (voter, slot.get()) == (2, 4))
                    .map(Slot::new)
            };
            find_blocker(&checker, |_| None, stored)
        };
        assert_eq!(blocker(&[(2, 5)], None), Blocker::NoProgress);
        assert_eq!(blocker(&[(2, 1)], Some(1)), Blocker::MissingBlocks);
        assert_eq!(blocker(&[(2, 1)], Some(2)), Blocker::WrongParent);
        assert_eq!(blocker(&[(2, 104)], Some(2)), Blocker::Duplicate);
    }

    #[test]
    fn a_duplicate_that_byzantine_votes_confirmed_is_a_blocker_of_its_own() {
        let blocks = [(1, 0), (101, 0), (2, 1), (40, 2)];
        let checker = cluster([23, 23, 22, 32], &blocks, &[(0, 2), (1, 2), (2, 101), (3, 101)]);
        assert_eq!(
            find_blocker(&checker, |_| None, |_, _| None),
            Blocker::ConfirmedDuplicate
        );
    }

    #[test]
    fn only_a_lockout_of_more_than_512_slots_is_a_halt() {
        let halt = |confirmations| {
            let mut checker = cluster([27, 30, 10, 33], &[(1, 0), (3, 0)], &[(1, 3), (2, 3), (3, 3)]);
            vote(&mut checker, 0, 1, confirmations);
            checker.halt_cause()
        };
        assert_eq!([9, 10].map(halt), [None, Some(HaltCause::Bound)]);
    }

    /// Voter 0 is locked to slots 1 and 2. The others have confirmed another version of slot 2.
    #[test]
    fn a_duplicate_satisfies_a_lockout_only_if_it_has_the_older_locked_slots() {
        let halt = |parent| {
            let blocks = [(1, 0), (2, 1), (102, parent), (3, 102)];
            let mut checker = cluster([20, 30, 25, 25], &blocks, &[(1, 3), (2, 3)]);
            let block = checker.tree.find(key(2)).expect("the first version");
            checker.newest[0] = Some(SentVote {
                voter: 0,
                block,
                stack: vec![(1, 11), (2, 10)],
                root: 0,
            });
            checker.halt_cause()
        };
        assert_eq!(halt(0), Some(HaltCause::Bound));
        assert_eq!(halt(1), None, "a node that fails to switch is to blame");
    }

    #[test]
    fn a_common_fork_counts_as_dumped_only_once_every_voter_has_dumped_it() {
        let checker = cluster([40, 30, 30, 0], &[(1, 0), (101, 0), (2, 1)], &[(0, 2), (1, 2), (2, 1)]);
        let mut views = [0, 1, 2].map(|voter| checker.inferred_view(voter));
        for voter in 0..3 {
            assert!(!checker.dumped_common_fork(&views), "somebody can still serve it");
            views[voter].replayed = [0].into();
        }
        assert!(checker.dumped_common_fork(&views));
    }

    #[test]
    fn a_voter_that_only_lags_conflicts_with_no_lockout() {
        let until =
            |block| cluster([50, 50, 0, 0], &[(1, 0), (2, 0), (9, 1)], &[(0, 9), (1, block)]).conflicting_until();
        assert_eq!([1, 2].map(until), [0, 11]);
    }
}
