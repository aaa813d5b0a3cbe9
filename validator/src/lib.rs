//! The `sundog` binary and its command line.
//!
//! # Design
//! One binary with a subcommand for each task. What a node is lives in [`node`], how it runs in [`sundog_shell`], and how
//! it is simulated in [`sim`].
//!
//! # Invariants
//! - A command speaks to running nodes as any client could: by RPC, by signals, and by files in their directory.
//!
//! # What this crate does not know
//! How a node decides, or how it reaches its sockets and disks.

pub mod cli;
mod compat;

// The tests build this dependency of others with all its features. Naming it here does the same for the program, so that
// both share one build.
use regex_syntax as _;
pub use sundog_node::payments;
pub use sundog_sim as sim;

#[doc(hidden)]
pub use compat::{config, io};

/// The validator as a state machine: all of [`sundog_node`].
pub mod node {
    #[doc(hidden)]
    pub use crate::compat::{forks::*, node::*};
    pub use sundog_node::*;
}
