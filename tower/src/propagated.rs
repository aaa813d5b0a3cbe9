//! Whether our blocks have reached the cluster: Agave's `PropagatedStats`.
//!
//! A leader whose blocks reach nobody must not go on alone. Until more than a third of the stake has its latest block,
//! it neither votes for descendants of that block nor begins another window (protocol/tower.md#propagation). A voter
//! has a block if it voted for it or a descendant, or advertises it in gossip. It then has the block's ancestors too.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_types::{Now, Pubkey, Slot, stakes::EpochStakes};

/// The most of our blocks that are tracked. A leader produces fewer between two roots, and the newest on a fork stands
/// for its ancestors. When full, the oldest is evicted, and then counts as propagated.
pub(crate) const MAX_OWN_BLOCKS: usize = 256;

/// A block that has not propagated is retransmitted after this delay, which then doubles each time.
const RETRANSMIT_DELAY: Duration = Duration::from_secs(5);
/// The most times that the delay doubles.
const RETRANSMIT_DOUBLINGS_MAX: u32 = 6;

/// How far one of our blocks has propagated.
#[derive(Clone, Debug, Default)]
struct PropagatedStats {
    /// Our previous block on the same fork, if it was unrooted when we produced this one.
    prev_leader_slot: Option<Slot>,
    /// The voters that have the block. It is emptied once the block has propagated.
    voters: BTreeSet<Pubkey>,
    /// Their stake, in lamports.
    stake: u64,
    /// The total stake when a voter was last counted, in lamports.
    total: u64,
    is_propagated: bool,
    retransmit_at: Now,
    retransmits: u32,
}

/// Our blocks above the root, and the voters that have them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Propagation {
    blocks: BTreeMap<Slot, PropagatedStats>,
}

impl Propagation {
    /// Starts to track a block of ours. `prev_leader_slot` is our previous block on its fork.
    pub(crate) fn track(&mut self, now: Now, slot: Slot, prev_leader_slot: Option<Slot>) {
        let stats = PropagatedStats {
            prev_leader_slot,
            retransmit_at: now.after(RETRANSMIT_DELAY),
            ..PropagatedStats::default()
        };
        self.blocks.insert(slot, stats);
        if self.blocks.len() > MAX_OWN_BLOCKS {
            self.blocks.pop_first();
        }
    }

    /// Records that a voter has our block in `slot`, and therefore our earlier blocks on that fork.
    pub(crate) fn add_voter(&mut self, slot: Slot, voter: &Pubkey, stakes: &EpochStakes) {
        let stake = stakes.of_vote_account(voter);
        if stake == 0 {
            return;
        }

        let mut next_slot = Some(slot);
        let mut is_propagated = false;
        while let Some(slot) = next_slot
            && let Some(stats) = self.blocks.get_mut(&slot)
            && !stats.is_propagated
        {
            // Once a block has propagated, so have its ancestors, and they need no counting.
            if !is_propagated {
                // A known voter was already counted for the ancestors too.
                if !stats.voters.insert(*voter) {
                    return;
                }
                stats.stake = stats.stake.saturating_add(stake);
                stats.total = stakes.total();
                is_propagated = u128::from(stats.stake) * 3 > u128::from(stats.total);
            }

            if is_propagated {
                stats.is_propagated = true;
                stats.voters = BTreeSet::new();
            }
            next_slot = stats.prev_leader_slot;
        }
    }

    /// Whether our block in `slot` is due for a retransmit, because it has not propagated. If so, it counts as sent.
    pub(crate) fn poll_retransmit(&mut self, now: Now, slot: Slot) -> bool {
        let Some(stats) = self.blocks.get_mut(&slot) else {
            return false;
        };
        if stats.is_propagated || !now.reached(stats.retransmit_at) {
            return false;
        }

        stats.retransmits += 1;
        let backoff = 1 << stats.retransmits.min(RETRANSMIT_DOUBLINGS_MAX);
        stats.retransmit_at = now.after(RETRANSMIT_DELAY * backoff);
        true
    }

