//! Executes a stage on several threads, each transaction as soon as those that it depends on have finished.
//!
//! No worker ever waits. One that finds nothing ready ends, and one that makes more ready starts others. The pool's
//! threads therefore verify signatures and hashes whenever execution has nothing for them.

use super::{
    Batch, Division, Indexed, Results,
    accounts::{AccountCache, Accounts, written_in},
    executor::Executor,
    graph::{Plan, Users},
    schedule::Schedule,
};
use crate::{
    accounts::Stored,
    bank::footprint::References,
    runs::fingerprint,
    svm::{Outcome, Source},
};
use std::sync::Mutex;
use sundog_types::{Pubkey, lock};

/// Executes a stage on top of what `executor` has done so far, and returns the number of chunks. `None` if the batch must
/// start over on one thread.
pub(super) fn run<'a>(executor: &mut Executor<'a, '_>, stage: Vec<Indexed<'a>>, division: Division) -> Option<usize> {
    if !executor.has_deployed {
        executor.flush();
    }
    if executor.has_deployed {
        return None;
    }

    let batch = executor.batch;
    let footprints = stage
        .iter()
        .filter_map(|(index, ready)| ready.footprint(batch.transactions[*index]));
    executor
        .accounts
        .prefetch(footprints.flat_map(|footprint| footprint.listed()));
    let plan = Plan::new(batch, &stage, &executor.accounts);
    let schedule = Schedule::new(&plan.graph, division.threads);
    if schedule.shareable_units() < division.thread_units_min {
        executor.push_all(stage);
        return Some(0);
    }

    let workers = Workers {
        batch,
        threads: division.threads,
        accounts: SharedAccounts::new(batch, executor.accounts.all(), &plan.users),
        progress: Mutex::new(Progress {
            schedule,
            untaken: stage.into_iter().map(Some).collect(),
            workers: 1,
            results: Some(Vec::new()),
        }),
    };
    match division.seed {
        Some(seed) => workers.simulate(seed),
        None => rayon::in_place_scope(|scope| workers.work(scope)),
    }

    let chunks = lock(&workers.progress).results.take()?;
    let written = workers.accounts.written;
    for (account, written) in executor.accounts.all().values_mut().zip(written) {
        if let Some(written) = written {
            *account = lock(&written).take();
        }
    }
    let count = chunks.len();
    executor.results.extend(chunks.into_iter().flatten());
    Some(count)
}

struct Workers<'a, 'b> {
    batch: &'b Batch<'a>,
    threads: usize,
    accounts: SharedAccounts<'a, 'b>,
    progress: Mutex<Progress<'a>>,
}

struct Progress<'a> {
    schedule: Schedule,
    /// The transactions of the stage, until a worker takes them.
    untaken: Vec<Option<Indexed<'a>>>,
    /// How many workers have been started and have not ended.
    workers: usize,
    /// The results of each finished chunk. `None` once the stage is given up.
    results: Option<Vec<Results>>,
}

struct Chunk<'a> {
    /// The positions of its transactions in the stage.
    positions: Vec<usize>,
    transactions: Vec<Indexed<'a>>,
}

impl<'a> Progress<'a> {
    fn take(&mut self) -> Option<Chunk<'a>> {
        self.results.as_ref()?;
        let positions = self.schedule.take()?;
        let take = |position: &usize| self.untaken[*position].take().expect("each is scheduled once");
        let transactions = positions.iter().map(take).collect();
        Some(Chunk {
            positions,
            transactions,
        })
    }

    fn finish(&mut self, positions: &[usize], results: Option<Results>) {
        self.schedule.finish(positions);
        match (&mut self.results, results) {
            (Some(all), Some(results)) => all.push(results),
            _ => self.results = None,
        }
    }
}

