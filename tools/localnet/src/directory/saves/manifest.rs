//! `save.json`: the chain that a save belongs to, and a checksum for each of its files.

use super::disk::{Checksum, Disk};
use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Component, Path, PathBuf},
};
use sundog_storage::{files, ledger_files::ownership::is_state};

pub(crate) const FILE: &str = "save.json";
/// Enough for about half a million files.
const BYTES_MAX: u64 = 64 << 20;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Manifest {
    pub genesis_hash: String,
    pub hard_forks: Vec<u64>,
    /// The highest confirmed and finalized slots.
    pub confirmed: u64,
    pub finalized: u64,
    /// The contents of each node's ledger, by the node's name. Older saves have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledgers: Option<BTreeMap<String, Contents>>,
}

impl Manifest {
    pub fn read(save: &Path) -> anyhow::Result<Self> {
        let path = save.join(FILE);
        ensure!(path.exists(), "{} is missing", path.display());
        let text = files::read_bytes(&path, BYTES_MAX)?;
        serde_json::from_slice(&text).with_context(|| format!("{} is corrupt", path.display()))
    }
}

/// Everything below a directory, by relative path: a checksum for a file, and `None` for a directory. A directory sorts
/// before its entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents(BTreeMap<PathBuf, Option<Checksum>>);

impl Contents {
    /// Copies a node's state from a ledger directory, and returns what it contained.
    pub(crate) fn copy_all(disk: Disk<'_>, from: &Path, to: &Path) -> io::Result<Self> {
        let mut contents = BTreeMap::new();
        let mut directories = vec![PathBuf::new()];
        while let Some(directory) = directories.pop() {
            disk.create_dir(&to.join(&directory))?;
            for entry in fs::read_dir(from.join(&directory))? {
                let entry = entry?;
                let path = directory.join(entry.file_name());
                // The Finder rewrites its files, which would break their checksums. The token would let whoever
                // gets a copy of the save control the running node.
                if files::is_mac_metadata(&path) || path == Path::new(sundog_client::admin::FILE) {
                    continue;
                }
                if directory.as_os_str().is_empty() && !entry.file_name().to_str().is_some_and(is_state) {
                    continue;
                }

                if entry.path().is_dir() {
                    directories.push(path.clone());
                    contents.insert(path, None);
                } else {
                    let checksum = disk.copy(&entry.path(), &to.join(&path))?;
                    contents.insert(path, Some(checksum));
                }
            }
        }
        Ok(Self(contents))
    }

    /// Copies exactly these contents into an existing directory, so files that were added since are left behind.
    /// Returns the damage if a file is missing or has changed.
    pub(crate) fn copy_verified(&self, disk: Disk<'_>, from: &Path, to: &Path) -> io::Result<Result<(), String>> {
        for (path, expected) in self.0.iter().filter(|(path, _)| !files::is_mac_metadata(path)) {
            let source = from.join(path);
            if !path.components().all(|part| matches!(part, Component::Normal(_))) {
                return Ok(Err(format!("{} is outside of the save", source.display())));
            }
            let Some(expected) = expected else {
                disk.create_dir(&to.join(path))?;
                continue;
            };
            if !source.is_file() {
                return Ok(Err(format!("{} is missing", source.display())));
            }
            if disk.copy(&source, &to.join(path))? != *expected {
                return Ok(Err(format!("{} does not match its checksum", source.display())));
            }
        }
        Ok(Ok(()))
    }
}
