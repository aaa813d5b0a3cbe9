//! The short value that a user gives a light client to trust (protocol/snapshots.md#checkpoints).

use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};
use sundog_types::Hash;

/// The hash of an epoch's [`Stakes`](crate::Stakes), or an [`Anchor`](crate::Anchor). As text it is `EPOCH:HASH`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Checkpoint {
    pub epoch: u64,
    pub hash: Hash,
}

/// A text that is not a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a checkpoint is EPOCH:HASH; `sundog light checkpoint` prints one")]
pub struct NoCheckpoint;

impl Checkpoint {
    /// Joins checkpoints with commas, as `--checkpoint` takes them.
    pub fn join(all: impl IntoIterator<Item = Self>) -> String {
        all.into_iter().map(String::from).collect::<Vec<_>>().join(",")
    }
}

impl FromStr for Checkpoint {
    type Err = NoCheckpoint;

    fn from_str(text: &str) -> Result<Self, NoCheckpoint> {
        let (epoch, hash) = text.split_once(':').ok_or(NoCheckpoint)?;
        let epoch = epoch.trim().parse().or(Err(NoCheckpoint))?;
        let hash = hash.trim().parse().or(Err(NoCheckpoint))?;
        Ok(Self { epoch, hash })
    }
}

impl TryFrom<String> for Checkpoint {
    type Error = NoCheckpoint;

    fn try_from(text: String) -> Result<Self, NoCheckpoint> {
        text.parse()
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.epoch, self.hash)
    }
}

impl From<Checkpoint> for String {
    fn from(checkpoint: Checkpoint) -> Self {
        checkpoint.to_string()
    }
}
