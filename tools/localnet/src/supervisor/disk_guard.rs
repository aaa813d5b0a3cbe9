//! Stops a localnet before it fills its disk.

use crate::events::{self, Code, Problem};

/// The space that is left to the user's other programs, and to the nodes' last writes.
const RESERVE_BYTES_MAX: u64 = 1 << 30;
/// A small volume, such as a tmpfs, keeps only this share of its size.
const RESERVE_PERCENT_MAX: u64 = 2;
/// The warning comes at this many times the reserve.
const WARNING_RESERVES: u64 = 5;

/// Follows the free space of a localnet's disk.
#[derive(Default)]
pub struct DiskGuard {
    /// The most free space so far. Half of it may always be used, so that a short test runs on a nearly full disk.
    most_free_bytes: u64,
    has_warned: bool,
}

impl DiskGuard {
    /// Returns a warning when space has become low, and an error when the localnet must stop.
    pub fn check(&mut self, free_bytes: u64, total_bytes: u64) -> Result<Option<String>, Problem> {
        self.most_free_bytes = self.most_free_bytes.max(free_bytes);
        let reserve = RESERVE_BYTES_MAX.min(total_bytes / 100 * RESERVE_PERCENT_MAX).min(self.most_free_bytes / 2);
        let problem = |consequence: &str| {
            Problem::new(Code::LowDiskSpace)
                .text(format_args!("the disk has only {} MiB free, {consequence}; ", free_bytes >> 20))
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
        Ok(Some(events::warning(&problem(&format!("and the localnet will stop at {} MiB", reserve >> 20)))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!(reactions(500_000, &[90_000, 5_000, 6_000, 5_000, 20_000, 1_024, 1_023]), ".w...wS");
        assert_eq!(reactions(500, &[500, 49, 11, 9]), ".w.S");
    }

    #[test]
    fn a_localnet_runs_on_a_nearly_full_disk_and_on_one_that_reports_no_size() {
        assert_eq!(reactions(500_000, &[300, 150, 149]), "w.S");
        assert_eq!(reactions(0, &[0, 0]), "..");
    }
}
