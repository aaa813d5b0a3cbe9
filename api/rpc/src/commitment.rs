//! How certain a caller wants to be that an answer will not be reverted.

use solana_rpc_client_types::config::{CommitmentConfig, CommitmentLevel};
use solana_transaction_status::TransactionConfirmationStatus;

/// A level of certainty; greater means more certain (protocol/tower.md#levels).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Commitment {
    /// Executed by this node on the fork it builds on.
    Processed,
    /// Voted for by two thirds of the stake.
    Confirmed,
    /// Rooted by two thirds of the stake. The default if a request names none.
    #[default]
    Finalized,
}

impl Commitment {
    /// Every level, least certain first.
    pub const ALL: [Self; 3] = [Self::Processed, Self::Confirmed, Self::Finalized];

    /// The level a request's configuration asks for.
    #[must_use]
    pub fn of(config: Option<CommitmentConfig>) -> Self {
        config.map_or(Self::default(), |config| config.commitment.into())
    }

    /// The level's name on the wire. Solana's early names are still accepted (protocol/rpc.md#shapes).
    #[must_use]
    pub(crate) fn modern_name(name: &str) -> Option<&'static str> {
        match name {
            "processed" | "recent" => Some("processed"),
            "confirmed" | "single" | "singleGossip" => Some("confirmed"),
            "finalized" | "root" | "max" => Some("finalized"),
            _ => None,
        }
    }
}

impl From<CommitmentLevel> for Commitment {
    fn from(level: CommitmentLevel) -> Self {
        match level {
            CommitmentLevel::Processed => Self::Processed,
            CommitmentLevel::Confirmed => Self::Confirmed,
            CommitmentLevel::Finalized => Self::Finalized,
        }
    }
}

impl From<Commitment> for TransactionConfirmationStatus {
    fn from(commitment: Commitment) -> Self {
        match commitment {
            Commitment::Processed => Self::Processed,
            Commitment::Confirmed => Self::Confirmed,
            Commitment::Finalized => Self::Finalized,
        }
    }
}
