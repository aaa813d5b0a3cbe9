//! Direct calls of the operating system's C library, for which no crate has a safe interface.

pub mod disk;
pub mod handles;
pub mod memory;
pub mod parent;
pub mod priority;
pub mod stdio;
