//! Tests of whole clusters, wire formats, stock clients, stored data and this layout.
//!
//! # Design
//! This library holds what the test executables share. `README.md` maps the tests.
//!
//! # Invariants
//! - The same seed gives the same history, so that a failure here can be replayed.
//! - No test sleeps to wait for something: virtual time moves by events, real processes are polled until a deadline.
//!
//! # What this crate does not know
//! Private parts: everything it asserts is seen from outside, as by an operator or a client.

pub mod program;
pub mod programs;
pub mod results;
pub mod run;

use std::path::{Path, PathBuf};

/// A folder of vectors: that of `SUNDOG_VECTORS`, or the one of this repository if that set has none of the kind.
#[must_use]
pub fn vectors(kind: &str) -> PathBuf {
    let given = std::env::var_os("SUNDOG_VECTORS").map(|folder| Path::new(&folder).join(kind));
    given.filter(|folder| folder.is_dir()).unwrap_or_else(|| {
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("fixtures/vectors")
            .join(kind)
    })
}
