//! Executing the blocks of other leaders: entry batches in, frozen banks out, one job at a time per slot.

use super::{
    Effect, Event, Job, Node,
    replay::{ChainSoFar, Replay, Replayed, Start, Tally},
    slots::{Block, Frozen, Record, Slots},
};
use bytes::Bytes;
use std::{collections::VecDeque, sync::Arc};
use sundog_runtime::Bank;
use sundog_types::{Hash, Now, Slot};

#[derive(Default)]
enum Stage {
    /// Its parent is not frozen yet.
    #[default]
    Waiting,
    /// A job has its bank.
    Running,
    /// Executed so far; waits for more batches.
    Idle(Box<Bank>, ChainSoFar),
    /// Executed to its end, but how the block arrived is not known yet.
    Done(Box<Bank>),
}

/// A block that is being executed.
#[derive(Default)]
pub(super) struct Replaying {
    /// The number of the attempt: results of an earlier one are ignored.
    attempt: u64,
    pub(super) parent: Slot,
    batches: VecDeque<Bytes>,
    /// Whether the last batch is here.
    ends: bool,
    stage: Stage,
    first_seen: Now,
    /// How it arrived, and its block id, once every shred is here. No id: its last shreds are not one FEC set.
    arrived: Option<(Tally, Option<Hash>)>,
    transactions: u64,
}

/// A batch of entries, as Turbine hands it out.
pub(super) struct EntryBatch {
    pub(super) bytes: Bytes,
    /// Whether the block begins with it.
    pub(super) begins: bool,
    /// Whether the block ends with it.
    pub(super) ends: bool,
}

impl Replaying {
    /// Whether it waits for its parent.
    pub(super) const fn waits(&self) -> bool {
        matches!(self.stage, Stage::Waiting)
    }

    /// Bytes of the batches that wait.
    pub(super) fn waiting_bytes(&self) -> usize {
        self.batches.iter().map(Bytes::len).sum()
    }
}

impl Slots {
    fn add_batch(&mut self, slot: Slot, batch: EntryBatch) {
        let bytes = batch.bytes.len();
        if let Some(replaying) = self.replaying(slot) {
            replaying.batches.push_back(batch.bytes);
            replaying.ends |= batch.ends;
            self.waiting_bytes += bytes;
        }
    }

    /// The next stretch of a block, unless a job has its bank or nothing has come. `child`: how its first one starts, if
    /// its parent is frozen.
    fn next_stretch(&mut self, slot: Slot, child: Option<Start>) -> Option<Replay> {
        let replaying = self.replaying(slot).filter(|replaying| !replaying.batches.is_empty())?;
        let start = match (std::mem::replace(&mut replaying.stage, Stage::Running), child) {
            (Stage::Waiting, Some(child)) => child,
            (Stage::Idle(bank, chain), _) => Start::Bank { bank, chain },
            (other, _) => {
                replaying.stage = other;
                return None;
            }
        };
        let (attempt, last) = (replaying.attempt, replaying.ends);
        let batches: Vec<Bytes> = replaying.batches.drain(..).collect();
        self.waiting_bytes -= batches.iter().map(Bytes::len).sum::<usize>();
        Some(Replay { slot, attempt, start, batches, last })
    }
}

impl Node {
    /// Takes the next entry batch of a block. The first one begins the block afresh, even if some of it was here: it was
    /// gathered again, and may be another version.
    pub(super) fn replay_data(&mut self, slot: Slot, parent: Slot, batch: EntryBatch) {
        if slot <= self.slots.root() || self.is_own(slot) {
            return;
        }
        match self.slots.record(slot).map(|record| &record.block) {
            Some(Block::Frozen(_) | Block::PutOff(_) | Block::Dead) => return,
            Some(Block::Replaying(_)) if !batch.begins => {}
            _ => {
                self.slots.renew(slot);
                let (attempt, first_seen) = (self.disk.next_id(), self.now);
                let replaying = Replaying { attempt, parent, first_seen, ..Replaying::default() };
                self.slots.set(slot, Block::Replaying(Box::new(replaying)));
            }
        }
        self.slots.add_batch(slot, batch);
        self.replay_advance(slot);
        self.slots.make_room();
    }

