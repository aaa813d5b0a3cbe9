//! A voter's stack of lockouts.

use sundog_types::Slot;

/// The most votes on the stack; one more makes the oldest the root (protocol/tower.md#lockouts).
pub(crate) const MAX_LOCKOUTS: usize = 31;

/// A vote and how often it has been confirmed by votes on top of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lockout {
    /// The slot voted for.
    pub slot: Slot,
    /// It starts at 1, and grows as votes are cast on top of this one.
    pub confirmations: u32,
}

impl Lockout {
    /// The length of the lockout in slots: two to the power of its confirmations.
    #[must_use]
    pub fn slots(&self) -> u64 {
        1 << self.confirmations.min(MAX_LOCKOUTS as u32)
    }

    /// The last slot that the lockout covers.
    #[must_use]
    pub fn last_locked_out(&self) -> Slot {
        self.slot.saturating_add(self.slots())
    }

    /// Whether the lockout is still in force at `slot`.
    #[must_use]
    pub fn is_locked_out_at(&self, slot: Slot) -> bool {
        self.last_locked_out() >= slot
    }
}

/// A voter's stack of votes, oldest first, and the root below it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lockouts {
    votes: Vec<Lockout>,
    root: Option<Slot>,
}

impl Lockouts {
    /// An empty stack above `root`.
    #[must_use]
    pub fn new(root: Option<Slot>) -> Self {
        Self {
            votes: Vec::new(),
            root,
        }
    }

    /// A stack read from an account or a file. An entry is left out if its slot does not ascend or is at or below the
    /// root, if it has no confirmations, or if it comes after the first `MAX_LOCKOUTS`.
    #[must_use]
    pub fn from_parts(votes: &[(u64, u32)], root: Option<u64>) -> Self {
        // Most callers simulate one more vote right away, so leave room for it.
        let mut this = Self {
            votes: Vec::with_capacity(votes.len().min(MAX_LOCKOUTS) + 1),
            root: root.map(Slot::new),
        };
        for &(slot, confirmations) in votes.iter().take(MAX_LOCKOUTS) {
            let slot = Slot::new(slot);
            let is_ascending = this.last_voted().is_none_or(|last| slot > last);
            // A root of 0 is what a fresh cluster starts from, and slot 0 itself is never voted for again.
            let is_above_root = root.is_none_or(|root| slot.get() > root);
            if is_ascending && is_above_root && confirmations > 0 {
                this.votes.push(Lockout { slot, confirmations });
            }
        }
        this
    }

    /// Votes for `slot`, unless it is not newer than the last vote. Returns the new root if the oldest vote became one.
    pub fn vote(&mut self, slot: Slot) -> Option<Slot> {
        if self.last_voted().is_some_and(|last| slot <= last) {
            return None;
        }

        // Expired votes are popped from the top only, so one stays for as long as a vote above it is in force.
        while self.votes.last().is_some_and(|vote| !vote.is_locked_out_at(slot)) {
            self.votes.pop();
        }

        let mut new_root = None;
        if self.votes.len() == MAX_LOCKOUTS {
            new_root = Some(self.votes.remove(0).slot);
            self.root = new_root;
        }
        self.votes.push(Lockout { slot, confirmations: 1 });

        // A lockout doubles only once it has as many votes above it as confirmations.
        let depth = self.votes.len();
        for (index, vote) in self.votes.iter_mut().enumerate() {
            if depth > index + vote.confirmations as usize {
                vote.confirmations += 1;
            }
        }

        assert!(self.votes.is_sorted_by(|a, b| a.slot < b.slot), "votes ascend");
        new_root
    }

    /// Raises the root to `root`, and removes the votes at or below it that `is_settled` finds on the root's fork. A
    /// vote on another fork keeps its lockout until it expires, whatever the cluster has rooted.
    pub fn raise_root(&mut self, root: Slot, is_settled: impl Fn(&Lockout) -> bool) {
        if self.root.is_none_or(|old| root > old) {
            self.root = Some(root);
            self.votes.retain(|vote| vote.slot > root || !is_settled(vote));
        }
    }

    pub(crate) fn check_invariants(&self) {
        assert!(
            self.votes.len() <= MAX_LOCKOUTS,
            "tower: a tower has at most {MAX_LOCKOUTS} lockouts"
        );
        assert!(
            self.votes.is_sorted_by(|a, b| a.slot < b.slot),
            "tower: lockouts must ascend by slot"
        );
    }

    /// Removes all votes at or below the root.
    pub(crate) fn drop_rooted(&mut self) {
        self.votes.retain(|vote| Some(vote.slot) > self.root);
    }

