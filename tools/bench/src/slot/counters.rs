//! Reads what the nodes of a localnet have used so far. The figures by thread come from Linux's `/proc`.

use anyhow::Context as _;
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};
use sundog_client::{Client, scrape};
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
};
use sundog_os::usage;
use sundog_rpc::Commitment;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ThreadUsage {
    pub cpu_ns: u64,
    pub wakeups: u64,
}

/// Sums over all nodes.
#[derive(Default)]
pub(super) struct Counters {
    pub nodes: u64,
    pub blocks: u64,
    pub cpu_seconds: f64,
    pub allocations: Option<u64>,
    pub written_bytes: Option<u64>,
    pub disk_bytes: u64,
    /// The FEC sets of other leaders.
    pub verified_sets: u64,
    pub received_bytes: u64,
    /// Each thread's name and usage, by its directory.
    threads: BTreeMap<PathBuf, (String, ThreadUsage)>,
}

impl Counters {
    pub(crate) fn read(layout: &Layout, cluster: &Cluster) -> anyhow::Result<Self> {
        let mut sums = Self {
            disk_bytes: usage::disk_bytes(&layout.dir),
            ..Self::default()
        };
        for node in &cluster.nodes {
            let running = node.pid.and_then(|pid| Some((pid, usage::cpu_seconds(pid)?)));
            let (pid, cpu_seconds) =
                running.with_context(|| format!("{} is not running; start it first", node.name))?;
            sums.nodes += 1;
            sums.cpu_seconds += cpu_seconds;
            sums.blocks += block_height(node)?;

            let process = PathBuf::from(format!("/proc/{pid}"));
            for thread in fs::read_dir(process.join("task")).into_iter().flatten().flatten() {
                sums.threads
                    .extend(read_thread(&thread.path()).map(|read| (thread.path(), read)));
            }
            if let Some(bytes) = field(&process.join("io"), "write_bytes:") {
                *sums.written_bytes.get_or_insert(0) += bytes;
            }

            let metrics = Client::new(&node.metrics).get(&node.metrics).unwrap_or_default();
            if let Some(count) = scrape::value(&metrics, "process_allocations") {
                *sums.allocations.get_or_insert(0) += count;
            }
            sums.verified_sets += scrape::count(&metrics, "turbine_verifications", Some("leader")).unwrap_or_default();
            sums.received_bytes += scrape::count(&metrics, "transport_bytes", Some("in")).unwrap_or_default();
        }
        Ok(sums)
    }

    /// The CPU time of one block on one node. `None` if no node has a new block.
    pub(crate) fn cpu_us_per_block(&self, before: &Self) -> Option<f64> {
        let blocks = self.blocks.checked_sub(before.blocks).filter(|blocks| *blocks > 0)?;
        Some((self.cpu_seconds - before.cpu_seconds) * 1e6 / blocks as f64)
    }

    /// What the threads of each name have used. Those that have ended count only toward the process's CPU time.
    pub(crate) fn threads_since(&self, before: &Self) -> BTreeMap<String, ThreadUsage> {
        let mut sums = BTreeMap::<String, ThreadUsage>::new();
        for (thread, (name, now)) in &self.threads {
            let earlier = before.threads.get(thread).map(|(_, used)| *used).unwrap_or_default();
            if now.cpu_ns > earlier.cpu_ns {
                let pool = name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '-');
                let sum = sums.entry(pool.to_owned()).or_default();
                sum.cpu_ns += now.cpu_ns - earlier.cpu_ns;
                sum.wakeups += now.wakeups.saturating_sub(earlier.wakeups);
            }
        }
        sums
    }
}

/// A skipped slot costs little, so counting slots would flatter a struggling cluster.
pub(super) fn block_height(node: &ClusterNode) -> anyhow::Result<u64> {
    Ok(Client::new(&node.rpc).block_height(Commitment::Processed)?)
}

/// The CPU time of a process's thread with this name.
pub(crate) fn thread_cpu_ns(pid: u32, name: &str) -> Option<u64> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).ok()?.flatten();
    let mut threads = threads.filter_map(|thread| read_thread(&thread.path()));
    let (_, usage) = threads.find(|(found, _)| found == name)?;
    Some(usage.cpu_ns)
}

fn read_thread(directory: &Path) -> Option<(String, ThreadUsage)> {
    let name = fs::read_to_string(directory.join("comm")).ok()?.trim_end().to_owned();
    let cpu_ns = field(&directory.join("schedstat"), "")?;
    let wakeups = field(&directory.join("status"), "voluntary_ctxt_switches:")?;
    Some((name, ThreadUsage { cpu_ns, wakeups }))
}

/// The number after a label at the start of a line.
fn field(file: &Path, label: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix(label))?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_threads_of_a_pool_add_up_even_if_some_began_or_ended_meanwhile() {
        let counters = |threads: [(&str, u64); 3]| {
            let threads = threads.map(|(name, used)| {
                (
                    name.into(),
                    (
                        name.into(),
                        ThreadUsage {
                            cpu_ns: used,
                            wakeups: used,
                        },
                    ),
                )
            });
            Counters {
                threads: threads.into(),
                ..Counters::default()
            }
        };
        let before = counters([("work-0", 10), ("work-1", 500), ("asleep", 7)]);
        let after = counters([("work-0", 15), ("work-12", 2), ("asleep", 7)]);
        assert_eq!(
            after.threads_since(&before),
            [("work".to_owned(), ThreadUsage { cpu_ns: 7, wakeups: 7 })].into()
        );
    }
}
