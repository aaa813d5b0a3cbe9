//! The `sundog` binary.
//!
#![doc = include_str!("../README.md")]
//!
//! # Design
//! The validator is `sundog-node`, `sundog-shell` runs it, `sundog-sim` simulates it, and [`sundog_cli`] has the commands.
//!
//! # Invariants
//! - This crate holds only `main`.
//!
//! # What this crate does not know
//! How a node decides, or how it reaches its sockets and disks.

// The tests build this dependency of others with all its features. Naming it here does the same for the program, so that
// both share one build.
use regex_syntax as _;
use std::process::ExitCode;
use sundog_alloc as _;

fn main() -> ExitCode {
    sundog_cli::main(option_env!("SUNDOG_VERSION").unwrap_or(env!("CARGO_PKG_VERSION")))
}
