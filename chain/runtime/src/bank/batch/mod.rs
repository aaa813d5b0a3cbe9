//! Executes a batch of prepared transactions, with the result that they have in order.
//!
//! ```text
//!   little work:  executor
//!   much work:    graph --> schedule --> parallel --> an executor for each chunk
//! ```
//!
//! Two transactions can affect each other only if one writes an account in the other's [`Footprint`]. A deferred
//! transaction has no footprint yet, so it divides its batch into *stages*, which run one after another.

mod accounts;
mod executor;
pub(super) mod graph;
mod parallel;
pub(super) mod schedule;
mod svm_queue;

use super::{Bank, footprint::Footprint, gates::upcoming_gates, memory::BATCH_BYTES_MAX};
use crate::{
    retained::Kind,
    svm::{Checked, Environment, FastPath, FastTransfer, Outcome, Source as _, TransactionView},
};
use accounts::AccountCache;
use executor::Executor;
use graph::{Graph, Plan};
use solana_account::ReadableAccount as _;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::{collections::VecDeque, sync::OnceLock};
use sundog_types::{Hash, vote::is_simple_vote};

/// The least work for which waking a thread is worthwhile, about a millisecond, in requested compute units: eight
/// instructions with the default limit.
const THREAD_UNITS_MIN: u64 = 1_600_000;
/// What a transaction in the SVM counts as, however few units it requests.
const SVM_UNITS_MIN: u64 = THREAD_UNITS_MIN / 64;
/// The compute units of a batch of preflights: what one transaction may request.
const PREFLIGHT_UNITS_MAX: u64 = 1_400_000;
/// A batch is never ended before this many transactions, so a bundle always runs whole.
const SURE_TO_RUN: usize = 64;
/// The smallest chunk of work that takes about a microsecond each: plain transfers, and the checks before execution.
pub(super) const LIGHT_CHUNK_MIN: usize = 256;

/// How a machine divides a batch among its threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Division {
    pub threads: usize,
    /// The least work for which another thread is woken, in requested compute units. At least 1.
    pub thread_units_min: u64,
    /// With a seed, the threads are simulated, and the seed decides which of them finishes next.
    pub seed: Option<u64>,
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
    /// How to divide the work, if not among the threads of the pool.
    pub(super) division: Option<Division>,
    /// As what outcomes carry their inputs, if the node retains executions.
    pub(super) retains: Option<Kind>,
    /// Whether a long batch ends early if the accounts that it writes are large.
    pub(super) bounds_memory: bool,
}

impl ExecuteOptions {
    pub(super) const BLOCK: Self = Self {
        after: false,
        records: true,
        fast: true,
        division: None,
        retains: Some(Kind::Block),
        bounds_memory: false,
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
/// A prepared transaction, with its index in the batch.
pub(super) type Indexed<'a> = (usize, Ready<'a>);
/// Outcomes in any order, each with the transaction's index in the batch.
type Results = Vec<(usize, Result<Outcome, TransactionError>)>;

impl Ready<'_> {
    /// `None` if it is deferred.
    pub(super) fn footprint<'a>(&'a self, transaction: &'a VersionedTransaction) -> Option<Footprint<'a>> {
        match self {
            Self::Fast(fast, _) => Some(Footprint::Transfer(fast.written_keys(transaction))),
            Self::Svm(tx, _) => Some(Footprint::General(tx)),
            Self::Deferred => None,
        }
    }

    const fn is_deferred(&self) -> bool {
        matches!(self, Self::Deferred)
    }

    /// An estimate of its work, in compute units.
    fn units(&self) -> u64 {
        match self {
            Self::Fast(..) => THREAD_UNITS_MIN / LIGHT_CHUNK_MIN as u64,
            // A vote requests the default limit, and uses a hundredth of it.
            Self::Svm(tx, _) if is_simple_vote(tx.transaction()) => SVM_UNITS_MIN,
            Self::Svm(_, checked) => SVM_UNITS_MIN.max(checked.units().into()),
            Self::Deferred => SVM_UNITS_MIN,
        }
    }
}

/// What a batch did.
pub(super) struct Finished {
    pub(super) results: Results,
    /// How many pieces of it were handed to threads. Zero if it ran in order.
    pub(super) chunks: usize,
    /// The index of the first transaction that was left out to save memory, or the length of the batch.
    pub(super) end: usize,
}

/// What all executors of a batch share.
pub(super) struct Batch<'a> {
    bank: &'a Bank,
    transactions: &'a [&'a VersionedTransaction],
    message_hashes: &'a [Hash],
    options: ExecuteOptions,
    transfers: Option<FastPath>,
    /// Created when the SVM is first needed.
    environment: OnceLock<Environment<'a>>,
}

impl<'a> Batch<'a> {
    pub(super) fn new(
        bank: &'a Bank,
        transactions: &'a [&'a VersionedTransaction],
        message_hashes: &'a [Hash],
        ready: &[Indexed<'a>],
        options: ExecuteOptions,
    ) -> Self {
        let has_transfers = ready.iter().any(|(_, ready)| matches!(ready, Ready::Fast(..)));
        let transfers = if has_transfers {
            let minimum = bank.state.parameters.rent.minimum_balance(0);
            FastPath::new(&|key| bank.state.account(key), minimum, options.after)
        } else {
            None
        };
        Self {
            bank,
            transactions,
            message_hashes,
            options,
            transfers,
            environment: OnceLock::new(),
        }
    }

