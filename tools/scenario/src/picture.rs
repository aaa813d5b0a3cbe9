//! The cluster as its notes show it. Roots and lockouts are checked here, so that a localnet has a judge too.

use crate::{Broken, Level, NO_BROKEN_LOCKOUT, NO_TWO_ROOTS};
use std::collections::BTreeMap;
use sundog_reports::{
    queries::NodeId,
    telemetry::{Batch, BlockKey, NoteKind, State, Vote, event::Event},
};
use sundog_types::bounded::{BoundedMap, Evict};

/// The most blocks, leaders and events that are kept. The oldest go, and nothing is concluded from them any more.
const KEPT_MAX: usize = 16_384;

/// What is known of a node.
#[derive(Clone, Default)]
pub(crate) struct Seen {
    pub state: State,
    pub vote: Vote,
    /// The slot of its newest block.
    pub made: u64,
    /// In any unit.
    pub stake: u64,
}

impl Seen {
    /// The slot that it has at a level.
    pub(crate) const fn at(&self, level: Level) -> u64 {
        match level {
            Level::Processed => self.state.tip,
            Level::Confirmed => self.state.confirmed,
            Level::Finalized => self.state.finalized,
        }
    }
}

/// The cluster as its notes show it.
pub(crate) struct Picture {
    pub nodes: Vec<Seen>,
    pub leaders: BoundedMap<u64, usize>,
    /// Each event with its node, by the number of the event.
    pub words: BoundedMap<u64, (usize, Event)>,
    pub events: u64,
    parents: BoundedMap<BlockKey, BlockKey>,
    /// The newest root, and whose it is.
    root: Option<(BlockKey, usize)>,
}

impl Picture {
    /// Of so many nodes that have said nothing.
    pub(crate) fn new(nodes: usize) -> Self {
        Self {
            nodes: vec![Seen::default(); nodes],
            leaders: BoundedMap::new(KEPT_MAX, Evict::Lowest),
            words: BoundedMap::new(KEPT_MAX, Evict::Lowest),
            events: 0,
            parents: BoundedMap::new(KEPT_MAX, Evict::Lowest),
            root: None,
        }
    }

    /// Takes new notes, and judges the votes among them.
    pub(crate) fn take(&mut self, batch: Batch) -> Result<(), Broken> {
        let places: BTreeMap<NodeId, usize> = batch
            .about
            .members
            .iter()
            .map(|member| member.id)
            .zip(0..self.nodes.len())
            .collect();
        for (seen, member) in self.nodes.iter_mut().zip(&batch.about.members) {
            seen.stake = member.stake;
        }

        for note in batch.notes {
            let Some(&node) = places.get(&note.node) else { continue };
            match note.what {
                NoteKind::Leaders { from, leaders } => {
                    for (slot, leader) in (from..)
                        .zip(leaders)
                        .filter_map(|(slot, who)| Some((slot, *places.get(&who)?)))
                    {
                        self.leaders.insert(slot, leader);
                    }
                }
                NoteKind::Block { key, parent, .. } => {
                    // A node that has just started does not know the hash of its root.
                    if parent.1 != 0 || !self.parents.contains_key(&key) {
                        self.parents.insert(key, parent);
                    }
                    if let Some(leader) = self.leaders.get(&key.0).map(|leader| &mut self.nodes[*leader]) {
                        leader.made = leader.made.max(key.0);
                    }
                }
                NoteKind::Vote(vote) if vote.voter == note.node => self.vote(node, vote)?,
                NoteKind::State(state) => self.nodes[node].state = state,
                NoteKind::Event(event) => self.hear(node, event),
                _ => {}
            }
        }
        Ok(())
    }

