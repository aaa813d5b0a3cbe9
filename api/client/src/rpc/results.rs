//! The results of the common calls. They have only the fields that the tools use, so any version of any validator fits.

use serde::{Deserialize, Deserializer, de::Error as _};
use serde_json::Value;
use solana_rpc_client_types::config::CommitmentLevel;
use std::{fmt::Display, str::FromStr};
use sundog_rpc::Commitment;
use sundog_types::Hash;

/// A result with the slot at which it was read.
#[derive(Debug, Deserialize)]
pub struct WithContext<T> {
    context: Context,
    pub value: T,
}

#[derive(Debug, Deserialize)]
struct Context {
    slot: u64,
}

impl<T> WithContext<T> {
    /// The slot, in the numbering of the client that asked.
    pub const fn slot(&self) -> u64 {
        self.context.slot
    }
}

/// What a node says about itself. A complaint is in the node's own words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    Ok,
    Behind(String),
    Unhealthy(String),
}

/// The result of `getLatestBlockhash`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LatestBlockhash {
    #[serde(deserialize_with = "from_text")]
    pub blockhash: Hash,
    pub last_valid_block_height: u64,
}

/// The result of `getEpochInfo`, in the numbering of the client that asked.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EpochInfo {
    pub epoch: u64,
    pub absolute_slot: u64,
    pub slot_index: u64,
    pub slots_in_epoch: u64,
    pub block_height: u64,
    pub transaction_count: Option<u64>,
}

/// A transaction that is in a block.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SignatureStatus {
    pub slot: u64,
    pub err: Option<Value>,
    confirmation_status: CommitmentLevel,
}

impl SignatureStatus {
    /// The commitment that its block has reached.
    #[must_use]
    pub fn commitment(&self) -> Commitment {
        self.confirmation_status.into()
    }

    /// Whether its block is confirmed or finalized.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.commitment() >= Commitment::Confirmed
    }
}

/// The result of `getVoteAccounts`.
#[derive(Debug, Default, Deserialize)]
pub struct VoteAccounts {
    pub current: Vec<VoteAccount>,
    pub delinquent: Vec<VoteAccount>,
}

impl VoteAccounts {
    /// The current accounts, and then the delinquent ones.
    pub fn all(&self) -> impl Iterator<Item = &VoteAccount> {
        self.current.iter().chain(&self.delinquent)
    }
}

/// A vote account. Its stake is in lamports.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct VoteAccount {
    pub vote_pubkey: String,
    pub node_pubkey: String,
    pub activated_stake: u64,
    pub last_vote: u64,
    pub root_slot: u64,
}

/// Reads base58. The SDK's own `Deserialize` expects an array of bytes.
pub(super) fn from_text<'a, D: Deserializer<'a>, T: FromStr<Err: Display>>(source: D) -> Result<T, D::Error> {
    String::deserialize(source)?.parse().map_err(D::Error::custom)
}
