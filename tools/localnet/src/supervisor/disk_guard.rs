//! Stops a localnet before it fills its disk.

use std::fs;
use sundog_console::{
    Layout, control,
    events::{self, Code, Problem},
};
use sundog_os::usage::disk_space;

/// The space that is left to the user's other programs, and to the nodes' last writes.
const RESERVE_BYTES_MAX: u64 = 1 << 30;
/// A small volume, such as a tmpfs, keeps only this share of its size.
const RESERVE_PERCENT_MAX: u64 = 2;
/// The warning comes at this many times the reserve.
const WARNING_RESERVES: u64 = 5;

/// Follows the free space of a localnet's disk.
#[derive(Default)]
pub(crate) struct DiskGuard {
    /// The most free space so far. Half of it may always be used, so that a short test runs on a nearly full disk.
    most_free_bytes: u64,
    has_warned: bool,
}

impl DiskGuard {
    /// Returns a warning when space has become low, and an error when the localnet must stop.
    pub(crate) fn poll(&mut self, layout: &Layout) -> Result<Option<String>, Problem> {
        let Some((free_bytes, total_bytes)) = disk_space(&layout.dir) else {
            return Ok(None);
        };
        self.check(free_bytes, total_bytes)
            .inspect_err(|_| drop(fs::File::create(layout.stopped_for_disk_space())))
    }

    fn check(&mut self, free_bytes: u64, total_bytes: u64) -> Result<Option<String>, Problem> {
        self.most_free_bytes = self.most_free_bytes.max(free_bytes);
        let reserve = full_reserve(total_bytes).min(self.most_free_bytes / 2);
        let problem = |consequence: &str| {
            Problem::new(Code::LowDiskSpace)
                .text(format_args!(
                    "the disk has only {} MiB free, {consequence}; ",
                    free_bytes >> 20
                ))
                .text("free some space, or start it with ")
                .flag("--limit-ledger-size")
                .fixes_it()
                .text(" to keep fewer blocks")
        };
        if free_bytes < reserve {
            return Err(problem("so the localnet stopped with its ledger intact"));
        }

        // Compaction makes free space swing, so only a clear recovery allows another warning.
        self.has_warned &= free_bytes < 2 * WARNING_RESERVES * reserve;
        if self.has_warned || free_bytes >= WARNING_RESERVES * reserve {
            return Ok(None);
        }
        self.has_warned = true;
        Ok(Some(events::warning(&problem(&format!(
            "and the localnet will stop at {} MiB",
            reserve >> 20
        )))))
    }
}

fn full_reserve(total_bytes: u64) -> u64 {
    RESERVE_BYTES_MAX.min(total_bytes / 100 * RESERVE_PERCENT_MAX)
}

/// The free space of a localnet's disk in MiB, if it is low.
pub fn low_space_mib(layout: &Layout) -> Option<u64> {
    let (free_bytes, total_bytes) = disk_space(&layout.dir)?;
    (free_bytes < WARNING_RESERVES * full_reserve(total_bytes)).then_some(free_bytes >> 20)
}

/// Tells a new run if the guard ended the last one. Later commands no longer mention it.
pub(crate) fn take_stop_notice(layout: &Layout) -> Option<String> {
    control::low_disk_notice(layout).inspect(|_| drop(fs::remove_file(layout.stopped_for_disk_space())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_console::cluster::Cluster;

    /// One character for each reading of free space, in MiB: `.` for nothing, `w` for a warning and `S` for a stop.
    fn reactions(total_mib: u64, readings: &[u64]) -> String {
        let mut guard = DiskGuard::default();
        let react = |free_mib: &u64| match guard.check(free_mib << 20, total_mib << 20) {
            Ok(None) => '.',
            Ok(Some(_)) => 'w',
            Err(_) => 'S',
        };
        readings.iter().map(react).collect()
    }

    #[test]
    fn a_filling_disk_gets_one_warning_and_then_stops_the_localnet() {
        assert_eq!(
            reactions(500_000, &[90_000, 5_000, 6_000, 5_000, 20_000, 1_024, 1_023]),
            ".w...wS"
        );
        assert_eq!(reactions(500, &[500, 49, 11, 9]), ".w.S");
    }

    #[test]
    fn commands_name_a_stop_for_disk_space_until_the_next_start() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let is_named = || {
            Cluster::read(&layout.cluster())
                .unwrap_err()
                .to_string()
                .contains("low disk space")
        };
        assert!(!is_named());
        fs::write(layout.stopped_for_disk_space(), "").unwrap();
        assert!(is_named() && take_stop_notice(&layout).is_some());
        assert!(!is_named());
    }

    #[test]
    fn a_localnet_runs_on_a_nearly_full_disk_and_on_one_that_reports_no_size() {
        assert_eq!(reactions(500_000, &[300, 150, 149]), "w.S");
        assert_eq!(reactions(0, &[0, 0]), "..");
    }
}