impl<'a> Workers<'a, '_> {
    /// One worker: executes chunks until none is ready.
    fn work<'scope>(&'scope self, scope: &rayon::Scope<'scope>) {
        let mut progress = lock(&self.progress);
        while let Some(chunk) = progress.take() {
            let more_workers = progress.schedule.ready().min(self.threads - progress.workers);
            progress.workers += more_workers;
            drop(progress);

            for _ in 0..more_workers {
                scope.spawn(|scope| self.work(scope));
            }
            let results = self.execute(chunk.transactions);

            progress = lock(&self.progress);
            progress.finish(&chunk.positions, results);
        }
        progress.workers -= 1;
    }

    /// Does what the workers could do, on this thread. Any running chunk may be the next to finish.
    fn simulate(&self, seed: u64) {
        let mut progress = lock(&self.progress);
        let mut running = Vec::new();
        let mut random = seed;
        loop {
            while running.len() < self.threads
                && let Some(chunk) = progress.take()
            {
                running.push(chunk);
            }
            if running.is_empty() {
                return;
            }

            random = fingerprint(&random.to_le_bytes());
            let chunk = running.swap_remove((random % running.len() as u64) as usize);
            let results = self.execute(chunk.transactions);
            progress.finish(&chunk.positions, results);
        }
    }

    /// Executes a chunk and shares its writes. `None` if the rest of the stage cannot build on them.
    fn execute(&self, transactions: Vec<Indexed<'a>>) -> Option<Results> {
        let count = transactions.len();
        let accounts = AccountCache::new(&self.batch.bank.state, &self.accounts, count);
        let mut executor = Executor::new(self.batch, accounts, count);
        executor.push_all(transactions);

        let results = executor.finish(count)?;
        for (index, result) in &results {
            if let Ok(outcome) = result {
                self.accounts.publish(*index, outcome)?;
            }
        }
        Some(results)
    }
}

/// The accounts of a stage. The graph ensures that nobody reads an account while it is written, so no lock is contended
/// for long.
struct SharedAccounts<'a, 'b> {
    batch: &'b Batch<'a>,
    before: &'b Accounts,
    users: &'b [Users],
    /// The present state of each account that the stage may write, by its index in `before`.
    written: Vec<Option<Mutex<Option<Stored>>>>,
}

impl<'a, 'b> SharedAccounts<'a, 'b> {
    fn new(batch: &'b Batch<'a>, before: &'b Accounts, users: &'b [Users]) -> Self {
        let mut written = Vec::with_capacity(users.len());
        for (account, users) in before.values().zip(users) {
            written.push(users.last_writer.map(|_| Mutex::new(account.clone())));
        }
        Self {
            batch,
            before,
            users,
            written,
        }
    }

    /// The present state of an account, if the stage may write it.
    fn written(&self, key: &Pubkey) -> Option<(usize, &Mutex<Option<Stored>>)> {
        let index = self.before.get_index_of(key)?;
        Some((index, self.written.get(index)?.as_ref()?))
    }

    /// Shows a transaction's writes to those that depend on it. `None` if they make the graph wrong.
    fn publish(&self, transaction: usize, outcome: &Outcome) -> Option<()> {
        // Only a single call of the SVM can keep later transactions from running the changed program.
        if !outcome.programs.is_empty() {
            return None;
        }

        for ((key, after), before) in outcome.writes.iter().zip(&outcome.before) {
            let (index, present) = self.written(key)?;
            // Later users of this account now read another one, such as its mint, and the graph does not order them with
            // the writers of that.
            let misses_a_read = self.users[index].last_index > transaction
                && References::new_target(before.as_ref(), after).is_some_and(|target| self.written(&target).is_some());
            if misses_a_read {
                return None;
            }
            *lock(present) = written_in(&self.batch.bank.state, after);
        }
        Some(())
    }
}

impl Source for SharedAccounts<'_, '_> {
    fn account(&self, key: &Pubkey) -> Option<Stored> {
        let Some((index, _, before)) = self.before.get_full(key) else {
            return Source::account(&self.batch.bank.state, key);
        };
        match self.written.get(index) {
            Some(Some(present)) => lock(present).clone(),
            _ => before.clone(),
        }
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.batch.bank.state.epoch_stake(vote_account)
    }
}
