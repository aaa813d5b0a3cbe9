//! Keeps the blocks that `ledger repair` takes out of a ledger.
//!
//! Peers and clients rely on a node having every block from its first one on, so a repair removes the blocks before a
//! damaged one too. They stay in a copy of the ledger that lacks only what is damaged.

use super::{
    renew::{copy, failed, held},
    swap::{INCOMING, backup_dir, database_files, last_backup_number},
};
use crate::{disk, segments};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Copies a stopped node's database into its next `aside-N`, and returns that. `prepare` can change the copy first.
///
/// # Errors
/// If the ledger is in use, or the disk refuses. There is no new backup then.
pub(crate) fn keep_copy(ledger: &Path, prepare: &dyn Fn(&Path) -> anyhow::Result<()>) -> anyhow::Result<PathBuf> {
    let _held = held(ledger)?;
    let draft = ledger.join(INCOMING);
    let backup = backup_dir(ledger, last_backup_number(ledger).saturating_add(1));

    let write = || -> anyhow::Result<()> {
        disk::remove_tree(&draft)
            .and_then(|()| fs::create_dir(&draft))
            .map_err(failed(&draft))?;
        for name in database_files(ledger)? {
            let (from, to) = (ledger.join(&name), draft.join(&name));
            if name == segments::DIRECTORY {
                share_segments(&from, &to)?
            } else {
                copy(&from, &to)?
            }
        }
        prepare(&draft)?;
        Ok(disk::flush_trees(&[&draft])
            .and_then(|()| disk::rename(&draft, &backup))
            .map_err(failed(ledger))?)
    };
    write().inspect_err(|_| drop(disk::remove_tree(&draft)))?;
    Ok(backup)
}

/// Segments are most of a ledger, and only the newest is ever written again. Linking the others takes no space.
fn share_segments(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::create_dir(to).map_err(failed(to))?;
    let numbers = Vec::from_iter(super::entries(from)?.iter().filter_map(|name| name.parse::<u32>().ok()));
    for number in &numbers {
        let (source, target) = (from.join(number.to_string()), to.join(number.to_string()));
        // Some file systems have no hard links.
        if numbers.iter().max() == Some(number) || fs::hard_link(&source, &target).is_err() {
            copy(&source, &target)?;
        }
    }
    Ok(())
}
