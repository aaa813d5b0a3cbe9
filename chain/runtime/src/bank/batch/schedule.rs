//! Decides what a free worker executes next. It knows no threads or clocks, so `sundog bench scaling` runs it too.
//!
//! A transaction is *ready* once all that it depends on have finished. The ready one that begins the longest chain goes
//! first, because that chain decides when the stage can end.
//!
//! A worker takes a *chunk* of transactions at a time, which share a call of the SVM. A chunk releases its successors only
//! when all of it has finished, so chunks shrink when a chain becomes urgent, when little is ready, and toward the end.

use super::graph::Graph;
use std::{cmp::Reverse, collections::BinaryHeap, ops::Range};

/// The most work in a chunk, unless it is one transaction: sixteen cheap calls of programs, or 64 transfers.
const CHUNK_UNITS_MAX: u64 = 400_000;
/// Requested units are only an estimate, so a chain is treated as if it could take this many times as long.
const CHAIN_MARGIN: u64 = 2;
/// A chunk may use up this fraction of the time that a chain has to spare. The chain's later transactions need some too.
const SLACK_DIVISOR: u64 = 4;

struct Task {
    units: u64,
    /// The units of the longest chain that begins with it.
    chain: u64,
    /// How many of its predecessors have not finished.
    unfinished: usize,
    is_taken: bool,
    /// Its part of [`Schedule::successors`].
    successors: Range<usize>,
}

/// The progress of some workers through a [`Graph`]. Its size is that of the graph.
pub struct Schedule {
    workers: u64,
    tasks: Vec<Task>,
    successors: Vec<usize>,
    /// The ready transactions by their chains. Among equals, the earliest comes first.
    ready: BinaryHeap<(u64, Reverse<usize>)>,
    ready_units: u64,
    untaken_units: u64,
}

impl Schedule {
    /// A schedule in which nothing has been taken yet.
    #[must_use]
    pub fn new(graph: &Graph, workers: usize) -> Self {
        let units = graph.units();
        let mut successor_counts = vec![0; units.len()];
        for later in 0..units.len() {
            for &earlier in graph.predecessors(later) {
                successor_counts[earlier] += 1;
            }
        }

        let mut tasks = Vec::with_capacity(units.len());
        let mut edges = 0;
        for (position, chain) in graph.longest_chains(units).into_iter().enumerate() {
            tasks.push(Task {
                units: units[position],
                chain,
                unfinished: graph.predecessors(position).len(),
                is_taken: false,
                successors: edges..edges,
            });
            edges += successor_counts[position];
        }

        let mut schedule = Self {
            workers: workers.max(1) as u64,
            tasks,
            successors: vec![0; edges],
            ready: BinaryHeap::new(),
            ready_units: 0,
            untaken_units: units.iter().sum(),
        };
        for later in 0..units.len() {
            for &earlier in graph.predecessors(later) {
                let successors = &mut schedule.tasks[earlier].successors;
                schedule.successors[successors.end] = later;
                successors.end += 1;
            }
            schedule.release_if_ready(later);
        }
        schedule
    }

    /// How many transactions could start now.
    #[must_use]
    pub fn ready(&self) -> usize {
        self.ready.len()
    }

    /// The work that more workers could take off the first one: all that is not on the longest chain.
    pub(super) fn shareable_units(&self) -> u64 {
        let longest = self.ready.peek().map_or(0, |(chain, _)| *chain);
        self.untaken_units - longest
    }

    /// The transactions that a worker should execute next, in this order. `None` if none is ready.
    pub fn take(&mut self) -> Option<Vec<usize>> {
        let (longest, _) = *self.ready.peek()?;
        let slack = (self.untaken_units / self.workers).saturating_sub(CHAIN_MARGIN * longest);
        let fair_share = self.ready_units / self.workers;
        let budget = CHUNK_UNITS_MAX.min(slack / SLACK_DIVISOR).min(fair_share);

        let mut chunk = Vec::new();
        let mut units = 0;
        while let Some(&(_, Reverse(next))) = self.ready.peek() {
            units += self.tasks[next].units;
            if units > budget && !chunk.is_empty() {
                break;
            }
            self.ready.pop();
            self.ready_units -= self.tasks[next].units;
            self.add(next, &mut chunk);
        }

        if slack == 0 {
            self.follow_chain(&mut chunk);
        }
        Some(chunk)
    }

    /// Notes that a chunk has been executed.
    pub fn finish(&mut self, chunk: &[usize]) {
        for &finished in chunk {
            for edge in self.tasks[finished].successors.clone() {
                let successor = self.successors[edge];
                self.tasks[successor].unfinished -= 1;
                self.release_if_ready(successor);
            }
        }
    }

