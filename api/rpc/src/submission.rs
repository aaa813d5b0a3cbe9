//! The transactions that the RPC hands to the node, and why the node may refuse them.

use sundog_types::Signature;

/// A transaction to send to the next leaders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Submission {
    /// The bytes as they were signed.
    pub bytes: Vec<u8>,
    /// Its first signature, which identifies it.
    pub signature: Signature,
    /// The block height after which it can no longer land; `None` if that is not known, as for a
    /// durable nonce.
    pub last_valid_block_height: Option<u64>,
    /// The most times to resend it; `None` leaves that to the node.
    pub retries_max: Option<usize>,
}

/// Why a submission was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitRefusal {
    /// As many transactions are waiting as can land before their blockhashes expire.
    #[error("Node has accepted as many transactions as can land in time; retry in a second")]
    Full,
}

/// Why an airdrop did not happen.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AirdropRefusal {
    /// The node has no faucet.
    #[error("Invalid request")]
    NoFaucet,
    /// The faucet does not pay that much, or cannot pay at the moment.
    #[error("{0}")]
    Refused(String),
    /// The faucet's transfer was not accepted.
    #[error(transparent)]
    Busy(#[from] SubmitRefusal),
}
