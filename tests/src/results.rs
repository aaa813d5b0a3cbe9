//! What Agave reported of each transaction of a run, beyond what the bank hash covers.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io;

/// A slow level, since results are packed once and read often.
const ZSTD_LEVEL: i32 = 19;

/// What a program's caller sees of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionResult {
    /// As JSON, the way RPC shows it.
    pub error: String,
    pub compute_units: u64,
    pub cost_units: u64,
    pub logs: Vec<String>,
}

impl TransactionResult {
    /// Reads the `meta` of a transaction in a `getBlock` response.
    #[must_use]
    pub fn from_rpc(meta: &Value) -> Option<Self> {
        Some(Self {
            error: meta["err"].to_string(),
            compute_units: meta["computeUnitsConsumed"].as_u64()?,
            cost_units: meta["costUnits"].as_u64()?,
            logs: Option::deserialize(&meta["logMessages"]).ok()?.unwrap_or_default(),
        })
    }
}

/// The results of a run's transactions, in their order, as a compressed file.
///
/// # Errors
/// Never in memory.
pub fn encode(results: &[TransactionResult]) -> io::Result<Vec<u8>> {
    zstd::encode_all(&bincode::serialize(results).map_err(io::Error::other)?[..], ZSTD_LEVEL)
}

/// Reads such a file.
///
/// # Errors
/// If it is none, or damaged.
pub fn decode(file: &[u8]) -> io::Result<Vec<TransactionResult>> {
    bincode::deserialize(&zstd::decode_all(file)?).map_err(io::Error::other)
}
