//! Released items that Sundog itself no longer uses.

use crate::Text;
use sundog_types::{Pubkey, Signature};

/// The error code for an invalid signature.
pub const SIGNATURE_VERIFICATION_FAILURE: i64 = -32_003;

pub(crate) mod batch_limits {
    /// The former limit on calls in a batch.
    #[deprecated(note = "it has no effect")]
    pub const BATCH_MAX: usize = 256;

    /// The former limit on the response to a batch; see [`crate::Budget`].
    #[deprecated(note = "it has no effect; see `Budget`")]
    pub const BATCH_REPLY_BYTES_MAX: usize = 64 * 1024 * 1024;
}

/// A summary of a transaction for subscribers.
#[derive(Clone, Debug, PartialEq)]
pub struct ExecutedTransaction {
    pub signature: Signature,
    pub status: Result<(), solana_transaction_error::TransactionError>,
    pub logs: Vec<String>,
    pub accounts: Vec<Pubkey>,
    pub vote: bool,
}

/// Keeps `Reply` and `SubscriptionEffect` comparable, however their text is split into pieces.
impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        self.to_vec() == other.to_vec()
    }
}

impl Eq for Text {}
