//! A node's own archives: which it keeps, where they appear, and what happens to those that its chain has not reached.
//!
//! Agave's scripts look for archives in a directory that is also the operator's. So each archive that the node *exports*
//! there has a marker beside the original, and the node removes no file without one.

use super::{Name, directory};
use crate::{disk, files};
use std::{
    fs, io,
    path::{Path, PathBuf},
};
use sundog_types::Slot;

/// Archives that are kept: the newest, and those that a peer has just heard of or is still downloading.
const ARCHIVES_MAX: usize = 3;
/// The subdirectory for archives that were newer than the root at a start. Only the operator removes them.
const ASIDE: &str = "aside";

/// The archives of one ledger directory.
pub struct OwnArchives {
    directory: PathBuf,
    exported_to: Option<PathBuf>,
}

impl OwnArchives {
    /// With `exported_to`, new archives appear in that directory too.
    #[must_use]
    pub fn new(ledger: &Path, exported_to: Option<PathBuf>) -> Self {
        Self {
            directory: directory(ledger),
            exported_to,
        }
    }

    /// Where the originals are.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Whether a file in another directory is one that the node exported, as opposed to one that it was given.
    #[must_use]
    pub fn has_exported(&self, file: &Path) -> bool {
        let name = file.file_name().and_then(|name| Name::parse(name.to_str()?));
        name.is_some_and(|name| self.marker(&name).exists())
    }

    /// Exports an archive that was just published, and removes the oldest ones.
    ///
    /// # Errors
    /// If a directory cannot be written.
    pub fn add(&self, name: &Name) -> anyhow::Result<()> {
        let all = Name::all_in(&self.directory);
        for old in &all[..all.len().saturating_sub(ARCHIVES_MAX)] {
            self.withdraw(old)?;
            disk::remove_tree(&self.original(old))?;
        }

        let Some(directory) = &self.exported_to else {
            return Ok(());
        };
        let copy = directory.join(name.to_string());
        if files::has_content(&copy) {
            return Ok(());
        }
        files::make_directory(directory)?;
        files::write_whole(&self.marker(name), &[])?;

        // A link takes no space, but cannot lead to another file system.
        if fs::hard_link(self.original(name), &copy).is_err() {
            disk::replace(&copy, &|file| {
                io::copy(&mut fs::File::open(self.original(name))?, file).map(drop)
            })?;
        }
        Ok(())
    }

    /// Moves the archives above the root out of sight, and returns their new paths. A restart may have rolled their
    /// blocks back, so no peer may get them. But one may also be the only copy of what the ledger has lost.
    ///
    /// # Errors
    /// If a directory cannot be written.
    pub fn set_aside_above(&self, root: Slot) -> io::Result<Vec<PathBuf>> {
        let mut moved = Vec::new();
        for name in Name::all_in(&self.directory)
            .iter()
            .filter(|name| name.slot > root.get())
        {
            let path = self.directory.join(ASIDE).join(name.to_string());
            disk::create_dir_all(&self.directory.join(ASIDE))?;
            self.withdraw(name)?;
            disk::rename(&self.original(name), &path)?;
            moved.push(path);
        }
        Ok(moved)
    }

    /// Removes the exported copy of an archive, if there is one.
    fn withdraw(&self, name: &Name) -> io::Result<()> {
        if let Some(directory) = self.exported_to.as_ref().filter(|_| self.marker(name).exists()) {
            disk::remove_tree(&directory.join(name.to_string()))?;
        }
        disk::remove_tree(&self.marker(name))
    }

    fn original(&self, name: &Name) -> PathBuf {
        self.directory.join(name.to_string())
    }

    fn marker(&self, name: &Name) -> PathBuf {
        self.original(name).with_added_extension("exported")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Hash;

    fn name(slot: u64) -> Name {
        Name {
            slot,
            hash: Hash::default(),
        }
    }

    fn publish(archives: &OwnArchives, slot: u64) {
        fs::create_dir_all(archives.directory()).unwrap();
        fs::write(archives.original(&name(slot)), "the node's").unwrap();
        archives.add(&name(slot)).unwrap();
    }

    fn slots(directory: &Path) -> Vec<u64> {
        Name::all_in(directory).iter().map(|name| name.slot).collect()
    }

    #[test]
    fn the_newest_archives_are_exported_and_the_operators_are_never_removed() {
        let ledger = tempfile::tempdir().unwrap();
        let archives = OwnArchives::new(ledger.path(), Some(ledger.path().into()));
        let in_ledger = |slot| ledger.path().join(name(slot).to_string());
        for given in [1, 2] {
            fs::write(in_ledger(given), "the operator's").unwrap();
        }

        (2..=6).for_each(|slot| publish(&archives, slot));
        assert_eq!(slots(archives.directory()), [4, 5, 6]);
        assert_eq!(slots(ledger.path()), [1, 2, 4, 5, 6]);
        assert_eq!(fs::read(in_ledger(2)).unwrap(), b"the operator's");
        assert_eq!(
            [2, 6].map(|slot| archives.has_exported(&in_ledger(slot))),
            [false, true]
        );
    }

    #[test]
    fn an_archive_above_the_root_is_kept_where_no_peer_or_later_start_finds_it() {
        let ledger = tempfile::tempdir().unwrap();
        let archives = OwnArchives::new(ledger.path(), Some(ledger.path().into()));
        (1..=3).for_each(|slot| publish(&archives, slot));

        let moved = archives.set_aside_above(Slot::new(2)).unwrap();
        assert_eq!([slots(archives.directory()), slots(ledger.path())], [[1, 2], [1, 2]]);
        (3..=9).for_each(|slot| publish(&archives, slot));
        assert_eq!(fs::read(&moved[0]).unwrap(), b"the node's");
    }
}