    /// The stake that has our block in `slot`, and the total stake, in lamports. Returns `None` if the block has
    /// propagated or is not tracked.
    pub(crate) fn pending_stake(&self, slot: Slot) -> Option<(u64, u64)> {
        let stats = self.blocks.get(&slot)?;
        if stats.is_propagated {
            return None;
        }
        Some((stats.stake, stats.total))
    }

    /// Stops tracking the blocks for which `keep` is false, because they were rooted, pruned or purged.
    pub(crate) fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        self.blocks.retain(|slot, _| keep(*slot));
    }

    /// How many blocks are tracked.
    pub(crate) fn len(&self) -> usize {
        self.blocks.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::stakes::VoteStake;

    const START: Now = Now { mono_us: 0, unix_ms: 0 };

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    fn stakes(stakes: &[u64]) -> EpochStakes {
        let voters = (1_u8..).zip(stakes).map(|(number, &stake)| {
            let vote_stake = VoteStake {
                node: key(number),
                authorized_voter: key(number),
                stake,
            };
            (key(number), vote_stake)
        });
        EpochStakes {
            by_vote_account: voters.collect(),
        }
    }

    #[test]
    fn more_than_a_third_of_the_stake_makes_a_block_propagated() {
        let stakes = stakes(&[20, 13, 1, 65]);
        let slot = Slot::new(9);
        let mut propagation = Propagation::default();
        propagation.track(START, slot, None);
        propagation.add_voter(slot, &key(1), &stakes);
        propagation.add_voter(slot, &key(1), &stakes);
        propagation.add_voter(slot, &key(2), &stakes);
        assert_eq!(
            propagation.pending_stake(slot),
            Some((33, 99)),
            "a third is not more than a third"
        );
        propagation.add_voter(slot, &key(9), &stakes);
        assert!(
            propagation.pending_stake(slot).is_some(),
            "an unstaked voter does not count"
        );
        propagation.add_voter(slot, &key(3), &stakes);
        assert!(propagation.pending_stake(slot).is_none());
    }

    #[test]
    fn a_voter_for_our_block_counts_for_our_earlier_blocks() {
        let stakes = stakes(&[10, 10, 10]);
        let slot = Slot::new;
        let mut propagation = Propagation::default();
        propagation.track(START, slot(3), None);
        propagation.track(START, slot(7), Some(slot(3)));
        propagation.add_voter(slot(3), &key(1), &stakes);
        propagation.add_voter(slot(7), &key(2), &stakes);
        assert!(propagation.pending_stake(slot(7)).is_some() && propagation.pending_stake(slot(3)).is_none());
        propagation.add_voter(slot(7), &key(1), &stakes);
        assert!(propagation.pending_stake(slot(7)).is_none());
    }

    #[test]
    fn an_unpropagated_block_is_retransmitted_with_exponential_backoff() {
        let mut propagation = Propagation::default();
        let slot = Slot::new(9);
        propagation.track(START, slot, None);
        let at = |seconds| START.after(Duration::from_secs(seconds));
        let sent: Vec<u64> = (0..1_000)
            .filter(|second| propagation.poll_retransmit(at(*second), slot))
            .collect();
        assert_eq!(sent, [5, 15, 35, 75, 155, 315, 635, 955]);
        propagation.add_voter(slot, &key(1), &stakes(&[1]));
        assert!(!propagation.poll_retransmit(at(9_999), slot), "it has propagated");
    }

    #[test]
    fn the_oldest_block_is_evicted_at_capacity() {
        let mut propagation = Propagation::default();
        for slot in 0..=MAX_OWN_BLOCKS as u64 {
            propagation.track(START, Slot::new(slot), slot.checked_sub(1).map(Slot::new));
        }
        assert_eq!(propagation.len(), MAX_OWN_BLOCKS);
        assert!(!propagation.blocks.contains_key(&Slot::ZERO));
        propagation.add_voter(Slot::new(9), &key(1), &stakes(&[1]));
        assert!(
            propagation.pending_stake(Slot::new(1)).is_none(),
            "the walk stops at the evicted block"
        );
        propagation.retain(|slot| slot > Slot::new(200));
        assert_eq!(propagation.len(), 56);
    }
}
