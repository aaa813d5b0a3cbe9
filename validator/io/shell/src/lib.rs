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
//! - Everything that decides lives in [`sundog_node`] and the machines below it; here, inputs come from sockets and
//!   effects go to threads.
//!
//! # What this crate does not know
//! Any protocol's rules. Connections and the database are in
//! [`sundog_net`] and [`sundog_storage`], and what clients are told is in [`sundog_backend`] and [`sundog_explorer`].
//! Settings are in [`sundog_config`], and joining a cluster is in [`sundog_bootstrap`].

pub mod logging;
pub mod recording;
pub mod run;

pub use logging::log_to_stderr;
