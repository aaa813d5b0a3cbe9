//! The block in production: its bank, and the one batch of transactions that is being executed or recorded.

use super::batch::{Batch, ENTRY_TRANSACTIONS_MAX, entry_length};
use super::bundle::ExecutedBundle;
use super::outbid::trace_outbid;
use super::ports::{ExecutedBatch, Out, ProducerView};
use super::tick_queue::Tick;
use crate::{
    fee_payer::{fee_payer_problem, is_about_payer},
    job::{Job, replay::BlockStats},
    replay::progress::{Contents, Frozen, NewBlock},
};
use solana_transaction_error::TransactionError;
use std::time::Duration;
use sundog_gulfstream::{DropReason, Gulfstream, Rejection, Step, VerifiedTransaction, bundles::Candidate};
use sundog_runtime::{Bank, Executed};
use sundog_types::{
    Hash, Now, Slot, TickHeight,
    alpenglow::Outline,
    entry::Entry,
    stages::{Stage, Stages},
};

/// The most rejections in a batch that name their fee payer, so that a flood of unfunded payers does not slow the leader.
const DETAILED_REJECTIONS_MAX: usize = 16;
/// The most transactions in a block: what other nodes can replay in a slot. Long transactions run out of shreds sooner.
const BLOCK_TRANSACTIONS_MAX: usize = 16_384;
/// A block is full once this many transactions have exceeded its cost limits. The limit is Gulf Stream's whole buffer,
/// so that transactions for one busy account do not keep out the others behind them.
const LEFT_MAX: usize = sundog_gulfstream::BUFFER_MAX;

#[derive(Default)]
pub(crate) struct WorkingBlock {
    pub(crate) slot: Slot,
    pub(crate) parent: Slot,
    pub(crate) began: Now,
    ended: Now,
    /// `None` while a job has it.
    pub(crate) bank: Option<Box<Bank>>,
    recording: Option<Recording>,
    /// The bundle that is being executed.
    pub(super) bundle: Option<Candidate>,
    /// The bundle that is being recorded.
    winner: Option<ExecutedBundle>,
    /// The ticks that were added while a job had the bank. The block's tick count bounds them.
    unregistered_ticks: Vec<Hash>,
    /// Transactions that exceeded the cost limits, and wait for the next block.
    pub(crate) left: Vec<VerifiedTransaction>,
    /// The recorder refused a batch, so the next one waits for a tick.
    awaits_tick: bool,
    /// A batch was taken since the last tick. Only batches that fill an entry follow until the next tick, because even a small
    /// batch costs a round trip through three threads.
    is_coalescing: bool,
    /// When the last batch was taken.
    batch_taken_at: Now,
    /// When each entry was recorded, and how many of its transactions are not votes.
    pub(crate) recorded: Vec<(Now, u32)>,
    pub(crate) ticks: u64,
    pub(super) has_last_tick: bool,
    pub(super) contents: Contents,
    /// `None` if the PoH recorder paces the block.
    pub(super) timed: Option<WithoutPoh>,
}

/// What a block without Proof of History keeps instead.
pub(super) struct WithoutPoh {
    pub(super) ends: Now,
    /// The hash of its last entry.
    pub(super) last_hash: Hash,
    /// Its parent, and its FEC sets so far. They make up the block id.
    pub(super) outline: Outline,
}

/// The transactions of an executed batch that wait for their entries. There is at least one, and none was rejected.
struct Recording {
    transactions: Vec<VerifiedTransaction>,
    executed: Box<Executed>,
}

impl WorkingBlock {
    pub(super) fn new(began: Now, bank: Box<Bank>) -> Self {
        Self {
            slot: bank.slot(),
            parent: bank.parent_slot(),
            began,
            bank: Some(bank),
            ..Self::default()
        }
    }

    /// Whether no batch is being executed or recorded.
    pub(crate) const fn is_idle(&self) -> bool {
        self.bank.is_some() && self.recording.is_none()
    }

    pub(super) fn has_user_transactions(&self) -> bool {
        self.recorded.iter().any(|(_, transactions)| *transactions > 0)
    }

    /// When the last batch was taken, if only full ones may follow it until the next tick.
    pub(crate) fn coalescing_since(&self) -> Option<Now> {
        if self.is_coalescing {
            Some(self.batch_taken_at)
        } else {
            None
        }
    }

    /// Sets the number of ticks that have passed in the slot, and lets a batch that waited for a tick go ahead.
    pub(super) const fn pass_tick(&mut self, ticks: u64) {
        self.is_coalescing = false;
        self.awaits_tick = false;
        self.ticks = ticks;
    }

