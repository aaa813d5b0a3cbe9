//! Keeps Tower BFT from using up its leader schedule (protocol/banks.md#the-reserve).
//!
//! The sides of a partition each build a fork, and need slots afterward to outlast their lockouts. With short epochs,
//! there would be none left. So near the end of the schedule, a leader stays within a few blocks of a supermajority.
//!
//! Those last slots of the schedule are the *reserve*.

use crate::consensus::{chain_view::ChainView, cluster_votes::ClusterVotes};
use sundog_marks::Mark;
use sundog_tower::Lockout;
use sundog_types::{
    Pubkey, Slot, StakeThreshold,
    bounded::{BoundedMap, Evict},
};

/// The most blocks that a fork grows beyond what a supermajority has replayed. Votes for them lock out for 16 slots.
const UNSEEN_BLOCKS_MAX: usize = 4;
/// The vote threshold interrupts a validator's votes on its own fork for far fewer slots than this.
const SILENT_SLOTS_MAX: u64 = 64;
/// The most staked nodes whose progress is kept. Any others count only by their votes.
const NODES_MAX: usize = sundog_gulfstream::VOTERS_MAX;

pub(super) struct Reserve {
    /// The highest slot that each node has announced in gossip. Votes alone would not do: a validator that is locked out
    /// casts none, and only new blocks end its lockout.
    announced: BoundedMap<Pubkey, Slot>,
}

impl Default for Reserve {
    fn default() -> Self {
        Self {
            announced: BoundedMap::new(NODES_MAX, Evict::Highest),
        }
    }
}

impl Reserve {
    pub(super) fn note_announced(&mut self, node: Pubkey, slots: &[Slot], chain: &ChainView<'_>) {
        let Some(&highest) = slots.iter().max() else { return };
        if chain.depth_in_reserve(highest).is_none() {
            return;
        }

        let newest = chain.forks.get(chain.forks.highest()).expect("the root is frozen");
        if newest.bank.current_epoch_stakes().of_node(&node) > 0 {
            self.raise(node, highest, chain.root);
        }
    }

    /// The announced blocks that this node lacks, and whose leader may be waiting for it. They are so far beyond every
    /// vote that neither a vote nor a later block will lead repair to them.
    pub(super) fn awaited_slots(&self, votes: &ClusterVotes, chain: &ChainView<'_>) -> Vec<Slot> {
        let unvoted = votes.highest_seen.saturating_add(UNSEEN_BLOCKS_MAX as u64)..chain.leaders.known_end();
        let announced = self.announced.values().copied();
        announced
            .filter(|slot| unvoted.contains(slot) && chain.forks.lacks(*slot))
            .inspect(|_| Mark::UnvotedBlockRepaired.hit())
            .collect()
    }

    /// Whether no block may be built on `tip` until more of the cluster has caught up.
    pub(super) fn should_wait(&self, tip: Slot, votes: &ClusterVotes, chain: &ChainView<'_>) -> bool {
        // There is no need to wait until the fork has `UNSEEN_BLOCKS_MAX` unconfirmed blocks in the reserve.
        let fork = std::iter::successors(chain.forks.get(tip), |block| chain.forks.get(block.bank.parent_slot()));
        let is_unconfirmed_in_reserve =
            |slot: Slot| slot > chain.confirmed.max(chain.root) && chain.depth_in_reserve(slot).is_some();
        let mut unconfirmed = fork.take_while(|block| is_unconfirmed_in_reserve(block.bank.slot()));
        let Some(oldest) = unconfirmed.nth(UNSEEN_BLOCKS_MAX - 1) else {
            return false;
        };

        let stakes = oldest.bank.current_epoch_stakes();
        // The last vote and the stake of each validator that has come as far as the oldest of those blocks.
        let mut caught_up = Vec::new();
        for (account, voter) in &stakes.by_vote_account {
            let voted = votes.latest.get(account);
            let reached = self.announced.get(&voter.node).max(voted);
            let has_oldest = voter.node == chain.config.identity || reached >= Some(&oldest.bank.slot());
            let last_vote = voted.copied().unwrap_or_default();
            if has_oldest && !has_stopped_voting(last_vote, tip, chain) {
                caught_up.push((last_vote, voter.stake));
            }
        }

        if !StakeThreshold::OverTwoThirds.is_met(stake_of(&caught_up), stakes.total()) {
            Mark::ReserveSaved.hit();
            return true;
        }
        is_tied(tip, caught_up, stakes.total(), chain)
    }

