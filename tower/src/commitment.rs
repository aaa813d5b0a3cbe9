//! The stake that voted for each block: Agave's `VoteTracker`.
//!
//! Votes are counted by slot and bank hash, whether or not we have the block, because they often arrive before it.
//!
//! An *electorate* is the set of staked vote accounts of one epoch. It weighs the votes for the slots of that epoch.

use crate::{fork_choice::BlockKey, metrics::DropReason};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};
use std::sync::Arc;
use sundog_types::{Hash, Pubkey, Slot, compact::CompactSort, stakes::EpochStakes};

/// The most votes that are kept per voter. A vote confirms its block within a few slots or not at all, and a voter that
/// floods us evicts only its own older votes.
pub(crate) const MAX_VOTES_PER_VOTER: usize = 64;

/// The most electorates that are kept. The root fixes the stakes of its own epoch and the next, but an unrooted fork
/// may be several epochs ahead.
pub(crate) const MAX_ELECTORATES: usize = 8;

/// Share of stake that shows that a block has spread, exclusive (protocol/tower.md#propagation).
const PROPAGATED: f64 = 1.0 / 3.0;

/// Share of stake that makes a block duplicate-confirmed, exclusive (protocol/tower.md#duplicates).
pub(crate) const DUPLICATE: f64 = 0.52;

/// Share of stake that confirms a block, exclusive (protocol/tower.md#levels).
const OPTIMISTIC: f64 = 2.0 / 3.0;

/// How much of the stake voted for a block, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// A third or less.
    Low,
    /// More than a third: some honest node has it, and no other version of it can be confirmed.
    Propagated,
    /// More than 52%: duplicate-confirmed. No other version can reach this unless over 4% of the stake equivocates.
    Duplicate,
    /// More than two thirds: optimistically confirmed.
    Optimistic,
}

/// The votes for one block.
#[derive(Clone, Debug, Default)]
struct Tally {
    /// The block ID in each voter's vote, or the default hash if it had none.
    voters: BTreeMap<Pubkey, Hash>,
    stake: u64,
}

/// The stakes of one epoch, with their sum.
#[derive(Clone, Debug, Default)]
struct Electorate {
    stakes: Arc<EpochStakes>,
    total: u64,
}

/// Counts votes for exact blocks, each by the stakes of its slot's epoch.
#[derive(Clone, Debug, Default)]
pub struct Commitment {
    root: Slot,
    /// The root's electorate and the known ones after it, keyed by the first slot that each applies to.
    electorates: BTreeMap<Slot, Electorate>,
    /// Stands in for an unknown electorate, so that no vote counts there.
    empty_electorate: Electorate,
    tallies: BTreeMap<BlockKey, Tally>,
    /// The blocks that each voter is counted for, so that we can evict its oldest vote.
    by_voter: BTreeMap<Pubkey, BTreeSet<BlockKey>>,
}

impl Commitment {
    /// A tracker without votes, which ignores slots below `root`.
    #[must_use]
    pub fn new(root: Slot) -> Self {
        Self {
            root,
            ..Self::default()
        }
    }

    /// Sets the stakes that apply from a slot on, and recounts the votes for those slots. Returns `false` if nothing
    /// changed. The first electorate applies from slot 0. When full, the oldest is evicted.
    pub fn set_electorate(&mut self, from: Slot, stakes: &Arc<EpochStakes>) -> bool {
        // Every block brings its epoch's stakes, so compare the pointers before the maps.
        let known = &self.electorate_at(from).stakes;
        if Arc::ptr_eq(known, stakes) || known == stakes {
            return false;
        }

        let from = if self.electorates.is_empty() { Slot::ZERO } else { from };
        let electorate = Electorate {
            stakes: Arc::clone(stakes),
            total: stakes.total(),
        };
        self.electorates.insert(from, electorate);
        if self.electorates.len() > MAX_ELECTORATES {
            self.electorates.pop_first();
        }

        self.recount_from(from);
        true
    }

