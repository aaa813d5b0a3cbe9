//! Reach the machine: connections, files, clocks and system calls, as parts that know nothing of a node.
//!
//! # Design
//!
//! ```text
//!   net/     QUIC, TCP and HTTP with their limits, and the faults put on them
//!   disk/    the database, the tower's file, snapshots, small files
//!   kernel/  calls of the operating system that no crate has
//! ```
//!
//! # Invariants
//! - What a connection receives goes into an [`net::inbox::Inbox`], and is not read here.
//!
//! # What this crate does not know
//! The node, and any protocol's rules.

pub mod clock;
pub mod disk;
pub mod kernel;
pub mod net;
pub mod signals;
pub mod usage;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, even if a thread panicked while it held it: such a panic ends the process anyway.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
