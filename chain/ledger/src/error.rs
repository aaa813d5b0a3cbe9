//! Errors of reading the ledger.

use sundog_types::{Hash, Slot, store::StoreError};

/// Why the ledger cannot answer.
#[derive(Debug, thiserror::Error)]
pub enum LedgerError {
    /// The storage below failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A purge has overtaken the read.
    #[error("slot {slot} was cleaned up while it was being read; try again, or ask for later slots")]
    CleanedUp {
        /// The lowest slot that the read needed.
        slot: Slot,
    },
    /// Stored bytes do not decode.
    #[error(
        "the ledger contains {what} that cannot be decoded; move it aside with `sundog ledger renew`, and restart the \
         node to catch up"
    )]
    Corrupt {
        /// What the bytes should have been.
        what: &'static str,
    },
    /// The directory was made for another chain.
    #[error(
        "the ledger belongs to the chain with genesis hash {stored}, but the node was started with {wanted}; use \
         another ledger directory, or remove this one"
    )]
    OtherGenesis {
        /// The genesis hash in the directory.
        stored: Hash,
        /// The genesis hash of the node.
        wanted: Hash,
    },
    /// The directory was written by a version that uses another layout.
    #[error(
        "the ledger has format {stored}, but this version writes {wanted}; use another directory, or remove this one"
    )]
    OtherFormat {
        /// The format in the directory.
        stored: u64,
        /// The format of this version.
        wanted: u64,
    },
}

/// Decodes a stored value.
pub(crate) fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8], what: &'static str) -> Result<T, LedgerError> {
    bincode::deserialize(bytes).map_err(|_| LedgerError::Corrupt { what })
}

/// Encodes a value to store.
pub(crate) fn encode<T: serde::Serialize>(value: &T) -> Vec<u8> {
    bincode::serialize(value).expect("what is in memory always encodes")
}
