//! The `sundog` binary.
//!
#![doc = include_str!("../README.md")]
//!
//! # Design
//! The validator is `sundog-node`, `sundog-shell` runs it, `sundog-sim` simulates it, and [`sundog_cli`] has the commands.
//!
//! # Invariants
//! - This crate holds only `main` and the choice of allocator.
//!
//! # What this crate does not know
//! How a node decides, or how it reaches its sockets and disks.

// The tests build this dependency of others with all its features. Naming it here does the same for the program, so that
// both share one build.
use regex_syntax as _;
use std::process::ExitCode;
use sundog_os::kernel::memory::Allocator;

// Every allocation goes through functions that are compiled into the crate with this declaration, so keep this crate
// optimized. No library declares an allocator, which leaves each test free to choose its own.
#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

fn main() -> ExitCode {
    sundog_cli::main(option_env!("SUNDOG_VERSION").unwrap_or(env!("CARGO_PKG_VERSION")))
}
