//! The peak memory of a localnet's nodes during a run, and how much of it their metrics explain.

use serde::Serialize;
use std::{
    collections::BTreeMap,
    fmt,
    time::{Duration, Instant},
};
use sundog_client::{Client, scrape};
use sundog_console::cluster::ClusterNode;
use sundog_os::usage::memory_bytes;
use sundog_types::compact::{CompactCollect, CompactSort};

const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// The text names the owners that hold at least this part of the total, as a divisor.
const SHOWN_PART: u64 = 20;

/// The largest node when it was largest.
#[derive(Clone, Debug, Serialize)]
pub(super) struct PeakMemory {
    resident_bytes: u64,
    /// What its `memory_bytes` metric showed at that moment.
    bytes_by_owner: BTreeMap<String, u64>,
}

impl PeakMemory {
    /// Samples the nodes for this long. `None` unless they run on this machine.
    pub(super) fn watch(nodes: &[ClusterNode], time: Duration) -> Option<Self> {
        let started = Instant::now();
        let mut peak: Option<Self> = None;
        while started.elapsed() + SAMPLE_EVERY <= time {
            std::thread::sleep(SAMPLE_EVERY);
            let sizes = nodes.iter().filter_map(|node| Some((memory_bytes(node.pid?)?, node)));
            let (bytes, largest) = sizes.max_by_key(|(bytes, _)| *bytes)?;
            if peak.as_ref().is_none_or(|peak| bytes > peak.resident_bytes) {
                peak = Self::read(largest).or(peak);
            }
        }
        peak
    }

    fn read(node: &ClusterNode) -> Option<Self> {
        let page = Client::new(&node.metrics).get(&node.metrics).ok()?;
        let owners = scrape::gauges(&page, "memory_bytes").map(|(owner, bytes)| (owner.to_owned(), bytes));
        let resident_bytes = scrape::value(&page, "process_resident_memory_bytes")?;
        Some(Self {
            resident_bytes,
            bytes_by_owner: owners.collect_map(),
        })
    }
}

impl fmt::Display for PeakMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let percent = 100 * self.bytes_by_owner.values().sum::<u64>() / self.resident_bytes.max(1);
        write!(
            f,
            "peak memory of a node: {} MiB, of which its metrics explain {percent} %:",
            self.resident_bytes >> 20
        )?;

        let mut owners = Vec::from_iter(&self.bytes_by_owner);
        owners.retain(|(_, bytes)| **bytes >= self.resident_bytes / SHOWN_PART);
        owners.compact_sort_by_key(|(_, bytes)| std::cmp::Reverse(**bytes));
        owners
            .into_iter()
            .try_for_each(|(owner, bytes)| write!(f, "  {owner} {}", bytes >> 20))
    }
}
