//! What the RPC needs from a node that accepts bundles (protocol/gulfstream.md#bundles).

use crate::submission::SubmitRefusal;
use serde::{Deserialize, Serialize};
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_types::{Pubkey, Signature, executed::StatusMeta};

/// The most transactions in a bundle.
pub const TRANSACTIONS_MAX: usize = 5;

/// A bundle's id: the SHA-256 of the base58 signatures joined by commas, in hexadecimal.
#[must_use]
pub fn id_of(signatures: &[Signature]) -> String {
    let texts: Vec<String> = signatures.iter().map(Signature::to_string).collect();
    hex::encode(ring::digest::digest(&ring::digest::SHA256, texts.join(",").as_bytes()))
}

/// What is kept of a bundle that RPC accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Receipt {
    pub id: String,
    /// The first signature of each transaction, in order.
    pub signatures: Vec<Signature>,
    /// Its bid in the auction.
    pub tip_lamports: u64,
    /// Whether it succeeded in simulation when it arrived. Only then can a rival be the cause of its failure.
    pub was_viable: bool,
    /// The block height after which it cannot land, if that is known.
    pub last_valid_block_height: Option<u64>,
}

/// The result of `sundog_getBundle`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BundleReport {
    pub bundle_id: String,
    pub status: BundleStatus,
    pub landed_slot: Option<u64>,
    pub transactions: Vec<String>,
    /// `None` if the bundle failed in simulation.
    pub tip_lamports: Option<u64>,
    /// Why it has not landed.
    pub why: Option<String>,
}

/// What became of a bundle. Greater is further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BundleStatus {
    Failed,
    Pending,
    Landed,
}

/// How far the node has come with a bundle. Whether it has landed is read from the chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It can still land, and waits for this.
    Pending(String),
    /// The node gave up on it for this reason.
    Failed(String),
    /// At least one of its transactions is confirmed.
    Confirmed,
}

/// Sends bundles to leaders, and remembers the recent ones.
pub trait BlockEngine: Send + Sync {
    /// The accounts that receive tips.
    fn tip_accounts(&self) -> &[Pubkey];

    /// The smallest tip that enters the auction.
    fn tip_lamports_min(&self) -> u64;

    /// The lamports that a transaction added to the tip accounts.
    fn tip_of(&self, transaction: &VersionedTransaction, meta: &StatusMeta) -> u64;

    /// Sends a bundle's serialized transactions, unless it is pending already.
    ///
    /// # Errors
    /// If the node has no room for it.
    fn submit_bundle(&self, receipt: Receipt, packets: Vec<Vec<u8>>) -> Result<(), SubmitRefusal>;

    /// The newest bundle that matches, with its progress and the time since it arrived.
    fn find_bundle(&self, matches: &dyn Fn(&Receipt) -> bool) -> Option<(Receipt, Progress, Duration)>;

    /// Waits a few seconds at most until a bundle is no longer pending.
    fn await_bundle(&self, id: &str);
}
