//! What a process takes of the machine.

use crate::kernel::{Backend as _, System};
use std::{path::Path, time::Instant};
use sundog_types::usage::Usage;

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
        Some(Usage {
            cpu_percent,
            memory_bytes: memory_bytes(pid)?,
            disk_bytes: disk_bytes(ledger),
        })
    }
}

/// CPU time that a process has used so far.
pub fn cpu_seconds(pid: u32) -> Option<f64> {
    System::cpu_seconds(pid)
}

/// Resident memory of a process.
pub fn memory_bytes(pid: u32) -> Option<u64> {
    System::memory_bytes(pid)
}

/// Physical memory of this machine, or the memory limit of this process's cgroup if that is lower.
pub fn machine_bytes() -> Option<u64> {
    System::machine_bytes()
}

/// This machine's load average of the last minute, and its number of CPUs.
pub fn load_average() -> Option<(f64, usize)> {
    System::load_average()
}

/// The bytes that a user can still write to the file system of a path, and its size.
pub fn disk_space(path: &Path) -> Option<(u64, u64)> {
    let system = rustix::fs::statvfs(path).ok()?;
    Some((
        system.f_bavail.saturating_mul(system.f_frsize),
        system.f_blocks.saturating_mul(system.f_frsize),
    ))
}

/// The space that a directory takes.
pub fn disk_bytes(directory: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(directory) else {
        return 0;
    };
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
    std::os::unix::fs::MetadataExt::blocks(meta) * 512
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn touched_memory_is_counted_in_bytes_whatever_the_page_size() {
        const BLOCK: u64 = 256 << 20;
        let block = std::hint::black_box(vec![1_u8; BLOCK as usize]);
        let resident = memory_bytes(std::process::id()).expect("this process exists");
        assert!((BLOCK..2 * BLOCK).contains(&resident), "{resident}");
        assert!(machine_bytes() > Some(resident));
        drop(block);
    }

    #[test]
    fn the_load_average_comes_with_at_least_the_cpus_that_this_process_can_use() {
        let (load, cpus) = load_average().expect("the system reports it");
        assert!(load >= 0.0 && cpus >= std::thread::available_parallelism().expect("a number").get());
    }

    #[test]
    fn only_a_process_that_exists_has_figures() {
        assert!(cpu_seconds(std::process::id()).is_some());
        let absent = i32::MAX as u32;
        assert_eq!((cpu_seconds(absent), memory_bytes(absent)), (None, None));
    }
}
