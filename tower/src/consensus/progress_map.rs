//! The replayed blocks above the root: Agave's `ProgressMap`.
//!
//! It owns each block's [`ForkStats`], its weight in fork choice and, for our own blocks, how far they have propagated.
//! Agave keeps fork choice beside the map. Here blocks enter and leave both through one owner, so they cannot disagree.

use super::fork_stats::ForkStats;
use crate::commitment::{Commitment, DUPLICATE, exceeds};
use crate::fork_choice::{BlockKey, ForkChoice};
use crate::{Abstain, Block, DropReason, Tower, VoterState, fork_tree::Forks, propagated::Propagation};
use std::collections::BTreeSet;
use sundog_types::{Hash, Now, Pubkey, Slot, compact::CompactCollect};

/// The tree of frozen banks, with one version of each slot.
pub(super) struct ProgressMap {
    forks: Forks<ForkStats>,
    fork_choice: ForkChoice,
    propagation: Propagation,
}

/// Where our last vote is in the tree.
#[derive(Clone, Copy)]
pub(super) struct LastVote {
    pub(super) slot: Slot,
    /// `None` if the version that we voted for was purged, or has not been replayed since a restart.
    pub(super) block: Option<BlockKey>,
}

impl ProgressMap {
    pub(super) fn new(root @ (slot, bank_hash): BlockKey) -> Self {
        let stats = ForkStats {
            bank_hash,
            ..ForkStats::default()
        };
        Self {
            forks: Forks::new(slot, stats),
            fork_choice: ForkChoice::new(root),
            propagation: Propagation::default(),
        }
    }

    pub(super) fn forks(&self) -> &Forks<ForkStats> {
        &self.forks
    }

    pub(super) fn fork_choice(&self) -> &ForkChoice {
        &self.fork_choice
    }

    pub(super) fn propagation(&self) -> &Propagation {
        &self.propagation
    }

    pub(super) fn root(&self) -> Slot {
        self.forks.root()
    }

    /// Our version of `slot`.
    pub(super) fn key_of(&self, slot: Slot) -> Option<BlockKey> {
        self.forks.get(slot).map(|stats| (slot, stats.bank_hash))
    }

    /// How many blocks `tip` is above its `ancestor`.
    pub(super) fn blocks_between(&self, ancestor: Slot, tip: Slot) -> u64 {
        let height = |slot| self.forks.get(slot).map_or(0, |stats| stats.block_height);
        height(tip).saturating_sub(height(ancestor))
    }

    /// Locates the tower's last vote. A vote at or below the root is `None`, because there is no fork left to leave.
    pub(super) fn last_vote(&self, tower: &Tower) -> Option<LastVote> {
        let slot = tower.lockouts().last_voted()?;
        if slot <= self.root() {
            return None;
        }

        // A restored tower may not know the bank hash that it voted for. Any version matches then.
        let voted_hash = tower.last_vote().map_or(Hash::default(), |vote| vote.hash);
        let block = self
            .key_of(slot)
            .filter(|(_, hash)| voted_hash == Hash::default() || voted_hash == *hash);
        Some(LastVote { slot, block })
    }

    /// Our latest vote in the bank of `tip`.
    pub(super) fn my_latest_landed_vote(&self, tip: Slot) -> Option<Slot> {
        let our_vote_state = self.forks.get(tip)?.our_vote_state.as_ref()?;
        latest_vote(our_vote_state)
    }

    /// Checks that a block is new and extends the tree.
    pub(super) fn check_insert(&self, block: &Block) -> Result<(), DropReason> {
        if block.slot <= self.root() {
            return Err(DropReason::BelowRoot);
        }
        if let Some(known) = self.forks.get(block.slot) {
            return Err(if known.bank_hash == block.hash {
                DropReason::Known
            } else {
                DropReason::OtherVersion
            });
        }
        if self.key_of(block.parent) != Some((block.parent, block.parent_hash)) || block.parent >= block.slot {
            return Err(DropReason::UnknownParent);
        }
        Ok(())
    }

    /// Inserts a block that passed [`Self::check_insert`].
    pub(super) fn insert(&mut self, now: Now, block: &Block, vote_account: Option<Pubkey>) {
        let parent = self.forks.get_mut(block.parent).expect("the parent was checked");
        let stats = ForkStats::new(block, parent, vote_account);
        // Only fork tips keep their lockouts.
        parent.lockout_intervals = Vec::new();

        self.forks.insert(block.slot, block.parent, stats);
        self.fork_choice
            .add((block.slot, block.hash), (block.parent, block.parent_hash));
        if block.mine {
            let prev_leader_slot = self.latest_leader_slot(block.parent);
            self.propagation.track(now, block.slot, prev_leader_slot);
        }
    }

