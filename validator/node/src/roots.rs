//! Roots: a block that the tower rooted and the cluster finalized becomes the bank on disk, and other forks are
//! forgotten.

use super::{Effect, Event, Frozen, Node, Tally, memory::Awaited, slots::Block};
use std::{sync::Arc, time::Duration};
use sundog_ledger::{FrozenBlock, SlotMeta};
use sundog_runtime::Bank;
use sundog_turbine::EpochInfo;
use sundog_types::{
    Effects, Epoch, Slot,
    schedule::LeaderSchedule,
    shred::{Gate, Gates},
    stages::Stage,
    stakes::EpochStakes,
    store::Batch,
};

/// The most rows removed from the ledger at each root: several blocks' worth, so that purging keeps up.
const PURGE_MAX: usize = 4_096;

/// How many roots there are from one that is written to the next. Each write holds the sysvars and vote accounts, some
/// 45 KB, whatever the blocks hold: if every root were written, that would be two thirds of what an idle node writes.
/// In return, a restarted node executes as many more blocks.
const WRITE_EVERY: usize = 16;

/// The newest confirmed, finalized and rooted slots.
#[derive(Default)]
pub(super) struct Roots {
    /// The tower's root.
    pub(super) tower: Slot,
    /// The highest slot that two thirds of the stake rooted.
    finalized: Slot,
    /// The highest block that two thirds of the stake voted for, and that is frozen here.
    pub(super) confirmed: Slot,
    /// The slot whose bank is becoming the root.
    moving: Option<Slot>,
    /// Slots that were rooted since the last bank that is on disk, ascending.
    pub(super) unwritten: Arc<Vec<Slot>>,
    /// The last epoch whose schedule Turbine has.
    entered: Option<Epoch>,
    /// The feature gates that Turbine has for that epoch.
    shred_gates: Gates,
}

impl Roots {
    pub(super) fn new(root: Slot) -> Self {
        Self { tower: root, finalized: root, confirmed: root, ..Self::default() }
    }
}

impl Node {
    /// Adds a frozen block, and goes on with everything that waited for it.
    pub(super) fn on_frozen(&mut self, frozen: Frozen, tally: Tally) {
        let (bank, mine, transactions) = (Arc::clone(&frozen.bank), frozen.mine, frozen.transactions);
        let slot = bank.slot();
        frozen.block_id.inspect(|block_id| bank.set_block_id(*block_id));
        if !self.slots.insert(frozen.clone()) {
            if slot > self.slots.root() && !mine {
                // There is no room: the block is replayed again when the root has moved.
                self.slots.renew(slot);
                self.slots.set(slot, Block::PutOff(bank.parent_slot()));
            }
            return;
        }
        let meta = meta_of(&bank, tally);
        let executed = std::mem::take(&mut self.slots.record_mut(slot).executed);
        self.write(|batch| sundog_ledger::put_meta(batch, slot, &meta));
        self.count_block(slot, &executed);
        self.note_busy(&bank, &executed);
        if !mine {
            self.counters.propagation_ms += tally.ms;
            self.counters.propagated += 1;
            self.view.block_times.replay.note(Duration::from_millis(tally.ms), 1);
        }
        let details = bank.details(std::mem::take(&mut self.slots.record_mut(slot).entries));
        let block = Arc::new(FrozenBlock::new(sundog_ledger::Block { slot, meta, transactions: executed }, details));
        self.disk.frozen.push(Arc::clone(&block));
        self.out.push(Effect::Event(Event::BlockComplete {
            slot,
            parent: bank.parent_slot(),
            tally,
            transactions,
            bank_hash: bank.hash(),
            root: self.roots.tower,
            block,
        }));
        self.gossip(sundog_gossip::Input::Completed(vec![slot]));
        self.protocol.frozen(self, &frozen);
        self.reexecuted(slot);
        self.replay_children(slot);
        self.sync_applied(slot);
        self.view.touch();
    }

