//! The block that this node is making: ticks and transactions go in, until its last tick, or until it is given up.

use super::{Effect, Frozen, Node, fee_payer_problem, job::Job};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::time::Duration;
use sundog_gulfstream::{DropReason, Step, VerifiedTransaction};
use sundog_runtime::{Bank, Executed};
use sundog_types::{Hash, Now, Slot, TickHeight, entry::Entry, stages::Stage, vote::is_simple_vote};

/// Transactions executed at a time: small enough that a batch is recorded within a tick or two.
const BATCH_TRANSACTIONS: usize = 64;
/// The most rejections of a batch that name their fee payer, so that a flood of unfunded payers does not slow the leader.
const DETAILED_MAX: usize = 16;
/// Bytes of transactions executed at a time: they fill one FEC set.
const BATCH_BYTES: usize = 28_000;
/// The most bytes in an entry: the batch, and what comes before it.
const ENTRY_BYTES_MAX: usize = BATCH_BYTES + 48;
/// The most transactions in a block: what other nodes can execute in a slot. A block of long transactions ends earlier,
/// when its slot has no more room.
const BLOCK_TRANSACTIONS: u64 = 16_384;

/// A block counts as full once it had no room for this many transactions: all that can wait. So those that queue for one
/// busy account do not keep out the others behind them.
const LEFT_MAX: usize = sundog_gulfstream::BUFFER_MAX;

/// The block being made.
#[derive(Default)]
pub(super) struct OwnBlock {
    pub(super) slot: Slot,
    pub(super) parent: Slot,
    began: Now,
    /// `None` while a job has it.
    pub(super) bank: Option<Box<Bank>>,
    /// An executed batch that waits for its entry.
    recording: Option<Recording>,
    /// Transactions that it has no room for. The next block may.
    left: Vec<VerifiedTransaction>,
    /// The recorder refused a batch: the next one is executed after the next tick.
    hold: bool,
    /// A batch was taken since the last tick. Only full ones follow until the next: each costs a round through three
    /// threads, however little it holds.
    gathers: bool,
    /// When the last batch was taken.
    taken: Now,
    /// When each batch was recorded, and how many of its transactions are not votes.
    recorded: Vec<(Now, u32)>,
    /// Set once the slot's last tick is in.
    over: bool,
    ticks: u64,
    transactions: u64,
}

struct Recording {
    id: u64,
    transactions: Vec<VerifiedTransaction>,
    executed: Box<Executed>,
    /// Those that go into the entry.
    processed: Vec<VersionedTransaction>,
}

impl OwnBlock {
    /// An empty block.
    pub(super) fn new(began: Now, parent: Slot, bank: Box<Bank>) -> Self {
        Self { slot: bank.slot(), parent, began, bank: Some(bank), ..Self::default() }
    }

    /// Whether its bank is here, and not with a job.
    pub(super) const fn has_bank(&self) -> bool {
        self.bank.is_some()
    }

    /// Whether no batch is being executed or recorded.
    pub(super) const fn is_idle(&self) -> bool {
        self.bank.is_some() && self.recording.is_none()
    }

    /// Whether its last tick is in.
    pub(super) const fn is_over(&self) -> bool {
        self.over
    }

    /// Whether it has a transaction that is not a vote.
    pub(super) fn has_user_transactions(&self) -> bool {
        self.recorded.iter().any(|(_, transactions)| *transactions > 0)
    }

    /// When the last batch was taken, if only full ones may follow it for now.
    pub(super) fn gathers_since(&self) -> Option<Now> {
        self.gathers.then_some(self.taken)
    }

    /// Does what a tick does for batching, in a block that has none. `ticks` is how many would have passed.
    pub(super) const fn pass_tick(&mut self, ticks: u64) {
        self.gathers = false;
        self.ticks = ticks;
    }

    /// The bank, if another batch may be executed on it now, while so many transactions wait.
    fn ready(&self, waiting: usize) -> Option<&Bank> {
        let has_room = self.transactions < BLOCK_TRANSACTIONS && self.left.len() < LEFT_MAX;
        let open = !self.over && !self.hold && self.recording.is_none() && has_room;
        self.bank.as_deref().filter(|_| open && (!self.gathers || waiting >= BATCH_TRANSACTIONS))
    }
}

impl Node {
    /// Adds a tick to the block, whose bank must be here.
    pub(super) fn add_tick(&mut self, height: TickHeight, num_hashes: u64, hash: Hash) {
        let block = self.leading.block.as_mut().expect("ticks are added to a block in production");
        let end = TickHeight::end_of(block.slot, self.config.ticks_per_slot);
        block.bank.as_mut().expect("ticks wait for the bank").register_tick(&hash);
        block.ticks = height.get().saturating_sub(end.saturating_sub(self.config.ticks_per_slot).get());
        block.over = height == end;
        (block.hold, block.gathers) = (false, false);
        let entry = Entry { num_hashes, hash, transactions: Vec::new() };
        self.slots.record_mut(block.slot).entries.push((&entry).into());
        self.leading.broadcast.push(self.now, entry, block.ticks, block.over);
    }