    /// Weighs the votes from slot `from` on by the current electorates, and drops the votes of unstaked voters.
    fn recount_from(&mut self, from: Slot) {
        let mut tallies = std::mem::take(&mut self.tallies);
        for ((slot, _), tally) in tallies.range_mut((from, Hash::default())..) {
            let electorate = self.electorate(*slot);
            tally.voters.retain(|voter, _| electorate.of_vote_account(voter) > 0);
            tally.stake = tally.voters.keys().map(|voter| electorate.of_vote_account(voter)).sum();
        }
        tallies.retain(|_, tally| !tally.voters.is_empty());

        for (voter, votes) in &mut self.by_voter {
            votes.retain(|key| tallies.get(key).is_some_and(|tally| tally.voters.contains_key(voter)));
        }
        self.by_voter.retain(|_, votes| !votes.is_empty());
        self.tallies = tallies;
    }

    fn electorate_at(&self, slot: Slot) -> &Electorate {
        match self.electorates.range(..=slot).next_back() {
            Some((_, electorate)) => electorate,
            None => &self.empty_electorate,
        }
    }

    /// The stakes that weigh the votes for a block in `slot`.
    #[must_use]
    pub fn electorate(&self, slot: Slot) -> &EpochStakes {
        &self.electorate_at(slot).stakes
    }

    /// Whether a voter has stake in any known epoch from the root on.
    pub(crate) fn has_stake(&self, voter: &Pubkey) -> bool {
        self.electorates
            .values()
            .any(|electorate| electorate.stakes.of_vote_account(voter) > 0)
    }

    /// Counts a vote. `block_id` is the default hash if the vote carries none.
    pub(crate) fn add_vote(&mut self, voter: Pubkey, key: BlockKey, block_id: Hash) -> Result<(), DropReason> {
        let (slot, _) = key;
        let stake = self.electorate(slot).of_vote_account(&voter);
        if stake == 0 {
            return Err(DropReason::Unstaked);
        }
        if slot < self.root {
            return Err(DropReason::Stale);
        }

        // The vote that we may have to evict can be from an epoch in which the voter had a different stake.
        let oldest_stake = match self.by_voter.get(&voter).and_then(BTreeSet::first) {
            Some((oldest, _)) => self.electorate(*oldest).of_vote_account(&voter),
            None => 0,
        };

        let votes = self.by_voter.entry(voter).or_default();
        if votes.contains(&key) {
            // A vote that we first read from a bank had no block ID.
            if let Some(tally) = self.tallies.get_mut(&key)
                && let Some(known_id) = tally.voters.get_mut(&voter)
                && *known_id == Hash::default()
            {
                *known_id = block_id;
            }
            return Err(DropReason::Known);
        }

        // A validator that floods us evicts only its own votes.
        if votes.len() >= MAX_VOTES_PER_VOTER {
            if votes.first().is_some_and(|oldest| key < *oldest) {
                return Err(DropReason::Stale);
            }
            if let Some(oldest) = votes.pop_first()
                && let Entry::Occupied(mut entry) = self.tallies.entry(oldest)
            {
                let tally = entry.get_mut();
                if tally.voters.remove(&voter).is_some() {
                    tally.stake = tally.stake.saturating_sub(oldest_stake);
                }
                if tally.voters.is_empty() {
                    entry.remove();
                }
            }
        }

        votes.insert(key);
        let tally = self.tallies.entry(key).or_default();
        tally.voters.insert(voter, block_id);
        tally.stake = tally.stake.saturating_add(stake);
        Ok(())
    }

    /// How much of the stake voted for exactly this block.
    pub fn level(&self, slot: Slot, hash: Hash) -> Level {
        let stake = self.voted_stake(slot, hash);
        let total = self.total(slot);
        if exceeds(stake, total, OPTIMISTIC) {
            Level::Optimistic
        } else if exceeds(stake, total, DUPLICATE) {
            Level::Duplicate
        } else if exceeds(stake, total, PROPAGATED) {
            Level::Propagated
        } else {
            Level::Low
        }
    }