    /// Tells Gulf Stream which transactions have landed for good, in the chain up to a confirmed block.
    fn settle_transactions(&mut self, confirmed: Slot) {
        let chain = self.slots.chain_to(confirmed);
        for (frozen, transactions) in chain.iter().filter_map(|slot| self.slots.record_mut(*slot).awaits_votes.take()) {
            self.gulfstream.stages.note(Stage::Votes, self.now.since(frozen), transactions);
        }
        let signatures: Vec<_> =
            chain.iter().flat_map(|slot| std::mem::take(&mut self.slots.record_mut(*slot).unsettled)).collect();
        if let Some(frozen) = self.slots.get(confirmed).filter(|_| !signatures.is_empty()) {
            let block_height = frozen.bank.block_height();
            self.gulf(sundog_gulfstream::Input::Landed { block_height, signatures });
        }
    }

    /// Two thirds of the stake voted for exactly this block.
    pub(super) fn confirmed(&mut self, slot: Slot) {
        if slot > self.roots.confirmed {
            self.roots.confirmed = slot;
            self.out.push(Effect::Event(Event::Confirmed { slot }));
            if let Some(ended) = self.slots.record(slot).and_then(|record| record.ended) {
                self.view.block_times.confirmation.note(self.now.since(ended), 1);
                self.gulf(sundog_gulfstream::Input::Confirmed { after: self.now.since(ended) });
            }
            self.settle_transactions(slot);
            self.view.touch();
        }
    }

    /// This node's own root moved: it never leaves this block.
    pub(super) fn rooted(&mut self, slot: Slot) {
        if slot > self.roots.tower {
            self.roots.tower = slot;
            self.out.push(Effect::Event(Event::Rooted { slot }));
            // This node never leaves its own root, so the next schedule need not wait for the cluster's.
            let bank = self.slots.get(slot).map(|frozen| Arc::clone(&frozen.bank));
            if let Some(bank) = bank.filter(|bank| Some(last_scheduled(bank)) > self.roots.entered) {
                self.enter_epochs(&bank);
            }
            self.move_root();
        }
    }

    /// Two thirds of the stake rooted this slot.
    pub(super) fn finalized(&mut self, slot: Slot) {
        if slot > self.roots.finalized {
            self.roots.finalized = slot;
            self.out.push(Effect::Event(Event::Finalized { slot }));
            self.move_root();
        }
    }

    /// Brings the root forward to the highest block that is both rooted by this tower and finalized: what is durable can
    /// then never be on an abandoned fork, and `finalized` reads come from exactly that bank.
    fn move_root(&mut self) {
        if self.roots.moving.is_some() {
            return;
        }
        let bound = self.roots.tower.min(self.roots.finalized);
        let Some(target) = self.slots.ancestor_not_above(self.roots.tower, bound) else { return };
        if target <= self.slots.root() || self.slots.chain_to(target).is_empty() {
            return;
        }
        let bank = Arc::clone(&self.slots.get(target).expect("it is an ancestor in the tree").bank);
        self.roots.moving = Some(target);
        let write = self.roots.unwritten.len() + self.slots.chain_to(target).len() >= WRITE_EVERY;
        self.out.push(Effect::Run(super::Job::Root { bank, write }));
    }

    /// Takes the changes that make a bank the root on disk, and writes them in one batch with the root's slot. If the
    /// root is not to be written, the bank becomes the root at once.
    pub(super) fn root_computed(&mut self, bank: &Arc<Bank>, batch: Option<Batch>) {
        let slot = bank.slot();
        let chain = [&self.roots.unwritten[..], &self.slots.chain_to(slot)[..]].concat();
        let Some(mut batch) = batch else {
            self.roots.unwritten = Arc::new(chain);
            return self.root_moved(slot);
        };
        sundog_ledger::set_root(&mut batch, slot, &chain);
        let durable = Some(self.disk.expect(Awaited::Root(slot)));
        self.out.push(Effect::Write { batch, durable });
    }

    /// The root is on disk.
    pub(super) fn root_durable(&mut self, slot: Slot) {
        let bank = Arc::clone(&self.slots.get(slot).expect("it is about to be the root").bank);
        bank.squash();
        bank.written();
        self.roots.unwritten = Arc::default();
        self.root_moved(slot);
    }

