//! What a slot costs a node when nobody sends transactions.

pub(crate) mod counters;
mod floor;
mod sizes;
mod syscalls;

use crate::yardstick::Yardstick;
use anyhow::{Context as _, ensure};
use clap::{Args, value_parser};
use counters::Counters;
use serde::Serialize;
use sizes::Sweep;
use std::{fmt, path::PathBuf, time::Duration};
use sundog_console::{Layout, cluster::Cluster};
use sundog_localnet::OwnLocalnet;
use sundog_terminal::{say, say_json};
use sundog_types::compact::CompactSort;

const SLOT_MS: u64 = 50;
const WARM_UP: Duration = Duration::from_secs(5);
/// A sweep's slots are long enough for its larger clusters, and its warm-up reaches their first root.
const SWEEP_SLOT_MS: u64 = 400;
const SWEEP_WARM_UP_SLOTS: u64 = 40;

/// Arguments of `sundog bench slot`.
#[derive(Args)]
pub(crate) struct SlotArgs {
    /// Directory of a running localnet, which may be of another release. Default: start one with three validators.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Measure a new localnet of each of these sizes, such as 4,8,16, and report what one more validator costs.
    #[arg(long, value_name = "SIZES", value_delimiter = ',', value_parser = value_parser!(u8).range(2..=64))]
    #[arg(conflicts_with_all = ["dir", "syscalls"])]
    validators: Vec<u8>,
    /// Run half of each of those clusters with this `agave-validator`, and report its cost too.
    #[arg(long, value_name = "PATH", requires = "validators")]
    agave: Option<PathBuf>,
    /// Slot time of the new localnet. Default: 50, or 400 with --validators.
    #[arg(long, conflicts_with = "dir", value_parser = value_parser!(u64).range(1..=60_000))]
    slot_ms: Option<u64>,
    /// Start the localnet under Alpenglow.
    #[arg(long, conflicts_with = "dir")]
    alpenglow: bool,
    /// How long to wait before measuring. Slots are cheaper until the first root. Default: 5, or 40 slots with --validators.
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(..=3_600))]
    warm_up: Option<u64>,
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
    if !args.validators.is_empty() {
        return args.sweep().run().map(|report| print(&report, json));
    }

    let report = if let Some(directory) = &args.dir {
        measure(&Layout::new(directory), args)?
    } else {
        let slot_time = format!("--slot-ms={}", args.slot_ms.unwrap_or(SLOT_MS));
        let mut flags = vec![slot_time.as_str()];
        flags.extend(args.alpenglow.then_some("--alpenglow"));
        let mut localnet = OwnLocalnet::new(None)?;
        localnet.start(&flags)?;
        measure(&localnet.layout, args)?
    };
    print(&report, json);
    Ok(())
}

fn print(report: &(impl Serialize + fmt::Display), json: bool) {
    if json { say_json(report) } else { say(report) }
}

impl SlotArgs {
    fn sweep(&self) -> Sweep {
        let slot_ms = self.slot_ms.unwrap_or(SWEEP_SLOT_MS);
        Sweep {
            sizes: self.validators.iter().copied().map(usize::from).collect(),
            slot_ms,
            is_alpenglow: self.alpenglow,
            agave: self.agave.clone(),
            warm_up: self.warm_up.map_or(
                Duration::from_millis(SWEEP_WARM_UP_SLOTS * slot_ms),
                Duration::from_secs,
            ),
            duration: Duration::from_secs(self.seconds),
        }
    }
}

fn measure(layout: &Layout, args: &SlotArgs) -> anyhow::Result<Report> {
    let cluster = Cluster::read(&layout.cluster())?;
    let first = cluster.nodes.first().context("the localnet has no nodes")?;
    std::thread::sleep(args.warm_up.map_or(WARM_UP, Duration::from_secs));

    let before = Counters::read(layout, &cluster)?;
    let yardstick = Yardstick::start();
    std::thread::sleep(Duration::from_secs(args.seconds));
    let after = Counters::read(layout, &cluster)?;
    ensure!(
        after.blocks > before.blocks,
        "the localnet produced no block; run `sundog localnet status` to see why"
    );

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
            threads.push(ThreadCost {
                name,
                cpu_us: each(0, used.cpu_ns) / 1e3,
                wakeups: each(0, used.wakeups),
            });
        }
        threads.compact_sort_by(|one, other| other.cpu_us.total_cmp(&one.cpu_us));

        Self {
            blocks: blocks / after.nodes,
            cpu_us: after.cpu_us_per_block(before).unwrap_or_default(),
            verification_us,
            wakeups: (!threads.is_empty()).then(|| threads.iter().map(|thread| thread.wakeups).sum()),
            threads,
            system_calls: None,
            allocations: before
                .allocations
                .zip(after.allocations)
                .map(|(before, after)| each(before, after)),
            written_bytes: before
                .written_bytes
                .zip(after.written_bytes)
                .map(|(before, after)| each(before, after)),
            growth_bytes: each(before.disk_bytes, after.disk_bytes),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            blocks,
            cpu_us,
            verification_us,
            ..
        } = self;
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
