//! What every destination can do.

use crate::{ExportError, rows::Rows};
use serde::{Deserialize, Serialize};

/// The last block that a destination has whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cursor {
    pub(crate) slot: u64,
    pub(crate) blockhash: String,
    /// `None` if the exporter or the node was too old to know it.
    pub(crate) genesis_hash: Option<String>,
}

impl Cursor {
    pub(crate) fn is_same_block(&self, other: &Self) -> bool {
        self.slot == other.slot && self.blockhash == other.blockhash
    }
}

/// An open destination. After an error it is opened anew.
#[yellowstone_grpc_proto::tonic::async_trait]
pub(crate) trait Sink: Send {
    /// Takes the blocks that follow the cursor. There may be none.
    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError>;

    /// The slot and the parent slot of the oldest block, if the destination can tell.
    async fn oldest(&mut self) -> Option<(u64, u64)>;

    /// Writes what it has held back.
    fn flush(&mut self) -> Result<(), ExportError> {
        Ok(())
    }
}

/// A destination, and how far it has come.
pub(crate) type Opened = (Box<dyn Sink>, Option<Cursor>);
