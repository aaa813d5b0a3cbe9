//! Restores a save that has no checksums. The ledger's own checks take their place.

use super::{disk::Disk, manifest::Contents};
use std::{io, path::Path};
use sundog_storage::ledger_files;

/// Copies a node's saved ledger into an existing directory. Returns the damage if the copy is incomplete.
pub(crate) fn copy_checked(disk: Disk<'_>, from: &Path, to: &Path, is_staked: bool) -> io::Result<Result<(), String>> {
    if !from.is_dir() {
        // Only unstaked nodes can be added after a save.
        return Ok(if is_staked {
            Err(format!("{} is missing", from.display()))
        } else {
            Ok(())
        });
    }
    Contents::copy_all(disk, from, to)?;
    let found = match ledger_files::look(to) {
        Ok(found) => found,
        Err(problem) => {
            return Ok(Err(format!(
                "the ledger in {} is incomplete: {problem}",
                from.display()
            )));
        }
    };
    // A young ledger without its journal looks like a new one. `lose N ledger` leaves a new one on purpose.
    if is_staked && !found.written && !from.join("aside-1").is_dir() {
        return Ok(Err(format!("the ledger in {} is empty", from.display())));
    }
    Ok(Ok(()))
}