    /// Executes the next batch of transactions, if the bank is at hand and the slot has room for them.
    pub(super) fn produce(&mut self) {
        let is_vote_only =
            self.leading.block.as_ref().is_some_and(|block| self.protocol.is_vote_only(self, block.slot));
        let is_instant = self.is_instant();
        let Some(block) = &mut self.leading.block else { return };
        let Some(bank) = block.ready(self.gulfstream.held()) else { return };
        let ticks_to_come = bank.max_tick_height().get().saturating_sub(bank.tick_height().get());
        if !self.leading.broadcast.has_room(ENTRY_BYTES_MAX, ticks_to_come, bank.data_shreds_max()) {
            return;
        }
        let transactions = if is_vote_only {
            self.gulfstream.take_votes(BATCH_TRANSACTIONS, BATCH_BYTES)
        } else {
            self.gulfstream.take(BATCH_TRANSACTIONS, BATCH_BYTES)
        };
        if transactions.is_empty() {
            return;
        }
        for since in transactions.iter().filter(|each| !each.is_vote()).filter_map(VerifiedTransaction::held_since) {
            self.gulfstream.stages.note(Stage::Queue, self.now.since(since), 1);
            block.gathers = !is_instant;
        }
        block.taken = self.now;
        let bank = block.bank.take().expect("it was just looked at");
        self.out.push(Effect::Run(Job::Execute { bank, transactions }));
    }

    /// Takes an executed batch and asks for its entry.
    pub(super) fn lead_executed(
        &mut self,
        (bank, transactions, executed): (Box<Bank>, Vec<VerifiedTransaction>, Box<Executed>),
        left: Vec<VerifiedTransaction>,
    ) {
        let Some(block) = self.leading.block.as_mut().filter(|block| block.slot == bank.slot()) else {
            // The block was given up meanwhile; another one may take them.
            self.gulfstream.give_back(transactions);
            self.gulfstream.give_back(left);
            return;
        };
        let bank = block.bank.insert(bank);
        block.left.extend(left);
        let mut rejected = 0;
        for (transaction, error) in transactions.iter().zip(executed.rejections()) {
            let Some(error) = error else { continue };
            tracing::debug!(slot = %block.slot, %error, "a transaction cannot be included in this block");
            self.counters.rejected += 1;
            let step = match error {
                _ if transaction.is_vote() => continue,
                TransactionError::AlreadyProcessed => Step::Dropped(DropReason::Duplicate),
                error => {
                    rejected += 1;
                    let problem =
                        (rejected <= DETAILED_MAX).then(|| fee_payer_problem(bank, transaction.transaction(), &error));
                    Step::Rejected(problem.flatten().unwrap_or_else(|| error.to_string()).into())
                }
            };
            self.gulfstream.trail.mark(transaction.signature(), step);
        }
        let processed = executed.processed();
        if processed.is_empty() {
            self.protocol.continue_block(self);
            return;
        }
        let id = self.disk.next_id();
        let mixin = sundog_poh::mixin(&processed);
        let slot = block.slot;
        block.recording = Some(Recording { id, transactions, executed, processed });
        self.protocol.record(self, id, slot, mixin);
    }

    pub(super) fn recorded(&mut self, id: u64, entries: &[(u64, Hash)]) {
        let Some(block) = &mut self.leading.block else { return };
        let Some(recording) = block.recording.take_if(|r| r.id == id) else { return };
        let bank = block.bank.as_mut().expect("the bank stays here while its entry is recorded");
        let transactions = recording.processed;
        let mut timed = 0;
        for transaction in transactions.iter().filter(|transaction| !is_simple_vote(transaction)) {
            self.gulfstream.trail.mark(transaction.signatures.first().copied(), Step::Executed(block.slot));
            timed += 1;
        }
        self.gulfstream.stages.note(Stage::Execute, self.now.since(block.taken), timed);
        block.recorded.push((self.now, timed));
        let committed = bank.commit(*recording.executed);
        block.transactions += transactions.len() as u64;
        let (num_hashes, hash) = *entries.first().expect("one entry for one mixin");
        let (slot, ticks) = (block.slot, block.ticks);
        let entry = Entry { num_hashes, hash, transactions };
        self.slots.record_mut(slot).entries.push((&entry).into());
        self.leading.broadcast.push(self.now, entry, ticks, false);
        self.keep_transactions(slot, committed);
        self.broadcast_pump();
        self.protocol.continue_block(self);
    }

