//! Executes prepared transactions, on several threads where they do not affect each other.
//!
//! Two transactions can affect each other only if they share an account that one of them writes. Groups of transactions
//! that do not can run on different threads. Within a group the order is kept, so the result is the same as running all
//! of them in order on one thread.
//!
//! Within a group, plain transfers are executed directly. The transactions between two of them go to the SVM together.

use super::{Bank, clock_offset::ClockView, gates::upcoming_gates};
use crate::{
    layers::{Accounts, Seeded},
    svm::{Checked, Environment, FastPath, FastTransfer, Outcome, Source, Svm},
};
use indexmap::IndexMap;
use rayon::prelude::*;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_transaction::{sanitized::SanitizedTransaction, versioned::VersionedTransaction};
use solana_transaction_error::TransactionError;
use std::sync::OnceLock;
use sundog_types::Pubkey;

/// The fewest transactions for which starting a thread is worthwhile.
const CHUNK_MIN: usize = 8;
/// The same for work that takes about a microsecond each: plain transfers, and the checks before execution.
pub(super) const LIGHT_CHUNK_MIN: usize = 256;

/// Options for executing transactions.
#[derive(Clone, Copy)]
pub(super) struct ExecuteOptions {
    /// Whether outcomes list all accounts of a transaction, not only those to be stored.
    pub(super) after: bool,
    /// Whether plain transfers bypass the SVM. The outcome is the same.
    pub(super) fast: bool,
}

/// A transaction that passed its checks.
pub(super) enum Ready {
    /// It looks like a plain transfer. The flag says that its blockhash waives the fee.
    Fast(FastTransfer, bool),
    /// It needs the SVM.
    Svm(Box<(SanitizedTransaction, Checked)>),
}

/// Prepared transactions, each with its index in the batch.
type Ordered = Vec<(usize, Ready)>;
/// Outcomes, each with the transaction's index in the batch.
type Results = Vec<(usize, Result<Outcome, TransactionError>)>;

/// What all groups of a batch share.
struct Batch<'a> {
    bank: &'a Bank,
    transactions: &'a [VersionedTransaction],
    transfers: Option<FastPath>,
    /// Created when the SVM is first needed.
    environment: OnceLock<Environment<'a>>,
}

/// A group that is being executed.
struct Group<'a> {
    batch: &'a Batch<'a>,
    /// What its transactions have written so far.
    written: Accounts,
    /// Transactions that the SVM executes next.
    waiting: Vec<(usize, (SanitizedTransaction, Checked))>,
    results: Results,
    /// How often the SVM was called, and whether a program was deployed.
    flushes: usize,
    deployed: bool,
}

/// Executes those of `transactions` that are ready.
pub(super) fn run(
    bank: &Bank,
    transactions: &[VersionedTransaction],
    ready: Ordered,
    options: ExecuteOptions,
) -> Results {
    let read = |key: &Pubkey| bank.state.account(key);
    let fast = ready.iter().filter(|(_, ready)| matches!(ready, Ready::Fast(..))).count();
    let minimum = bank.state.parameters.rent.minimum_balance(0);
    let transfers = (fast > 0).then(|| FastPath::new(&read, minimum, options.after)).flatten();
    let batch = Batch { bank, transactions, transfers, environment: OnceLock::new() };
    let threads = rayon::current_num_threads();
    if threads == 1 || (ready.len() - fast < 2 * CHUNK_MIN && fast < 2 * LIGHT_CHUNK_MIN) {
        return batch.run(ready);
    }
    let chunks = chunks(transactions, ready, threads, Seeded::new(&bank.state.position.parent_hash));
    chunks.into_par_iter().flat_map_iter(|chunk| batch.run(chunk)).collect()
}

fn environment(bank: &Bank) -> Environment<'_> {
    let blockhash = bank.queue.last();
    Environment {
        features: &bank.state.features,
        deployment: upcoming_gates(&bank.state),
        blockhash: (blockhash, bank.queue.lamports_per_signature(&blockhash).unwrap_or(0)),
        epoch_total_stake: bank.state.epoch_stake(None),
        rent: &bank.state.parameters.rent,
        settings: bank.state.parameters.settings,
    }
}

impl<'a> Batch<'a> {
    fn run(&'a self, ready: Ordered) -> Results {
        let indexes: Vec<usize> = ready.iter().map(|(index, _)| *index).collect();
        let mut group = Group::new(self, ready.len());
        for (index, ready) in ready {
            // If the SVM were called again, it would find the changed program in what this group wrote and cache it for
            // all banks, whether or not the batch is committed.
            if group.deployed {
                break;
            }
            group.take(index, ready);
        }
        if !group.deployed {
            group.flush();
        }
        let is_whole = group.results.len() == indexes.len();
        if is_whole && (!group.deployed || group.flushes == 1) {
            return group.results;
        }
        // The SVM must not run changed programs before the next block, but it remembers which ones were changed only
        // within a single call. So it gets the whole group at once.
        let mut group = Group::new(self, indexes.len());
        for index in indexes {
            group.postpone(index);
        }
        group.flush();
        group.results
    }
}

impl<'a> Group<'a> {
    fn new(batch: &'a Batch<'a>, length: usize) -> Self {
        let written = Accounts::with_hasher(Seeded::new(&batch.bank.state.position.parent_hash));
        Self { batch, written, waiting: Vec::new(), results: Vec::with_capacity(length), flushes: 0, deployed: false }
    }

