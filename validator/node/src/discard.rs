//! Removes a version of a block to make room for another, under any protocol.
//!
//! The ledger write is not made durable at once. A crash may bring all of a discarded block back, but never a part, since
//! writes keep their order. The node then finds out once more.

use super::{
    Effect, Event, Node,
    slots::{Block, Record},
};
use std::collections::BTreeSet;
use sundog_types::Slot;

impl Node {
    /// Puts off blocks that build on what is discarded, and that are dead or not executed yet: they may belong to the
    /// version that is to come. Their shreds are in the ledger, and are replayed once that version is here. Returns each
    /// block's slot, its parent's, and whether it was dead.
    pub(super) fn put_off_children(&mut self, slot: Slot, gone: &BTreeSet<Slot>) -> Vec<(Slot, Slot, bool)> {
        let parent_of = |(child, record): (Slot, &Record)| match &record.block {
            Block::Replaying(replaying) => Some((child, replaying.parent, false)),
            Block::Dead => Some((child, self.turbine.parent(child)?, true)),
            _ => None,
        };
        let on_lost = |(_, parent, _): &(Slot, Slot, bool)| *parent == slot || gone.contains(parent);
        let children: Vec<_> = self.slots.from(slot.next()).filter_map(parent_of).filter(on_lost).collect();
        for &(child, parent, _) in &children {
            self.slots.renew(child);
            self.slots.set(child, Block::PutOff(parent));
        }
        children
    }

    /// Forgets a block, in memory and in the ledger.
    pub(super) fn throw_away(&mut self, slot: Slot) {
        let shreds = self.turbine.length(slot).unwrap_or_default();
        self.slots.renew(slot);
        self.disk.shred_buffer.take_slot(slot);
        if let Some(frozen) = self.slots.remove(slot) {
            self.counters.lost += 1;
            self.slots.record_mut(slot).own_was_replaced = true;
            self.out.push(Effect::Event(Event::Lost { slot, hash: frozen.bank.hash() }));
        }
        match self.disk.ledger.forget(slot, shreds) {
            Ok(batch) => self.out.push(Effect::Write { batch, durable: None }),
            Err(error) => tracing::error!(%error, %slot, "cannot remove the losing duplicate block"),
        }
    }
}