    pub(super) fn refused(&mut self, id: u64) {
        let Some(block) = &mut self.leading.block else { return };
        let Some(recording) = block.recording.take_if(|r| r.id == id) else { return };
        self.gulfstream.give_back(recording.transactions);
        block.hold = true;
        if block.over {
            self.freeze_block(Job::Freeze);
        } else {
            self.protocol.continue_block(self);
        }
    }

    /// Ends the block, and hands its bank to a job that freezes it.
    pub(super) fn freeze_block(&mut self, job: impl FnOnce(Box<Bank>) -> Job) {
        let Some(mut block) = self.leading.block.take_if(|b| b.bank.is_some()) else { return };
        self.gulfstream.give_back(std::mem::take(&mut block.left));
        let bank = block.bank.take().expect("checked above");
        self.slots.record_mut(block.slot).ended = Some(self.now);
        self.leading.freezing = Some(block);
        self.gulf(sundog_gulfstream::Input::Leading { slot: None });
        self.out.push(Effect::Run(job(bank)));
    }

    /// Takes the frozen bank of the own block.
    pub(super) fn own_bank_frozen(&mut self, bank: Box<Bank>) {
        if self.leading.freezing.as_ref().is_some_and(|freezing| freezing.slot == bank.slot()) {
            self.protocol.own_bank_frozen(self, bank);
        }
    }

    /// Adds our frozen block to the forks.
    pub(super) fn complete_own_block(&mut self, bank: Box<Bank>) {
        let slot = bank.slot();
        let freezing = self.leading.freezing.as_ref().expect("our block was being frozen");
        // Its last set may have been made before or after the bank was frozen.
        let block_id = self.leading.broadcast.last_root(slot);
        let frozen = Frozen { bank: (*bank).into(), mine: true, block_id, transactions: freezing.transactions };
        let ms = self.now.since(freezing.began).min(Duration::from_secs(3_600)).as_millis() as u64;
        for (at, transactions) in &freezing.recorded {
            self.gulfstream.stages.note(Stage::Block, self.now.since(*at), *transactions);
        }
        let timed = freezing.recorded.iter().map(|(_, transactions)| transactions).sum();
        self.slots.record_mut(slot).awaits_votes = Some((self.now, timed));
        self.on_frozen(frozen, super::replay::Tally { ms, ..Default::default() });
        // Consensus says first what to build on.
        self.settle();
        self.leading.freezing = None;
    }