    /// Writes what a later start profits from. The node must not be given another input.
    pub fn shut_down(&self, out: &mut Effects<Effect>) {
        self.write_last_root(out);
        self.return_slots(out);
    }

    /// Writes the present root even if it is not one that would be written. Does nothing while another root is on its
    /// way: its write may be under way already, and no write of an older root may follow that.
    fn write_last_root(&self, out: &mut Effects<Effect>) {
        let Some(slot) = self.roots.unwritten.last().filter(|_| self.roots.moving.is_none()) else { return };
        let Some(frozen) = self.slots.get(*slot) else { return };
        let mut batch = frozen.bank.root_batch();
        sundog_ledger::set_root(&mut batch, *slot, &self.roots.unwritten);
        out.push(Effect::Write { batch, durable: None });
    }

    /// There is a new root: forget the other forks and tell everybody.
    fn root_moved(&mut self, slot: Slot) {
        self.roots.moving = None;
        let (old, chain) = (self.slots.root(), self.slots.chain_to(slot));
        // A node that catches up may root blocks without ever hearing that they were confirmed.
        self.settle_transactions(slot);
        self.report_skipped(old, &chain);
        self.slots.set_root(slot);
        self.protocol.root_moved(self);
        let bank = Arc::clone(self.slots.root_bank());
        bank.squash();
        self.forget_blocks(&chain);
        self.check_reexecution();
        self.lead_rooted();
        self.replay_put_off();
        self.enter_epochs(&bank);
        self.turbine(sundog_turbine::Input::Root(slot));
        self.tell_gossip_root();
        self.tell_chain();
        self.view.touch();
        self.move_root();
    }

    /// Removes blocks that are older than the ledger is to keep. Those on top of the bank on disk stay: a restarted
    /// node executes them.
    fn forget_blocks(&mut self, chain: &[Slot]) {
        let disk = &mut self.disk;
        let counted = disk.kept.root(chain, &disk.ledger);
        let written = self.roots.unwritten.first().copied();
        let below = written.map_or(disk.kept.from(), |first| first.min(disk.kept.from()));
        match counted.and_then(|()| disk.ledger.purge(below, PURGE_MAX)) {
            Ok(batch) if !batch.is_empty() => self.out.push(Effect::Write { batch, durable: None }),
            Ok(_) => {}
            Err(error) => tracing::error!(%error, "cannot purge old blocks"),
        }
    }

    fn report_skipped(&mut self, old: Slot, chain: &[Slot]) {
        let end = chain.last().map_or(0, |slot| slot.get());
        for slot in (old.next().get()..end).map(Slot::new).filter(|slot| chain.binary_search(slot).is_err()) {
            self.counters.skipped += 1;
            if let Some(leader) = self.cluster.leaders.leader(slot) {
                self.out.push(Effect::Event(Event::Skipped { slot, leader }));
            }
        }
    }

    /// Learns the schedules of the epochs that `bank` fixes.
    pub(super) fn enter_epochs(&mut self, bank: &Arc<Bank>) {
        let last = last_scheduled(bank);
        self.update_shred_gates(bank);
        let first = self.roots.entered.map_or_else(|| self.restore_epochs(bank), Epoch::next);
        for epoch in (first.get()..=last.get()).map(Epoch::new) {
            let Some(stakes) = bank.epoch_stakes(epoch) else { break };
            let leaders = schedule_of(bank, epoch, &stakes);
            self.cluster.leaders.insert(Arc::clone(&leaders));
            self.protocol.epoch(self, bank, epoch);
            self.send_epoch_info(bank, epoch, leaders, stakes);
            self.roots.entered = Some(epoch);
            if !self.cluster.distant_towers.is_empty() {
                self.turbine(sundog_turbine::Input::Wanted(self.wanted()));
            }
        }
        let stakes = Arc::new(bank.current_epoch_stakes().by_node());
        self.gossip(sundog_gossip::Input::Stakes(stakes));
    }