    /// Makes room by evicting the oldest tip that is not the heaviest, our last vote, or otherwise `in_use`.
    pub(super) fn evict_leaf(&mut self, tower: &Tower, in_use: [Slot; 2]) -> Result<(), DropReason> {
        let (heaviest, _) = self.fork_choice.best_overall();
        let last_vote = self.last_vote(tower).map_or(self.root(), |vote| vote.slot);
        let is_spare = |slot: Slot| slot != heaviest && slot != last_vote && !in_use.contains(&slot);

        let (leaf, _) = self
            .forks
            .leaves()
            .find(|(slot, _)| is_spare(*slot))
            .ok_or(DropReason::TreeFull)?;
        self.remove_leaf(leaf);
        Ok(())
    }

    fn remove_leaf(&mut self, leaf: Slot) {
        let parent_slot = self.forks.parent(leaf);
        let Some((mut stats, new_tip)) = self.forks.remove_leaf(leaf) else {
            return;
        };
        self.fork_choice.remove_leaf(&(leaf, stats.bank_hash));

        // Lockouts on the remaining blocks still hold, wherever we saw them, and a switch proof may depend on them.
        if let Some(new_tip) = new_tip {
            stats
                .lockout_intervals
                .retain(|lockout| Some(lockout.start) <= parent_slot);
            new_tip.lockout_intervals = stats.lockout_intervals;
        }
    }

    /// Removes a block and its descendants, and returns their slots.
    pub(super) fn purge(&mut self, slot: Slot) -> BTreeSet<Slot> {
        let purged = self
            .forks
            .slots()
            .filter(|other| self.forks.is_on_fork(slot, *other))
            .collect_set();

        // In descending order, each block is a leaf by the time that its turn comes.
        for &leaf in purged.iter().rev() {
            self.remove_leaf(leaf);
        }
        self.propagation.retain(|leader_slot| !purged.contains(&leader_slot));
        purged
    }

    /// Prunes every block that does not descend from the new root.
    pub(super) fn set_root(&mut self, root @ (slot, _): BlockKey) {
        self.forks.set_root(slot);
        self.fork_choice.set_root(&root);
        self.propagation
            .retain(|leader_slot| leader_slot > slot && self.forks.contains(leader_slot));
    }

    /// Adds each staked validator's latest vote in a new bank to fork choice, and returns those votes.
    pub(super) fn add_landed_votes(&mut self, block: &Block, commitment: &Commitment) -> Vec<(Pubkey, BlockKey)> {
        // Vote accounts store no bank hashes, but the vote program checked each vote against this fork's SlotHashes.
        let mut votes = Vec::new();
        for voter in &block.votes {
            if voter.stake > 0
                && let Some(slot) = latest_vote(voter)
                && let Some(voted) = self.key_of(slot)
            {
                votes.push((voter.vote_account, voted));
            }
        }

        // Walk the fork once for all voters, because a delinquent validator's vote can be far down.
        let oldest = votes.iter().map(|(_, (slot, _))| *slot).min().unwrap_or(block.slot);
        let ancestors: Vec<Slot> = self
            .forks
            .ancestors(block.slot)
            .take_while(|slot| *slot >= oldest)
            .collect();
        votes.retain(|(_, (voted, _))| ancestors.binary_search_by(|slot| voted.cmp(slot)).is_ok());

        self.fork_choice.vote(votes.iter().copied(), |voter, slot| {
            commitment.electorate(slot).of_vote_account(voter)
        });
        votes
    }

    /// Gives a block the weight that it had before we dumped or evicted it. Its voters may be unable to vote again
    /// until their fork is the heaviest.
    pub(super) fn restore_votes(&mut self, block @ (slot, _): BlockKey, commitment: &Commitment) {
        self.fork_choice
            .restore_votes(block, |voter| commitment.electorate(slot).of_vote_account(voter));
    }

    pub(super) fn retain_voters(&mut self, keep: impl Fn(&Pubkey) -> bool) {
        self.fork_choice.retain_voters(keep);
    }

    /// Excludes a duplicate block and its descendants from fork choice until it is duplicate-confirmed.
    pub(super) fn mark_duplicate(&mut self, block: BlockKey) {
        self.fork_choice.mark_invalid(&block);
    }