    fn raise(&mut self, node: Pubkey, slot: Slot, root: Slot) {
        // Only slots above the root matter, so the nodes that announced nothing since then make room.
        if self.announced.len() == NODES_MAX && !self.announced.contains_key(&node) {
            self.announced.retain(|_, highest| *highest > root);
        }

        if let Some(highest) = self.announced.get_or_insert_with(node, || slot) {
            *highest = slot.max(*highest);
        }
    }
}

/// Whether a validator last voted on the fork of `tip`, and long ago. It waits for neither a lockout nor a switch proof,
/// so more blocks will not make it vote. The schedule is kept for when it is repaired, or absent stake returns.
fn has_stopped_voting(last_vote: Slot, tip: Slot, chain: &ChainView<'_>) -> bool {
    // This node may have started after the validator's last vote.
    let since = last_vote.max(chain.root);
    tip > since.saturating_add(SILENT_SLOTS_MAX) && chain.forks.ancestor_not_above(tip, since) == Some(since)
}

/// Whether these voters are split over two forks, and neither side has the stake for a switch proof. More blocks cannot
/// resolve that; only the absent stake can. Each voter is given as its last vote and its stake.
fn is_tied(tip: Slot, mut voters: Vec<(Slot, u64)>, total: u64, chain: &ChainView<'_>) -> bool {
    // A validator that follows the chain without voting gives neither side a switch proof.
    voters.retain(|(vote, _)| *vote > chain.root);
    let is_on = |fork: Slot, vote: Slot| chain.forks.ancestor_not_above(fork, vote) == Some(vote);
    let (ours, theirs): (Vec<_>, Vec<_>) = voters.into_iter().partition(|(vote, _)| is_on(tip, *vote));
    let Some(&(rival, _)) = theirs.iter().max() else {
        return false;
    };

    let is_too_small = |stake: u128| stake as f64 / total as f64 <= sundog_tower::switch::THRESHOLD;
    let has_two_small_sides = is_too_small(stake_of(&ours))
        && is_too_small(stake_of(&theirs))
        && theirs.iter().all(|(vote, _)| is_on(rival, *vote));
    if !has_two_small_sides {
        return false;
    }

    // The lockouts of an absent validator still count toward the other side's switch proof.
    if !is_too_small(stake_locked_out(tip, rival, chain)) {
        Mark::AbsentLockoutsBreakTie.hit();
        return false;
    }
    Mark::ReserveTied.hit();
    true
}

/// The stake that the votes landed on the fork of `tip` keep from voting for `rival`.
fn stake_locked_out(tip: Slot, rival: Slot, chain: &ChainView<'_>) -> u128 {
    let Some(block) = chain.forks.get(tip) else { return 0 };
    let stakes = block.bank.current_epoch_stakes();

    let mut locked_out = 0;
    for account in block.bank.vote_accounts() {
        let excludes_rival = |&(slot, confirmations): &(u64, u32)| {
            let slot = Slot::new(slot);
            let is_off_rival = slot > chain.root && chain.forks.ancestor_not_above(rival, slot) != Some(slot);
            is_off_rival && Lockout { slot, confirmations }.is_locked_out_at(rival)
        };
        if account.lockouts.iter().any(excludes_rival) {
            locked_out += u128::from(stakes.of_vote_account(&account.pubkey));
        }
    }
    locked_out
}

