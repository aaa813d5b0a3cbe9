//! What `set-identity` leaves in a ledger directory.
//!
//! ```text
//!   tower-1_9-<identity>.led   the last slot that the identity led here; it is copied with the tower
//!   retired-<identity>         this node gave the identity up, and must not start with it
//!   active-identity.json       the keypair that a localnet starts this node with
//! ```

use crate::{disk, files};
use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use sundog_types::{Pubkey, Slot};
use xxhash_rust::xxh3::xxh3_64;

/// Far more than a [`LedRecord`] takes.
const RECORD_BYTES_MAX: u64 = 4_096;

/// The keypair that overrides a localnet node's own. It is in the ledger directory, so that `save` and `restore` keep it
/// together with the tower.
#[must_use]
pub fn active_keypair(ledger: &Path) -> PathBuf {
    ledger.join("active-identity.json")
}

#[derive(Serialize, Deserialize)]
struct LedRecord {
    slot: u64,
    /// Ties the record to one tower, so that a record from an earlier failover is ignored.
    tower_xxh3: u64,
}

/// One identity's files in a ledger directory.
pub struct IdentityFiles {
    identity: Pubkey,
    led: PathBuf,
    retired: PathBuf,
}

impl IdentityFiles {
    #[must_use]
    pub fn new(ledger: &Path, identity: Pubkey) -> Self {
        let led = ledger.join(format!("tower-1_9-{identity}.led"));
        Self {
            identity,
            led,
            retired: ledger.join(format!("retired-{identity}")),
        }
    }

    /// Records the last led slot beside the final tower.
    pub fn save_led(&self, slot: Slot, tower: &[u8]) -> anyhow::Result<()> {
        Ok(files::write_json(
            &self.led,
            &LedRecord {
                slot: slot.get(),
                tower_xxh3: xxh3_64(tower),
            },
        )?)
    }

    /// The slot that was recorded with this tower, if there is a usable record.
    #[must_use]
    pub fn last_led(&self, tower: &[u8]) -> Option<Slot> {
        let record: LedRecord = serde_json::from_slice(&files::read_bytes(&self.led, RECORD_BYTES_MAX).ok()?).ok()?;
        (record.tower_xxh3 == xxh3_64(tower)).then_some(Slot::new(record.slot))
    }

    /// Forbids starting with this identity.
    pub fn retire(&self) -> anyhow::Result<()> {
        Ok(files::write_whole(
            &self.retired,
            b"This node gave up this identity with set-identity.\n",
        )?)
    }

    /// Removes both records, because the node runs with this identity from now on.
    pub fn clear(&self) -> anyhow::Result<()> {
        for path in [&self.led, &self.retired].into_iter().filter(|path| path.exists()) {
            disk::remove_file(path)
                .with_context(|| format!("cannot remove {}; check its permissions", path.display()))?;
        }
        Ok(())
    }

    /// Whether the node has given up this identity.
    #[must_use]
    pub fn is_retired(&self) -> bool {
        self.retired.exists()
    }

    /// Fails if the node has given up this identity.
    pub fn check_start(&self) -> anyhow::Result<()> {
        ensure!(
            !self.is_retired(),
            "this node gave up the identity {} with set-identity, so another node may be using it; pass an unstaked \
             --identity, or, if no other node has it, copy its latest tower file here and delete {}",
            self.identity,
            self.retired.display()
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_led_slot_counts_only_with_the_tower_that_it_was_saved_with() {
        let ledger = tempfile::tempdir().unwrap();
        let files = IdentityFiles::new(ledger.path(), Pubkey::default());
        files.save_led(Slot::new(7), b"tower").unwrap();
        assert_eq!(
            (files.last_led(b"tower"), files.last_led(b"later")),
            (Some(Slot::new(7)), None)
        );
        std::fs::write(&files.led, b"{\"slot\":").unwrap();
        assert_eq!(files.last_led(b"tower"), None);
    }
}
