//! How the execution of a block scales with cores: modeled for many, and measured on those that this machine has.

mod model;

use crate::{
    execute::{Scene, child, keypair, one_core},
    keep,
    tps::{
        accounts::{block_of, land_in_memory},
        load::{Load, Users},
    },
};
use clap::{Args, value_parser};
use model::Recorded;
use rayon::{ThreadPool, ThreadPoolBuilder};
use serde::Serialize;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeMap, sync::Arc, time::Instant};
use sundog_runtime::{
    Bank,
    bank::{Schedule, reference::dependencies},
};
use sundog_terminal::{say, say_json};

/// Every time is the least of this many runs, because other processes can only add to it.
const RUNS: usize = 7;
/// A heavy transaction takes about as long as this many others.
const HEAVY_WEIGHT: usize = 10;

/// Arguments of `sundog bench scaling`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog bench scaling
  sundog bench scaling --workers 4,16,64 --transactions 10000")]
pub(crate) struct ScalingArgs {
    /// Numbers of workers to model. Those that this machine has cores for also run on real threads.
    #[arg(long, value_delimiter = ',', default_value = "1,2,8,32", value_parser = value_parser!(u16).range(1..=1_024))]
    workers: Vec<u16>,
    /// Transactions in a block. The heavy block has a tenth as many.
    #[arg(long, default_value_t = 2_000, value_parser = value_parser!(u16).range(100..=16_384))]
    transactions: u16,
}

/// A kind of block.
struct Shape {
    name: &'static str,
    load: Load,
    /// `None` if each transaction has a payer of its own.
    payers: Option<usize>,
    has_oracles: bool,
}

const SHAPES: [Shape; 5] = [
    Shape::of("realistic", Load::Realistic),
    Shape {
        payers: Some(50),
        ..Shape::of("50 payers", Load::Realistic)
    },
    Shape {
        has_oracles: true,
        ..Shape::of("4 oracles", Load::Program)
    },
    Shape::of("4 hot pools", Load::Program),
    Shape::of("heavy", Load::Heavy),
];

#[derive(Debug, Serialize)]
struct BlockReport {
    block: &'static str,
    transactions: usize,
    /// The sum of the transactions' times, each executed alone.
    work_ms: f64,
    critical_path_ms: f64,
    /// Checking the transactions and finding their dependencies on one thread, which comes before the modeled time.
    planning_ms: f64,
    runs: Vec<WorkersReport>,
}

#[derive(Debug, Serialize)]
struct WorkersReport {
    workers: usize,
    /// The larger of the critical path and the work divided by the workers.
    bound_ms: f64,
    modeled_ms: f64,
    /// On real threads, with the planning. `None` if this machine has too few cores.
    measured_ms: Option<f64>,
}

/// The transactions of a block, and the bank that they run on.
struct Block {
    parent: Arc<Bank>,
    transactions: Vec<VersionedTransaction>,
}

impl Shape {
    const fn of(name: &'static str, load: Load) -> Self {
        Self {
            name,
            load,
            payers: None,
            has_oracles: false,
        }
    }

    fn block(&self, scene: &Scene, mut count: usize) -> anyhow::Result<Block> {
        if self.load == Load::Heavy {
            count /= HEAVY_WEIGHT;
        }
        let mut number = 0;
        let new_key = || {
            number += 1;
            keypair(1, number)
        };
        // Payers send tokens to each other in pairs.
        let payers = self.payers.unwrap_or(count.next_multiple_of(2));
        let (mut users, rounds) = Users::with_keys(self.load, scene.payers[0].pubkey(), payers, count as u64, new_key)?;
        let parent = land_in_memory(scene, &rounds)?;

        let blockhash = parent.last_blockhash();
        let mut transactions = Vec::with_capacity(count);
        for _ in 0..count {
            transactions.push(if self.has_oracles {
                users.next_with_oracle(blockhash)
            } else {
                users.next(blockhash)
            });
        }

        // This shows that all succeed, and compiles their programs.
        block_of(&parent, transactions.clone())?;
        Ok(Block { parent, transactions })
    }
}

impl Block {
    /// Executes and commits each transaction alone, and lowers its entry in `times` to what that took.
    fn record(&self, times: &mut [u64]) {
        let mut bank = child(&self.parent);
        for (transaction, least) in self.transactions.iter().zip(times) {
            let alone = vec![transaction.clone()];
            let start = Instant::now();
            let executed = bank.execute(alone);
            *least = nanoseconds_since(start).min(*least);
            bank.commit(executed);
        }
    }