    /// Gives the block up if it builds on a fork that the root has left: nobody will ever accept it, and its ticks
    /// could keep this node from the fork that survives. Its transactions are still sent until they are in a confirmed
    /// block.
    pub(super) fn lead_rooted(&mut self) {
        let forks = &self.slots;
        let Some(block) = self.leading.block.take_if(|block| forks.get(block.parent).is_none()) else { return };
        self.gulfstream.give_back(block.left);
        if let Some(recording) = block.recording {
            self.gulfstream.give_back(recording.transactions);
        }
        self.leading.broadcast.interrupt(self.config.ticks_per_slot);
        self.slots.renew(block.slot);
        let why = format!("this node abandoned it: it builds on {}, and a different fork was rooted", block.parent);
        self.mark_dead(block.slot, why);
        self.gulf(sundog_gulfstream::Input::Leading { slot: None });
        self.protocol.own_block_abandoned(self);
        self.broadcast_pump();
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::rig::Rig;
    use std::sync::Arc;
    use sundog_ledger::{Ledger, MemoryStore};
    use sundog_types::{Pubkey, store::Store as _};

    /// The only validator, in the middle of a block of its own, of which a set has left.
    pub(crate) fn in_the_middle() -> (Rig, Slot) {
        let mut rig = Rig::new(&[1_000]);
        let ready = |block: &OwnBlock| block.slot > Slot::new(10) && block.bank.is_some() && block.ticks > 20;
        rig.run_until(|node| node.leading.block.as_ref().is_some_and(ready));
        let slot = rig.node.leading.block.as_ref().expect("it is made").slot;
        (rig, slot)
    }

    #[test]
    fn the_next_batch_is_with_the_pool_before_the_one_before_it_leaves_and_ticks_need_not_wait() {
        let (mut rig, slot) = in_the_middle();
        let (now, node) = (rig.now, &mut rig.node);
        let tick = || Entry { num_hashes: 8, ..Entry::default() };
        for _ in 0..1_300 {
            node.leading.broadcast.push(now, tick(), 20, false);
        }
        node.leading.broadcast.push(now, tick(), 64, true);
        node.broadcast_pump();
        let job = node.out.drain(..).find_map(|effect| match effect {
            Effect::Run(job @ Job::Shred(_)) => Some(job),
            _ => None,
        });
        let done =
            job.expect("the first batch is shredded at once").run(&sundog_types::sign::Verifier::without_memory());
        node.done(done);
        assert!(node.out.iter().any(|effect| matches!(effect, Effect::Run(Job::Shred(_)))), "the pool works on");
        rig.settle();
        let late = now.after(Duration::from_millis(50));
        let due = rig.node.leading.broadcast.poll_timeout();
        assert!(due.is_none_or(|due| due <= late), "slot {slot} waits for nothing");
    }

    #[test]
    fn a_node_that_shuts_down_in_order_may_lead_all_slots_after_the_last_begun() {
        let (rig, slot) = in_the_middle();
        let led = || Ledger::new(Arc::<MemoryStore>::clone(&rig.store)).last_led().expect("memory");
        assert!(led() > Some(slot), "the following slots are its own, too");
        let mut out = Vec::new();
        rig.node.shut_down(&mut out);
        for effect in out {
            let Effect::Write { batch, durable: None } = effect else { panic!("nothing waits any more") };
            rig.store.commit(&batch, false).expect("memory");
        }
        assert_eq!(led(), Some(slot));
    }

    #[test]
    fn what_was_under_way_for_a_block_given_up_does_not_get_into_the_next_one() {
        let (mut rig, slot) = in_the_middle();
        let (now, node) = (rig.now, &mut rig.node);
        let block = node.leading.block.as_mut().expect("it is made");
        let bank = block.bank.take().expect("it was chosen so");
        let executed = Box::new(bank.execute(&[]));
        let parent = node.slots.get(block.parent).expect("it is frozen").bank.clone();
        let next = Box::new(Bank::child(&parent, slot.saturating_add(1), node.config.identity));
        node.leading.block = Some(OwnBlock::new(now, parent.slot(), next));
        node.lead_executed((bank, Vec::new(), executed), Vec::new());
        let block = node.leading.block.as_ref().expect("the next one");
        let slots = (block.slot, block.bank.as_ref().map(|bank| bank.slot()));
        assert_eq!(slots, (slot.next(), Some(slot.next())), "the old bank is let go");
    }

    /// Sends transactions as a client.
    fn send(rig: &mut Rig, transactions: &[VersionedTransaction]) {
        let packets =
            transactions.iter().map(|each| sundog_types::transaction::encode_transaction(each).into()).collect();
        rig.give(crate::Input::Transactions { source: sundog_gulfstream::Source::Client(None), packets });
    }

    #[test]
    fn transactions_that_trickle_in_share_one_entry_for_each_tick_and_are_timed_in_every_stage() {
        let (mut rig, slot) = in_the_middle();
        let (payer, blockhash) = (rig.keys[0].0.insecure_clone(), rig.node.slots.root_bank().last_blockhash());
        for lamports in 1..=10 {
            send(&mut rig, &[crate::payments::transfer(&payer, &Pubkey::from([9; 32]), lamports << 20, blockhash)]);
        }
        assert_eq!(rig.node.gulfstream.held(), 9, "the first does not wait");
        rig.run_until(|node| node.gulfstream.held() == 0);
        let recorded = rig.node.leading.block.as_ref().and_then(|block| block.recorded.last());
        assert_eq!(recorded.map(|(_, transactions)| *transactions), Some(9));
        rig.run_until(|node| node.roots.confirmed >= slot);
        assert_eq!(Stage::ALL.map(|stage| rig.node.gulfstream.stages.of(stage).counts.iter().sum::<u64>()), [10; 5]);
    }

    #[test]
    fn a_queue_for_one_busy_account_does_not_keep_other_transactions_out_of_the_block() {
        use solana_instruction::Instruction;
        let (mut rig, slot) = in_the_middle();
        let (busy, blockhash) = (rig.keys[0].0.insecure_clone(), rig.node.slots.root_bank().last_blockhash());
        // Each reserves over a million units of its payer's account, so that only a part of each batch has room.
        let costly = |number: u32| {
            let data = [&[2][..], &(1_300_000 + number).to_le_bytes()].concat();
            let call = |program_id, data| Instruction { program_id, accounts: Vec::new(), data };
            let calls = [call(crate::payments::COMPUTE_BUDGET, data), call(Pubkey::default(), Vec::new())];
            crate::payments::signed(&busy, &calls, blockhash)
        };
        send(&mut rig, &(0..3_000).map(costly).collect::<Vec<_>>());
        assert!(rig.node.leading.block.as_ref().is_some_and(|block| block.left.len() > 1_024));
        let faucet = solana_keypair::Keypair::new_from_array([201; 32]);
        let other = [crate::payments::transfer(&faucet, &Pubkey::from([9; 32]), 1 << 20, blockhash)];
        send(&mut rig, &other);
        rig.run_until(|node| node.slots.get(slot).is_some());
        let bank = &rig.node.slots.get(slot).expect("it is frozen").bank;
        assert_eq!(bank.signature_status(&other[0].signatures[0]), Some((slot.get(), Ok(()))));
    }
}
