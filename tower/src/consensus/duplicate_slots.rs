//! Slots in which our block may not be the cluster's: Agave's `DuplicateSlotsTracker`, in
//! `cluster_slot_state_verifier`.
//!
//! A duplicate proof, the result of replay and the cluster's votes can arrive in any order, so the tracker remembers
//! the first two until the slot is rooted. It also remembers our last vote's fork if we have to purge it.

use super::marked::mark;
use crate::{Effect, fork_choice::BlockKey, fork_tree::Forks};
use std::collections::BTreeSet;
use sundog_types::{Effects, Slot, compact::CompactCollect};

/// Dead and duplicate slots above the root.
#[derive(Default)]
pub(super) struct DuplicateSlotsTracker {
    dead: BTreeSet<Slot>,
    duplicates: BTreeSet<Slot>,
    /// Slots that we have asked the node to dump and repair: Agave's `DuplicateSlotsToRepair`.
    to_repair: BTreeSet<Slot>,
    purged_vote: Option<PurgedVote>,
}

/// Our last vote, after its block was purged. Its lockout stays in the tower, so we still need to know its fork.
pub(super) struct PurgedVote {
    pub(super) slot: Slot,
    /// The ancestors that survived the purge, down to the root at that time.
    pub(super) ancestors: BTreeSet<Slot>,
    /// The slot in which the cluster chose another version.
    pub(super) duplicate: Slot,
    /// Whether signed votes prove that choice. Otherwise we only have our repair peers' word for it.
    pub(super) is_proven: bool,
}

impl DuplicateSlotsTracker {
    /// Returns whether the slot is newly dead.
    pub(super) fn mark_dead(&mut self, slot: Slot) -> bool {
        mark(&mut self.dead, slot)
    }

    /// Returns whether this is the slot's first duplicate proof.
    pub(super) fn mark_duplicate(&mut self, slot: Slot) -> bool {
        mark(&mut self.duplicates, slot)
    }

    pub(super) fn is_dead(&self, slot: Slot) -> bool {
        self.dead.contains(&slot)
    }

    /// The slots that have a duplicate proof.
    pub(super) fn slots(&self) -> &BTreeSet<Slot> {
        &self.duplicates
    }

    pub(super) fn purged_vote(&self) -> Option<&PurgedVote> {
        self.purged_vote.as_ref()
    }

    /// Asks the node, once, to replace our version of a slot with the duplicate-confirmed one.
    pub(super) fn dump_then_repair(&mut self, (slot, hash): BlockKey, out: &mut Effects<Effect>) {
        if mark(&mut self.to_repair, slot) {
            out.push(Effect::DumpThenRepair { slot, hash });
        }
    }

    /// Records that the node dumped `slot`, which must not have been purged from `forks` yet. `last_vote` is our last
    /// vote, if its block is in the tree.
    pub(super) fn on_dumped<T>(&mut self, slot: Slot, is_proven: bool, last_vote: Option<Slot>, forks: &Forks<T>) {
        // The replacement starts over, because it may turn out to be dead or wrong as well.
        self.dead.remove(&slot);
        self.to_repair.remove(&slot);
        if !forks.contains(slot) {
            return;
        }

        if let Some(last_vote) = last_vote
            && forks.is_on_fork(slot, last_vote)
        {
            let ancestors = forks.ancestors(slot).collect_set();
            self.purged_vote = Some(PurgedVote {
                slot: last_vote,
                ancestors,
                duplicate: slot,
                is_proven,
            });
        } else if let Some(vote) = &mut self.purged_vote
            && vote.ancestors.contains(&slot)
        {
            // Our fork left the cluster's earlier than we thought.
            vote.ancestors.retain(|ancestor| *ancestor < slot);
            vote.duplicate = slot;
            vote.is_proven |= is_proven;
        }
    }

    /// A new vote replaces the purged one as our last.
    pub(super) fn on_voted(&mut self) {
        self.purged_vote = None;
    }

    pub(super) fn set_root(&mut self, root: Slot) {
        for slots in [&mut self.dead, &mut self.duplicates, &mut self.to_repair] {
            *slots = slots.split_off(&root.next());
        }
        self.purged_vote.take_if(|vote| vote.slot <= root);
    }

    pub(super) fn len(&self) -> usize {
        self.dead.len() + self.duplicates.len() + self.to_repair.len()
    }

    pub(super) fn check_invariants(&self, root: Slot) {
        for slots in [&self.dead, &self.duplicates, &self.to_repair] {
            assert!(
                slots.first().is_none_or(|slot| *slot > root),
                "tower: marked slots must be above the root"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::marked::MAX_MARKED_SLOTS;
    use crate::consensus::samples::{chain, key, slot};

    #[test]
    fn a_repair_is_requested_once_for_each_dump() {
        let mut tracker = DuplicateSlotsTracker::default();
        let mut out = Vec::new();
        tracker.dump_then_repair(key(1), &mut out);
        tracker.dump_then_repair(key(1), &mut out);
        assert_eq!(out.len(), 1);

        tracker.on_dumped(slot(1), true, None, chain(0).forks());
        tracker.dump_then_repair(key(1), &mut out);
        assert_eq!(out.len(), 2);
    }

    #[test]
    fn a_second_dump_shortens_the_purged_votes_fork_and_keeps_its_proof() {
        let mut tracker = DuplicateSlotsTracker::default();
        tracker.on_dumped(slot(3), true, Some(slot(4)), chain(4).forks());
        tracker.on_dumped(slot(2), false, None, chain(2).forks());

        let vote = tracker.purged_vote().unwrap();
        assert_eq!((vote.slot, vote.duplicate, vote.is_proven), (slot(4), slot(2), true));
        assert_eq!(vote.ancestors, [slot(0), slot(1)].into());

        tracker.set_root(slot(4));
        assert!(tracker.purged_vote().is_none());
    }

    #[test]
    fn a_full_tracker_evicts_the_oldest_slot() {
        let mut tracker = DuplicateSlotsTracker::default();
        assert!((1..=MAX_MARKED_SLOTS as u64 + 1).all(|dead| tracker.mark_dead(slot(dead))));
        assert_eq!((tracker.len(), tracker.is_dead(slot(1))), (MAX_MARKED_SLOTS, false));
    }
}
