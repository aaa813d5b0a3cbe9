//! Recorded runs of a cluster: what a replay needs, and the bank hashes that Agave had.

use serde::{Deserialize, Serialize};
use solana_transaction::versioned::VersionedTransaction;
use std::io;
use sundog_types::Hash;

/// A slow level, since a run is packed once and read often.
const ZSTD_LEVEL: i32 = 19;

/// A chain from its genesis on.
#[derive(Serialize, Deserialize)]
pub struct Run {
    /// The client whose bank hashes these are, with its version.
    pub reference: String,
    /// The encoded genesis.
    pub genesis: Vec<u8>,
    /// The rooted blocks, ascending.
    pub blocks: Vec<Block>,
}

/// A block of a run.
#[derive(Serialize, Deserialize)]
pub struct Block {
    pub slot: u64,
    pub parent: u64,
    /// The hash of its last tick.
    pub blockhash: Hash,
    pub transactions: Vec<VersionedTransaction>,
    /// The bank hash that Agave computed.
    pub bank_hash: Hash,
    /// Under Alpenglow, its header and its footer. They follow the run in the file, so Tower BFT's runs have none.
    #[serde(skip)]
    pub markers: Vec<Vec<u8>>,
}

impl Run {
    /// The run as a compressed file.
    ///
    /// # Errors
    /// Never in memory.
    pub fn encode(&self) -> io::Result<Vec<u8>> {
        let markers: Vec<_> = self
            .blocks
            .iter()
            .map(|block| &block.markers)
            .filter(|all| !all.is_empty())
            .collect();
        let mut bytes = bincode::serialize(self).map_err(io::Error::other)?;
        for of_block in markers {
            bincode::serialize_into(&mut bytes, of_block).map_err(io::Error::other)?;
        }
        zstd::encode_all(&bytes[..], ZSTD_LEVEL)
    }

    /// Reads a compressed file.
    ///
    /// # Errors
    /// If it is none, or damaged.
    pub fn decode(file: &[u8]) -> io::Result<Self> {
        let bytes = zstd::decode_all(file)?;
        let mut rest = &bytes[..];
        let mut run: Self = bincode::deserialize_from(&mut rest).map_err(io::Error::other)?;
        if !rest.is_empty() {
            for block in &mut run.blocks {
                block.markers = bincode::deserialize_from(&mut rest).map_err(io::Error::other)?;
            }
        }
        Ok(run)
    }
}
