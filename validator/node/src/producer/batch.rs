//! What a leader executes at a time, and records as one entry.

use sundog_gulfstream::{VerifiedTransaction, bundles::Candidate};

/// The most transactions in a batch, as in Agave.
pub(crate) const BATCH_TRANSACTIONS: usize = 64;
/// The most bytes of transactions in a batch: they fill one FEC set.
pub(crate) const BATCH_BYTES: usize = 28_000;
/// The most bytes in an entry: the batch and its header.
pub(super) const ENTRY_BYTES_MAX: usize = BATCH_BYTES + 48;
const _: () = assert!(
    sundog_gulfstream::bundles::MESSAGE_BYTES_MAX <= BATCH_BYTES,
    "a bundle fits into one entry"
);

pub(crate) enum Batch {
    /// Each of these lands or fails by itself.
    Singles(Vec<VerifiedTransaction>),
    Bundle(Candidate),
}

impl Batch {
    /// A batch of independent transactions, or `None` if there are none.
    pub(crate) fn of(transactions: Vec<VerifiedTransaction>) -> Option<Self> {
        if transactions.is_empty() {
            None
        } else {
            Some(Self::Singles(transactions))
        }
    }
}
