//! SHA-256 with vector instructions that are selected at run time, so the same binary runs on every processor.
//!
//! [`Cpu`] limits the choice, so that one machine can show what a lesser one would do.

mod cpu;
pub mod sha256;

pub use cpu::{Cpu, CpuError};
