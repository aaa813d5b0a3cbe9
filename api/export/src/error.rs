//! Why an export stops.

use std::{error::Error, time::Duration};

/// Why an export ends without all the blocks that were asked for.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// Nothing failed, but the destination lacks some of those blocks.
    #[error("the export is incomplete: {0}")]
    Incomplete(String),
    /// The node or the destination does not answer. An export that has begun waits for it.
    #[error("{what} is not available: {why}; check that it is running and that the address is correct")]
    Unavailable { what: &'static str, why: String },
    /// Trying again would not help.
    #[error("{what} returned an error: {why}")]
    Refused { what: &'static str, why: String },
    /// The destination cannot be read.
    #[error("invalid destination: {0}; use postgres://…, nats://… or ./DIRECTORY for Parquet files")]
    Destination(String),
    /// The node has removed the next block.
    #[error("the node no longer keeps slot {0}; export from a node that does, or into a new destination")]
    Gone(u64),
    /// The node's blocks do not continue those in the destination.
    #[error(
        "the destination ends at slot {0} of a different chain from the node's; after a reset, a restore or a power \
         cut, export into a new one"
    )]
    OtherChain(u64),
}

/// An error with its causes.
pub(crate) fn explained(error: &(dyn Error + 'static)) -> String {
    let mut causes: Vec<String> = std::iter::successors(Some(error), |error| (*error).source())
        .map(ToString::to_string)
        .collect();
    causes.dedup_by(|cause, before| before.contains(cause.as_str()));
    causes.join(": ")
}

/// How long the node or the destination may take to respond. A node pings every ten seconds.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Awaits `work`, and reports `what` as unavailable if it times out.
pub(crate) async fn within<T>(what: &'static str, work: impl Future<Output = T>) -> Result<T, ExportError> {
    let late = |_| ExportError::Unavailable {
        what,
        why: format!("no response within {} s", TIMEOUT.as_secs()),
    };
    tokio::time::timeout(TIMEOUT, work).await.map_err(late)
}
