//! Snapshots: the whole state of a bank in Agave's format, by which nodes of every client join a cluster
//! (protocol/snapshots.md).
//!
//! ```text
//!  Bank --write_parts-----> account file -+                +--> Import --> store --> Bank
//!       --parts-----------> bank file ----+--> archive ----+
//!                           status file --+
//!       --write_parts-----> the account file in parts, with subtotals --> Rebuild --> store --> Bank
//! ```

mod account_file;
mod bank_file;
mod import;
mod part;
mod rebuild;
mod status_file;
mod write;

pub use import::{Import, Imported};
pub use part::{PART_BYTES, PART_BYTES_MAX, Subtotal, read_part, write_parts};
pub use rebuild::{Proven, Rebuild, oldest_usable_block};
pub(crate) use write::AccountsPart;
pub use write::{Parts, parts};

use super::RestoreError;
use sundog_types::{Hash, read::ReadError, store::StoreError};

/// The text of an archive's `version` file.
pub const VERSION: &str = "1.2.0";
/// Where the archive has its version.
pub const VERSION_FILE: &str = "version";
/// Where it has the transactions that landed lately.
const STATUS_FILE: &str = "snapshots/status_cache";

/// Where the archive of a slot has its bank file, its status file and its accounts.
#[must_use]
pub fn files(slot: u64) -> [String; 3] {
    [
        format!("snapshots/{slot}/{slot}"),
        STATUS_FILE.to_owned(),
        format!("accounts/{slot}.0"),
    ]
}

/// Why a snapshot cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The archive breaks off, or cannot be written.
    #[error("the snapshot cannot be read or written: {0}")]
    Io(#[from] std::io::Error),
    /// While the accounts were copied, the root moved too far beyond the bank.
    #[error("the accounts could not be copied: {0}; a later snapshot may succeed")]
    Expired(#[from] crate::Expired),
    /// It has another format, or is damaged.
    #[error("the snapshot is damaged or not version {VERSION}: {0}; fetch it again, or from another node")]
    Malformed(&'static str),
    /// It is of another chain.
    #[error("the snapshot belongs to a chain with another genesis; use that chain's genesis")]
    OtherGenesis,
    /// The rewards of an epoch are still being paid.
    #[error("the snapshot was taken during the epoch rewards period; use a later one")]
    Paying,
    /// It does not contain what its hash promises.
    #[error("the snapshot claims bank hash {stated}, but its contents hash to {found}; fetch it from another node")]
    Hash { stated: Hash, found: Hash },
    /// Its chain has activated a gate, by name, that Sundog cannot follow.
    #[error("the cluster has activated the feature gate {0}, which is not supported; use Agave for this cluster")]
    Unsupported(&'static str),
    /// Its chain has activated a gate that its rules do not know.
    #[error("the cluster has activated the feature gate {0}, which is not supported; use Agave for this cluster")]
    Unimplemented(crate::rules::UnimplementedGate),
    /// What came with the accounts contradicts them.
    #[error("{0} does not match the accounts")]
    Claim(&'static str),
    /// The chain has a hard fork that the operator did not name.
    #[error("the cluster was last restarted at slot {0}; pass each of its restart slots as --hard-fork")]
    HardFork(u64),
    /// The store cannot take it, or its accounts do not add up.
    #[error(transparent)]
    Restore(#[from] RestoreError),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl From<ReadError> for SnapshotError {
    fn from(_: ReadError) -> Self {
        Self::Malformed("a file is truncated")
    }
}

#[cfg(test)]
mod tests;
