//! Executes transactions in order, on one thread.
//!
//! Plain transfers are executed directly. The other transactions wait to go to the SVM together, which shares the cost of
//! the call and of loading their programs. A transfer overtakes those that wait, unless it writes an account in their
//! footprints.

use super::{Batch, Indexed, Ready, Results, accounts::AccountCache, environment, svm_queue::SvmQueue};
use crate::{
    bank::capture,
    retained::{Execution, Subject},
    svm::{Checked, Outcome, Source as _, Svm, TransactionView, recording::Verdict},
};
use solana_transaction_error::TransactionError;
use std::{collections::BTreeSet, mem, ops::Range, sync::Arc};
use sundog_types::{Hash, Pubkey};

pub(super) struct Executor<'a, 'b> {
    pub(super) batch: &'b Batch<'a>,
    pub(super) accounts: AccountCache<'b>,
    pub(super) results: Results,
    /// Whether a transaction has deployed, upgraded or closed a program.
    pub(super) has_deployed: bool,
    queue: SvmQueue<'a>,
    /// How often the queue has gone to the SVM.
    flushes: usize,
    /// The message hashes of the transactions that landed among the first `noted` results.
    landed: BTreeSet<Hash>,
    noted: usize,
}

impl<'a, 'b> Executor<'a, 'b> {
    pub(super) fn new(batch: &'b Batch<'a>, accounts: AccountCache<'b>, transactions: usize) -> Self {
        Self {
            batch,
            accounts,
            results: Vec::with_capacity(transactions),
            has_deployed: false,
            queue: SvmQueue::default(),
            flushes: 0,
            landed: BTreeSet::new(),
            noted: 0,
        }
    }

    /// Executes or queues transactions, until one is seen to have changed a program.
    pub(super) fn push_all(&mut self, ready: impl IntoIterator<Item = Indexed<'a>>) {
        for (index, ready) in ready {
            // If the SVM were called again, it would find the changed program among our accounts and cache it for all
            // banks, whether or not the batch is committed.
            if self.has_deployed {
                return;
            }
            self.push(index, ready);
        }
    }

    /// The results of all `count` transactions that were pushed. `None` if a changed program may have affected one.
    pub(super) fn finish(mut self, count: usize) -> Option<Results> {
        if !self.has_deployed {
            self.flush();
        }
        let is_whole = self.results.len() == count;
        if is_whole && (!self.has_deployed || self.flushes == 1) {
            Some(self.results)
        } else {
            None
        }
    }

    /// The results of transactions that do not affect each other. Those that a changed program has stopped are missing.
    pub(super) fn finish_independent(mut self) -> Results {
        self.flush();
        self.results
    }

    fn push(&mut self, index: usize, ready: Ready<'a>) {
        let (fast, is_free) = match ready {
            Ready::Svm(tx, checked) => return self.queue.push(index, tx, checked),
            Ready::Deferred => return self.push_deferred(index),
            Ready::Fast(fast, is_free) => (fast, is_free),
        };

        let transaction = self.batch.transactions[index];
        let features = &self.batch.bank.state.features;
        // The SVM is about to read the same accounts, so this asks the bank nothing more.
        self.queue
            .note_footprints(features, |key| self.accounts.references(key));
        if fast.written_keys(transaction).iter().any(|key| self.queue.may_use(key)) {
            self.flush();
        }

        let read = |key: &Pubkey| self.accounts.account(key).map(|(account, _)| account);
        let transfers = self.batch.transfers.as_ref();
        match transfers.and_then(|transfers| transfers.execute(transaction, fast, is_free, &read)) {
            Some(outcome) => self.record(index, Ok(outcome)),
            None => self.push_to_svm(index),
        }
    }

    /// Runs the transactions before a deferred one, and checks it on what they leave.
    pub(super) fn push_deferred(&mut self, index: usize) {
        self.flush();
        let hashes = self.batch.message_hashes;
        let landed = self.results[self.noted..].iter().filter(|(_, result)| result.is_ok());
        self.landed.extend(landed.map(|(index, _)| hashes[*index]));
        self.noted = self.results.len();
        self.push_to_svm(index);
    }

    /// Checks a transaction on the present accounts, and leaves it to the SVM, although it may look plain.
    pub(super) fn push_to_svm(&mut self, index: usize) {
        match self.check(index) {
            Ok((tx, checked)) => self.queue.push(index, tx, checked),
            Err(error) => self.results.push((index, Err(error))),
        }
    }

    fn check(&self, index: usize) -> Result<(TransactionView<'a>, Checked), TransactionError> {
        let bank = self.batch.bank;
        let message_hash = &self.batch.message_hashes[index];
        let tx = bank.sanitize_on(&self.accounts, self.batch.transactions[index])?;
        let checked = bank.check(&self.accounts, &tx, message_hash)?;
        if self.landed.contains(message_hash) {
            return Err(TransactionError::AlreadyProcessed);
        }
        Ok((tx, checked))
    }

    /// Makes the SVM execute the waiting transactions.
    pub(super) fn flush(&mut self) {
        if self.queue.transactions.is_empty() {
            return;
        }
        self.flushes += 1;

        let mut queue = mem::take(&mut self.queue);
        let bank = self.batch.bank;
        let clock = &bank.cheats.clock;
        let mut start = 0;
        for run in queue.transactions.chunk_by(|a, b| clock.view_of(a) == clock.view_of(b)) {
            // A program that an earlier run changed must not come from the shared cache, nor get into it.
            let own = clock.svm_for(&bank.state, &bank.svm, clock.view_of(&run[0]), self.has_deployed);
            self.execute(own.as_ref().unwrap_or(&bank.svm), &queue, start..start + run.len());
            start += run.len();
        }

        queue.clear();
        self.queue = queue;
    }

    fn execute(&mut self, svm: &Svm, queue: &SvmQueue<'a>, range: Range<usize>) {
        let Batch {
            bank,
            message_hashes,
            options,
            ..
        } = *self.batch;
        let environment = self.batch.environment.get_or_init(|| environment(bank, options));
        let transactions = &queue.transactions[range.clone()];
        let checks = &queue.checks[range.clone()];
        let results = svm.execute(&self.accounts, environment, transactions, checks);

        let kind = options.retains.filter(|_| capture::is_active(bank));
        for (position, mut result) in range.zip(results) {
            let index = queue.indexes[position];
            let tx = &queue.transactions[position];
            // At this point, the accounts have the writes of exactly the transactions before this one.
            if let (Some(kind), Ok(outcome)) = (kind, &mut result)
                && capture::is_traceable(tx, outcome, &self.accounts)
            {
                let subject = Subject {
                    tx,
                    checked: &queue.checks[position],
                    message_hash: message_hashes[index],
                    blockhash: environment.blockhash,
                };
                let verdict = Verdict::of(&outcome.meta, environment.records);
                let setting = capture::setting(bank, svm, environment);
                let mut execution = Execution::new(kind, setting, subject, verdict);
                execution.read_inputs(&self.accounts, tx, &outcome.writes);
                outcome.retained = Some(Arc::new(execution));
            }
            self.record(index, result);
        }
    }

    /// Applies a transaction's writes to the accounts, and keeps its result.
    fn record(&mut self, index: usize, mut result: Result<Outcome, TransactionError>) {
        if let Ok(outcome) = &mut result {
            let writes = outcome.writes.iter();
            outcome.before = writes
                .map(|(key, account)| self.accounts.replace(key, account))
                .collect();
            self.has_deployed |= !outcome.programs.is_empty();
        }
        self.results.push((index, result));
    }
}
