//! Whether the cluster has this node's own blocks.
//!
//! A leader whose blocks reach nobody must not go on alone: until nodes with more than a third of the stake have its
//! last block, it neither votes for blocks built on it nor begins another window (protocol/votes.md#propagation). A
//! voter has a block if it voted for it or for a descendant, or says so in gossip; a voter that has a block has all its
//! ancestors.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_types::{Now, Pubkey, Slot, stakes::EpochStakes};

/// The most own blocks watched. A node produces fewer between two roots, and the newest on a fork stands for those
/// below it. When full, the oldest is evicted, and so counts as propagated.
pub(crate) const MAX_OWN_BLOCKS: usize = 256;

/// An own block that too few nodes have is sent again after this time, then after twice as long, and so on.
const RESEND_AFTER: Duration = Duration::from_secs(5);
/// How often that time is doubled at most.
const RESEND_DOUBLINGS: u32 = 6;

/// Which voters have one own block.
#[derive(Clone, Debug, Default)]
pub(crate) struct Support {
    /// The newest own block below it, if that was watched.
    below: Option<Slot>,
    voters: BTreeSet<Pubkey>,
    /// Their stake, in lamports.
    pub(crate) stake: u64,
    /// All stake when it was last counted, in lamports.
    pub(crate) total: u64,
    pub(crate) enough: bool,
    /// When it is sent again, and how often it was.
    resend_at: Now,
    resent: u32,
}

/// Own blocks above the root, and who has them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Propagation {
    pub(crate) own: BTreeMap<Slot, Support>,
}

impl Propagation {
    /// Watches an own block from now on. `below` is the newest own block under it.
    pub(crate) fn watch(&mut self, now: Now, slot: Slot, below: Option<Slot>) {
        self.own.insert(
            slot,
            Support {
                below,
                resend_at: now.after(RESEND_AFTER),
                ..Support::default()
            },
        );
        if self.own.len() > MAX_OWN_BLOCKS {
            self.own.pop_first();
        }
    }

    /// Notes that a voter has the own block of `slot`, and so all own blocks below it.
    pub(crate) fn support(&mut self, slot: Slot, voter: &Pubkey, stakes: &EpochStakes) {
        let stake = stakes.of_vote_account(voter);
        let mut at = Some(slot).filter(|_| stake > 0);
        let mut enough = false;
        while let Some(own) = at.and_then(|slot| self.own.get_mut(&slot)).filter(|own| !own.enough) {
            if !enough {
                if !own.voters.insert(*voter) {
                    return;
                }
                own.stake = own.stake.saturating_add(stake);
                own.total = stakes.total();
                enough = u128::from(own.stake) * 3 > u128::from(own.total);
            }
            own.enough = enough;
            if enough {
                own.voters = BTreeSet::new();
            }
            at = own.below;
        }
    }

    /// Whether the own block of `slot` is to be sent again now, because too few nodes have it. If so, counts it as sent.
    pub(crate) fn resend(&mut self, now: Now, slot: Slot) -> bool {
        let waits = |own: &&mut Support| !own.enough && now.reached(own.resend_at);
        let Some(own) = self.own.get_mut(&slot).filter(waits) else {
            return false;
        };
        own.resent += 1;
        own.resend_at = now.after(RESEND_AFTER * (1 << own.resent.min(RESEND_DOUBLINGS)));
        true
    }

    /// How much stake has the own block of `slot`, and all stake, in lamports, while that is too little; `None` too if it
    /// is not watched: rooted, or not an own one.
    pub(crate) fn lacking(&self, slot: Slot) -> Option<(u64, u64)> {
        self.own
            .get(&slot)
            .filter(|own| !own.enough)
            .map(|own| (own.stake, own.total))
    }

    /// Removes own blocks for which `keep` is false: those at or below a root, or thrown away.
    pub(crate) fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        self.own.retain(|slot, _| keep(*slot));
    }

    /// How many own blocks are watched.
    pub(crate) fn len(&self) -> usize {
        self.own.len()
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
            (
                key(number),
                VoteStake {
                    node: key(number),
                    authorized_voter: key(number),
                    stake,
                },
            )
        });
        EpochStakes {
            by_vote_account: voters.collect(),
        }
    }

    #[test]
    fn more_than_a_third_of_the_stake_makes_a_block_propagated() {
        let (stakes, slot) = (stakes(&[20, 13, 1, 65]), Slot::new(9));
        let mut propagation = Propagation::default();
        propagation.watch(START, slot, None);
        propagation.support(slot, &key(1), &stakes);
        propagation.support(slot, &key(1), &stakes);
        propagation.support(slot, &key(2), &stakes);
        assert_eq!(
            propagation.lacking(slot),
            Some((33, 99)),
            "a third is not more than a third"
        );
        propagation.support(slot, &key(9), &stakes);
        assert!(propagation.lacking(slot).is_some(), "without stake nobody counts");
        propagation.support(slot, &key(3), &stakes);
        assert!(propagation.lacking(slot).is_none());
    }

    #[test]
    fn who_has_a_block_has_the_own_blocks_below_it() {
        let (stakes, slot) = (stakes(&[10, 10, 10]), Slot::new);
        let mut propagation = Propagation::default();
        propagation.watch(START, slot(3), None);
        propagation.watch(START, slot(7), Some(slot(3)));
        propagation.support(slot(3), &key(1), &stakes);
        propagation.support(slot(7), &key(2), &stakes);
        assert!(propagation.lacking(slot(7)).is_some() && propagation.lacking(slot(3)).is_none());
        propagation.support(slot(7), &key(1), &stakes);
        assert!(propagation.lacking(slot(7)).is_none());
    }

    #[test]
    fn a_block_that_nobody_has_is_sent_again_ever_more_seldom() {
        let (mut propagation, slot) = (Propagation::default(), Slot::new(9));
        propagation.watch(START, slot, None);
        let at = |seconds| START.after(Duration::from_secs(seconds));
        let sent: Vec<u64> = (0..1_000)
            .filter(|second| propagation.resend(at(*second), slot))
            .collect();
        assert_eq!(sent, [5, 15, 35, 75, 155, 315, 635, 955]);
        propagation.support(slot, &key(1), &stakes(&[1]));
        assert!(!propagation.resend(at(9_999), slot), "enough have it");
    }

    #[test]
    fn the_oldest_own_block_is_let_go_when_too_many_wait() {
        let mut propagation = Propagation::default();
        for slot in 0..=MAX_OWN_BLOCKS as u64 {
            propagation.watch(START, Slot::new(slot), slot.checked_sub(1).map(Slot::new));
        }
        assert_eq!(propagation.len(), MAX_OWN_BLOCKS);
        assert!(!propagation.own.contains_key(&Slot::ZERO));
        propagation.support(Slot::new(9), &key(1), &stakes(&[1]));
        assert!(
            propagation.lacking(Slot::new(1)).is_none(),
            "the way down ends where it is forgotten"
        );
        propagation.retain(|slot| slot > Slot::new(200));
        assert_eq!(propagation.len(), 56);
    }
}
