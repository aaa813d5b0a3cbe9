//! Which slots below the root have a block on its fork (protocol/tower.md#below-the-root).
//!
//! The fork tree ends at the root, but a tower that we restore or adopt may hold older votes. A vote on the root's fork
//! can be dropped. A vote on another fork keeps its lockout until it expires.

use crate::{fork_choice::BlockKey, lockouts::Lockout, threshold};
use std::collections::BTreeMap;
use sundog_types::Slot;

/// The most runs of skipped slots that are remembered. When full, the oldest is evicted, and nothing is known of the
/// slots up to its end.
pub(crate) const MAX_GAPS: usize = 4_096;

/// A root, and the slots of its ancestors as far back as they are known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RootFork {
    root: BlockKey,
    /// The oldest block that is known.
    oldest: Slot,
    /// Each run of skipped slots, from the block before it to the block after it.
    gaps: BTreeMap<Slot, Slot>,
}

/// A root whose ancestors are unknown.
impl From<BlockKey> for RootFork {
    fn from(root: BlockKey) -> Self {
        Self {
            root,
            oldest: root.0,
            gaps: BTreeMap::new(),
        }
    }
}

impl RootFork {
    /// `ancestors` go from the root's parent downwards, and may end anywhere. They may begin with the root itself.
    #[must_use]
    pub fn new(root: BlockKey, ancestors: impl IntoIterator<Item = Slot>) -> Self {
        let mut this = Self::from(root);
        for parent in ancestors.into_iter().filter(|slot| *slot < root.0) {
            if parent.next() < this.oldest {
                if this.gaps.len() == MAX_GAPS {
                    break;
                }
                this.gaps.insert(parent, this.oldest);
            }
            this.oldest = parent;
        }
        this
    }

    /// The newest block on the fork.
    pub(crate) fn root(&self) -> BlockKey {
        self.root
    }

    /// Moves the root to a descendant. `ancestors` go from that block's parent down to the old root.
    pub(crate) fn advance(&mut self, root: BlockKey, ancestors: impl Iterator<Item = Slot>) {
        let mut child = root.0;
        for parent in ancestors {
            if parent.next() < child {
                self.gaps.insert(parent, child);
            }
            child = parent;
        }
        self.root = root;

        while self.gaps.len() > MAX_GAPS
            && let Some((_, after_gap)) = self.gaps.pop_first()
        {
            self.oldest = after_gap;
        }
    }

    /// Whether a vote is on this fork.
    pub(crate) fn has(&self, vote: &Lockout) -> bool {
        // Outside the known range we go by depth. A deep vote passed the vote threshold, so more than two thirds of the
        // stake were on its fork. A shallow one may be on another fork, but soon expires.
        if !(self.oldest..=self.root.0).contains(&vote.slot) {
            return vote.confirmations as usize > threshold::DEPTH;
        }

        // Only the last gap that begins before the vote can contain it.
        let last_gap = self.gaps.range(..vote.slot).next_back();
        last_gap.is_none_or(|(_, after_gap)| *after_gap <= vote.slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Hash;

    fn key(slot: u64) -> BlockKey {
        (Slot::new(slot), Hash::default())
    }

    fn has(fork: &RootFork, slot: u64, confirmations: u32) -> bool {
        fork.has(&Lockout {
            slot: Slot::new(slot),
            confirmations,
        })
    }

    #[test]
    fn a_vote_in_the_known_range_is_on_the_fork_only_if_its_slot_is() {
        let mut fork = RootFork::new(key(9), [9, 8, 4, 3].map(Slot::new));
        fork.advance(key(14), [11, 10, 9].map(Slot::new).into_iter());
        for confirmations in [1, 31] {
            let on_it: Vec<u64> = (3..=14).filter(|slot| has(&fork, *slot, confirmations)).collect();
            assert_eq!(on_it, [3, 4, 8, 9, 10, 11, 14]);
        }
    }

    #[test]
    fn a_vote_outside_the_known_range_is_on_the_fork_only_if_it_is_deep() {
        let fork = RootFork::new(key(9), [8].map(Slot::new));
        for slot in [7, 10] {
            assert_eq!((has(&fork, slot, 8), has(&fork, slot, 9)), (false, true));
        }
    }

    #[test]
    fn the_oldest_gaps_are_forgotten() {
        let top = 2 * MAX_GAPS as u64 + 20;
        let even = || (0..top / 2).rev().map(|half| Slot::new(2 * half));
        let mut grown = RootFork::from(key(0));
        grown.advance(key(top), even());
        assert_eq!(grown, RootFork::new(key(top), even()));
        assert_eq!((grown.gaps.len(), grown.oldest), (MAX_GAPS, Slot::new(20)));
        assert_eq!((has(&grown, 19, 9), has(&grown, 21, 9)), (true, false));
    }
}
