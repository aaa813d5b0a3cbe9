//! Clients of the dashboard's API, and the messages that they share with its server (docs/reference/dashboard.md).

mod numbering;
mod remote;
mod stock;

pub use numbering::{NumberedBatch, numbering_of};
pub use remote::{Remote, Source};
pub use stock::Stock;

use serde::{Deserialize, Serialize};

/// The header with the token. A browser sends a custom header across sites only if CORS allows it, which we never do.
pub const TOKEN_HEADER: &str = "x-sundog-token";
/// The response header that lists, as JSON, the nodes whose answers are missing. A browser logs every failed status as
/// an error, so the script sends this header to say that it needs no 503.
pub const SILENT_HEADER: &str = "x-sundog-silent";

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// Whether it succeeded.
    pub ok: bool,
    /// What was done, or why not.
    pub message: String,
}
