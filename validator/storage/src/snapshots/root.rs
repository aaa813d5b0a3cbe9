//! A root that a node serves in parts: a directory among its snapshots (protocol/snapshots.md#offers).

use crate::files::{self, FileError};
use std::{
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};
use sundog_runtime::snapshot::PART_BYTES_MAX;
use sundog_types::{Slot, compact::CompactSort};

/// The fastest of the usual levels: a root lives for minutes.
const ZSTD_LEVEL: i32 = 1;
/// The newest roots that are served, whether anybody asks or not.
const KEPT: usize = 3;
/// Older ones that stay while somebody fetches them.
const FETCHED_MAX: usize = 5;
/// For how long after a request a root counts as being fetched: enough for a newcomer to be restarted.
const ASKED_WITHIN: Duration = Duration::from_secs(120);
/// How long a root is served at most, unless it is among the newest.
const SERVED_MAX: Duration = Duration::from_secs(3_600);

/// A part as it is stored and sent.
pub fn compress(part: &[u8]) -> io::Result<Vec<u8>> {
    zstd::bulk::compress(part, ZSTD_LEVEL)
}

/// The other way. Bytes that would give more than any part has are an error.
pub fn decompress(part: &[u8]) -> io::Result<Vec<u8>> {
    zstd::bulk::decompress(part, PART_BYTES_MAX)
}

/// The directory of a root.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Root {
    pub slot: Slot,
    path: PathBuf,
}

impl Root {
    /// That of a slot, in a directory of snapshots.
    pub fn new(snapshots: &Path, slot: Slot) -> Self {
        Self {
            slot,
            path: snapshots.join(format!("root-{slot}")),
        }
    }

    /// Those that are there, the oldest first.
    pub fn all_in(snapshots: &Path) -> Vec<Self> {
        let slot = |entry: fs::DirEntry| entry.file_name().to_str()?.strip_prefix("root-")?.parse().ok();
        let slots = fs::read_dir(snapshots).into_iter().flatten().flatten().filter_map(slot);
        let mut roots: Vec<Self> = slots.map(|slot| Self::new(snapshots, Slot::new(slot))).collect();
        roots.compact_sort();
        roots
    }

    /// Those of them that have an offer.
    pub fn served_in(snapshots: &Path) -> Vec<Self> {
        Self::all_in(snapshots)
            .into_iter()
            .filter(|root| root.offer().exists())
            .collect()
    }

    /// Removes the served roots that nobody needs any more.
    pub fn prune(snapshots: &Path, now: SystemTime) {
        let is_within = |file: PathBuf, time| {
            fs::metadata(file)
                .and_then(|file| file.modified())
                .is_ok_and(|at| now < at + time)
        };
        let (served, mut fetched) = (Self::served_in(snapshots), 0);
        for root in &served[..served.len().saturating_sub(KEPT)] {
            if fetched < FETCHED_MAX && is_within(root.asked(), ASKED_WITHIN) && is_within(root.offer(), SERVED_MAX) {
                fetched += 1;
            } else {
                root.remove();
            }
        }
    }

    /// Makes it anew, empty.
    pub fn make(&self) -> io::Result<()> {
        self.remove();
        fs::create_dir_all(&self.path)
    }

    /// Removes it, if it is there.
    pub fn remove(&self) {
        let _ = fs::remove_dir_all(&self.path);
    }

    /// Where a part is.
    pub fn part(&self, index: usize) -> PathBuf {
        self.path.join(format!("{index}.zst"))
    }

    /// Where the offer waits for its votes.
    pub fn draft(&self) -> PathBuf {
        self.path.join("draft")
    }

    /// Where the offer is.
    pub fn offer(&self) -> PathBuf {
        self.path.join("offer")
    }

    /// Serves it from now on.
    pub fn publish(&self, offer: &[u8], checkpoint: &str) -> Result<(), FileError> {
        files::write_whole(&self.path.join("checkpoint"), checkpoint.as_bytes())?;
        files::write_whole(&self.offer(), offer)?;
        let _ = fs::remove_file(self.draft());
        Ok(())
    }

    /// What a newcomer has to be given to accept it.
    pub fn checkpoints(&self) -> Vec<String> {
        let text = fs::read_to_string(self.path.join("checkpoint")).unwrap_or_default();
        text.split_terminator(',').map(str::to_owned).collect()
    }

    fn asked(&self) -> PathBuf {
        self.path.join("asked")
    }

    /// Notes that somebody fetches it.
    pub fn touch(&self) {
        let _ = fs::File::create(self.asked()).and_then(|file| file.set_modified(SystemTime::now()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_roots_stay_while_they_are_fetched_but_only_a_few_and_not_for_ever() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = |slot| Root::new(directory.path(), Slot::new(slot));
        for slot in 1..=11 {
            root(slot).make().expect("a directory");
            root(slot).publish(b"offer", "").expect("a file");
        }
        (2..=8).for_each(|slot| root(slot).touch());
        let old = SystemTime::now() - SERVED_MAX;
        fs::File::create(root(2).offer())
            .and_then(|file| file.set_modified(old))
            .expect("a file");
        let left = |after| {
            Root::prune(directory.path(), SystemTime::now() + after);
            Root::all_in(directory.path())
                .iter()
                .map(|root| root.slot.get())
                .collect::<Vec<_>>()
        };
        assert_eq!(left(Duration::ZERO), [3, 4, 5, 6, 7, 9, 10, 11]);
        assert_eq!(left(ASKED_WITHIN), [9, 10, 11]);
    }

    #[test]
    fn a_few_bytes_cannot_become_more_than_a_part() {
        let unpacks = |length| decompress(&compress(&vec![0; length]).expect("memory")).is_ok();
        assert!(unpacks(PART_BYTES_MAX) && !unpacks(PART_BYTES_MAX + 1));
    }
}
