//! The threads that do the node's heavy work.

use super::throttle::Throttle;
use crate::run::process::watch::ThreadGuard;
use std::{
    collections::VecDeque,
    sync::{
        Arc, Condvar, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
};
use sundog_backend::handles::shell::Shell;
use sundog_gossip::ValueCache;
use sundog_node::{Input, Job};
use sundog_types::lock;

/// How many batches of each priority may wait for a thread. The node keeps at most a tenth of this in flight, so it
/// never blocks on this queue while the workers block on its input queue.
const WAITING_MAX: usize = 65_536;
/// One batch in this many is a background batch even if urgent ones wait, because votes also arrive through gossip.
const BACKGROUND_EVERY: u64 = 4;

/// The worker pool. Blocks and votes go before work that unverified peers can cause. Each priority is a FIFO queue.
///
/// Idle workers sleep at once. Rayon's threads spin first, which suits thousands of small tasks, but would cost a tenth
/// of a localnet's CPU time here. So only the parallel parts within a job run on rayon's pool.
pub(crate) struct Workers {
    queue: Arc<Queue>,
}

#[derive(Default)]
struct Queue {
    batches: Mutex<Batches>,
    not_empty: Condvar,
    not_full: Condvar,
    /// Batches that are waiting or running.
    unfinished: AtomicUsize,
    gossip_cache: Arc<ValueCache>,
}

/// The batches that wait for a thread.
#[derive(Default)]
struct Batches {
    urgent: VecDeque<Vec<Job>>,
    background: VecDeque<Vec<Job>>,
    /// How often a worker has asked for a batch.
    polls: u64,
    /// Whether no more batches will come.
    closed: bool,
}

impl Batches {
    fn next(&mut self) -> Option<Vec<Job>> {
        self.polls += 1;
        if self.polls.is_multiple_of(BACKGROUND_EVERY) {
            self.background.pop_front().or_else(|| self.urgent.pop_front())
        } else {
            self.urgent.pop_front().or_else(|| self.background.pop_front())
        }
    }
}

impl Queue {
    /// Queues a batch. Blocks while the queue for its priority is full.
    fn push(&self, batch: Vec<Job>) {
        let can_wait = batch.iter().all(Job::can_wait);
        let mut batches = lock(&self.batches);
        loop {
            let queue = if can_wait {
                &mut batches.background
            } else {
                &mut batches.urgent
            };
            if queue.len() < WAITING_MAX {
                queue.push_back(batch);
                break;
            }
            batches = self.not_full.wait(batches).unwrap_or_else(PoisonError::into_inner);
        }
        drop(batches);
        self.not_empty.notify_one();
    }

    /// Blocks until there is a batch. Returns `None` once the queue is closed and empty.
    fn take(&self) -> Option<Vec<Job>> {
        let mut batches = lock(&self.batches);
        loop {
            let was_full = batches.urgent.len().max(batches.background.len()) >= WAITING_MAX;
            if let Some(batch) = batches.next() {
                drop(batches);
                if was_full {
                    self.not_full.notify_all();
                }
                return Some(batch);
            }
            if batches.closed {
                return None;
            }
            batches = self.not_empty.wait(batches).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

/// Starts rayon's pool with `threads` threads, or one per core if that is 0, and returns that number. Call it before
/// anything uses a bank: that would start a pool of the default size, which cannot be changed.
pub(crate) fn start_shared_pool(threads: usize) -> std::io::Result<usize> {
    let threads = match threads {
        0 => std::thread::available_parallelism()?.get(),
        threads => threads,
    };

    // This fails if the pool already exists, in which case we use that one.
    let _ = rayon::ThreadPoolBuilder::new()
        .num_threads(threads)
        .thread_name(|number| format!("shares-{number}"))
        .build_global();
    Ok(threads)
}

impl Workers {
    /// Starts `threads` workers, or one per core if that is 0. They end when this is dropped.
    pub(crate) fn start(threads: usize, shell: &Shell, new_guard: impl Fn() -> ThreadGuard) -> std::io::Result<Self> {
        let threads = start_shared_pool(threads)?;
        let queue = Arc::<Queue>::default();
        for number in 0..threads {
            let queue = Arc::clone(&queue);
            let lanes = shell.lanes.clone();
            let guard = new_guard();
            let verifier = Arc::clone(&shell.verifier);
            let throttle = Throttle::new(shell.faults.clone());

            let thread = std::thread::Builder::new().name(format!("work-{number}"));
            thread.spawn(move || {
                let _guard = guard;
                while let Some(jobs) = queue.take() {
                    // This returns false once the node has stopped.
                    let deliver = |done| lanes.answer(Input::Done(done));
                    let mut results = Job::run_all(jobs, &verifier, &queue.gossip_cache);
                    let node_is_running = if throttle.is_on() {
                        // The jobs run as the iterator advances. No result may reach the node before the delay is over.
                        let results: Vec<_> = throttle.run_single_threaded(|| results.collect());
                        results.into_iter().all(deliver)
                    } else {
                        results.all(deliver)
                    };
                    if !node_is_running {
                        return;
                    }
                    queue.unfinished.fetch_sub(1, Ordering::Release);
                }
            })?;
        }
        Ok(Self { queue })
    }

    /// Queues a batch of jobs for one worker. Their results reach the node through its consensus queue.
    pub(crate) fn run(&self, jobs: Vec<Job>) {
        self.queue.unfinished.fetch_add(1, Ordering::Relaxed);
        // If the threads are gone, they have ended the process.
        self.queue.push(jobs);
    }

    /// The gossip values that the threads have verified lately.
    pub(super) fn gossip_cache(&self) -> Arc<ValueCache> {
        Arc::clone(&self.queue.gossip_cache)
    }

    /// Whether the result of every job has been delivered.
    pub(crate) fn is_idle(&self) -> bool {
        self.queue.unfinished.load(Ordering::Acquire) == 0
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        lock(&self.queue.batches).closed = true;
        self.queue.not_empty.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn gossip() -> Vec<Job> {
        vec![Job::CheckGossip {
            from: ([127, 0, 0, 1], 1).into(),
            bytes: Bytes::new(),
        }]
    }

    fn shreds(id: u64) -> Vec<Job> {
        vec![Job::VerifyShreds { id, items: Vec::new() }]
    }

    #[test]
    fn urgent_batches_go_first_without_starving_background_batches() {
        let queue = Queue::default();
        for _ in 0..1_000 {
            queue.push(gossip());
        }
        for id in 0..6 {
            queue.push(shreds(id));
        }

        let taken: Vec<&str> = (0..9)
            .filter_map(|_| queue.take())
            .map(|batch| batch[0].name())
            .collect();
        let block = "verify_shreds";
        let other = "check_gossip";
        assert_eq!(taken, [block, block, block, other, block, block, block, other, other]);
    }

    #[test]
    fn a_full_queue_blocks_the_producer_and_a_closed_queue_is_drained() {
        let queue = Arc::new(Queue::default());
        for _ in 0..WAITING_MAX {
            queue.push(gossip());
        }

        let shared = Arc::clone(&queue);
        let producer = std::thread::spawn(move || shared.push(gossip()));
        assert!(queue.take().is_some());
        producer.join().expect("there is room now");

        lock(&queue.batches).closed = true;
        assert_eq!(std::iter::from_fn(|| queue.take()).count(), WAITING_MAX);
    }
}
