//! Yellowstone gRPC streams for indexers.
//!
//! # Design
//!
//! ```text
//!  node --events--> Journal <--.
//!                               Reader (one for each stream) --> Filters --> updates --> Server --> client
//!  ledger (Source) <-----------'
//! ```
//!
//! The node's events go into one journal, whoever listens. A stream is a position in it, and moves when its client takes
//! a message. Blocks that have left memory come from the ledger.
//!
//! # Invariants
//! - A stream holds at most one block, charged to the memory budget. The node never waits for a client.
//! - A stream has no silent gap: it ends with an error that names the slot to go on from.
//! - For each block: its content, the block, its metadata, then its status. Parents come first at every level.
//!
//! # What this module does not know
//! The node, and how connections are accepted.

mod batch;
mod connection;
mod deshred;
mod filters;
mod journal;
mod messages;
mod peer;
mod reader;
mod server;
mod source;
mod subscription;
#[cfg(test)]
mod tests;
mod updates;

pub use connection::Connection;
pub use journal::Journal;
pub use peer::{Guard, Peer};
pub use server::Server;
pub use source::Source;
