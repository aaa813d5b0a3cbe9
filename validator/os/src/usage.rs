//! What a process takes of the machine.

use std::{path::Path, time::Instant};
use sundog_watch::Usage;

/// Size of a memory page and clock ticks per second, as Linux has them on every machine that this runs on.
const PAGE_BYTES: u64 = 4_096;
const CLOCK_TICKS: f64 = 100.0;

/// Measures a process again and again.
#[derive(Default)]
pub struct Gauge {
    /// When it last did, and the processor time until then.
    last: Option<(Instant, f64)>,
}

impl Gauge {
    /// What a process with this ledger has taken since the last reading, if that is at least a second ago.
    pub fn read(&mut self, pid: u32, ledger: &Path) -> Option<Usage> {
        if self.last.is_some_and(|(at, _)| at.elapsed().as_secs() == 0) {
            return None;
        }
        let seconds = cpu_seconds(pid)?;
        let (at, before) = self.last.replace((Instant::now(), seconds))?;
        let cpu_percent = (100.0 * (seconds - before).max(0.0) / at.elapsed().as_secs_f64()) as f32;
        Some(Usage { cpu_percent, memory_bytes: memory_bytes(pid)?, disk_bytes: disk_bytes(ledger) })
    }
}

/// Processor time that a process has used so far, where the system has `/proc`.
pub fn cpu_seconds(pid: u32) -> Option<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let after_name = stat.rsplit_once(')')?.1;
    let fields: Vec<&str> = after_name.split_whitespace().collect();
    let ticks: f64 = fields.get(11)?.parse::<f64>().ok()? + fields.get(12)?.parse::<f64>().ok()?;
    Some(ticks / CLOCK_TICKS)
}

/// Resident memory of a process, where the system has `/proc`.
pub fn memory_bytes(pid: u32) -> Option<u64> {
    let statm = std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
    Some(statm.split_whitespace().nth(1)?.parse::<u64>().ok()? * PAGE_BYTES)
}

/// The memory of this machine, where the system has `/proc`.
pub fn machine_bytes() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    Some(text.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse::<u64>().ok()? * 1_024)
}

/// The space that a directory takes.
pub fn disk_bytes(directory: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(directory) else { return 0 };
    entries
        .flatten()
        .map(|entry| match entry.metadata() {
            Ok(meta) if meta.is_dir() => disk_bytes(&entry.path()),
            Ok(meta) => allocated(&meta),
            Err(_) => 0,
        })
        .sum()
}

/// The space that a file takes on disk, which may be less than its length: a preallocated journal is sparse.
fn allocated(meta: &std::fs::Metadata) -> u64 {
    #[cfg(unix)]
    return std::os::unix::fs::MetadataExt::blocks(meta) * 512;
    #[cfg(not(unix))]
    return meta.len();
}