    /// Short epochs are scheduled several ahead, so a feature can activate after Turbine was told about an epoch that
    /// it affects.
    fn update_shred_gates(&mut self, bank: &Bank) {
        let Some(entered) = self.roots.entered else { return };
        let gates = bank.shred_gates(entered);
        // The finalized root trails the tower's root, and must not take a gate back.
        if !Gate::ALL.into_iter().any(|gate| gates.has(gate) && !self.roots.shred_gates.has(gate)) {
            return;
        }
        for epoch in (bank.epoch().get()..=entered.get()).map(Epoch::new) {
            let Some(stakes) = bank.epoch_stakes(epoch) else { continue };
            self.send_epoch_info(bank, epoch, schedule_of(bank, epoch, &stakes), stakes);
        }
    }

    fn send_epoch_info(&mut self, bank: &Bank, epoch: Epoch, leaders: Arc<LeaderSchedule>, stakes: Arc<EpochStakes>) {
        let first_slot = Slot::new(bank.epoch_schedule().get_first_slot_in_epoch(epoch.get()));
        let slots = bank.epoch_schedule().get_slots_in_epoch(epoch.get());
        let info = EpochInfo { epoch, first_slot, slots, leaders, stakes, gates: bank.shred_gates(epoch) };
        self.roots.shred_gates = info.gates;
        self.sync(sundog_turbine::sync::Input::Epoch(info.clone()));
        self.turbine(sundog_turbine::Input::Epoch(info));
    }

    /// After a start, works out again who led in past epochs, as far as the bank knows their stakes. Only readers ask
    /// for that. Returns the epoch of the bank.
    fn restore_epochs(&mut self, bank: &Bank) -> Epoch {
        let current = Epoch::new(bank.epoch_schedule().get_epoch(bank.slot().get()));
        let over = (0..current.get()).rev().map(Epoch::new);
        for (epoch, stakes) in over.map_while(|epoch| Some((epoch, bank.epoch_stakes(epoch)?))) {
            self.cluster.leaders.insert(schedule_of(bank, epoch, &stakes));
        }
        current
    }
}

/// The last epoch whose leaders a bank fixes.
fn last_scheduled(bank: &Bank) -> Epoch {
    Epoch::new(bank.epoch_schedule().get_leader_schedule_epoch(bank.slot().get()))
}

pub(super) fn schedule_of(bank: &Bank, epoch: Epoch, stakes: &EpochStakes) -> Arc<LeaderSchedule> {
    Arc::new(LeaderSchedule::new(epoch, bank.epoch_schedule().get_slots_in_epoch(epoch.get()), stakes))
}

