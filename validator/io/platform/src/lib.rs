//! Operating system access: clocks, signals, process limits and resource usage.
//!
//! # Design
//! System calls that differ between Linux and macOS have one backend each in [`kernel`]. The package is not called
//! `sundog-os`, because that released name also covers networking and storage (see `compat/os/`).
//!
//! # Invariants
//! - No other crate makes a system call through `libc`.
//!
//! # What this crate does not know
//! Sockets, the ledger, and the node.

pub mod clock;
mod compat;
pub mod cores;
pub mod kernel;
pub mod signals;
pub mod systemd;
pub mod usage;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, even if a thread panicked while it held it: such a panic ends the process anyway.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
