//! Executes prepared transactions, on several threads where they do not affect each other.
//!
//! Two transactions can affect each other only if one writes an account in the other's [`Footprint`]. Groups of
//! transactions that do not can run on different threads. Within a group the order is kept, so the result is the same as
//! running all of them in order on one thread.
//!
//! Within a group, plain transfers are executed directly, and the other transactions wait to go to the SVM together,
//! since each call of it costs as much as a few transactions. A transfer overtakes those that wait unless it writes an
//! account in their footprints.

use super::{
    Bank, capture,
    footprint::{Access, Footprint, References},
    gates::upcoming_gates,
    svm_queue::SvmQueue,
};
use crate::svm::recording::Verdict;
use crate::{
    accounts::Stored,
    layers::Seeded,
    retained::{Execution, Kind, Subject},
    svm::{Checked, Environment, FastPath, FastTransfer, Outcome, Source, Svm, TransactionView},
};
use indexmap::IndexMap;
use rayon::prelude::*;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::{
    cell::RefCell,
    cmp::Reverse,
    collections::BTreeSet,
    ops::Range,
    sync::{Arc, OnceLock},
};
use sundog_types::{Hash, Pubkey, compact::CompactSort, vote::is_simple_vote};

/// The least work for which waking a thread is worthwhile, about a millisecond, in requested compute units: eight
/// instructions with the default limit.
const CHUNK_UNITS_MIN: u64 = 1_600_000;
/// A transaction that requests this much has raised its limit on purpose, and probably takes a millisecond by itself.
const HEAVY_UNITS: u64 = 400_000;
const EXTRA_CHUNKS_PER_THREAD: u64 = 8;
/// What a transaction in the SVM counts as, however few units it requests.
const SVM_UNITS_MIN: u64 = CHUNK_UNITS_MIN / 64;
/// The compute units of a batch of preflights: what one transaction may request.
const PREFLIGHT_UNITS_MAX: u64 = 1_400_000;
/// The smallest chunk of work that takes about a microsecond each: plain transfers, and the checks before execution.
pub(super) const LIGHT_CHUNK_MIN: usize = 256;

/// How a machine divides a batch among its threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Division {
    pub threads: usize,
    /// The least work that gets a thread of its own, in requested compute units. At least 1.
    pub chunk_units_min: u64,
}

/// Options for executing transactions.
#[derive(Clone, Copy)]
pub(super) struct ExecuteOptions {
    /// Whether outcomes list all accounts of a transaction, not only those to be stored.
    pub(super) after: bool,
    /// Whether the SVM records logs, balances, inner instructions and return data.
    pub(super) records: bool,
    /// Whether plain transfers bypass the SVM. The outcome is the same.
    pub(super) fast: bool,
    /// The least work that gets a thread of its own, in requested compute units.
    pub(super) chunk_units_min: u64,
    /// How many threads to divide the work for, if not for those of the pool.
    pub(super) threads: Option<usize>,
    /// As what outcomes carry their inputs, if the node retains executions.
    pub(super) retains: Option<Kind>,
}

impl ExecuteOptions {
    pub(super) const BLOCK: Self = Self {
        after: false,
        records: true,
        fast: true,
        chunk_units_min: CHUNK_UNITS_MIN,
        threads: None,
        retains: Some(Kind::Block),
    };
    pub(super) const SIMULATION: Self = Self {
        after: true,
        retains: None,
        ..Self::BLOCK
    };
    pub(super) const PREFLIGHT: Self = Self {
        records: false,
        retains: Some(Kind::Simulation),
        ..Self::BLOCK
    };
}

/// A transaction that passed its checks.
pub(super) enum Ready<'a> {
    /// It looks like a plain transfer. The flag says that its blockhash waives the fee.
    Fast(FastTransfer, bool),
    /// It needs the SVM.
    Svm(TransactionView<'a>, Checked),
    /// It is checked only when those before it have run, and may touch any account.
    Deferred,
}

/// A transaction's message hash, zeros if it failed before it was hashed, and what the checks said.
pub(super) type Prepared<'a> = (Hash, Result<Ready<'a>, TransactionError>);

