//! Operating system access: clocks, signals, the allocator, process limits and resource usage.
//!
//! # Design
//! System calls that differ between Linux and macOS have one backend each in [`kernel`].
//!
//! # Invariants
//! - No other crate makes a system call through `libc`.
//!
//! # What this crate does not know
//! Sockets, the ledger, and the node.

pub mod clock;
pub mod cores;
pub mod kernel;
pub mod signals;
pub mod systemd;
pub mod usage;