    /// The nanoseconds that `work` takes for the whole block, on a new bank and on the threads of a pool.
    fn time<T>(&self, pool: &ThreadPool, work: fn(&Bank, Vec<VersionedTransaction>) -> T) -> u64 {
        let bank = child(&self.parent);
        let transactions = self.transactions.clone();
        pool.install(|| {
            let start = Instant::now();
            let result = work(&bank, transactions);
            let took = nanoseconds_since(start);
            keep(result);
            took
        })
    }

    fn report(&self, name: &'static str, workers: &[u16]) -> anyhow::Result<BlockReport> {
        let cores = std::thread::available_parallelism()?.get();
        let one_core = one_core()?;
        let mut pools = BTreeMap::new();
        for workers in workers
            .iter()
            .copied()
            .map(usize::from)
            .filter(|workers| *workers <= cores)
        {
            pools.insert(workers, ThreadPoolBuilder::new().num_threads(workers).build()?);
        }

        // The measurements take turns, so that a slow moment of the machine affects all of them alike.
        let mut times = vec![u64::MAX; self.transactions.len()];
        let mut planning_ns = u64::MAX;
        let mut measured_ns = BTreeMap::new();
        for _ in 0..RUNS {
            one_core.install(|| self.record(&mut times));
            planning_ns = planning_ns.min(self.time(&one_core, plan));
            for (workers, pool) in &pools {
                let took = self.time(pool, |bank, transactions| bank.execute(transactions));
                let least = measured_ns.entry(*workers).or_insert(took);
                *least = took.min(*least);
            }
        }

        let graph = dependencies(&child(&self.parent), &self.transactions);
        let recorded = Recorded { graph, times };
        let mut runs = Vec::new();
        for workers in workers.iter().copied().map(usize::from) {
            let modeled_ns = (0..RUNS).map(|_| recorded.modeled_ns(workers)).min();
            runs.push(WorkersReport {
                workers,
                bound_ms: ms(recorded.bound_ns(workers)),
                modeled_ms: ms(modeled_ns.expect("there are runs")),
                measured_ms: measured_ns.get(&workers).copied().map(ms),
            });
        }

        Ok(BlockReport {
            block: name,
            transactions: self.transactions.len(),
            work_ms: ms(recorded.work_ns()),
            critical_path_ms: ms(recorded.critical_path_ns()),
            planning_ms: ms(planning_ns),
            runs,
        })
    }
}

/// What a bank does before its workers start. The transactions are returned, so that freeing them is not timed.
fn plan(bank: &Bank, transactions: Vec<VersionedTransaction>) -> Vec<VersionedTransaction> {
    keep(Schedule::new(&dependencies(bank, &transactions), 2));
    transactions
}

fn nanoseconds_since(start: Instant) -> u64 {
    start.elapsed().as_nanos() as u64
}

fn ms(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1e6
}

fn print(report: &BlockReport) {
    say(format_args!(
        "{}: {} transactions, work {:.1} ms, critical path {:.1} ms, planning {:.1} ms",
        report.block, report.transactions, report.work_ms, report.critical_path_ms, report.planning_ms
    ));
    say("  workers  bound ms  modeled ms  modeled / bound  measured ms");
    for run in &report.runs {
        let measured = run.measured_ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms:.1}"));
        let ratio = run.modeled_ms / run.bound_ms;
        say(format_args!(
            "  {:>7}  {:>8.1}  {:>10.1}  {ratio:>15.2}  {measured:>11}",
            run.workers, run.bound_ms, run.modeled_ms
        ));
    }
}

pub(crate) fn run(args: &ScalingArgs, json: bool) -> anyhow::Result<()> {
    let scene = Scene::new(1)?;
    let mut reports = Vec::new();
    for shape in &SHAPES {
        let block = shape.block(&scene, args.transactions.into())?;
        let report = block.report(shape.name, &args.workers)?;
        if !json {
            print(&report);
        }
        reports.push(report);
    }

    if json {
        say_json(&reports);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compute units stand in for the times, so that nothing depends on the machine. They count as seconds, beside which
    /// the scheduler's own time vanishes.
    #[test]
    fn every_block_ends_within_a_fifth_of_its_bound() {
        let scene = Scene::new(1).unwrap();
        for shape in &SHAPES {
            let Block { parent, transactions } = shape.block(&scene, 1_000).unwrap();
            let bank = child(&parent);
            let graph = dependencies(&bank, &transactions);
            let costs = bank.execute(transactions).costs().into_iter().flatten();
            let times = costs.map(|cost| cost.units() * 1_000_000_000).collect();

            let recorded = Recorded { graph, times };
            for workers in [1, 2, 8, 32] {
                let ratio = recorded.modeled_ns(workers) as f64 / recorded.bound_ns(workers) as f64;
                assert!((1.0..1.2).contains(&ratio), "{} on {workers}: {ratio}", shape.name);
            }
        }
    }
}