    fn take(&mut self, index: usize, ready: Ready) {
        let (fast, is_free) = match ready {
            Ready::Svm(ready) => return self.waiting.push((index, *ready)),
            Ready::Fast(fast, is_free) => (fast, is_free),
        };
        self.flush();
        let transaction = &self.batch.transactions[index];
        let read = |key: &Pubkey| self.account(key).map(|(account, _)| account);
        let transfers = self.batch.transfers.as_ref();
        match transfers.and_then(|transfers| transfers.execute(transaction, fast, is_free, &read)) {
            Some(outcome) => self.done(index, Ok(outcome)),
            None => self.postpone(index),
        }
    }

    /// Leaves a transaction to the SVM.
    fn postpone(&mut self, index: usize) {
        match self.batch.bank.ready_for_svm(&self.batch.transactions[index]) {
            Ok(ready) => self.waiting.push((index, ready)),
            Err(error) => self.results.push((index, Err(error))),
        }
    }

    /// Makes the SVM execute the waiting transactions.
    fn flush(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        self.flushes += 1;
        let (indexes, (transactions, checks)): (Vec<usize>, (Vec<SanitizedTransaction>, Vec<Checked>)) =
            self.waiting.drain(..).unzip();
        let bank = self.batch.bank;
        let is_paused = bank.cheats.clock.is_paused();
        if bank.cheats.clock.slots_ahead == 0 && !is_paused {
            return self.execute(&bank.svm, &indexes, &transactions, &checks);
        }
        let mut start = 0;
        for run in transactions.chunk_by(|a, b| ClockView::of(a, is_paused) == ClockView::of(b, is_paused)) {
            // A program that an earlier run changed must not come from the shared cache, nor get into it.
            let own =
                bank.cheats.clock.svm_for(&bank.state, &bank.svm, ClockView::of(&run[0], is_paused), self.deployed);
            let range = start..start + run.len();
            start = range.end;
            self.execute(own.as_ref().unwrap_or(&bank.svm), &indexes[range.clone()], run, &checks[range]);
        }
    }

    fn execute(&mut self, svm: &Svm, indexes: &[usize], transactions: &[SanitizedTransaction], checks: &[Checked]) {
        let environment = self.batch.environment.get_or_init(|| environment(self.batch.bank));
        let results = svm.execute(&*self, environment, transactions, checks);
        for (index, result) in indexes.iter().zip(results) {
            self.done(*index, result);
        }
    }

    fn done(&mut self, index: usize, result: Result<Outcome, TransactionError>) {
        if let Ok(outcome) = &result {
            self.written.extend(outcome.writes.iter().cloned());
            self.deployed |= !outcome.programs.is_empty();
        }
        self.results.push((index, result));
    }
}

impl Source for Group<'_> {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)> {
        match self.written.get(key) {
            Some(account) => (account.lamports() > 0).then(|| (account.clone(), self.batch.bank.state.position.slot)),
            None => Source::account(&self.batch.bank.state, key),
        }
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.batch.bank.state.epoch_stake(vote_account)
    }
}

/// Groups transactions that must stay in order, and distributes the groups over at most `threads` chunks.
fn chunks(transactions: &[VersionedTransaction], ready: Ordered, threads: usize, seed: Seeded) -> Vec<Ordered> {
    let groups = groups(transactions, &ready, seed);
    let size = ready.len().div_ceil(threads).max(CHUNK_MIN);
    // A group's number is the index of its first transaction, so the groups are in the order of these.
    let mut of_group: Vec<Ordered> = groups.iter().map(|_| Ordered::new()).collect();
    for (item, group) in ready.into_iter().zip(groups) {
        of_group[group].push(item);
    }
    let mut chunks = vec![Ordered::new()];
    for group in of_group.into_iter().filter(|group| !group.is_empty()) {
        if chunks.last().is_some_and(|chunk| chunk.len() >= size) {
            chunks.push(Ordered::new());
        }
        chunks.last_mut().expect("there is one").extend(group);
    }
    chunks
}

/// The transactions that use an account: its last writer, and its readers since.
#[derive(Default)]
struct Users {
    writer: Option<usize>,
    readers: Vec<usize>,
}

/// For each transaction, the number of its group: the index of the group's first transaction.
fn groups(transactions: &[VersionedTransaction], ready: &Ordered, seed: Seeded) -> Vec<usize> {
    let mut leader: Vec<usize> = (0..ready.len()).collect();
    let mut users = IndexMap::<Pubkey, Users, Seeded>::with_capacity_and_hasher(2 * ready.len(), seed);
    for (position, (index, ready)) in ready.iter().enumerate() {
        let mut uses = |key: &Pubkey, written: bool| {
            let users = users.entry(*key).or_default();
            if let Some(writer) = users.writer {
                join(&mut leader, writer, position);
            }
            if written {
                for reader in users.readers.drain(..) {
                    join(&mut leader, reader, position);
                }
                users.writer = Some(position);
            } else {
                users.readers.push(position);
            }
        };
        match ready {
            // The programs of a plain transfer are reserved, so no transaction writes them.
            Ready::Fast(fast, _) => {
                let keys = transactions[*index].message.static_account_keys();
                keys[..fast.written].iter().for_each(|key| uses(key, true));
            }
            Ready::Svm(ready) => {
                let message = ready.0.message();
                let keys = message.account_keys();
                keys.iter().enumerate().for_each(|(index, key)| uses(key, message.is_writable(index)));
            }
        }
    }
    (0..ready.len()).map(|position| find(&mut leader, position)).collect()
}

fn find(leader: &mut [usize], mut position: usize) -> usize {
    while leader[position] != position {
        leader[position] = leader[leader[position]];
        position = leader[position];
    }
    position
}

fn join(leader: &mut [usize], a: usize, b: usize) {
    let (a, b) = (find(leader, a), find(leader, b));
    leader[a.max(b)] = a.min(b);
}