impl Ready<'_> {
    /// `None` if it is deferred.
    pub(super) fn footprint<'a>(&'a self, transaction: &'a VersionedTransaction) -> Option<Footprint<'a>> {
        match self {
            Self::Fast(fast, _) => Some(Footprint::Transfer(fast.written_keys(transaction))),
            Self::Svm(tx, _) => Some(Footprint::General(tx)),
            Self::Deferred => None,
        }
    }

    /// An estimate of its work, in compute units.
    fn units(&self) -> u64 {
        match self {
            Self::Fast(..) => CHUNK_UNITS_MIN / LIGHT_CHUNK_MIN as u64,
            // A vote requests the default limit, and uses a hundredth of it.
            Self::Svm(tx, _) if is_simple_vote(tx.transaction()) => SVM_UNITS_MIN,
            Self::Svm(_, checked) => SVM_UNITS_MIN.max(checked.units().into()),
            Self::Deferred => SVM_UNITS_MIN,
        }
    }
}

/// Prepared transactions, each with its index in the batch.
type Ordered<'a> = Vec<(usize, Ready<'a>)>;
/// Outcomes, each with the transaction's index in the batch.
type Results = Vec<(usize, Result<Outcome, TransactionError>)>;

/// Accounts by address, `None` where there is none.
type Accounts = IndexMap<Pubkey, Option<Stored>, Seeded>;

/// What all groups of a batch share.
struct Batch<'a> {
    bank: &'a Bank,
    transactions: &'a [VersionedTransaction],
    message_hashes: &'a [Hash],
    options: ExecuteOptions,
    transfers: Option<FastPath>,
    /// What was read from the bank to form the groups, so that it is not asked again.
    fetched: Accounts,
    /// Created when the SVM is first needed.
    environment: OnceLock<Environment<'a>>,
}

/// A group that is being executed.
struct Group<'a, 'b> {
    batch: &'b Batch<'a>,
    /// The present state of the accounts that its transactions have read or written, so that the bank is asked only once
    /// for each.
    accounts: RefCell<Accounts>,
    results: Results,
    /// The message hashes of the transactions that landed among the first `noted` results.
    landed: BTreeSet<Hash>,
    noted: usize,
    /// How often the SVM was called, and whether a program was deployed.
    flushes: usize,
    deployed: bool,
}

/// Executes those of `transactions` that are ready, and returns the results of each chunk, in any order.
pub(super) fn run<'a>(
    bank: &'a Bank,
    transactions: &'a [VersionedTransaction],
    message_hashes: &'a [Hash],
    ready: Ordered<'a>,
    options: ExecuteOptions,
) -> Vec<Results> {
    let read = |key: &Pubkey| bank.state.account(key);
    let has_transfers = ready.iter().any(|(_, ready)| matches!(ready, Ready::Fast(..)));
    let minimum = bank.state.parameters.rent.minimum_balance(0);
    let transfers = has_transfers
        .then(|| FastPath::new(&read, minimum, options.after))
        .flatten();
    let mut batch = Batch {
        bank,
        transactions,
        message_hashes,
        options,
        transfers,
        fetched: no_accounts(bank),
        environment: OnceLock::new(),
    };
    let units: u64 = ready.iter().map(|(_, ready)| ready.units()).sum();
    let threads_max = options.threads.unwrap_or_else(rayon::current_num_threads);
    let threads = (units / options.chunk_units_min).min(threads_max as u64);
    if threads <= 1 || ready.iter().any(|(_, ready)| matches!(ready, Ready::Deferred)) {
        return vec![batch.run(ready)];
    }

    // Requests say little about how long heavy transactions take, so those get more chunks than there are threads. A
    // thread that is free takes the one with the largest request, which lets all finish at about the same time.
    let heavy = ready.iter().filter(|(_, ready)| ready.units() >= HEAVY_UNITS).count() as u64;
    let chunk_units = units.div_ceil(threads + heavy.min(threads * EXTRA_CHUNKS_PER_THREAD));
    let groups = groups(bank, transactions, &ready, &mut batch.fetched);
    let mut chunks = chunks(ready, groups, chunk_units);
    if heavy == 0 {
        return chunks.into_par_iter().map(|chunk| batch.run(chunk)).collect();
    }
    chunks.compact_sort_by_key(|chunk| Reverse(chunk.iter().map(|(_, ready)| ready.units()).max()));
    chunks.into_iter().par_bridge().map(|chunk| batch.run(chunk)).collect()
}

