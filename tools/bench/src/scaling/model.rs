//! Runs the runtime's scheduler on simulated workers, with the time that each transaction took on this machine.
//!
//! The scheduler sees only the compute units that transactions request, as it does in a node. Its own time counts, and only
//! one worker can be in it at once. The model leaves out memory bandwidth, contended cache lines and waking threads.

use std::{cmp::Reverse, collections::BinaryHeap, time::Instant};
use sundog_runtime::bank::{Graph, Schedule};

/// A block whose transactions have been timed.
pub(super) struct Recorded {
    pub(super) graph: Graph,
    /// The nanoseconds of each transaction.
    pub(super) times: Vec<u64>,
}

impl Recorded {
    pub(super) fn work_ns(&self) -> u64 {
        self.times.iter().sum()
    }

    /// The time of the longest chain of dependencies.
    pub(super) fn critical_path_ns(&self) -> u64 {
        self.graph.longest_chains(&self.times).into_iter().max().unwrap_or(0)
    }

    /// No scheduler can finish the block sooner.
    pub(super) fn bound_ns(&self, workers: usize) -> u64 {
        self.critical_path_ns().max(self.work_ns() / workers as u64)
    }

    /// When the last transaction ends on this many workers.
    pub(super) fn modeled_ns(&self, workers: usize) -> u64 {
        let mut schedule = Schedule::new(&self.graph, workers);
        // The chunks that are running, by the time at which they end.
        let mut running = BinaryHeap::new();
        let mut now = 0;

        loop {
            while running.len() < workers
                && let Some(chunk) = in_scheduler(&mut now, || schedule.take())
            {
                let work: u64 = chunk.iter().map(|transaction| self.times[*transaction]).sum();
                running.push(Reverse((now + work, chunk)));
            }

            let Some(Reverse((end, chunk))) = running.pop() else {
                return now;
            };
            now = now.max(end);
            in_scheduler(&mut now, || schedule.finish(&chunk));
        }
    }
}

/// Calls the scheduler, and moves the simulated time on by what the call took.
fn in_scheduler<T>(now: &mut u64, call: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = call();
    *now += start.elapsed().as_nanos() as u64;
    result
}
