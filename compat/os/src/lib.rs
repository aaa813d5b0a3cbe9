//! Re-exports that keep the released paths of `sundog_os` working.
//!
//! # Design
//! Re-exports only. New code depends on `sundog-platform`, `sundog-net` or `sundog-storage`.
//!
//! # Invariants
//! - Nothing is removed from here, and only tests depend on this crate.
//!
//! # What this crate does not know
//! Anything of its own.

pub use sundog_net as net;
pub use sundog_platform::{clock, lock, signals, usage};

/// System calls.
pub mod kernel {
    pub use sundog_platform::kernel::*;
}

/// Files and the database.
pub mod disk {
    pub use sundog_storage::{files, keypair, latency, ledger_files, log_file, store, text, tower_file};

    /// Snapshot files, and serving them over HTTP.
    pub mod snapshots {
        pub use sundog_net::served::{Found, Served};
        pub use sundog_storage::snapshots::*;
    }
}
