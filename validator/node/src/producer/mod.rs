//! Block production: fills our block from Gulf Stream, and broadcasts it. Consensus decides when a block begins, on
//! which parent, and when its time is up. [`crate::scheduler`] decides what goes into each batch.
//!
//! ```text
//!   Begin -> execute a batch -> Record -> commit -> ... -> last tick, or Seal -> freeze -> Complete
//!                                           +--> entries --> broadcast --> Turbine
//! ```

pub(crate) mod batch;
mod batcher;
pub(crate) mod block;
pub(crate) mod broadcast;
mod bundle;
mod early_end;
pub(crate) mod ports;
mod queue_status;
#[cfg(test)]
mod tests;

use crate::{
    job::Job,
    ports::Event,
    replay::{
        progress::{Contents, Frozen},
        slots::SLOTS_MAX,
    },
    scheduler::SlotPlan,
};
use batch::ENTRY_BYTES_MAX;
use batcher::Batcher;
use block::WorkingBlock;
use broadcast::{Broadcast, Position};
use early_end::EarlyEnd;
use ports::{Effect, ExecutedBatch, Input, Out, ProducerView, Progress, Tick};
use sundog_gulfstream::Gulfstream;
use sundog_runtime::Bank;
use sundog_turbine::Turbine;
use sundog_types::{
    Hash, Now, Slot,
    alpenglow::Marker,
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
    /// The block that has ended, until consensus has seen it in the forks.
    freezing: Option<WorkingBlock>,
    /// The last slot that this run has begun.
    begun: Option<Slot>,
    /// The last slot that an earlier run may have led.
    led_before: Option<Slot>,
    /// Our slots up to here are durably marked as led, so their shreds may leave.
    marked: Option<Slot>,
    /// The same, counting the write in flight.
    marking: Option<Slot>,
    /// Slots whose block was dumped, so that replay must handle them even if we were the leader.
    disowned: BoundedMap<Slot, ()>,
    pub(crate) batcher: Batcher,
    broadcast: Broadcast,
    early_end: EarlyEnd,
    /// Set by fault injection.
    pub(crate) is_disabled: bool,
}

