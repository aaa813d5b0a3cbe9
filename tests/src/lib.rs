//! Tests of whole clusters, wire formats, stock clients, released versions and this layout.
//!
//! # Design
//!
//! ```text
//!  architecture.rs   the repository's own shape                      reads files
//!  simulation/       whole nodes in virtual time, one thread         drives validator::sim
//!  integration.rs    blocks from half their shreds, votes of three   drives several crates
//!  processes/        a localnet of real processes on loopback        builds and runs the program
//!  vectors/          frozen bytes of the reference                   read by every crate's conformance tests
//!  examples/record/  a localnet with Agave, under load               compares bank hashes, writes vectors/runs/
//!  clients/          stock wallets' libraries against a localnet     started by .ci/run
//! ```
//!
//! What concerns one crate is tested in that crate. These tests need a cluster, a client, or the whole repository.
//!
//! # Invariants
//! - The same seed gives the same history, so that a failure here can be replayed.
//! - No test sleeps to wait for something: virtual time moves by events, real processes are polled until a deadline.
//!
//! # What this crate does not know
//! Private parts: everything it asserts is seen from outside, as by an operator or a client.

pub mod programs;
pub mod run;

use std::path::{Path, PathBuf};

/// A folder of vectors: that of `SUNDOG_VECTORS`, or the one of this repository if that set has none of the kind.
#[must_use]
pub fn vectors(kind: &str) -> PathBuf {
    let given = std::env::var_os("SUNDOG_VECTORS").map(|folder| Path::new(&folder).join(kind));
    given
        .filter(|folder| folder.is_dir())
        .unwrap_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors").join(kind))
}
