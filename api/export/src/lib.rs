//! Exactly-once export of finalized blocks to PostgreSQL, NATS JetStream or Parquet.
//!
//! # Design
//!
//! ```text
//!  node --gRPC: finalized blocks after the cursor--> Rows --> Sink: rows and cursor, together or not at all
//!                                 ^-----------------------------'
//! ```
//!
//! The exporter keeps nothing itself. After any failure it asks the destination how far it has come, and subscribes from
//! there.
//!
//! # Invariants
//! - A block is written only if its parent is the cursor and its slot is higher. Anything else ends the export.
//! - An export with a last slot succeeds only if the destination has the node's blocks up to that slot.
//! - A block always gives the same rows, in the same order.
//!
//! # What this crate does not know
//! Forks, and the node: it is a client like any other.

mod continuity;
mod destination;
mod error;
mod files;
mod follow;
mod nats;
mod postgres;
mod rows;
mod sink;

pub use destination::Destination;
pub use error::ExportError;
pub use follow::{Export, Exported};
