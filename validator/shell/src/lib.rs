//! Runs a node on a real machine: threads, start-up and shutdown.
//!
//! # Design
//!
//! ```text
//!   run/        the node's threads and servers, its metrics, start-up and shutdown
//!   recording/  the node's inputs, for replay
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

mod compat;
pub mod recording;
pub mod run;

pub use compat::{bootstrap, config, disk, net};

/// Writes the log to standard error; `RUST_LOG` beats the default filter.
pub fn log_to_stderr(default: &str) {
    let filter = tracing_subscriber::EnvFilter::try_from_default_env();
    let filter = filter.unwrap_or_else(|_| tracing_subscriber::EnvFilter::new(default));
    let subscriber = tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(std::io::stderr);
    // A line that cannot be written, as on a full disk, is lost. To complain about it in the same place would panic.
    let subscriber = subscriber.log_internal_errors(false);
    let _ = subscriber.try_init();
}
