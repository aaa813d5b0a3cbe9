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
        if !self.hosts[byzantine].equivocated_slots.insert(slot) {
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

    fn lateness(&mut self, most_ms: u64) -> Duration {
        Duration::from_millis(if self.rng.gen_bool(0.3) {
            self.rng.gen_range(0..most_ms)
        } else {
            0
        })
    }
}