    /// Executes the transactions that passed their checks.
    pub(super) fn run(&self, mut ready: Vec<Indexed<'a>>) -> Finished {
        let mut executor = self.executor(ready.len());
        let mut end = self.transactions.len();
        if self.options.bounds_memory
            && let Some(position) = self.first_beyond_memory(&ready, &mut executor.accounts)
        {
            (end, _) = ready[position];
            ready.truncate(position);
        }

        let turns: Vec<(usize, bool)> = ready
            .iter()
            .map(|(index, ready)| (*index, ready.is_deferred()))
            .collect();
        if let Some((results, chunks)) = self.run_stages(executor, ready) {
            return Finished { results, chunks, end };
        }

        // The SVM must not run changed programs before the next block, but it remembers which ones were changed only
        // within a single call. So it gets the whole batch at once, unless a deferred transaction forces another call.
        let mut executor = self.executor(turns.len());
        for (index, is_deferred) in turns {
            if is_deferred {
                executor.push_deferred(index);
            } else {
                executor.push_to_svm(index);
            }
        }
        executor.flush();
        Finished {
            results: executor.results,
            chunks: 0,
            end,
        }
    }

    /// The position of the first transaction for which memory is short. Each keeps its own copy of what it writes until
    /// the batch is committed. The accounts stay in the cache, so the SVM does not read them again.
    fn first_beyond_memory(&self, ready: &[Indexed<'a>], accounts: &mut AccountCache<'_>) -> Option<usize> {
        if ready.len() <= SURE_TO_RUN {
            return None;
        }
        let footprints = ready
            .iter()
            .map(|(index, ready)| ready.footprint(self.transactions[*index]));
        accounts.prefetch(footprints.clone().flatten().flat_map(Footprint::writes));

        let length = |key| accounts.account(key).map_or(0, |(account, _)| account.data().len());
        let mut bytes = 0;
        for (position, footprint) in footprints.enumerate() {
            bytes += match footprint {
                Some(footprint) => footprint.writes().map(length).sum(),
                // What a deferred transaction writes is not known yet.
                None => BATCH_BYTES_MAX / SURE_TO_RUN,
            };
            if bytes > BATCH_BYTES_MAX && position >= SURE_TO_RUN {
                return Some(position);
            }
        }
        None
    }

    /// The results, and the number of chunks. `None` if a transaction changed a program that later ones may call, or the
    /// footprint of a later one.
    fn run_stages(&self, mut executor: Executor<'a, '_>, ready: Vec<Indexed<'a>>) -> Option<(Results, usize)> {
        let count = ready.len();
        let mut chunks = 0;

        let mut ready = VecDeque::from(ready);
        while !ready.is_empty() {
            // A deferred transaction is a stage of its own.
            let deferred = ready.iter().position(|(_, ready)| ready.is_deferred());
            let length = deferred.unwrap_or(ready.len()).max(1);
            let units = ready.iter().take(length).map(|(_, ready)| ready.units()).sum();
            let stage = ready.drain(..length);

            let division = self.division();
            if length > 1 && division.threads > 1 && 2 * division.thread_units_min <= units {
                chunks += parallel::run(&mut executor, stage.collect(), division)?;
            } else {
                executor.push_all(stage);
            }
        }

        let results = executor.finish(count)?;
        Some((results, chunks))
    }

    /// Executes the transactions that depend on no earlier one, up to [`PREFLIGHT_UNITS_MAX`]. The first always runs.
    pub(super) fn run_independent(&self, mut ready: Vec<Indexed<'a>>) -> Results {
        let mut executor = self.executor(ready.len());
        if ready.len() > 1 {
            let graph = Plan::new(self, &ready, &executor.accounts).graph;
            let mut units = 0;
            let mut position = 0;
            ready.retain(|(_, ready)| {
                let fits = units + ready.units() <= PREFLIGHT_UNITS_MAX;
                let is_kept = position == 0 || (fits && graph.predecessors(position).is_empty());
                if is_kept {
                    units += ready.units();
                }
                position += 1;
                is_kept
            });
        }

        executor.push_all(ready);
        executor.finish_independent()
    }

    /// Which of these transactions must wait for which. None of them may be deferred.
    pub(super) fn graph(&self, ready: &[Indexed<'a>]) -> Graph {
        Plan::new(self, ready, &self.executor(ready.len()).accounts).graph
    }

    fn division(&self) -> Division {
        self.options.division.unwrap_or_else(|| Division {
            threads: rayon::current_num_threads(),
            thread_units_min: THREAD_UNITS_MIN,
            seed: None,
        })
    }

    fn executor(&self, transactions: usize) -> Executor<'a, '_> {
        let accounts = AccountCache::new(&self.bank.state, &self.bank.state, transactions);
        Executor::new(self, accounts, transactions)
    }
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
