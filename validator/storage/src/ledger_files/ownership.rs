//! Tells a node's files in a ledger directory from those that somebody else has put there.

use super::{JOURNAL, KEYSPACES, LOCK_FILE, Problem, VERSION, VERSION_FILE, seal::SYNCED_FILE, swap};
use crate::{disk, files, segments, snapshots};
use std::{fs, io, path::Path};

/// What a node creates, and replaces or removes without asking.
const WORKING_FILES: [&str; 15] = [
    VERSION_FILE,
    KEYSPACES,
    SYNCED_FILE,
    segments::DIRECTORY,
    snapshots::CHECKPOINT_FILE,
    swap::INCOMING,
    swap::READY,
    swap::OUTGOING,
    "dirty",
    "known-peers.json",
    "admin.json",
    "recordings",
    "joining",
    "rejoining",
    "snapshot.incomplete",
];
/// How the names of a node's other files begin. An operator or Agave may put these into a new ledger directory.
const PROVIDED_PREFIXES: [&str; 3] = ["tower-1_9-", "retired-", "last-holder-"];

fn is_working_file(name: &str) -> bool {
    let is_journal = name
        .split_once('.')
        .is_some_and(|(number, end)| end == JOURNAL && number.parse::<u64>().is_ok());
    is_journal || WORKING_FILES.contains(&name)
}

/// Whether an entry of a ledger directory is part of the node's state. Backups such as `aside-1` are not.
#[must_use]
pub fn is_state(name: &str) -> bool {
    let name = disk::undrafted(name);
    is_working_file(name)
        || [LOCK_FILE, snapshots::DIRECTORY, "active-identity.json"].contains(&name)
        || PROVIDED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Refuses a directory that no node has used, if it has files that a node would replace.
pub(super) fn check(ledger: &Path) -> Result<(), Problem> {
    // A node creates the lock before anything else, and never writes to it. A copy of a ledger may lack it.
    let has_lock = ledger
        .join(LOCK_FILE)
        .metadata()
        .is_ok_and(|lock| lock.is_file() && lock.len() == 0);
    if has_lock || files::read_head(&ledger.join(VERSION_FILE)).starts_with(VERSION) {
        return Ok(());
    }

    for entry in fs::read_dir(ledger).into_iter().flatten().flatten() {
        if entry
            .file_name()
            .to_str()
            .is_some_and(|name| name == LOCK_FILE || is_working_file(name))
        {
            return Err(Problem::Stranger(entry.path()));
        }
    }
    Ok(())
}

/// Removes a node's state and backups, and then the directory unless it has other files.
///
/// # Errors
/// If the system refuses.
pub fn erase(ledger: &Path) -> io::Result<()> {
    for entry in fs::read_dir(ledger).into_iter().flatten() {
        let entry = entry?;
        if entry
            .file_name()
            .to_str()
            .is_some_and(|name| is_state(name) || swap::backup_number(name).is_some())
        {
            disk::remove_tree(&entry.path())?;
        }
    }
    let _ = fs::remove_dir(ledger);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        ledger_files::renew::renew,
        store::{FjallStore, OpenError},
    };

    #[test]
    fn a_directory_with_somebody_elses_file_under_one_of_our_names_is_no_ledger() {
        for name in WORKING_FILES.into_iter().chain([LOCK_FILE, "0.jnl"]) {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join(name);
            fs::write(&path, "mine").unwrap();

            assert!(matches!(FjallStore::open(directory.path()), Err(OpenError::Stranger(found)) if found == path));
            assert!(renew(directory.path(), None).is_err(), "{name}");
            assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1, "{name}");
            assert_eq!(fs::read_to_string(path).unwrap(), "mine");
        }
    }

    #[test]
    fn erasing_a_ledger_leaves_only_what_no_node_created() {
        let directory = tempfile::tempdir().unwrap();
        let ledger = directory.path().join("ledger");
        crate::ledger_files::blank::install(&ledger).unwrap();
        renew(&ledger, None).unwrap();
        fs::write(ledger.join("notes.txt"), "mine").unwrap();

        erase(&ledger).unwrap();
        assert_eq!(crate::ledger_files::entries(&ledger).unwrap(), ["notes.txt"]);
    }
}