    pub(super) fn add_tick(&mut self, tick: &Tick, ticks_per_slot: u64) -> Entry {
        match &mut self.bank {
            Some(bank) => bank.register_tick(&tick.hash),
            None => self.unregistered_ticks.push(tick.hash),
        }

        let end = TickHeight::end_of(self.slot, ticks_per_slot);
        let start = end.saturating_sub(ticks_per_slot);
        // The ticks of skipped slots come before `start`, and count as zero.
        self.pass_tick(tick.height.get().saturating_sub(start.get()));
        self.has_last_tick = tick.height == end;
        assert!(
            self.bank.is_some() || !self.has_last_tick,
            "the last tick changes the bank, so it must wait for it"
        );

        let entry = Entry {
            num_hashes: tick.num_hashes,
            hash: tick.hash,
            transactions: Vec::new(),
        };
        self.contents.entries.push((&entry).into());
        entry
    }

    /// The bank, if the block may take a batch.
    pub(super) fn bank_for_batch(&self, pool: &Gulfstream) -> Option<&Bank> {
        let is_full = self.contents.transactions.len() >= BLOCK_TRANSACTIONS_MAX || self.left.len() >= LEFT_MAX;
        let has_whole_entry = pool.held() >= ENTRY_TRANSACTIONS_MAX || pool.bundles.auction.is_ready(self.slot);
        let waits = self.awaits_tick || (self.is_coalescing && !has_whole_entry);
        if is_full || waits || self.has_last_tick || self.recording.is_some() {
            None
        } else {
            self.bank.as_deref()
        }
    }

    pub(super) fn execute(&mut self, batch: Batch, view: &ProducerView<'_>, pool: &mut Gulfstream, out: &mut Out) {
        let transactions = match batch {
            Batch::Singles(transactions) => transactions,
            Batch::Bundle(candidate) => self.bundle.insert(candidate).transactions.clone(),
        };

        let non_votes = transactions.iter().filter(|transaction| !transaction.is_vote());
        for since in non_votes.filter_map(VerifiedTransaction::held_since) {
            pool.stages.note(Stage::Queue, view.now.since(since), 1);
            self.is_coalescing = view.config.policies.production.coalesces_batches;
        }

        let bank = self.bank.take().expect("the block is ready for a batch");
        self.batch_taken_at = view.now;
        out.run(Job::Execute { bank, transactions });
    }

    /// Brings a bank that returns from its job up to the block's ticks.
    pub(super) fn register_ticks(&mut self, bank: &mut Bank) {
        for hash in self.unregistered_ticks.drain(..) {
            bank.register_tick(&hash);
        }
    }

    /// Accepts all of an executed bundle, or drops its result.
    pub(super) fn accept_bundle(
        &mut self,
        winner: Option<ExecutedBundle>,
        batch: ExecutedBatch,
        pool: &mut Gulfstream,
        out: &mut Out,
    ) {
        self.winner = winner;
        if self.winner.is_some() {
            self.accept_batch(batch, pool, out);
        } else {
            self.bank = Some(batch.bank);
        }
    }

    /// Reports the rejected transactions of an executed batch, and keeps the others to be recorded.
    pub(super) fn accept_batch(&mut self, batch: ExecutedBatch, pool: &mut Gulfstream, out: &mut Out) {
        let ExecutedBatch {
            bank,
            transactions,
            mut executed,
            left,
            ..
        } = batch;
        let bank = self.bank.insert(bank);
        self.left.extend(left);

        let mut rejected = 0;
        let mut processed = Vec::with_capacity(transactions.len());
        for (transaction, error) in transactions.into_iter().zip(executed.rejections()) {
            let Some(error) = &error else {
                processed.push(transaction);
                continue;
            };

            tracing::debug!(slot = %self.slot, %error, "a transaction cannot be included in this block");
            out.counters().rejected += 1;
            if transaction.is_vote() {
                continue;
            }

            let step = if *error == TransactionError::AlreadyProcessed {
                Step::Dropped(DropReason::Duplicate)
            } else {
                rejected += 1;
                let problem = if rejected <= DETAILED_REJECTIONS_MAX {
                    fee_payer_problem(bank, transaction.transaction(), error)
                } else {
                    None
                };
                Step::Rejected(
                    rejection_for(error),
                    problem.unwrap_or_else(|| error.to_string()).into(),
                )
            };
            pool.tracer.mark(transaction.traced_signature(), step);
        }

        if !processed.is_empty() {
            executed.remove_rejected();
            self.recording = Some(Recording {
                transactions: processed,
                executed,
            });
        }
    }

