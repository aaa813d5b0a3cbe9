//! Block production: fills our block from Gulf Stream, records it, and broadcasts it. Consensus says which slot to lead,
//! and on which parent. [`crate::scheduler`] decides what goes into each batch.
//!
//! ```text
//!   Begin -> execute a batch -> record and commit each entry -> ... -> last tick, or footer -> freeze -> Completed
//!                                                       +--> broadcast --> Turbine
//! ```
//!
//! Under Tower BFT the PoH recorder paces a block, and under Alpenglow a timer does. Each has a file of its own.
//!
//! A slot is *marked* once the ledger durably records that we may have led it. None of its shreds leaves before that,
//! so a node that crashes never signs a second block for the slot.

pub(crate) mod batch;
mod batcher;
pub(crate) mod block;
pub(crate) mod broadcast;
mod bundle;
mod early_end;
mod outbid;
mod paced_by_poh;
mod paced_by_timer;
pub(crate) mod ports;
mod queue_status;
mod recorder;
#[cfg(test)]
mod tests;
mod tick_queue;

use crate::{
    config::Config,
    job::Job,
    ports::Event,
    replay::{
        bank_forks::{BankForks, SLOTS_MAX},
        progress::{Contents, Frozen},
    },
    scheduler::SlotPlan,
};
use batch::ENTRY_BYTES_MAX;
use batcher::Batcher;
use block::{WithoutPoh, WorkingBlock};
use broadcast::{Broadcast, Position};
use early_end::EarlyEnd;
use ports::{Effect, ExecutedBatch, Input, LeaderSlot, Out, ProducerView};
use recorder::Recorder;
use sundog_gulfstream::Gulfstream;
use sundog_poh::RecorderConfig;
use sundog_runtime::Bank;
use sundog_turbine::{FecSet, Shredder, Turbine};
use sundog_types::{
    Hash, Now, Slot,
    alpenglow::{BlockRef, Marker, Outline},
    bounded::{BoundedMap, Evict},
    entry::Entry,
    executed::ExecutedTransaction,
    machine::earliest,
};

/// A cluster is in trouble if its last confirmed block is more than this many slots old.
const UNCONFIRMED_SLOTS_MAX: u64 = 4;

pub(crate) struct BlockProducer {
    /// The block that takes transactions.
    block: Option<WorkingBlock>,
    /// The block that has ended, until it joins the forks.
    freezing: Option<WorkingBlock>,
    /// The last slot that this run has begun.
    begun: Option<Slot>,
    /// The last slot that an earlier run may have led.
    led_before: Option<Slot>,
    /// Our slots up to here are durably marked as led, so their shreds may leave.
    marked: Option<Slot>,
    /// Like `marked`, but it includes a mark that is still being written.
    marking: Option<Slot>,
    /// The slots that this run has begun, unless their block was dumped. A block in any other of our leader slots comes
    /// from another instance or an earlier run. When full, the oldest slot is forgotten.
    produced: BoundedMap<Slot, ()>,
    pub(crate) batcher: Batcher,
    broadcast: Broadcast,
    early_end: EarlyEnd,
    recorder: Recorder,
}

impl BlockProducer {
    pub(crate) fn new(led_before: Option<Slot>, recorder: RecorderConfig) -> Self {
        Self {
            block: None,
            freezing: None,
            begun: None,
            led_before,
            marked: led_before,
            marking: led_before,
            produced: BoundedMap::new(SLOTS_MAX, Evict::Lowest),
            batcher: Batcher::default(),
            broadcast: Broadcast::default(),
            early_end: EarlyEnd::default(),
            recorder: Recorder::new(recorder),
        }
    }

    pub(crate) const fn block(&self) -> Option<&WorkingBlock> {
        self.block.as_ref()
    }

    pub(crate) const fn freezing(&self) -> Option<&WorkingBlock> {
        self.freezing.as_ref()
    }

    pub(crate) const fn broadcast(&self) -> &Broadcast {
        &self.broadcast
    }

    pub(crate) const fn is_busy(&self) -> bool {
        self.block.is_some() || self.freezing.is_some()
    }

