//! The invariant checker: verifies that what nodes send follows the rules of Tower BFT. It sees only facts and shares
//! no code with the machines that it watches.
//!
//! ```text
//!   blocks, votes as they leave, roots, confirmations ---> Checker ---> nothing, or the first Violation with its facts
//! ```
//!
//! It sees every vote the moment it is sent, so what it counts as visible is at least what any node could have seen. If
//! it finds that a proof is missing, no node had one.

mod blocker;
mod forecast;
mod halt_cause;
pub(super) mod stack;
mod stranded;
mod view;
mod violation;
mod vote_rules;
mod voters;

pub(crate) use blocker::Blocker;
pub(crate) use blocker::find_blocker;
pub use halt_cause::HaltCause;
pub use violation::Violation;

use crate::tree::{BlockId, BlockKey, Tree};
use stack::Stack;
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Hash, Pubkey, Slot, compact::CompactCollect, vote::VoteOnWire};
use voters::{MAX_VOTERS, Voters};

/// A voter.
#[derive(Clone, Copy, Debug)]
pub struct Voter {
    /// Its vote account.
    pub account: Pubkey,
    /// Its stake, in lamports.
    pub stake: u64,
    /// Whether it follows the rules. The votes of one that does not are counted but not checked.
    pub honest: bool,
}

/// The voters of a block.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Votes {
    /// For exactly this block.
    exact: Voters,
    /// For this block or a descendant.
    behind: Voters,
    /// The nodes that have executed it.
    executed: Voters,
    /// Whether its leader misbehaved in this slot, and a node noticed.
    is_disputed: bool,
}

/// A vote as sent.
#[derive(Clone, Debug)]
struct SentVote {
    voter: usize,
    block: BlockId,
    stack: Stack,
    root: u64,
}

/// Watches a cluster.
#[derive(Clone, Debug)]
pub struct Checker {
    /// The first rule that was broken in what it was told by [`Self::hear`].
    pub broken: Option<Violation>,
    /// Confirmed blocks that were left behind. These are no violation once more than 4 % of the stake is Byzantine.
    pub abandoned: u64,
    voters: Vec<Voter>,
    /// The voters' stakes from each epoch on, by the epoch's first slot.
    stakes: BTreeMap<Slot, Vec<u64>>,
    /// The Byzantine voters. Optimistic confirmation must hold only while they have at most 4 % of the stake.
    byzantine: Voters,
    pub(crate) tree: Tree<Votes>,
    executed: BTreeMap<Hash, Hash>,
    /// Slots in which the leader signed a block that fails replay.
    pub(crate) invalid_slots: BTreeSet<Slot>,
    newest: Vec<Option<SentVote>>,
    /// Every vote.
    sent_votes: Vec<SentVote>,
    roots: Vec<BlockId>,
    /// The newest root of any honest node, and that node.
    pub(crate) top_root: (BlockId, usize),
    /// The newest confirmed block.
    top_confirmed: BlockId,
    /// Whether a node was made to compute other bank hashes.
    pub(crate) has_diverged: bool,
    /// Whether a stranded node must count a leader's own vote toward a block ID, which Agave does not.
    pub(crate) counts_leaders_votes: bool,
}

impl Checker {
    /// A checker that knows only the block all nodes start from.
    ///
    /// # Panics
    /// If there are more than 256 voters.
    #[must_use]
    pub fn new(voters: Vec<Voter>, start: (Slot, Hash)) -> Self {
        assert!(
            voters.len() <= MAX_VOTERS,
            "{} voters, but at most {MAX_VOTERS} can be counted",
            voters.len()
        );
        Self {
            broken: None,
            abandoned: 0,
            stakes: [(Slot::ZERO, voters.iter().map(|voter| voter.stake).collect())]
                .into_iter()
                .collect_map(),
            byzantine: (0..voters.len()).filter(|&voter| !voters[voter].honest).collect(),
            tree: Tree::new(start, Votes::default()),
            executed: BTreeMap::new(),
            invalid_slots: BTreeSet::new(),
            newest: vec![None; voters.len()],
            sent_votes: Vec::new(),
            roots: vec![0; voters.len()],
            top_root: (0, 0),
            top_confirmed: 0,
            has_diverged: false,
            counts_leaders_votes: false,
            voters,
        }
    }