    /// Extends a chunk of one transaction along its chain, while that holds up no other chain for too long.
    fn follow_chain(&mut self, chunk: &mut Vec<usize>) {
        let mut last = chunk[0];
        let longest = self.tasks[last].chain;
        let mut units = self.tasks[last].units;
        let mut budget = CHUNK_UNITS_MAX;

        loop {
            let successors = &self.successors[self.tasks[last].successors.clone()];
            let chain_of = |successor: &&usize| self.tasks[**successor].chain;
            let Some(&next) = successors.iter().max_by_key(chain_of) else {
                return;
            };
            for other in successors.iter().filter(|other| **other != next) {
                budget = budget.min((longest - self.tasks[*other].chain) / SLACK_DIVISOR);
            }

            units += self.tasks[next].units;
            let waits_only_for_last = self.tasks[next].unfinished == 1;
            if units > budget || !waits_only_for_last {
                return;
            }
            self.add(next, chunk);
            last = next;
        }
    }

    fn add(&mut self, transaction: usize, chunk: &mut Vec<usize>) {
        self.tasks[transaction].is_taken = true;
        self.untaken_units -= self.tasks[transaction].units;
        chunk.push(transaction);
    }

    fn release_if_ready(&mut self, transaction: usize) {
        let task = &self.tasks[transaction];
        if task.unfinished == 0 && !task.is_taken {
            self.ready.push((task.chain, Reverse(transaction)));
            self.ready_units += task.units;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*, sample::Index};

    const UNITS: u64 = 25_000;

    fn graph(predecessors: impl IntoIterator<Item = Vec<usize>>) -> Graph {
        let mut graph = Graph::default();
        for mut predecessors in predecessors {
            graph.push(UNITS, &mut predecessors);
        }
        graph
    }

    #[test]
    fn the_readers_of_an_account_run_side_by_side_between_its_writers() {
        let readers = (1..=8).map(|_| vec![0]);
        let graph = graph([vec![]].into_iter().chain(readers).chain([(1..=8).collect()]));
        let mut schedule = Schedule::new(&graph, 8);
        assert_eq!((schedule.take(), schedule.take()), (Some(vec![0]), None));

        schedule.finish(&[0]);
        let chunks = Vec::from_iter(std::iter::from_fn(|| schedule.take()));
        assert_eq!(chunks, Vec::from_iter((1..=8).map(|reader| vec![reader])));
        chunks[1..].iter().for_each(|chunk| schedule.finish(chunk));
        assert_eq!(schedule.take(), None);

        schedule.finish(&chunks[0]);
        assert_eq!(schedule.take(), Some(vec![9]));
    }

    #[test]
    fn a_long_chain_goes_first_and_shares_its_chunks_with_nothing_else() {
        let chain = (100..200).map(|position| Vec::from_iter((position > 100).then(|| position - 1)));
        let mut schedule = Schedule::new(&graph(vec![vec![]; 100].into_iter().chain(chain)), 4);
        assert_eq!(schedule.shareable_units(), 100 * UNITS);
        assert_eq!(schedule.take(), Some((100..116).collect()));
        assert!(schedule.take().is_some_and(|chunk| chunk.len() > 1 && chunk[0] == 0));
    }

    proptest! {
        #[test]
        fn every_transaction_runs_once_and_after_its_predecessors(
            transactions in vec((1..500_000_u64, vec(any::<Index>(), 0..3)), 1..80),
            workers in 1..10_usize,
            turns in vec(any::<Index>(), 80),
        ) {
            let mut graph = Graph::default();
            for (position, (units, earlier)) in transactions.iter().enumerate() {
                let earlier = earlier.iter().filter(|_| position > 0);
                graph.push(*units, &mut earlier.map(|earlier| earlier.index(position)).collect());
            }

            let mut schedule = Schedule::new(&graph, workers);
            let mut finished = Vec::new();
            let mut running = Vec::new();
            for turn in turns {
                while running.len() < workers && let Some(chunk) = schedule.take() {
                    for (place, transaction) in chunk.iter().enumerate() {
                        let has_run = |earlier| finished.contains(earlier) || chunk[..place].contains(earlier);
                        prop_assert!(graph.predecessors(*transaction).iter().all(has_run));
                    }
                    running.push(chunk);
                }
                if !running.is_empty() {
                    let chunk = running.swap_remove(turn.index(running.len()));
                    schedule.finish(&chunk);
                    finished.extend(chunk);
                }
            }
            finished.sort_unstable();
            prop_assert_eq!(finished, Vec::from_iter(0..transactions.len()));
        }
    }
}
