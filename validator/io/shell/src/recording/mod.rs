//! Recordings of all that goes into a node, and their replay through the node's own code.
//!
//! ```text
//!   MAGIC, then with zstd:  Row ... | Start | Round, Outcome | Round, Outcome | ...
//!                           the ledger  settings   time and inputs, then what the node read and a hash of what it did
//! ```
//!
//! A node is a function of these. Jobs are pure, so an answer is recorded by the job's number and computed again. Ticks
//! and entries of Proof of History are recorded as they were, so the node's own blocks come out the same.

mod format;
mod player;
mod reads;
mod writer;

pub use player::{Ending, Played, play};
pub use writer::{Writer, recordings};
