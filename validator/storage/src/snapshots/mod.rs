//! Snapshots and the genesis as files that nodes of every client fetch when they join (protocol/snapshots.md).
//!
//! ```text
//!  view of the node --> Taker --> archives in the ledger directory --> Served --> JSON-RPC port --> other nodes
//!                         |                                                                            |
//!                         +--> gossip: which one is the newest        an empty ledger directory <-- fetch
//! ```

pub mod archive;
mod genesis;
pub mod own;
pub mod root;

pub use genesis::{pack_genesis, unpack_genesis};

use std::{
    io::{self, Read},
    path::{Path, PathBuf},
};
use sundog_runtime::{Bank, snapshot::SnapshotError};
use sundog_types::{Hash, compact::CompactSort};

/// The file in a ledger directory that holds the node's current checkpoints.
pub const CHECKPOINT_FILE: &str = "checkpoint";

/// The directory in a ledger directory that holds the node's own archives.
pub(crate) const DIRECTORY: &str = "snapshots";

/// Writes a snapshot of a bank into a directory.
///
/// # Errors
/// If the directory cannot be written.
pub fn write(bank: &Bank, directory: &Path) -> Result<Name, SnapshotError> {
    let root = root::Root::new(directory, bank.slot());
    let packed = archive::pack(bank, &root, directory);
    root.remove();
    let (name, _) = packed?;
    archive::publish(&name, directory)?;
    Ok(name)
}

/// Where a node keeps its archives, in its ledger directory.
pub fn directory(ledger: &Path) -> PathBuf {
    ledger.join(DIRECTORY)
}

/// A full snapshot, as its file is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub slot: u64,
    pub hash: Hash,
}

impl Name {
    /// Reads a file name. `None` if no snapshot of this node has it.
    pub fn parse(name: &str) -> Option<Self> {
        let (slot, hash) = name
            .strip_prefix("snapshot-")?
            .strip_suffix(".tar.zst")?
            .split_once('-')?;
        let parsed = Self {
            slot: slot.parse().ok()?,
            hash: hash.parse().ok()?,
        };
        (parsed.to_string() == name).then_some(parsed)
    }

    /// The snapshots in a directory, the oldest first.
    pub fn all_in(directory: &Path) -> Vec<Self> {
        let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
        let mut names: Vec<Self> = entries
            .filter_map(|entry| Self::parse(entry.file_name().to_str()?))
            .collect();
        names.compact_sort();
        names
    }
}

impl std::fmt::Display for Name {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "snapshot-{}-{}.tar.zst", self.slot, self.hash)
    }
}

fn append(tar: &mut tar::Builder<impl io::Write>, name: &str, content: impl Read, length: u64) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_size(length);
    header.set_mode(0o644);
    tar.append_data(&mut header, name, content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_snapshots_are_read() {
        let name = Name {
            slot: 70,
            hash: Hash::new_from_array([3; 32]),
        };
        assert_eq!(Name::parse(&name.to_string()), Some(name));
        for other in [
            "snapshot-70",
            "../snapshot-70-x.tar.zst",
            "snapshot-070-11111111111111111111111111111111.tar.zst",
        ] {
            assert_eq!(Name::parse(other), None, "{other}");
        }
    }
}
