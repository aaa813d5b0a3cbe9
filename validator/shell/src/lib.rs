//! Runs a node on a real machine: threads, start-up and shutdown.
//!
//! # Design
//!
//! ```text
//!   run/        the node's threads and servers, its metrics, start-up and shutdown
//!   recording/  the node's inputs, for replay
//!   logging     the log's filter and format
//! ```
//!
//! # Invariants
//! - Every protocol decision is made in [`sundog_node`] and the state machines below it. This crate feeds them inputs
//!   from sockets, and hands their effects to threads.
//!
//! # What this crate does not know
//! Any protocol's rules. Connections are in [`sundog_net`], the database is in [`sundog_storage`], and responses to
//! clients are built in [`sundog_backend`]. Settings and joining a cluster are in [`sundog_startup`].

pub mod log_names;
pub mod logging;
pub mod recording;
pub mod run;

pub use logging::log_to_stderr;
