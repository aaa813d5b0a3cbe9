//! What the nodes of a localnet tell of a run: their processor time, and how long transactions waited where.

use crate::slot::counters::thread_cpu_ns;
use serde::Serialize;
use std::{collections::BTreeMap, time::Duration};
use sundog_client::{
    Client,
    scrape::{self, stage_counts},
};
use sundog_console::cluster::ClusterNode;
use sundog_gulfstream::DropReason;
use sundog_os::usage::{cpu_seconds, memory_bytes};
use sundog_types::stages::{Counts, Stage, median};

/// Where a transaction can be lost outside Gulf Stream: a reason, with its metric and label.
const OTHER_DROPS: [(&str, &str, Option<&str>); 4] = [
    ("broken_stream", "transport_refused", Some("stream")),
    ("input_queue_full", "lane_dropped", Some("transactions")),
    ("rejected_by_leader", "node_dropped", Some("rejected")),
    ("unsent_packet", "transport_unsent", None),
];

/// The threads whose work no other thread can take. The busier one limits a node on any number of cores.
const SERIAL_THREADS: [&str; 2] = ["node", "storage"];

/// The median time in a stage.
#[derive(Clone, Debug, Serialize)]
pub(super) struct StageTime {
    pub stage: &'static str,
    pub ms_p50: f64,
}

/// What all nodes together have counted so far.
pub(super) struct Reading {
    /// The mean over the nodes. `None` where the system does not tell.
    cpu_seconds: Option<f64>,
    client_cpu_seconds: Option<f64>,
    /// The mean over the nodes, for those of [`SERIAL_THREADS`] that the system tells of.
    thread_ns: BTreeMap<&'static str, u64>,
    stages: [Counts; Stage::COUNT],
    drops: BTreeMap<&'static str, u64>,
    /// Of the largest node.
    pub memory_bytes: Option<u64>,
    pub disk_bytes: Option<u64>,
}

impl Reading {
    pub(super) fn of(nodes: &[ClusterNode]) -> Self {
        let mut stages = [Counts::default(); Stage::COUNT];
        let (mut drops, mut disk_bytes) = (BTreeMap::new(), None);
        for page in nodes
            .iter()
            .filter_map(|node| Client::new(&node.metrics).get(&node.metrics).ok())
        {
            for (stage, sums) in Stage::ALL.into_iter().zip(&mut stages) {
                sums.iter_mut()
                    .zip(stage_counts(&page, stage))
                    .for_each(|(sum, count)| *sum += count);
            }
            let in_gulfstream = DropReason::ALL
                .iter()
                .map(|why| (why.name(), "gulfstream_dropped", Some(why.name())));
            for (reason, metric, label) in in_gulfstream.chain(OTHER_DROPS) {
                *drops.entry(reason).or_default() += scrape::count(&page, metric, label).unwrap_or(0);
            }
            if let Some(bytes) = scrape::value(&page, "ledger_bytes") {
                *disk_bytes.get_or_insert(0) += bytes;
            }
        }

        let memory_bytes = nodes.iter().filter_map(|node| memory_bytes(node.pid?)).max();
        let all: Option<f64> = nodes.iter().map(|node| node.pid.and_then(cpu_seconds)).sum();
        let mean = all.filter(|_| !nodes.is_empty()).map(|all| all / nodes.len() as f64);

        let mut thread_ns = BTreeMap::new();
        for name in SERIAL_THREADS {
            let all: Option<u64> = nodes.iter().map(|node| thread_cpu_ns(node.pid?, name)).sum();
            if let Some(mean) = all.and_then(|all| all.checked_div(nodes.len() as u64)) {
                thread_ns.insert(name, mean);
            }
        }

        Self {
            thread_ns,
            cpu_seconds: mean,
            client_cpu_seconds: cpu_seconds(std::process::id()),
            stages,
            drops,
            memory_bytes,
            disk_bytes,
        }
    }

    /// A node's CPU time since an earlier reading, for each transaction that was confirmed meanwhile.
    pub(super) fn us_per_transaction_since(&self, before: &Self, confirmed: usize) -> Option<f64> {
        let seconds = self.cpu_seconds? - before.cpu_seconds?;
        (confirmed > 0).then(|| seconds * 1e6 / confirmed as f64)
    }

    /// The same for each of the threads that cannot share their work.
    pub(super) fn thread_us_per_transaction_since(
        &self,
        before: &Self,
        confirmed: usize,
    ) -> BTreeMap<&'static str, f64> {
        let mut threads = BTreeMap::new();
        for (name, now) in &self.thread_ns {
            if let Some(used) = before.thread_ns.get(name).and_then(|before| now.checked_sub(*before))
                && confirmed > 0
            {
                threads.insert(*name, used as f64 / 1e3 / confirmed as f64);
            }
        }
        threads
    }

    /// The copies of transactions that the nodes dropped since an earlier reading, by reason.
    pub(super) fn drops_since(&self, before: &Self) -> BTreeMap<&'static str, u64> {
        let mut drops = self.drops.clone();
        drops.retain(|reason, count| {
            *count = count.saturating_sub(before.drops.get(reason).copied().unwrap_or(0));
            *count > 0
        });
        drops
    }

    /// The share of all cores that this process has used since an earlier reading.
    pub(super) fn client_percent_since(&self, before: &Self, elapsed: Duration) -> Option<f64> {
        let cores = std::thread::available_parallelism().ok()?.get() as f64;
        Some(100.0 * (self.client_cpu_seconds? - before.client_cpu_seconds?) / elapsed.as_secs_f64() / cores)
    }

    /// The stages that transactions went through since an earlier reading.
    pub(super) fn stages_since(&self, before: &Self) -> Vec<StageTime> {
        let time = |stage: Stage| {
            let (now, before) = (self.stages[stage as usize], before.stages[stage as usize]);
            let median = median(&std::array::from_fn(|bucket| {
                now[bucket].saturating_sub(before[bucket])
            }))?;
            Some(StageTime {
                stage: stage.name(),
                ms_p50: median.as_micros() as f64 / 1e3,
            })
        };
        Stage::ALL.into_iter().filter_map(time).collect()
    }
}