fn no_accounts(bank: &Bank) -> Accounts {
    Accounts::with_hasher(Seeded::new(&bank.state.position.parent_hash))
}

pub(super) fn environment(bank: &Bank, options: ExecuteOptions) -> Environment<'_> {
    let blockhash = bank.recent.queue().last();
    Environment {
        features: &bank.state.features,
        deployment: upcoming_gates(&bank.state),
        blockhash: (
            blockhash,
            bank.recent.queue().lamports_per_signature(&blockhash).unwrap_or(0),
        ),
        epoch_total_stake: bank.state.epoch_stake(None),
        rent: &bank.state.parameters.rent,
        settings: bank.state.parameters.settings,
        lists_accounts: options.after,
        records: options.records,
        is_replay: bank.is_replay && !bank.is_frozen(),
    }
}

impl<'a> Batch<'a> {
    fn run(&self, ready: Ordered<'a>) -> Results {
        let turn = |(index, ready): &(usize, Ready<'_>)| (*index, matches!(ready, Ready::Deferred));
        let turns: Vec<(usize, bool)> = ready.iter().map(turn).collect();
        let mut group = Group::new(self, ready.len());
        let mut queue = SvmQueue::default();
        for (index, ready) in ready {
            // If the SVM were called again, it would find the changed program in what this group wrote and cache it for
            // all banks, whether or not the batch is committed.
            if group.deployed {
                break;
            }
            group.take(index, ready, &mut queue);
        }
        if !group.deployed {
            group.flush(&mut queue);
        }
        let is_whole = group.results.len() == turns.len();
        if is_whole && (!group.deployed || group.flushes == 1) {
            return group.results;
        }
        // The SVM must not run changed programs before the next block, but it remembers which ones were changed only
        // within a single call. So it gets the whole group at once, unless a deferred transaction forces another call.
        let mut group = Group::new(self, turns.len());
        queue.clear();
        for (index, is_deferred) in turns {
            if is_deferred {
                group.take_deferred(index, &mut queue);
            } else {
                group.postpone(index, &mut queue);
            }
        }
        group.flush(&mut queue);
        group.results
    }
}

impl<'a, 'b> Group<'a, 'b> {
    fn new(batch: &'b Batch<'a>, length: usize) -> Self {
        let seed = Seeded::new(&batch.bank.state.position.parent_hash);
        let accounts = RefCell::new(IndexMap::with_capacity_and_hasher(3 * length + 4, seed));
        Self {
            batch,
            accounts,
            results: Vec::with_capacity(length),
            landed: BTreeSet::new(),
            noted: 0,
            flushes: 0,
            deployed: false,
        }
    }

    fn take(&mut self, index: usize, ready: Ready<'a>, queue: &mut SvmQueue<'a>) {
        let (fast, is_free) = match ready {
            Ready::Svm(tx, checked) => return queue.push(index, tx, checked),
            Ready::Deferred => return self.take_deferred(index, queue),
            Ready::Fast(fast, is_free) => (fast, is_free),
        };
        let transaction = &self.batch.transactions[index];
        queue.note_footprints(&self.batch.bank.state.features, |key| self.references(key));
        if fast.written_keys(transaction).iter().any(|key| queue.may_use(key)) {
            self.flush(queue);
        }
        let read = |key: &Pubkey| self.account(key).map(|(account, _)| account);
        let transfers = self.batch.transfers.as_ref();
        match transfers.and_then(|transfers| transfers.execute(transaction, fast, is_free, &read)) {
            Some(outcome) => self.done(index, Ok(outcome)),
            None => self.postpone(index, queue),
        }
    }

    /// Runs the transactions before a deferred one, and checks it on what they leave.
    fn take_deferred(&mut self, index: usize, queue: &mut SvmQueue<'a>) {
        self.flush(queue);
        let hashes = self.batch.message_hashes;
        let landed = self.results[self.noted..].iter().filter(|(_, result)| result.is_ok());
        self.landed.extend(landed.map(|(index, _)| hashes[*index]));
        self.noted = self.results.len();
        self.postpone(index, queue);
    }