    /// Notes that every shred of a block is here, and how it arrived.
    pub(super) fn replay_arrived(&mut self, slot: Slot, tally: Tally, block_id: Option<Hash>) {
        if let Some(replaying) = self.slots.replaying(slot) {
            replaying.arrived = Some((tally, block_id));
            self.slots.record_mut(slot).ended = Some(self.now);
            self.replay_finish(slot);
        }
    }

    /// Hands out the next stretch of a block, if its parent is frozen and no job has its bank.
    fn replay_advance(&mut self, slot: Slot) {
        let Some(Record { block: Block::Replaying(replaying), .. }) = self.slots.record(slot) else { return };
        let parent = self.slots.get(replaying.parent).map(|parent| Arc::clone(&parent.bank));
        let child =
            parent.zip(self.cluster.leaders.leader(slot)).map(|(parent, leader)| Start::Child { parent, leader });
        if let Some(replay) = self.slots.next_stretch(slot, child) {
            if let Start::Child { parent, .. } = &replay.start {
                let (parent, root) = (parent.slot(), self.roots.tower);
                self.out.push(Effect::Event(Event::BankCreated { slot, parent, root }));
            }
            self.out.push(Effect::Run(Job::Replay(Box::new(replay))));
        }
    }

    /// Takes an executed stretch.
    pub(super) fn replay_done(&mut self, replayed: Replayed) {
        let slot = replayed.slot;
        let attempt = |replaying: &&mut Replaying| replaying.attempt == replayed.attempt;
        let Some(replaying) = self.slots.replaying(slot).filter(attempt) else { return };
        match replayed.outcome {
            Err(why) => self.mark_dead(slot, why),
            Ok((bank, chain)) => {
                replaying.transactions += replayed.committed.len() as u64;
                replaying.stage = if replayed.frozen { Stage::Done(bank) } else { Stage::Idle(bank, chain) };
                self.keep_transactions(slot, replayed.committed);
                self.slots.record_mut(slot).entries.extend(replayed.entries);
                if replayed.frozen {
                    self.replay_finish(slot);
                } else {
                    self.replay_advance(slot);
                }
            }
        }
    }

    /// Hands a block on once it is executed and how it arrived is known.
    fn replay_finish(&mut self, slot: Slot) {
        let Some(replaying) = self.slots.replaying(slot) else { return };
        let Some((tally, block_id)) = replaying.arrived else { return };
        let (first_seen, transactions) = (replaying.first_seen, replaying.transactions);
        let bank = match std::mem::replace(&mut replaying.stage, Stage::Running) {
            Stage::Done(bank) => bank,
            other => {
                replaying.stage = other;
                return;
            }
        };
        if block_id.is_none() {
            // The last 32 data shreds must be one set (protocol/shreds.md#last-set).
            return self.mark_dead(slot, "the last FEC set is incomplete".to_owned());
        }
        if let Err(why) = self.check_chaining(&bank).and_then(|()| self.protocol.check(self, &bank)) {
            return self.mark_dead(slot, why);
        }
        let ms = u64::try_from(self.now.since(first_seen).as_millis()).unwrap_or(u64::MAX);
        let frozen = Frozen { bank: (*bank).into(), mine: false, block_id, transactions };
        self.on_frozen(frozen, Tally { ms, ..tally });
    }

    /// A block's first FEC set must name the parent that was replayed (protocol/shreds.md#chaining). A parent that came
    /// without shreds passes, as in Agave.
    fn check_chaining(&self, bank: &Bank) -> Result<(), String> {
        let replayed = self.slots.get(bank.parent_slot()).and_then(|frozen| frozen.block_id);
        let differs = replayed.zip(self.turbine.parent_id(bank.slot())).is_some_and(|(ours, named)| ours != named);
        if differs && bank.validates_chained_block_id() {
            return Err("it does not chain to its parent's block id".to_owned());
        }
        Ok(())
    }

    /// Goes on with the blocks that waited for `parent`.
    pub(super) fn replay_children(&mut self, parent: Slot) {
        let on_parent = |(slot, record): (Slot, &Record)| match &record.block {
            Block::Replaying(replaying) if replaying.parent == parent => Some(slot),
            _ => None,
        };
        let children: Vec<Slot> = self.slots.from(parent.next()).filter_map(on_parent).collect();
        children.into_iter().for_each(|child| self.replay_advance(child));
        self.replay_put_off();
    }