    /// Forgets all votes and roots.
    pub(crate) fn restart(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.vote = Vote::default());
        self.root = None;
    }

    /// Forgets the whole chain, because its slots are about to get other blocks. What the nodes have said stays.
    pub(crate) fn roll_back(&mut self) {
        let mut empty = Self::new(self.nodes.len());
        std::mem::swap(&mut empty.words, &mut self.words);
        empty.events = self.events;
        *self = empty;
    }

    /// Notes what a node has said.
    pub(crate) fn hear(&mut self, node: usize, event: Event) {
        self.words.insert(self.events, (node, event));
        self.events += 1;
    }

    /// The newest block up to a slot among a block and its ancestors, as far as they are known.
    fn below(&self, block: BlockKey, slot: u64) -> Option<BlockKey> {
        self.ancestry(block).find(|block| block.0 <= slot)
    }

    /// A block and its known ancestors, newest first.
    pub(crate) fn ancestry(&self, block: BlockKey) -> impl Iterator<Item = BlockKey> {
        let parent = |block: &BlockKey| self.parents.get(block).copied().filter(|parent| parent.0 < block.0);
        std::iter::successors(Some(block), parent)
    }

    /// The blocks that nodes have replayed in a slot.
    pub(crate) fn versions(&self, slot: u64) -> impl Iterator<Item = BlockKey> {
        self.parents
            .range(BlockKey(slot, 0)..=BlockKey(slot, u32::MAX))
            .map(|(block, _)| *block)
    }

    /// Whether `new` is known not to descend from `old`.
    pub(crate) fn conflicts(&self, old: BlockKey, new: BlockKey) -> bool {
        self.below(new, old.0)
            .is_some_and(|block| block != old && block != BlockKey(old.0, 0))
    }

    fn vote(&mut self, node: usize, vote: Vote) -> Result<(), Broken> {
        let (before, slot) = (&self.nodes[node].vote, vote.block.0);
        let votes = before
            .tower
            .iter()
            .flat_map(|&[first, count, length]| (0..length).map(move |at| (first + at, count.saturating_sub(at))));
        // The votes of a tower are on one chain, so the newest that still binds speaks for all.
        let binding = votes
            .map(|(old, count)| (old, old + (1 << count.min(32))))
            .rfind(|(_, until)| *until >= slot);
        if let Some((old, until)) =
            binding.filter(|(old, _)| self.below(vote.block, *old).is_some_and(|block| block.0 != *old))
        {
            let why = format!(
                "node-{node} voted for slot {slot} while its vote for {old} on another fork locked it out until \
                 {until}"
            );
            return Err(Broken::new(NO_BROKEN_LOCKOUT, why));
        }
        if let Some(root) = self
            .below(vote.block, vote.root)
            .filter(|root| root.1 != 0)
            .map(|root| (root, node))
        {
            let other = self.root.unwrap_or(root);
            let ((old, first), (new, second)) = (root.min(other), root.max(other));
            if self.conflicts(old, new) {
                let why = format!(
                    "node-{first} rooted slot {} and node-{second} slot {}, which is on another fork",
                    old.0, new.0
                );
                return Err(Broken::new(NO_TWO_ROOTS, why));
            }
            self.root = Some((new, second));
        }
        self.nodes[node].vote = vote;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two forks on slot 1: 2 and 4 on one, and 3, 5, 6 and 7 on the other.
    fn judged(votes: &[(usize, u64, u64)]) -> Option<String> {
        let mut picture = Picture::new(2);
        for (slot, parent) in [(2, 1), (4, 2), (3, 1), (5, 3), (6, 5), (7, 6)] {
            picture.parents.insert(BlockKey(slot, 9), BlockKey(parent, 9));
        }
        let vote = |slot, root| Vote {
            voter: NodeId(1),
            block: BlockKey(slot, 9),
            root,
            tower: vec![[slot, 1, 1]],
        };
        votes
            .iter()
            .try_for_each(|&(node, slot, root)| picture.vote(node, vote(slot, root)))
            .err()
            .map(|broken| broken.rule)
    }

    #[test]
    fn a_vote_on_another_fork_is_refused_through_the_last_slot_of_a_lockout() {
        assert_eq!(judged(&[(0, 4, 1), (0, 6, 1)]).as_deref(), Some(NO_BROKEN_LOCKOUT));
        assert_eq!(judged(&[(0, 4, 1), (0, 7, 1)]), None);
    }

    #[test]
    fn roots_on_two_forks_are_refused_in_either_order() {
        assert_eq!(judged(&[(0, 4, 2), (1, 7, 5)]).as_deref(), Some(NO_TWO_ROOTS));
        assert_eq!(judged(&[(1, 7, 5), (0, 4, 2)]).as_deref(), Some(NO_TWO_ROOTS));
        assert_eq!(judged(&[(1, 7, 5), (0, 4, 1)]), None);
    }

    #[test]
    fn when_it_is_full_the_oldest_words_go() {
        let mut picture = Picture::new(1);
        (0..KEPT_MAX + 2).for_each(|_| picture.hear(0, Event::plain("")));
        assert_eq!((picture.words.len(), picture.words.keys().next()), (KEPT_MAX, Some(&2)));
    }
}
