//! The metadata of a slot.

use serde::{Deserialize, Serialize};
use sundog_types::{Hash, Slot, executed::Reward};

/// The metadata of a slot. Fields are filled in as the block is received and executed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotMeta {
    /// The slot of the parent block; slot 0 names itself.
    pub parent: Slot,
    /// The index of its last data shred, once known.
    pub last_index: Option<u32>,
    /// How many data shreds are stored.
    pub received: u32,
    /// Whether every data shred is stored.
    pub full: bool,
    /// Whether the block can never become valid.
    pub dead: bool,
    /// The hash of its last tick. Default (zeros) if the block was not executed.
    pub blockhash: Hash,
    /// The hash of its parent's last tick.
    pub previous_blockhash: Hash,
    /// The number of blocks before it on its fork.
    pub block_height: u64,
    /// Its time according to the Clock sysvar, in seconds since the Unix epoch.
    pub block_time: i64,
    /// The hash of the state after the block.
    pub bank_hash: Hash,
    /// The rewards paid out in the block.
    pub rewards: Vec<Reward>,
    /// Whether it is rooted. This is stored beside the metadata, and filled in when the metadata is read.
    #[serde(skip)]
    pub rooted: bool,
}

impl SlotMeta {
    /// Whether the block was fully executed.
    #[must_use]
    pub fn executed(&self) -> bool {
        self.blockhash != Hash::default()
    }
}