    /// Checks a transaction on the group's accounts, and leaves it to the SVM, although it may look plain.
    fn postpone(&mut self, index: usize, queue: &mut SvmQueue<'a>) {
        match self.check(index) {
            Ok((tx, checked)) => queue.push(index, tx, checked),
            Err(error) => self.results.push((index, Err(error))),
        }
    }

    fn check(&self, index: usize) -> Result<(TransactionView<'a>, Checked), TransactionError> {
        let bank = self.batch.bank;
        let message_hash = &self.batch.message_hashes[index];
        let tx = bank.sanitize_on(self, &self.batch.transactions[index])?;
        let checked = bank.check(self, &tx, message_hash)?;
        if self.landed.contains(message_hash) {
            return Err(TransactionError::AlreadyProcessed);
        }
        Ok((tx, checked))
    }

    /// Makes the SVM execute the waiting transactions.
    fn flush(&mut self, queue: &mut SvmQueue<'a>) {
        if queue.transactions.is_empty() {
            return;
        }
        self.flushes += 1;
        let bank = self.batch.bank;
        let clock = &bank.cheats.clock;
        let mut start = 0;
        for run in queue.transactions.chunk_by(|a, b| clock.view_of(a) == clock.view_of(b)) {
            // A program that an earlier run changed must not come from the shared cache, nor get into it.
            let own = clock.svm_for(&bank.state, &bank.svm, clock.view_of(&run[0]), self.deployed);
            self.execute(own.as_ref().unwrap_or(&bank.svm), queue, start..start + run.len());
            start += run.len();
        }
        queue.clear();
    }

    fn execute(&mut self, svm: &Svm, queue: &SvmQueue<'a>, range: Range<usize>) {
        let environment = self
            .batch
            .environment
            .get_or_init(|| environment(self.batch.bank, self.batch.options));
        let (transactions, checks) = (&queue.transactions[range.clone()], &queue.checks[range.clone()]);
        let results = svm.execute(&*self, environment, transactions, checks);

        let Batch {
            bank,
            message_hashes,
            options,
            ..
        } = *self.batch;
        let kind = options.retains.filter(|_| capture::is_active(bank));
        for (position, mut result) in range.zip(results) {
            let (index, tx) = (queue.indexes[position], &queue.transactions[position]);
            // At this point, the group has the writes of exactly the transactions before this one.
            if let (Some(kind), Ok(outcome)) = (kind, &mut result)
                && capture::is_traceable(tx, outcome, self)
            {
                let checked = &queue.checks[position];
                let subject = Subject {
                    tx,
                    checked,
                    message_hash: message_hashes[index],
                    blockhash: environment.blockhash,
                };
                let verdict = Verdict::of(&outcome.meta, environment.records);
                let setting = capture::setting(bank, svm, environment);
                let mut execution = Execution::new(kind, setting, subject, verdict);
                execution.read_inputs(self, tx, &outcome.writes);
                outcome.retained = Some(Arc::new(execution));
            }
            self.done(index, result);
        }
    }

    fn done(&mut self, index: usize, mut result: Result<Outcome, TransactionError>) {
        if let Ok(outcome) = &mut result {
            outcome.before = outcome
                .writes
                .iter()
                .map(|(key, account)| self.replace(key, account))
                .collect();
            self.deployed |= !outcome.programs.is_empty();
        }
        self.results.push((index, result));
    }

    /// The SVM is about to read the same accounts, so this asks the bank nothing more.
    fn references(&self, key: &Pubkey) -> Option<References> {
        self.inspect(key, |stored| stored.map(|(account, _)| References::of(account)))
    }

    fn inspect<T>(&self, key: &Pubkey, look: impl FnOnce(Option<&Stored>) -> T) -> T {
        let from_bank = || match self.batch.fetched.get(key) {
            Some(fetched) => fetched.clone(),
            None => Source::account(&self.batch.bank.state, key),
        };
        look(
            self.accounts
                .borrow_mut()
                .entry(*key)
                .or_insert_with(from_bank)
                .as_ref(),
        )
    }

