//! What a node reports: its events, the diagnosis of a cluster, and the replies to the tools' queries.
//!
//! # Design
//! A node records [`telemetry`] all the time, so it is small. Anything larger, such as the path of each shred, is one of
//! the [`queries`], and is computed only when a tool asks.
//!
//! # Invariants
//! - Real and simulated nodes report with the same types.
//!
//! # What this crate does not know
//! Nodes, sockets and clocks.

pub mod queries;
pub mod telemetry;
