//! Gives the nodes of a new localnet their empty ledgers.
//!
//! The database flushes the disk 150 times while it creates a ledger, which is nearly half of a localnet's start. A
//! flush costs nothing in memory, so one ledger is made there and copied.

use crate::Layout;
use std::{fs, io, os::unix::fs::MetadataExt as _, path::Path};
use sundog_storage::store::FjallStore;

/// Where Linux has a file system in memory.
const MEMORY: &str = "/dev/shm";

/// Does what it can: a node that finds no ledger creates one itself, and reports what is wrong with the disk.
pub(super) fn provide(layout: &Layout, nodes: usize) {
    let Ok(blank) = tempfile::Builder::new().prefix("sundog-").tempdir_in(MEMORY) else { return };
    if FjallStore::open(blank.path()).is_err() {
        return;
    }
    for node in 0..nodes {
        let _ = install(blank.path(), &layout.of_node(node, "ledger"));
    }
}

/// Copies a ledger whole or not at all. An existing one is never replaced, as a rename refuses that.
fn install(blank: &Path, ledger: &Path) -> io::Result<()> {
    let draft = ledger.with_extension("blank");
    let installed = copy_tree(blank, &draft).and_then(|()| fs::rename(&draft, ledger));
    if installed.is_err() {
        fs::remove_dir_all(&draft)?;
    }
    installed
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (metadata, target) = (entry.metadata()?, to.join(entry.file_name()));
        if metadata.is_dir() {
            copy_tree(&entry.path(), &target)?;
        } else if metadata.blocks() == 0 && target.extension().is_some_and(|extension| extension == "jnl") {
            // The journal is one hole of 64 MiB, which the database would cut off when it opens the ledger.
            fs::File::create(target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::store::{Batch, Space, Store as _};

    #[test]
    fn a_copied_ledger_keeps_what_is_written_and_is_never_replaced() {
        let directory = tempfile::tempdir().expect("a directory");
        let [blank, ledger] = ["first", "ledger"].map(|name| directory.path().join(name));
        drop(FjallStore::open(&blank).expect("a new ledger"));
        install(&blank, &ledger).expect("it is copied");
        let mut batch = Batch::default();
        batch.put(Space::Singles, &b"key"[..], &b"value"[..]);
        FjallStore::open(&ledger).expect("the copy opens").commit(&batch, true).expect("it is written");

        assert!(install(&blank, &ledger).is_err());
        assert!(!ledger.with_extension("blank").exists());
        let kept = FjallStore::open(&ledger).expect("it opens again").get(Space::Singles, b"key").expect("it is read");
        assert_eq!(kept.as_deref(), Some(&b"value"[..]));
    }
}
