//! The last step of [renewing](super::renew) a ledger: moves its files aside, and the new ones into their place.
//!
//! Opening a ledger runs this step too, in case a kill interrupted it.

use super::{JOURNAL, KEYSPACES, Problem, VERSION_FILE, entries, seal::SYNCED_FILE};
use crate::{disk, segments};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Holds the new files once they are complete.
pub(super) const COMMITTED: &str = "incoming.ready";

/// Collects the old files. While it exists, the ledger directory has none of the new ones.
pub(super) const OUTGOING: &str = "outgoing";

/// Carries out a committed renewal, from whichever step it had reached. Returns whether there was one. The caller
/// holds the ledger's lock.
pub(crate) fn swap(ledger: &Path) -> io::Result<bool> {
    let committed = ledger.join(COMMITTED);
    if !committed.exists() {
        return Ok(false);
    }

    let outgoing = ledger.join(OUTGOING);
    if outgoing.exists() {
        move_files(ledger, &outgoing)?;
        disk::rename(&outgoing, &aside(ledger, last_aside(ledger).saturating_add(1)))?;
    }

    move_files(&committed, ledger)?;
    fs::remove_dir_all(&committed)?;
    disk::flush_name(&committed)?;
    Ok(true)
}

fn move_files(from: &Path, to: &Path) -> io::Result<()> {
    let names = files(from).map_err(io::Error::other)?;
    names.iter().try_for_each(|name| disk::rename(&from.join(name), &to.join(name)))
}

/// Where the files of a replaced ledger are kept.
pub(super) fn aside(ledger: &Path, number: u64) -> PathBuf {
    ledger.join(format!("aside-{number}"))
}

/// The number of the newest `aside-N`, or 0.
pub(super) fn last_aside(ledger: &Path) -> u64 {
    let names = entries(ledger).unwrap_or_default();
    names.iter().filter_map(|name| name.strip_prefix("aside-")?.parse().ok()).max().unwrap_or(0)
}

/// The database's files and directories.
pub(super) fn files(ledger: &Path) -> Result<Vec<String>, Problem> {
    let is_ours = |name: &String| {
        [VERSION_FILE, KEYSPACES, SYNCED_FILE, segments::DIRECTORY].contains(&name.as_str())
            || Path::new(name).extension().is_some_and(|end| end == JOURNAL)
    };
    Ok(entries(ledger)?.into_iter().filter(is_ours).collect())
}