fn stake_of(voters: &[(Slot, u64)]) -> u128 {
    voters.iter().map(|(_, stake)| u128::from(*stake)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Fixture, block_with, empty_block};
    use solana_signer::Signer as _;
    use sundog_types::vote::{VoteOnWire, tower_sync_transaction};

    /// Whether these last votes, with their percentages of the stake, are tied for a node that builds on slot 1.
    /// Slots 1, 2 and 3 are children of the root, and slot 4 is a child of slot 2.
    fn are_tied(votes: &[(u64, u64)]) -> bool {
        let mut fixture = Fixture::new(&[1_000]);
        for (slot, parent) in [(1, 0), (2, 0), (3, 0), (4, 2)] {
            assert!(fixture.forks.insert(empty_block(&fixture.forks, slot, parent)));
        }
        let voters = votes.iter().map(|&(slot, stake)| (Slot::new(slot), stake)).collect();
        is_tied(Slot::new(1), voters, 100, &fixture.chain())
    }

    #[test]
    fn two_forks_are_tied_while_neither_has_more_than_38_percent() {
        assert!(are_tied(&[(1, 38), (2, 38)]));
        assert!(are_tied(&[(1, 36), (2, 18), (4, 18)]));

        assert!(!are_tied(&[(1, 39), (2, 36)]));
        assert!(!are_tied(&[(1, 36), (2, 39)]));
        assert!(!are_tied(&[(1, 36)]));
    }

    #[test]
    fn the_landed_lockouts_of_an_absent_validator_break_a_tie() {
        let mut fixture = Fixture::new(&[400, 300, 300]);
        for (slot, parent) in [(1, 0), (2, 0), (3, 1)] {
            assert!(fixture.forks.insert(empty_block(&fixture.forks, slot, parent)));
        }

        // The vote for slot 1 locks its voter out of slot 2. It lands in slot 4, but not in slot 3.
        let (identity, voter) = &fixture.keys[0];
        let voted = &fixture.forks.get(Slot::new(1)).unwrap().bank;
        let vote = VoteOnWire {
            vote_account: voter.pubkey(),
            slots: vec![(1, 1)],
            root: None,
            hash: voted.hash(),
            block_id: Default::default(),
            timestamp: None,
            switch: false,
        };
        let transaction = tower_sync_transaction(&vote, voted.last_blockhash(), identity, voter);
        let total = voted.current_epoch_stakes().total();
        assert!(
            fixture
                .forks
                .insert(block_with(&fixture.forks, 4, 1, vec![transaction]))
        );

        let voters = [1, 2].map(|slot| (Slot::new(slot), total * 3 / 10));
        let is_tied_on = |tip| is_tied(Slot::new(tip), voters.to_vec(), total, &fixture.chain());
        assert_eq!([3, 4].map(is_tied_on), [true, false]);
    }

    #[test]
    fn a_validator_has_stopped_voting_after_64_silent_slots_on_the_leaders_own_fork() {
        let mut fixture = Fixture::new(&[1_000]);
        for (slot, parent) in [(1, 0), (2, 0), (65, 1), (66, 65), (70, 66)] {
            assert!(fixture.forks.insert(empty_block(&fixture.forks, slot, parent)));
        }
        let has_stopped = |vote, tip| has_stopped_voting(Slot::new(vote), Slot::new(tip), &fixture.chain());

        assert_eq!([has_stopped(1, 65), has_stopped(1, 66)], [false, true]);
        assert!(!has_stopped(2, 70), "it may be waiting for a switch proof");
    }

    #[test]
    fn three_forks_are_not_tied() {
        assert!(!are_tied(&[(1, 36), (2, 18), (3, 18)]));
    }

    #[test]
    fn a_vote_at_the_root_does_not_hide_a_tie() {
        assert!(are_tied(&[(0, 28), (1, 36), (2, 36)]));
    }

    #[test]
    fn a_full_table_takes_new_nodes_once_the_root_has_passed_the_old_ones() {
        let node = |number: usize| Pubkey::try_from([number.to_be_bytes(); 4].concat()).expect("32 bytes");
        let mut reserve = Reserve::default();
        for number in 0..=NODES_MAX {
            reserve.raise(node(number), Slot::new(5), Slot::ZERO);
        }
        reserve.raise(node(0), Slot::new(9), Slot::ZERO);
        reserve.raise(node(0), Slot::new(7), Slot::ZERO);
        assert_eq!(
            [0, NODES_MAX].map(|number| reserve.announced.get(&node(number))),
            [Some(&Slot::new(9)), None]
        );

        reserve.raise(node(NODES_MAX), Slot::new(8), Slot::new(5));
        assert!(reserve.announced.keys().copied().eq([0, NODES_MAX].map(node)));
    }
}
