//! What every destination can do.

use crate::{
    ExportError,
    rows::{Cursor, Rows},
};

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