    /// Marks a block and its ancestors as duplicate-confirmed. Returns whether that is news.
    pub(super) fn mark_duplicate_confirmed(&mut self, block: BlockKey) -> bool {
        // Marking walks the block's whole subtree, so do not repeat it for every further vote.
        if self.fork_choice.is_confirmed(&block) {
            return false;
        }
        !self.fork_choice.mark_valid(&block).is_empty()
    }

    /// The latest ancestor of `tip` that has more than 52% of the stake on it or its descendants
    /// (protocol/tower.md#duplicates): Agave's `tower_duplicate_confirmed_forks`.
    ///
    /// Validators that move up a fork one after another may never vote for the same slot. If we only counted votes by
    /// block, a duplicate below all of them would stay out of fork choice forever.
    pub(super) fn duplicate_confirmed_ancestor(&self, tip: Slot, duplicates: &BTreeSet<Slot>) -> Option<BlockKey> {
        let stats = self.forks.get(tip)?;
        let is_enough = |stake| exceeds(stake, stats.total_stake, DUPLICATE);

        // First go by the unexpired votes in the tip's bank.
        let latest_with_enough = stats
            .voted_stakes
            .keys()
            .rfind(|slot| is_enough(stats.voted_stake(**slot)));
        let by_lockouts = latest_with_enough.and_then(|voted| self.forks.ancestors(tip).find(|slot| slot <= voted));

        // When blocks are rare, every vote can expire before the next one arrives. Fork choice still has those votes.
        let has_enough_weight = |block| is_enough(self.fork_choice.stake_voted_subtree(&block));

        // Both iterators descend, so the fork is walked only once.
        let mut ancestors = self.forks.ancestors(tip).peekable();
        for duplicate in duplicates.range(by_lockouts.unwrap_or_default()..tip).rev() {
            while ancestors.next_if(|ancestor| ancestor > duplicate).is_some() {}
            if ancestors.peek() == Some(duplicate) && self.key_of(*duplicate).is_some_and(has_enough_weight) {
                return self.key_of(*duplicate);
            }
        }

        self.key_of(by_lockouts?)
    }

    /// The latest unrooted block that we produced on the fork that ends in `tip`.
    pub(super) fn latest_leader_slot(&self, tip: Slot) -> Option<Slot> {
        let slot = self.forks.get(tip)?.latest_leader_slot?;
        if slot <= self.root() {
            return None;
        }
        Some(slot)
    }

    /// Checks that more than a third of the stake has our latest block on the fork that ends in `tip`.
    pub(super) fn check_leader_slot_propagated(&self, tip: Slot) -> Result<(), Abstain> {
        let Some(leader_slot) = self.latest_leader_slot(tip) else {
            return Ok(());
        };
        let Some((stake, total)) = self.propagation.pending_stake(leader_slot) else {
            return Ok(());
        };
        Err(Abstain::Propagation {
            own: leader_slot,
            stake,
            total,
        })
    }

    /// Records that `voter` has `slot`, and therefore our blocks below it. Returns whether that made the latest of them
    /// propagated.
    pub(super) fn update_propagation(&mut self, slot: Slot, voter: &Pubkey, commitment: &Commitment) -> bool {
        let Some(leader_slot) = self.latest_leader_slot(slot) else {
            return false;
        };
        if self.propagation.pending_stake(leader_slot).is_none() {
            return false;
        }

        self.propagation
            .add_voter(leader_slot, voter, commitment.electorate(leader_slot));
        self.propagation.pending_stake(leader_slot).is_none()
    }

    /// Our latest block on the fork that ends in `tip`, if it has not propagated and is due for a retransmit.
    pub(super) fn poll_retransmit(&mut self, now: Now, tip: Slot) -> Option<Slot> {
        let leader_slot = self.latest_leader_slot(tip)?;
        if !self.propagation.poll_retransmit(now, leader_slot) {
            return None;
        }
        Some(leader_slot)
    }

    pub(super) fn check_invariants(&self, max_blocks: usize) {
        self.fork_choice.check_invariants();

        let root = self.key_of(self.root());
        assert_eq!(
            root,
            Some(self.fork_choice.root()),
            "tower: fork choice must have the tree's root"
        );
        assert_eq!(
            self.forks.len(),
            self.fork_choice.len(),
            "tower: fork choice must have the tree's blocks"
        );
        assert!(
            self.forks.len() <= max_blocks,
            "tower: the tree must stay within its capacity"
        );
    }
}

