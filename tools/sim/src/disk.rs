//! A machine's disk: how long writes take, and what a power cut or a lack of space does to them.

use super::{World, event::Event};
use rand::Rng as _;
use std::{sync::Arc, time::Duration};
use sundog_faults::Fault;
use sundog_ledger::{FrozenBlock, Ledger, MemoryStore};
use sundog_node::{Effect, Input};
use sundog_types::{
    Now,
    store::{Batch, Store as _},
};

/// A durable write takes 1 to 4 milliseconds.
const DISK_US: std::ops::Range<u64> = 1_000..4_000;

/// What is wrong with a disk.
#[derive(Default)]
pub(super) struct Disk {
    /// How many more writes succeed before the power is cut.
    pub(super) writes_left: Option<u32>,
    /// The tower file as it was at the last start.
    pub(super) old_tower: Option<Vec<u8>>,
    /// When a slow disk has done the writes so far.
    free: Now,
}

impl Disk {
    /// Forgets what was under way.
    pub(super) fn stop(&mut self) {
        (self.writes_left, self.free) = Default::default();
    }
}

/// The changes that store a block, and now and then those that merge the indexes, as a real node's threads make them.
fn block_batch(store: &Arc<MemoryStore>, block: &FrozenBlock) -> Batch {
    let ledger = Ledger::new(Arc::<MemoryStore>::clone(store));
    let mut batch = ledger.block_batch(block).expect("memory does not fail");
    if block.meta.block_height.is_multiple_of(32) {
        batch.writes.extend(ledger.merge_indexes().expect("memory does not fail").writes);
    }
    batch
}

impl World {
    /// Carries out a write. Returns whether the node is still there.
    pub(super) fn write(&mut self, number: usize, effect: Effect) -> bool {
        if self.faults.has(number, Fault::FullDisk) {
            self.kill(number);
            self.hosts[number].failure = Some("storage: a write failed (no storage space)".to_owned());
            return false;
        }
        let (batch, durable, tower) = match effect {
            Effect::Write { batch, durable } => (batch, durable, None),
            Effect::WriteTransactions(block) => (block_batch(&self.hosts[number].store, &block), None, None),
            Effect::SaveTower { id, bytes } => (Batch::default(), Some(id), Some(bytes)),
            _ => return true,
        };
        let (now, host) = (self.engine.now(), &mut self.hosts[number]);
        let is_cut = host.disk.writes_left == Some(0);
        host.store.commit(&batch, durable.is_some() && tower.is_none() && !is_cut).expect("memory does not fail");
        if is_cut {
            // A journal is cut off at its first torn batch, and a file is replaced whole or not at all.
            host.store.crash_keeping(self.rng.gen_range(0..=host.store.pending()));
            host.tower = tower.filter(|_| self.rng.r#gen()).or(host.tower.take());
            self.kill(number);
            return false;
        }
        host.disk.writes_left = host.disk.writes_left.map(|left| left - 1);
        let Some(id) = durable else { return true };
        host.disk.free = host.disk.free.max(now).after(host.saboteur.conduct().disk_delay());
        let delay = host.disk.free.since(now) + Duration::from_micros(self.rng.gen_range(DISK_US));
        self.engine.push(
            delay,
            number,
            tower.map_or(Event::Input(Input::Durable { id }), |bytes| Event::TowerSaved { id, bytes }),
        );
        true
    }
}
