//! Writes the ledger that a recording starts from into a ledger directory.

use super::reader::Reader;
use anyhow::{Context as _, ensure};
use serde::Serialize;
use std::{fs, mem, path::Path, sync::Arc};
use sundog_ledger::Ledger;
use sundog_startup::config::genesis_in;
use sundog_storage::{files, store::FjallStore, tower_file::TowerFile};
use sundog_types::{
    Slot,
    store::{Batch, Store as _, Write},
};

/// A ledger need not fit into memory, so its rows are committed in batches of about this size.
const BATCH_BYTES: usize = 4 << 20;

/// What was written.
#[derive(Debug, Serialize)]
pub struct Extracted {
    /// `None` if the node started from genesis, with an empty ledger.
    pub root: Option<Slot>,
}

/// Writes the starting ledger, the genesis and the tower file into `directory`. The node's keys are left out.
///
/// # Errors
/// If the directory has files or cannot be written, or the recording does not hold the whole ledger.
pub fn extract(path: &Path, directory: &Path) -> anyhow::Result<Extracted> {
    let has_files = fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some());
    ensure!(!has_files, "{} is not empty; name a new directory", directory.display());

    // A first pass that writes nothing, so that a damaged recording leaves no partial ledger behind.
    let start = Reader::open(path)?
        .read_start(|_| Ok(()))?
        .context("it ends before its ledger does")?;

    let store = FjallStore::open(directory)?;
    let mut batch = Batch::default();
    let mut batch_bytes = 0;
    Reader::open(path)?.read_start(|row| {
        if let Write::Put(_, key, value) = &row {
            batch_bytes += key.len() + value.len();
        }
        batch.writes.push(row);
        if batch_bytes >= BATCH_BYTES {
            store.commit(&mem::take(&mut batch), false)?;
            batch_bytes = 0;
        }
        Ok(())
    })?;
    store.commit(&batch, true)?;

    files::write_whole(&genesis_in(directory), &start.genesis)?;
    if let Some(tower) = &start.tower {
        TowerFile::new(directory, &start.identity()).save(tower)?;
    }
    Ok(Extracted {
        root: Ledger::new(Arc::new(store)).root()?,
    })
}
