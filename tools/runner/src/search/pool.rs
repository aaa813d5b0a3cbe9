//! Runs batches on the search's jobs, with one thread for each run. The search decides what to run.

use super::{batch::Batch, suite::Suite};
use crate::trial::{Job, Trial};
use std::{
    thread::{self, Scope, ScopedJoinHandle},
    time::Duration,
};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The jobs of a search, each of which is idle or running one batch.
pub(super) struct Pool<'scope, 'env, 'a> {
    scope: &'scope Scope<'scope, 'env>,
    idle: Vec<&'env mut Job<'a>>,
    running: Vec<Running<'scope, 'env, 'a>>,
}

struct Running<'scope, 'env, 'a> {
    batch: Batch,
    /// The thread borrows its job, and hands it back with the result.
    thread: ScopedJoinHandle<'scope, (anyhow::Result<Trial>, &'env mut Job<'a>)>,
}

/// Lends `jobs` to `schedule` as a pool. Every run has ended when this returns, even after an error.
pub(super) fn with_pool<'env, 'a, T>(
    jobs: Vec<&'env mut Job<'a>>,
    schedule: impl FnOnce(&mut Pool<'_, 'env, 'a>) -> T,
) -> T {
    thread::scope(|scope| {
        let mut pool = Pool {
            scope,
            idle: jobs,
            running: Vec::new(),
        };
        schedule(&mut pool)
    })
}

impl Pool<'_, '_, '_> {
    pub(crate) const fn has_idle_job(&self) -> bool {
        !self.idle.is_empty()
    }

    pub(crate) fn running_batches(&self) -> Vec<&Batch> {
        self.running.iter().map(|running| &running.batch).collect()
    }

    /// Starts a batch. The caller has checked that a job is idle.
    pub(crate) fn start(&mut self, batch: Batch, suite: &Suite<'_>) {
        let job = self.idle.pop().expect("a job is idle");
        let setup = batch.setup(suite, job);
        let thread = self.scope.spawn(move || (job.run(&setup, &[]), job));
        self.running.push(Running { batch, thread });
    }

    /// Waits until a batch has finished. Returns `None` if none is running.
    pub(crate) fn wait(&mut self) -> Option<(Batch, anyhow::Result<Trial>)> {
        if self.running.is_empty() {
            return None;
        }

        loop {
            if let Some(index) = self.running.iter().position(|running| running.thread.is_finished()) {
                let Running { batch, thread } = self.running.remove(index);
                let (trial, job) = thread.join().expect("a job does not panic");
                self.idle.push(job);
                return Some((batch, trial));
            }
            thread::sleep(POLL_INTERVAL);
        }
    }
}
