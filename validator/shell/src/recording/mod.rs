//! Recordings of all of a node's inputs, and their replay through the node's own code.
//!
//! ```text
//!   header, then with zstd:  Row ... | Start | Round, Outcome | Round, Outcome | ...
//!   version, build         the ledger  settings   time and inputs, then what the node read and a hash of what it did
//! ```
//!
//! A node is a function of these. Jobs are pure, so only a job's number is recorded, and a replay computes its result
//! again. Proof of History ticks and entries are recorded in full, so the blocks that the node produced come out the same.
//!
//! Every build can list and extract every recording. A replay runs this build's node, so only the build that made a
//! recording is sure to replay it to the end.

mod extract;
mod format;
mod header;
mod listing;
mod player;
mod reader;
mod reads;
mod writer;

pub use extract::extract;
pub use header::Build;
pub use listing::{Listed, list};
pub use player::{Ending, PlaybackSummary, play};
pub use writer::{Writer, recordings};