    /// Tells the checker something, and remembers the first rule that is broken.
    pub fn hear(&mut self, said: impl FnOnce(&mut Self) -> Result<(), Violation>) {
        let result = said(self);
        self.broken = self.broken.take().or(result.err());
    }

    /// Sets the voters' stakes, in their order, from this slot on. It is the first of an epoch.
    ///
    /// # Panics
    /// If the number of stakes is not the number of voters.
    pub fn epoch(&mut self, first: Slot, stakes: Vec<u64>) {
        assert_eq!(stakes.len(), self.voters.len(), "each voter has a stake, or none: 0");
        self.stakes.insert(first, stakes);
    }

    /// Records a block that a node executed. Parents must come first; a block whose parent is unknown is ignored.
    ///
    /// # Errors
    /// If the same block was reported with another parent before.
    pub fn block(&mut self, slot: Slot, hash: Hash, parent: (Slot, Hash)) -> Result<(), Violation> {
        let Some(parent) = self.tree.find(parent) else {
            return Ok(());
        };
        let known = match self.tree.find((slot, hash)) {
            Some(known) => self.tree[known].parent,
            None => {
                self.tree.add((slot, hash), parent, Votes::default());
                parent
            }
        };
        let parents = [known, parent].map(|parent| self.slot(parent));
        if known == parent {
            Ok(())
        } else {
            Err(Violation::TwoParents { slot, hash, parents })
        }
    }

    /// A node executed the content with the block id `content` and got this bank hash.
    ///
    /// # Errors
    /// If another node got a different hash.
    pub fn executed(&mut self, node: usize, slot: Slot, content: Hash, hash: Hash) -> Result<(), Violation> {
        if let Some(block) = self.tree.find((slot, hash)).filter(|_| node < self.voters.len()) {
            self.tree[block].notes.executed.insert(node);
        }
        let first = *self.executed.entry(content).or_insert(hash);
        if first == hash || self.has_diverged {
            Ok(())
        } else {
            Err(Violation::HashesDiffer {
                node,
                slot,
                hashes: [first, hash],
            })
        }
    }

    /// A node sends a vote. The same vote may be reported more than once.
    ///
    /// # Errors
    /// The rule that the vote breaks.
    pub fn vote(&mut self, node: usize, vote: &VoteOnWire) -> Result<(), Violation> {
        let Some(slot) = vote.last_slot().map(Slot::new) else {
            return Ok(());
        };
        let Some(voter) = self.voters.iter().position(|voter| voter.account == vote.vote_account) else {
            return Ok(());
        };
        let honest = self.voters[voter].honest;
        let block = match self.known(node, slot, vote.hash) {
            Ok(block) => block,
            Err(unknown) => return if honest { Err(unknown) } else { Ok(()) },
        };
        let result = if honest {
            self.check_vote(voter, block, vote)
        } else {
            Ok(())
        };
        self.tree[block].notes.exact.insert(voter);
        let mut at = block;
        while !self.tree[at].notes.behind.contains(voter) {
            self.tree[at].notes.behind.insert(voter);
            at = self.tree[at].parent;
        }
        let sent = SentVote {
            voter,
            block,
            stack: vote.slots.clone(),
            root: vote.root.unwrap_or(0),
        };
        self.sent_votes.push(sent.clone());
        // If two machines vote for one Byzantine validator, the newer vote counts.
        let newest = self.newest[voter]
            .as_ref()
            .is_none_or(|sent| self.slot(sent.block) <= slot);
        if newest || honest {
            self.newest[voter] = Some(sent);
        }
        result
    }

    /// The block that a voter voted for last.
    pub(crate) fn voted(&self, voter: usize) -> Option<BlockId> {
        self.newest[voter].as_ref().map(|sent| sent.block)
    }

    fn known(&self, node: usize, slot: Slot, hash: Hash) -> Result<BlockId, Violation> {
        self.tree
            .find((slot, hash))
            .ok_or(Violation::UnknownBlock { node, slot, hash })
    }