    /// The mixin of the next entry of the executed batch. `None` once all of it is recorded.
    pub(super) fn next_mixin(&self) -> Option<Hash> {
        let waiting = &self.recording.as_ref()?.transactions;
        let entry = waiting[..entry_length(waiting)].iter();
        let transactions = Vec::from_iter(entry.map(VerifiedTransaction::transaction));
        Some(sundog_poh::mixin_of(&transactions))
    }

    /// Commits the transactions of the next entry, now that it is part of the hash chain, and returns the entry.
    pub(super) fn commit_entry(
        &mut self,
        now: Now,
        num_hashes: u64,
        hash: Hash,
        pool: &mut Gulfstream,
    ) -> Option<Entry> {
        let recording = self.recording.as_mut()?;
        if let Some(winner) = self.winner.take() {
            pool.bundles
                .auction
                .note_winner(now, &winner.candidate, &winner.written);
        }

        let length = entry_length(&recording.transactions);
        let executed = recording.executed.split_first(length);
        let mut processed = Vec::with_capacity(length);
        let mut non_votes = 0;
        for transaction in recording.transactions.drain(..length) {
            if !transaction.is_vote() {
                pool.tracer
                    .mark(transaction.traced_signature(), Step::Executed(self.slot));
                non_votes += 1;
            }
            processed.push(transaction.into_transaction());
        }
        if recording.transactions.is_empty() {
            self.recording = None;
        }
        pool.stages
            .note(Stage::Execute, now.since(self.batch_taken_at), non_votes);
        self.recorded.push((now, non_votes));

        let bank = self
            .bank
            .as_mut()
            .expect("the bank stays here while its entry is recorded");
        self.contents.transactions.extend(bank.commit(executed));
        let entry = Entry {
            num_hashes,
            hash,
            transactions: processed,
        };
        self.contents.entries.push((&entry).into());
        Some(entry)
    }

    /// Gives what is not recorded of the executed batch back to Gulf Stream. Returns false if there is none.
    pub(super) fn cancel_batch(&mut self, pool: &mut Gulfstream) -> bool {
        let Some(recording) = self.recording.take() else {
            return false;
        };
        match self.winner.take() {
            Some(winner) => pool.bundles.auction.requeue(winner.candidate, self.slot),
            None => pool.requeue(recording.transactions),
        }
        self.awaits_tick = true;
        true
    }

    pub(super) fn abandon(&mut self, pool: &mut Gulfstream) {
        pool.requeue(std::mem::take(&mut self.left));
        self.cancel_batch(pool);
        if let Some(candidate) = self.bundle.take() {
            pool.bundles.auction.requeue(candidate, self.slot);
        }
    }

    /// Takes the bank out to freeze it.
    pub(super) fn end(&mut self, now: Now, pool: &mut Gulfstream) -> Box<Bank> {
        let bank = self.bank.take().expect("a block ends between two batches");
        if !self.left.is_empty() {
            pool.note_full_block();
            trace_outbid(&bank, &self.contents.transactions, &mut self.left, &mut pool.tracer);
        }

        pool.requeue(std::mem::take(&mut self.left));
        self.ended = now;
        bank
    }

    pub(super) fn complete(mut self, now: Now, last_root: Option<Hash>, stages: &mut Stages) -> NewBlock {
        let bank = self.bank.take().expect("its bank is frozen");
        if let Some(timed) = &self.timed {
            bank.set_block_id(timed.outline.id());
        }
        for (at, transactions) in &self.recorded {
            stages.note(Stage::Block, now.since(*at), *transactions);
        }

        let contents = std::mem::take(&mut self.contents);
        let transactions = contents.transactions.len() as u64;
        let frozen = Frozen {
            bank: bank.into(),
            mine: true,
            block_id: last_root,
            transactions,
        };
        let ms = now.since(self.began).min(Duration::from_secs(3_600)).as_millis() as u64;
        NewBlock {
            frozen,
            contents,
            stats: BlockStats {
                ms,
                ..BlockStats::default()
            },
            ended: self.ended,
        }
    }
}

const fn rejection_for(error: &TransactionError) -> Rejection {
    match error {
        TransactionError::BlockhashNotFound => Rejection::Blockhash,
        _ if is_about_payer(error) => Rejection::FeePayer,
        _ => Rejection::Invalid,
    }
}
