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

/// How a result compares with Agave's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Agreement {
    Same,
    /// The SVM of 4.2.2 logs "Program is not deployed" for a closed program, or for an account of a loader that is no
    /// program. That of 4.4 logs "Program is not cached".
    ClosedProgramLog,
    Different,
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

    /// Compares one of our results with Agave's.
    #[must_use]
    pub fn compare(&self, agave: &Self) -> Agreement {
        if self == agave {
            return Agreement::Same;
        }
        let mut reworded = self.clone();
        for line in &mut reworded.logs {
            if line == "Program is not deployed" {
                "Program is not cached".clone_into(line);
            }
        }
        if reworded == *agave {
            Agreement::ClosedProgramLog
        } else {
            Agreement::Different
        }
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