impl BlockProducer {
    pub(crate) fn new(led_before: Option<Slot>) -> Self {
        Self {
            block: None,
            freezing: None,
            begun: None,
            led_before,
            marked: led_before,
            marking: led_before,
            disowned: BoundedMap::new(SLOTS_MAX, Evict::Highest),
            batcher: Batcher::default(),
            broadcast: Broadcast::default(),
            early_end: EarlyEnd::default(),
            is_disabled: false,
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

    pub(crate) const fn last_begun(&self) -> Option<Slot> {
        self.begun
    }

    /// No slot up to this one may be led again.
    pub(crate) fn last_led(&self) -> Option<Slot> {
        self.begun.max(self.led_before)
    }

    /// Whether the block in one of our leader slots comes from this run, so that replay must ignore it.
    pub(crate) fn has_produced(&self, slot: Slot) -> bool {
        Some(slot) <= self.begun && Some(slot) > self.led_before && !self.disowned.contains_key(&slot)
    }

    /// Why this node cannot produce a block in its leader slot, whatever consensus says.
    pub(crate) fn obstacle(&self, slot: Slot, turbine: &Turbine) -> Option<&'static str> {
        if self.is_disabled {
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
    pub(crate) fn final_mark(&self) -> Option<Slot> {
        let led = self.last_led().unwrap_or_default();
        if self.marking > Some(led) { Some(led) } else { None }
    }

    /// Notes a block of any leader that has joined the forks.
    pub(crate) fn block_inserted(&mut self, now: Now, block: &Frozen, transactions: &[ExecutedTransaction]) {
        self.early_end.block_inserted(now, &block.bank, transactions);
    }

    pub(crate) fn handle(&mut self, input: Input, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        match input {
            Input::MarkLed(last) => {
                if Some(last) > self.marking {
                    self.marking = Some(last);
                    out.push(Effect::MarkLed(last));
                }
            }
            Input::Marked(slot) => {
                self.marked = self.marked.max(Some(slot));
                self.flush(view, out);
            }
            Input::Begin { slot, parent, ends } => {
                let frozen = view.forks.get(parent).expect("consensus builds on a frozen block");
                let length = frozen.bank.slot_time(slot).duration;
                self.batcher.begin_block(slot, SlotPlan { parent, ends, length }, pool);
                self.begin(slot, frozen, view, out);
            }
            Input::Header(parent) => {
                self.broadcast.push_marker(Marker::Header(parent), 0);
                self.flush(view, out);
            }
            Input::Ticks(ticks) => self.add_ticks(&ticks, view, pool, out),
            Input::VirtualTick(ticks) => {
                if let Some(block) = &mut self.block {
                    block.pass_tick(ticks);
                }
            }
            Input::Fill => self.fill(view, pool, out),
            Input::TimeUp => self.time_up(view, pool, out),
            Input::Executed(batch) => self.executed(*batch, view, pool, out),
            Input::Recorded { num_hashes, hash } => self.recorded(num_hashes, hash, view, pool, out),
            Input::Refused => self.refused(view.now, pool, out),
            Input::Seal { footer, tick } => self.end(view.now, |bank| Job::Seal { bank, footer, tick }, pool, out),
            Input::EndEarlyIfDue => {
                self.early_end.note_confirmed(view);
                if let Some(block) = &self.block
                    && self.early_end.try_end(block, view, pool)
                {
                    out.push(Effect::Progress(Progress::EndEarly(block.slot)));
                }
            }
            Input::Frozen(bank) => self.frozen(bank, view, out),
            Input::Complete { id } => {
                let block = self.freezing.as_mut().expect("only a frozen block is completed");
                // Its last FEC set may be made before or after its bank is frozen.
                let last_root = self.broadcast.last_root(block.slot);
                let mut completed = block.complete(view.now, id, last_root, &mut pool.stages);
                completed.tally.shreds = self.broadcast.data_shreds();
                out.push(Effect::Completed(Box::new(completed)));
            }
            Input::Release => self.freezing = None,
            Input::Disown(slot) => {
                self.disowned.insert(slot, ());
            }
            Input::Pruned => {
                self.disowned.keep_from(&view.forks.root());
                self.abandon_if_orphaned(view, pool, out);
            }
            Input::Shredded {
                shredder,
                sets,
                last_in_slot,
            } => {
                let slot = shredder.slot();
                let roots = sets.iter().map(|set| set.root).collect();
                self.broadcast.finish_job(shredder, sets, last_in_slot);
                out.push(Effect::Progress(Progress::Shredded { slot, roots }));
                self.flush(view, out);
            }
            Input::Flush => self.flush(view, out),
        }
    }

    pub(crate) fn poll_timeout(&self, view: &ProducerView<'_>, pool: &Gulfstream) -> Option<Now> {
        let early_end = self
            .block
            .as_ref()
            .and_then(|block| self.early_end.deadline(block, view, pool));
        earliest(early_end, self.broadcast.poll_timeout())
    }

    pub(crate) fn check_invariants(&self) {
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

    fn begin(&mut self, slot: Slot, frozen: &Frozen, view: &ProducerView<'_>, out: &mut Out) {
        let leader = view.config.identity;
        let parent = frozen.bank.slot();
        self.begun = Some(slot);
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
    }

    fn add_ticks(&mut self, ticks: &[Tick], view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let block = self.block.as_mut().expect("ticks are added to a block in production");
        for tick in ticks {
            let entry = block.add_tick(tick, view.config.ticks_per_slot);
            self.broadcast.push(view.now, entry, block.ticks, block.has_last_tick);
        }

        let is_over = block.has_last_tick && block.is_idle();
        self.flush(view, out);
        if is_over {
            self.end(view.now, Job::Freeze, pool, out);
        } else {
            self.fill(view, pool, out);
        }
    }

    /// Executes the next batch of transactions, if the bank is free and the slot has capacity.
    fn fill(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &mut self.block else { return };
        let Some(bank) = block.bank_for_batch(pool) else { return };

        let ticks_to_come = bank.max_tick_height().get().saturating_sub(bank.tick_height().get());
        if !self
            .broadcast
            .has_room(ENTRY_BYTES_MAX, ticks_to_come, bank.data_shreds_max())
        {
            return;
        }
        if let Some(batch) = self.batcher.next(bank, view, pool) {
            block.execute(batch, view, pool, out);
        }
    }

    fn time_up(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &mut self.block else { return };
        // No more ticks follow that a batch could wait for.
        block.pass_tick(block.ticks);
        self.batcher.scheduler.time_up();

        self.fill(view, pool, out);
        if self.block.as_ref().is_some_and(WorkingBlock::is_idle) {
            out.push(Effect::Progress(Progress::Filled));
        }
    }

    fn executed(&mut self, mut batch: ExecutedBatch, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        if let Some(took) = self.batcher.executed(&batch, view) {
            out.push(Effect::Timed(took));
        }

        if let Some(block) = &mut self.block
            && block.slot == batch.bank.slot()
        {
            block.register_ticks(&mut batch.bank);
            if let Some(candidate) = block.bundle.take() {
                let winner = bundle::settle(candidate, &batch, &mut pool.bundles.auction);
                block.record_bundle(winner, batch, pool, out);
                return;
            }
        }

        // A rejected transaction, such as one that has just landed in the parent, reserved units that it did not use.
        // Those that it displaced must compete again now, or later arrivals would get the space whatever they pay.
        if batch.executed.first_rejected().is_some() {
            pool.give_back(std::mem::take(&mut batch.left));
        }
        match &mut self.block {
            Some(block) if block.slot == batch.bank.slot() => block.record_batch(batch, pool, out),
            // The block was abandoned in the meantime, and another may take its transactions.
            _ => {
                pool.give_back(batch.transactions);
                pool.give_back(batch.left);
            }
        }
    }

    fn recorded(&mut self, num_hashes: u64, hash: Hash, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &mut self.block else { return };
        let Some(entry) = block.commit_batch(view.now, num_hashes, hash, pool) else {
            return;
        };
        self.broadcast.push(view.now, entry, block.ticks, false);
        self.flush(view, out);
        out.push(Effect::Progress(Progress::Idle));
    }

    fn refused(&mut self, now: Now, pool: &mut Gulfstream, out: &mut Out) {
        let Some(block) = &mut self.block else { return };
        if !block.cancel_batch(pool) {
            return;
        }
        if block.has_last_tick {
            self.end(now, Job::Freeze, pool, out);
        } else {
            out.push(Effect::Progress(Progress::Idle));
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
        out.push(Effect::Progress(Progress::Frozen));
    }

    /// Abandons a block whose parent has left the forks: nobody will accept it, and its ticks could keep this node from
    /// the fork that survives. Gulf Stream keeps resending its transactions until they are confirmed.
    fn abandon_if_orphaned(&mut self, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let Some(mut block) = self.block.take_if(|block| view.forks.get(block.parent).is_none()) else {
            return;
        };
        block.abandon(pool);
        self.broadcast.interrupt(view.config.ticks_per_slot);

        let timeline = view.forks.root_bank().cheats().timeline().cloned().unwrap_or_default();
        let parent = timeline.rpc_slot(block.parent);
        let why = format!("this node abandoned it: it builds on {parent}, and a different fork was rooted");
        out.push(Effect::Invalid { slot: block.slot, why });
        out.gulfstream(sundog_gulfstream::Input::Leading { slot: None });
        out.push(Effect::Abandoned);
    }

    fn flush(&mut self, view: &ProducerView<'_>, out: &mut Out) {
        self.broadcast.flush(view.now, self.marked, view.config, out);
    }
}