    /// The newest vote's slot.
    #[must_use]
    pub fn last_voted(&self) -> Option<Slot> {
        self.votes.last().map(|vote| vote.slot)
    }

    /// The vote at `depth` in the stack. The newest is at depth 0.
    #[must_use]
    pub(crate) fn nth_recent(&self, depth: usize) -> Option<Lockout> {
        self.votes.iter().rev().nth(depth).copied()
    }

    /// Whether `slot` is newer than every vote, or than the root if there is none.
    #[must_use]
    pub fn is_recent(&self, slot: Slot) -> bool {
        self.last_voted().or(self.root).is_none_or(|last| slot > last)
    }

    /// The oldest vote that forbids a vote for `slot`: it would stay in the stack, and is not for an ancestor of
    /// `slot`.
    #[must_use]
    pub fn conflicting_lockout(&self, slot: Slot, is_ancestor: impl Fn(Slot) -> bool) -> Option<Lockout> {
        let mut after = self.clone();
        after.vote(slot);
        let forbidding = after
            .votes
            .into_iter()
            .find(|vote| vote.slot != slot && !is_ancestor(vote.slot))?;

        // Return the vote as it is now, because the simulated vote may have doubled its lockout.
        self.votes.iter().copied().find(|vote| vote.slot == forbidding.slot)
    }

    /// Whether `other` holds every lockout of this stack, at least as deep. Votes at or below the root of `other` are
    /// rooted and do not matter.
    pub(crate) fn is_covered_by(&self, other: &Self) -> bool {
        let is_covered = |vote: &Lockout| {
            other
                .votes
                .binary_search_by_key(&vote.slot, |theirs| theirs.slot)
                .is_ok_and(|index| other.votes[index].confirmations >= vote.confirmations)
        };
        self.votes
            .iter()
            .filter(|vote| Some(vote.slot) > other.root)
            .all(is_covered)
    }

    /// The votes, oldest first.
    #[must_use]
    pub fn votes(&self) -> &[Lockout] {
        &self.votes
    }

    /// The newest slot that can never be reverted.
    #[must_use]
    pub fn root(&self) -> Option<Slot> {
        self.root
    }

    /// Slots and confirmation counts, oldest first, as votes carry them.
    #[must_use]
    pub fn to_parts(&self) -> Vec<(u64, u32)> {
        self.votes
            .iter()
            .map(|vote| (vote.slot.get(), vote.confirmations))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(votes: &[u64], expect: &str) {
        let mut stack = Lockouts::default();
        for &slot in votes {
            stack.vote(Slot::new(slot));
        }
        let text: Vec<String> = stack
            .votes()
            .iter()
            .map(|v| format!("{}:{}", v.slot, v.confirmations))
            .collect();
        assert_eq!(text.join(" "), expect);
    }

    #[test]
    fn consecutive_votes_deepen() {
        check(&[1, 2, 3], "1:3 2:2 3:1");
    }

    #[test]
    fn a_gap_pops_expired_votes() {
        check(&[1, 2, 9], "9:1");
    }

    #[test]
    fn a_short_gap_keeps_the_deep_votes() {
        check(&[1, 2, 3, 7], "1:3 7:1");
    }

    #[test]
    fn an_older_slot_changes_nothing() {
        check(&[5, 3, 5], "5:1");
    }

    #[test]
    fn the_32nd_vote_in_a_row_makes_the_first_the_root() {
        let mut stack = Lockouts::default();
        for slot in 1..=31 {
            assert_eq!(stack.vote(Slot::new(slot)), None);
        }
        assert_eq!(stack.vote(Slot::new(32)), Some(Slot::new(1)));
        assert_eq!((stack.votes().len(), stack.root()), (MAX_LOCKOUTS, Some(Slot::new(1))));
    }

    #[test]
    fn from_parts_leaves_out_invalid_entries() {
        let stack = Lockouts::from_parts(&[(3, 4), (2, 3), (5, 0), (9, 1), (1, 1)], Some(2));
        assert_eq!(stack.to_parts(), [(3, 4), (9, 1)]);
        let long: Vec<(u64, u32)> = (1..100).map(|slot| (slot, 1)).collect();
        assert_eq!(Lockouts::from_parts(&long, None).votes().len(), MAX_LOCKOUTS);
    }

    #[test]
    fn a_forbidding_vote_reports_its_current_lockout() {
        let lockouts = Lockouts::from_parts(&[(64, 4), (65, 3), (66, 2), (67, 1)], None);
        let until = |slot| {
            lockouts
                .conflicting_lockout(Slot::new(slot), |_| false)
                .map(|vote| vote.last_locked_out().get())
        };
        assert_eq!([68, 80, 81].map(until), [Some(80), Some(80), None]);
    }
}
