//! Replaces a ledger's database with a new one, as the last step of [`renew`](super::renew).
//!
//! The old files move into `outgoing`, which then becomes a numbered backup. After that, the new files move out of
//! `incoming.ready`. Opening a ledger runs the same steps, in case a crash interrupted them.

use super::{JOURNAL, KEYSPACES, Problem, VERSION_FILE, entries, seal::SYNCED_FILE};
use crate::{disk, segments};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// The directory in which a copy of a ledger is assembled.
pub(super) const INCOMING: &str = "incoming";

/// Holds the new files once they are complete.
pub(super) const READY: &str = "incoming.ready";

/// Collects the old files. It is created before [`READY`], so if it is gone, the old files have all been moved.
pub(super) const OUTGOING: &str = "outgoing";

/// Finishes a pending replacement, from whichever step it had reached. Returns whether there was one. The caller
/// holds the ledger's lock.
pub(crate) fn swap(ledger: &Path) -> io::Result<bool> {
    let ready = ledger.join(READY);
    if !ready.try_exists()? {
        return Ok(false);
    }

    let outgoing = ledger.join(OUTGOING);
    if outgoing.try_exists()? {
        move_files(ledger, &outgoing)?;
        disk::rename(
            &outgoing,
            &backup_dir(ledger, last_backup_number(ledger).saturating_add(1)),
        )?;
    }

    move_files(&ready, ledger)?;
    fs::remove_dir_all(&ready)?;
    disk::flush_name(&ready)?;
    Ok(true)
}

fn move_files(from: &Path, to: &Path) -> io::Result<()> {
    let names = database_files(from).map_err(io::Error::other)?;
    names
        .iter()
        .try_for_each(|name| disk::rename(&from.join(name), &to.join(name)))
}

/// Where the files of a replaced ledger are kept.
pub(super) fn backup_dir(ledger: &Path, number: u64) -> PathBuf {
    ledger.join(format!("aside-{number}"))
}

/// The number of the newest `aside-N`, or 0.
pub(super) fn last_backup_number(ledger: &Path) -> u64 {
    let names = entries(ledger).unwrap_or_default();
    names.iter().filter_map(|name| backup_number(name)).max().unwrap_or(0)
}

pub(super) fn backup_number(name: &str) -> Option<u64> {
    name.strip_prefix("aside-")?.parse().ok()
}

/// The database's files and directories.
pub(super) fn database_files(ledger: &Path) -> Result<Vec<String>, Problem> {
    let is_ours = |name: &String| {
        [VERSION_FILE, KEYSPACES, SYNCED_FILE, segments::DIRECTORY].contains(&name.as_str())
            || Path::new(name).extension().is_some_and(|end| end == JOURNAL)
    };
    Ok(entries(ledger)?.into_iter().filter(is_ours).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_old_files_are_not_overwritten_if_their_backup_cannot_be_read() {
        let directory = tempfile::tempdir().unwrap();
        let ledger = directory.path();
        fs::create_dir(ledger.join(READY)).unwrap();
        fs::write(ledger.join(READY).join(VERSION_FILE), "new").unwrap();
        fs::write(ledger.join(VERSION_FILE), "old").unwrap();
        std::os::unix::fs::symlink(OUTGOING, ledger.join(OUTGOING)).unwrap();

        assert!(swap(ledger).is_err());
        assert_eq!(fs::read_to_string(ledger.join(VERSION_FILE)).unwrap(), "old");
    }
}
