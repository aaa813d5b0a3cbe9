//! The marker of a ledger whose node votes without waiting for the disk.
//!
//! It is on disk before the first vote, and is removed after the last flush. If a localnet finds it at a start, the
//! ledger and the tower may have lost writes that other nodes have seen.

use crate::disk;
use std::{fs::File, io, path::Path};

const FILE: &str = "dirty";

/// Sets the marker durably.
pub fn mark(ledger: &Path) -> io::Result<()> {
    File::create(ledger.join(FILE))?;
    disk::flush_name(&ledger.join(FILE))
}

/// Whether a ledger directory has the marker.
#[must_use]
pub fn is_marked(ledger: &Path) -> bool {
    ledger.join(FILE).exists()
}

/// Removes the marker. The ledger and the tower must be on disk.
pub fn clear(ledger: &Path) -> io::Result<()> {
    if is_marked(ledger) {
        disk::remove_file(&ledger.join(FILE))
    } else {
        Ok(())
    }
}