    /// Resumes blocks that were put off and can be executed now: Turbine gathers them from the ledger's shreds.
    pub(super) fn replay_put_off(&mut self) {
        for slot in self.slots.put_off_ready() {
            self.slots.set(slot, Block::Unknown);
            let shreds =
                self.disk.ledger.data_shreds(slot).inspect_err(|error| tracing::error!(%error, "a block is lost"));
            self.turbine(sundog_turbine::Input::Forget(slot));
            self.turbine(sundog_turbine::Input::Stored { shreds: shreds.unwrap_or_default() });
        }
    }

    /// Notes that a slot is dead, in memory and in the ledger, and tells consensus.
    pub(super) fn mark_dead(&mut self, slot: Slot, why: String) {
        if self.slots.get(slot).is_some() {
            return;
        }
        let before = self.slots.set(slot, Block::Dead);
        self.counters.dead += u64::from(!matches!(before, Block::Dead));
        self.out.push(Effect::Event(Event::Dead { slot, why }));
        self.keep_dead(slot);
        self.protocol.dead(self, slot);
        self.reexecuted(slot);
        self.sync_dead(slot);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{rig::Rig, slots::WAITING_BYTES_MAX};

    #[test]
    fn a_block_that_is_gathered_afresh_is_replayed_from_its_beginning() {
        let (mut rig, slot) = (Rig::new(&[1_000, 600]), Slot::new(900));
        let node = &mut rig.node;
        let mut take = |parent, begins, bytes: &'static [u8]| {
            let batch = EntryBatch { bytes: Bytes::from_static(bytes), begins, ends: false };
            node.replay_data(slot, Slot::new(parent), batch);
            let waiting = node.slots.waiting_bytes;
            let replaying = node.slots.replaying(slot).expect("it waits for its parent");
            (replaying.attempt, replaying.parent.get(), replaying.batches.len(), waiting)
        };
        let (first, ..) = take(800, true, b"one");
        assert_eq!(take(800, false, b"two"), (first, 800, 2, 6));
        assert_eq!(take(801, true, b"other"), (first + 1, 801, 1, 5), "another version, with another parent");
        assert!(node.out.is_empty(), "its parent is not frozen");
    }

    #[test]
    fn what_there_is_no_room_for_is_put_off_from_the_farthest_on_and_read_again_later() {
        let mut rig = Rig::new(&[1_000, 600]);
        let shreds = rig.block(1, 0);
        let mut batch = sundog_types::store::Batch::default();
        sundog_ledger::put_shreds(&mut batch, &shreds);
        sundog_types::store::Store::commit(&*rig.store, &batch, false).expect("memory");
        let node = &mut rig.node;
        let big = Bytes::from(vec![0; WAITING_BYTES_MAX / 4]);
        for slot in 10..20 {
            let batch = EntryBatch { bytes: big.clone(), begins: true, ends: false };
            node.replay_data(Slot::new(slot), Slot::new(9), batch);
            assert!(node.slots.waiting_bytes <= WAITING_BYTES_MAX);
        }
        let waits = |slot: u64| {
            node.slots.record(Slot::new(slot)).is_some_and(|record| matches!(record.block, Block::Replaying(_)))
        };
        assert_eq!((10..20).filter(|slot| waits(*slot)).collect::<Vec<_>>(), [10, 11, 12, 13]);
        node.slots.set(Slot::new(1), Block::PutOff(Slot::ZERO));
        node.replay_put_off();
        rig.settle();
        assert!(rig.hash(1).is_some());
    }

    #[test]
    fn a_block_that_chains_to_another_block_id_than_its_parents_is_dead() {
        let mut rig = crate::rig::Rig::new(&[1_000, 1]);
        rig.execute(0, [1]);
        let chained = rig.block(2, 1);
        rig.node.slots.set_block_id(Slot::new(1), Hash::new_from_array([9; 32]));
        rig.give(crate::Input::Stored { shreds: chained.iter().map(|shred| shred.payload().clone()).collect() });
        assert!(rig.node.slots.is_dead(Slot::new(2)));
        rig.execute(1, [3]);
    }
}
