//! Released items that Sundog itself no longer uses.

use serde::{Deserialize, Serialize};
use solana_message::{inner_instruction::InnerInstruction, v0::LoadedAddresses};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use sundog_types::{Hash, Pubkey, Signature};

/// A sanitized transaction, with its lookup tables resolved.
#[derive(Clone, Debug)]
pub struct Tx {
    pub(crate) message_hash: Hash,
    pub(crate) signature: Signature,
    pub(crate) accounts: Vec<(Pubkey, bool)>,
}

impl Tx {
    /// The hash that the status cache uses.
    pub fn message_hash(&self) -> &Hash {
        &self.message_hash
    }

    /// The first signature.
    pub fn signature(&self) -> &Signature {
        &self.signature
    }

    /// Each account, and whether it is writable.
    pub fn accounts(&self) -> impl Iterator<Item = (&Pubkey, bool)> {
        self.accounts.iter().map(|(key, is_writable)| (key, *is_writable))
    }
}

/// A committed transaction. `Bank::commit` now returns an `ExecutedTransaction` instead.
#[derive(Clone, Debug, PartialEq)]
pub struct Committed {
    pub index: usize,
    pub signature: Signature,
    pub transaction: VersionedTransaction,
    pub status: Result<(), TransactionError>,
    pub fee: u64,
    pub units: u64,
    pub loaded_bytes: u32,
    pub logs: Vec<String>,
    pub inner: Vec<Vec<InnerInstruction>>,
    pub return_data: Option<(Pubkey, Vec<u8>)>,
    pub loaded_addresses: LoadedAddresses,
    pub balances: Balances,
}

/// The balances of a transaction's accounts before and after it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Balances {
    pub before: Vec<u64>,
    pub after: Vec<u64>,
    pub tokens_before: Vec<TokenBalance>,
    pub tokens_after: Vec<TokenBalance>,
}

/// The balance of a token account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenBalance {
    pub account_index: u8,
    pub mint: Pubkey,
    pub owner: Pubkey,
    pub program: Pubkey,
    pub amount: u64,
    pub decimals: u8,
}

/// The cluster's stake in an epoch, in lamports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEntry {
    pub effective: u64,
    pub activating: u64,
    pub deactivating: u64,
}
