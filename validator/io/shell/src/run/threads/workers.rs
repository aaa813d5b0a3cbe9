//! The threads that do the node's heavy work.

use super::throttle::Throttle;
use crate::run::process::watch::Watch;
use std::{
    collections::VecDeque,
    sync::{
        Arc, Condvar, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
};
use sundog_gossip::ValueCache;
use sundog_handles::shell::Shell;
use sundog_node::{Input, Job};
use sundog_types::lock;

/// How many batches of each kind may wait for a thread. The node keeps at most a tenth of this under way, so that it
/// never waits here while its answers wait for it.
const WAITING_MAX: usize = 65_536;
/// One batch in this many is taken from those that can wait, even if there are urgent ones: votes also come by gossip.
const DEFERRED_EVERY: u64 = 4;

/// Hands jobs to the threads: first blocks and votes, then work that strangers can cause. Each kind is done in order of
/// arrival.
///
/// Threads that wait for a job sleep at once. (Those of a pool for divided work first spin for a while, which suits
/// work that comes in thousands of small pieces, but took a tenth of all the processor time of a localnet.) Work that a
/// job divides itself goes to rayon's pool, which sleeps until then.
pub(crate) struct Workers {
    queue: Arc<Queue>,
}

#[derive(Default)]
struct Queue {
    batches: Mutex<Batches>,
    arrived: Condvar,
    room: Condvar,
    /// Batches that are waiting or running.
    unfinished: AtomicUsize,
    values: Arc<ValueCache>,
}

/// The batches that wait for a thread.
#[derive(Default)]
struct Batches {
    urgent: VecDeque<Vec<Job>>,
    deferred: VecDeque<Vec<Job>>,
    taken: u64,
    /// Whether no more batches will come.
    closed: bool,
}

impl Batches {
    fn next(&mut self) -> Option<Vec<Job>> {
        self.taken += 1;
        let (first, second) = match self.taken.is_multiple_of(DEFERRED_EVERY) {
            true => (&mut self.deferred, &mut self.urgent),
            false => (&mut self.urgent, &mut self.deferred),
        };
        first.pop_front().or_else(|| second.pop_front())
    }
}

impl Queue {
    /// Queues a batch; waits for room.
    fn push(&self, batch: Vec<Job>) {
        let can_wait = batch.iter().all(Job::can_wait);
        let mut batches = lock(&self.batches);
        loop {
            let queue = if can_wait {
                &mut batches.deferred
            } else {
                &mut batches.urgent
            };
            if queue.len() < WAITING_MAX {
                queue.push_back(batch);
                break;
            }
            batches = self.room.wait(batches).unwrap_or_else(PoisonError::into_inner);
        }
        drop(batches);
        self.arrived.notify_one();
    }

    /// The next batch; `None` once none is left and no more will come.
    fn take(&self) -> Option<Vec<Job>> {
        let mut batches = lock(&self.batches);
        loop {
            let full = batches.urgent.len().max(batches.deferred.len()) >= WAITING_MAX;
            if let Some(batch) = batches.next() {
                drop(batches);
                if full {
                    self.room.notify_all();
                }
                return Some(batch);
            }
            if batches.closed {
                return None;
            }
            batches = self.arrived.wait(batches).unwrap_or_else(PoisonError::into_inner);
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
    // Fails if there is a pool already, which then serves as well.
    let _ = rayon::ThreadPoolBuilder::new()
        .num_threads(threads)
        .thread_name(|number| format!("shares-{number}"))
        .build_global();
    Ok(threads)
}

impl Workers {
    /// Starts `threads` of them, or as many as there are processors if that is 0. They end when this is dropped.
    pub(crate) fn start(threads: usize, shell: &Shell, watch: impl Fn() -> Watch) -> std::io::Result<Self> {
        let threads = start_shared_pool(threads)?;
        let queue = Arc::<Queue>::default();
        for number in 0..threads {
            let (queue, lanes, watch) = (Arc::clone(&queue), shell.lanes.clone(), watch());
            let (verifier, throttle) = (Arc::clone(&shell.verifier), Throttle::new(shell.faults.clone()));
            std::thread::Builder::new()
                .name(format!("work-{number}"))
                .spawn(move || {
                    let _watch = watch;
                    while let Some(jobs) = queue.take() {
                        let answer = |done| lanes.answer(Input::Done(done));
                        let mut results = Job::run_all(jobs, &verifier, &queue.values);
                        let is_heard = if throttle.is_on() {
                            throttle
                                .run_undivided(|| Vec::from_iter(results))
                                .into_iter()
                                .all(answer)
                        } else {
                            results.all(answer)
                        };
                        if !is_heard {
                            return;
                        }
                        queue.unfinished.fetch_sub(1, Ordering::Release);
                    }
                })?;
        }
        Ok(Self { queue })
    }

    /// Runs jobs one after the other. Their answers come through the consensus lane.
    pub(crate) fn run(&self, jobs: Vec<Job>) {
        self.queue.unfinished.fetch_add(1, Ordering::Relaxed);
        // If the threads are gone, they have ended the process.
        self.queue.push(jobs);
    }

    /// The gossip values that the threads have verified lately.
    pub(super) fn values(&self) -> Arc<ValueCache> {
        Arc::clone(&self.queue.values)
    }

    /// Whether every job has been answered.
    pub(crate) fn is_idle(&self) -> bool {
        self.queue.unfinished.load(Ordering::Acquire) == 0
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        lock(&self.queue.batches).closed = true;
        self.queue.arrived.notify_all();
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
    fn blocks_go_before_what_strangers_send_and_do_not_starve_it() {
        let queue = Queue::default();
        (0..1_000).for_each(|_| queue.push(gossip()));
        (0..6).for_each(|id| queue.push(shreds(id)));
        let taken: Vec<&str> = (0..9)
            .filter_map(|_| queue.take())
            .map(|batch| batch[0].name())
            .collect();
        let (block, other) = ("verify_shreds", "check_gossip");
        assert_eq!(taken, [block, block, block, other, block, block, block, other, other]);
    }

    #[test]
    fn a_full_queue_makes_whoever_hands_in_wait_and_a_closed_one_is_emptied() {
        let queue = Arc::new(Queue::default());
        (0..WAITING_MAX).for_each(|_| queue.push(gossip()));
        let waits = Arc::clone(&queue);
        let waiting = std::thread::spawn(move || waits.push(gossip()));
        assert!(queue.take().is_some());
        waiting.join().expect("there is room now");
        lock(&queue.batches).closed = true;
        assert_eq!(std::iter::from_fn(|| queue.take()).count(), WAITING_MAX);
    }
}
