//! What a Byzantine validator does: it tells each peer something else, and as a leader makes several blocks.

use super::world::{Event, SIGNATURE, World};
use rand::{Rng as _, seq::SliceRandom as _};
use std::time::Duration;
use sundog_types::{
    Slot,
    alpenglow::{BlockRef, Message, Vote},
};

impl World {
    /// Votes on a slot towards every node, itself included, so that it can assemble certificates from its conflicting
    /// votes.
    pub(super) fn cast_conflicting_votes(&mut self, byzantine: usize, slot: Slot) {
        // One more vote could break the tie that a fixed split stages.
        if self.is_split_fixed() || !self.hosts[byzantine].equivocated_slots.insert(slot) {
            return;
        }
        let from_slot = self
            .parents
            .range(
                BlockRef {
                    slot,
                    ..BlockRef::default()
                }..,
            )
            .map(|(block, _)| *block);
        let blocks: Vec<BlockRef> = from_slot.take_while(|block| block.slot == slot).collect();
        for to in 0..self.hosts.len() {
            let block = blocks.choose(&mut self.rng).copied();
            let votes = match (self.rng.gen_range(0..6), block) {
                (0 | 1, Some(block)) => vec![Vote::Notarize(block), Vote::Finalize(slot)],
                (2, Some(block)) => vec![Vote::Notarize(block), Vote::SkipFallback(slot)],
                (3, Some(block)) => vec![Vote::Skip(slot), Vote::NotarizeFallback(block)],
                (4, _) => Vec::new(),
                _ => vec![Vote::Skip(slot)],
            };
            let late = self.lateness(600);
            for vote in votes {
                self.run_check(|checker| checker.vote(byzantine, vote));
                self.send(
                    byzantine,
                    to,
                    late,
                    Event::Message(byzantine, Box::new(Message::Vote(vote, SIGNATURE))),
                );
            }
        }
    }

    /// Makes up to two blocks, perhaps on a wrong parent, and shows each to some nodes, some of them late. Returns the
    /// one to go on from.
    pub(super) fn equivocate(&mut self, byzantine: usize, slot: Slot, parent: BlockRef) -> BlockRef {
        if self.is_split_fixed() {
            return self.lead_with_fixed_split(byzantine, slot, parent);
        }

        let earlier = self
            .parents
            .range(
                ..BlockRef {
                    slot,
                    ..BlockRef::default()
                },
            )
            .map(|(block, _)| *block);
        let wrong: Vec<BlockRef> = earlier.rev().take(8).collect();
        let versions = [(); 2].map(|()| {
            let other = wrong.choose(&mut self.rng).copied().filter(|_| self.rng.gen_bool(0.25));
            self.make_block(slot, other.unwrap_or(parent))
        });
        let first_share = *[0.5, 0.7, 1.0].choose(&mut self.rng).expect("some");
        for to in 0..self.hosts.len() {
            let version = versions[usize::from(!self.rng.gen_bool(first_share))];
            let late = self.lateness(900);
            self.send(byzantine, to, late, Event::Block(version));
        }
        versions[usize::from(self.rng.gen_bool(0.2))]
    }

    const fn is_split_fixed(&self) -> bool {
        !self.plan.second_version_to.is_empty()
    }

    /// Makes two versions of a block, and sends the second to the nodes that the scenario lists. Returns the first.
    fn lead_with_fixed_split(&mut self, byzantine: usize, slot: Slot, parent: BlockRef) -> BlockRef {
        let first = self.make_block(slot, parent);
        let second = self.make_block(slot, parent);

        for to in 0..self.hosts.len() {
            let gets_second = self.plan.second_version_to.contains(&to);
            let block = if gets_second { second } else { first };
            self.send(byzantine, to, Duration::ZERO, Event::Block(block));
        }
        first
    }

    fn lateness(&mut self, most_ms: u64) -> Duration {
        Duration::from_millis(if self.rng.gen_bool(0.3) {
            self.rng.gen_range(0..most_ms)
        } else {
            0
        })
    }
}