    fn voted_stake(&self, slot: Slot, hash: Hash) -> u64 {
        self.tallies.get(&(slot, hash)).map_or(0, |tally| tally.stake)
    }

    /// The voters for exactly this block, each with the block ID in its vote, or the default hash if it had none.
    pub fn voters(&self, slot: Slot, hash: Hash) -> impl Iterator<Item = (&Pubkey, Hash)> + '_ {
        self.tallies
            .get(&(slot, hash))
            .into_iter()
            .flat_map(|tally| tally.voters.iter().map(|(voter, id)| (voter, *id)))
    }

    /// The bank hashes that were voted for in a slot.
    pub fn versions(&self, slot: Slot) -> impl Iterator<Item = Hash> + '_ {
        let versions = (slot, Hash::default())..=(slot, Hash::new_from_array([u8::MAX; 32]));
        self.tallies.range(versions).map(|((_, hash), _)| *hash)
    }

    /// The total stake in the epoch of `slot`, in lamports.
    #[must_use]
    pub fn total(&self, slot: Slot) -> u64 {
        self.electorate_at(slot).total
    }

    /// The bank hash that more than 52% of the stake voted for in `slot`.
    ///
    /// Byzantine voters can push several versions that far. The most stake wins, and then the lowest hash, so nodes
    /// with the same votes agree and only a new vote can change the result.
    pub(crate) fn duplicate_confirmed_hash(&self, slot: Slot) -> Option<Hash> {
        let heaviest = self
            .versions(slot)
            .max_by_key(|hash| (self.voted_stake(slot, *hash), Reverse(*hash)))?;
        if self.level(slot, heaviest) < Level::Duplicate {
            return None;
        }
        Some(heaviest)
    }

    /// The block ID that more than a third of the stake, and so an honest validator, sent with its votes for a bank.
    pub(crate) fn block_id(&self, slot: Slot, hash: Hash) -> Option<Hash> {
        self.superminority_id(slot, self.voters(slot, hash))
    }

    /// Like [`Self::block_id`], but a vote of the slot's `leader` that has no block ID counts for `signed_id`.
    pub(crate) fn block_id_with_leader(
        &self,
        (slot, hash): BlockKey,
        leader: &Pubkey,
        signed_id: Hash,
    ) -> Option<Hash> {
        let accounts = &self.electorate(slot).by_vote_account;
        let is_leader = |voter: &Pubkey| accounts.get(voter).is_some_and(|account| account.node == *leader);
        let votes = self.voters(slot, hash).map(|(voter, block_id)| {
            if block_id == Hash::default() && is_leader(voter) {
                (voter, signed_id)
            } else {
                (voter, block_id)
            }
        });
        self.superminority_id(slot, votes)
    }

    /// The block ID with the most stake among `votes`, if that is more than a third.
    fn superminority_id<'a>(&self, slot: Slot, votes: impl Iterator<Item = (&'a Pubkey, Hash)>) -> Option<Hash> {
        let mut stakes = BTreeMap::<Hash, u64>::new();
        for (voter, block_id) in votes.filter(|(_, id)| *id != Hash::default()) {
            let stake = stakes.entry(block_id).or_default();
            *stake = stake.saturating_add(self.electorate(slot).of_vote_account(voter));
        }

        let (block_id, stake) = stakes.into_iter().max_by_key(|(_, stake)| *stake)?;
        if !is_superminority(stake, self.total(slot)) {
            return None;
        }
        Some(block_id)
    }

    pub(crate) fn latest_duplicate_confirmed(&self) -> Option<Slot> {
        self.tallies
            .keys()
            .rfind(|(slot, hash)| self.level(*slot, *hash) >= Level::Duplicate)
            .map(|(slot, _)| *slot)
    }

    /// The latest duplicate-confirmed block at or below `last`.
    pub(crate) fn latest_duplicate_confirmed_through(&self, last: Slot) -> Option<BlockKey> {
        let up_to_last = ..=(last, Hash::new_from_array([u8::MAX; 32]));
        for (&(slot, _), _) in self.tallies.range(up_to_last).rev() {
            if let Some(hash) = self.duplicate_confirmed_hash(slot) {
                return Some((slot, hash));
            }
        }
        None
    }

    /// Removes the votes below `root`, and the electorates that applied only to them. Returns whether an electorate was
    /// removed.
    pub fn set_root(&mut self, root: Slot) -> bool {
        self.root = root;

        // The root's electorate is keyed by its first slot, which may be below the root.
        let root_electorate = self.electorates.range(..=root).next_back().map(|(from, _)| *from);
        let electorates_before = self.electorates.len();
        self.electorates = self.electorates.split_off(&root_electorate.unwrap_or_default());

        let first_kept = (root, Hash::default());
        self.tallies = self.tallies.split_off(&first_kept);
        for votes in self.by_voter.values_mut() {
            *votes = votes.split_off(&first_kept);
        }
        self.by_voter.retain(|_, votes| !votes.is_empty());

        self.electorates.len() < electorates_before
    }

    pub(crate) fn check_invariants(&self, root: Slot) {
        assert_eq!(self.root, root, "tower: vote tallies must follow the root");
        assert_eq!(
            self.tallies.is_empty(),
            self.by_voter.is_empty(),
            "tower: tallies must match the votes by voter"
        );
        if let Some(((slot, _), oldest)) = self.tallies.first_key_value() {
            assert!(*slot >= root, "tower: no vote below the root may be counted");
            assert!(!oldest.voters.is_empty(), "tower: a tally must have a voter");
        }
    }

    /// How many votes are remembered.
    pub(crate) fn len(&self) -> usize {
        self.by_voter.values().map(BTreeSet::len).sum()
    }
}

