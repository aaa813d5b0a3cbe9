//! Finds snapshot archives on disk, and makes a ledger from them.

use super::{error::FetchError, new_ledger};
use anyhow::Context as _;
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};
use sundog_runtime::{GenesisConfig, snapshot::Import};
use sundog_storage::snapshots::archive;
use sundog_types::Hash;

/// The subdirectory in which Agave keeps the archives that it has downloaded.
const DOWNLOADS: &str = "remote";
/// The formats that any release of Agave has written, the one that Sundog reads first.
const FORMATS: [&str; 5] = ["tar.zst", "tar.lz4", "tar.bz2", "tar.gz", "tar"];

/// What an archive's file name says about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ArchiveName {
    pub(super) slot: u64,
    /// For an incremental archive, the slot of the full one that it builds on.
    pub(super) base: Option<u64>,
    is_zstd: bool,
}

impl ArchiveName {
    /// Reads `snapshot-SLOT-HASH.FORMAT` or `incremental-snapshot-BASE-SLOT-HASH.FORMAT`.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (stem, format) = name.split_once('.').filter(|(_, format)| FORMATS.contains(format))?;
        let (base, slot, hash) = match stem.split('-').collect::<Vec<_>>()[..] {
            ["snapshot", slot, hash] => (None, slot, hash),
            ["incremental", "snapshot", base, slot, hash] => (Some(base.parse().ok()?), slot, hash),
            _ => return None,
        };
        hash.parse::<Hash>().ok()?;
        Some(Self {
            slot: slot.parse().ok()?,
            base,
            is_zstd: format == FORMATS[0],
        })
    }
}

/// An archive on disk.
#[derive(Clone, Debug)]
struct Archive {
    name: ArchiveName,
    path: PathBuf,
}

/// The newest snapshot in some directories.
#[derive(Debug)]
pub(super) struct Snapshot {
    newest: Archive,
    /// The full archive that an incremental one builds on, if it is there.
    base: Option<Archive>,
}

impl Snapshot {
    /// Looks in the places where Agave does: each of these directories, and its `remote` subdirectory. `counts` can leave
    /// files out.
    pub(super) fn find(directories: &[PathBuf], counts: impl Fn(&Path) -> bool) -> Result<Option<Self>, FetchError> {
        let mut archives = Vec::new();
        for directory in directories
            .iter()
            .flat_map(|directory| [directory.clone(), directory.join(DOWNLOADS)])
        {
            let unreadable = || {
                format!(
                    "cannot look for snapshots in {}; check its permissions",
                    directory.display()
                )
            };
            archives.extend(archives_in(&directory).with_context(unreadable)?);
        }

        archives.retain(|archive| counts(&archive.path));

        let newest_on = |base: Option<u64>| {
            let candidates = archives.iter().filter(|archive| archive.name.base == base);
            candidates
                .max_by_key(|archive| (archive.name.slot, archive.name.is_zstd))
                .cloned()
        };
        let Some(full) = newest_on(None) else {
            // An incremental archive is useless alone, but it shows that the operator expects an existing chain.
            return Ok(archives.pop().map(|newest| Self { newest, base: None }));
        };
        Ok(Some(match newest_on(Some(full.name.slot)) {
            Some(incremental) => Self {
                newest: incremental,
                base: Some(full),
            },
            None => Self {
                newest: full,
                base: None,
            },
        }))
    }

    pub(super) const fn slot(&self) -> u64 {
        self.newest.name.slot
    }

    pub(super) fn path(&self) -> &Path {
        &self.newest.path
    }

    /// Makes a ledger whose root is this snapshot. The archives stay where they are.
    pub(super) fn make_ledger(&self, ledger: &Path, genesis: &GenesisConfig) -> Result<(), FetchError> {
        if let (Some(base), None) = (self.newest.name.base, &self.base) {
            return Err(FetchError::NoFullArchive {
                incremental: self.path().into(),
                base,
            });
        }
        let archives = Vec::from_iter(self.base.iter().chain([&self.newest]));
        if let Some(other) = archives.iter().find(|archive| !archive.name.is_zstd) {
            return Err(FetchError::ArchiveFormat(other.path.clone()));
        }

        tracing::info!(slot = self.slot(), archive = %self.path().display(), "starting from a snapshot archive");
        let mut current = self.path();
        let made = new_ledger::make(ledger, |store| {
            let mut import = Import::of_genesis(store, genesis);
            for archive in archives {
                current = &archive.path;
                archive::unpack(File::open(current)?, &mut import)?;
            }
            Ok(import.finish()?)
        });
        made.map_err(|error| FetchError::Archive {
            path: current.into(),
            why: error.to_string(),
        })
    }
}

fn archives_in(directory: &Path) -> io::Result<Vec<Archive>> {
    if !directory.is_dir() {
        return Ok(Vec::new());
    }

    let mut archives = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if let Some(name) = entry.file_name().to_str().and_then(ArchiveName::parse) {
            archives.push(Archive {
                name,
                path: entry.path(),
            });
        }
    }
    Ok(archives)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn newest_of(names: &[&str]) -> Option<(u64, Option<u64>)> {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join(DOWNLOADS)).unwrap();
        for name in names {
            fs::write(
                directory.path().join(name.replace('#', &Hash::default().to_string())),
                "",
            )
            .unwrap();
        }
        let found = Snapshot::find(&[directory.path().into(), directory.path().join("missing")], |_| true).unwrap()?;
        Some((found.slot(), found.base.map(|base| base.name.slot)))
    }

    #[test]
    fn the_newest_full_archive_is_paired_with_its_newest_incremental_one() {
        assert_eq!(
            newest_of(&["snapshot-9-#.tar.zst", "remote/snapshot-10-#.tar.zst"]),
            Some((10, None))
        );
        let incrementals = [
            "incremental-snapshot-10-20-#.tar.zst",
            "remote/incremental-snapshot-10-30-#.tar.zst",
        ];
        let others = ["snapshot-10-#.tar.zst", "incremental-snapshot-5-40-#.tar.zst"];
        assert_eq!(newest_of(&[incrementals, others].concat()), Some((30, Some(10))));
    }

    #[test]
    fn unfinished_downloads_and_similar_names_are_not_archives() {
        let names = [
            "tmp-snapshot-9-#.tar.zst",
            "snapshot-9-#.tar.zst.part",
            "snapshot-9-notes.tar.zst",
            "genesis.tar.bz2",
        ];
        assert_eq!(newest_of(&names), None);
    }
}