    /// Writes an account for the rest of the group, and returns its previous state.
    fn replace(&mut self, key: &Pubkey, account: &AccountSharedData) -> Option<AccountSharedData> {
        let state = &self.batch.bank.state;
        let written = (account.lamports() > 0).then(|| (account.clone(), state.position.slot));
        match self.accounts.get_mut().insert(*key, written) {
            Some(before) => before.map(|(account, _)| account),
            None => state.account(key),
        }
    }
}

impl Source for Group<'_, '_> {
    fn account(&self, key: &Pubkey) -> Option<Stored> {
        self.inspect(key, |stored| stored.cloned())
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.batch.bank.state.epoch_stake(vote_account)
    }

    fn has_expired(&self) -> bool {
        self.batch.bank.state.has_expired()
    }
}

/// Fills chunks with whole groups, until each has `chunk_units` of work.
fn chunks(ready: Ordered<'_>, groups: Vec<usize>, chunk_units: u64) -> Vec<Ordered<'_>> {
    let mut group_units = vec![0; ready.len()];
    for ((_, ready), group) in ready.iter().zip(&groups) {
        group_units[*group] += ready.units();
    }
    let mut chunks = Vec::new();
    let mut chunk_of_group = vec![0; ready.len()];
    let mut filled = chunk_units;
    for (position, (item, group)) in ready.into_iter().zip(groups).enumerate() {
        // A group's number is the position of its first transaction.
        if position == group {
            if filled >= chunk_units {
                chunks.push(Ordered::new());
                filled = 0;
            }
            filled += group_units[group];
            chunk_of_group[group] = chunks.len() - 1;
        }
        chunks[chunk_of_group[group]].push(item);
    }
    chunks
}

/// Keeps the first transaction, and those that cannot affect each other or it, up to [`PREFLIGHT_UNITS_MAX`].
pub(super) fn retain_independent(bank: &Bank, transactions: &[VersionedTransaction], ready: &mut Ordered<'_>) {
    if ready.len() < 2 {
        return;
    }
    let mut groups = groups(bank, transactions, ready, &mut no_accounts(bank))
        .into_iter()
        .enumerate();
    let mut units = 0;
    ready.retain(|(_, ready)| {
        let (position, group) = groups.next().expect("every transaction has a group");
        let is_kept = position == 0 || (position == group && units + ready.units() <= PREFLIGHT_UNITS_MAX);
        if is_kept {
            units += ready.units();
        }
        is_kept
    });
}

/// The transactions that use an account: its last writer, and its readers since.
#[derive(Default)]
struct Users {
    writer: Option<usize>,
    readers: Vec<usize>,
}

/// For each transaction, the number of its group: the index of the group's first transaction. The accounts that this
/// reads are added to `fetched`.
fn groups(
    bank: &Bank,
    transactions: &[VersionedTransaction],
    ready: &Ordered<'_>,
    fetched: &mut Accounts,
) -> Vec<usize> {
    let seed = Seeded::new(&bank.state.position.parent_hash);
    let mut leader: Vec<usize> = (0..ready.len()).collect();
    let mut users = IndexMap::<Pubkey, Users, Seeded>::with_capacity_and_hasher(2 * ready.len(), seed);
    fetched.reserve(2 * ready.len());
    let mut references = |key: &Pubkey| {
        let stored = fetched.entry(*key).or_insert_with(|| Source::account(&bank.state, key));
        stored.as_ref().map(|(account, _)| References::of(account))
    };

    for (position, (index, ready)) in ready.iter().enumerate() {
        let uses = |key: &Pubkey, access: Access| {
            let users = users.entry(*key).or_default();
            if let Some(writer) = users.writer {
                join(&mut leader, writer, position);
            }
            if access == Access::Write {
                for reader in users.readers.drain(..) {
                    join(&mut leader, reader, position);
                }
                users.writer = Some(position);
            } else {
                users.readers.push(position);
            }
        };
        let footprint = ready.footprint(&transactions[*index]);
        let footprint = footprint.expect("a batch with a deferred transaction is not divided");
        footprint.for_each(&bank.state.features, &mut references, uses);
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
