//! The `sundog` binary.
//!
#![doc = include_str!("../README.md")]
//!
//! # Design
//! The validator is [`node`], [`sundog_shell`] runs it, [`sim`] simulates it, and [`sundog_cli`] has the commands.
//!
//! # Invariants
//! - This crate holds only `main` and released paths.
//!
//! # What this crate does not know
//! How a node decides, or how it reaches its sockets and disks.

mod compat;

// The tests build this dependency of others with all its features. Naming it here does the same for the program, so that
// both share one build.
use regex_syntax as _;
pub use sundog_node::payments;
pub use sundog_sim as sim;

#[doc(hidden)]
pub use compat::{config, io};

/// The command line.
pub mod cli {
    #[doc(hidden)]
    pub use crate::compat::localnet;

    /// Runs the command that the arguments name.
    pub fn main() -> std::process::ExitCode {
        sundog_cli::main(option_env!("SUNDOG_VERSION").unwrap_or(env!("CARGO_PKG_VERSION")))
    }
}

/// The validator as a state machine: all of [`sundog_node`].
pub mod node {
    #[doc(hidden)]
    pub use crate::compat::{forks::*, node::*};
    pub use sundog_node::*;
}
