//! Run a node on a real machine: its threads, its sockets, its ledger and its settings.
//!
//! # Design
//!
//! ```text
//!   net/     its sockets, its datagrams, its servers of JSON-RPC
//!   disk/    what it writes, and what readers find of that
//!   run/     the threads of a node, its lanes, and how it starts and ends
//!   config/  flags, environment, file, defaults
//! ```
//!
//! # Invariants
//! - Everything that decides lives in [`sundog_node`] and the machines below it; here, inputs come from sockets and
//!   effects go to threads.
//!
//! # What this crate does not know
//! Any protocol's rules. Nor how connections and the database work: that is [`sundog_os`].

pub mod config;
pub mod disk;
pub mod net;
pub mod recording;
pub mod run;

/// Writes the log to standard error; `RUST_LOG` beats the default filter.
pub fn log_to_stderr(default: &str) {
    let filter = tracing_subscriber::EnvFilter::try_from_default_env();
    let filter = filter.unwrap_or_else(|_| tracing_subscriber::EnvFilter::new(default));
    let subscriber = tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(std::io::stderr);
    // A line that cannot be written, as on a full disk, is lost. To complain about it in the same place would panic.
    let subscriber = subscriber.log_internal_errors(false);
    let _ = subscriber.try_init();
}