    /// The slot of our last block, while the next one must wait for it.
    pub(crate) fn producing(&self) -> Option<Slot> {
        if self.is_busy() || self.broadcast.is_behind() {
            self.begun
        } else {
            None
        }
    }

    /// The slot of our last block and the time when it should end, until its last shred has left.
    pub(crate) fn unfinished(&self) -> Option<(Slot, Now)> {
        let slot = self
            .begun
            .filter(|_| self.is_busy() || self.broadcast.is_finishing_block())?;
        Some((slot, self.batcher.scheduler.block_ends()))
    }

    pub(crate) const fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    pub(crate) const fn last_begun(&self) -> Option<Slot> {
        self.begun
    }

    /// No slot up to this one may be led again.
    pub(crate) fn last_led(&self) -> Option<Slot> {
        self.begun.max(self.led_before)
    }

    /// Whether the slot's block comes from this run, so that replay must ignore it.
    pub(crate) fn has_produced(&self, slot: Slot) -> bool {
        self.produced.contains_key(&slot)
    }

    /// Why this node cannot produce a block in its leader slot, whatever consensus says.
    pub(crate) fn obstacle(&self, slot: Slot, config: &Config, turbine: &Turbine) -> Option<&'static str> {
        if config.restrictions.skips_leader_slots {
            Some("has an injected fault")
        } else if self.broadcast.is_behind() {
            Some("is still broadcasting two earlier blocks")
        } else if turbine.slot_status(slot).is_some() {
            Some("already has shreds for the slot")
        } else {
            None
        }
    }

    /// The slot to lower the mark to at shutdown, so that the next run may lead the slots that were not begun.
    pub(crate) fn led_slot_at_shutdown(&self) -> Option<Slot> {
        let led = self.last_led().unwrap_or_default();
        if self.marking > Some(led) { Some(led) } else { None }
    }

    /// Notes a block of any leader that has joined the forks.
    pub(crate) fn block_inserted(&mut self, now: Now, block: &Frozen, transactions: &[ExecutedTransaction]) {
        self.early_end.block_inserted(now, &block.bank, transactions);
    }

    pub(crate) fn handle(&mut self, input: Input, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        match input {
            Input::MarkLed(last) => self.mark_led(last, out),
            Input::Marked(slot) => {
                self.marked = self.marked.max(Some(slot));
                self.flush(view, out);
            }
            Input::Prepare { slot, parent } => {
                let parent = view.forks.get(parent).expect("consensus builds on a frozen block");
                if let Some(last) = self.recorder.prepare(slot, &parent.bank, view, out) {
                    self.mark_led(last, out);
                }
            }
            Input::StopRecorder => self.recorder.stop(out),
            Input::ClockWaited => self.recorder.note_clock_waited(),
            Input::Begin(leader_slot) => self.begin(&leader_slot, view, pool, out),
            // Even a block that begins after its deadline takes one batch.
            Input::FirstBatch if self.is_paced_by_timer() => self.fill(view, pool, out),
            Input::FirstBatch => self.follow_ticks(view, pool, out),
            Input::Fill => self.fill(view, pool, out),
            Input::Executed(batch) => self.executed(*batch, view, pool, out),
            Input::Poh(output) => self.handle_poh(output, view, pool, out),
            Input::Seal(footer) => self.seal(footer, view.now, pool, out),
            Input::EndEarlyIfDue => self.end_early_if_due(view, pool, out),
            Input::Frozen(bank) => self.frozen(bank, view, out),
            Input::Complete => self.complete(view, pool, out),
            Input::LeaveToReplay(slot) => {
                self.produced.remove(&slot);
            }
            Input::Pruned => {
                self.produced.keep_from(&view.forks.root());
                self.abandon_if_orphaned(view, pool, out);
            }
            Input::Shredded {
                shredder,
                sets,
                last_in_slot,
            } => self.shredded(shredder, sets, last_in_slot, view, out),
            Input::Timeout => {
                // An auction ends by the clock, so no input announces its bundles.
                let has_bundle = self
                    .block
                    .as_ref()
                    .is_some_and(|block| pool.bundles.auction.is_ready(block.slot));
                if self.is_paced_by_timer() {
                    self.follow_timer(view, pool, out);
                } else if has_bundle {
                    self.fill(view, pool, out);
                }
                self.flush(view, out);
            }
        }
    }

    pub(crate) fn poll_timeout(&self, view: &ProducerView<'_>, pool: &Gulfstream) -> Option<Now> {
        let early_end = self
            .block
            .as_ref()
            .and_then(|block| self.early_end.deadline(block, view, pool));
        let block_timeout = earliest(early_end, self.next_timer(view));
        earliest(block_timeout, self.broadcast.poll_timeout())
    }

    pub(crate) fn check_invariants(&self) {
        self.recorder.check_invariants();
        assert!(
            self.block.is_none() || self.freezing.is_none(),
            "two blocks are in production"
        );
        assert!(
            self.marked <= self.marking,
            "a slot counts as marked, but its mark was never written"
        );
        if let Some(block) = self.block.as_ref().or(self.freezing.as_ref()) {
            assert_eq!(
                Some(block.slot),
                self.begun,
                "the block in production is not the last one begun"
            );
            assert!(
                Some(block.slot) > self.led_before,
                "slot {} is led a second time",
                block.slot
            );
        }
    }

    fn is_paced_by_timer(&self) -> bool {
        self.block.as_ref().is_some_and(|block| block.timed.is_some())
    }

    fn mark_led(&mut self, last: Slot, out: &mut Out) {
        if Some(last) > self.marking {
            self.marking = Some(last);
            out.push(Effect::MarkLed(last));
        }
    }

    fn begin(&mut self, leader_slot: &LeaderSlot, view: &ProducerView<'_>, pool: &Gulfstream, out: &mut Out) {
        let &LeaderSlot { slot, parent, ends, .. } = leader_slot;
        let frozen = view.forks.get(parent).expect("consensus builds on a frozen block");
        let length = frozen.bank.slot_time(slot).duration;
        let is_on_fork = |block| view.forks.ancestor_not_above(parent, block) == Some(block);
        self.batcher.scheduler.set_fork(view.forks.root(), is_on_fork);
        self.batcher.begin_block(slot, SlotPlan { parent, ends, length }, pool);

        let leader = view.config.identity;
        self.begun = Some(slot);
        self.produced.insert(slot, ());
        let bank = Box::new(Bank::child(&frozen.bank, slot, leader));
        let block = self.block.insert(WorkingBlock::new(view.now, bank));
        block.contents = Contents::after(frozen);

        let position = Position {
            slot,
            parent,
            chained_root: frozen.block_id,
        };
        self.broadcast.open(position, view.config.ticks_per_slot);
        // Confirmations may have stalled because the links are too slow for our blocks. Under a light load a block is
        // mostly padding, which full batches avoid.
        if slot > view.confirmed.saturating_add(UNCONFIRMED_SLOTS_MAX) {
            self.broadcast.fill_batches();
        }

        out.event(Event::BankCreated {
            slot,
            parent,
            root: view.root,
        });
        out.event(Event::SlotStarted {
            slot,
            leader,
            mine: true,
        });
        out.gulfstream(sundog_gulfstream::Input::Leading { slot: Some(slot) });

        if frozen.bank.consensus().has_block_markers() {
            let parent = BlockRef {
                slot: parent,
                id: frozen.bank.block_id().unwrap_or_default(),
            };
            block.timed = Some(WithoutPoh {
                ends,
                last_hash: frozen.bank.last_blockhash(),
                outline: Outline {
                    parent,
                    roots: Vec::new(),
                },
            });
            self.broadcast.push_marker(Marker::Header(parent), 0);
            self.flush(view, out);
        } else {
            if leader_slot.is_early {
                self.recorder.finish_slot(slot.saturating_sub(1), out);
            }
            self.recorder.begin_block(slot, &frozen.bank);
        }
    }

    /// Executes the next batch of transactions, if the bank is free and the slot has capacity.
    fn fill(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &mut self.block else { return };
        let Some(bank) = block.bank_for_batch(pool) else { return };
        if has_room_for_entry(&self.broadcast, bank)
            && let Some(batch) = self.batcher.next(bank, view, pool)
        {
            block.execute(batch, view, pool, out);
        }
    }

    /// Takes a batch although the slot is over, if a queue that was waiting when the block began has had none.
    fn take_last_batch(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &mut self.block else { return };
        // No more ticks follow that a batch could wait for.
        block.pass_tick(block.ticks);
        self.batcher.scheduler.time_up();
        self.fill(view, pool, out);
    }

    fn executed(&mut self, mut batch: ExecutedBatch, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        self.batcher.executed(&batch, view);
        pool.requeue(std::mem::take(&mut batch.untried));

        let slot = batch.bank.slot();
        let Some(block) = self.block.as_mut().filter(|block| block.slot == slot) else {
            // The block was abandoned in the meantime, and another may take its transactions.
            pool.requeue(batch.transactions);
            pool.requeue(batch.left);
            return;
        };

        block.register_ticks(&mut batch.bank);
        if let Some(candidate) = block.bundle.take() {
            let winner = bundle::settle(candidate, &batch, &mut pool.bundles.auction);
            block.accept_bundle(winner, batch, pool, out);
        } else {
            // A rejected transaction, such as one that has just landed in the parent, reserved units that it did not use.
            // Those that it displaced must compete again now, or later arrivals would get the space whatever they pay.
            if batch.executed.first_rejected().is_some() {
                pool.requeue(std::mem::take(&mut batch.left));
            }
            block.accept_batch(batch, pool, out);
        }
        self.record_next_entry(view, pool, out);
    }

    /// Records the next entry of the executed batch, or continues the block if there is none.
    fn record_next_entry(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &self.block else { return };
        match block.next_mixin() {
            Some(mixin) if self.is_paced_by_timer() => self.record_at_once(&mixin, view, pool, out),
            Some(mixin) => self.recorder.record(block.slot, mixin, out),
            None => self.continue_block(view, pool, out),
        }
    }

    /// Commits the entry that was recorded with these hashes, and broadcasts it.
    fn commit_entry(
        &mut self,
        num_hashes: u64,
        hash: Hash,
        view: &ProducerView<'_>,
        pool: &mut Gulfstream,
        out: &mut Out,
    ) {
        let Some(block) = &mut self.block else { return };
        let Some(entry) = block.commit_entry(view.now, num_hashes, hash, pool) else {
            return;
        };
        self.broadcast.push(view.now, entry, block.ticks, false);

        // Only the first entry of a batch was sure to fit.
        let bank = block.bank.as_deref().expect("the entry was committed to it");
        if !has_room_for_entry(&self.broadcast, bank) {
            block.cancel_batch(pool);
        }
        self.flush(view, out);
        self.record_next_entry(view, pool, out);
    }

    /// Takes the next batch or ends the block, now that it is idle.
    fn continue_block(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        if self.is_paced_by_timer() {
            self.follow_timer(view, pool, out);
        } else {
            self.follow_ticks(view, pool, out);
        }
    }

    fn end_early_if_due(&mut self, view: &ProducerView<'_>, pool: &Gulfstream, out: &mut Out) {
        self.early_end.note_confirmed(view);
        let Some(block) = &self.block else { return };
        if !self.early_end.try_end(block, view, pool) {
            return;
        }

        if block.timed.is_some() {
            out.push(Effect::NeedsFooter);
        } else {
            self.recorder.finish_slot(block.slot, out);
        }
    }

    /// Ends the block, and gives its bank to a job that freezes it.
    fn end(&mut self, now: Now, job: impl FnOnce(Box<Bank>) -> Job, pool: &mut Gulfstream, out: &mut Out) {
        let mut block = self.block.take().expect("only a block in production ends");
        self.batcher.queue.block_ended(now, &block);
        let bank = block.end(now, pool);
        self.freezing = Some(block);
        out.gulfstream(sundog_gulfstream::Input::Leading { slot: None });
        out.run(job(bank));
    }

    fn frozen(&mut self, bank: Box<Bank>, view: &ProducerView<'_>, out: &mut Out) {
        let Some(block) = &mut self.freezing else { return };
        if block.slot != bank.slot() {
            return;
        }
        let footer = bank.footer().cloned();
        let bank = block.bank.insert(bank);

        // The footer of a sealed block holds the bank hash, so it and the only tick can leave only now.
        if let Some(mut footer) = footer {
            footer.bank_hash = bank.hash();
            let tick = Entry {
                num_hashes: 1,
                hash: bank.last_blockhash(),
                transactions: Vec::new(),
            };
            block.contents.entries.push((&tick).into());
            self.broadcast
                .push_marker(Marker::Footer(Box::new(footer)), view.config.ticks_per_slot);
            self.broadcast.push(view.now, tick, view.config.ticks_per_slot, true);
            self.flush(view, out);
        }
    }

    fn shredded(
        &mut self,
        shredder: Box<Shredder>,
        sets: Vec<FecSet>,
        last_in_slot: bool,
        view: &ProducerView<'_>,
        out: &mut Out,
    ) {
        let slot = shredder.slot();
        if let Some(block) = self.block.as_mut().or(self.freezing.as_mut())
            && block.slot == slot
            && let Some(timed) = &mut block.timed
        {
            timed.outline.roots.extend(sets.iter().map(|set| set.root));
        }

        self.broadcast.finish_job(shredder, sets, last_in_slot);
        // With block markers, the id is known before the block joins the forks.
        if !view.forks.root_bank().consensus().has_block_markers()
            && let Some(id) = self.broadcast.last_root(slot)
        {
            out.push(Effect::BlockId { slot, id });
        }
        self.flush(view, out);
    }

    /// Hands over our frozen block. A block with a footer waits for its last FEC set, which its id covers.
    fn complete(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &self.freezing else { return };
        let last_root = self.broadcast.last_root(block.slot);
        let is_ready = block.bank.is_some() && (block.timed.is_none() || last_root.is_some());
        let Some(block) = self.freezing.take_if(|_| is_ready) else {
            return;
        };

        if let Some(timed) = &block.timed
            && !has_block(view.forks, timed.outline.parent)
        {
            self.produced.remove(&block.slot);
            out.push(Effect::Orphaned(block.slot));
            return;
        }

        let mut completed = block.complete(view.now, last_root, &mut pool.stages);
        completed.stats.shreds = self.broadcast.data_shreds();
        out.push(Effect::Completed(Box::new(completed)));
    }

    /// Abandons a block whose parent has left the forks: nobody will accept it, and its ticks could keep this node from
    /// the fork that survives. Gulf Stream keeps resending its transactions until they are confirmed.
    fn abandon_if_orphaned(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(mut block) = self.block.take_if(|block| view.forks.get(block.parent).is_none()) else {
            return;
        };
        block.abandon(pool);
        self.recorder.stop(out);
        self.broadcast.interrupt(view.config.ticks_per_slot);

        let timeline = view.forks.root_bank().cheats().timeline().cloned().unwrap_or_default();
        let parent = timeline.rpc_slot(block.parent);
        let why = format!("this node abandoned it: it builds on {parent}, and a different fork was rooted");
        out.push(Effect::Abandoned { slot: block.slot, why });
        out.gulfstream(sundog_gulfstream::Input::Leading { slot: None });
        self.flush(view, out);
    }

    fn flush(&mut self, view: &ProducerView<'_>, out: &mut Out) {
        self.broadcast.flush(view.now, self.marked, view.config, out);
    }
}

/// Whether the slot has shreds left for another entry, besides its remaining ticks.
fn has_room_for_entry(broadcast: &Broadcast, bank: &Bank) -> bool {
    let ticks_to_come = bank.max_tick_height().get().saturating_sub(bank.tick_height().get());
    broadcast.has_room(ENTRY_BYTES_MAX, ticks_to_come, bank.data_shreds_max())
}

/// Whether the forks still have this version of a block. A root that came without an id is final, so it matches any.
fn has_block(forks: &BankForks, block: BlockRef) -> bool {
    let Some(frozen) = forks.get(block.slot) else {
        return false;
    };
    frozen.bank.block_id().is_none_or(|id| id == block.id)
}
