//! What a node's process takes of its machine.

use std::time::{Duration, Instant};
use sundog_client::{Client, scrape};
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
};
use sundog_os::usage::{cpu_seconds, disk_bytes, memory_bytes};

/// A node on another host that takes longer has no figures.
const METRICS_TIMEOUT: Duration = Duration::from_secs(3);

/// Processor time, memory and disk space that a node has used by some time.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub at: Instant,
    pub cpu_seconds: Option<f64>,
    pub memory: Option<u64>,
    pub disk: Option<u64>,
}

impl Usage {
    /// Measures all nodes at the same time.
    pub(super) fn of_all(layout: &Layout, cluster: &Cluster) -> Vec<Self> {
        std::thread::scope(|scope| {
            let measuring = Vec::from_iter(cluster.nodes.iter().map(|node| scope.spawn(|| Self::of(layout, node))));
            measuring
                .into_iter()
                .map(|thread| thread.join().expect("measuring does not panic"))
                .collect()
        })
    }

    fn of(layout: &Layout, node: &ClusterNode) -> Self {
        if !node.is_remote() {
            let disk = Some(disk_bytes(&layout.dir.join(&node.ledger)));
            return Self {
                at: Instant::now(),
                cpu_seconds: node.pid.and_then(cpu_seconds),
                memory: node.pid.and_then(memory_bytes),
                disk,
            };
        }

        let fetch = || {
            Client::with_timeout(&node.metrics, METRICS_TIMEOUT)
                .get(&node.metrics)
                .ok()
        };
        let page = node.is_running().then(fetch).flatten().unwrap_or_default();
        Self {
            at: Instant::now(),
            cpu_seconds: scrape::number(&page, "process_cpu_seconds"),
            memory: scrape::value(&page, "process_resident_memory_bytes"),
            disk: scrape::value(&page, "ledger_bytes"),
        }
    }
}