    /// A node computes other bank hashes from now on. Its votes are for blocks that nobody else has, and are not
    /// checked.
    pub(crate) fn diverges(&mut self, node: usize) {
        (self.has_diverged, self.voters[node].honest) = (true, false);
    }

    /// A node is Byzantine from now on. Its votes are counted, but not checked.
    pub(crate) fn distrust(&mut self, node: usize) {
        self.voters[node].honest = false;
        self.byzantine.insert(node);
    }

    /// A node was allowed to leave its fork without proof. Confirmations rest on such proofs, so its stake counts as
    /// Byzantine from now on. Its votes are still checked.
    pub(crate) const fn left_without_proof(&mut self, node: usize) {
        self.byzantine.insert(node);
    }

    /// A node found the block of a misbehaving leader dead or duplicate. Nobody need have replayed a second version.
    pub(crate) fn disputed(&mut self, block: BlockKey) {
        if let Some(block) = self.tree.find(block) {
            self.tree[block].notes.is_disputed = true;
        }
    }

    /// A node died, and may restart from an older root. What it roots then must be on one fork with all other roots,
    /// including those from before the restart.
    pub(crate) fn died(&mut self, node: usize) {
        self.roots[node] = 0;
    }

    /// The operators restarted the cluster from one block. No earlier lockout, root or confirmation constrains anybody
    /// after that.
    pub fn restarted(&mut self) {
        self.newest.fill(None);
        self.sent_votes.clear();
        self.roots.fill(0);
        // The block that they restart from gets another bank hash.
        self.executed.clear();
        (self.top_root, self.top_confirmed) = ((0, 0), 0);
    }

    /// A node reports a block as its root.
    ///
    /// # Errors
    /// If the root goes back, is on another fork than an earlier root of any node, or leaves a confirmed block behind.
    pub fn root(&mut self, node: usize, slot: Slot, hash: Hash) -> Result<(), Violation> {
        let block = self.known(node, slot, hash)?;
        let before = self.roots[node];
        if !self.tree.descends(block, before) {
            return Err(Violation::RootWentBack {
                node,
                from: self.slot(before),
                to: slot,
            });
        }
        self.roots[node] = block;
        let (top, other) = self.top_root;
        if !self.tree.one_line(block, top) {
            return Err(Violation::RootConflict {
                roots: [(other, self.slot(top)), (node, slot)],
            });
        }
        if self.tree.descends(block, top) {
            self.top_root = (block, node);
        }
        self.stands(node, block)
    }

    /// Checks that the newest confirmed block is on the rooted fork.
    fn stands(&mut self, node: usize, root: BlockId) -> Result<(), Violation> {
        if self.tree.one_line(self.top_confirmed, root) {
            return Ok(());
        }
        let confirmed = std::mem::replace(&mut self.top_confirmed, root);
        self.abandon(Violation::Abandoned {
            node,
            confirmed: self.slot(confirmed),
            root: self.slot(root),
        })
    }

    /// A confirmed block is left behind.
    fn abandon(&mut self, violation: Violation) -> Result<(), Violation> {
        self.abandoned += 1;
        let (byzantine_stake, total) = self.stake(self.byzantine, self.slot(self.top_confirmed));
        if byzantine_stake * 100 <= total * 4 {
            Err(violation)
        } else {
            Ok(())
        }
    }

    /// A node reports a block as optimistically confirmed.
    ///
    /// # Errors
    /// If too little stake voted for it, or if another confirmed block or a root is on another fork.
    pub fn confirmed(&mut self, node: usize, slot: Slot, hash: Hash) -> Result<(), Violation> {
        let block = self.known(node, slot, hash)?;
        let (stake, total) = self.stake(self.tree[block].notes.exact, slot);
        if stake * 3 <= total * 2 && slot > self.slot(self.top_root.0) {
            return Err(Violation::Unconfirmed {
                node,
                slot,
                stake,
                total,
            });
        }
        if !self.tree.one_line(block, self.top_confirmed) {
            return self.abandon(Violation::ConfirmedConflict {
                node,
                slots: [self.slot(self.top_confirmed), slot],
            });
        }
        if self.tree.descends(block, self.top_confirmed) {
            self.top_confirmed = block;
        }
        self.stands(node, self.top_root.0)
    }