/// What the ledger keeps of a frozen bank.
#[must_use]
pub fn meta_of(bank: &Bank, tally: Tally) -> SlotMeta {
    SlotMeta {
        parent: bank.parent_slot(),
        last_index: tally.shreds.checked_sub(1),
        full: true,
        blockhash: bank.last_blockhash(),
        previous_blockhash: bank.parent_blockhash(),
        block_height: bank.block_height(),
        block_time: bank.clock().unix_timestamp,
        bank_hash: bank.hash(),
        rewards: bank.rewards().to_vec(),
        ..SlotMeta::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Retention, retention::Kept, rig::Rig};
    use sundog_ledger::{Ledger, MemoryStore};
    use sundog_runtime::RootedAccounts;
    use sundog_types::store::{Space, Store as _, Write};

    /// A node with some roots in memory that are not on disk, and the newest of these roots.
    fn with_unwritten() -> (Rig, Slot) {
        let mut rig = Rig::new(&[1_000]);
        rig.run_until(|node| {
            (3..WRITE_EVERY).contains(&node.roots.unwritten.len())
                && node.slots.root().get() > 16
                && node.roots.moving.is_none()
        });
        let root = rig.node.slots.root();
        (rig, root)
    }

    fn feature(name: &str) -> sundog_types::Pubkey {
        sundog_runtime::genesis::FEATURE_GATES.iter().find(|gate| gate.name == name).expect("a known feature").id
    }

    #[test]
    fn turbine_gets_no_gate_that_the_genesis_leaves_out() {
        let names = [
            "switch_to_chacha8_turbine",
            "enforce_fixed_fec_set",
            // Agave calls it discard_unexpected_data_complete_shreds.
            "fast_leader_handover_markers",
            "verify_retransmitter_signature",
            "chained_merkle_conflict_duplicate_proofs",
            "disable_turbine_fanout_experiments",
            "enable_turbine_extended_fanout_experiments",
        ];
        for (off, name) in Gate::ALL.into_iter().zip(names) {
            // Under the 4.4 rules, some of these are permanent and others are off by default.
            let rig = Rig::under(sundog_runtime::Rules::V3_1, &[1_000], |genesis| {
                genesis.deactivated.extend([feature(name)])
            });
            let others = Gate::ALL.into_iter().filter(|gate| *gate != off).fold(Gates::NONE, Gates::with);
            assert_eq!(rig.node.roots.shred_gates, others, "{name}");
        }
    }

    #[test]
    fn a_later_activation_reaches_epochs_that_are_already_scheduled() {
        let id = feature("switch_to_chacha8_turbine");
        let mut rig = Rig::with_genesis(&[1_000], |genesis| {
            let mut pending = genesis.build().expect("a genesis").accounts[&id].clone();
            pending.data.fill(0);
            genesis.brought.insert(id, pending);
            genesis.slots_per_epoch = 32;
            genesis.leaders_ahead = Some(128);
        });
        let before = Arc::clone(rig.node.slots.root_bank());
        let after = Bank::child(&before, Slot::new(32), before.leader());
        assert_eq!([1, 2].map(|epoch| after.shred_gates(Epoch::new(epoch)).has(Gate::ChaCha8)), [false, true]);
        for (bank, is_active) in [(&*before, false), (&after, true), (&*before, true)] {
            rig.node.update_shred_gates(bank);
            assert_eq!(rig.node.roots.entered, Some(Epoch::new(4)));
            assert_eq!(rig.node.roots.shred_gates.has(Gate::ChaCha8), is_active);
        }
    }

    #[test]
    fn a_node_that_ends_in_order_has_its_newest_root_on_disk() {
        let (mut rig, root) = with_unwritten();
        let store = Arc::clone(&rig.store);
        let restored = || {
            let accounts = RootedAccounts::new(Arc::<MemoryStore>::clone(&store));
            Bank::restore(Arc::new(accounts)).expect("it was written here")
        };
        assert!(restored().slot() < root);
        let (mut out, node) = (Vec::new(), &mut rig.node);
        node.write_last_root(&mut out);
        let [Effect::Write { batch, .. }] = &out[..] else { panic!("one write: {}", out.len()) };
        store.commit(batch, false).expect("memory");
        let bank = restored();
        assert_eq!((bank.slot(), bank.hash()), (root, node.slots.root_bank().hash()));
        let ledger = Ledger::new(Arc::<MemoryStore>::clone(&store));
        assert_eq!(ledger.root().expect("memory"), Some(root));
        assert!(node.roots.unwritten.iter().all(|slot| ledger.is_rooted(*slot).expect("memory")));

        node.roots.moving = Some(root.next());
        out.clear();
        node.write_last_root(&mut out);
        assert!(out.is_empty(), "a newer one may be on its way to the disk");
    }

    #[test]
    fn blocks_on_top_of_the_bank_on_disk_are_not_removed_however_old() {
        let (mut rig, root) = with_unwritten();
        let node = &mut rig.node;
        let bounds = Retention { slots: 1, ..Retention::default() };
        node.disk.kept = Kept::new(bounds, &node.disk.ledger, root).expect("memory");
        node.forget_blocks(&[root]);
        let [Effect::Write { batch, .. }] = &node.out[..] else { panic!("older blocks go") };
        let first = node.roots.unwritten.first().expect("some are unwritten").get().to_be_bytes();
        let removed = batch.writes.iter().filter_map(|write| match write {
            Write::Delete(space, key) => Some((*space, key)),
            Write::Put(..) => None,
        });
        let shreds = removed.filter(|(space, _)| *space == Space::FecSets);
        let newest = shreds.map(|(_, key)| key[..8].to_vec()).max().expect("shreds go");
        assert!(newest < first.to_vec());
    }
}
