//! What a leader executes at a time, and how that is divided into entries.

use sundog_gulfstream::{VerifiedTransaction, bundles::Candidate};

/// The most transactions in an entry, as in Agave.
pub(crate) const ENTRY_TRANSACTIONS_MAX: usize = 64;
/// The most transactions in a batch: enough to keep 32 cores busy. The scheduler's time budget usually allows fewer.
pub(super) const BATCH_TRANSACTIONS_MAX: usize = 16 * ENTRY_TRANSACTIONS_MAX;
/// The most bytes of transactions in an entry: they fill one FEC set.
pub(crate) const ENTRY_CONTENT_BYTES_MAX: usize = 28_000;
/// The most bytes in an entry, with its header.
pub(super) const ENTRY_BYTES_MAX: usize = ENTRY_CONTENT_BYTES_MAX + 48;
const _: () = assert!(
    sundog_gulfstream::bundles::MESSAGE_BYTES_MAX <= ENTRY_CONTENT_BYTES_MAX,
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

/// How many of these transactions go into the next entry.
pub(super) fn entry_length(transactions: &[VerifiedTransaction]) -> usize {
    let mut bytes = 0;
    let fits = |transaction: &&VerifiedTransaction| {
        bytes += transaction.packet().len();
        bytes <= ENTRY_CONTENT_BYTES_MAX
    };
    transactions
        .iter()
        .take(ENTRY_TRANSACTIONS_MAX)
        .take_while(fits)
        .count()
}