    fn slot(&self, block: BlockId) -> Slot {
        self.tree[block].slot
    }

    /// The stake of these voters in the epoch of a slot, and the total stake.
    fn stake(&self, voters: Voters, slot: Slot) -> (u64, u64) {
        let (_, stakes) = self
            .stakes
            .range(..=slot)
            .next_back()
            .expect("there is an epoch from the first slot on");
        let theirs = stakes
            .iter()
            .enumerate()
            .filter(|(n, _)| voters.contains(*n))
            .map(|(_, stake)| *stake);
        (theirs.sum(), stakes.iter().sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: BlockKey = (Slot::ZERO, Hash::new_from_array([0; 32]));

    /// A voter, the version of the block that it votes for, and its tower.
    type Told<'a> = (usize, u8, &'a [(u64, u32)]);

    fn hash(slot: u64, version: u8) -> Hash {
        let mut bytes = [version; 32];
        bytes[..8].copy_from_slice(&slot.to_le_bytes());
        Hash::new_from_array(bytes)
    }

    fn key(slot: u64, version: u8) -> BlockKey {
        if slot == 0 {
            START
        } else {
            (Slot::new(slot), hash(slot, version))
        }
    }

    fn account(voter: usize) -> Pubkey {
        Pubkey::new_from_array([voter as u8 + 1; 32])
    }

    /// Honest voters with 40, 30, 20 and 7 % of the stake, and a Byzantine validator with 3 %. Version 0 is a chain of
    /// blocks for slots 1 to 40; version 1 is a chain for slots 2 to 40 on top of block 1.
    fn checker_of(stakes: [u64; 5]) -> Checker {
        let voter = |(n, stake)| Voter {
            account: account(n),
            stake,
            honest: n < 4,
        };
        let mut checker = Checker::new(stakes.into_iter().enumerate().map(voter).collect(), START);
        for version in [0, 1] {
            for slot in 1 + u64::from(version)..=40 {
                let parent = if slot == 2 { key(1, 0) } else { key(slot - 1, version) };
                checker
                    .block(Slot::new(slot), hash(slot, version), parent)
                    .expect("a new block");
            }
        }
        checker
    }

    fn checker() -> Checker {
        checker_of([40, 30, 20, 7, 3])
    }

    fn vote(voter: usize, version: u8, slots: &[(u64, u32)]) -> VoteOnWire {
        VoteOnWire {
            vote_account: account(voter),
            slots: slots.to_vec(),
            root: Some(0),
            hash: slots.last().map_or(START.1, |(slot, _)| hash(*slot, version)),
            block_id: Hash::default(),
            timestamp: None,
            switch: false,
        }
    }

    /// The result of the last of some votes. All votes before it must be fine.
    #[track_caller]
    fn last(checker: &mut Checker, votes: &[Told<'_>]) -> Result<(), Violation> {
        let (last, before) = votes.split_last().expect("some votes");
        for (voter, version, slots) in before {
            checker
                .vote(*voter, &vote(*voter, *version, slots))
                .expect("a fine vote");
        }
        checker.vote(last.0, &vote(last.0, last.1, last.2))
    }

    #[track_caller]
    fn found(kind: &str, result: Result<(), Violation>) {
        let violation = format!("{:?}", result.expect_err("a violation"));
        assert_eq!(violation.split(' ').next(), Some(kind));
    }

    #[test]
    fn votes_are_weighed_by_the_stakes_of_their_slots_epoch() {
        let mut checker = checker();
        checker.epoch(Slot::new(21), vec![3, 30, 20, 40, 7]);
        for voter in [0, 1] {
            checker.vote(voter, &vote(voter, 0, &[(20, 1)])).expect("a fine vote");
            checker
                .vote(voter, &vote(voter, 0, &[(20, 2), (21, 1)]))
                .expect("another");
        }
        let confirmed = |checker: &mut Checker, slot| checker.confirmed(0, Slot::new(slot), hash(slot, 0));
        assert_eq!(confirmed(&mut checker, 20), Ok(()), "70 %");
        found("Unconfirmed", confirmed(&mut checker, 21));
        checker.vote(3, &vote(3, 0, &[(21, 1)])).expect("a fine vote");
        assert_eq!(confirmed(&mut checker, 21), Ok(()), "73 %");
    }

    #[test]
    fn a_voter_that_follows_one_fork_is_fine() {
        let votes: &[Told<'_>] = &[
            (0, 0, &[(1, 1)]),
            (0, 0, &[(1, 2), (2, 1)]),
            (0, 0, &[(1, 2), (2, 1)]),
            (0, 0, &[(1, 2), (5, 1)]),
        ];
        assert_eq!(
            last(&mut checker(), votes),
            Ok(()),
            "it votes, sends it again, and skips slots"
        );
    }

    #[test]
    fn a_vote_on_another_fork_during_a_lockout_is_a_violation() {
        found(
            "PromiseBroken",
            last(&mut checker(), &[(0, 0, &[(2, 1)]), (0, 1, &[(3, 1)])]),
        );
        // Towers contain only slots: a tower can keep the slot although the voter left the block.
        found(
            "NoSwitchProof",
            last(&mut checker(), &[(0, 0, &[(2, 1)]), (0, 1, &[(2, 2), (3, 1)])]),
        );
    }

    #[test]
    fn a_switch_needs_more_than_38_percent_locked_out_on_other_forks() {
        let votes: &[Told<'_>] = &[(0, 0, &[(2, 1)]), (1, 1, &[(5, 1)]), (0, 1, &[(9, 1)])];
        found("NoSwitchProof", last(&mut checker(), votes));
        let more: &[Told<'_>] = &[
            (0, 0, &[(2, 1)]),
            (1, 1, &[(5, 1)]),
            (2, 1, &[(5, 1)]),
            (0, 1, &[(9, 1)]),
        ];
        assert_eq!(last(&mut checker(), more), Ok(()), "50 % are");
        let expired: &[Told<'_>] = &[
            (1, 1, &[(5, 1)]),
            (2, 1, &[(5, 1)]),
            (0, 0, &[(20, 1)]),
            (0, 1, &[(30, 1)]),
        ];
        found("NoSwitchProof", last(&mut checker(), expired));
    }

    #[test]
    fn leaving_a_losing_duplicate_needs_no_switch_proof() {
        let votes: &[Told<'_>] = &[
            (3, 0, &[(2, 1)]),
            (0, 1, &[(2, 1)]),
            (1, 1, &[(2, 1)]),
            (3, 1, &[(9, 1)]),
        ];
        assert_eq!(last(&mut checker(), votes), Ok(()), "70 % have the other");
    }

    #[test]
    fn voting_twice_in_a_slot_or_going_back_is_a_violation() {
        found(
            "VotedTwice",
            last(&mut checker(), &[(0, 0, &[(2, 1)]), (0, 1, &[(2, 1)])]),
        );
        found(
            "WentBack",
            last(&mut checker(), &[(0, 0, &[(3, 1)]), (0, 0, &[(2, 1)])]),
        );
        let mut checker = checker();
        checker
            .vote(
                0,
                &VoteOnWire {
                    root: Some(1),
                    ..vote(0, 0, &[(3, 1)])
                },
            )
            .expect("fine");
        found("WentBack", checker.vote(0, &vote(0, 0, &[(4, 1)])));
    }

    #[test]
    fn a_tower_must_follow_from_its_earlier_votes() {
        found("NoTower", last(&mut checker(), &[(0, 0, &[(2, 1), (3, 1)])]));
        found("NoTower", last(&mut checker(), &[(0, 0, &[(2, 0)])]));
        found("NoTower", last(&mut checker(), &[(0, 0, &[(2, 2), (9, 1)])]));
        found(
            "NoTower",
            last(
                &mut checker(),
                &[(0, 0, &[(1, 3), (2, 2), (3, 1)]), (0, 0, &[(1, 3), (2, 2), (4, 1)])],
            ),
        );
        let many: Vec<(u64, u32)> = (1..=32).map(|slot| (slot, 33 - slot as u32)).collect();
        found("NoTower", checker().vote(0, &vote(0, 0, &many)));
        let rooted = VoteOnWire {
            root: Some(1),
            ..vote(0, 0, &[(1, 2), (2, 1)])
        };
        found("NoTower", checker().vote(0, &rooted));
    }

    #[test]
    fn a_vote_at_the_threshold_depth_needs_two_thirds_of_the_stake() {
        let nine: Vec<(u64, u32)> = (1..=9).map(|slot| (slot, 10 - slot as u32)).collect();
        found("Buried", last(&mut checker(), &[(0, 0, &nine)]));
        let behind: &[Told<'_>] = &[(0, 0, &[(1, 1)]), (1, 0, &[(2, 1)]), (0, 0, &nine)];
        assert_eq!(last(&mut checker(), behind), Ok(()), "70 % with its own");
        assert_eq!(
            last(&mut checker(), &[(0, 0, &nine[..8])]),
            Ok(()),
            "eight are not deep"
        );
    }

    #[test]
    fn deep_votes_may_move_to_the_winning_duplicate_but_not_deepen_there() {
        let twelve: Vec<(u64, u32)> = (2..=13).map(|slot| (slot, 14 - slot as u32)).collect();
        let goes_over = |deeper: u32| {
            let kept = twelve[..9].iter().map(|(slot, count)| (*slot, count + deeper));
            let (tower, newest): (Vec<_>, &[_]) = (kept.chain([(20, 1)]).collect(), &[(13, 1)]);
            let others = [(1, 0, newest), (4, 0, newest), (4, 1, newest), (2, 1, newest)];
            let own: [Told<'_>; 3] = [(0, 0, &[(5, 1)]), (0, 0, &twelve), (0, 1, &tower)];
            last(&mut checker_of([20, 20, 30, 0, 30]), &[&others[..], &own].concat())
        };
        assert_eq!(goes_over(0), Ok(()));
        found("Buried", goes_over(1));
    }

    #[test]
    fn votes_roots_and_confirmations_of_unknown_blocks_are_violations() {
        found("UnknownBlock", last(&mut checker(), &[(0, 7, &[(2, 1)])]));
        found("UnknownBlock", checker().root(0, Slot::new(2), hash(2, 7)));
        found("UnknownBlock", checker().confirmed(0, Slot::new(2), hash(2, 7)));
        assert_eq!(
            last(&mut checker(), &[(4, 7, &[(2, 1)])]),
            Ok(()),
            "a Byzantine voter may"
        );
    }

    #[test]
    fn byzantine_votes_are_counted_but_not_checked() {
        let votes: &[Told<'_>] = &[(4, 0, &[(2, 1)]), (4, 1, &[(2, 1)]), (4, 0, &[(3, 1), (4, 1)])];
        assert_eq!(last(&mut checker(), votes), Ok(()));
    }

    #[test]
    fn roots_are_on_one_fork_and_only_advance() {
        let mut checker = checker();
        let root = |checker: &mut Checker, node, (slot, hash)| checker.root(node, slot, hash);
        assert_eq!(root(&mut checker, 0, key(5, 0)), Ok(()));
        assert_eq!(root(&mut checker, 1, key(3, 0)), Ok(()), "one may be behind");
        assert_eq!(root(&mut checker, 0, key(5, 0)), Ok(()), "or say it twice");
        found("RootWentBack", root(&mut checker, 0, key(4, 0)));
        found("RootConflict", root(&mut checker, 2, key(2, 1)));
        checker.died(1);
        assert_eq!(
            root(&mut checker, 1, key(1, 0)),
            Ok(()),
            "after a crash it starts from an older one"
        );
    }

    #[test]
    fn confirmation_needs_two_thirds_and_is_never_rolled_back() {
        let mut checker = checker();
        last(&mut checker, &[(0, 0, &[(2, 1)]), (2, 0, &[(2, 1)]), (3, 0, &[(3, 1)])]).expect("fine");
        found("Unconfirmed", checker.confirmed(0, Slot::new(2), hash(2, 0)));
        last(&mut checker, &[(1, 0, &[(2, 1)])]).expect("fine");
        assert_eq!(checker.confirmed(0, Slot::new(2), hash(2, 0)), Ok(()));
        found("Abandoned", checker.clone().root(3, Slot::new(4), hash(4, 1)));
        // Byzantine voters have 3 %, so no other version can be confirmed. If it did happen, it would be reported.
        for voter in &mut checker.voters {
            voter.honest = false;
        }
        last(&mut checker, &[(0, 1, &[(5, 1)]), (1, 1, &[(5, 1)])]).expect("Byzantine votes are not checked");
        found("ConfirmedConflict", checker.confirmed(0, Slot::new(5), hash(5, 1)));
    }

    #[test]
    fn rollbacks_are_only_counted_above_4_percent_of_byzantine_stake() {
        let mut checker = checker_of([40, 30, 18, 7, 5]);
        last(&mut checker, &[(0, 0, &[(2, 1)]), (1, 0, &[(2, 1)])]).expect("fine");
        assert_eq!(checker.confirmed(0, Slot::new(2), hash(2, 0)), Ok(()));
        assert_eq!(checker.root(3, Slot::new(4), hash(4, 1)), Ok(()));
        assert_eq!(checker.abandoned, 1);
    }

    #[test]
    fn a_voter_that_switched_without_proof_counts_as_byzantine_but_is_checked() {
        let left = |stakes| {
            let mut checker = checker_of(stakes);
            last(&mut checker, &[(0, 0, &[(2, 1)]), (1, 0, &[(2, 1)]), (3, 0, &[(2, 1)])]).expect("fine");
            checker.confirmed(0, Slot::new(2), hash(2, 0)).expect("fine");
            checker.left_without_proof(3);
            checker
        };
        found("Abandoned", left([40, 30, 26, 1, 3]).root(2, Slot::new(4), hash(4, 1)));
        let mut checker = left([40, 30, 25, 2, 3]);
        assert_eq!(checker.root(2, Slot::new(4), hash(4, 1)), Ok(()));
        found("RootConflict", checker.root(0, Slot::new(2), hash(2, 0)));
        found("PromiseBroken", last(&mut checker, &[(3, 1, &[(3, 1)])]));
    }

    #[test]
    fn a_lockout_holds_through_its_last_slot_and_not_beyond() {
        // 60 % are locked out on the other fork, so a voter that is not locked out may switch to it.
        let elsewhere: [Told<'_>; 2] = [(1, 1, &[(9, 1)]), (2, 1, &[(9, 1)])];
        let leaves = |slot: u64| {
            let mut checker = checker_of([37, 30, 30, 0, 3]);
            last(&mut checker, &elsewhere).expect("fine");
            last(&mut checker, &[(0, 0, &[(8, 1)]), (0, 1, &[(slot, 1)])])
        };
        found("PromiseBroken", leaves(10));
        assert_eq!(leaves(11), Ok(()), "the vote for 8 locks out through 10");
    }

    #[test]
    fn a_votes_root_must_be_an_ancestor_of_its_block() {
        let rooted = |version, slot| {
            let vote = VoteOnWire {
                root: Some(3),
                ..vote(0, version, &[(slot, 1)])
            };
            let mut checker = checker();
            // Slot 3 was skipped on the way to this block.
            checker
                .block(Slot::new(41), hash(41, 2), key(2, 1))
                .expect("a new block");
            checker.vote(0, &vote)
        };
        assert_eq!(rooted(1, 4), Ok(()));
        found("PromiseBroken", rooted(2, 41));
    }

    #[test]
    fn a_lockout_may_be_deeper_than_the_sent_votes_imply_but_never_shallower() {
        // A vote that was decided before a crash and never sent has deepened the lockouts of the others.
        let votes: &[Told<'_>] = &[(0, 0, &[(1, 2), (2, 1)]), (0, 0, &[(1, 4), (2, 3), (4, 1)])];
        assert_eq!(last(&mut checker(), votes), Ok(()));
        let votes: &[Told<'_>] = &[(0, 0, &[(1, 3), (2, 2)]), (0, 0, &[(1, 3), (2, 2), (3, 1)])];
        assert_eq!(last(&mut checker(), votes), Ok(()), "as deep as before");
        let votes: &[Told<'_>] = &[(0, 0, &[(1, 4), (2, 3)]), (0, 0, &[(1, 4), (2, 2), (3, 1)])];
        found("NoTower", last(&mut checker(), votes));
    }

    #[test]
    fn exactly_38_percent_and_exactly_two_thirds_miss_their_thresholds() {
        let leaves = |locked_out| {
            let votes: &[Told<'_>] = &[(0, 0, &[(2, 1)]), (1, 1, &[(5, 1)]), (0, 1, &[(9, 1)])];
            last(&mut checker_of([30, locked_out, 70 - locked_out, 0, 0]), votes)
        };
        found("NoSwitchProof", leaves(38));
        assert_eq!(leaves(39), Ok(()));
        let nine: Vec<(u64, u32)> = (1..=9).map(|slot| (slot, 10 - slot as u32)).collect();
        for (stakes, enough) in [([40, 20, 30, 0, 0], false), ([41, 20, 29, 0, 0], true)] {
            let votes: &[Told<'_>] = &[(0, 0, &[(1, 1)]), (1, 0, &[(1, 1)])];
            let mut checker = checker_of(stakes);
            last(&mut checker, votes).expect("fine");
            assert_eq!(
                checker.clone().confirmed(2, Slot::new(1), hash(1, 0)).is_ok(),
                enough,
                "{stakes:?}"
            );
            assert_eq!(last(&mut checker, &[(0, 0, &nine)]).is_ok(), enough, "{stakes:?}");
        }
    }

    #[test]
    fn confirmations_on_one_fork_come_in_any_order_and_need_no_votes_once_rooted() {
        let mut checker = checker();
        last(
            &mut checker,
            &[
                (0, 0, &[(2, 1)]),
                (1, 0, &[(2, 1)]),
                (0, 0, &[(2, 2), (3, 1)]),
                (1, 0, &[(2, 2), (3, 1)]),
            ],
        )
        .expect("fine");
        assert_eq!(checker.confirmed(0, Slot::new(3), hash(3, 0)), Ok(()));
        assert_eq!(
            checker.confirmed(1, Slot::new(2), hash(2, 0)),
            Ok(()),
            "who hears late tells late"
        );
        assert_eq!(checker.root(0, Slot::new(5), hash(5, 0)), Ok(()));
        assert_eq!(
            checker.confirmed(2, Slot::new(4), hash(4, 0)),
            Ok(()),
            "its votes ran out before they left"
        );
        found("Unconfirmed", checker.confirmed(2, Slot::new(6), hash(6, 0)));
    }

    #[test]
    fn a_cluster_restart_clears_lockouts_and_roots() {
        let mut checker = checker();
        last(&mut checker, &[(0, 0, &[(2, 1)])]).expect("fine");
        checker.root(0, Slot::new(2), hash(2, 0)).expect("fine");
        let mut locked_out = checker.clone();
        found("RootConflict", locked_out.root(1, Slot::new(2), hash(2, 1)));
        found("PromiseBroken", last(&mut locked_out, &[(0, 1, &[(3, 1)])]));
        checker.restarted();
        assert_eq!(checker.root(1, Slot::new(2), hash(2, 1)), Ok(()));
        assert_eq!(last(&mut checker, &[(0, 1, &[(3, 1)])]), Ok(()));
    }

    #[test]
    fn equal_blocks_give_equal_hashes_and_have_one_parent() {
        let mut checker = checker();
        assert_eq!(checker.executed(0, Slot::new(2), hash(2, 9), hash(2, 0)), Ok(()));
        assert_eq!(checker.executed(1, Slot::new(2), hash(2, 9), hash(2, 0)), Ok(()));
        found(
            "HashesDiffer",
            checker.executed(2, Slot::new(2), hash(2, 9), hash(2, 1)),
        );
        assert_eq!(checker.block(Slot::new(3), hash(3, 0), key(2, 0)), Ok(()));
        found("TwoParents", checker.block(Slot::new(3), hash(3, 0), key(2, 1)));
    }
}
