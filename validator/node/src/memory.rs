//! What the node writes into the ledger, and what waits until it is there.

use super::{Effect, Node, retention::Kept, shred_buffer::ShredBuffer};
use std::{collections::BTreeMap, sync::Arc};
use sundog_ledger::{FrozenBlock, Ledger, SlotMeta};
use sundog_types::{
    Slot,
    executed::ExecutedTransaction,
    shred::{Shred, Signed},
    store::Batch,
};

/// What a durable write was for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Awaited {
    /// The saved votes, with the protocol's own id.
    Votes(u64),
    /// The blocks that the tower votes for; nothing waits for these alone.
    Blocks,
    /// Own slots up to here are marked as led.
    Led(Slot),
    /// The bank of this slot is the root on disk.
    Root(Slot),
}

/// The ledger, and what is on its way there.
pub(super) struct Disk {
    pub(super) ledger: Ledger,
    pub(super) kept: Kept,
    pub(super) shred_buffer: ShredBuffer,
    /// The durable writes under way: the tower's, one root's, and those of a few own slots.
    awaited: BTreeMap<u64, Awaited>,
    /// A tower that is saved once the last sets of this node's block are sent. The tower makes no other until this one
    /// is saved.
    pub(super) unsaved: Option<(u64, Vec<u8>)>,
    /// The blocks that the present input completed.
    pub(super) frozen: Vec<Arc<FrozenBlock>>,
    last_id: u64,
}

impl Disk {
    pub(super) fn new(kept: Kept, ledger: Ledger) -> Self {
        let (shred_buffer, awaited, frozen) = Default::default();
        Self { ledger, kept, shred_buffer, awaited, unsaved: None, frozen, last_id: 0 }
    }

    /// A number that was not given out before.
    pub(super) const fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// An id for a durable write. [`Self::done`] tells what it was for.
    pub(super) fn expect(&mut self, what: Awaited) -> u64 {
        let id = self.next_id();
        self.awaited.insert(id, what);
        id
    }

    /// What the write with this id was for.
    pub(super) fn done(&mut self, id: u64) -> Option<Awaited> {
        self.awaited.remove(&id)
    }
}

impl Node {
    /// Changes the ledger.
    pub(super) fn write(&mut self, fill: impl FnOnce(&mut Batch)) {
        let mut batch = Batch::default();
        fill(&mut batch);
        if !batch.is_empty() {
            self.out.push(Effect::Write { batch, durable: None });
        }
    }

    /// Keeps shreds, so that this node can serve repair and replay its blocks after a restart.
    pub(super) fn keep_shreds(&mut self, shreds: &[Shred<Signed>]) {
        self.write(|batch| sundog_ledger::put_shreds(batch, shreds));
    }

    /// Keeps executed transactions until their block is frozen. They have landed for good only once it is confirmed:
    /// until then they are sent again, because the fork may be abandoned.
    pub(super) fn keep_transactions(&mut self, slot: Slot, executed: Vec<ExecutedTransaction>) {
        let record = self.slots.record_mut(slot);
        record.unsettled.extend(executed.iter().map(ExecutedTransaction::signature));
        record.executed.extend(executed);
    }

    /// Writes the transactions of new blocks, unless another version has won already. This comes after the tower, so
    /// that no vote waits for it: a restarted node executes these blocks again.
    pub(super) fn write_transactions(&mut self) {
        let stays = |block: &Arc<FrozenBlock>| self.slots.get(block.slot).is_some();
        self.out.extend(self.disk.frozen.drain(..).filter(stays).map(Effect::WriteTransactions));
    }

    /// Keeps that a slot is dead.
    pub(super) fn keep_dead(&mut self, slot: Slot) {
        let meta = self.disk.ledger.slot_meta(slot).ok().flatten().unwrap_or_default();
        self.write(|batch| sundog_ledger::put_meta(batch, slot, &SlotMeta { dead: true, ..meta }));
    }
}