fn latest_vote(voter: &VoterState) -> Option<Slot> {
    voter.lockouts.last().map(|(slot, _)| Slot::new(*slot))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{T0, account, block, commitment, key, progress, slot};

    #[test]
    fn a_block_must_be_new_and_extend_our_version_of_its_parent() {
        let progress = progress(&[(1, 0)]);
        let check = |block| progress.check_insert(&block);

        assert_eq!(check(block(2, 1)), Ok(()));
        assert_eq!(check(block(0, 0)), Err(DropReason::BelowRoot));
        assert_eq!(check(block(1, 0)), Err(DropReason::Known));
        assert_eq!(
            check(Block {
                hash: Hash::default(),
                ..block(1, 0)
            }),
            Err(DropReason::OtherVersion)
        );
        assert_eq!(
            check(Block {
                parent_hash: Hash::default(),
                ..block(2, 1)
            }),
            Err(DropReason::UnknownParent)
        );
    }

    #[test]
    fn a_purge_removes_descendants_and_leaves_their_lockouts_to_the_new_tip() {
        let mut progress = progress(&[(1, 0), (2, 1), (3, 0)]);
        let mut tip = block(4, 2);
        tip.votes[1].lockouts = vec![(1, 2), (2, 1)];
        progress.insert(T0, &tip, None);

        assert_eq!(progress.purge(slot(2)), [slot(2), slot(4)].into());
        progress.check_invariants(3);
        let lockouts = &progress.forks.get(slot(1)).unwrap().lockout_intervals;
        let voted_slots: Vec<Slot> = lockouts.iter().map(|lockout| lockout.start).collect();
        assert_eq!(voted_slots, [slot(1)]);
    }

    #[test]
    fn a_purged_block_regains_its_weight_but_another_version_does_not() {
        let mut progress = progress(&[(1, 0), (2, 0)]);
        let mut tip = block(3, 2);
        tip.votes[0].lockouts = vec![(2, 1)];
        progress.insert(T0, &tip, None);
        progress.add_landed_votes(&tip, &commitment());

        for (hash, weight) in [(Hash::default(), 0), (key(2).1, 10)] {
            progress.purge(slot(2));
            progress.insert(T0, &Block { hash, ..block(2, 0) }, None);
            progress.restore_votes((slot(2), hash), &commitment());

            assert_eq!(progress.fork_choice.stake_voted_subtree(&(slot(2), hash)), weight);
            progress.check_invariants(3);
        }
        assert_eq!(progress.fork_choice.best_overall(), key(2));
    }

    #[test]
    fn expired_votes_for_different_descendants_still_confirm_a_duplicate() {
        let mut progress = progress(&[(1, 0), (2, 1), (3, 2)]);
        let mut tip = block(50, 3);
        tip.votes[1].lockouts = vec![(2, 1)];
        tip.votes[2].lockouts = vec![(3, 1)];
        progress.insert(T0, &tip, None);
        progress.add_landed_votes(&tip, &commitment());

        assert_eq!(
            progress.duplicate_confirmed_ancestor(slot(50), &[slot(1), slot(3)].into()),
            Some(key(1))
        );
    }

    #[test]
    fn a_vote_for_a_descendant_propagates_our_block() {
        let mut progress = progress(&[]);
        progress.insert(
            T0,
            &Block {
                mine: true,
                ..block(1, 0)
            },
            None,
        );
        progress.insert(T0, &block(2, 1), None);

        assert!(!progress.update_propagation(slot(2), &account(0), &commitment()));
        let waiting = Abstain::Propagation {
            own: slot(1),
            stake: 10,
            total: 100,
        };
        assert_eq!(progress.check_leader_slot_propagated(slot(2)), Err(waiting));

        assert!(progress.update_propagation(slot(2), &account(1), &commitment()));
        assert_eq!(progress.check_leader_slot_propagated(slot(2)), Ok(()));
    }

    #[test]
    #[should_panic(expected = "must have the tree's blocks")]
    fn a_block_missing_from_fork_choice_violates_an_invariant() {
        let mut progress = progress(&[(1, 0)]);
        progress.fork_choice.remove_leaf(&key(1));
        progress.check_invariants(64);
    }

    #[test]
    #[should_panic(expected = "must have the tree's root")]
    fn another_root_in_fork_choice_violates_an_invariant() {
        let mut progress = progress(&[(1, 0)]);
        progress.fork_choice.set_root(&key(1));
        progress.check_invariants(64);
    }
}