/// Whether `stake` is more than a share of all stake.
pub(crate) fn exceeds(stake: u64, total: u64, share: f64) -> bool {
    stake > (total as f64 * share) as u64
}

/// Whether `stake` is more than a third of `total`, and so includes an honest validator.
pub(crate) fn is_superminority(stake: u64, total: u64) -> bool {
    u128::from(stake) * 3 > u128::from(total)
}

/// The newest slot that more than two thirds of `total` stake have at or below their root.
pub fn supermajority_root(roots: impl IntoIterator<Item = (u64, Slot)>, total: u64) -> Option<Slot> {
    let mut roots: Vec<(Slot, u64)> = roots.into_iter().map(|(stake, slot)| (slot, stake)).collect();
    roots.compact_sort_by(|a, b| b.cmp(a));

    // A validator has rooted every ancestor of its root, so the stake accumulates from the newest root down.
    let mut rooted_stake = 0_u64;
    for (slot, stake) in roots {
        rooted_stake = rooted_stake.saturating_add(stake);
        if exceeds(rooted_stake, total, OPTIMISTIC) {
            return Some(slot);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::stakes::VoteStake;

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    fn electorate(stakes: &[u64]) -> Arc<EpochStakes> {
        let voters = (1_u8..).zip(stakes).map(|(number, &stake)| {
            (
                key(number),
                VoteStake {
                    node: key(number),
                    authorized_voter: key(number),
                    stake,
                },
            )
        });
        Arc::new(EpochStakes {
            by_vote_account: voters.collect(),
        })
    }

    fn commitment(stakes: &[u64]) -> Commitment {
        let mut commitment = Commitment::new(Slot::new(0));
        commitment.set_electorate(Slot::ZERO, &electorate(stakes));
        commitment
    }

    const HASH: Hash = Hash::new_from_array([5; 32]);

    #[test]
    fn two_thirds_exactly_do_not_confirm() {
        let mut commitment = commitment(&[1_000, 1_000, 1_000]);
        for voter in 1..=2 {
            let _ = commitment.add_vote(key(voter), (Slot::new(4), HASH), Hash::default());
        }
        assert_eq!(commitment.level(Slot::new(4), HASH), Level::Duplicate);
        let voters: Vec<Pubkey> = commitment.voters(Slot::new(4), HASH).map(|(voter, _)| *voter).collect();
        assert_eq!(voters, [key(1), key(2)]);
        assert_eq!(commitment.duplicate_confirmed_hash(Slot::new(4)), Some(HASH));
        let _ = commitment.add_vote(key(3), (Slot::new(4), HASH), Hash::default());
        assert_eq!(commitment.level(Slot::new(4), HASH), Level::Optimistic);
    }

    #[test]
    fn the_heavier_of_two_duplicate_confirmed_versions_wins_in_any_vote_order() {
        let slot = Slot::new(4);
        let [small, large] = [[5; 32], [6; 32]].map(Hash::new_from_array);
        let chosen = |stakes: &[u64], votes: &[(u8, Hash)]| {
            let mut commitment = commitment(stakes);
            for (voter, hash) in votes {
                let _ = commitment.add_vote(key(*voter), (slot, *hash), Hash::default());
            }
            commitment.duplicate_confirmed_hash(slot)
        };
        // The third voter votes for both.
        let votes = [(1, small), (3, small), (2, large), (3, large)];
        let backwards: Vec<(u8, Hash)> = votes.into_iter().rev().collect();
        for votes in [&votes[..], &backwards] {
            assert_eq!(chosen(&[30, 40, 30], votes), Some(large), "60 and 70 %");
            assert_eq!(chosen(&[40, 30, 30], votes), Some(small), "70 and 60 %");
            assert_eq!(chosen(&[35, 35, 30], votes), Some(small), "65 % each");
            assert_eq!(chosen(&[48, 48, 4], votes), None, "exactly 52 % each");
        }
    }

    #[test]
    fn a_vote_counts_once_and_only_with_stake() {
        let mut commitment = commitment(&[10]);
        assert_eq!(
            commitment.add_vote(key(1), (Slot::new(4), HASH), Hash::default()),
            Ok(())
        );
        assert_eq!(
            commitment.add_vote(key(1), (Slot::new(4), HASH), Hash::default()),
            Err(DropReason::Known)
        );
        assert_eq!(
            commitment.add_vote(key(2), (Slot::new(4), HASH), Hash::default()),
            Err(DropReason::Unstaked)
        );
        commitment.set_root(Slot::new(9));
        assert_eq!(
            commitment.add_vote(key(1), (Slot::new(4), HASH), Hash::default()),
            Err(DropReason::Stale)
        );
        assert_eq!(commitment.len(), 0);
    }

    #[test]
    fn more_than_a_third_propagates_a_block_and_a_repeated_vote_adds_its_block_id() {
        let mut commitment = commitment(&[34, 33, 33]);
        let block = (Slot::new(4), HASH);
        let _ = commitment.add_vote(key(1), (block.0, block.1), Hash::default());
        assert_eq!(commitment.level(block.0, block.1), Level::Propagated);
        assert_eq!(
            commitment.add_vote(key(1), block, Hash::new_from_array([8; 32])),
            Err(DropReason::Known)
        );
        let block_ids: Vec<Hash> = commitment.voters(block.0, block.1).map(|(_, id)| id).collect();
        assert_eq!(
            block_ids,
            [Hash::new_from_array([8; 32])],
            "the gossip vote supplies the block ID that the landed vote lacked"
        );
    }

    #[test]
    fn a_flooding_voter_evicts_only_its_own_votes() {
        let mut commitment = commitment(&[10, 10, 1]);
        for voter in 1..=2 {
            let _ = commitment.add_vote(key(voter), (Slot::new(4), HASH), Hash::default());
        }
        assert_eq!(commitment.level(Slot::new(4), HASH), Level::Optimistic);
        for slot in 1_000..9_000 {
            let _ = commitment.add_vote(key(3), (Slot::new(slot), HASH), Hash::default());
        }
        assert_eq!(commitment.len(), 2 + MAX_VOTES_PER_VOTER);
        assert_eq!(commitment.level(Slot::new(4), HASH), Level::Optimistic);
        assert_eq!(
            commitment.add_vote(key(3), (Slot::new(5), HASH), Hash::default()),
            Err(DropReason::Stale)
        );
    }

    #[test]
    fn a_new_electorate_weighs_old_votes_again() {
        let mut commitment = commitment(&[10, 30]);
        let _ = commitment.add_vote(key(1), (Slot::new(4), HASH), Hash::default());
        assert_eq!(commitment.level(Slot::new(4), HASH), Level::Low);
        assert!(commitment.set_electorate(Slot::ZERO, &electorate(&[30, 10])));
        assert_eq!(commitment.level(Slot::new(4), HASH), Level::Optimistic);
    }

    #[test]
    fn a_vote_is_weighed_by_the_stakes_of_its_slots_epoch() {
        let mut commitment = commitment(&[10, 30]);
        let old = Slot::new(99);
        let new = Slot::new(100);
        assert!(commitment.set_electorate(new, &electorate(&[30, 0, 10])));
        assert!(
            !commitment.set_electorate(Slot::new(140), &electorate(&[30, 0, 10])),
            "the stakes are unchanged"
        );
        for voter in 1..=3 {
            let _ = commitment.add_vote(key(voter), (old, HASH), Hash::default());
            let _ = commitment.add_vote(key(voter), (new, HASH), Hash::default());
        }
        let voters = |commitment: &Commitment, slot| commitment.voters(slot, HASH).count();
        assert_eq!((voters(&commitment, old), voters(&commitment, new)), (2, 2));
        assert_eq!((commitment.total(old), commitment.total(new)), (40, 40));

        let mut one_voter = Commitment::new(Slot::ZERO);
        one_voter.set_electorate(Slot::ZERO, &electorate(&[10, 30]));
        let _ = one_voter.add_vote(key(1), (old, HASH), Hash::default());
        let _ = one_voter.add_vote(key(1), (new, HASH), Hash::default());
        assert_eq!(
            [old, new].map(|slot| one_voter.level(slot, HASH)),
            [Level::Low, Level::Low]
        );
        one_voter.set_electorate(new, &electorate(&[30, 0, 10]));
        assert_eq!(
            [old, new].map(|slot| one_voter.level(slot, HASH)),
            [Level::Low, Level::Optimistic]
        );
        assert!(one_voter.has_stake(&key(2)), "for the slots below");
        one_voter.set_root(new);
        assert!(!one_voter.has_stake(&key(2)) && one_voter.has_stake(&key(3)));
    }

    #[test]
    fn the_oldest_electorates_are_forgotten_when_there_are_too_many() {
        let mut commitment = commitment(&[1]);
        for from in 1..=2 * MAX_ELECTORATES as u64 {
            assert!(commitment.set_electorate(Slot::new(from * 100), &electorate(&[1 + from])));
        }
        assert_eq!(commitment.electorates.len(), MAX_ELECTORATES);
        assert_eq!(
            (commitment.total(Slot::new(99)), commitment.total(Slot::new(1_699))),
            (0, 17)
        );
    }

    #[test]
    fn the_supermajority_root_is_the_newest_that_two_thirds_passed() {
        let roots = [(1_000, Slot::new(9)), (600, Slot::new(7)), (400, Slot::new(8))];
        assert_eq!(supermajority_root(roots, 2_000), Some(Slot::new(8)));
        assert_eq!(supermajority_root(roots[..1].to_vec(), 2_000), None);
    }
}
