//! What a slot costs a node when nobody sends transactions.

mod counters;
mod syscalls;

use crate::yardstick::Yardstick;
use anyhow::{Context as _, ensure};
use clap::{Args, value_parser};
use counters::Counters;
use serde::Serialize;
use std::{fmt, path::PathBuf, time::Duration};
use sundog_localnet::{Cluster, Layout, OwnLocalnet};
use sundog_terminal::{say, say_json};
use sundog_types::compact::CompactSort;

/// Arguments of `sundog bench slot`.
#[derive(Args)]
pub(crate) struct SlotArgs {
    /// Directory of a running localnet, which may be of another release. Default: start one with three validators.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Slot time of the new localnet.
    #[arg(long, default_value_t = 50, conflicts_with = "dir")]
    slot_ms: u64,
    /// Start the localnet under Alpenglow.
    #[arg(long, conflicts_with = "dir")]
    alpenglow: bool,
    /// How long to wait before measuring. Slots are cheaper until the first root.
    #[arg(long, value_name = "SECONDS", default_value_t = 5, value_parser = value_parser!(u64).range(..=3_600))]
    warm_up: u64,
    /// How long to measure.
    #[arg(long, default_value_t = 40, value_parser = value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Afterward, count system calls with strace, which must be allowed to attach to the nodes.
    #[arg(long)]
    syscalls: bool,
}

/// The cost of one block on one node. A figure is missing if the system or the node does not report it.
#[derive(Serialize)]
struct Report {
    blocks: u64,
    cpu_us: f64,
    /// How long one ed25519-dalek verification took during the run.
    verification_us: f64,
    threads: Vec<ThreadCost>,
    wakeups: Option<f64>,
    system_calls: Option<f64>,
    allocations: Option<f64>,
    written_bytes: Option<f64>,
    /// Negative if the ledger shrank.
    growth_bytes: f64,
}

#[derive(Serialize)]
struct ThreadCost {
    name: String,
    cpu_us: f64,
    wakeups: f64,
}

pub(crate) fn run(args: &SlotArgs, json: bool) -> anyhow::Result<()> {
    let report = if let Some(directory) = &args.dir {
        measure(&Layout::new(directory), args)?
    } else {
        let slot_time = format!("--slot-ms={}", args.slot_ms);
        let mut flags = vec![slot_time.as_str()];
        flags.extend(args.alpenglow.then_some("--alpenglow"));
        let mut localnet = OwnLocalnet::new(None)?;
        localnet.start(&flags)?;
        measure(&localnet.layout, args)?
    };

    if json {
        say_json(&report)
    } else {
        say(report)
    }
    Ok(())
}

fn measure(layout: &Layout, args: &SlotArgs) -> anyhow::Result<Report> {
    let cluster = Cluster::read(&layout.cluster())?;
    let first = cluster.nodes.first().context("the localnet has no nodes")?;
    std::thread::sleep(Duration::from_secs(args.warm_up));

    let before = Counters::read(layout, &cluster)?;
    let yardstick = Yardstick::start();
    std::thread::sleep(Duration::from_secs(args.seconds));
    let after = Counters::read(layout, &cluster)?;
    ensure!(after.blocks > before.blocks, "the localnet produced no block; run `sundog localnet status` to see why");

    let mut report = Report::between(&before, &after, yardstick.finish());
    if args.syscalls {
        report.system_calls = Some(syscalls::per_block(first)?);
    }
    Ok(report)
}

impl Report {
    fn between(before: &Counters, after: &Counters, verification_us: f64) -> Self {
        let blocks = after.blocks - before.blocks;
        let each = |before: u64, after: u64| (after as f64 - before as f64) / blocks as f64;

        let mut threads = Vec::new();
        for (name, used) in after.threads_since(before) {
            threads.push(ThreadCost { name, cpu_us: each(0, used.cpu_ns) / 1e3, wakeups: each(0, used.wakeups) });
        }
        threads.compact_sort_by(|one, other| other.cpu_us.total_cmp(&one.cpu_us));

        Self {
            blocks: blocks / after.nodes,
            cpu_us: (after.cpu_seconds - before.cpu_seconds) * 1e6 / blocks as f64,
            verification_us,
            wakeups: (!threads.is_empty()).then(|| threads.iter().map(|thread| thread.wakeups).sum()),
            threads,
            system_calls: None,
            allocations: before.allocations.zip(after.allocations).map(|(before, after)| each(before, after)),
            written_bytes: before.written_bytes.zip(after.written_bytes).map(|(before, after)| each(before, after)),
            growth_bytes: each(before.disk_bytes, after.disk_bytes),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { blocks, cpu_us, verification_us, .. } = self;
        writeln!(f, "per slot and node, over {blocks} blocks:")?;
        let verifications = cpu_us / verification_us;
        write!(
            f,
            "{:<18}{cpu_us:>8.0} µs, or {verifications:.0} verifications of {verification_us:.0} µs",
            "CPU time"
        )?;
        for ThreadCost { name, cpu_us, wakeups } in &self.threads {
            write!(f, "\n  {name:<16}{cpu_us:>8.0} µs {wakeups:>6.1} wake-ups")?;
        }

        for (name, count) in [
            ("wake-ups", self.wakeups),
            ("system calls", self.system_calls),
            ("allocations", self.allocations),
            ("bytes written", self.written_bytes),
            ("bytes of growth", Some(self.growth_bytes)),
        ] {
            if let Some(count) = count {
                write!(f, "\n{name:<18}{count:>8.0}")?;
            }
        }
        Ok(())
    }
}
